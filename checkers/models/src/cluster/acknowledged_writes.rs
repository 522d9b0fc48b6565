//! Checks that no acknowledged write is lost: the final value of a key must not be older than any
//! acknowledged write or delete (lost updates, as in Jepsen's analyses).
//!
//! The final values come from the final state of all nodes. If replicas differ, a write that any of
//! them still holds is not lost; convergence has its own checker. If all replicas were observed to
//! be equal, each read in the `final-reads` phase is also checked, because it does not matter which
//! replica served it. Without a final state, the final reads of a key together replace it, and the
//! verdict lists that as an assumption. Reads during the run are ignored, because a stale replica
//! does not imply a lost write.
//!
//! Under last-write-wins, concurrent acknowledged writes overwrite each other. They are counted but
//! are not violations.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::final_state::{FinalKey, LostChange, final_keys, final_reads_start, find_lost_changes};
use super::siblings;
use super::write_order::WriteOrder;
use crate::checker::case::{Case, FinalState};
use crate::checker::semantics::Semantics;
use crate::checker::{Checker, Domain, OrderOfWrites, Properties, TimeOrder};
use crate::verdict::figure::Figure;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::by_key::run_keys;
use hearsay_history::event::{Function, OpIndex, Operation, Outcome};
use hearsay_history::util::text::{counted, format_value, listed};

/// The `acknowledged-writes` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "acknowledged-writes",
    meaning: "No acknowledged write or delete is lost: the final value of each key is not older than any \
        acknowledged write or delete of that key.",
    source: "Kingsbury, Jepsen: lost updates",
    domain: Domain::Run,
    order: TimeOrder::Needed,
    properties: Properties { write_order: OrderOfWrites::RealTime, ..Properties::DEFAULT },
    check: |_, context| check(context.run, context.options, &Facts::new(&Semantics::default())),
};

/// The values that the final state or a final read shows for a key.
struct Observation {
    /// The distinct values. `None` means that the key is absent or deleted.
    values: Vec<Option<u64>>,
    description: String,
    /// The final read, if the observation comes from a single read.
    operation: Option<OpIndex>,
    /// The last final read, if the observation combines them.
    witness: Option<OpIndex>,
}

/// Compares the final values of every key with the key's acknowledged writes and deletes.
pub fn check(case: &Case, options: &CheckOptions, facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    verdict.assumptions.push(if options.real_time_writes {
        "A write that was acknowledged or read before another write began is the older of the two (node clocks \
         are synchronized)."
            .to_owned()
    } else {
        "Writes are not ordered by real time, so a write counts as lost only if its key is missing and was never \
         deleted."
            .to_owned()
    });

    let acknowledged = |f| {
        let of_function = case.history.operations.iter().filter(move |operation| operation.f == f);
        of_function.filter(|operation| operation.outcome == Outcome::Ok).count() as u64
    };
    let writes = acknowledged(Function::Write);
    let deletes = acknowledged(Function::Delete);
    verdict.count("acknowledged_writes", writes);
    verdict.count("acknowledged_deletes", deletes);

    let final_reads_start = final_reads_start(case);
    let final_reads: Vec<&Operation> = case
        .history
        .operations
        .iter()
        .filter(|operation| operation.f == Function::Read && operation.outcome == Outcome::Ok)
        .filter(|operation| final_reads_start.is_some_and(|from| operation.invoked >= from))
        .collect();
    verdict.count("final_reads", final_reads.len() as u64);
    let mut final_reads_by_key: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for read in &final_reads {
        final_reads_by_key.entry(&read.key).or_default().push(read);
    }

    match &case.final_state {
        Some(state) if !state.unreachable.is_empty() => {
            let nodes = listed(&state.unreachable);
            let reason = format!(
                "The final state of {nodes} could not be read, and a write that seems lost may be stored there."
            );
            return verdict.unknown(Reason::NotObserved, reason);
        }
        None if final_reads.is_empty() => {
            let reason = "The history has no final reads, and the final state of the nodes was not recorded.";
            return verdict.unknown(Reason::NotObserved, reason);
        }
        None => verdict
            .assumptions
            .push("The final reads of a key return every value that is still stored for it.".to_owned()),
        Some(_) => {}
    }
    if writes + deletes == 0 {
        return verdict.unknown(Reason::TooLittle, "No write was acknowledged, so none could have been lost.");
    }

    if let Some(state) = case.final_state.as_ref().filter(|state| siblings::are_listed(state, options)) {
        return check_siblings(case, state, facts, verdict);
    }

    check_keys(case, options, facts, &final_reads_by_key, writes, deletes, verdict)
}

/// Returns a node for each key whose final reads through that node all went unanswered.
fn silent_nodes(case: &Case) -> BTreeMap<&str, &str> {
    let (Some(from), None) = (final_reads_start(case), &case.final_state) else { return BTreeMap::new() };
    let mut has_answered: BTreeMap<(&str, &str), bool> = BTreeMap::new();
    for read in case.history.operations.iter().filter(|read| read.f == Function::Read && read.invoked >= from) {
        let node = read.node.as_deref().unwrap_or("a node");
        *has_answered.entry((&read.key, node)).or_default() |= read.outcome == Outcome::Ok;
    }
    has_answered.into_iter().filter(|(_, has_answered)| !has_answered).map(|(reader, _)| reader).collect()
}

