//! Checks convergence: after all faults are healed and the workload stops, the replicas of each key
//! must become equal before the deadline. Their value must have been written and not definitely
//! overwritten (strong eventual consistency; Shapiro et al., *Conflict-free replicated data types*,
//! 2011).
//!
//! A key that is stored anywhere must be stored on exactly the nodes that own it, and the final reads
//! must return its value. Replicas that differ violate liveness. A wrong value violates safety and
//! takes precedence.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{Facts, node_number};
use super::final_state::{FinalKey, final_keys, final_reads_start, find_differing_read, find_lost_changes};
use super::repairs::{Arrival, Repairs};
use super::siblings::{self, siblings};
use super::write_order::WriteOrder;
use crate::checker::case::{Case, FinalEntry, FinalState};
use crate::checker::semantics::Semantics;
use crate::checker::{Checker, Domain, Properties, TimeOrder, Timing};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::by_key::{Origin, run_keys};
use hearsay_history::event::{Function, OpIndex, Operation};
use hearsay_history::util::text::{counted, format_seconds, listed};

/// The `convergence` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "convergence",
    meaning: "After all faults are healed and the workload stops, all replicas of each key converge before the \
        deadline on a value that was written and not overwritten.",
    source: "Shapiro et al., Conflict-free replicated data types, 2011 (strong eventual consistency)",
    domain: Domain::Run,
    order: TimeOrder::Needed,
    properties: Properties {
        timing: Timing::Deadline(&[
            Kind::FinalReadDiffers,
            Kind::ReplicasChange,
            Kind::ReplicasDiffer,
            Kind::LostWrite,
            Kind::Missing,
        ]),
        counts: &[("keys_compared", "divergence"), ("keys_judged", "divergence")],
        ..Properties::DEFAULT
    },
    check: |_, context| {
        check(context.run, context.options, &Facts::new(&Semantics::of_history(context.options.real_time_writes)))
    },
};

/// The maximum number of keys that an explanation lists. The rest are counted.
const LISTED_KEYS_MAX: usize = 5;

/// The kind, the explanation and the operations of a wrong value.
type Wrong = (Kind, Vec<String>, Vec<OpIndex>);

