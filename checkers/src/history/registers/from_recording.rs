//! Converts an imported history (a *recording*) of reads, writes and deletes to `Registers`, the
//! input of the register models. `Registers` stores each operation in a fixed size, with numbers in
//! place of keys and values.

use std::collections::BTreeMap;

use thiserror::Error;

use super::{Clock, OPEN, RegisterOp, Registers, Sessions};
use crate::history::event::{EventType, Function, Outcome};
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::{Operations, PairingError, RecordedOperation};
use crate::util::hash::Interner;

/// The reason why a recording is not a register history.
#[derive(Clone, Debug, Error)]
pub enum NotRegisters {
    /// The records cannot be paired into operations.
    #[error(transparent)]
    Pairing(#[from] PairingError),
    /// The recording has a function other than read, write and delete.
    #[error("line {line}: `{f}` is not a register operation: expected read, write or delete")]
    Function {
        /// The line of the record, starting at 1, or 0 if there is no file.
        line: u32,
        /// The function.
        f: String,
    },
}

/// Maps a function name from an imported history to a register function, if it is one.
pub(crate) fn register_function(f: &str) -> Option<Function> {
    match f {
        "read" | "r" | "get" => Some(Function::Read),
        "write" | "w" | "put" => Some(Function::Write),
        "delete" | "d" => Some(Function::Delete),
        _ => None,
    }
}

/// The assumption that a verdict lists if registers start at 0.
pub(crate) const INITIAL_ZERO_ASSUMPTION: &str = "Each register held 0 before its first write.";

/// Whether registers start at 0 instead of nil, as in many systems: some read returned 0 and none
/// returned nil.
pub(crate) fn begins_as_zero(recording: &Recording) -> bool {
    let mut zero = false;
    for record in recording.client_records() {
        if record.kind == EventType::Ok && register_function(&record.f) == Some(Function::Read) {
            if record.value.is_nil() {
                return false;
            }
            zero |= record.value == Datum::Int(0);
        }
    }
    zero && !recording.reading.starts_empty
}

/// Returns, for each key, the earliest position at which 0 may have been written.
fn zeros_written<'r>(all: &[RecordedOperation<'r>]) -> BTreeMap<Option<&'r Datum>, u32> {
    let mut written = BTreeMap::new();
    for operation in all.iter().filter(|operation| register_function(operation.f()) == Some(Function::Write)) {
        if *operation.argument() == Datum::Int(0) && operation.outcome != Outcome::Fail {
            written.entry(operation.key()).or_insert(operation.began);
        }
    }
    written
}

impl Registers {
    /// Converts a recording to registers.
    ///
    /// Values are interned unless all of them are non-negative integers. An operation without a key
    /// gets the key `register`. A write of `nil` is a delete. If no read returns nil, a 0 that is
    /// read before any write of 0 begins is the initial value. Times are positions in the
    /// recording.
    ///
    /// # Errors
    /// Returns an error for the first record that cannot be paired or is not a read, write or
    /// delete.
    pub fn from_recording(recording: &Recording) -> Result<Registers, NotRegisters> {
        let Operations { all, notes, .. } = recording.operations()?;
        let zeros = begins_as_zero(recording).then(|| zeros_written(&all));
        let mut builder = RegistersBuilder::new(all.iter().all(has_plain_value));
        builder.ops.reserve_exact(all.len());
        for operation in &all {
            let f = register_function(operation.f()).ok_or_else(|| NotRegisters::Function {
                line: operation.invocation.line,
                f: operation.f().to_owned(),
            })?;
            let precedes_zero_writes = |zeros: &BTreeMap<_, u32>| {
                zeros.get(&operation.key()).is_none_or(|written| operation.ended < Some(*written))
            };
            let reads_initial_zero = f == Function::Read
                && operation.result() == Some(&Datum::Int(0))
                && zeros.as_ref().is_some_and(precedes_zero_writes);
            builder.push(operation, f, reads_initial_zero);
        }
        let clock = if recording.no_real_time { Clock::Nothing } else { Clock::Positions };
        Ok(builder.finish(clock, recording.notes.iter().cloned().chain(notes).collect()))
    }
}

/// Whether the values of an operation are nil or non-negative integers, which need no interning.
#[inline]
pub(crate) fn has_plain_value(operation: &RecordedOperation<'_>) -> bool {
    let is_plain = |value: &Datum| matches!(value, Datum::Nil | Datum::Int(0..));
    // A write stores its argument, which its result need not repeat.
    is_plain(operation.value())
        && (is_plain(operation.argument()) || register_function(operation.f()) != Some(Function::Write))
}

/// Builds [`Registers`] from recorded operations in invocation order.
#[derive(Default)]
pub(crate) struct RegistersBuilder {
    /// Whether every operation satisfies [`has_plain_value`].
    pub(crate) is_plain: bool,
    ops: Vec<RegisterOp>,
    keys: Interner,
    sessions: Sessions,
    texts: Interner,
}

impl RegistersBuilder {
    pub(crate) fn new(is_plain: bool) -> RegistersBuilder {
        RegistersBuilder { is_plain, ..RegistersBuilder::default() }
    }

    /// Adds an operation with the function `f`. If `reads_initial_zero` is set, the operation read
    /// the 0 with which its register started, and is stored as a read of an absent key.
    pub(crate) fn push(&mut self, operation: &RecordedOperation<'_>, f: Function, reads_initial_zero: bool) {
        let process = operation.client();
        let value = match f {
            Function::Read => operation.result(),
            Function::Write => Some(operation.argument()),
            _ => None,
        };
        let value = value.filter(|value| !value.is_nil() && !reads_initial_zero);
        let number = value.map(|value| match value.as_int() {
            Some(number) if self.is_plain => number as u64,
            _ => u64::from(self.texts.number(&value.to_string())),
        });

        self.ops.push(RegisterOp {
            invoked: u64::from(operation.began),
            completed: operation.ended.map_or(OPEN, u64::from),
            value: number.unwrap_or_default(),
            index: operation.index(),
            process,
            session: self.sessions.of(process),
            key: match operation.key() {
                None => self.keys.number("register"),
                Some(Datum::Int(key)) => self.keys.number(itoa::Buffer::new().format(*key)),
                Some(key) => self.keys.number(&key.to_string()),
            },
            f: if f == Function::Write && value.is_none() { Function::Delete } else { f },
            outcome: operation.outcome,
            absent: number.is_none(),
        });
        if operation.outcome == Outcome::Info {
            self.sessions.retire(process);
        }
    }

    pub(crate) fn finish(self, clock: Clock, notes: Vec<String>) -> Registers {
        let values = (!self.is_plain).then(|| self.texts.into_texts());
        Registers { ops: self.ops, keys: self.keys.into_texts(), sessions: self.sessions.count, values, clock, notes }
    }

    /// Reserves space for this many operations.
    pub(crate) fn reserve(&mut self, operations: usize) {
        self.ops.reserve(operations);
    }

    /// The memory in use.
    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&*self.ops) + self.keys.bytes() + self.texts.bytes()
    }
}
