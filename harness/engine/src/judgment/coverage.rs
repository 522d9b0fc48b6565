//! Derives the account of what a run tested from its verdicts.

use std::collections::BTreeMap;

use hearsay_checkers::internal::{OrderOfWrites, Properties};
use hearsay_checkers::{Case, EventType, Function, Judgement, Verdict, opportunities};
use hearsay_plan::internal::Plan;
use hearsay_workloads::internal::Setting;
use hearsay_workloads::{DataType, Expectation};

use super::models::{OPPORTUNITIES_PREFIX, properties};
use crate::report::coverage::{Coverage, Gap, ModelCoverage};
use crate::report::types::JudgedVerdict;

/// The other evidence that counts opportunities, and the name of each count.
const COUNTS: [(&str, &str); 7] = [
    ("reads_possibly_stale", "stale-read"),
    ("reads_possibly_stale_near_faults", "stale-read-near-fault"),
    ("acknowledged_writes", "lost-write"),
    ("keys_repaired", "repair"),
    ("keys_caught_up", "catch-up"),
    ("deletes_repaired", "missed-delete"),
    ("phase.faults.ok", "outage"),
];

impl Coverage {
    /// Derives the account from the verdicts of a run.
    pub(super) fn of(plan: &Plan, case: &Case, verdicts: &[JudgedVerdict]) -> Coverage {
        if !plan.pass_criteria().coverage {
            return Coverage::default();
        }
        let passes = verdicts.iter().filter(|judged| {
            judged.expectation == Expectation::Holds && judged.verdict.judgement != Judgement::Violated
        });
        let omissions = plan.omissions().into_iter();
        let load = plan.workload.load();
        let may_omit_deletes =
            !plan.abilities().lists_entries && load.mix.delete > 0 && load.settings.has_optional_deletes();
        let has_operations =
            !case.history.operations.is_empty() || case.recording.iter().any(|it| !it.records.is_empty());
        let deletes = (may_omit_deletes && has_operations && !has_deletes(case)).then(|| Gap {
            name: "deletes".to_owned(),
            explanation: "The clients sent none. If they should work, set `deletes: permanent` in the subject file."
                .to_owned(),
        });
        Coverage {
            models: passes.map(|judged| ModelCoverage::of(plan, case, &judged.verdict)).collect(),
            untested: omissions
                .map(|omission| Gap { name: omission.name, explanation: omission.explanation })
                .chain(deletes)
                .collect(),
        }
    }
}

fn has_deletes(case: &Case) -> bool {
    case.history.operations.iter().any(|operation| operation.f == Function::Delete)
        || case.recording.iter().flat_map(|recording| &recording.records).any(|record| &*record.f == "delete")
}

fn count_opportunities(case: &Case, verdict: &Verdict) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for (key, count) in &verdict.evidence {
        counts.extend(key.strip_prefix(OPPORTUNITIES_PREFIX).map(|name| (name.replace('_', "-"), *count as u64)));
    }

    let count = |key: &str, name: &str| Some((name.to_owned(), *verdict.evidence.get(key)? as u64));
    if counts.is_empty() {
        counts.extend(properties(&verdict.checker).counts.iter().filter_map(|(key, name)| count(key, name)));
    }
    counts.extend(COUNTS.iter().filter_map(|(key, name)| count(key, name)));

    // Other models, such as the user's programs, do not report which situations test them.
    if counts.is_empty() && verdict.judgement == Judgement::Holds {
        counts.extend(count("reads_judged", "wrong-read").or(Some(("fault".to_owned(), case.faults.len() as u64))));
    }
    counts
}

impl ModelCoverage {
    fn of(plan: &Plan, case: &Case, verdict: &Verdict) -> ModelCoverage {
        let opportunities = count_opportunities(case, verdict);
        let mut covered = ModelCoverage { model: verdict.checker.clone(), opportunities, untested: Vec::new() };
        // An unknown verdict has its own explanation.
        if verdict.judgement == Judgement::Holds {
            covered.add_missing_anomalies(case, verdict);
            covered.add_blind_spots(plan, case, verdict);
        }
        covered
    }

    fn add_gap(&mut self, name: &str, explanation: &str) {
        self.untested.push(Gap { name: name.to_owned(), explanation: explanation.to_owned() });
    }

    fn lacks(&self, name: &str) -> bool {
        self.opportunities.get(name) == Some(&0)
    }

    fn add_missing_anomalies(&mut self, case: &Case, verdict: &Verdict) {
        let is_missing = |(key, count): (&String, &f64)| key.starts_with(OPPORTUNITIES_PREFIX) && *count == 0.0;
        if verdict.evidence.iter().any(is_missing)
            && let Some(found) = opportunities(case, &verdict.checker)
        {
            for missing in found.counts.iter().filter(|found| found.count == 0) {
                self.add_gap(
                    missing.anomaly,
                    &format!("It needs {}. In the workload, {}.", missing.needs, missing.help),
                );
            }
        }
    }

    fn add_blind_spots(&mut self, plan: &Plan, case: &Case, verdict: &Verdict) {
        let load = plan.workload.load();
        if self.lacks("repair") {
            self.add_gap(
                "repair",
                "No key needed a repair that a later write, read or restart cannot explain. Partition the nodes, \
                 and set `cold_keys` or `key_life` in the workload.",
            );
        }
        if self.lacks("stale-read-near-fault") && !case.faults.is_empty() {
            self.add_gap(
                "stale-read-near-fault",
                "No read near a fault could have been stale. Raise `rate`, or lower `keys`.",
            );
        }
        if plan.abilities().lists_entries {
            return;
        }

        let deadline_ms = plan.phases.healed_ms + plan.phases.converge_within_ms;
        if verdict.evidence.get("converged_after_ms").is_some_and(|after_ms| *after_ms > deadline_ms as f64) {
            self.add_gap(
                "deadline",
                "The nodes or the machine were too slow to show the agreement within `converge_within`, so a repair \
                 may have been late. Raise `phases.converge_within`.",
            );
        }
        if self.lacks("missed-delete") && has_deletes(case) && verdict.checker == "convergence" {
            self.add_gap(
                "missed-delete",
                "No replica is known to have missed a delete. Raise `cold_keys` or `mix.delete`.",
            );
        }
        if plan.faults.is_empty() && load.settings.get(Setting::Lease) >= load.settings.get(Setting::Hold).or(Some(0)) {
            self.add_gap("lease-expiry", "Add faults, or set `hold` above `lease`.");
        }
        let Properties { checks_values, write_order, .. } = properties(&self.model);
        let allows_loss = checks_values && write_order != OrderOfWrites::RealTime;
        if plan.workload.data_type() == Some(DataType::RwRegister) && allows_loss {
            self.add_gap(
                "lost-blind-write",
                "This model allows the loss of a write whose transaction did not read the key; `list-append` finds it.",
            );
        }
        let mut records = case.recording.iter().flat_map(|recording| &recording.records);
        if self.model == "linearizable"
            && !verdict.evidence.contains_key("refusals_judged")
            && records.any(|record| record.kind == EventType::Fail && &*record.f == "cas")
        {
            self.add_gap(
                "wrong-refusal",
                "No refusal was checked, because no `cas` failed with `precondition-failed`.",
            );
        }
    }
}
