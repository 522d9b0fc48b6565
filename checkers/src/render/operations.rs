//! A uniform view of any case's operations for timelines: each has an interval and a label.

use std::collections::BTreeMap;

use crate::checker::case::Case;
use crate::history::event::{Function, OpIndex, Operation, Outcome, ProcessId};
use crate::history::recording::pairing::RecordedOperation;
use crate::history::transactions::{Transaction, TransactionHistory, TransactionId, notation};
use crate::selection::relabel::time_origin;
use crate::transactions::checker::transactions;
use crate::util::text;

/// The interval and outcome of an operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) index: OpIndex,
    pub(super) process: ProcessId,
    pub(super) outcome: Outcome,
    pub(super) began: EventTime,
    /// The end, or `None` if the operation is indeterminate.
    pub(super) ended: Option<EventTime>,
}

/// The start or end of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EventTime {
    /// The sort key: nanoseconds, or a position in the recording.
    pub(super) order: u64,
    /// The nanoseconds since the start of the history, if the time was recorded.
    pub(super) time: Option<u64>,
}

/// All operations of a case, in invocation order.
pub(super) struct RenderedOperations<'c> {
    pub(super) spans: Vec<Span>,
    label: Box<dyn Fn(usize) -> OperationText + 'c>,
}

/// The label of an operation.
pub(super) struct OperationText {
    pub(super) text: String,
    /// The reason why the operation failed or is indeterminate.
    pub(super) error: Option<String>,
}

impl<'c> RenderedOperations<'c> {
    /// Returns `None` if the case has no operations or its records cannot be paired.
    pub(super) fn of(case: &'c Case) -> Option<RenderedOperations<'c>> {
        let rendered = match &case.recording {
            Some(recording) => RenderedOperations::recorded(case, recording.operations().ok()?.all),
            None => match transactions(case) {
                Ok(history) => RenderedOperations::transactions(history.into_owned()),
                Err(_) => RenderedOperations::registers(case)?,
            },
        };
        Some(rendered).filter(|rendered| !rendered.spans.is_empty())
    }

    pub(super) fn label(&self, at: usize) -> OperationText {
        (self.label)(at)
    }

    /// Builds the view of a recording, a history with arbitrary operations and values.
    fn recorded(case: &'c Case, operations: Vec<RecordedOperation<'c>>) -> RenderedOperations<'c> {
        let start = time_origin(case, &case.history);
        let moment = |position: u32, time: Option<u64>| EventTime {
            order: u64::from(position),
            time: time.map(|time| time.saturating_sub(start)),
        };
        let span = |operation: &RecordedOperation<'_>| Span {
            index: operation.index(),
            process: operation.client(),
            outcome: operation.outcome,
            began: moment(operation.began, operation.invoked_at()),
            ended: operation.ended.map(|position| moment(position, operation.ended_at())),
        };
        let spans = operations.iter().map(span).collect();

        let history = transactions(case).ok();
        let ids: BTreeMap<OpIndex, TransactionId> = history
            .iter()
            .flat_map(|history| history.iter().map(|(id, transaction)| (transaction.index, id)))
            .collect();
        let label = move |at: usize| {
            let operation = &operations[at];
            let text = match (&history, ids.get(&operation.index())) {
                (Some(history), Some(id)) => transaction_text(history, *id),
                _ => recorded_text(operation),
            };
            let error = operation.completion.and_then(|record| record.error.as_ref()).map(|error| error.to_string());
            OperationText { text, error }
        };
        RenderedOperations { spans, label: Box::new(label) }
    }

    /// Builds the view of a history of transactions.
    fn transactions(history: TransactionHistory) -> RenderedOperations<'c> {
        let span = |(id, transaction): (TransactionId, &Transaction)| {
            // Without a real-time order, give each transaction its own instant.
            let is_timed = history.is_timed();
            let moment = |order| EventTime { order: if is_timed { order } else { u64::from(id.0) }, time: None };
            Span {
                index: transaction.index,
                process: transaction.process,
                outcome: transaction.outcome,
                began: moment(transaction.invoked),
                ended: transaction.completed.map(moment),
            }
        };
        let spans = history.iter().map(span).collect();
        let text = move |at| transaction_text(&history, TransactionId(at as u32));
        RenderedOperations { spans, label: Box::new(move |at| OperationText { text: text(at), error: None }) }
    }

    /// Builds the view of register operations. Returns `None` if their values are not numbers.
    fn registers(case: &'c Case) -> Option<RenderedOperations<'c>> {
        let history = case.named_history().ok()?;
        if case.registers.as_ref().is_some_and(|registers| registers.values.is_some()) {
            return None;
        }
        let start = time_origin(case, &history);
        let moment = |time: u64| EventTime { order: time, time: Some(time.saturating_sub(start)) };
        let span = |operation: &Operation| Span {
            index: operation.index,
            process: operation.process,
            outcome: operation.outcome,
            began: moment(operation.invoked),
            ended: operation.completed.map(moment),
        };
        let spans = history.operations.iter().map(span).collect();
        let label = move |at: usize| {
            let operation = &history.operations[at];
            OperationText { text: register_text(operation), error: operation.remark() }
        };
        Some(RenderedOperations { spans, label: Box::new(label) })
    }
}

fn transaction_text(history: &TransactionHistory, id: TransactionId) -> String {
    let operations = history.operations(id).iter();
    operations.map(|operation| notation::operation_text(history, *operation)).collect::<Vec<_>>().join(" ")
}

fn recorded_text(operation: &RecordedOperation<'_>) -> String {
    let f = operation.f();
    let value = operation.value();
    // A read that did not succeed has no result to show.
    let value = (operation.is_ok() || !value.is_nil()).then(|| value.to_string());
    let separator = if matches!(f, "read" | "write") { " = " } else { " " };
    let key = operation.key().map(|key| format!(" {key}")).unwrap_or_default();
    match value {
        Some(value) => format!("{f}{key}{separator}{value}"),
        None => format!("{f}{key}"),
    }
}

fn register_text(operation: &Operation) -> String {
    let f = operation.f;
    let key = &operation.key;
    let value = text::format_value(operation.value);
    match f {
        Function::Read if operation.outcome == Outcome::Ok => format!("read {key} = {value}"),
        Function::Write => format!("write {key} = {value}"),
        Function::Add => format!("add {key} + {value}"),
        f => format!("{} {key}", f.as_str()),
    }
}
