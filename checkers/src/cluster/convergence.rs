//! Checks convergence: after all faults are healed and the workload stops, the replicas of each key
//! must become equal before the deadline. Their value must have been written and not definitely
//! overwritten (strong eventual consistency; Shapiro et al., *Conflict-free replicated data types*,
//! 2011).
//!
//! A key that is stored anywhere must be stored on exactly as many nodes as the replication factor
//! requires. Replicas that differ violate liveness. A wrong value violates safety and takes
//! precedence.

use super::final_state::{FinalKey, final_keys, find_lost_changes};
use super::siblings::siblings;
use crate::checker::case::{Case, FinalState};
use crate::checker::{Checker, Domain, TimeOrder};
use crate::history::by_key::{Origin, by_key};
use crate::util::text::{counted, format_seconds, listed};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The `convergence` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "convergence",
    meaning: "After all faults are healed and the workload stops, all replicas of each key converge before the \
        deadline on a value that was written and not overwritten.",
    source: "Shapiro et al., Conflict-free replicated data types, 2011 (strong eventual consistency)",
    domain: Domain::Run,
    order: TimeOrder::Needed,
    check,
};

/// The maximum number of keys that an explanation lists. The rest are counted.
const LISTED_KEYS_MAX: usize = 5;

/// Checks the stored values of every key, and then whether the replicas converged in time.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let Some(state) = &case.final_state else {
        return verdict.unknown(Reason::NotObserved, "The final state of the nodes was not recorded.");
    };
    if options.real_time_writes {
        let assumption = "A write that was acknowledged or read before another write began is the older of the two.";
        verdict.assumptions.push(assumption.to_owned());
    }

    let histories = by_key(&case.history);
    let keys = final_keys(case, &histories);
    let all_reachable = state.unreachable.is_empty();
    let (mut stored, mut differing, mut wrong, mut duplicate_entry) = (0, Vec::new(), Vec::new(), None);
    for key in &keys {
        stored += u64::from(!key.entries.is_empty());
        if let Some(pair) = key.entries.windows(2).find(|pair| pair[0].node == pair[1].node) {
            duplicate_entry.get_or_insert_with(|| format!("{} is listed twice for key {}.", pair[0].node, key.key));
        }
        let equal = replicas_agree(key, state, options);
        if !equal {
            differing.push(key);
        }

        if let Some((kind, explanation)) = find_impossible_value(key) {
            wrong.push((kind, explanation, Vec::new()));
        } else if let (true, true, Some(history)) =
            (equal, all_reachable, key.history.filter(|key| key.duplicate.is_none()))
        {
            let stored_value = key.entries.first().and_then(|entry| entry.value);
            let report = find_lost_changes(history, &[stored_value], options.real_time_writes);
            if let Some(lost) = report.lost.first() {
                let mut explanation = lost.explain_stored(&key.describe_holders());
                explanation.push(format!("The replicas of {} therefore converged on an overwritten value.", key.key));
                wrong.push((lost.kind, explanation, lost.operations.clone()));
            }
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
    wrong.iter().for_each(|(kind, ..)| verdict.found(kind, 1));
    if let Some((_, explanation, operations)) = wrong.into_iter().next() {
        verdict.violations = violations;
        verdict.judgement = Judgement::Violated;
        verdict.explanation = explanation;
        operations.into_iter().for_each(|operation| verdict.involve(operation));
        return verdict;
    }

    if !all_reachable {
        let nodes = listed(&state.unreachable);
        return verdict.unknown(Reason::NotObserved, format!("The final state of {nodes} could not be read."));
    }
    if let Some(message) = duplicate_entry {
        return verdict.unknown(Reason::Malformed, format!("The recorded final state is invalid: {message}"));
    }

    check_agreement(state, &differing, stored, violations, verdict)
}

/// Checks that the replicas converged in time and still agree. `stored` counts the stored keys.
fn check_agreement(
    state: &FinalState,
    differing: &[&FinalKey<'_>],
    stored: u64,
    violations: u64,
    mut verdict: Verdict,
) -> Verdict {
    let differ = differing
        .iter()
        .take(LISTED_KEYS_MAX)
        .map(|key| format!("Key {}: {}.", key.key, describe_replicas(key, state)));
    let more = differing.len().saturating_sub(LISTED_KEYS_MAX) as u64;
    let more = (more > 0).then(|| format!("The replicas also differ on {}.", counted(more, "more key")));

    match state.converged_after {
        None => {
            verdict.violations = violations.max(1);
            verdict.liveness = true;
            verdict.found("not-equal", violations.max(1));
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
            verdict.found("equal-no-longer", violations);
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
            let collections = state.entries.iter().any(|entry| entry.content.is_some());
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

/// Whether the key has the required number of replicas and all have the same value. If tombstones
/// are garbage-collected, a deleted key may have fewer replicas.
fn replicas_agree(key: &FinalKey<'_>, state: &FinalState, options: &CheckOptions) -> bool {
    let Some(first) = key.entries.first() else { return true };
    let same = key.entries.iter().all(|entry| entry.value == first.value);
    let enough = key.entries.len() as u64 == state.replication;
    let collected =
        options.tombstones_collected && first.value.is_none() && key.entries.len() as u64 <= state.replication;
    same && (enough || collected)
}

/// Describes the values of a key's replicas, and their number if it is wrong.
fn describe_replicas(key: &FinalKey<'_>, state: &FinalState) -> String {
    let holders = key.describe_holders();
    if key.entries.len() as u64 == state.replication {
        return holders;
    }
    format!("{holders}; the key has {} instead of {}", counted(key.entries.len() as u64, "replica"), state.replication)
}

/// Finds a stored value that no successful write can explain. Returns the kind of violation and its
/// explanation.
fn find_impossible_value(key: &FinalKey<'_>) -> Option<(&'static str, Vec<String>)> {
    key.entries.iter().filter(|entry| entry.content.is_none() || siblings(entry).is_some()).find_map(|entry| {
        let stored_value = entry.value?;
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
                    ("failed-write-kept", failed)
                }
                Origin::Unwritten => ("unwritten-value", format!("No client wrote {stored_value} to {}.", key.key)),
            };
        Some((kind, vec![claim, reason]))
    })
}
