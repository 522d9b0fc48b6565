//! Checks lock operations and explains violations. Mutexes, reentrant mutexes and semaphores share
//! this code.
//!
//! An *owner* is the client that acquires and releases a lock. A fast interval analysis
//! ([`analyze`]) decides most histories, and a linearizability search decides the rest. An
//! operation is *indeterminate* if it is unknown whether it took effect.

use crate::verdict::kind::Kind;
use hearsay_support::durations::timestamp;

use super::holders::{Analysis, Holder, Rules, Violation, analyze};
use super::operations::{
    LockOperations, ValueRole, acquires, counts_tokens, is_lock_workload, key_by_lock, lock_operations,
};
use super::search::search;
use crate::checker::context::Context;
use crate::checker::per_key;
use crate::search::frontier::Ended;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::util::text::{capitalized, counted, format_seconds, listed};

/// Checks each lock of a case. `rules` returns the rules for a lock, or the reason why the model
/// does not apply.
pub(super) fn check_locks(
    name: &str,
    history: &History<'_>,
    context: &Context<'_>,
    rules: impl Fn(&[PairedOperation<'_>], &LockOperations<'_, '_>, &mut Verdict) -> Result<Rules, String>,
) -> Verdict {
    check_each_lock(name, history, context, |operations, lock_ops, mut verdict| {
        let acquires = lock_ops.all.iter().filter(|op| op.acquires && op.ended().is_some()).count() as u64;
        let indeterminate = lock_ops.all.iter().filter(|op| op.ended().is_none()).count() as u64;
        verdict.count("acquires", acquires);
        verdict.count("releases", lock_ops.all.iter().filter(|op| !op.acquires && op.ended().is_some()).count() as u64);
        verdict.count("indeterminate", indeterminate);
        verdict
            .count("failed", operations.iter().filter(|operation| operation.outcome == Outcome::Fail).count() as u64);
        verdict.count("owners", lock_ops.owners.len() as u64);
        if !lock_ops.has_named_owners {
            verdict.assumptions.push("Each process is a separate owner.".to_owned());
        }
        let rules = match rules(operations, lock_ops, &mut verdict) {
            Ok(rules) => rules,
            Err(reason) => return verdict.unknown(Reason::NotApplicable, reason),
        };

        let mut verdict = check_lock(lock_ops, rules, verdict, context.options);
        let is_idle = verdict.evidence.contains_key(per_key::IDLE_KEYS);
        if is_idle && context.is_run() && rules.is_exclusive && was_refused_while_held(operations, lock_ops) {
            verdict.evidence.remove(per_key::IDLE_KEYS);
            verdict.explanation.clear();
            return verdict
                .because(Judgement::Holds, "One acquire succeeded, and the lock was refused while it was held.");
        }
        verdict
    })
}

/// Whether an acquire failed during the first hold of a lock, when its success would have been a
/// violation. A run may retire a lock before that hold ends.
fn was_refused_while_held(operations: &[PairedOperation<'_>], lock_ops: &LockOperations<'_, '_>) -> bool {
    let Some(grant) = lock_ops.all.iter().find(|op| op.acquires && op.ended().is_some()) else { return false };
    let release = lock_ops.all.iter().find(|op| !op.acquires && op.owner == grant.owner);
    let until = release.map_or(u32::MAX, |release| release.operation.began);

    let mut refusals = operations.iter().filter(|op| op.outcome == Outcome::Fail && acquires(op.f()) == Some(true));
    refusals.any(|refusal| grant.operation.ended < Some(refusal.began) && refusal.ended < Some(until))
}

/// Calls `check` with the operations on each lock of a case.
pub(super) fn check_each_lock(
    name: &str,
    history: &History<'_>,
    context: &Context<'_>,
    check: impl Fn(&[PairedOperation<'_>], &LockOperations<'_, '_>, Verdict) -> Verdict,
) -> Verdict {
    if !history.has_real_time() {
        return Verdict::new(name)
            .unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }
    let value_role = ValueRole::of(history);
    let counts_tokens = (context.is_run() || is_lock_workload(history)) && counts_tokens(history);
    per_key::check_each_key(name, &key_by_lock(history, value_role), |operations, verdict| {
        check(operations, &lock_operations(operations, value_role, counts_tokens), verdict)
    })
}

/// Checks the operations on one lock, first by interval analysis and then, if that is inconclusive,
/// by searching for a valid order.
fn check_lock(
    lock_ops: &LockOperations<'_, '_>,
    rules: Rules,
    mut verdict: Verdict,
    options: &CheckOptions,
) -> Verdict {
    let acquires = lock_ops.all.iter().filter(|op| op.acquires && op.ended().is_some()).count() as u64;
    let mut analysis = analyze(lock_ops, rules);
    // If the history names no owners, a semaphore's permits are not bound to the process that
    // acquired them.
    let is_shared = !rules.is_exclusive && !lock_ops.has_named_owners;
    if analysis.needs_search || (is_shared && !analysis.examples.is_empty()) {
        // Releasing another process's permit is valid if permits have no owner.
        let is_explained = !(analysis.examples.is_empty() || is_shared && has_release_by_non_holder(&analysis));
        match search(lock_ops, rules, is_shared, &options.budget) {
            Ended::Linearizable => analysis = Analysis { examples: Vec::new(), violations: 0, ..analysis },
            Ended::Impossible(_) if is_explained => {}
            Ended::Impossible(failed) => {
                let failed = &lock_ops.all[failed];
                verdict.violations = 1;
                verdict.found(Kind::NoOrder, 1);
                verdict.involve(failed.operation.index());
                let action = match (failed.acquires, rules.is_exclusive) {
                    (true, _) => "acquired a lock or permit that was not available",
                    (false, true) => "released a lock that it did not hold",
                    (false, false) => "released a permit that no owner held",
                };
                let who = capitalized(&per_key::operation_label(failed.operation));
                let reason = format!("{who} {action}, in every possible order of the preceding operations.");
                return verdict.because(Judgement::Violated, reason);
            }
            Ended::Unknown(why) => return verdict.inconclusive(why),
        }
    }

    verdict.count("held_max", analysis.held_max);
    let mut ambiguity = None;
    for violation in &analysis.examples {
        let reason = if let Violation::NotHeld { release } = violation {
            possible_continuation(lock_ops, *release)
        } else {
            None
        };
        match reason {
            Some(reason) => drop(ambiguity.get_or_insert(reason)),
            None => return explain(lock_ops, violation, rules, analysis.violations, verdict),
        }
    }
    if let Some(reason) = ambiguity {
        return verdict.unknown(Reason::Ambiguous, reason);
    }

    if acquires < 2 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::TooLittle, "Fewer than two acquires succeeded, so no conflict was possible.");
    }

    let acquires = counted(acquires, "acquire");
    let owners = counted(lock_ops.owners.len() as u64, "owner");
    let summary = match (rules.is_exclusive, rules.permits) {
        (true, _) => "no two owners held the lock at the same time".to_owned(),
        (false, permits) => {
            format!("at most {} of {} were held at the same time", analysis.held_max, counted(permits, "permit"))
        }
    };
    verdict.because(Judgement::Holds, format!("Checked {acquires} by {owners}: {summary}."))
}

fn has_release_by_non_holder(analysis: &Analysis) -> bool {
    analysis.examples.iter().any(|violation| matches!(violation, Violation::NotHeld { .. }))
}

/// Returns an explanation if a release by a process that held nothing may still be valid, because
/// the process may be an earlier client that continued under a new number.
fn possible_continuation(lock_ops: &LockOperations<'_, '_>, release: usize) -> Option<String> {
    let by = &lock_ops.all[release];
    if lock_ops.has_named_owners || !matches!(by.operation.process(), Process::Client(_)) {
        return None;
    }
    let first = lock_ops.all.iter().find(|op| op.owner == by.owner)?.began();
    let is_last = |at: usize| lock_ops.all[at + 1..].iter().all(|op| op.owner != lock_ops.all[at].owner);
    let mut before = (0..release).filter(|at| lock_ops.all[*at].ended().is_none() && lock_ops.all[*at].began() < first);
    let retired = before.find(|at| is_last(*at))?;
    let retired = lock_ops.all[retired].operation;
    let who = by.operation.process();
    let index = by.operation.index();
    let process = retired.process();
    let last = retired.index();
    Some(format!(
        "{} released a lock or permit that it had not acquired ({index}). It may be the same client as {process}, \
         which stopped after an indeterminate operation ({last}). To resolve this, name the owner in each \
         operation's value.",
        capitalized(&who.to_string()),
    ))
}

/// Formats an operation's owner as `process 3` or `"alice" (process 3)`.
fn format_owner(lock_ops: &LockOperations<'_, '_>, op: usize) -> String {
    let op = &lock_ops.all[op];
    let process = op.operation.process();
    let owner = &lock_ops.owners[op.owner as usize];
    if lock_ops.has_named_owners && *process != Process::Unnamed {
        format!("{owner} ({process})")
    } else {
        owner.clone()
    }
}

/// Formats a time such as `since 1.200 s (op 3)` or `since op 3`.
fn format_time(preposition: &str, time: Option<u64>, operation: &PairedOperation<'_>) -> String {
    let index = operation.index();
    time.map_or_else(
        || format!("{preposition} {index}"),
        |time| format!("{preposition} {} ({index})", format_seconds(time)),
    )
}

fn format_duration(nanoseconds: u64) -> String {
    timestamp(nanoseconds, 3) + " seconds"
}

/// Marks the verdict as violated and explains one violation. `violations` is the total number.
fn explain(
    lock_ops: &LockOperations<'_, '_>,
    violation: &Violation,
    rules: Rules,
    violations: u64,
    mut verdict: Verdict,
) -> Verdict {
    verdict.violations = violations;
    let operation = |op: usize| lock_ops.all[op].operation;
    match violation {
        Violation::OverLimit { by, holders } => {
            verdict.found(if rules.is_exclusive { Kind::TwoHolders } else { Kind::TooManyPermits }, violations);
            for holder in holders.iter().take(LISTED_HOLDERS_MAX) {
                verdict.involve(operation(holder.since).index());
                verdict.explanation.push(describe_hold(lock_ops, holder, rules));
            }
            if holders.len() > LISTED_HOLDERS_MAX {
                verdict
                    .explanation
                    .push(format!("Further holders are not shown ({} more).", holders.len() - LISTED_HOLDERS_MAX));
            }

            let acquire = operation(*by);
            verdict.involve(acquire.index());
            let who = capitalized(&format_owner(lock_ops, *by));
            let resource = match (rules.is_exclusive, lock_ops.all[*by].permits) {
                (true, _) => "the lock".to_owned(),
                (false, permits) => format!("{permits} more"),
            };
            let when = format_time("at", acquire.ended_at(), acquire).replace("at op", "in op");
            let since = holders.iter().filter_map(|holder| operation(holder.since).ended_at()).max();
            let later = match (since, acquire.ended_at()) {
                (Some(since), Some(acquired_at)) if acquired_at > since => {
                    format!(", {} after the previous acquire", format_duration(acquired_at - since))
                }
                _ => String::new(),
            };
            let limit_clause = if rules.is_exclusive {
                String::new()
            } else {
                format!(", although the semaphore has only {}", rules.permits)
            };
            verdict.because(
                Judgement::Violated,
                format!("{who} nevertheless acquired {resource} {when}{later}{limit_clause}."),
            )
        }
        Violation::AcquiredTwice { since, again } => {
            verdict.found(Kind::AcquiredTwice, violations);
            let first = operation(*since);
            let second = operation(*again);
            verdict.involve(first.index());
            verdict.involve(second.index());
            let who = capitalized(&format_owner(lock_ops, *since));
            let since = format_time("since", first.ended_at(), first);
            verdict.explanation.push(format!("{who} had held the lock {since}."));
            let when = format_time("at", second.ended_at(), second).replace("at op", "in op");
            let reason = format!(
                "The same owner acquired the lock again {when} without releasing it, which only a reentrant lock \
                 allows."
            );
            verdict.because(Judgement::Violated, reason)
        }
        Violation::NotHeld { release } => {
            verdict.found(Kind::NotHeld, violations);
            let by = operation(*release);
            verdict.involve(by.index());
            let who = capitalized(&format_owner(lock_ops, *release));
            let when = format_time("at", by.invoked_at(), by).replace("at op", "in op");

            let mut before =
                lock_ops.all[..*release].iter().rev().filter(|op| op.owner == lock_ops.all[*release].owner);
            let resource = if rules.is_exclusive { "the lock" } else { "permits" };
            let last = match before.find(|op| op.ended().is_some()) {
                Some(last) if !last.acquires => {
                    verdict.involve(last.operation.index());
                    let when = format_time("at", last.operation.ended_at(), last.operation).replace("at op", "in op");
                    format!("That owner had already released {resource} {when} and had not acquired {resource} again.")
                }
                _ => format!("That owner had not acquired {resource}, or released more than it had acquired."),
            };
            verdict.explanation.push(format!("{who} successfully released {resource} {when}."));
            verdict.because(Judgement::Violated, last)
        }
    }
}

/// The maximum number of holders that an explanation lists.
const LISTED_HOLDERS_MAX: usize = 4;

/// Describes the period in which one owner held the lock or permits.
fn describe_hold(lock_ops: &LockOperations<'_, '_>, holder: &Holder, rules: Rules) -> String {
    let who = capitalized(&format_owner(lock_ops, holder.since));
    let operation = |op: usize| lock_ops.all[op].operation;
    let since = operation(holder.since);
    let resource = if rules.is_exclusive { "the lock".to_owned() } else { counted(holder.held, "permit") };
    let Some(until) = holder.until.map(operation) else {
        return format!(
            "{who} held {resource} {} onward, with no release.",
            format_time("from", since.ended_at(), since)
        );
    };
    let times = [format_time("from", since.ended_at(), since), format_time("to", until.invoked_at(), until)];
    format!("{who} held {resource} {}.", listed(&times).replace(" and to", " to"))
}
