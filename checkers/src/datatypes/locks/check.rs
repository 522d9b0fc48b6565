//! Locks from their deeds to a verdict in sentences: what mutexes, reentrant ones and semaphores share.

use super::holders::{Flaw, Found, Holder, Rules, judge as find};
use super::operations::{LockOperations, Named, by_lock, lock_operations};
use super::search::search;
use crate::checker::case::Case;
use crate::checker::per_key;
use crate::history::event::Outcome;
use crate::history::recording::Process;
use crate::history::recording::pairing::RecordedOperation;
use crate::search::frontier::Ended;
use crate::util::text::{capitalized, counted, format_seconds, listed};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// Judges each lock of a case. `rules` are those of one lock, or why there are none.
pub(super) fn judge(
    name: &str,
    case: &Case,
    options: &CheckOptions,
    rules: impl Fn(&[RecordedOperation<'_>], &LockOperations<'_, '_>, &mut Verdict) -> Result<Rules, String>,
) -> Verdict {
    each_lock(name, case, |operations, deeds, mut verdict| {
        let acquires = deeds.all.iter().filter(|deed| deed.acquires && deed.ended().is_some()).count() as u64;
        let open = deeds.all.iter().filter(|deed| deed.ended().is_none()).count() as u64;
        verdict.count("acquires", acquires);
        verdict
            .count("releases", deeds.all.iter().filter(|deed| !deed.acquires && deed.ended().is_some()).count() as u64);
        verdict.count("indeterminate", open);
        verdict
            .count("failed", operations.iter().filter(|operation| operation.outcome == Outcome::Fail).count() as u64);
        verdict.count("owners", deeds.owners.len() as u64);
        if !deeds.are_named {
            verdict.assumptions.push("Each process is a separate owner.".to_owned());
        }
        let rules = match rules(operations, deeds, &mut verdict) {
            Ok(rules) => rules,
            Err(reason) => return verdict.unknown(Reason::NotApplicable, reason),
        };
        judge_one(deeds, rules, verdict, options)
    })
}

/// Gives each lock of a case to `check`, with what was done to it.
pub(super) fn each_lock(
    name: &str,
    case: &Case,
    check: impl Fn(&[RecordedOperation<'_>], &LockOperations<'_, '_>, Verdict) -> Verdict,
) -> Verdict {
    let Some(recording) = &case.recording else { return per_key::check_each_key(name, case, |_, verdict| verdict) };
    if recording.no_real_time {
        return Verdict::new(name)
            .unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }
    let named = Named::of(recording);
    let judge = |case: &Case| {
        per_key::check_each_key(name, case, |operations, verdict| {
            check(operations, &lock_operations(operations, named), verdict)
        })
    };
    match by_lock(recording, named) {
        std::borrow::Cow::Borrowed(_) => judge(case),
        std::borrow::Cow::Owned(recording) => judge(&Case { recording: Some(recording), ..Case::default() }),
    }
}

fn judge_one(deeds: &LockOperations<'_, '_>, rules: Rules, mut verdict: Verdict, options: &CheckOptions) -> Verdict {
    let acquires = deeds.all.iter().filter(|deed| deed.acquires && deed.ended().is_some()).count() as u64;
    let mut found = find(deeds, rules);
    // Permits of no named owner are not bound to the process that acquired them.
    let is_shared = !rules.is_exclusive && !deeds.are_named;
    if found.is_unsure || (is_shared && !found.flaws.is_empty()) {
        // What is wrong of one owner may be right of permits that are nobody's.
        let is_told = !(found.flaws.is_empty() || is_shared && has_stranger(&found));
        match search(deeds, rules, is_shared, &options.budget) {
            Ended::Linearizable => found = Found { flaws: Vec::new(), violations: 0, ..found },
            Ended::Impossible(_) if is_told => {}
            Ended::Impossible(failed) => {
                let failed = &deeds.all[failed];
                verdict.violations = 1;
                verdict.found("no-order", 1);
                verdict.involve(failed.operation.index());
                let what = match (failed.acquires, rules.is_exclusive) {
                    (true, _) => "acquired a lock or permit that was not available",
                    (false, true) => "released a lock that it did not hold",
                    (false, false) => "released a permit that no owner held",
                };
                let who = capitalized(&per_key::operation_label(failed.operation));
                let reason = format!("{who} {what}, in every possible order of the preceding operations.");
                return verdict.because(Judgement::Violated, reason);
            }
            Ended::Unknown(why) => return verdict.inconclusive(why),
        }
    }
    verdict.count("held_max", found.held_max);
    let mut unclear = None;
    for flaw in &found.flaws {
        let reason = if let Flaw::NotHeld { release } = flaw { went_on(deeds, *release) } else { None };
        match reason {
            Some(reason) => drop(unclear.get_or_insert(reason)),
            None => return tell(deeds, flaw, rules, found.violations, verdict),
        }
    }
    if let Some(reason) = unclear {
        return verdict.unknown(Reason::Ambiguous, reason);
    }
    if acquires < 2 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::TooLittle, "Fewer than two acquires succeeded, so no conflict was possible.");
    }
    let (acquires, owners) = (counted(acquires, "acquire"), counted(deeds.owners.len() as u64, "owner"));
    let never = match (rules.is_exclusive, rules.permits) {
        (true, _) => "no two owners held the lock at the same time".to_owned(),
        (false, permits) => {
            format!("at most {} of {} were held at the same time", found.held_max, counted(permits, "permit"))
        }
    };
    verdict.because(Judgement::Holds, format!("Checked {acquires} by {owners}: {never}."))
}

fn has_stranger(found: &Found) -> bool {
    found.flaws.iter().any(|flaw| matches!(flaw, Flaw::NotHeld { .. }))
}

/// Why a release by a process that held nothing may be right: it may be another one that went on under a new number.
fn went_on(deeds: &LockOperations<'_, '_>, release: usize) -> Option<String> {
    let by = &deeds.all[release];
    if deeds.are_named || !matches!(by.operation.process(), Process::Client(_)) {
        return None;
    }
    let first = deeds.all.iter().find(|deed| deed.owner == by.owner)?.began();
    let is_last = |at: usize| deeds.all[at + 1..].iter().all(|deed| deed.owner != deeds.all[at].owner);
    let mut before = (0..release).filter(|at| deeds.all[*at].ended().is_none() && deeds.all[*at].began() < first);
    let retired = before.find(|at| is_last(*at))?;
    let retired = deeds.all[retired].operation;
    let (who, index) = (by.operation.process(), by.operation.index());
    let (of, last) = (retired.process(), retired.index());
    Some(format!(
        "{} released a lock or permit that it had not acquired ({index}). It may be the same client as {of}, \
         which stopped after an indeterminate operation ({last}). To resolve this, name the owner in each \
         operation's value.",
        capitalized(&who.to_string()),
    ))
}

/// `process 3`, or `"alice" (process 3)`.
fn name(deeds: &LockOperations<'_, '_>, deed: usize) -> String {
    let deed = &deeds.all[deed];
    let process = deed.operation.process();
    let owner = &deeds.owners[deed.owner as usize];
    if deeds.are_named && *process != Process::Unnamed { format!("{owner} ({process})") } else { owner.clone() }
}

/// `since 1.200 s (op 3)`, or `since op 3`.
fn moment(word: &str, time: Option<u64>, operation: &RecordedOperation<'_>) -> String {
    let index = operation.index();
    time.map_or_else(|| format!("{word} {index}"), |time| format!("{word} {} ({index})", format_seconds(time)))
}

/// Formats a duration. The unit is spelled out because [`crate::selection::relabel`] treats `1.200 s` as a
/// timestamp and subtracts the start of the history from it.
fn duration(nanoseconds: u64) -> String {
    format!("{}.{:03} seconds", nanoseconds / 1_000_000_000, nanoseconds / 1_000_000 % 1_000)
}

fn tell(deeds: &LockOperations<'_, '_>, flaw: &Flaw, rules: Rules, violations: u64, mut verdict: Verdict) -> Verdict {
    verdict.violations = violations;
    let operation = |deed: usize| deeds.all[deed].operation;
    match flaw {
        Flaw::Taken { by, holders } => {
            verdict.found(if rules.is_exclusive { "two-holders" } else { "too-many-permits" }, violations);
            for holder in holders.iter().take(NAMED_MAX) {
                verdict.involve(operation(holder.since).index());
                verdict.explanation.push(held(deeds, holder, rules));
            }
            if holders.len() > NAMED_MAX {
                verdict
                    .explanation
                    .push(format!("Further holders are not shown ({} more).", holders.len() - NAMED_MAX));
            }
            let by_whom = operation(*by);
            verdict.involve(by_whom.index());
            let who = capitalized(&name(deeds, *by));
            let what = match (rules.is_exclusive, deeds.all[*by].permits) {
                (true, _) => "the lock".to_owned(),
                (false, permits) => format!("{permits} more"),
            };
            let when = moment("at", by_whom.ended_at(), by_whom).replace("at op", "in op");
            let since = holders.iter().filter_map(|holder| operation(holder.since).ended_at()).max();
            let later = match (since, by_whom.ended_at()) {
                (Some(since), Some(got)) if got > since => {
                    format!(", {} after the previous acquire", duration(got - since))
                }
                _ => String::new(),
            };
            let there = if rules.is_exclusive {
                String::new()
            } else {
                format!(", although the semaphore has only {}", rules.permits)
            };
            verdict.because(Judgement::Violated, format!("{who} nevertheless acquired {what} {when}{later}{there}."))
        }
        Flaw::Twice { since, again } => {
            verdict.found("acquired-twice", violations);
            let (first, second) = (operation(*since), operation(*again));
            verdict.involve(first.index());
            verdict.involve(second.index());
            let who = capitalized(&name(deeds, *since));
            let since = moment("since", first.ended_at(), first);
            verdict.explanation.push(format!("{who} had held the lock {since}."));
            let when = moment("at", second.ended_at(), second).replace("at op", "in op");
            let reason = format!(
                "The same owner acquired the lock again {when} without releasing it, which only a reentrant lock \
                 allows."
            );
            verdict.because(Judgement::Violated, reason)
        }
        Flaw::NotHeld { release } => {
            verdict.found("not-held", violations);
            let by = operation(*release);
            verdict.involve(by.index());
            let who = capitalized(&name(deeds, *release));
            let when = moment("at", by.invoked_at(), by).replace("at op", "in op");
            let mut before = deeds.all[..*release].iter().rev().filter(|deed| deed.owner == deeds.all[*release].owner);
            let what = if rules.is_exclusive { "the lock" } else { "permits" };
            let last = match before.find(|deed| deed.ended().is_some()) {
                Some(last) if !last.acquires => {
                    verdict.involve(last.operation.index());
                    let when = moment("at", last.operation.ended_at(), last.operation).replace("at op", "in op");
                    format!("That owner had already released {what} {when} and had not acquired {what} again.")
                }
                _ => format!("That owner had not acquired {what}, or released more than it had acquired."),
            };
            verdict.explanation.push(format!("{who} successfully released {what} {when}."));
            verdict.because(Judgement::Violated, last)
        }
    }
}

/// Holders that are named.
const NAMED_MAX: usize = 4;

fn held(deeds: &LockOperations<'_, '_>, holder: &Holder, rules: Rules) -> String {
    let who = capitalized(&name(deeds, holder.since));
    let operation = |deed: usize| deeds.all[deed].operation;
    let since = operation(holder.since);
    let what = if rules.is_exclusive { "the lock".to_owned() } else { counted(holder.held, "permit") };
    let Some(until) = holder.until.map(operation) else {
        return format!("{who} held {what} {} onward, with no release.", moment("from", since.ended_at(), since));
    };
    let times = [moment("from", since.ended_at(), since), moment("to", until.invoked_at(), until)];
    format!("{who} held {what} {}.", listed(&times).replace(" and to", " to"))
}
