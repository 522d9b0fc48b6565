//! `hearsay claims`: compares published claims about anti-entropy and gossip with measurements of
//! the node.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use hearsay_engine::exit::Outcome;
use hearsay_lab::claims::{CLAIMS, Measured, Options};
use hearsay_runs::OwnFiles;
use serde::Serialize;

use crate::cli::output::{failed, print, print_json, report_usage_error};

/// Arguments of `hearsay claims`.
#[derive(Args, Debug)]
pub(crate) struct ClaimsArgs {
    /// The numbers of the claims to test. The default is all claims
    #[arg(value_parser = number)]
    claims: Vec<u8>,
    /// The number of trials per table row (claim 14)
    #[arg(long, default_value_t = 1_000)]
    trials: u64,
    /// The number of nodes in simulated clusters (claims 1 to 3 and 15 to 18)
    #[arg(long, default_value_t = 10_000)]
    nodes: u16,
    /// Write plots of rumor spreading (claim 14) or of the cost of repair (claim 19) to this file.
    /// If both claims run, the name of the second file ends in `-19.svg`
    #[arg(long)]
    svg: Option<PathBuf>,
    /// Run on real processes instead of in the simulator. Claims about broadcasts then use 100
    /// nodes, or up to 200 with --nodes
    #[arg(long)]
    real: bool,
    /// The seed of the first run of each variant (claims 4, 6, 11 and 21)
    #[arg(long, value_name = "S", default_value_t = 1)]
    seed: u64,
    /// The number of runs per variant (claims 4, 6, 11 and 21). The default is 10, or 2 with --real
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=10_000))]
    seeds: Option<u64>,
    /// The directory in which runs on real processes are stored
    #[arg(long, value_name = "DIR", default_value = "store")]
    store: PathBuf,
    /// Enable this planted bug in every node (claims 4 to 13, 19 and 22; see `hearsay planted`)
    #[cfg(feature = "planted-bugs")]
    #[arg(long, value_name = "BUG", value_parser = hearsay_node::cli::bug_name)]
    plant: Option<String>,
    /// Print JSON Lines instead of tables
    #[arg(long)]
    json: bool,
}

fn number(text: &str) -> Result<u8, String> {
    let known = text.parse().ok().filter(|number| CLAIMS.iter().any(|claim| claim.number == *number));
    known.ok_or_else(|| {
        let numbers: Vec<String> = CLAIMS.iter().map(|claim| claim.number.to_string()).collect();
        format!("there is no such claim; the claims are {}", numbers.join(", "))
    })
}

/// Raw figures, as `--json` prints them.
#[derive(Serialize)]
struct MeasurementsJson<'a> {
    claim: u8,
    title: &'a str,
    #[serde(flatten)]
    measured: &'a Measured,
}

/// Measures the selected claims. The exit code is 1 if a measurement contradicts a claim.
pub(crate) fn run(args: &ClaimsArgs) -> ExitCode {
    if args.trials < 2 || args.nodes < 100 || args.nodes > 10_000 {
        return report_usage_error(
            &"--trials or --nodes is out of range\n\
             help: --trials must be at least 2, and --nodes from 100 to 10000",
        );
    }

    #[cfg(feature = "planted-bugs")]
    let plant = args.plant.clone();
    #[cfg(not(feature = "planted-bugs"))]
    let plant = None;
    let mut options = Options {
        trials: args.trials,
        nodes: args.nodes,
        svg: args.svg.clone(),
        real: args.real,
        seed: args.seed,
        seeds: args.seeds.unwrap_or(if args.real { 2 } else { 10 }),
        store: args.store.clone(),
        plant,
    };

    let mut all_agree = true;
    let is_selected = |number: u8| args.claims.is_empty() || args.claims.contains(&number);
    let second_diagram = args
        .svg
        .as_deref()
        .filter(|_| is_selected(14) && is_selected(19))
        .map(|first| first.with_file_name(format!("{}-19.svg", first.file_stem().unwrap_or_default().display())));
    let reserved = second_diagram.as_deref().map(|path| OwnFiles::reserve_file(path, "give --svg another name"));
    let reserved = match reserved.transpose() {
        Ok(reserved) => reserved,
        Err(error) => return report_usage_error(&error),
    };

    let mut diagrams = Vec::new();
    for claim in CLAIMS.iter().filter(|claim| is_selected(claim.number)) {
        let reserved = reserved.as_ref().filter(|_| claim.number == 19);
        if reserved.is_some() {
            options.svg.clone_from(&second_diagram);
        }
        if [14, 19].contains(&claim.number) {
            diagrams.extend(options.svg.clone());
        }

        if !args.json {
            print(&format!("{}. {}\n\n", claim.number, claim.sentence));
        }
        let measure = || (claim.run)(&options);
        let sections = match reserved.map_or_else(|| Ok(measure()), |reserved| reserved.write(measure)) {
            Ok(Ok(sections)) => sections,
            Ok(Err(error)) => return failed(&format!("claim {}: {error}", claim.number)),
            Err(error) => return failed(&error),
        };

        for section in sections {
            all_agree &= section.agrees();
            if !args.json {
                print(&format!("{section}\n\n"));
                continue;
            }
            if !section.measured.rows.is_empty() {
                print_json(&MeasurementsJson {
                    claim: claim.number,
                    title: &section.title,
                    measured: &section.measured,
                });
            }
            for figure in &section.figures {
                print_json(figure);
            }
        }
    }

    if !args.json {
        for path in diagrams.iter() {
            print(&format!("diagram: {}\n", path.display()));
        }
    }
    ExitCode::from(if all_agree { Outcome::AsExpected } else { Outcome::Violation }.exit_code())
}
