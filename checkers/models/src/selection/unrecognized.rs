//! Adjusts a verdict when some operations did not fit the model's vocabulary, the set of operations
//! that it understands ([`crate::checker::vocabulary`]).
//!
//! An operation of an unknown function is *skipped* if it cannot matter: it failed, its name says
//! that it neither changes nor reads data, or the user says so
//! ([`crate::CheckOptions::ignored_functions`]).
//!
//! Any other operation that does not fit could be a write, or a read that reveals an anomaly. The
//! model therefore never holds. A violation among the remaining operations stands only if no such
//! operation can explain it.

use super::registry::checkers;
use super::vocabularies;
use crate::checker::vocabulary::{Mismatch, Problem, Vocabulary};
use crate::checker::{Checker, Domain, RefutedBy};
use crate::verdict::figure::Figure;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::ignorable::is_ignorable;
use hearsay_history::operation::PairedOperation;
use hearsay_history::util::text::capitalized;

fn is_ignored(operation: &PairedOperation<'_>, ignored: &[String]) -> bool {
    ignored.iter().any(|name| name == operation.f())
}

/// Whether the operation cannot affect the verdict.
pub(crate) fn is_skipped(unfit: &Mismatch<'_>, ignored: &[String]) -> bool {
    let operation = &unfit.operation;
    matches!(unfit.problem, Problem::Function)
        && (operation.outcome == Outcome::Fail || is_ignorable(operation) || is_ignored(operation, ignored))
}

/// Whether the operation says nothing about the kind of workload, so that model selection can
/// disregard it.
pub(crate) fn is_incidental(operation: &PairedOperation<'_>, ignored: &[String]) -> bool {
    let is_common = || matches!(operation.f(), "read" | "write" | "cas" | "txn");
    is_ignorable(operation)
        || is_ignored(operation, ignored)
        || (operation.outcome == Outcome::Fail && !is_common() && !is_known_to_any_model(operation))
}

/// Whether any model knows the function of the operation.
fn is_known_to_any_model(operation: &PairedOperation<'_>) -> bool {
    checkers().iter().filter_map(vocabularies::of).any(|vocabulary| vocabulary.knows(operation))
}

/// Turns the verdict on the operations that fit into a verdict on the entire recording.
pub(crate) fn account_for_mismatches(
    mut verdict: Verdict,
    checker: &Checker,
    history: &History<'_>,
    vocabulary: &Vocabulary,
    unfit: &[(u32, Problem)],
    options: &CheckOptions,
) -> Verdict {
    let unfit = Mismatch::all(history, unfit);
    let (skipped, unchecked): (Vec<&Mismatch<'_>>, Vec<_>) =
        unfit.iter().partition(|unfit| is_skipped(unfit, &options.ignored_functions));
    for Mismatch { operation, .. } in skipped {
        if is_ignored(operation, &options.ignored_functions) {
            verdict.assume(format!("`{}` does not affect the data, as `--ignore` specifies.", operation.f()));
        }
    }

    let Some(first) = unchecked.first() else { return verdict };
    let operations: Vec<_> = history.operations().collect();
    let place = first.location();
    let reason = first.reason();
    let is_violated = verdict.judgement == Judgement::Violated;
    let has_order = history.has_real_time() && options.clock_error == 0;
    if is_violated && has_order && !may_explain(&verdict, checker, vocabulary, &operations, &unchecked) {
        verdict
            .assume(format!("{} was not checked, but it cannot explain the violation: {reason}.", capitalized(&place)));
        return verdict;
    }

    let all = match unchecked.len() as u64 {
        1 => String::new(),
        count => format!(" In total, {count} operations do not fit."),
    };
    let fits_nothing = unfit.len() == operations.len();
    let help = match first.problem {
        Problem::Function if !fits_nothing => {
            format!(" If `{f}` neither changes nor reads the data, pass `--ignore {f}`.", f = first.operation.f())
        }
        _ => String::new(),
    };

    let why = if fits_nothing { Reason::NotApplicable } else { Reason::Ambiguous };
    let mut unknown = Verdict::new(&verdict.checker)
        .unknown(why, format!("{} does not fit: {reason}.{all}{help}", capitalized(&place)));
    unknown.count(Figure::OperationsNotUnderstood, unchecked.len() as u64);
    if is_violated {
        unknown.explanation.push("The remaining operations alone would violate the model:".to_owned());
        unknown.explanation.extend(verdict.explanation);
    }
    unknown
}

/// Whether one of the `unchecked` operations might explain the violation.
fn may_explain(
    verdict: &Verdict,
    checker: &Checker,
    vocabulary: &Vocabulary,
    operations: &[PairedOperation<'_>],
    unchecked: &[&Mismatch<'_>],
) -> bool {
    let involved: Vec<&PairedOperation<'_>> =
        operations.iter().filter(|operation| verdict.operations.contains(&operation.index())).collect();
    // An unexpected value, or a function of another model, suggests a different workload, in which
    // the violation may be legal.
    let is_other_workload = |unfit: &&Mismatch<'_>| match unfit.problem {
        Problem::Function => is_known_to_any_model(&unfit.operation),
        _ => !matches!(checker.domain, Domain::Transactions),
    };
    if involved.is_empty() || vocabulary.depends_on_end || unchecked.iter().any(is_other_workload) {
        return true;
    }
    let is_self_contained = is_self_contained(checker, &involved);
    unchecked.iter().any(|Mismatch { operation, .. }| {
        let is_later = involved.iter().all(|other| other.ended.is_some_and(|ended| ended < operation.began));
        let is_earlier = operation.ended.is_some_and(|ended| involved.iter().all(|other| ended < other.began));
        !(is_later || (is_earlier && is_self_contained))
    })
}

/// Whether these operations violate the model regardless of the state before the first of them.
fn is_self_contained(checker: &Checker, involved: &[&PairedOperation<'_>]) -> bool {
    match checker.properties.refuted_by {
        RefutedBy::Nothing => involved.len() > 1,
        // Only models of real time guarantee that a completed write hides the earlier state.
        RefutedBy::EarlierUntilOverwritten => {
            let overwrites =
                |operation: &PairedOperation<'_>| matches!(operation.f(), "write" | "w" | "put" | "delete" | "d");
            involved.iter().all(|operation| {
                let precedes = |write: &&PairedOperation<'_>| {
                    overwrites(write)
                        && write.key() == operation.key()
                        && write.ended.is_some_and(|ended| ended < operation.began)
                };
                overwrites(operation) || involved.iter().any(precedes)
            })
        }
        RefutedBy::Any | RefutedBy::Earlier => false,
    }
}
