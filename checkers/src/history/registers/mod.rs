//! Register histories in compact form: what the models of registers work on.
//!
//! An operation is 56 bytes without text; keys are numbers, and so are the values of foreign histories. Invariants: operations
//! stand in the order of their invocations, the operations of a session do not overlap, and a session ends with an
//! indeterminate operation (a process that goes on after one is a new session). Made from a [`History`] or from a
//! [`crate::history::recording::Recording`] of reads and writes; what is neither is refused with the reason.

pub(crate) mod events;
pub(crate) mod from_recording;
pub(crate) mod jsonl;

use super::event::{Function, History, OpIndex, Outcome, ProcessId};
use crate::util::hash::Interner;

/// [`RegisterOp::completed`] of an operation that has no certain end.
pub const OPEN: u64 = u64::MAX;

/// With the number of a session: the process, in a history with names, of a session whose process had another one before.
pub(crate) const SESSION_PROCESS_BASE: u64 = 1 << 62;
/// In a [`History`], which has only numbers, the values that are text are numbered from here on.
pub(crate) const TEXT_VALUES: u64 = 1_234_000_000_000_000_000;
/// The digits with which all those numbers start.
pub(crate) const TEXT_VALUE_DIGITS: &str = "123400000";

/// An operation on a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterOp {
    /// When it began: nanoseconds, or the position in a recording without times.
    pub invoked: u64,
    /// When it ended, in the same unit; [`OPEN`] for an indeterminate one.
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
    /// What it does.
    pub f: Function,
    /// How it ended.
    pub outcome: Outcome,
    /// The register was read as absent, or deleted; or what a read returned is not known.
    pub absent: bool,
}

impl RegisterOp {
    /// Whether it is a read that is ok.
    pub fn is_read(&self) -> bool {
        self.f == Function::Read && self.outcome == Outcome::Ok
    }

    /// Whether it writes or deletes, and may have happened.
    pub fn is_change(&self) -> bool {
        self.f != Function::Read && self.outcome != Outcome::Fail
    }

    /// The value, if there is one.
    pub fn value(&self) -> Option<u64> {
        (!self.absent).then_some(self.value)
    }
}

/// What the times of a history mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// Nanoseconds of one clock.
    #[default]
    Nanoseconds,
    /// Positions in the recording: an order in real time without lengths.
    Positions,
    /// Nothing: only sessions have an order.
    Nothing,
}

/// A history of registers.
#[derive(Clone, Debug, Default)]
pub struct Registers {
    /// By invocation.
    pub ops: Vec<RegisterOp>,
    /// Names of the keys.
    pub keys: Vec<Box<str>>,
    /// How many sessions there are.
    pub sessions: u32,
    /// Texts of the values, where they are numbers of values that are not whole numbers.
    pub values: Option<Vec<Box<str>>>,
    /// What the times mean.
    pub clock: Clock,
    /// What a reader of the verdict should know.
    pub notes: Vec<String>,
}

impl Registers {
    /// The compact form of a history.
    ///
    /// # Panics
    /// The history has 2^32 operations or more.
    pub fn from_history(history: &History) -> Registers {
        assert!(
            u32::try_from(history.operations.len()).is_ok(),
            "a history of 2^32 operations or more is not supported"
        );
        let mut keys = Interner::default();
        let mut sessions = Sessions::default();
        let of_registers = history.operations.iter().filter(|operation| operation.f.is_of_register());
        let ops = of_registers.map(|operation| RegisterOp {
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
        });
        let ops = ops.collect();
        Registers {
            ops,
            keys: keys.into_texts(),
            sessions: sessions.count,
            values: None,
            clock: Clock::Nanoseconds,
            notes: history.notes.clone(),
        }
    }

    /// Replaces the numbers that [`Registers::named`] gave to text values in a sentence with those texts.
    pub(crate) fn restore_texts(&self, sentence: &str) -> String {
        let is_digit = |letter: char| letter.is_ascii_digit();
        let mut restored = String::with_capacity(sentence.len());
        let mut rest = sentence;
        while let Some(start) = rest.find(is_digit) {
            let end = rest[start..].find(|letter| !is_digit(letter)).map_or(rest.len(), |length| start + length);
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

    /// A value as explanations write it.
    pub fn text_of(&self, value: Option<u64>) -> String {
        match (value, &self.values) {
            (None, _) => "null".to_owned(),
            (Some(value), Some(texts)) => texts[value as usize].to_string(),
            (Some(value), None) => value.to_string(),
        }
    }
}

/// Sessions by process: small numbers in a list, others in a table.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    small: Vec<u32>,
    large: std::collections::BTreeMap<u64, u32>,
    pub(crate) count: u32,
}

impl Sessions {
    const SMALL: u64 = 1 << 16;

    /// The session of a process, a new one if it has none.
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

    /// The process goes on in a new session.
    pub(crate) fn retire(&mut self, process: ProcessId) {
        if process.0 < Self::SMALL {
            self.small[process.0 as usize] = u32::MAX;
        } else {
            self.large.remove(&process.0);
        }
    }
}
