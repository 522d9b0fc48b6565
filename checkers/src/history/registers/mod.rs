//! The input of the register models: a history of reads, writes and deletes of single keys.
//!
//! This is called the *compact form*, because an operation takes 56 bytes and holds no text. Keys
//! and imported values are stored once and referred to by number. The form is built from a
//! [`History`], or from a [`crate::history::recording::Recording`] of reads and writes. A *session*
//! is a sequence of operations of one process. The invariants are:
//!
//! - Operations are in invocation order.
//! - The operations of a session do not overlap.
//! - An indeterminate operation ends its session. If the process continues, it starts a new one.
//!   The session models join these parts again before they check them.

pub(crate) mod events;
pub(crate) mod from_recording;
pub(crate) mod jsonl;

use std::collections::BTreeMap;

use super::event::{Function, History, OpIndex, Outcome, ProcessId};
use crate::util::hash::Interner;

/// The value of [`RegisterOp::completed`] for an indeterminate operation.
pub(crate) const OPEN: u64 = u64::MAX;

/// The base for synthetic process numbers. A [`History`] allows only one session for each process.
/// So each later session of a process is given the process number `SESSION_PROCESS_BASE + session`.
pub(crate) const SESSION_PROCESS_BASE: u64 = 1 << 62;
/// The first number that represents a text value in a [`History`], which can hold only numbers.
pub(crate) const TEXT_VALUES: u64 = 1_234_000_000_000_000_000;
/// The leading digits of every number that represents a text value.
pub(crate) const TEXT_VALUE_DIGITS: &str = "123400000";

/// An operation on a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterOp {
    /// The invocation time in nanoseconds, or the position in the recording. See [`Clock`].
    pub invoked: u64,
    /// The completion time in the same unit, or [`OPEN`] if the operation is indeterminate.
    pub completed: u64,
    /// The value read or written, unless [`RegisterOp::absent`].
    pub value: u64,
    /// Index of the invocation.
    pub index: OpIndex,
    /// The process, as explanations name it.
    pub process: ProcessId,
    /// Number of the session, from 0.
    pub session: u32,
    /// Number of the key, from 0.
    pub key: u32,
    /// The kind of operation.
    pub f: Function,
    /// The outcome.
    pub outcome: Outcome,
    /// Whether there is no value: the operation is a delete, or a read that found nothing or has no
    /// result.
    pub absent: bool,
}

impl RegisterOp {
    /// Whether the operation is a successful read.
    pub fn is_read(&self) -> bool {
        self.f == Function::Read && self.outcome == Outcome::Ok
    }

    /// Whether the operation is a write or delete that may have taken effect.
    pub fn is_change(&self) -> bool {
        self.f != Function::Read && self.outcome != Outcome::Fail
    }

    /// The value, if there is one.
    pub fn value(&self) -> Option<u64> {
        (!self.absent).then_some(self.value)
    }
}

/// The meaning of the times in a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// Times are nanoseconds on a single clock.
    #[default]
    Nanoseconds,
    /// Times are positions in the recording, which give a real-time order but no durations.
    Positions,
    /// Times have no meaning. Operations are ordered only within sessions.
    Nothing,
}

/// A history of registers.
#[derive(Clone, Debug, Default)]
pub struct Registers {
    /// The operations, in invocation order.
    pub ops: Vec<RegisterOp>,
    /// Names of the keys.
    pub keys: Vec<Box<str>>,
    /// The number of sessions.
    pub sessions: u32,
    /// The text of each value, if the values are interned instead of being plain integers.
    pub values: Option<Vec<Box<str>>>,
    /// The meaning of the operations' times.
    pub clock: Clock,
    /// Remarks about the history to show with the verdict.
    pub notes: Vec<String>,
}

impl Registers {
    /// Converts a history to compact form.
    ///
    /// # Panics
    /// Panics if the history has 2^32 operations or more.
    pub fn from_history(history: &History) -> Registers {
        assert!(
            u32::try_from(history.operations.len()).is_ok(),
            "a history of 2^32 operations or more is not supported"
        );

        let mut keys = Interner::default();
        let mut sessions = Sessions::default();
        let register_operations = history.operations.iter().filter(|operation| operation.f.is_of_register());
        let mut ops = Vec::with_capacity(history.operations.len());
        ops.extend(register_operations.map(|operation| RegisterOp {
            invoked: operation.invoked,
            completed: operation.completed.unwrap_or(OPEN),
            value: operation.value.unwrap_or_default(),
            index: operation.index,
            process: operation.process,
            session: sessions.of(operation.process),
            key: keys.number(&operation.key),
            f: operation.f,
            outcome: operation.outcome,
            absent: operation.value.is_none(),
        }));

        Registers {
            ops,
            keys: keys.into_texts(),
            sessions: sessions.count,
            values: None,
            clock: Clock::Nanoseconds,
            notes: history.notes.clone(),
        }
    }

    /// Restores text values in a sentence of an explanation. [`Registers::named`] replaces each
    /// text value with a large number, and this function replaces each such number with its text.
    pub(crate) fn restore_texts(&self, sentence: &str) -> String {
        let is_digit = |character: char| character.is_ascii_digit();
        let mut restored = String::with_capacity(sentence.len());
        let mut rest = sentence;
        while let Some(start) = rest.find(is_digit) {
            let end = rest[start..].find(|character| !is_digit(character)).map_or(rest.len(), |length| start + length);
            let number = rest[start..end].parse::<u64>().ok().and_then(|number| number.checked_sub(TEXT_VALUES));
            let text = number.and_then(|number| self.values.as_ref()?.get(usize::try_from(number).ok()?));
            restored.push_str(&rest[..start]);
            restored.push_str(text.map_or(&rest[start..end], |text| text));
            rest = &rest[end..];
        }
        restored + rest
    }

    /// Name of the key of an operation.
    pub fn key_of(&self, op: &RegisterOp) -> &str {
        &self.keys[op.key as usize]
    }

    /// Formats a value for an explanation.
    pub fn text_of(&self, value: Option<u64>) -> String {
        match (value, &self.values) {
            (None, _) => "null".to_owned(),
            (Some(value), Some(texts)) => texts[value as usize].to_string(),
            (Some(value), None) => value.to_string(),
        }
    }
}

/// Maps processes to sessions, with a vector for small process numbers and a map for the rest.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    /// The session of each process below `SMALL`, or `u32::MAX` if the process has none.
    small: Vec<u32>,
    large: BTreeMap<u64, u32>,
    /// The number of sessions that have been started.
    pub(crate) count: u32,
}

impl Sessions {
    const SMALL: u64 = 1 << 16;

    /// Returns the session of a process, and starts one if it has none.
    pub(crate) fn of(&mut self, process: ProcessId) -> u32 {
        let session = if process.0 < Self::SMALL {
            if self.small.len() <= process.0 as usize {
                self.small.resize(process.0 as usize + 1, u32::MAX);
            }
            &mut self.small[process.0 as usize]
        } else {
            self.large.entry(process.0).or_insert(u32::MAX)
        };
        if *session == u32::MAX {
            *session = self.count;
            self.count += 1;
        }
        *session
    }

    /// Ends the process's session, so that its next operation starts a new one.
    pub(crate) fn retire(&mut self, process: ProcessId) {
        if process.0 < Self::SMALL {
            self.small[process.0 as usize] = u32::MAX;
        } else {
            self.large.remove(&process.0);
        }
    }
}
