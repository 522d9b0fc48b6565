//! The account of the shapes that the runs of a standard campaign have had.

use std::collections::BTreeMap;

use hearsay_engine::Coverage;
use serde::{Deserialize, Serialize};

/// The number of runs with each value and each overlap. It does not depend on their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ShapeTally {
    /// For each setting, the runs with each of its choices.
    settings: BTreeMap<String, BTreeMap<String, u64>>,
    overlaps: BTreeMap<String, u64>,
}

impl ShapeTally {
    pub(super) fn record(&mut self, coverage: &Coverage) {
        for setting in &coverage.varied {
            let name = if setting.is_parameter { format!("parameters.{}", setting.name) } else { setting.name.clone() };
            let runs = self.settings.entry(name).or_default();
            for choice in &setting.choices {
                add_runs(runs, choice, (*choice == setting.value).into());
            }
        }
        for overlap in &coverage.overlaps {
            add_runs(&mut self.overlaps, overlap, 1);
        }
    }

    pub(super) fn add(&mut self, other: &ShapeTally) {
        for (name, choices) in &other.settings {
            for (choice, runs) in choices {
                add_runs(self.settings.entry(name.clone()).or_default(), choice, *runs);
            }
        }
        for (overlap, runs) in &other.overlaps {
            add_runs(&mut self.overlaps, overlap, *runs);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.settings.is_empty()
    }

    /// Returns a line for each setting, one for the overlaps, and one for the values that no run has had.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut untried = Vec::new();
        for (name, choices) in &self.settings {
            lines.push(format!("{name}: {}", describe(choices)));
            let unused = choices.iter().filter(|(_, runs)| **runs == 0);
            untried.extend(unused.map(|(choice, _)| format!("{name}={}", choice.escape_debug())));
        }
        let or_none = |text: String| if text.is_empty() { "none".to_owned() } else { text };
        lines.push(format!("overlapping faults: {}", or_none(describe(&self.overlaps))));
        lines.push(format!("not tried: {}", or_none(untried.join(", "))));
        lines
    }
}

fn add_runs(counts: &mut BTreeMap<String, u64>, name: &str, runs: u64) {
    let sum = counts.entry(name.to_owned()).or_default();
    *sum = sum.saturating_add(runs);
}

/// Lists the values that some runs have had. Numbers are in ascending order.
fn describe(counts: &BTreeMap<String, u64>) -> String {
    let mut tried = Vec::from_iter(counts.iter().filter(|(_, runs)| **runs > 0));
    tried.sort_by_key(|(value, _)| value.parse::<i64>().ok());
    Vec::from_iter(tried.iter().map(|(value, runs)| format!("{} ({runs})", value.escape_debug()))).join(", ")
}
