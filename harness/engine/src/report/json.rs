//! The JSON form of a report. Scripts expect the unavailable faults and the measured staleness as the
//! last entries of `verdicts`, so this module puts them there and takes them out again.

use hearsay_checkers::{KindCount, Reason, Verdict};
use hearsay_workloads::Expectation;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::results::Results;
use super::types::RunReport;
use super::{JudgedVerdict, StalenessMeasurement, migrate};
use crate::exit::Outcome;
use crate::record::{FAULT_INJECTION, UnavailableFault, UnavailableFaults};

/// The evidence that marks a measurement.
const MEASURED_ONLY: &str = "measured_only";

fn is_measurement(entry: &JudgedVerdict) -> bool {
    entry.expectation == Expectation::Any && entry.verdict.evidence.contains_key(MEASURED_ONLY)
}

impl From<Results> for Vec<JudgedVerdict> {
    fn from(results: Results) -> Vec<JudgedVerdict> {
        let Results { verdicts: mut entries, unavailable, staleness, .. } = results;
        if !unavailable.kinds.is_empty() {
            let kinds = unavailable.kinds.iter();
            let verdict = Verdict {
                explanation: kinds.clone().map(|fault| fault.explanation.clone()).collect(),
                kinds: kinds.map(|fault| KindCount { kind: fault.kind.clone(), count: fault.count }).collect(),
                evidence: [(Reason::NotObserved.name().to_owned(), 1.0)].into(),
                ..Verdict::new(FAULT_INJECTION)
            };
            let expectation = if unavailable.are_required { Expectation::Holds } else { Expectation::Any };
            entries.push(JudgedVerdict { expectation, outcome: unavailable.outcome(), verdict });
        }
        if let Some(StalenessMeasurement { source: mut verdict, .. }) = staleness {
            verdict.evidence.insert(MEASURED_ONLY.to_owned(), 1.0);
            entries.push(JudgedVerdict { expectation: Expectation::Any, outcome: Outcome::AsExpected, verdict });
        }
        entries
    }
}

impl From<Vec<JudgedVerdict>> for Results {
    fn from(entries: Vec<JudgedVerdict>) -> Results {
        let mut results = Results::default();
        for mut entry in entries {
            if is_measurement(&entry) {
                entry.verdict.evidence.remove(MEASURED_ONLY);
                results.staleness = Some(StalenessMeasurement::new(entry.verdict));
            } else if entry.verdict.checker == FAULT_INJECTION && !entry.verdict.kinds.is_empty() {
                let pairs = entry.verdict.kinds.into_iter().zip(entry.verdict.explanation);
                let kinds =
                    pairs.map(|(KindCount { kind, count }, explanation)| UnavailableFault { kind, count, explanation });
                results.unavailable =
                    UnavailableFaults { kinds: kinds.collect(), are_required: entry.outcome != Outcome::AsExpected };
            } else {
                results.verdicts.push(entry);
            }
        }
        results
    }
}

// With `#[serde(remote = "Self")]`, the derived code is in inherent functions, which these traits call.
impl Serialize for RunReport {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        RunReport::serialize(&RunReport { verdicts: self.results().into(), ..self.clone() }, serializer)
    }
}

impl<'de> Deserialize<'de> for RunReport {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<RunReport, D::Error> {
        let stored = RunReport::deserialize(deserializer)?;
        let Results { verdicts, unavailable, staleness, .. } = stored.verdicts.into();
        let mut report = RunReport { verdicts, unavailable, staleness, ..stored };
        migrate::upgrade(&mut report);
        Ok(report)
    }
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::STALENESS;

    use super::*;

    fn without_checks(are_required: bool) -> Results {
        let fault =
            |kind: &str| UnavailableFault { kind: kind.to_owned(), count: 2, explanation: format!("no {kind}") };
        Results {
            unavailable: UnavailableFaults { kinds: vec![fault("links"), fault("power-cut")], are_required },
            staleness: Some(StalenessMeasurement::new(Verdict::new(STALENESS))),
            ..Results::default()
        }
    }

    #[test]
    fn the_entries_keep_their_order_and_round_trip() {
        for (are_required, outcome) in [(false, Outcome::AsExpected), (true, Outcome::Unknown)] {
            let entries = Vec::from(without_checks(are_required));
            let listed = Vec::from_iter(entries.iter().map(|entry| (entry.verdict.checker.as_str(), entry.outcome)));
            assert_eq!(listed, [("fault-injection", outcome), ("staleness", Outcome::AsExpected)]);
            assert_eq!(entries[1].verdict.evidence["measured_only"], 1.0);
            assert_eq!(Results::from(entries), without_checks(are_required));
        }
    }

    #[test]
    fn a_run_without_checks_is_not_a_pass() {
        assert_eq!(without_checks(false).outcome(&[]), Outcome::Unknown);
    }
}
