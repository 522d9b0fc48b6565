//! The facts about an operation that a model needs after it has parsed the operation's values.
//!
//! A summary does not borrow from the history, so a caller can free each value once it is parsed.

use super::operation::PairedOperation;
use super::recording::{Process, RecordedOperation};
use crate::event::{OpIndex, Outcome};
use crate::util::text::format_seconds;

/// A [`PairedOperation`] without its function, key and values.
#[derive(Clone, Debug)]
pub struct OperationSummary {
    /// The process, as the source names it.
    pub process: Process,
    /// The index of the invocation.
    pub index: OpIndex,
    /// See [`PairedOperation::invoked_at`].
    pub invoked_at: Option<u64>,
    /// See [`PairedOperation::began`].
    pub began: u32,
    /// See [`PairedOperation::ended`].
    pub ended: Option<u32>,
    /// Whether the operation succeeded, failed or is indeterminate.
    pub outcome: Outcome,
}

impl OperationSummary {
    /// Summarizes an operation of a history.
    #[inline]
    pub fn of(operation: &PairedOperation<'_>) -> OperationSummary {
        OperationSummary {
            process: operation.process().clone(),
            index: operation.index(),
            invoked_at: operation.invoked_at(),
            began: operation.began,
            ended: operation.ended,
            outcome: operation.outcome,
        }
    }

    /// Summarizes an operation of a recording.
    pub fn of_recorded(operation: &RecordedOperation<'_>) -> OperationSummary {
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
    pub fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    /// Formats the operation as `process 3 (op 912)` or `process 3 at 12.301 s (op 912)`.
    pub fn label(&self) -> String {
        let at = self.invoked_at.map_or_else(String::new, |time| format!(" at {}", format_seconds(time)));
        format!("{}{at} ({})", self.process, self.index)
    }
}
