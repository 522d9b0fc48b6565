//! Tests published claims about anti-entropy and gossip against the node's own code. Claims 1 to
//! 18 come from chapter 12 of *Database Internals*.
//!
//! Each claim has one file and one line in [`CLAIMS`]. It takes measurements and compares them with
//! its source, with the result *agrees* or *DIFFERS*. A measurement without a numeric criterion
//! has no verdict.

mod gossip;
mod replication;

use std::fmt;
use std::path::PathBuf;

use comfy_table::Table;
use hearsay_core::Planted;
use serde::Serialize;

/// Every claim, by number.
pub const CLAIMS: &[Claim] = &[
    gossip::lanes::CLAIM,
    gossip::notification::CLAIM,
    gossip::three_ways::CLAIM,
    replication::convergence::CLAIM,
    replication::read_repair::CLAIM,
    replication::monotonic_reads::CLAIM,
    replication::merge_listener::CLAIM,
    replication::digest_reads::CLAIM,
    replication::hinted_handoff::CLAIM,
    replication::any_level::CLAIM,
    replication::sloppy_quorum::CLAIM,
    replication::merkle::CLAIM,
    replication::version_vectors::CLAIM,
    gossip::rumors::CLAIM,
    gossip::quiet::CLAIM,
    gossip::spanning_tree::CLAIM,
    gossip::plumtree::CLAIM,
    gossip::hyparview::CLAIM,
    replication::rateless::CLAIM,
    gossip::near_neighbors::CLAIM,
    replication::visibility::CLAIM,
    gossip::swim::CLAIM,
];

/// A claim and the function that measures it.
#[derive(Clone, Copy, Debug)]
pub struct Claim {
    /// Its number in the list.
    pub number: u8,
    /// The claim, as a sentence.
    pub sentence: &'static str,
    /// Measures the claim. An error means that the harness failed, and ends the command.
    pub run: fn(&Options) -> Result<Vec<Section>, String>,
}

/// The command-line options for measuring claims.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of trials per row of the tables of Demers et al. (1987).
    pub trials: u64,
    /// Nodes of the large simulated clusters.
    pub nodes: u16,
    /// The SVG file for plots.
    pub svg: Option<PathBuf>,
    /// Whether to use real processes instead of the simulator.
    pub real: bool,
    /// Seed of the first run of each variant.
    pub seed: u64,
    /// Runs of each variant.
    pub seeds: u64,
    /// The store for real runs.
    pub store: PathBuf,
    /// Name of the bug that is planted in every node.
    pub plant: Option<String>,
}

impl Options {
    /// The planted bug of simulated nodes.
    fn planted(&self) -> Planted {
        self.plant.as_deref().and_then(Planted::named).unwrap_or_default()
    }

    /// Describes the environment, for a title.
    fn describe_environment(&self) -> String {
        let world = if self.real { "real processes" } else { "simulated" };
        let planted = self.plant.as_ref().map_or(String::new(), |bug| format!(", WITH THE PLANTED BUG {bug}"));
        format!("{world}{planted}")
    }

    /// Describes the environment and the seeds, for a title.
    fn describe_runs(&self) -> String {
        let last = self.seed.saturating_add(self.seeds).saturating_sub(1);
        let seeds = if self.seeds == 1 { format!("seed {last}") } else { format!("seeds {} to {last}", self.seed) };
        format!("{}, {seeds}", self.describe_environment())
    }

    #[cfg(test)]
    fn for_tests(seeds: u64) -> Options {
        let store = PathBuf::from("store");
        Options { trials: 2, nodes: 100, svg: None, real: false, seed: 1, seeds, store, plant: None }
    }
}

/// One experiment of a claim, with its measurements and conclusions.
#[derive(Clone, Debug)]
pub struct Section {
    /// A description of the experiment.
    pub title: String,
    /// The raw measurements, with one row per variant. Empty if `figures` contains them all.
    pub measured: Measured,
    /// The results that decide whether the claim holds.
    pub figures: Vec<Figure>,
}

/// A table of raw figures.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Measured {
    /// The column headings.
    pub columns: Vec<String>,
    /// A row per variant, as wide as the columns.
    pub rows: Vec<Vec<String>>,
}

/// A measured value and its reference.
#[derive(Clone, Debug, Serialize)]
pub struct Figure {
    /// Number of the claim.
    pub claim: u8,
    /// The name of the metric.
    pub what: String,
    /// The measured value.
    pub measured: String,
    /// The value that the claim predicts, or that others measured.
    pub reference: String,
    /// Whether the figure agrees with the claim. `None`: there is no goal.
    pub met: Option<bool>,
}

impl Section {
    /// A section without raw figures.
    pub fn of(title: impl Into<String>, figures: Vec<Figure>) -> Section {
        Section { title: title.into(), measured: Measured::default(), figures }
    }

    /// Whether no figure contradicts the claim.
    pub fn agrees(&self) -> bool {
        self.figures.iter().all(|figure| figure.met != Some(false))
    }
}

impl Figure {
    /// Creates a figure.
    pub fn new(claim: u8, what: &str, measured: String, reference: &str, met: Option<bool>) -> Figure {
        Figure { claim, what: what.to_owned(), measured, reference: reference.to_owned(), met }
    }
}

impl fmt::Display for Section {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plain = |header: &[String]| {
            let mut table = Table::new();
            table.load_style(comfy_table::presets::NOTHING);
            table.set_header(header);
            table
        };
        writeln!(f, "{}", self.title)?;
        if !self.measured.rows.is_empty() {
            let mut table = plain(&self.measured.columns);
            table.add_rows(&self.measured.rows);
            writeln!(f, "{table}\n")?;
        }
        let mut table = plain(&["metric", "measured", "reference", ""].map(str::to_owned));
        for figure in &self.figures {
            let met = match figure.met {
                Some(true) => "agrees",
                Some(false) => "DIFFERS",
                None => "",
            };
            table.add_row([figure.what.as_str(), &figure.measured, &figure.reference, met]);
        }
        write!(f, "{table}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_are_sorted_and_unique() {
        assert!(CLAIMS.is_sorted_by(|one, next| one.number < next.number), "claim numbers are sorted and unique");
    }

    #[test]
    fn a_section_shows_what_differs() {
        let figures = vec![
            Figure::new(4, "time", "3 s".into(), "shorter", Some(true)),
            Figure::new(4, "stale", "7".into(), "0", Some(false)),
        ];
        let section = Section {
            title: "Claim 4".into(),
            measured: Measured { columns: vec!["variant".into()], rows: vec![vec!["hints".into()]] },
            figures,
        };
        assert!(!section.agrees());
        let text = section.to_string();
        for expected in ["Claim 4\n", "hints", "agrees", "DIFFERS"] {
            assert!(text.contains(expected), "{expected} is not in\n{text}");
        }
    }
}
