//! Checks a lock whose acquires return increasing fencing tokens.
//!
//! Each acquire must return a higher token than every acquire that completed before it began, and
//! no two owners may get the same token. An owner that re-enters the lock may get its token again.
//! Overlapping acquires may take effect in either order.
//!
//! Mutual exclusion is not checked, because fencing tokens exist for locks that a holder can lose
//! without notice. Acquires of a lock that another owner definitely held are only counted;
//! `datatypes::locks::mutex` treats them as violations. The verdict is unknown if fewer
//! than two acquires returned a token.

use super::check::check_each_lock;
use super::holders::{Rules, Violation, analyze};
use super::operations::{self, LockOperation, LockOperations, Numbers};
use crate::checker::case::Case;
use crate::checker::context::Context;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::util::text::{capitalized, counted};

/// The `fenced-lock` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "fenced-lock",
    meaning: "Fencing tokens increase: each acquire returns a higher token than every acquire that completed \
        before it began, unless the holder re-enters the lock, and no two owners receive the same token.",
    source: "Kleppmann, How to do distributed locking, 2016; Kingsbury, Jepsen: hazelcast (fenced lock), 2019",
    domain: Domain::Exclusive { vocabulary: &super::mutex::OPERATIONS, applies, compatible: &[] },
    order: TimeOrder::Needed,
    // Tokens must increase even if a lock expires.
    properties: Properties::SAFETY,
    check,
};

/// Whether the history has lock operations that return fencing tokens.
fn applies(workload: &Workload<'_>) -> bool {
    operations::applies(workload.history) && operations::numbers(workload.history) == Numbers::Tokens
}

/// Returns an `unknown` verdict for a history whose default models omit this model, although its numbers may be tokens.
/// Without it, more decreases would turn a violation into a pass.
pub fn doubt_fencing_tokens(case: &Case) -> Option<Verdict> {
    let history = case.to_history();
    let reason = "The numbers that the acquires return often decrease. If they are fencing tokens, add `--model fenced-lock`. \
                  If they are IDs, name the model of the lock, as in `--model mutex`.";
    (operations::applies(&history) && operations::numbers(&history) == Numbers::Ambiguous)
        .then(|| Verdict::new(CHECKER.name).unknown(Reason::Ambiguous, reason))
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    check_each_lock(CHECKER.name, history, context, |_, lock_ops, verdict| {
        check_key(lock_ops, context.is_run(), verdict)
    })
}

/// Returns the pairs of acquires that got the same token, unless the second may have re-entered the lock.
fn find_equal_tokens(
    lock_ops: &LockOperations<'_, '_>,
    granted: &[(&LockOperation<'_, '_>, i64)],
) -> Vec<(Kind, usize, usize)> {
    // For each owner, the ends of its releases and the starts of its indeterminate acquires.
    let mut releases: Vec<Vec<u64>> = vec![Vec::new(); lock_ops.owners.len()];
    let mut indeterminate = releases.clone();
    for op in &lock_ops.all {
        if !op.acquires {
            releases[op.owner as usize].extend(op.ended());
        } else if op.ended().is_none() {
            indeterminate[op.owner as usize].push(op.began());
        }
    }
    for ends in &mut releases {
        ends.sort_unstable();
    }

    let mut by_token: Vec<usize> = (0..granted.len()).collect();
    by_token.sort_by_key(|at| (granted[*at].1, granted[*at].0.ended()));

    let mut violations = Vec::new();
    for same_token in by_token.chunk_by(|a, b| granted[*a].1 == granted[*b].1) {
        // The acquire that began the current hold, and the number of acquires in that hold.
        let mut first = granted[same_token[0]].0;
        let mut acquired = 1;
        for pair in same_token.windows(2) {
            let next = granted[pair[1]].0;
            let ends = &releases[first.owner as usize];
            let later = &ends[ends.partition_point(|end| Some(*end) <= first.ended())..];
            let released = later.partition_point(|end| *end < next.began());
            let maybe_acquired = indeterminate[first.owner as usize].partition_point(|began| *began < next.began());

            if first.owner == next.owner && released < acquired + maybe_acquired {
                acquired += 1;
            } else {
                violations.push((Kind::EqualToken, pair[0], pair[1]));
                first = next;
                acquired = 1;
            }
        }
    }
    violations
}

