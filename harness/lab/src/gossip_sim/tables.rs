//! Compares the node's rumor mongering, in synchronous cycles with 1,000 nodes, with the tables of
//! Demers et al., "Epidemic algorithms for replicated database maintenance" (1987).
//!
//! The origin makes its first contact in cycle 1. The figures of the pull table were not checked
//! against the paper itself.
//!
//! # Tolerance
//!
//! The paper's figures have one to three digits, so 0.008 means 0.0075 to 0.0085. They are also
//! means over an unstated number of trials. A residue of 4.0e-6 with 1,000 nodes is one missed node
//! in 250 trials, so there were at least that many ([`PAPER_TRIALS`]).
//!
//! A measurement agrees if it is within 5% of the paper's figure, or within the paper's rounding
//! plus both sampling errors. The sampling errors are scaled by [`DEVIATIONS`], so that all 39
//! figures agree together with a probability of 95%.
//!
//! # Interpretation of the paper
//!
//! The paper leaves three choices open:
//!
//! 1. Whether feedback reflects the recipient's state at the start of the cycle or at the contact.
//! 2. Whether a useful contact resets the counter.
//! 3. Whether a node picks its contact among all nodes or among the other nodes.
//!
//! Only start-of-cycle feedback with a reset fits every row of tables 1 and 3. The third choice has
//! no visible effect, and it is the only one that applies to blind coins. Their residue is
//! therefore the solution of s = exp(-k (1 - s)) ([`blind_coin_limit`]). That gives 0.0198 and
//! 0.0070 for k = 4 and 5, where the paper has 0.021 and 0.008. No interpretation comes closer, and
//! the difference is within the sampling error of 250 trials.

use hearsay_core::dissemination::{Direction, Interest, LossBy, RumorConfig};

use crate::gossip_sim::cycles::{Outcome, Trial};

/// The number of trials per figure in the paper, as inferred from its smallest figure.
pub const PAPER_TRIALS: f64 = 250.0;
/// The allowed difference in standard errors. One figure is within it with a probability of 99.87%,
/// and all 39 with 95%.
pub const DEVIATIONS: f64 = 3.2;

/// A figure exactly as the paper prints it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Printed(pub &'static str);

impl Printed {
    /// Returns the numeric value.
    pub fn value(self) -> f64 {
        self.0.parse().expect("the paper's figures are numbers")
    }

    /// Returns the maximum rounding error, which is half a unit of the last digit.
    pub fn rounding(self) -> f64 {
        let (digits, power) = self.0.split_once('e').unwrap_or((self.0, "0"));
        let decimals = digits.split_once('.').map_or(0, |(_, decimals)| decimals.len() as i32);
        let power: i32 = power.parse().expect("the paper's figures are numbers");
        0.5 * 10_f64.powi(power - decimals)
    }
}

/// A row of a table in the paper.
#[derive(Clone, Copy, Debug)]
pub struct PaperRow {
    /// The parameter k of the coin or counter.
    pub k: u32,
    /// The share of the nodes that were never reached.
    pub residue: Printed,
    /// The number of transmissions per node.
    pub traffic: Printed,
    /// The cycle of the last delivery.
    pub last: Printed,
}

/// A table of the paper.
#[derive(Clone, Copy, Debug)]
pub struct PaperTable {
    /// The table's number and protocol variant.
    pub name: &'static str,
    /// Whether rumors are pushed or pulled.
    pub direction: Direction,
    /// Whether all contacts or only redundant ones reduce a node's interest in a rumor.
    pub interest: Interest,
    /// Whether a node loses interest by a coin flip or by a counter.
    pub loss_by: LossBy,
    /// Whether the figures were checked against the paper.
    pub verified: bool,
    /// The rows.
    pub rows: &'static [PaperRow],
}

const fn row(k: u32, residue: &'static str, traffic: &'static str, last: &'static str) -> PaperRow {
    PaperRow { k, residue: Printed(residue), traffic: Printed(traffic), last: Printed(last) }
}

/// The three tables of the paper.
pub const TABLES: [PaperTable; 3] = [
    PaperTable {
        name: "table 1: push, feedback, counter",
        direction: Direction::Push,
        interest: Interest::Feedback,
        loss_by: LossBy::Counter,
        verified: true,
        rows: &[
            row(1, "0.18", "1.7", "16.8"),
            row(2, "0.037", "3.3", "16.9"),
            row(3, "0.011", "4.5", "17.4"),
            row(4, "0.0036", "5.6", "17.5"),
            row(5, "0.0012", "6.7", "17.7"),
        ],
    },
    PaperTable {
        name: "table 2: push, blind, coin",
        direction: Direction::Push,
        interest: Interest::Blind,
        loss_by: LossBy::Coin,
        verified: true,
        rows: &[
            row(1, "0.96", "0.04", "38"),
            row(2, "0.20", "1.6", "33"),
            row(3, "0.060", "2.8", "32"),
            row(4, "0.021", "3.9", "32"),
            row(5, "0.008", "4.9", "32"),
        ],
    },
    PaperTable {
        name: "table 3: pull, feedback, counter",
        direction: Direction::Pull,
        interest: Interest::Feedback,
        loss_by: LossBy::Counter,
        verified: false,
        rows: &[row(1, "3.1e-2", "2.7", "17.6"), row(2, "5.8e-4", "4.5", "15.4"), row(3, "4.0e-6", "6.1", "14.0")],
    },
];

