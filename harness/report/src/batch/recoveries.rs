//! Finds the recoveries that took much longer than the others of a campaign.

use std::collections::BTreeMap;

use hearsay_engine::{Elapsed, RunReport};
use serde::{Deserialize, Serialize};

/// The factor by which an outlier exceeds the median.
const OUTLIER_FACTOR: u64 = 10;
/// A shorter recovery is no outlier, because one election or one retry can explain it.
const OUTLIER_MIN_MS: u64 = 2_000;
/// The number of recoveries that show which time is usual.
const SAMPLES_MIN: u64 = 5;

/// The recovery times of some runs, by the state that was reached and the kind of fault. It does not depend on their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RecoveryTally(BTreeMap<String, Times>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Times {
    /// The number of recoveries that took each time in milliseconds, rounded down to two significant digits.
    counts: Vec<(u64, u64)>,
    longest: Recovery,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Recovery {
    time: Elapsed,
    seed: u64,
    fault: String,
}

impl RecoveryTally {
    /// Counts the recoveries of a run, unless the machine may have slowed them.
    pub(super) fn record(&mut self, report: &RunReport) {
        if report.overloaded {
            return;
        }
        for times in &report.recoveries {
            let Some(fault) = report.faults.iter().find(|fault| fault.id == times.fault) else { continue };
            for (state, time) in times.by_state() {
                let longest = Recovery { time, seed: report.seed, fault: fault.id.clone() };
                let counts = vec![(round_down(time.ms), 1)];
                self.add_times(&format!("{state} after {}", fault.name), &Times { counts, longest });
            }
        }
    }

    pub(super) fn add(&mut self, other: &RecoveryTally) {
        for (name, times) in &other.0 {
            self.add_times(name, times);
        }
    }

    fn add_times(&mut self, name: &str, other: &Times) {
        let Some(times) = self.0.get_mut(name) else {
            self.0.insert(name.to_owned(), other.clone());
            return;
        };
        for &(ms, count) in &other.counts {
            match times.counts.binary_search_by_key(&ms, |(known, _)| *known) {
                Ok(position) => times.counts[position].1 = times.counts[position].1.saturating_add(count),
                Err(position) => times.counts.insert(position, (ms, count)),
            }
        }
        if other.longest > times.longest {
            times.longest = other.longest.clone();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a line for each state and kind of fault whose longest recovery is an outlier.
    pub(super) fn outliers(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (name, times) in &self.0 {
            let Some(usual_ms) = times.median_ms() else { continue };
            let Recovery { time, seed, fault } = &times.longest;
            if time.ms >= OUTLIER_MIN_MS.max(usual_ms.saturating_mul(OUTLIER_FACTOR)) {
                let usual = Elapsed { ms: usual_ms, reached: true };
                lines.push(format!("{name}: {time} for {fault} of seed {seed}, usually {usual}"));
            }
        }
        lines
    }
}

impl Times {
    /// Returns the median, unless there are too few recoveries.
    fn median_ms(&self) -> Option<u64> {
        let total = self.counts.iter().fold(0_u64, |sum, (_, count)| sum.saturating_add(*count));
        if total < SAMPLES_MIN {
            return None;
        }
        let mut faster = total / 2;
        for &(ms, count) in &self.counts {
            if count > faster {
                return Some(ms);
            }
            faster -= count;
        }
        None
    }
}

fn round_down(ms: u64) -> u64 {
    let unit = 10_u64.pow(ms.max(10).ilog10() - 1);
    ms / unit * unit
}
