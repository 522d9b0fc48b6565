//! The operations of a history as timelines draw them: each has an interval and a label.

use std::collections::BTreeMap;

use hearsay_history::History;
use hearsay_history::event::{Function, OpIndex, Outcome, ProcessId};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::transactions::{Transaction, TransactionHistory, TransactionId, notation};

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

/// All operations of a history, in invocation order.
pub(super) struct RenderedOperations<'c> {
    pub(super) spans: Vec<Span>,
    label: Box<dyn Fn(usize) -> OperationText + 'c>,
}

/// The label of an operation.
pub(super) struct OperationText {
    pub(super) process: Process,
    pub(super) text: String,
    /// The reason why the operation failed or is indeterminate.
    pub(super) error: Option<String>,
}

impl<'c> RenderedOperations<'c> {
    /// Returns `None` if the history has no operations.
    pub(super) fn of(history: &'c History<'_>) -> Option<RenderedOperations<'c>> {
        let rendered = match history.transactions() {
            Ok(Some(transactions)) if history.has_only_transactions() => RenderedOperations::transactions(transactions),
            transactions => RenderedOperations::operations(history, transactions.ok().flatten()),
        };
        Some(rendered).filter(|rendered| !rendered.spans.is_empty())
    }

    pub(super) fn label(&self, at: usize) -> OperationText {
        (self.label)(at)
    }

    fn operations(history: &'c History<'_>, transactions: Option<&'c TransactionHistory>) -> RenderedOperations<'c> {
        let moment = |position: u32, time: Option<u64>| EventTime {
            order: time.filter(|_| history.is_run_log()).unwrap_or(position.into()),
            time,
        };
        let span = |operation: PairedOperation<'_>| Span {
            index: operation.index(),
            process: operation.client(),
            outcome: operation.outcome,
            began: moment(operation.began, operation.invoked_at()),
            ended: operation.ended.map(|position| moment(position, operation.ended_at())),
        };
        let spans = history.operations().map(span).collect();

        let all = transactions.into_iter().flat_map(TransactionHistory::iter);
        let ids: BTreeMap<OpIndex, TransactionId> = all.map(|(id, transaction)| (transaction.index, id)).collect();
        let label = move |at: usize| {
            let operation = history.operation(at as u32);
            let text = match (transactions, ids.get(&operation.index())) {
                (Some(transactions), Some(id)) => transaction_text(transactions, *id),
                _ => operation_text(&operation, history.is_run_log()),
            };
            let error = operation.completion().and_then(|event| event.error()).map(ToString::to_string);
            OperationText { process: operation.process().clone(), text, error }
        };
        RenderedOperations { spans, label: Box::new(label) }
    }

    /// Builds the view of transactions that have no events.
    fn transactions(history: &'c TransactionHistory) -> RenderedOperations<'c> {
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
        let label = move |at: usize| {
            let id = TransactionId(at as u32);
            OperationText {
                process: history.process(history.transaction(id)),
                text: transaction_text(history, id),
                error: None,
            }
        };
        RenderedOperations { spans, label: Box::new(label) }
    }
}

fn transaction_text(history: &TransactionHistory, id: TransactionId) -> String {
    let operations = history.operations(id).iter();
    operations.map(|operation| notation::operation_text(history, *operation)).collect::<Vec<_>>().join(" ")
}

fn operation_text(operation: &PairedOperation<'_>, is_run_log: bool) -> String {
    let f = operation.f();
    let value = operation.value();
    // A read that did not succeed has no result to show.
    let value = match value {
        _ if !value.is_nil() => Some(value.to_string()),
        _ if !operation.is_ok() || (is_run_log && f != Function::Read.as_str()) => None,
        _ => Some(if is_run_log { "null" } else { "nil" }.to_owned()),
    };
    let separator = if matches!(f, "read" | "write") { " = " } else { " " };
    let key = operation.key().map(|key| format!(" {key}")).unwrap_or_default();
    match value {
        Some(value) => format!("{f}{key}{separator}{value}"),
        None => format!("{f}{key}"),
    }
}
