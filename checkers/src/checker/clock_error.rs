//! Widens the time bounds of operations to allow for a known error between client clocks.
//!
//! The *tight* bound assumes at least the true real-time order, so a model that holds under it
//! definitely holds. The *loose* bound assumes at most the true order, so a violation under it is
//! definite.

pub(crate) use hearsay_support::durations::format_duration;

use std::collections::BTreeMap;

use super::case::Case;
use crate::history::event::{History, ProcessId};
use crate::history::recording::clients::SYNTHETIC_PROCESS_BASE;
use crate::history::recording::interpretation::Bound;
use crate::history::registers::{Clock, OPEN, Registers};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::witness::Orders;
use crate::verdict::{Judgement, Verdict};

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

/// Checks a recording against a model that is not in the registry. Calls `check` with the tightest
/// time bounds that the clock error allows, and confirms a violation with the loosest.
pub(crate) fn check_with_clock_error(
    name: &str,
    case: &Case,
    options: &CheckOptions,
    check: impl Fn(&Case) -> Verdict,
) -> Verdict {
    let Some(recording) =
        case.recording.as_ref().filter(|recording| options.clock_error > 0 && !recording.no_real_time)
    else {
        return check(case);
    };
    let error = format_duration(options.clock_error);
    if !recording.has_times() {
        return Verdict::new(name).unknown(Reason::Order, no_timestamps_message(&error));
    }
    let tight = check(&with_bound(case, Bound::Tight, options.clock_error));
    if tight.judgement != Judgement::Violated {
        return note_clock_error(tight, options);
    }
    // Discard any witness order from the tight check, because it is not the one to show.
    options.orders.as_ref().map(Orders::take);
    let loose = check(&with_bound(case, Bound::Loose, options.clock_error));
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

/// Returns a copy of the case with its operation intervals adjusted to `bound`.
pub(crate) fn with_bound(case: &Case, bound: Bound, clock_error: u64) -> Case {
    let mut case = case.clone();
    if let Some(recording) = &mut case.recording {
        recording.reading.bound = bound;
        recording.reading.clock_error = clock_error;
    }
    widen_history(&mut case.history, bound, clock_error);
    if let Some(registers) = &mut case.registers {
        widen_registers(registers, bound, clock_error);
    }
    case
}

/// Applies a [`Bound`] to a [`History`] by delaying each completion by the clock error.
fn widen_history(history: &mut History, bound: Bound, clock_error: u64) {
    let mut next_invocations = BTreeMap::new();
    for (at, operation) in history.operations.iter_mut().enumerate().rev() {
        let end = operation.completed.map(|completed| completed.saturating_add(clock_error));
        let process = operation.process;
        operation.completed = match bound {
            Bound::Loose => {
                operation.process = ProcessId(SYNTHETIC_PROCESS_BASE + at as u64);
                end
            }
            Bound::Late => end,
            _ => end.map(|end| end.min(next_invocations.get(&process).copied().unwrap_or(OPEN))),
        };
        next_invocations.insert(process, operation.invoked);
    }
}

/// Applies a [`Bound`] to the compact form of register operations, like [`widen_history`].
pub(crate) fn widen_registers(registers: &mut Registers, bound: Bound, clock_error: u64) {
    if registers.clock != Clock::Nanoseconds {
        return;
    }
    let mut next_invocations = vec![OPEN; registers.sessions as usize];
    for (at, op) in registers.ops.iter_mut().enumerate().rev() {
        let limit = std::mem::replace(&mut next_invocations[op.session as usize], op.invoked);
        if op.completed != OPEN {
            let end = op.completed.saturating_add(clock_error);
            op.completed = if bound == Bound::Tight { end.min(limit) } else { end };
        }
        if bound == Bound::Loose {
            op.session = at as u32;
        }
    }
    if bound == Bound::Loose {
        registers.sessions = registers.ops.len() as u32;
    }
}
