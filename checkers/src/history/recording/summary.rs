//! The facts about an operation that a model needs after it has parsed the operation's values.
//!
//! A summary does not borrow from the records, so a caller can free each record once it is parsed.

use super::Process;
use super::pairing::RecordedOperation;
use crate::history::event::{OpIndex, Outcome};
use crate::util::text::format_seconds;

/// A [`RecordedOperation`] without its function, key and values.
#[derive(Clone, Debug)]
pub(crate) struct OperationSummary {
    pub(crate) process: Process,
    /// The index of the invocation.
    pub(crate) index: OpIndex,
    /// See [`RecordedOperation::invoked_at`].
    pub(crate) invoked_at: Option<u64>,
    /// See [`RecordedOperation::began`].
    pub(crate) began: u32,
    /// See [`RecordedOperation::ended`].
    pub(crate) ended: Option<u32>,
    pub(crate) outcome: Outcome,
}

impl OperationSummary {
    #[inline]
    pub(crate) fn of(operation: &RecordedOperation<'_>) -> OperationSummary {
        OperationSummary {
            process: operation.process().clone(),
            index: operation.index(),
            invoked_at: operation.invoked_at(),
            began: operation.began,
            ended: operation.ended,
            outcome: operation.outcome,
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