/// Checks the stored values of every key, and then whether the replicas converged in time.
pub fn check(case: &Case, options: &CheckOptions, facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let Some(state) = &case.final_state else {
        return verdict.unknown(Reason::NotObserved, "The final state of the nodes was not recorded.");
    };
    if options.real_time_writes {
        let assumption = "A write that was acknowledged or read before another write began is the older of the two.";
        verdict.assumptions.push(assumption.to_owned());
    } else if facts.semantics.real_time_writes {
        verdict.assume(facts.semantics.assumption());
    }

    let has_siblings = siblings::are_listed(state, options) && !case.history.has_collections;
    let mut wrong_siblings = BTreeMap::new();
    if has_siblings {
        verdict.assumptions = vec![siblings::ASSUMPTION.to_owned()];
        let (wrong, _) = siblings::find_wrong_siblings(&case.history, state, facts, false);
        wrong_siblings
            .extend(wrong.into_iter().map(|wrong| (wrong.key, (wrong.kind, vec![wrong.sentence], wrong.operations))));
    }
    let has_plain_values = !options.siblings && state.entries.iter().all(|entry| entry.content.is_none());
    let reads_from =
        if has_siblings || (has_plain_values && !case.history.has_collections) { agreed_at(case, state) } else { None };

    let histories = run_keys(&case.history);
    let keys = final_keys(case, &histories);
    let all_reachable = state.unreachable.is_empty();
    let mut stored = 0;
    let mut differing = Vec::new();
    let mut wrong = Vec::new();
    let mut duplicate_entry = None;
    for key in &keys {
        stored += u64::from(!key.entries.is_empty());
        if let Some(pair) = key.entries.windows(2).find(|pair| pair[0].node == pair[1].node) {
            duplicate_entry.get_or_insert_with(|| format!("{} is listed twice for key {}.", pair[0].node, key.key));
        }
        let equal = replicas_agree(key, state, options, facts);
        if !equal {
            differing.push(format!("Key {}: {}.", key.key, describe_replicas(key, state, facts)));
        }

        if let Some((kind, explanation)) = find_impossible_value(key) {
            wrong.push((kind, explanation, Vec::new()));
        } else if equal && all_reachable {
            let found =
                if has_siblings { wrong_siblings.remove(key.key) } else { find_overwritten_value(key, options, facts) };
            wrong.extend(found.or_else(|| {
                let agreed = key.entries.first().map(|entry| values(entry)).unwrap_or_default();
                let history = key.history.filter(|history| !history.writes.is_empty())?;
                let (read, sentence) = find_differing_read(history, reads_from?, &agreed, true, |_| false)?;
                Some((Kind::FinalReadDiffers, vec![sentence], vec![read]))
            }));
        }
    }

    verdict.count("keys_judged", keys.len() as u64);
    verdict.count("keys_stored", stored);
    verdict.count("keys_differing", differing.len() as u64);
    verdict.count("keys_wrong", wrong.len() as u64);
    verdict.count("entries", state.entries.len() as u64);
    if let Some(after) = state.converged_after {
        verdict.measure("converged_after_ms", after as f64 / 1e6);
    }

    let violations = (wrong.len() + differing.len()) as u64;
    for (kind, ..) in &wrong {
        verdict.found(*kind, 1);
    }
    if let Some((_, explanation, operations)) = wrong.into_iter().next() {
        verdict.violations = violations;
        verdict.judgement = Judgement::Violated;
        verdict.explanation = explanation;
        for operation in operations {
            verdict.involve(operation);
        }
        return verdict;
    }

    if !all_reachable {
        let nodes = listed(&state.unreachable);
        return verdict.unknown(Reason::NotObserved, format!("The final state of {nodes} could not be read."));
    }
    if let Some(message) = duplicate_entry {
        return verdict.unknown(Reason::Malformed, format!("The recorded final state is invalid: {message}"));
    }

    // Empty replicas agree on the keys that clients wrote and then deleted.
    let acknowledged = |functions: [Function; 2]| -> BTreeSet<&String> {
        let operations = case.history.operations.iter().filter(|operation| functions.contains(&operation.f));
        operations.filter_map(|operation| operation.acknowledged().map(|_| &operation.key)).collect()
    };
    if stored == 0 {
        stored = (&acknowledged([Function::Write, Function::Add]) & &acknowledged([Function::Delete, Function::Remove]))
            .len() as u64;
    }

    let mut verdict = check_agreement(state, &differing, stored, violations, verdict);
    if verdict.judgement == Judgement::Holds {
        verdict.explanation[0] += &find_repairs(case, state, facts).report(&mut verdict.evidence);
    }
    verdict
}

/// Returns the values of a register's entry.
fn values(entry: &FinalEntry) -> Vec<u64> {
    siblings(entry).unwrap_or_else(|| entry.value.into_iter().collect())
}

/// Returns the time from which the final reads must return the final state. If a replica changed
/// after those reads, that state is newer than they are.
fn agreed_at(case: &Case, state: &FinalState) -> Option<u64> {
    let from = final_reads_start(case)?;
    let load_ended = case.phases.iter().filter(|phase| phase.from < from).map(|phase| phase.to).max().unwrap_or(0);
    Some(from.max(load_ended.saturating_add(state.converged_after?)))
}

