//! Derives the account of what a run tested from its verdicts.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::record::Record;
use hearsay_checkers::{
    Case, EventType, Figure, Function, Judgement, OrderOfWrites, Properties, Verdict, opportunities,
};
use hearsay_plan::Plan;
use hearsay_workloads::{DataType, Expectation, Setting};

use super::models::repairs::MERGED_WITNESSES;
use super::models::{OPPORTUNITIES_PREFIX, lacks_opportunity, properties};
use crate::record::facts::Facts;
use crate::report::{Coverage, Gap, JudgedVerdict, ModelCoverage};

/// The other evidence that counts opportunities, and the name of each count.
const COUNTS: [(&str, &str); 10] = [
    ("reads_possibly_stale", "stale-read"),
    ("reads_possibly_stale_near_faults", "stale-read-near-fault"),
    ("acknowledged_writes", "lost-write"),
    ("keys_repaired", "repair"),
    ("keys_caught_up", "catch-up"),
    ("deletes_repaired", "missed-delete"),
    ("siblings_before_write", "overwritten-sibling"),
    ("siblings_before_delete", "deleted-sibling"),
    ("siblings_replaced", "kept-sibling"),
    ("phase.faults.ok", "outage"),
];

const NO_DELETES: &str = "The clients sent none. If they should work, set `deletes: permanent` in the subject file.";
const NO_REPAIR: &str = "No key needed a repair that a later write, read or restart cannot explain. Partition the \
    nodes, and set `cold_keys` or `key_life` in the workload.";
const MERGED_READS: &str = "The reads may have merged several replicas, which hides a stale replica. Run with \
    `read_level: one`. A subject with `levels` must give that name to a level that asks one replica.";
const HINTED_REPAIRS: &str = "The nodes held hints, which can explain every `repair` and `missed-delete`. To test \
    anti-entropy alone, turn the hints off with a parameter, and list that value under `swarm.parameters`.";
const NO_STALE_READ: &str = "No read near a fault could have been stale. Raise `rate`, or lower `keys`.";
const NO_MISSED_DELETE: &str = "No replica is known to have missed a delete. Raise `cold_keys` or `mix.delete`.";
const NO_UNSEEN_SIBLING: &str = "No such change had to leave a value that its client had not read. Raise `cold_keys` \
    and `clients`.";
const NO_SEEN_SIBLING: &str = "No change had to replace a value that its client had read. Raise `cold_keys`.";
const NO_EXPIRY: &str = "Add faults, or set `hold` above `lease`.";
const BLIND_WRITES: &str =
    "This model allows the loss of a write whose transaction did not read the key; `list-append` finds it.";
const NO_REFUSAL: &str = "No refusal was checked, because no `cas` failed with `precondition-failed`.";

impl Coverage {
    /// Derives the account from the verdicts of a run.
    pub(super) fn of(plan: &Plan, case: &Case, facts: &Facts, verdicts: &[JudgedVerdict]) -> Coverage {
        if !plan.pass_criteria().coverage {
            return Coverage::default();
        }
        let passes = verdicts.iter().filter(|it| it.expectation == Expectation::Holds).map(|it| &it.verdict);
        let passes = passes.filter(|verdict| verdict.judgement != Judgement::Violated);
        let mut untested = Vec::from_iter(plan.omissions().iter().map(|it| gap(&it.name, &it.explanation)));
        let load = plan.workload.load();
        let may_omit = !plan.abilities().lists_entries && load.mix.delete > 0 && load.settings.has_optional_deletes();
        let has_operations =
            !case.history.operations.is_empty() || case.recording.iter().any(|it| !it.records.is_empty());
        untested.extend((may_omit && has_operations && !has_deletes(case)).then(|| gap("deletes", NO_DELETES)));

        let mut models = Vec::from_iter(passes.map(|verdict| ModelCoverage::of(plan, case, verdict)));
        if facts.pending_work.values().any(|node| node.hints_max > 0) {
            for model in models.iter_mut().filter(|model| model.opportunities.get("repair") > Some(&0)) {
                model.untested.push(gap("anti-entropy", HINTED_REPAIRS));
            }
        }
        Coverage {
            models,
            untested,
            varied: plan.varied.clone(),
            overlaps: if plan.varied.is_empty() { BTreeSet::new() } else { overlaps(plan, case) },
        }
    }
}

