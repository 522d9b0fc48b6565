//! The events that clients record, and the operations that pairs of events form.
//!
//! The types follow Jepsen's histories. Values are limited to `u64`. These invariants of a
//! [`RunHistory`] are checked while it is built:
//!
//! - Each process is sequential.
//! - Every completion has an invocation.
//! - No operation ends before it begins.
//! - A process is never used again after an indeterminate operation.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::builder::{HistoryBuilder, HistoryError};
use super::event_json;

/// Returns the error message for an event whose index is out of sequence.
pub(crate) fn out_of_order(expected: u64) -> String {
    format!("its index should be {expected}: an event is missing, duplicated or out of order")
}

/// Identifies a sequential client. As in Jepsen, the number is retired after an indeterminate
/// operation, and the client continues under a new number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ProcessId(pub u64);

impl fmt::Display for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {}", self.0)
    }
}

/// Index of an operation's invocation among the events of its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct OpIndex(pub u64);

impl fmt::Display for OpIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "op {}", self.0)
    }
}

/// Type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EventType {
    /// The operation starts. This is recorded before any request is sent.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation definitely did not take effect, and never will.
    Fail,
    /// The operation is indeterminate: it may take effect at any time after its invocation, or
    /// never.
    Info,
}

impl EventType {
    /// Returns the name used in history files.
    pub fn as_str(self) -> &'static str {
        match self {
            EventType::Invoke => "invoke",
            EventType::Ok => "ok",
            EventType::Fail => "fail",
            EventType::Info => "info",
        }
    }

    /// Returns the outcome of an operation whose last event has this type.
    pub(crate) fn outcome(self) -> Outcome {
        match self {
            EventType::Ok => Outcome::Ok,
            EventType::Fail => Outcome::Fail,
            EventType::Info | EventType::Invoke => Outcome::Info,
        }
    }
}

/// The kind of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Function {
    /// Read a register.
    Read,
    /// Write a register.
    Write,
    /// Delete a register: it reads as `null` afterwards.
    Delete,
    /// Add an element to a set, or a number to a counter.
    Add,
    /// Remove previously observed elements from a set.
    Remove,
    /// Read the registers whose names begin with the key, in order, up to a limit.
    Scan,
}

impl Function {
    /// Returns the name used in history files.
    pub fn as_str(self) -> &'static str {
        match self {
            Function::Read => "read",
            Function::Write => "write",
            Function::Delete => "delete",
            Function::Add => "add",
            Function::Remove => "remove",
            Function::Scan => "scan",
        }
    }

    /// Returns the function with the given name.
    pub(crate) fn named(name: &str) -> Option<Function> {
        [Function::Read, Function::Write, Function::Delete, Function::Add, Function::Remove, Function::Scan]
            .into_iter()
            .find(|function| function.as_str() == name)
    }

    /// Returns the function on a register for which an imported history has this name.
    #[inline]
    pub fn of_register(name: &str) -> Option<Function> {
        match name {
            "read" | "r" | "get" => Some(Function::Read),
            "write" | "w" | "put" => Some(Function::Write),
            "delete" | "d" => Some(Function::Delete),
            _ => None,
        }
    }

    /// Whether the function operates on a single register.
    pub fn is_of_register(self) -> bool {
        matches!(self, Function::Read | Function::Write | Function::Delete)
    }

    /// Whether the function is read-only.
    pub fn is_read(self) -> bool {
        matches!(self, Function::Read | Function::Scan)
    }
}

/// A value that consists of several items.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Items {
    /// The elements that a read of a set returned, or that a remove deletes.
    Numbers(Vec<u64>),
    /// Registers with their values, in the order in which a scan returned them.
    Rows(Vec<(String, u64)>),
}

/// A line of `history.jsonl`. The fields appear in the file in this order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "event_json::EventLine", into = "event_json::EventLine")]
pub struct Event {
    /// Position in the history, from 0.
    pub index: u64,
    /// Nanoseconds since the start of the run, one clock for all clients.
    pub time: u64,
    /// Whether the event starts the operation, or how it completes it.
    pub kind: EventType,
    /// The client process.
    pub process: ProcessId,
    /// The kind of operation.
    pub f: Function,
    /// The key that the operation acts on.
    pub key: String,
    /// The value, whose meaning depends on the function:
    ///
    /// - write: the value to write
    /// - read (completion): the register or counter value, or `null` for an absent register
    /// - add: the element or the amount
    /// - scan (invocation): the maximum number of rows
    pub value: Option<u64>,
    /// Replaces `value` if the value is a list: set elements that were read or removed, or the rows
    /// of a scan.
    pub items: Option<Items>,
    /// The node that coordinated the request, such as `n3`.
    pub node: Option<String>,
    /// The reason why the operation failed or is indeterminate, or the siblings that a read returned.
    pub error: Option<String>,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// The operation took effect.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The operation is indeterminate. This includes operations in flight when the history ends.
    Info,
}

/// An invocation with its completion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// Index of the invocation.
    pub index: OpIndex,
    /// The client process.
    pub process: ProcessId,
    /// The kind of operation.
    pub f: Function,
    /// The key that the operation acts on.
    pub key: String,
    /// The value written or read. `None` means that the register is absent, or that the read did
    /// not succeed.
    pub value: Option<u64>,
    /// The concurrent values that a read returned, if it returned several. `value` is one of them.
    pub siblings: Box<[u64]>,
    /// The invocation time, in nanoseconds.
    pub invoked: u64,
    /// The completion time in nanoseconds, or `None` for [`Outcome::Info`].
    pub completed: Option<u64>,
    /// The outcome.
    pub outcome: Outcome,
    /// The node that coordinated the request.
    pub node: Option<String>,
    /// The reason why the operation failed or is indeterminate.
    pub error: Option<String>,
}

impl Operation {
    /// Returns the error or the siblings, as a history file states them.
    pub fn remark(&self) -> Option<String> {
        if self.siblings.is_empty() {
            self.error.clone()
        } else {
            Some(super::siblings::encode_siblings(&self.siblings))
        }
    }

    /// Returns the completion time if the operation succeeded.
    pub fn acknowledged(&self) -> Option<u64> {
        if self.outcome == Outcome::Ok { self.completed } else { None }
    }
}

/// All operations of a run, in invocation order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunHistory {
    /// The operations, sorted by index.
    pub operations: Vec<Operation>,
    /// Whether the keys are sets or counters instead of registers.
    pub has_collections: bool,
    /// Remarks about the recording to show with the verdict, for example that it was truncated.
    pub notes: Vec<String>,
}

impl RunHistory {
    /// Pairs events, in the order of the recording.
    ///
    /// # Errors
    /// Returns an error for the first event that violates an invariant of histories.
    pub fn from_events(events: Vec<Event>) -> Result<RunHistory, HistoryError> {
        let mut builder = HistoryBuilder::default();
        for event in events {
            builder.push(event)?;
        }
        Ok(builder.finish())
    }
}