/// Checks the tokens of one lock: first for duplicates, then for decreases in real-time order.
fn check_key(lock_ops: &LockOperations<'_, '_>, is_run: bool, mut verdict: Verdict) -> Verdict {
    // `granted` is in invocation order, and `ended` indexes it in completion order.
    let granted: Vec<(&LockOperation<'_, '_>, i64)> =
        lock_ops.all.iter().filter_map(|op| Some((op, op.token?))).collect();
    let mut ended: Vec<usize> = (0..granted.len()).collect();
    ended.sort_by_key(|at| granted[*at].0.ended());
    verdict.count("tokens", granted.len() as u64);

    // Each entry has the kind of violation and the indices of two acquires in `granted`.
    let mut violations = find_equal_tokens(lock_ops, &granted);
    let mut next: usize = 0;
    let mut highest: Option<usize> = None;
    for (at, (op, token)) in granted.iter().enumerate() {
        while let Some(other) = ended.get(next).filter(|other| granted[**other].0.ended() < Some(op.began())) {
            if highest.is_none_or(|highest| granted[*other].1 > granted[highest].1) {
                highest = Some(*other);
            }
            next += 1;
        }
        if let Some(highest) = highest.filter(|highest| granted[*highest].1 > *token) {
            violations.push((Kind::FallingToken, highest, at));
        }
    }

    violations.sort_by_key(|(_, _, after)| granted[*after].0.ended());
    if let Some((kind, before, after)) = violations.first() {
        verdict.violations = violations.len() as u64;
        verdict.found(*kind, violations.iter().filter(|(other, ..)| other == kind).count() as u64);
        if let Some((other, ..)) = violations.iter().find(|(other, ..)| other != kind) {
            verdict.found(*other, violations.iter().filter(|(kind, ..)| kind == other).count() as u64);
        }

        let describe = |at: &usize| {
            let (op, token) = granted[*at];
            let owner = &lock_ops.owners[op.owner as usize];
            let whose = if lock_ops.has_named_owners { format!(" for {owner}") } else { String::new() };
            format!(
                "{} acquired the lock{whose} with token {token}",
                capitalized(&per_key::operation_label(op.operation))
            )
        };
        verdict.involve(granted[*before].0.operation.index());
        verdict.involve(granted[*after].0.operation.index());
        verdict.explanation.push(format!("{}.", describe(before)));
        let ending = match *kind {
            Kind::EqualToken => "but that token had already been issued",
            _ => "which is lower, although this acquire began after the first one had completed",
        };
        return verdict.because(Judgement::Violated, format!("{}, {ending}.", describe(after)));
    }

    let lacks_token =
        |op: &LockOperation<'_, '_>| op.acquires && op.operation.result().is_some_and(|result| result.is_nil());
    if is_run && !granted.is_empty() && lock_ops.all.iter().any(lacks_token) {
        return verdict
            .unknown(Reason::Malformed, "Some successful acquires returned a fencing token, and others none.");
    }

    if granted.len() < 2 {
        let mut results = lock_ops.all.iter().filter(|op| op.acquires).filter_map(|op| op.operation.result());
        if let Some(text) = results.find(|result| result.as_name().is_some_and(|text| text.parse::<i128>().is_ok())) {
            let reason = format!("An acquire returned the string {text}, but a fencing token must be an integer.");
            return verdict.unknown(Reason::Malformed, reason);
        }
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(
            Reason::TooLittle,
            "Fewer than two acquires returned a fencing token, so there is nothing to compare.",
        );
    }

    let analysis = analyze(lock_ops, Rules { is_exclusive: true, is_reentrant: true, permits: 1 });
    let acquired_while_held = if analysis.needs_search
        || analysis.examples.iter().any(|violation| !matches!(violation, Violation::OverLimit { .. }))
    {
        0
    } else {
        analysis.violations
    };
    verdict.count("taken", acquired_while_held);

    let mut summary = format!("Checked {}: the fencing tokens increase", counted(granted.len() as u64, "acquire"));
    if acquired_while_held > 0 {
        summary += &format!(
            ". In {acquired_while_held} of them, another owner still held the lock. Fencing tokens make that safe; use the \
             `mutex` model to check mutual exclusion"
        );
    }
    verdict.because(Judgement::Holds, summary + ".")
}
