//! Judging where the order in real time, or who did what, is not known to the last.
//!
//! Clocks differ by up to [`CheckOptions::clock_error`], records have equal times, or it is not sure which completion belongs
//! to an operation without a process. A verdict must not depend on what is not known, so a history is judged under bounds
//! ([`Bound`]):
//!
//! 1. Under the tight one there is at least the order that there was. What holds there holds.
//! 2. Under the loose one there is at most the order that there was, and no sessions. What is violated there is violated. So is
//!    what breaks a model there that knows sessions without times.
//! 3. Without any order between processes sessions remain. What breaks a model of sessions there breaks that model, and those
//!    that imply it.
//!
//! What is neither is `unknown`, with the reason. Models of sessions are not judged where operations have no process.

use super::registry::find;
use super::relabel::Relabeler;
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
fn without_real_time(checker: &Checker) -> Option<&'static Checker> {
    match checker.order {
        TimeOrder::Sessions => find(checker.name),
        TimeOrder::Known { in_sessions } => in_sessions.and_then(find),
        TimeOrder::Any | TimeOrder::Needed => None,
    }
}

/// Whether a model of sessions orders versions: it knows of no history without times, but of one whose times all touch.
fn is_by_version(checker: &Checker) -> bool {
    let has_promise = checker.register_properties().is_some_and(|model| model.guarantee.is_some());
    checker.order == TimeOrder::Sessions && has_promise
}

/// Judges a case by one model.
pub(crate) fn check_model(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let recording = case.recording.as_ref();
    let is_recorded = case.history.operations.is_empty() && case.registers.is_none() && case.transactions.is_none();
    if let Some(recording) = recording.filter(|_| is_recorded && checker.order == TimeOrder::Sessions)
        && let Some(verdict) = without_sessions(checker, case, recording, options)
    {
        return verdict;
    }
    if recording.is_some_and(|recording| is_recorded && recording.no_real_time) {
        if is_by_version(checker) {
            return judge_sessions(checker, case, options);
        }
        if checker.order == TimeOrder::Needed {
            let why = "The history has no real-time order between processes, which this model requires.";
            return Verdict::new(checker.name).unknown(Reason::Order, why);
        }
    }
    let has_order = checker.order != TimeOrder::Any;
    if options.clock_error > 0 && has_order {
        return with_clock_error(checker, case, options);
    }
    let verdict = check(checker, case, options);
    if verdict.judgement != Judgement::Violated || !has_order || !is_recorded {
        return verdict;
    }
    let Some(recording) = recording.filter(|recording| !recording.no_real_time) else { return verdict };
    let unnamed = Some(recording).filter(|recording| !recording.has_sessions());
    let unsure =
        unnamed.and_then(|recording| recording.operations().ok()).and_then(|operations| operations.ambiguous_line);
    let why = match unsure {
        Some(line) => format!(
            "Line {line} could be the completion of any of several operations that began at different times, and \
             the verdict depends on which one it completes. Give each operation a `process`."
        ),
        None if recording.reading.tied => {
            "Several records have the same `time`, and the verdict depends on their order. Give each record an \
             `index`, or use more precise timestamps."
                .to_owned()
        }
        None => return verdict,
    };
    surely(checker, case, options, verdict, why)
}

/// What the checker says, in the words of the reader.
fn check(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let mut verdict = (checker.check)(case, options);
    Relabeler::new(case, checker.name).verdict(&mut verdict);
    verdict
}

/// The verdict of a model of sessions where some operation has none; `None`: each has.
fn without_sessions(checker: &Checker, case: &Case, recording: &Recording, options: &CheckOptions) -> Option<Verdict> {
    if recording.has_sessions() {
        return None;
    }
    let is_unnamed = |process: &Process| *process == Process::Unnamed;
    let operations = || recording.client_records().filter(|record| record.kind != EventType::Info);
    let first = operations().find(|record| is_unnamed(&record.process))?;
    if operations().all(|record| is_unnamed(&record.process)) {
        let why = "This model cannot be checked: no operation has a `process`, so the operations cannot be \
            grouped into sessions.";
        return Some(Verdict::new(checker.name).unknown(Reason::NoSessions, why));
    }
    // What the others broke is broken.
    let verdict = judge_sessions(checker, case, options);
    if verdict.judgement == Judgement::Violated {
        return Some(verdict);
    }
    let why = format!(
        "This model cannot be checked: some operations have no `process` (the first is on line {}), so they \
         cannot be assigned to a session.",
        first.line
    );
    Some(Verdict::new(checker.name).unknown(Reason::NoSessions, why))
}