/// A mean with its 95% confidence interval.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Estimate {
    /// The mean.
    pub mean: f64,
    /// Half the width of the interval.
    pub half: f64,
    /// The sample standard deviation.
    pub deviation: f64,
    /// The number of samples.
    pub count: f64,
}

impl Estimate {
    /// Computes the estimate from at least two independent samples.
    pub fn of(samples: impl Iterator<Item = f64> + Clone) -> Estimate {
        let count = samples.clone().count() as f64;
        let mean = samples.clone().sum::<f64>() / count;
        let variance = samples.map(|sample| (sample - mean).powi(2)).sum::<f64>() / (count - 1.0);
        Estimate { mean, half: 1.96 * (variance / count).sqrt(), deviation: variance.sqrt(), count }
    }

    /// Returns the allowed difference from the paper's figure: the larger of 5% of that figure, and
    /// its rounding error plus both sampling errors.
    pub fn tolerance(self, paper: Printed) -> f64 {
        let error = self.deviation * (1.0 / self.count + 1.0 / PAPER_TRIALS).sqrt();
        (0.05 * paper.value()).max(paper.rounding() + DEVIATIONS * error)
    }

    /// Returns whether the mean is within [`Estimate::tolerance`] of the paper's figure.
    pub fn agrees_with(self, paper: Printed) -> bool {
        (self.mean - paper.value()).abs() <= self.tolerance(paper)
    }
}

/// The measurements that correspond to a row of the paper.
#[derive(Clone, Copy, Debug)]
pub struct MeasuredRow {
    /// The share of the nodes that were never reached.
    pub residue: Estimate,
    /// The number of transmissions per node.
    pub traffic: Estimate,
    /// The cycle of the last delivery, counted from 1.
    pub last: Estimate,
}

impl MeasuredRow {
    /// Summarizes the outcomes of a row's trials.
    pub fn of(outcomes: &[Outcome]) -> MeasuredRow {
        MeasuredRow {
            residue: Estimate::of(outcomes.iter().map(|outcome| outcome.residue)),
            traffic: Estimate::of(outcomes.iter().map(|outcome| outcome.traffic)),
            last: Estimate::of(outcomes.iter().map(|outcome| outcome.last)),
        }
    }

    /// Returns whether every figure agrees with the paper's.
    pub fn agrees_with(&self, paper: &PaperRow) -> bool {
        self.residue.agrees_with(paper.residue)
            && self.traffic.agrees_with(paper.traffic)
            && self.last.agrees_with(paper.last)
    }
}

/// Returns `count` trials for a row, with 1,000 nodes and seeds from 1.
pub fn trials(table: &PaperTable, k: u32, count: u64) -> Vec<Trial> {
    let rumor = RumorConfig {
        direction: table.direction,
        interest: table.interest,
        loss_by: table.loss_by,
        k,
        ..RumorConfig::default()
    };
    (1..=count).map(|seed| Trial { nodes: 1_000, rumor: rumor.clone(), seed }).collect()
}

/// Returns the residue of blind coins for infinitely many nodes. For k > 1, this is the solution of
/// s = exp(-k (1 - s)) that is below 1.
pub fn blind_coin_limit(k: u32) -> f64 {
    // Bisection works because the difference of the two sides changes sign once below 1 - 1/k.
    let mut low = 0.0;
    let mut high = 1.0 - 0.5 / f64::from(k);
    for _ in 0..60 {
        let middle: f64 = (low + high) / 2.0;
        if (-f64::from(k) * (1.0 - middle)).exp() > middle { low = middle } else { high = middle }
    }
    low
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rounding_error_follows_from_the_printed_digits() {
        for (text, value, rounding) in [("0.0012", 0.0012, 5e-5), ("38", 38.0, 0.5), ("4.0e-6", 4e-6, 5e-8)] {
            let printed = Printed(text);
            assert!((printed.value() - value).abs() < 1e-12 && (printed.rounding() / rounding - 1.0).abs() < 1e-9);
        }
    }

    #[test]
    fn the_blind_coin_residue_solves_the_equation() {
        for (k, residue) in [(2, 0.2032), (3, 0.0595), (4, 0.0198), (5, 0.0070)] {
            assert!((blind_coin_limit(k) - residue).abs() < 5e-5, "k = {k}: {}", blind_coin_limit(k));
        }
    }

    #[test]
    fn an_estimate_outside_the_tolerance_disagrees() {
        let estimate = |mean: f64| Estimate { mean, half: 0.0, deviation: 0.0029, count: 200.0 };
        assert!(estimate(0.0070).agrees_with(Printed("0.008")));
        // Without a counter reset, the residues are 0.0020 and 0.048. The paper has 0.0012 and
        // 0.037.
        assert!(!Estimate { deviation: 0.0014, ..estimate(0.0020) }.agrees_with(Printed("0.0012")));
        assert!(!Estimate { deviation: 0.0074, ..estimate(0.048) }.agrees_with(Printed("0.037")));
    }
}
