//! Converts a case to registers whose times are nanoseconds.
//!
//! The other register models need only the order of a recording. Staleness needs its timestamps, and
//! it can treat a compare-and-set as a write of the new value.

use std::borrow::Cow;

use super::CHECKER;
use super::order::Span;
use crate::checker::case::Case;
use crate::checker::clock_error::widen_registers;
use crate::history::event::{EventType, Function, Outcome};
use crate::history::recording::Recording;
use crate::history::recording::clients::ByProcess;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::registers::from_recording::{begins_as_zero, register_function};
use crate::history::registers::{Clock, OPEN, RegisterOp, Registers, Sessions};
use crate::util::hash::Interner;
use crate::verdict::reason::{Inconclusive, Reason};

/// The nanoseconds by which timestamps may contradict the order of the records. A client reads the
/// clock shortly before it appends its record.
const DISORDER_MAX: u64 = 100_000_000;

/// Returns the registers, and the span of each operation.
pub(super) fn timed_registers(case: &Case) -> Result<(Cow<'_, Registers>, Vec<Span>), Inconclusive> {
    if let Some(recording) = &case.recording
        && case.registers.is_none()
        && case.history.operations.is_empty()
    {
        return from_recording(case, recording).map(|(registers, spans)| (Cow::Owned(registers), spans));
    }

    let registers = case.registers().map_err(|unfit| unfit.0)?;
    let spans = registers.ops.iter().map(Span::of).collect();
    if registers.clock == Clock::Nanoseconds { Ok((registers, spans)) } else { Err(no_timestamps()) }
}

fn unmeasurable(reason: Reason, problem: &str) -> Inconclusive {
    Inconclusive::new(reason, format!("{problem}, so {} cannot be measured.", CHECKER.name))
}

fn no_timestamps() -> Inconclusive {
    unmeasurable(Reason::NotApplicable, "The history has no timestamps")
}

fn from_recording(case: &Case, recording: &Recording) -> Result<(Registers, Vec<Span>), Inconclusive> {
    let operations = case.recorded_operations()?;
    if recording.no_real_time || !recording.has_times() {
        return Err(no_timestamps());
    }
    if let Some(line) = operations.ambiguous_line {
        return Err(unmeasurable(Reason::Order, &format!("Line {line} could complete any of several operations")));
    }

    let initial = if begins_as_zero(recording) { Datum::Int(0) } else { Datum::Nil };
    let mut keys = Interner::default();
    let mut values = Interner::default();
    let mut sessions = Sessions::default();
    let mut ops = Vec::with_capacity(operations.all.len());
    let mut clients: ByProcess<'_, Option<_>> = ByProcess::default();
    for operation in &operations.all {
        // The order within a process is certain, even under a bound that gives each operation its own client.
        let client = match clients.of(operation.process()) {
            Some(first) if recording.reading.known.is_empty() => *first.get_or_insert(operation.client()),
            _ => operation.client(),
        };
        let (f, value) = function_and_value(operation)?;
        let value = value.filter(|value| !value.is_nil() && **value != initial);
        let invoked = operation.invoked_at().ok_or_else(no_timestamps)?;
        ops.push(RegisterOp {
            invoked,
            completed: operation.ended_at().map_or(OPEN, |ended| ended.max(invoked)),
            value: value.map_or(0, |value| values.number(&value.to_string()).into()),
            index: operation.index(),
            process: operation.client(),
            session: sessions.of(client),
            key: keys.number(&operation.key().map_or("register".to_owned(), Datum::to_string)),
            f: if f == Function::Write && value.is_none() { Function::Delete } else { f },
            outcome: operation.outcome,
            absent: value.is_none(),
        });
    }

    let keys = keys.into_texts();
    let values = Some(values.into_texts());
    let mut registers = Registers { ops, keys, values, sessions: sessions.count, ..Registers::default() };
    if recording.reading.clock_error > 0 {
        widen_registers(&mut registers, recording.reading.bound, recording.reading.clock_error);
    }
    keep_overlaps(&mut registers.ops, &operations.all)?;

    let has_exact_order = !recording.reading.tied && recording.reading.clock_error == 0;
    let span = |(op, recorded): (&RegisterOp, &RecordedOperation<'_>)| {
        let ended = match recorded.ended {
            Some(ended) if op.completed != OPEN => u64::from(ended),
            _ => OPEN,
        };
        if has_exact_order { Span { began: recorded.began.into(), ended } } else { Span::of(op) }
    };
    let spans = registers.ops.iter().zip(&operations.all).map(span).collect();
    Ok((registers, spans))
}

/// Returns the function of an operation, and the value that it read or stored.
fn function_and_value<'r>(operation: &RecordedOperation<'r>) -> Result<(Function, Option<&'r Datum>), Inconclusive> {
    let line = operation.invocation.line;
    let name = operation.f();
    if operation.invocation.kind != EventType::Invoke && operation.outcome != Outcome::Fail {
        return Err(unmeasurable(Reason::Order, &format!("The operation on line {line} has no start time")));
    }

    match (register_function(name), name, operation.argument().items()) {
        (Some(Function::Read), ..) => Ok((Function::Read, operation.result())),
        (Some(Function::Write), ..) => Ok((Function::Write, Some(operation.argument()))),
        (Some(f), ..) => Ok((f, None)),
        (None, "cas" | "compare-and-set", Some([_, new])) => Ok((Function::Write, Some(new))),
        _ => Err(unmeasurable(Reason::NotApplicable, &format!("`{name}` on line {line} is not a register operation"))),
    }
}

/// Delays completions so that operations which overlap in the recording also overlap in time.
/// Otherwise a linearizable history could have stale reads.
fn keep_overlaps(ops: &mut [RegisterOp], recorded: &[RecordedOperation<'_>]) -> Result<(), Inconclusive> {
    let started = recorded.iter().zip(&*ops).filter(|(_, op)| op.outcome != Outcome::Fail);
    let mut starts: Vec<(u32, u64)> = started.map(|(recorded, op)| (recorded.began, op.invoked)).collect();
    starts.sort_by(Ord::cmp);
    for at in 1..starts.len() {
        starts[at].1 = starts[at].1.max(starts[at - 1].1);
    }

    for (op, recorded) in ops.iter_mut().zip(recorded) {
        let begun = starts.partition_point(|(began, _)| Some(*began) <= recorded.ended);
        let last_start = starts[..begun].last().map_or(0, |(_, time)| *time);
        if last_start.saturating_sub(op.completed) > DISORDER_MAX {
            let problem = format!("The timestamps of {} contradict the order of the records", op.index);
            return Err(unmeasurable(Reason::Order, &problem));
        }
        op.completed = op.completed.max(last_start);
    }
    Ok(())
}
