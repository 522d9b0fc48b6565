//! The facts about an operation that a model needs after it has parsed the operation's values.
//!
//! A summary does not borrow from the history, so a caller can free each value once it is parsed.

use super::operation::PairedOperation;
use super::recording::{Process, RecordedOperation};
use crate::history::event::{OpIndex, Outcome};
use crate::util::text::format_seconds;

/// A [`PairedOperation`] without its function, key and values.
#[derive(Clone, Debug)]
pub(crate) struct OperationSummary {
    pub(crate) process: Process,
    /// The index of the invocation.
    pub(crate) index: OpIndex,
    /// See [`PairedOperation::invoked_at`].
    pub(crate) invoked_at: Option<u64>,
    /// See [`PairedOperation::began`].
    pub(crate) began: u32,
    /// See [`PairedOperation::ended`].
    pub(crate) ended: Option<u32>,
    pub(crate) outcome: Outcome,
}

impl OperationSummary {
    #[inline]
    pub(crate) fn of(operation: &PairedOperation<'_>) -> OperationSummary {
        OperationSummary {
            process: operation.process().clone(),
            index: operation.index(),
            invoked_at: operation.invoked_at(),
            began: operation.began,
            ended: operation.ended,
            outcome: operation.outcome,
        }
    }

    pub(crate) fn of_recorded(operation: &RecordedOperation<'_>) -> OperationSummary {
        let RecordedOperation { began, ended, outcome, .. } = *operation;
        let process = operation.process().clone();
        OperationSummary {
            process,
            index: operation.index(),
            invoked_at: operation.invoked_at(),
            began,
            ended,
            outcome,
        }
    }

    /// Whether the operation succeeded.
    pub(crate) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    /// Formats the operation as `process 3 (op 912)` or `process 3 at 12.301 s (op 912)`.
    pub(crate) fn label(&self) -> String {
        let at = self.invoked_at.map_or_else(String::new, |time| format!(" at {}", format_seconds(time)));
        format!("{}{at} ({})", self.process, self.index)
    }
}