/// Checks the value on which the replicas of a key agree.
fn find_overwritten_value(key: &FinalKey<'_>, options: &CheckOptions, facts: &Facts<'_>) -> Option<Wrong> {
    let history = key.history.filter(|history| history.duplicate.is_none())?;
    let has_all_tombstones = !options.tombstones_collected;
    let order = WriteOrder { entries: &key.entries, has_all_tombstones, ..WriteOrder::new(facts) };
    let stored = key.entries.first().and_then(|entry| entry.value);
    let Some(lost) = find_lost_changes(history, &[stored], &order).lost.into_iter().next() else {
        return find_impossible_tombstone(key, facts);
    };

    let mut explanation = lost.explain_stored(&key.describe_holders());
    explanation.push(format!("The replicas of {} therefore converged on an overwritten value.", key.key));
    Some((lost.kind, explanation, lost.operations))
}

/// Finds a tombstone whose timestamp belongs to no delete that may have taken effect.
fn find_impossible_tombstone(key: &FinalKey<'_>, facts: &Facts<'_>) -> Option<Wrong> {
    let history = key.history?;
    let versions = &facts.semantics.versions;
    let tombstone = key.entries.first().filter(|entry| entry.value.is_none() && !versions.is_empty())?;
    let mut stamps = history.deletes.iter().map(|delete| versions.get(history.operation(*delete).index));
    stamps.all(|stamp| stamp.is_some_and(|stamp| stamp != tombstone.stamp)).then(|| {
        let sentence =
            format!("Key {}: {}, but no successful delete has its timestamp.", key.key, key.describe_holders());
        (Kind::FailedWriteKept, vec![sentence], Vec::new())
    })
}

/// Finds the final values that a fault had kept from a replica until after the last use of their key.
fn find_repairs<'a>(case: &'a Case, state: &FinalState, facts: &'a Facts<'a>) -> Repairs<'a> {
    let mut repairs = Repairs::new(&case.history, facts);
    let seen = final_reads_start(case).unwrap_or(u64::MAX);
    let stored: BTreeMap<&String, &FinalEntry> = state.entries.iter().map(|entry| (&entry.key, entry)).collect();
    for (key, owners) in &facts.owners {
        let values = stored.get(key).map(|entry| values(entry)).unwrap_or_default();
        let is_source = |change: &Operation| {
            case.history.has_collections || change.value.map_or(values.is_empty(), |value| values.contains(&value))
        };
        let Some(change) = repairs.last_change(key, seen, is_source) else { continue };

        // Without a tombstone, a delete shows a repair only if it had something to remove.
        if stored.contains_key(key)
            || repairs.last_change(key, change.invoked, |earlier| earlier.value.is_some()).is_some()
        {
            for &node in owners {
                repairs.add(
                    &Arrival { change, visible_at: change.acknowledged(), node, lacked_at: 0, seen },
                    |from, to| to - from,
                );
            }
        }
    }
    repairs
}

/// Checks that the replicas converged in time and still agree. `stored` counts the stored keys.
fn check_agreement(
    state: &FinalState,
    differing: &[String],
    stored: u64,
    violations: u64,
    mut verdict: Verdict,
) -> Verdict {
    let differ = differing.iter().take(LISTED_KEYS_MAX).cloned();
    let more = differing.len().saturating_sub(LISTED_KEYS_MAX) as u64;
    let more = (more > 0).then(|| format!("The replicas also differ on {}.", counted(more, "more key")));

    match state.converged_after {
        None => {
            verdict.violations = violations.max(1);
            verdict.liveness = true;
            verdict.found(Kind::NotEqual, violations.max(1));
            verdict
                .explanation
                .push(format!("The replicas were not observed to converge within {}.", format_seconds(state.deadline)));
            if differing.is_empty() {
                verdict
                    .explanation
                    .push("They were equal in the final state, which was read after that deadline.".to_owned());
            }
            verdict.explanation.extend(differ.chain(more));
            verdict.judgement = Judgement::Violated;
            verdict
        }
        Some(after) if !differing.is_empty() => {
            verdict.violations = violations;
            verdict.found(Kind::EqualNoLonger, violations);
            let message =
                format!("The replicas converged after {}, but they differ in the final state.", format_seconds(after));
            verdict.explanation.push(message);
            verdict.explanation.extend(differ.chain(more));
            verdict.judgement = Judgement::Violated;
            verdict
        }
        Some(_) if stored == 0 => {
            verdict.unknown(Reason::TooLittle, "No node stores any key, so there is nothing to compare.")
        }
        Some(after) => {
            let keys = counted(stored, "key");
            // Other models check for lost updates in sets and counters.
            let collections = state.entries.iter().any(|entry| entry.content.is_some() && siblings(entry).is_none());
            let end = if collections { "" } else { ", and none holds an overwritten value" };
            let message = format!(
                "All {} replicas of {keys} converged {} after the workload stopped{end}.",
                state.replication,
                format_seconds(after)
            );
            verdict.because(Judgement::Holds, message)
        }
    }
}

