//! Reads `history.jsonl`, the file in which a run records its events, into a `Registers` value.
//!
//! A *register* is a key whose value clients read, write and delete. The file has two events for
//! each operation: its invocation and its completion. `Registers` is the *compact form* of such a
//! history. It has one small, fixed-size `RegisterOp` for each operation, and refers to keys by
//! number. Key names are stored once, and node names and error texts are dropped. Building this
//! form while reading avoids holding all events in memory.

use std::io::BufRead;

use super::events::{Events, Lines};
use super::{OPEN, RegisterOp, Registers};
use crate::history::event::{EventType, Function, Outcome};
use crate::history::jsonl::ReadError;
use crate::util::hash::Interner;

/// Reads `history.jsonl` into a `Registers` value, which has one fixed-size entry for each
/// operation. Like [`crate::read_jsonl`], it rejects invalid input and skips a truncated last line
/// with a note.
///
/// ```
/// let text = "{\"index\":0,\"time\":5,\"type\":\"invoke\",\"process\":0,\"f\":\"write\",\"key\":\"x\",\"value\":7}\n";
/// let registers = hearsay_checkers::registers_from_jsonl(text.as_bytes()).unwrap();
/// assert_eq!((registers.ops.len(), registers.ops[0].value()), (1, Some(7)));
/// ```
///
/// # Errors
/// Returns an error for the first line that is not an event or conflicts with earlier events.
pub fn registers_from_jsonl(reader: impl BufRead) -> Result<Registers, ReadError> {
    registers_of_keys(&mut Lines(reader), 0, |_| true)
}

/// Pairs the events into operations, and stores the operations on the keys that `wanted` accepts.
/// The events of all other keys are validated but not stored. `operations` is the expected number
/// of stored operations, which is used to reserve memory.
pub(crate) fn registers_of_keys<E: Events>(
    events: &mut E,
    operations: usize,
    mut wanted: impl FnMut(&str) -> bool,
) -> Result<Registers, E::Error> {
    // Marks a key that is not wanted.
    const SKIPPED: u32 = u32::MAX;
    let mut registers = Registers { ops: Vec::with_capacity(operations), ..Registers::default() };
    // Tracks the operation that each process has in flight, and rejects events that do not fit.
    let mut processes = events.processes();
    let mut keys = Interner::default();
    // Maps a key's number in the file to its number in the result.
    let mut numbers: Vec<u32> = Vec::new();

    let notes = events.read(|event| {
        let key = keys.number(event.key);
        // Keys are numbered in order of appearance, so this is the first event of a new key.
        if key as usize == numbers.len() {
            numbers.push(if wanted(event.key) {
                registers.keys.push(event.key.into());
                registers.keys.len() as u32 - 1
            } else {
                SKIPPED
            });
        }
        let number = numbers[key as usize];

        if event.kind == EventType::Invoke {
            // Store the operation as indeterminate (`Info`, with no end time) until it completes.
            // Its index in `ops` is passed along, and comes back below as `begun.token`.
            let (session, begun) = processes.begin(event, key, registers.ops.len() as u32)?;
            if number != SKIPPED {
                registers.ops.push(RegisterOp {
                    invoked: begun.invoked,
                    completed: OPEN,
                    value: begun.value.unwrap_or_default(),
                    index: begun.index,
                    process: event.process,
                    session,
                    key: number,
                    f: begun.f,
                    outcome: Outcome::Info,
                    absent: begun.value.is_none(),
                });
            }
            return Ok(());
        }

        // The event is a completion, so fill in the result and the outcome.
        let (_, begun) = processes.end(event, key)?;
        if number == SKIPPED {
            return Ok(());
        }

        let op = &mut registers.ops[begun.token as usize];
        if op.f == Function::Read && event.kind == EventType::Ok {
            op.value = event.value.unwrap_or_default();
            op.absent = event.value.is_none();
        }
        (op.outcome, op.completed) = match event.kind {
            EventType::Ok => (Outcome::Ok, event.time),
            EventType::Fail => (Outcome::Fail, event.time),
            EventType::Info | EventType::Invoke => (Outcome::Info, OPEN),
        };
        Ok(())
    })?;

    registers.sessions = processes.sessions();
    registers.clock = events.clock();
    registers.values = events.values();
    registers.notes = notes.into_iter().chain(processes.note()).collect();
    Ok(registers)
}