/// A model of sessions, with no order between processes.
fn judge_sessions(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let untimed = untimed(case, checker);
    let options = CheckOptions { real_time_writes: false, ..options.clone() };
    let mut verdict = (checker.check)(&untimed, &options);
    Relabeler::new(&untimed, checker.name).with_removed_times(&case.history).verdict(&mut verdict);
    verdict
}

fn with_clock_error(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let error = format_duration(options.clock_error);
    let is_untimed = |recording: &Recording| !recording.no_real_time && !recording.has_times();
    let of_records = case.history.operations.is_empty() && case.registers.is_none() && case.transactions.is_none();
    if of_records && case.recording.as_ref().is_some_and(is_untimed) {
        let recording = case.recording.clone().map(|recording| Recording { no_real_time: true, ..recording });
        let untimed = Case { recording, ..case.clone() };
        let mut verdict = check_model(checker, &untimed, &CheckOptions { clock_error: 0, ..options.clone() });
        if verdict.judgement == Judgement::Unknown {
            verdict.explanation.push(no_timestamps_message(&error));
        }
        return verdict;
    }
    let tight = judge_bounded(checker, case, Bound::Tight, options);
    let verdict = if tight.judgement == Judgement::Violated {
        surely(checker, case, options, tight, clock_dependent_message(&error))
    } else {
        tight
    };
    note_clock_error(verdict, options)
}

/// The verdict on what was violated under the tight bound: violated only if it is whatever the order was.
fn surely(checker: &Checker, case: &Case, options: &CheckOptions, tight: Verdict, why: String) -> Verdict {
    // Transactions that are no recording have no other bounds than what their sessions say.
    if case.transactions.is_none() {
        let loose = judge_bounded(checker, case, Bound::Loose, options);
        if loose.judgement == Judgement::Violated {
            return loose;
        }
        if let Some(late) = late(checker, case, options).filter(|late| late.judgement == Judgement::Violated) {
            return late;
        }
    }
    if let Some(weaker) = without_real_time(checker)
        && case.recording.as_ref().is_none_or(Recording::has_sessions)
    {
        let mut verdict = judge_sessions(weaker, case, options);
        if verdict.judgement == Judgement::Violated {
            checker.name.clone_into(&mut verdict.checker);
            return verdict;
        }
    }
    undecided_order(checker.name, tight, why)
}

/// The verdict on late ends, of a model that takes the order of a session from its process and not from times; `None`: it does
/// not.
fn late(checker: &Checker, case: &Case, options: &CheckOptions) -> Option<Verdict> {
    if !case.recording.as_ref().is_none_or(Recording::has_sessions) {
        return None;
    }
    if matches!(checker.domain, Domain::Transactions) {
        return Some(judge_bounded(checker, case, Bound::Late, options));
    }
    let promise = checker.register_properties()?.guarantee?;
    let bounded = with_bound(case, Bound::Late, options.clock_error);
    let mut verdict = check_guarantee(checker.name, promise, &bounded, options);
    Relabeler::new(&bounded, checker.name).with_widened_times(&case.history).verdict(&mut verdict);
    Some(verdict)
}

/// The same with no order between processes.
fn untimed(case: &Case, checker: &Checker) -> Case {
    let is_touching = is_by_version(checker);
    let registers = (is_touching || case.registers.is_some() || !case.history.operations.is_empty())
        .then(|| case.registers().ok())
        .flatten();
    let registers = registers.map(|registers| {
        let mut registers = registers.into_owned();
        if is_touching {
            for op in &mut registers.ops {
                (op.invoked, op.completed) = (0, if op.completed == OPEN { OPEN } else { 0 });
            }
        }
        Registers { clock: if is_touching { Clock::Nanoseconds } else { Clock::Nothing }, ..registers }
    });
    Case {
        registers,
        recording: case.recording.clone().map(|recording| Recording { no_real_time: true, ..recording }),
        transactions: case.transactions.clone(),
        ..Case::default()
    }
}

fn judge_bounded(checker: &Checker, case: &Case, bound: Bound, options: &CheckOptions) -> Verdict {
    let bounded = with_bound(case, bound, options.clock_error);
    let mut verdict = (checker.check)(&bounded, options);
    Relabeler::new(&bounded, checker.name).with_widened_times(&case.history).verdict(&mut verdict);
    verdict
}
