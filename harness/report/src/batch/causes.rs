//! The kinds of faults that the findings of a campaign followed. Two bugs can cause the same kind of violation, but
//! they seldom need the same kind of fault.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_engine::RunReport;
use serde::{Deserialize, Serialize};

/// The distinct causes of the violations of some runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(Cause, u64)>", into = "Vec<(Cause, u64)>")]
pub struct Causes {
    lowest_seeds: BTreeMap<Cause, u64>,
}

/// A kind of violation, with the kinds of the faults at its onset in one run. Any one of them may be responsible.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Cause {
    check: String,
    kind: String,
    faults: Vec<String>,
}

impl Causes {
    pub(super) fn record(&mut self, report: &RunReport) {
        let is_finding = |model: &str| {
            let mut verdicts = report.verdicts.iter();
            verdicts.any(|it| it.verdict.checker == model && it.outcome != hearsay_engine::exit::Outcome::AsExpected)
        };
        for onset in report.onsets.iter().filter(|onset| !onset.fault_kinds.is_empty() && is_finding(&onset.model)) {
            let cause =
                Cause { check: onset.model.clone(), kind: onset.kind.clone(), faults: onset.fault_kinds.clone() };
            self.insert(cause, report.seed);
        }
    }

    pub(super) fn add(&mut self, other: Causes) {
        for (cause, seed) in other.lowest_seeds {
            self.insert(cause, seed);
        }
    }

    fn insert(&mut self, cause: Cause, seed: u64) {
        self.lowest_seeds.entry(cause).and_modify(|lowest| *lowest = seed.min(*lowest)).or_insert(seed);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lowest_seeds.is_empty()
    }

    /// Returns the sets of kinds that a finding followed and that share no kind with `known`, each with a seed.
    pub(super) fn unknown_to<'a>(
        &'a self,
        check: &'a str,
        kind: &'a str,
        known: &'a BTreeSet<String>,
    ) -> impl Iterator<Item = (&'a [String], u64)> {
        let own = self.lowest_seeds.iter().filter(move |(cause, _)| cause.check == check && cause.kind == kind);
        own.map(|(cause, seed)| (cause.faults.as_slice(), *seed))
            .filter(|(faults, _)| !faults.iter().any(|it| known.contains(it)))
    }
}

impl From<Vec<(Cause, u64)>> for Causes {
    fn from(entries: Vec<(Cause, u64)>) -> Causes {
        Causes { lowest_seeds: entries.into_iter().collect() }
    }
}

impl From<Causes> for Vec<(Cause, u64)> {
    fn from(causes: Causes) -> Vec<(Cause, u64)> {
        causes.lowest_seeds.into_iter().collect()
    }
}