/// Completes the verdict for a final state with siblings.
fn check_siblings(case: &Case, state: &FinalState, facts: &Facts<'_>, mut verdict: Verdict) -> Verdict {
    let (wrong, counts) = siblings::find_wrong_siblings(&case.history, state, facts, true);
    verdict.assumptions = vec![siblings::ASSUMPTION.to_owned()];
    verdict.violations = wrong.len() as u64;
    verdict.count(Figure::Lost, verdict.violations);
    for sibling in &wrong {
        verdict.found(sibling.kind, 1);
    }

    let Some(first) = wrong.into_iter().next() else {
        let kept = counted(counts.required, "write");
        let message =
            format!("No acknowledged write was lost: the final siblings include the {kept} that no client replaced.");
        return verdict.because(Judgement::Holds, message);
    };
    Verdict { operations: first.operations, ..verdict }.because(Judgement::Violated, first.sentence)
}

/// Looks for lost changes under last-write-wins. `writes` and `deletes` count the acknowledged ones.
fn check_keys(
    case: &Case,
    options: &CheckOptions,
    facts: &Facts<'_>,
    final_reads_by_key: &BTreeMap<&str, Vec<&Operation>>,
    writes: u64,
    deletes: u64,
    mut verdict: Verdict,
) -> Verdict {
    let histories = run_keys(&case.history);
    let mut checked = 0_u64;
    let mut lost_writes = 0;
    let mut superseded = 0;
    let mut ambiguity = None;
    let silent = silent_nodes(case);
    let mut unobserved = None;
    let mut first_loss: Option<(LostChange, Observation)> = None;
    for key in &final_keys(case, &histories) {
        let Some(history) = key.history else { continue };
        if let Some(message) = history.duplicate_message(hearsay_history::util::text::format_value) {
            ambiguity.get_or_insert(message);
            continue;
        }
        let observations = collect_observations(case, key, final_reads_by_key.get(key.key).map_or(&[], Vec::as_slice));
        checked += u64::from(!observations.is_empty());
        let mut lost_on_key = 0;
        let mut kinds_on_key = Vec::new();
        for (at, observation) in observations.into_iter().enumerate() {
            let order = WriteOrder {
                requires_real_time: options.real_time_writes,
                entries: &key.entries,
                has_all_tombstones: at == 0 && case.final_state.is_some() && !options.tombstones_collected,
                ..WriteOrder::new(facts)
            };
            let report = find_lost_changes(history, &observation.values, &order);
            if let Some(node) = silent.get(key.key)
                && !report.lost.is_empty()
            {
                unobserved.get_or_insert((key.key, node));
                continue;
            }
            if report.lost.len() as u64 > lost_on_key {
                lost_on_key = report.lost.len() as u64;
                kinds_on_key = report.lost.iter().map(|lost| lost.kind).collect();
            }
            if at == 0 {
                superseded += report.superseded;
            }
            if first_loss.is_none()
                && let Some(lost) = report.lost.into_iter().next()
            {
                first_loss = Some((lost, observation));
            }
        }
        lost_writes += lost_on_key;
        for kind in kinds_on_key {
            verdict.found(kind, 1);
        }
    }

    verdict.count("keys_judged", checked);
    verdict.count(Figure::Lost, lost_writes);
    verdict.count("superseded_by_concurrent", superseded);
    verdict.violations = lost_writes;
    if let Some((lost, observation)) = first_loss {
        verdict.judgement = Judgement::Violated;
        verdict.explanation = match observation.operation {
            Some(_) => lost.explain_read(&observation.description),
            None => lost.explain_stored(&observation.description),
        };
        for operation in lost.operations.into_iter().chain(observation.operation).chain(observation.witness) {
            verdict.involve(operation);
        }
        return verdict;
    }

    if let Some((key, node)) = unobserved {
        let reason = format!(
            "No final read of {key} through {node} succeeded, and a write that seems lost may be stored there."
        );
        return verdict.unknown(Reason::NotObserved, reason);
    }
    if let Some(message) = ambiguity {
        return verdict.unknown(Reason::Ambiguous, message);
    }
    if checked == 0 {
        return verdict
            .unknown(Reason::NotObserved, "No final state or final read covers any key that the clients used.");
    }

    let message = format!(
        "No acknowledged write or delete was lost ({} and {} on {}). Writes or deletes replaced by a concurrent \
         one, which last-write-wins allows: {}.",
        counted(writes, "write"),
        counted(deletes, "delete"),
        counted(checked, "key"),
        superseded
    );
    verdict.because(Judgement::Holds, message)
}

/// Returns the observations of a key's final values. Each is checked separately.
fn collect_observations(case: &Case, key: &FinalKey<'_>, final_reads: &[&Operation]) -> Vec<Observation> {
    let reads = final_reads.iter();
    let mut observations = Vec::new();
    let Some(state) = &case.final_state else {
        let mut values: Vec<Option<u64>> = reads.map(|read| read.value).collect();
        values.sort_unstable();
        values.dedup();
        if !values.is_empty() {
            let description: Vec<String> = values.iter().map(|values| format_value(*values)).collect();
            let description = format!("the final reads returned {}", listed(&description));
            observations.push(Observation {
                values,
                description,
                operation: None,
                witness: final_reads.last().map(|read| read.index),
            });
        }
        return observations;
    };

    let mut values: Vec<Option<u64>> = key.entries.iter().map(|entry| entry.value).collect();
    if (values.len() as u64) < state.replication {
        // A replica has no entry: it never had the key, or its tombstone was garbage-collected.
        values.push(None);
    }
    values.sort_unstable();
    values.dedup();
    observations.push(Observation { values, description: key.describe_holders(), operation: None, witness: None });

    if state.converged_after.is_some() {
        observations.extend(reads.map(|read| Observation {
            values: vec![read.value],
            description: format!(
                "a final read by {} returned {} ({})",
                read.process,
                format_value(read.value),
                read.index
            ),
            operation: Some(read.index),
            witness: None,
        }));
    }
    observations
}
