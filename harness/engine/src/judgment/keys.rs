//! Lists the keys that violate a model. A verdict explains only its clearest violation.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::{CONVERGENCE, Changes, replicas};
use hearsay_checkers::record::{Datum, Recording};
use hearsay_checkers::{Case, CheckOptions, FinalState, Function, Judgement, OpIndex, Timing, Verdict};
use hearsay_plan::Plan;
use serde::Serialize;

use super::models::polls::polled_state;
use super::models::{check_history, needs_more_than_case, properties};
use super::{Run, name_serving_nodes};
use crate::record::{RunRecord, facts_of, spans};
use crate::schedule::Topic;

/// The workloads in which each operation concerns one key.
const WITH_INDEPENDENT_KEYS: [&str; 7] = ["register", "scan", "cas", "set", "counter", "queue", "lock"];

/// A key that violates a model.
#[derive(Clone, Debug, Serialize)]
pub struct KeyViolation {
    /// The name of the model.
    pub model: String,
    /// The name of the key.
    pub key: String,
    /// Whether the operations on this key suffice. Otherwise the key is one of several in the counterexample.
    pub alone: bool,
    /// The kinds of violation.
    pub kinds: Vec<String>,
    /// The explanation of the clearest violation on this key. It is empty unless the key suffices.
    pub explanation: Vec<String>,
    /// The operations of that violation.
    pub operations: Vec<OpIndex>,
}

/// Returns the keys of a violated verdict, sorted by name. If no key violates the model alone, these are the keys of
/// the verdict's counterexample.
pub fn violating_keys(
    plan: &Plan,
    record: &RunRecord<'_>,
    verdict: &Verdict,
    options: &CheckOptions,
) -> Vec<KeyViolation> {
    let run = Run::new(Some(plan), record);
    let violation = |key: String, found: &Verdict, alone: bool| KeyViolation {
        model: verdict.checker.clone(),
        key,
        alone,
        kinds: found.kinds.iter().map(|found| found.kind.clone()).collect(),
        operations: found.operations.clone(),
        explanation: if alone { found.explanation.clone() } else { Vec::new() },
    };
    let single = check_each_key(plan, &run, &verdict.checker, options);
    if single.is_empty() {
        return keys_of_operations(run.case, &verdict.operations).map(|key| violation(key, verdict, false)).collect();
    }
    single.into_iter().map(|(key, found)| violation(key, &found, true)).collect()
}

/// Returns each key that violates a model alone, with its verdict.
pub(super) fn check_each_key(
    plan: &Plan,
    run: &Run<'_>,
    model: &str,
    options: &CheckOptions,
) -> Vec<(String, Verdict)> {
    let is_polled = model == CONVERGENCE && Topic::from_plan(plan) == Some(Topic::Replicas);
    let is_of_history = !needs_more_than_case(plan, model) && properties(model).timing != Timing::Rate;
    if !WITH_INDEPENDENT_KEYS.contains(&plan.workload.name()) || !(is_polled || is_of_history) {
        return Vec::new();
    }

    let parts = split(run.case);
    let facts = facts_of(plan, run.case, run.records, run.semantics());
    let mut found = if is_polled {
        let state = polled_state(plan, run.records);
        replicas::violations_by_key(&state, &Changes::with_losses(run.case, run.facts.unreplicated(), &state), &facts)
    } else {
        let check = |part: &Case| check_history(plan, part, model, options, run.semantics(), Some(&facts));
        parts.iter().filter_map(|(key, part)| Some((key.clone(), check(part)?))).collect()
    };
    found.retain(|(_, verdict)| verdict.judgement == Judgement::Violated);
    for (key, verdict) in &mut found {
        if let Some(part) = parts.get(key) {
            name_serving_nodes(part, &spans(part), verdict);
        }
    }
    found
}

/// Returns a case for each key. Scans belong to no key.
fn split(case: &Case) -> BTreeMap<String, Case> {
    let mut empty = Case { phases: case.phases.clone(), faults: case.faults.clone(), ..Case::default() };
    empty.history.has_collections = case.history.has_collections;
    let state = |it: &FinalState| FinalState { entries: vec![], unreachable: vec![], nodes: vec![], ..*it };
    let recording = |it: &Recording| Recording { records: vec![], notes: vec![], reading: it.reading.clone(), ..*it };
    empty.final_state = case.final_state.as_ref().map(state);
    empty.recording = case.recording.as_ref().map(recording);

    let mut parts: BTreeMap<String, Case> = BTreeMap::new();
    let mut add =
        |key: &str, add: &dyn Fn(&mut Case)| add(parts.entry(key.to_owned()).or_insert_with(|| empty.clone()));
    for operation in case.history.operations.iter().filter(|operation| operation.f != Function::Scan) {
        add(&operation.key, &|part| part.history.operations.push(operation.clone()));
    }
    for entry in case.final_state.iter().flat_map(|state| &state.entries) {
        add(&entry.key, &|part| {
            if let Some(state) = &mut part.final_state {
                state.entries.push(entry.clone());
            }
        });
    }
    for record in case.recording.iter().flat_map(|recording| &recording.records).filter(|it| it.f.as_ref() != "scan") {
        if let Some(key) = record.key.as_ref().and_then(Datum::as_name) {
            add(key, &|part| {
                if let Some(it) = &mut part.recording {
                    it.records.push(record.clone());
                }
            });
        }
    }
    parts
}

fn keys_of_operations(case: &Case, indexes: &[OpIndex]) -> impl Iterator<Item = String> + use<> {
    let indexes: BTreeSet<OpIndex> = indexes.iter().copied().collect();
    let registers = case.history.operations.iter().filter(|operation| indexes.contains(&operation.index));
    let mut keys: BTreeSet<String> = registers.map(|operation| operation.key.clone()).collect();

    let records = case.recording.iter().flat_map(|recording| &recording.records);
    for record in records.filter(|record| indexes.contains(&record.op_index())) {
        let steps = if record.f.as_ref() == "txn" { record.value.as_list().unwrap_or_default() } else { &[] };
        let of_steps = steps.iter().filter_map(|step| step.as_list()?.get(1));
        keys.extend(record.key.iter().chain(of_steps).filter_map(Datum::as_name).map(str::to_owned));
    }
    keys.into_iter()
}
