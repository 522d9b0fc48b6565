//! One operation of a [`History`](super::History): an invocation, and how it ended.

use std::fmt;

use super::columns::{Columns, EventView, NONE};
use super::event::{EventType, OpIndex, Outcome, ProcessId};
use super::recording::Process;
use super::recording::datum::{Datum, Text};
use super::recording::pairing::{OperationFields, client_number};

/// The stored form of an operation. The fields are positions, as [`PairedOperation`] describes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pair {
    pub(super) invocation: u32,
    /// [`NONE`] if the operation has no completion.
    pub(super) completion: u32,
    pub(super) began: u32,
    /// [`NONE`] if the operation is indeterminate.
    pub(super) ended: u32,
    /// The earliest position at which the operation may have begun if its invocation is ambiguous.
    pub(super) earliest: u32,
    /// A synthetic client number starting at 1, or 0 if the process number identifies the client.
    pub(super) code: u32,
    pub(super) outcome: Outcome,
}

impl Pair {
    /// Creates an operation that is in flight.
    pub(crate) fn begun(position: u32) -> Pair {
        Pair {
            invocation: position,
            completion: NONE,
            began: position,
            ended: NONE,
            earliest: position,
            code: 0,
            outcome: Outcome::Info,
        }
    }

    pub(crate) fn complete(&mut self, position: u32, kind: EventType) {
        self.completion = position;
        self.outcome = kind.outcome();
        self.ended = if self.outcome == Outcome::Info { NONE } else { position };
    }

    #[inline]
    pub(super) fn view<'h>(&self, columns: &'h Columns<'h>, number: u32) -> PairedOperation<'h> {
        PairedOperation {
            columns,
            number,
            invocation: self.invocation,
            completion: self.completion,
            began: self.began,
            ended: (self.ended != NONE).then_some(self.ended),
            outcome: self.outcome,
            code: self.code,
        }
    }
}

/// A client's operation.
#[derive(Clone, Copy)]
pub struct PairedOperation<'h> {
    columns: &'h Columns<'h>,
    /// The place of the operation among all operations of its history.
    pub number: u32,
    invocation: u32,
    completion: u32,
    /// The earliest position at which the operation may have taken effect.
    pub began: u32,
    /// The position of the completion, or `None` if the operation is indeterminate. An operation
    /// precedes another in real time if its `ended` is less than the other's `began`.
    pub ended: Option<u32>,
    /// Whether the operation succeeded, failed or is indeterminate.
    pub outcome: Outcome,
    code: u32,
}

impl fmt::Debug for PairedOperation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.index())
    }
}

impl<'h> PairedOperation<'h> {
    /// Returns the invocation, or the completion if the operation has no invocation.
    #[inline]
    pub fn invocation(&self) -> EventView<'h> {
        self.columns.event(self.invocation)
    }

    /// Returns the completion, `info` included.
    #[inline]
    pub fn completion(&self) -> Option<EventView<'h>> {
        (self.completion != NONE).then(|| self.columns.event(self.completion))
    }

    /// Returns the index of the invocation, by which explanations refer to the operation.
    #[inline]
    pub fn index(&self) -> OpIndex {
        OpIndex(self.invocation().index())
    }

    /// Returns the process that performed the operation, as explanations name it.
    #[inline]
    pub fn process(&self) -> &'h Process {
        self.invocation().process()
    }

    /// Returns the client, which identifies the session. An operation without a process has its own
    /// client. The number must not appear in an explanation.
    #[inline]
    pub fn client(&self) -> ProcessId {
        client_number(self.code, self.process())
    }

    /// Returns the name of the function.
    #[inline]
    pub fn f(&self) -> &'h str {
        self.invocation().f()
    }

    /// Returns the name of the function as a text that is cheap to clone.
    pub fn f_text(&self) -> &'h Text {
        self.invocation().f_text()
    }

    /// Returns the key that either event names.
    #[inline]
    pub fn key(&self) -> Option<&'h Datum> {
        self.invocation().key().or_else(|| self.completion()?.key())
    }

    /// See [`EventView::key_number`].
    #[inline]
    pub(crate) fn key_number(&self) -> Option<u32> {
        self.invocation().key_number().or_else(|| self.completion()?.key_number())
    }

    /// Returns the value of the invocation.
    #[inline]
    pub fn argument(&self) -> &'h Datum {
        self.invocation().value()
    }

    /// Returns the value of the completion if the operation succeeded.
    #[inline]
    pub fn result(&self) -> Option<&'h Datum> {
        if self.is_ok() { self.completion().map(EventView::value) } else { None }
    }

    /// Returns the result if the operation succeeded, and otherwise the argument.
    #[inline]
    pub fn value(&self) -> &'h Datum {
        self.result().unwrap_or_else(|| self.argument())
    }

    /// Returns the invocation time in nanoseconds, if the history has one.
    pub fn invoked_at(&self) -> Option<u64> {
        self.invocation().time()
    }

    /// Returns the time in nanoseconds at which the operation succeeded or failed, if it is known.
    pub fn ended_at(&self) -> Option<u64> {
        // An outcome that was determined afterwards has no completion time.
        self.ended.and(self.completion()).filter(|event| event.kind() != EventType::Invoke)?.time()
    }

    /// Whether the operation succeeded.
    #[inline]
    pub fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }
}

impl<'h> OperationFields<'h> for PairedOperation<'h> {
    fn f(&self) -> &'h str {
        self.f()
    }

    fn argument(&self) -> &'h Datum {
        self.argument()
    }

    fn result(&self) -> Option<&'h Datum> {
        self.result()
    }

    fn details(&self) -> Option<&'h Datum> {
        self.invocation().details()
    }

    fn completion_details(&self) -> Option<&'h Datum> {
        self.completion()?.details()
    }

    fn node(&self) -> Option<&'h Text> {
        self.invocation().node().or_else(|| self.completion()?.node())
    }

    fn failure(&self) -> Option<&'h Datum> {
        self.completion().filter(|event| self.outcome == Outcome::Fail && event.kind() == EventType::Fail)?.error()
    }
}