/// Whether the key is stored on the required nodes and all have the same value. If tombstones
/// are garbage-collected, a deleted key may have fewer replicas.
fn replicas_agree(key: &FinalKey<'_>, state: &FinalState, options: &CheckOptions, facts: &Facts<'_>) -> bool {
    let Some(first) = key.entries.first() else { return true };
    let same = key.entries.iter().all(|entry| entry.value == first.value && siblings(entry) == siblings(first));
    let enough = key.entries.len() as u64 == expected_copies(key, state, facts) && misplaced(key, facts).is_empty();
    let collected =
        options.tombstones_collected && first.value.is_none() && key.entries.len() as u64 <= state.replication;
    same && (enough || collected)
}

fn expected_copies(key: &FinalKey<'_>, state: &FinalState, facts: &Facts<'_>) -> u64 {
    let lost = facts.owners.get(key.key).map_or(0, |owners| owners.intersection(&facts.lost).count());
    state.replication.saturating_sub(lost as u64)
}

/// Returns the nodes that store a key without owning it.
fn misplaced<'k>(key: &FinalKey<'k>, facts: &Facts<'_>) -> Vec<&'k str> {
    let Some(owners) = facts.owners.get(key.key) else { return Vec::new() };
    let holders = key.entries.iter().map(|entry| entry.node.as_str());
    holders.filter(|node| node_number(node).is_none_or(|node| !owners.contains(&node))).collect()
}

/// Describes the values of a key's replicas, and their nodes and their number if those are wrong.
fn describe_replicas(key: &FinalKey<'_>, state: &FinalState, facts: &Facts<'_>) -> String {
    let mut holders = key.describe_holders();
    let misplaced = misplaced(key, facts);
    if !misplaced.is_empty() {
        holders += &format!("; the key does not belong on {}", listed(&misplaced));
    }
    let expected = expected_copies(key, state, facts);
    if key.entries.len() as u64 == expected {
        return holders;
    }
    format!("{holders}; the key has {} instead of {expected}", counted(key.entries.len() as u64, "replica"))
}

/// Finds a stored value that no successful write can explain. Returns the kind of violation and its
/// explanation.
fn find_impossible_value(key: &FinalKey<'_>) -> Option<(Kind, Vec<String>)> {
    let registers = key.entries.iter().filter(|entry| entry.content.is_none() || siblings(entry).is_some());
    let mut stored = registers.flat_map(|entry| values(entry).into_iter().map(move |value| (entry, value)));
    stored.find_map(|(entry, stored_value)| {
        let claim = format!("Key {}: {} holds {stored_value} in the final state.", key.key, entry.node);
        let (kind, reason) =
            match key.history.map_or(Origin::Unwritten, |history| history.origin(stored_value, u64::MAX)) {
                Origin::Written(_) | Origin::LaterWrite(_) => return None,
                Origin::FailedWrite(write) => {
                    let write = key.history?.operation(write);
                    let failed = format!(
                        "The only write of {stored_value}, by {} ({}), definitely failed.",
                        write.process, write.index
                    );
                    (Kind::FailedWriteKept, failed)
                }
                Origin::Unwritten => (Kind::UnwrittenValue, format!("No client wrote {stored_value} to {}.", key.key)),
            };
        Some((kind, vec![claim, reason]))
    })
}