/// Returns the kinds of faults that were active together.
fn overlaps(plan: &Plan, case: &Case) -> BTreeSet<String> {
    let kind = |id: &str| {
        let fault = &plan.faults.iter().find(|planned| planned.id == id)?.fault;
        Some(fault.custom_name().unwrap_or(fault.kind()))
    };
    let mut pairs = BTreeSet::new();
    for (position, one) in case.faults.iter().enumerate() {
        for other in case.faults[..position].iter().filter(|other| other.from < one.to && one.from < other.to) {
            let Some((one, other)) = kind(&one.id).zip(kind(&other.id)) else { continue };
            pairs.insert(format!("{}+{}", one.min(other), one.max(other)));
        }
    }
    pairs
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
        let counts = count_opportunities(case, verdict);
        let mut untested = Vec::new();
        // An unknown verdict has its own explanation.
        if verdict.judgement == Judgement::Holds {
            let anomalies = lacks_opportunity(verdict).then(|| opportunities(case, &verdict.checker)).flatten();
            for it in anomalies.iter().flat_map(|found| &found.counts).filter(|found| found.count == 0) {
                untested.push(gap(it.anomaly, &format!("It needs {}. In the workload, {}.", it.needs, it.help)));
            }
            untested.extend(blind_spots(plan, case, verdict, &counts));
        }
        ModelCoverage { model: verdict.checker.clone(), opportunities: counts, untested }
    }
}

fn gap(name: &str, explanation: &str) -> Gap {
    Gap { name: name.to_owned(), explanation: explanation.to_owned() }
}

/// Returns the failures that a pass does not rule out, although the model would report them in another run.
fn blind_spots(plan: &Plan, case: &Case, verdict: &Verdict, counts: &BTreeMap<String, u64>) -> Vec<Gap> {
    let Verdict { checker: model, evidence, .. } = verdict;
    let Properties { checks_values, write_order, .. } = properties(model);
    let lacks = |name: &str| counts.get(name) == Some(&0);
    let setting = |setting| plan.workload.load().settings.get(setting);
    let has_long_lease = setting(Setting::Lease) >= setting(Setting::Hold).or(Some(0));
    let has_blind_writes = plan.workload.data_type() == Some(DataType::RwRegister);
    let mut records = case.recording.iter().flat_map(|recording| &recording.records);
    let is_refusal = |record: &Record| record.kind == EventType::Fail && &*record.f == "cas";
    let ignores_refusals = model == "linearizable" && !evidence.contains_key(Figure::RefusalsJudged.name());

    let of_any_system = [
        (lacks("repair"), "repair", if evidence.contains_key(MERGED_WITNESSES) { MERGED_READS } else { NO_REPAIR }),
        (lacks("stale-read-near-fault") && !case.faults.is_empty(), "stale-read-near-fault", NO_STALE_READ),
    ];
    let without_final_state = [
        (lacks("missed-delete") && has_deletes(case) && model == "convergence", "missed-delete", NO_MISSED_DELETE),
        (lacks("overwritten-sibling"), "overwritten-sibling", NO_UNSEEN_SIBLING),
        (lacks("deleted-sibling") && has_deletes(case), "deleted-sibling", NO_UNSEEN_SIBLING),
        (lacks("kept-sibling"), "kept-sibling", NO_SEEN_SIBLING),
        (plan.faults.is_empty() && has_long_lease, "lease-expiry", NO_EXPIRY),
        (has_blind_writes && checks_values && write_order != OrderOfWrites::RealTime, "lost-blind-write", BLIND_WRITES),
        (ignores_refusals && records.any(is_refusal), "wrong-refusal", NO_REFUSAL),
    ];
    let further = if plan.abilities().lists_entries { &[] } else { without_final_state.as_slice() };
    let spots = of_any_system.iter().chain(further);
    spots.filter(|(applies, ..)| *applies).map(|(_, name, text)| gap(name, text)).collect()
}
