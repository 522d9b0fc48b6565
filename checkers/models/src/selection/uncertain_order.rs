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
use crate::checker::clock_error::{
    clock_dependent_message, format_duration, no_timestamps_message, note_clock_error, undecided_order, widened_run,
};
use crate::checker::context::Context;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::{Checker, Domain, TimeOrder};
use crate::registers::versions::check::check_guarantee;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::EventType;
use hearsay_history::recording::Process;
use hearsay_history::time_bounds::Bound;

/// The strongest model that is implied by this one and needs no order between processes.
fn implied_session_model(checker: &Checker) -> Option<&'static Checker> {
    match checker.order {
        TimeOrder::Sessions => find(checker.name),
        TimeOrder::Known { in_sessions } => in_sessions.and_then(find),
        TimeOrder::Any | TimeOrder::Needed => None,
    }
}

/// Checks a history against one model.
pub(crate) fn check_model(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Verdict {
    if checker.order == TimeOrder::Sessions
        && let Some(verdict) = check_with_missing_processes(checker, history, context)
    {
        return verdict;
    }

    if !history.has_real_time() {
        if checker.order == TimeOrder::Sessions {
            return check_sessions(checker, history, context);
        }
        if checker.order == TimeOrder::Needed {
            let message = "The history has no real-time order between processes, which this model requires.";
            return Verdict::new(checker.name).unknown(Reason::Order, message);
        }
    }

    let has_order = checker.order != TimeOrder::Any;
    if context.options.clock_error > 0 && has_order {
        return check_with_clock_error(checker, history, context);
    }

    let verdict = check_continued_sessions(checker, history, context);
    if verdict.judgement != Judgement::Violated || !has_order || !history.has_real_time() {
        return verdict;
    }

    let message = match history.source.ambiguous_line {
        Some(line) => format!(
            "Line {line} could be the completion of any of several operations that began at different times, and \
             the verdict depends on which one it completes. Give each operation a `process`."
        ),
        None if history.source.reading.rounding_error > 0 => {
            let error = format_duration(history.source.reading.rounding_error);
            format!(
                "The times or the durations are rounded to {error}, and the verdict depends on the missing digits. \
                 Log more precise times, or use `--clock-error {}` to treat such close operations as concurrent.",
                error.replace(' ', "")
            )
        }
        None if history.source.reading.tied => {
            "Several records have the same `time`, and the verdict depends on their order. Give each record an \
             `index`, or use more precise timestamps."
                .to_owned()
        }
        None => return verdict,
    };
    confirm_violation(checker, history, context, verdict, message)
}

/// Runs a checker. A session model of registers must also hold if a process continues its session
/// after an indeterminate operation.
fn check_continued_sessions(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Verdict {
    let verdict = (checker.check)(history, context);
    let applies = checker.order == TimeOrder::Sessions && checker.register_properties().is_some();
    if !applies || verdict.judgement == Judgement::Violated {
        return verdict;
    }
    let Some(continued) = history.with_continued_sessions() else { return verdict };

    let continued = (checker.check)(&continued, context);
    match continued.judgement {
        Judgement::Violated => continued,
        // The longer sessions have more reads that could have been stale.
        Judgement::Holds
            if !context.is_run() && (verdict.judgement == Judgement::Holds || has_nothing_to_judge(&verdict)) =>
        {
            continued
        }
        _ => verdict,
    }
}

/// Returns the verdict of a session model if some operation has no process, and `None` otherwise.
fn check_with_missing_processes(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Option<Verdict> {
    if history.has_sessions() {
        return None;
    }
    let events = || history.client_events().filter(|event| event.kind() != EventType::Info);
    let first = events().find(|event| *event.process() == Process::Unnamed)?;
    if events().all(|event| *event.process() == Process::Unnamed) {
        let message = "This model cannot be checked: no operation has a `process`, so the operations cannot be \
            grouped into sessions.";
        return Some(Verdict::new(checker.name).unknown(Reason::NoSessions, message));
    }
    // A violation among the operations that do have a process is still definite.
    let verdict = check_sessions(checker, history, context);
    if verdict.judgement == Judgement::Violated {
        return Some(verdict);
    }
    let message = format!(
        "This model cannot be checked: some operations have no `process` (the first is on line {}), so they \
         cannot be assigned to a session.",
        first.line()
    );
    Some(Verdict::new(checker.name).unknown(Reason::NoSessions, message))
}

/// Checks a session model without any order between processes.
fn check_sessions(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Verdict {
    let options = CheckOptions { real_time_writes: false, ..context.options.clone() };
    check_continued_sessions(checker, &history.without_real_time(), &context.with_options(&options))
}

/// Checks a history under the tight bound for the clock error, and confirms any violation.
fn check_with_clock_error(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Verdict {
    let error = format_duration(context.options.clock_error);
    if history.has_real_time() && !history.has_times() {
        let options = CheckOptions { clock_error: 0, ..context.options.clone() };
        let mut verdict = check_model(checker, &history.without_real_time(), &context.with_options(&options));
        if verdict.judgement == Judgement::Unknown {
            verdict.explanation.push(no_timestamps_message(&error));
        }
        return verdict;
    }
    let tight = check_bounded(checker, history, Bound::Tight, context);
    let verdict = if tight.judgement == Judgement::Violated {
        confirm_violation(checker, history, context, tight, clock_dependent_message(&error))
    } else {
        tight
    };
    note_clock_error(verdict, context.options)
}

/// Rechecks a violation that was found under the tight bound. It stands only if it occurs under
/// every possible order.
fn confirm_violation(
    checker: &Checker,
    history: &History<'_>,
    context: &Context<'_>,
    tight: Verdict,
    message: String,
) -> Verdict {
    let clock_error = context.options.clock_error.saturating_add(history.source.reading.rounding_error);
    let options = CheckOptions { clock_error, ..context.options.clone() };
    let context = &context.with_options(&options);

    // Transactions without events have no looser bound than their sessions.
    if !history.has_only_transactions() {
        let loose = check_bounded(checker, history, Bound::Loose, context);
        if loose.judgement == Judgement::Violated {
            return loose;
        }
        if let Some(late) =
            check_with_late_completions(checker, history, context).filter(|late| late.judgement == Judgement::Violated)
        {
            return late;
        }
    }

    if let Some(weaker) = implied_session_model(checker)
        && history.has_sessions()
    {
        let mut verdict = check_sessions(weaker, history, context);
        if verdict.judgement == Judgement::Violated {
            checker.name.clone_into(&mut verdict.checker);
            return verdict;
        }
    }

    undecided_order(checker.name, tight, message)
}

/// Checks under [`Bound::Late`]. Returns `None` unless the model derives session order from
/// processes instead of times.
fn check_with_late_completions(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Option<Verdict> {
    if !history.has_sessions() {
        return None;
    }
    if matches!(checker.domain, Domain::Transactions) {
        return Some(check_bounded(checker, history, Bound::Late, context));
    }
    let guarantee = checker.register_properties()?.guarantee?;
    let bounded = history.with_bound(Bound::Late, context.options.clock_error);
    Some(check_guarantee(checker.name, guarantee, &bounded, context))
}

/// Runs the checker on a copy of the history that is adjusted to `bound`.
fn check_bounded(checker: &Checker, history: &History<'_>, bound: Bound, context: &Context<'_>) -> Verdict {
    let clock_error = context.options.clock_error;
    let bounded = history.with_bound(bound, clock_error);
    let run = widened_run(context.run, bound, clock_error);
    let context = Context::new(&run, context.options);
    match bound {
        Bound::Tight => check_continued_sessions(checker, &bounded, &context),
        _ => (checker.check)(&bounded, &context),
    }
}
