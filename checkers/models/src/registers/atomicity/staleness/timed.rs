//! Indexes the registers of a history with nanoseconds as their times.
//!
//! The other register models need only the order of an imported history. Staleness needs its timestamps, and
//! it can treat a compare-and-set as a write of the new value.

use std::borrow::Cow;

use super::CHECKER;
use super::order::Span;
use crate::checker::per_key::all_operations;
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::History;
use hearsay_history::event::{EventType, Function, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::clients::ByProcess;
use hearsay_history::recording::datum::Datum;
use hearsay_history::registers::{Clock, OPEN, RegisterOp, Registers, Sessions};
use hearsay_history::time_bounds::Bound;
use hearsay_history::to_registers::access;

/// The nanoseconds by which timestamps may contradict the order of the records. A client reads the
/// clock shortly before it appends its record.
const DISORDER_MAX: u64 = 100_000_000;

/// Returns the registers, and the span of each operation.
pub(super) fn timed_registers<'h>(history: &'h History<'_>) -> Result<(Cow<'h, Registers>, Vec<Span>), Inconclusive> {
    match history.registers() {
        Ok(registers) if registers.clock == Clock::Nanoseconds => {
            Ok((Cow::Borrowed(registers), registers.ops.iter().map(Span::of).collect()))
        }
        _ => with_timestamps(history).map(|(registers, spans)| (Cow::Owned(registers), spans)),
    }
}

fn unmeasurable(reason: Reason, problem: &str) -> Inconclusive {
    Inconclusive::new(reason, format!("{problem}, so {} cannot be measured.", CHECKER.name))
}

fn no_timestamps() -> Inconclusive {
    unmeasurable(Reason::NotApplicable, "The history has no timestamps")
}

fn with_timestamps(history: &History<'_>) -> Result<(Registers, Vec<Span>), Inconclusive> {
    let operations = all_operations(history)?;
    if !history.has_real_time() || !history.has_times() {
        return Err(no_timestamps());
    }
    if let Some(line) = history.source.ambiguous_line {
        return Err(unmeasurable(Reason::Order, &format!("Line {line} could complete any of several operations")));
    }
    for operation in &operations {
        function_and_value(operation)?;
    }

    let initial = if history.starts_at_zero() { Datum::Int(0) } else { Datum::Nil };
    let mut registers = Registers::with_accesses(history, Clock::Nanoseconds, |operation| {
        let (f, value) = function_and_value(operation).expect("the operations were checked above");
        (f, value.filter(|value| **value != initial))
    });

    // The order within a process is certain, even under a bound that gives each operation its own client.
    let mut sessions = Sessions::default();
    let mut clients: ByProcess<'_, Option<_>> = ByProcess::default();
    for (op, operation) in registers.ops.iter_mut().zip(&operations) {
        let client = match clients.of(operation.process()) {
            Some(first) if history.source.reading.known.is_empty() => *first.get_or_insert(operation.client()),
            _ => operation.client(),
        };
        op.session = sessions.of(client);
    }
    registers.sessions = sessions.count;

    let (bound, clock_error) = history.source.bound;
    if clock_error > 0 {
        delay_completions(&mut registers, bound, clock_error);
    }
    keep_overlaps(&mut registers.ops, &operations)?;

    let has_exact_order = !history.source.reading.tied && clock_error == 0;
    let span = |(op, recorded): (&RegisterOp, &PairedOperation<'_>)| {
        let ended = match recorded.ended {
            Some(ended) if op.completed != OPEN => u64::from(ended),
            _ => OPEN,
        };
        if has_exact_order { Span { began: recorded.began.into(), ended } } else { Span::of(op) }
    };
    let spans = registers.ops.iter().zip(&operations).map(span).collect();
    Ok((registers, spans))
}

/// Returns the function of an operation, and the value that it read or stored.
fn function_and_value<'r>(operation: &PairedOperation<'r>) -> Result<(Function, Option<&'r Datum>), Inconclusive> {
    let line = operation.invocation().line();
    let name = operation.f();
    if operation.invocation().kind() != EventType::Invoke && operation.outcome != Outcome::Fail {
        return Err(unmeasurable(Reason::Order, &format!("The operation on line {line} has no start time")));
    }

    match (access(operation), name, operation.argument().items()) {
        (Some(access), ..) => Ok(access),
        (None, "cas" | "compare-and-set", Some([_, new])) => Ok((Function::Write, Some(new))),
        _ => Err(unmeasurable(Reason::NotApplicable, &format!("`{name}` on line {line} is not a register operation"))),
    }
}

/// Delays each completion by the clock error. Under the tight bound, sessions stay sequential.
fn delay_completions(registers: &mut Registers, bound: Bound, clock_error: u64) {
    let mut next_invocations = vec![OPEN; registers.sessions as usize];
    for op in registers.ops.iter_mut().rev() {
        let limit = std::mem::replace(&mut next_invocations[op.session as usize], op.invoked);
        if op.completed != OPEN {
            let end = op.completed.saturating_add(clock_error);
            op.completed = if bound == Bound::Tight { end.min(limit) } else { end };
        }
    }
}

/// Delays completions so that operations which overlap in the recording also overlap in time.
/// Otherwise a linearizable history could have stale reads.
fn keep_overlaps(ops: &mut [RegisterOp], recorded: &[PairedOperation<'_>]) -> Result<(), Inconclusive> {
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
