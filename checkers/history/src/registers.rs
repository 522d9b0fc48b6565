//! The index of a [`History`](super::History) that the register models use. It has one entry of a
//! fixed size for each read, write and delete, with numbers in place of keys and values.
//!
//! A *session* is a sequence of operations of one process. The invariants are:
//!
//! - Operations are in invocation order.
//! - The operations of a session do not overlap.
//! - An indeterminate operation ends its session. If the process continues, it starts a new one.
//!   The session models join these parts again before they check them.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use thiserror::Error;

use super::event::{Function, OpIndex, Outcome, ProcessId};
use super::labels::Labels;
use super::recording::Process;
use super::recording::datum::Datum;
use super::recording::pairing::PairingError;
use crate::util::text::format_seconds;

/// The value of [`RegisterOp::completed`] for an indeterminate operation.
pub const OPEN: u64 = u64::MAX;

/// The name of a register that has no key.
pub const NO_KEY: &str = "register";

/// The reason why a history does not consist of register operations.
#[derive(Clone, Debug, Error)]
pub enum NotRegisters {
    /// The records cannot be paired.
    #[error(transparent)]
    Pairing(#[from] PairingError),
    /// An operation has another function.
    #[error("line {line}: `{f}` is not a register operation: expected read, write or delete")]
    Function {
        /// The line of the operation.
        line: u32,
        /// The name of the function.
        f: String,
    },
    /// The log of a run has sets or counters.
    #[error("it has set or counter operations")]
    Collections,
}

/// An operation on a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterOp {
    /// The time of the invocation on the history's [`Clock`].
    pub invoked: u64,
    /// The time of the completion, or [`OPEN`] if the operation is indeterminate.
    pub completed: u64,
    /// The value read or written, unless [`RegisterOp::absent`].
    pub value: u64,
    /// Index of the invocation.
    pub index: OpIndex,
    /// The client. Explanations show [`Registers::process`] instead.
    pub process: ProcessId,
    /// Number of the session, from 0.
    pub session: u32,
    /// Number of the key, from 0.
    pub key: u32,
    /// The position of the first event of the operation.
    pub invocation: u32,
    /// The position of the last event of the operation.
    pub completion: u32,
    /// Whether the operation reads, writes or deletes.
    pub f: Function,
    /// Whether the operation succeeded, failed or is indeterminate.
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

    /// Returns the value that was read or written, if there is one.
    pub fn value(&self) -> Option<u64> {
        (!self.absent).then_some(self.value)
    }

    /// Returns the time of the completion, unless the operation is indeterminate.
    pub fn ended(&self) -> Option<u64> {
        (self.completed != OPEN).then_some(self.completed)
    }

    /// Returns the time of the completion if the operation succeeded.
    pub fn acknowledged(&self) -> Option<u64> {
        if self.outcome == Outcome::Ok { self.ended() } else { None }
    }
}

/// The source of the real-time order of a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// Times are nanoseconds on a single clock.
    Nanoseconds,
    /// Times are the positions of events, which give an order but no durations.
    #[default]
    Positions,
    /// All times are 0. Operations are ordered only within sessions.
    Nothing,
}

/// The operations on registers.
#[derive(Clone, Debug, Default)]
pub struct Registers {
    /// The operations, in invocation order.
    pub ops: Vec<RegisterOp>,
    /// Names of the keys.
    pub keys: Vec<Box<str>>,
    /// Whether the history names a key. Otherwise its only register has a placeholder as its name.
    pub has_keys: bool,
    /// The number of sessions.
    pub sessions: u32,
    /// The value that each number stands for, unless all values are natural numbers.
    pub(super) values: Option<Arc<[Datum]>>,
    /// The meaning of the times of the operations.
    pub clock: Clock,
    /// The processes, times and lines that explanations show.
    pub labels: Arc<Labels>,
    /// Set once the zone test has failed, so that later models skip it.
    pub fails_zone_test: OnceLock<()>,
}

impl Registers {
    /// Returns an index with the same keys and values, and other operations.
    pub fn with_ops(&self, ops: Vec<RegisterOp>) -> Registers {
        let labels = Arc::clone(&self.labels);
        Registers {
            ops,
            keys: self.keys.clone(),
            values: self.values.clone(),
            labels,
            fails_zone_test: OnceLock::new(),
            ..*self
        }
    }

    /// Returns a copy in which `client` identifies the session of each operation.
    pub fn with_sessions(&self, client: impl Fn(&RegisterOp) -> ProcessId) -> Registers {
        let mut sessions = Sessions::default();
        let ops = self.ops.iter().map(|op| RegisterOp { session: sessions.of(client(op)), ..*op }).collect();
        Registers { sessions: sessions.count, ..self.with_ops(ops) }
    }

    /// See [`History::with_continued_sessions`](super::History::with_continued_sessions).
    pub(super) fn with_continued_sessions(&self) -> Option<Registers> {
        let mut sessions = Sessions::default();
        let is_split = self.ops.iter().any(|op| sessions.of(op.process) != op.session);
        is_split.then(|| self.with_sessions(|op| op.process))
    }

    /// Name of the key of an operation.
    pub fn key_of(&self, op: &RegisterOp) -> &str {
        &self.keys[op.key as usize]
    }

    /// Formats a value for an explanation.
    pub fn text_of(&self, value: Option<u64>) -> String {
        match (value, &self.values) {
            (None, _) => "null".to_owned(),
            (Some(value), Some(values)) => values[value as usize].to_string(),
            (Some(value), None) => value.to_string(),
        }
    }

    /// Returns the process of an operation, as the history names it.
    pub fn process(&self, op: &RegisterOp) -> &Process {
        self.labels.process(op.invocation)
    }

    /// Formats the time at which an operation began.
    pub fn start(&self, op: &RegisterOp) -> String {
        self.labels.moment(op.invocation)
    }

    /// Formats the time at which an operation ended, or began if it is indeterminate.
    pub fn end(&self, op: &RegisterOp) -> String {
        self.labels.moment(if op.completed == OPEN { op.invocation } else { op.completion })
    }

    /// Formats a time on the history's [`Clock`] at which some operation began or ended.
    pub fn moment(&self, time: u64) -> String {
        let is_position = self.clock != Clock::Nanoseconds;
        match self.ops.iter().find(|op| is_position && (op.invoked == time || op.completed == time)) {
            Some(op) if op.invoked == time => self.start(op),
            Some(op) => self.end(op),
            None => format_seconds(time),
        }
    }
}

/// Maps processes to sessions, with a vector for small process numbers and a map for the rest.
#[derive(Debug, Default)]
pub struct Sessions {
    /// The session of each process below `SMALL`, or `u32::MAX` if the process has none.
    small: Vec<u32>,
    large: BTreeMap<u64, u32>,
    /// The number of sessions that have been started.
    pub count: u32,
}

impl Sessions {
    const SMALL: u64 = 1 << 16;

    /// Returns the session of a process, and starts one if it has none.
    pub fn of(&mut self, process: ProcessId) -> u32 {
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
    pub fn retire(&mut self, process: ProcessId) {
        if process.0 < Self::SMALL {
            self.small[process.0 as usize] = u32::MAX;
        } else {
            self.large.remove(&process.0);
        }
    }
}
