//! Rechecks a violation in registers that start at 0, if a client also writes 0.
//!
//! The models attribute a read of 0 to a write of 0 that has begun, although the read may have
//! returned the initial value. They resolve the same ambiguity between a delete and an absent key.
//! The second check therefore treats each write of 0 as a delete, and each read of 0 as a read of nil.

use super::{nil_reads, uncertain_order};
use crate::checker::Checker;
use crate::checker::context::Context;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::read_results::is_write;
use crate::registers::atomicity::linearizable;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::recording::datum::Datum;

const ZERO_AS_DELETE: &str = "A write of 0 restores the initial value, so it counts as a delete, and 0 counts as null.";

/// Returns the verdict of a model that is weaker than `linearizable`, given its first verdict.
pub(super) fn recheck(violated: Verdict, checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Verdict {
    if !history.client_events().any(|event| is_write(event.f()) && *event.value() == Datum::Int(0)) {
        return violated;
    }

    // The search for a linearization considers both sources of a 0, and it decides more histories.
    let in_real_time = CheckOptions { real_time_writes: true, ..context.options.clone() };
    let strongest = nil_reads::check_model(&linearizable::CHECKER, history, &context.with_options(&in_real_time));
    if strongest.judgement == Judgement::Holds || has_nothing_to_judge(&strongest) {
        let reason = "The history is linearizable, which implies this model.";
        return Verdict::new(&violated.checker).because(Judgement::Holds, reason);
    }
    // Only a search checks other operations, such as compare-and-set.
    if history.registers().is_err() {
        return violated;
    }

    reconcile(violated, uncertain_order::check_model(checker, &history.with_zero_as_nil(), context))
}

/// Chooses between a violation and the verdict of the check with deletes. The first explanation is
/// clearer, because it has the values of the history, so it stays if both name the same operations.
fn reconcile(violated: Verdict, mut with_deletes: Verdict) -> Verdict {
    let is_named = |index| with_deletes.operations.contains(index);
    if with_deletes.judgement == Judgement::Violated && violated.operations.iter().all(is_named) {
        return violated;
    }
    // This check also lets a real delete explain a read of 0, so it cannot prove that the model holds.
    if with_deletes.judgement == Judgement::Holds || has_nothing_to_judge(&with_deletes) {
        let why = "A read returned 0, which could be the initial value or a written value, and the verdict depends \
                   on that choice. Write only values other than 0.";
        with_deletes = Verdict::new(&violated.checker).unknown(Reason::Ambiguous, why);
    }
    with_deletes.assume(ZERO_AS_DELETE);
    with_deletes
}
