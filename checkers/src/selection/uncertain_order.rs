//! Checks a history whose real-time order or sessions are not fully known.
//!
//! A *session* is the sequence of operations of one client. Clocks may differ by up to
//! [`CheckOptions::clock_error`], records may have equal or rounded times, and a completion without a process
//! may match several invocations. A verdict must not depend on these unknowns, so the history is
//! checked under bounds ([`Bound`]) on the true real-time order:
//!
//! 1. The tight bound orders at least the pairs of operations that were truly ordered. If the model
//!    holds under this bound, it definitely holds.
//! 2. The loose bound orders at most those pairs, and has no sessions. A violation under this bound
//!    is definite. For a model that derives sessions from processes instead of times, a violation
//!    with delayed completions is definite too.
//! 3. Without any order between processes, only sessions remain. A violation of a session model is
//!    then definite, and also violates every model that implies the session model.
//!
//! Otherwise the verdict is `unknown`. A session model never holds if some operation has no
//! process.

use super::registry::find;
use super::relabel::Relabeler;
use super::reused_processes;
use crate::checker::case::Case;
use crate::checker::clock_error::{
    clock_dependent_message, format_duration, no_timestamps_message, note_clock_error, undecided_order, with_bound,
};
use crate::checker::{Checker, Domain, TimeOrder};
use crate::history::event::EventType;
use crate::history::recording::interpretation::Bound;
use crate::history::recording::{Process, Recording};
use crate::history::registers::{Clock, OPEN, Registers};
use crate::registers::versions::check::check_guarantee;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The strongest model that is implied by this one and needs no order between processes.
fn implied_session_model(checker: &Checker) -> Option<&'static Checker> {
    match checker.order {
        TimeOrder::Sessions => find(checker.name),
        TimeOrder::Known { in_sessions } => in_sessions.and_then(find),
        TimeOrder::Any | TimeOrder::Needed => None,
    }
}

/// Whether this is a session model that orders versions. Such a model requires times, so an untimed
/// history is given to it with all times equal.
fn orders_versions(checker: &Checker) -> bool {
    let has_guarantee = checker.register_properties().is_some_and(|model| model.guarantee.is_some());
    checker.order == TimeOrder::Sessions && has_guarantee
}

/// Checks a case against one model.
pub(crate) fn check_model(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    check_model_with(checker, case, options, &|| reused_processes::check(checker, case, options))
}

/// Like [`check_model`], for the registers of some keys of a streamed history.
pub(crate) fn check_part(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    check_model_with(checker, case, options, &|| reused_processes::check_part(checker, case, options))
}

/// Like [`check_model`], but calls `check_as_recorded` in place of the checker where the case and
/// the options are unchanged. The caller can thus share work between models.
pub(crate) fn check_model_with(
    checker: &Checker,
    case: &Case,
    options: &CheckOptions,
    check_as_recorded: &dyn Fn() -> Verdict,
) -> Verdict {
    let recording = case.recording.as_ref();
    let is_recorded = case.history.operations.is_empty() && case.registers.is_none() && case.transactions.is_none();
    if is_recorded
        && checker.order == TimeOrder::Sessions
        && let Some(recording) = recording
        && let Some(verdict) = check_with_missing_processes(checker, case, recording, options)
    {
        return verdict;
    }

    if recording.is_some_and(|recording| is_recorded && recording.no_real_time) {
        if orders_versions(checker) {
            return check_sessions(checker, case, options);
        }
        if checker.order == TimeOrder::Needed {
            let message = "The history has no real-time order between processes, which this model requires.";
            return Verdict::new(checker.name).unknown(Reason::Order, message);
        }
    }

    let has_order = checker.order != TimeOrder::Any;
    if options.clock_error > 0 && has_order {
        return check_with_clock_error(checker, case, options);
    }

    let mut verdict = check_as_recorded();
    Relabeler::new(case, checker.name).verdict(&mut verdict);
    if verdict.judgement != Judgement::Violated || !has_order || !is_recorded {
        return verdict;
    }

    let Some(recording) = recording.filter(|recording| !recording.no_real_time) else { return verdict };
    let unnamed = Some(recording).filter(|recording| !recording.has_sessions());
    let ambiguous =
        unnamed.and_then(|recording| recording.operations().ok()).and_then(|operations| operations.ambiguous_line);
    let message = match ambiguous {
        Some(line) => format!(
            "Line {line} could be the completion of any of several operations that began at different times, and \
             the verdict depends on which one it completes. Give each operation a `process`."
        ),
        None if recording.reading.rounding_error > 0 => {
            let error = format_duration(recording.reading.rounding_error);
            format!(
                "The times or the durations are rounded to {error}, and the verdict depends on the missing digits. \
                 Log more precise times, or use `--clock-error {}` to treat such close operations as concurrent.",
                error.replace(' ', "")
            )
        }
        None if recording.reading.tied => {
            "Several records have the same `time`, and the verdict depends on their order. Give each record an \
             `index`, or use more precise timestamps."
                .to_owned()
        }
        None => return verdict,
    };
    confirm_violation(checker, case, options, verdict, message)
}

