//! Widens the time bounds of operations to allow for a known error between client clocks.
//!
//! The *tight* bound assumes at least the true real-time order, so a model that holds under it
//! definitely holds. The *loose* bound assumes at most the true order, so a violation under it is
//! definite.

pub(crate) use hearsay_support::durations::format_duration;

use super::case::Case;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::witness::Orders;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::RunHistory;
use hearsay_history::time_bounds::Bound;
use std::collections::BTreeMap;

/// Explains that a clock error needs timestamps. `error` is the formatted duration.
pub(crate) fn no_timestamps_message(error: &str) -> String {
    format!(
        "A clock error of {error} cannot be applied to a history without timestamps. Omit `--clock-error` if the \
         records are in real-time order, or give each record a `time`."
    )
}

/// Explains that a violation depends on synchronized clocks. `error` is the formatted duration.
pub(crate) fn clock_dependent_message(error: &str) -> String {
    format!(
        "This is a violation if the client clocks are synchronized, but it may not be one if they differ by up \
         to {error}. A smaller `--clock-error` may give a definite verdict."
    )
}

/// Checks a history against a model that is not in the registry. Calls `check` with the tightest
/// time bounds that the clock error allows, and confirms a violation with the loosest.
pub(crate) fn check_with_clock_error(
    name: &str,
    history: &History<'_>,
    options: &CheckOptions,
    check: impl Fn(&History<'_>) -> Verdict,
) -> Verdict {
    if options.clock_error == 0 || !history.has_real_time() {
        return check(history);
    }
    let error = format_duration(options.clock_error);
    if !history.has_times() {
        return Verdict::new(name).unknown(Reason::Order, no_timestamps_message(&error));
    }
    let tight = check(&history.with_bound(Bound::Tight, options.clock_error));
    if tight.judgement != Judgement::Violated {
        return note_clock_error(tight, options);
    }
    // Discard any witness order from the tight check, because it is not the one to show.
    options.orders.as_ref().map(Orders::take);
    let loose = check(&history.with_bound(Bound::Loose, options.clock_error));
    let verdict = if loose.judgement == Judgement::Violated {
        loose
    } else {
        undecided_order(name, tight, clock_dependent_message(&error))
    };
    note_clock_error(verdict, options)
}

/// Turns a violation that appears only under the tight bound into an `unknown` verdict.
pub(crate) fn undecided_order(name: &str, tight: Verdict, message: String) -> Verdict {
    let mut verdict = Verdict::new(name);
    verdict.evidence = tight.evidence;
    verdict.assumptions = tight.assumptions;
    verdict.operations = tight.operations;
    verdict.explanation = tight.explanation;
    verdict.unknown(Reason::Order, message)
}

/// Adds the clock error, if there is one, to the assumptions of a verdict.
pub(crate) fn note_clock_error(mut verdict: Verdict, options: &CheckOptions) -> Verdict {
    if options.clock_error > 0 {
        let error = format_duration(options.clock_error);
        verdict.assumptions.push(format!("Client clocks differ by at most {error}."));
    }
    verdict
}

/// Returns the observations of a run, with each completion in its log delayed as `bound` assumes.
pub(crate) fn widened_run(run: &Case, bound: Bound, clock_error: u64) -> Case {
    let mut history: RunHistory = run.history.clone();
    let mut next_invocations = BTreeMap::new();
    for operation in history.operations.iter_mut().rev() {
        let next = next_invocations.insert(operation.process, operation.invoked);
        let limit = if bound == Bound::Tight { next.unwrap_or(u64::MAX) } else { u64::MAX };
        let delayed = |completed: u64| completed.saturating_add(clock_error).min(limit);
        operation.completed = operation.completed.map(delayed);
    }
    let final_state = run.final_state.clone();
    Case { history, final_state, phases: run.phases.clone(), faults: run.faults.clone(), ..Case::default() }
}
