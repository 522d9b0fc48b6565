//! Applies the chosen meaning of a successful read that returned nil
//! ([`hearsay_history::empty_reads`]).
//!
//! A read with an unknown result constrains nothing, just like a failed read, so it is converted to
//! one. Removing constraints never causes a violation. The other interpretation therefore needs
//! checking only if the stricter one is violated or the looser one is not. If the choice changes
//! the verdict, the verdict lists it as an assumption.

use super::uncertain_order;
use crate::checker::Checker;
use crate::checker::context::Context;
use crate::checker::per_key::has_nothing_to_judge;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::interpretation::NilReads;

/// Checks a history, and interprets nil reads according to the options or the format.
pub(crate) fn check_model(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Verdict {
    let check = |history: &History<'_>| uncertain_order::check_model(checker, history, context);
    let meaning = history.nil_reads(context.options.nil_reads);
    // The clients of a run follow Hearsay's own protocol, so its verdicts need no assumption.
    let is_certain = history.is_run_log() && context.options.nil_reads.is_none() && meaning == NilReads::Absent;
    if is_certain || !history.has_nil_reads() {
        return check(history);
    }
    let looser = || check(&history.with_unknown_nil_reads());
    let mut verdict = if meaning == NilReads::Unknown { looser() } else { check(history) };
    let is_violated = verdict.judgement == Judgement::Violated;
    // An exhausted budget does not show that the choice matters.
    let is_satisfied = |verdict: &Verdict| verdict.judgement == Judgement::Holds || has_nothing_to_judge(verdict);
    let decides = match meaning {
        NilReads::Absent => is_violated && may_rest_on_nil(&verdict, history) && is_satisfied(&looser()),
        NilReads::Unknown => !is_violated && check(history).judgement == Judgement::Violated,
    };
    if decides {
        verdict.assumptions.push(assumption(meaning).to_owned());
    }
    verdict
}

/// Whether a counterexample has a read of nil, or a read of 0 that could be the initial value.
fn may_rest_on_nil(violated: &Verdict, history: &History<'_>) -> bool {
    let is_empty = |operation: &PairedOperation<'_>| matches!(operation.result(), Some(Datum::Nil | Datum::Int(0)));
    violated.operations.is_empty()
        || history.operations().filter(is_empty).any(|operation| violated.operations.contains(&operation.index()))
}

/// Returns the assumption to list when the choice changes the verdict.
pub fn assumption(meaning: NilReads) -> &'static str {
    match meaning {
        NilReads::Absent => {
            "A read of nil means that the key had no value. Pass `--nil-reads unknown` to treat its result as unknown."
        }
        NilReads::Unknown => {
            "A read of nil has an unknown result, as in Knossos. Pass `--nil-reads absent` if it means that the key had no value."
        }
    }
}