/// Returns the verdict of a session model if some operation has no process, and `None` otherwise.
fn check_with_missing_processes(
    checker: &Checker,
    case: &Case,
    recording: &Recording,
    options: &CheckOptions,
) -> Option<Verdict> {
    if recording.has_sessions() {
        return None;
    }
    let is_unnamed = |process: &Process| *process == Process::Unnamed;
    let operations = || recording.client_records().filter(|record| record.kind != EventType::Info);
    let first = operations().find(|record| is_unnamed(&record.process))?;
    if operations().all(|record| is_unnamed(&record.process)) {
        let message = "This model cannot be checked: no operation has a `process`, so the operations cannot be \
            grouped into sessions.";
        return Some(Verdict::new(checker.name).unknown(Reason::NoSessions, message));
    }
    // A violation among the operations that do have a process is still definite.
    let verdict = check_sessions(checker, case, options);
    if verdict.judgement == Judgement::Violated {
        return Some(verdict);
    }
    let message = format!(
        "This model cannot be checked: some operations have no `process` (the first is on line {}), so they \
         cannot be assigned to a session.",
        first.line
    );
    Some(Verdict::new(checker.name).unknown(Reason::NoSessions, message))
}

/// Checks a session model without any order between processes.
fn check_sessions(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let untimed = without_times(case, checker);
    let options = CheckOptions { real_time_writes: false, ..options.clone() };
    let mut verdict = reused_processes::check(checker, &untimed, &options);
    Relabeler::new(&untimed, checker.name).with_removed_times(&case.history).verdict(&mut verdict);
    verdict
}

/// Checks a case under the tight bound for the clock error, and confirms any violation.
fn check_with_clock_error(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let error = format_duration(options.clock_error);
    let is_untimed = |recording: &Recording| !recording.no_real_time && !recording.has_times();
    let is_recorded = case.history.operations.is_empty() && case.registers.is_none() && case.transactions.is_none();
    if is_recorded && case.recording.as_ref().is_some_and(is_untimed) {
        let recording = case.recording.clone().map(|recording| Recording { no_real_time: true, ..recording });
        let untimed = Case { recording, ..case.clone() };
        let mut verdict = check_model(checker, &untimed, &CheckOptions { clock_error: 0, ..options.clone() });
        if verdict.judgement == Judgement::Unknown {
            verdict.explanation.push(no_timestamps_message(&error));
        }
        return verdict;
    }
    let tight = check_bounded(checker, case, Bound::Tight, options);
    let verdict = if tight.judgement == Judgement::Violated {
        confirm_violation(checker, case, options, tight, clock_dependent_message(&error))
    } else {
        tight
    };
    note_clock_error(verdict, options)
}

/// Rechecks a violation that was found under the tight bound. It stands only if it occurs under
/// every possible order.
fn confirm_violation(
    checker: &Checker,
    case: &Case,
    options: &CheckOptions,
    tight: Verdict,
    message: String,
) -> Verdict {
    let rounding_error = case.recording.as_ref().map_or(0, |recording| recording.reading.rounding_error);
    let options = &CheckOptions { clock_error: options.clock_error.saturating_add(rounding_error), ..options.clone() };

    // Transactions that are not in a recording have no looser bound than their sessions.
    if case.transactions.is_none() {
        let loose = check_bounded(checker, case, Bound::Loose, options);
        if loose.judgement == Judgement::Violated {
            return loose;
        }
        if let Some(late) =
            check_with_late_completions(checker, case, options).filter(|late| late.judgement == Judgement::Violated)
        {
            return late;
        }
    }

    if let Some(weaker) = implied_session_model(checker)
        && case.recording.as_ref().is_none_or(Recording::has_sessions)
    {
        let mut verdict = check_sessions(weaker, case, options);
        if verdict.judgement == Judgement::Violated {
            checker.name.clone_into(&mut verdict.checker);
            return verdict;
        }
    }

    undecided_order(checker.name, tight, message)
}

/// Checks under [`Bound::Late`]. Returns `None` unless the model derives session order from
/// processes instead of times.
fn check_with_late_completions(checker: &Checker, case: &Case, options: &CheckOptions) -> Option<Verdict> {
    if !case.recording.as_ref().is_none_or(Recording::has_sessions) {
        return None;
    }
    if matches!(checker.domain, Domain::Transactions) {
        return Some(check_bounded(checker, case, Bound::Late, options));
    }
    let guarantee = checker.register_properties()?.guarantee?;
    let bounded = with_bound(case, Bound::Late, options.clock_error);
    let mut verdict = check_guarantee(checker.name, guarantee, &bounded, options);
    Relabeler::new(&bounded, checker.name).with_widened_times(&case.history).verdict(&mut verdict);
    Some(verdict)
}

/// Returns a copy of the case without any order between processes.
fn without_times(case: &Case, checker: &Checker) -> Case {
    let use_equal_times = orders_versions(checker);
    let registers = (use_equal_times || case.registers.is_some() || !case.history.operations.is_empty())
        .then(|| case.registers().ok())
        .flatten();
    let registers = registers.map(|registers| {
        let mut registers = registers.into_owned();
        if use_equal_times {
            for op in &mut registers.ops {
                op.invoked = 0;
                op.completed = if op.completed == OPEN { OPEN } else { 0 };
            }
        }
        Registers { clock: if use_equal_times { Clock::Nanoseconds } else { Clock::Nothing }, ..registers }
    });
    Case {
        registers,
        recording: case.recording.clone().map(|recording| Recording { no_real_time: true, ..recording }),
        transactions: case.transactions.clone(),
        ..Case::default()
    }
}

/// Runs the checker on a copy of the case that is adjusted to `bound`, and relabels the result.
fn check_bounded(checker: &Checker, case: &Case, bound: Bound, options: &CheckOptions) -> Verdict {
    let bounded = with_bound(case, bound, options.clock_error);
    let mut verdict = match bound {
        Bound::Tight => reused_processes::check(checker, &bounded, options),
        _ => (checker.check)(&bounded, options),
    };
    Relabeler::new(&bounded, checker.name).with_widened_times(&case.history).verdict(&mut verdict);
    verdict
}
