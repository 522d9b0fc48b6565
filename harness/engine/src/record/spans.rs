//! Lists the operations of a run in one form, whichever form its history has.

use std::ops::Range;

use hearsay_checkers::record::{Datum, Process, RecordedOperation};
use hearsay_checkers::{Case, OpIndex, Operation, Outcome, ProcessId};
use hearsay_plan::Plan;
use hearsay_workloads::WorkloadSpec;

use super::reply_error::ReplyError;
use crate::schedule::final_reads::PHASE;

/// The operations of the built-in workloads that change no data.
const READ_ONLY: [&str; 8] = ["read", "scan", "poll", "assign", "revision", "watch", "final-watch", "leader"];

/// One operation.
pub(crate) struct Span<'a> {
    pub(crate) index: OpIndex,
    pub(crate) f: &'a str,
    /// The key, or the first key of a transaction.
    pub(crate) key: Option<&'a str>,
    /// The time from the invocation to the completion. It is empty if there is no completion.
    pub(crate) time: Range<u64>,
    pub(crate) node: Option<&'a str>,
    /// The process of a client.
    pub(crate) process: Option<ProcessId>,
    pub(crate) outcome: Outcome,
    pub(crate) error: Option<&'a str>,
    /// The kind and the detail of the error, if verdicts depend on that kind.
    pub(crate) reply_error: Option<(ReplyError, &'a str)>,
    /// The steps, if the operation is a transaction.
    pub(crate) steps: &'a [Datum],
}

impl<'a> Span<'a> {
    pub(crate) fn of_register(operation: &'a Operation) -> Span<'a> {
        Span {
            index: operation.index,
            f: operation.f.as_str(),
            key: Some(&operation.key),
            time: operation.invoked..operation.completed.unwrap_or(operation.invoked),
            node: operation.node.as_deref(),
            process: Some(operation.process),
            outcome: operation.outcome,
            error: operation.error.as_deref(),
            reply_error: operation.error.as_deref().and_then(ReplyError::parse),
            steps: &[],
        }
    }

    fn of_records(operation: RecordedOperation<'a>) -> Span<'a> {
        let steps = if operation.f() == "txn" { operation.argument().items().unwrap_or_default() } else { &[] };
        let invoked = operation.invoked_at().unwrap_or(0);
        let error = operation.completion.and_then(|record| record.error.as_ref()?.as_name());
        Span {
            index: operation.index(),
            f: operation.f(),
            key: operation.key().or_else(|| steps.first()?.items()?.get(1)).and_then(Datum::as_name),
            time: invoked..operation.completion.and_then(|record| record.time).unwrap_or(invoked),
            node: operation.invocation.node.as_deref(),
            process: if let Process::Client(number) = operation.process() { Some(ProcessId(*number)) } else { None },
            outcome: operation.outcome,
            error,
            reply_error: error.and_then(ReplyError::parse),
            steps,
        }
    }

    /// Returns the detail of the error if it has this kind.
    pub(crate) fn error_of(&self, kind: ReplyError) -> Option<&'a str> {
        self.reply_error.filter(|(found, _)| *found == kind).map(|(_, detail)| detail)
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    /// Returns the function of a transaction's first step that writes.
    pub(crate) fn first_write(&self) -> Option<&'a str> {
        self.steps.iter().filter_map(|step| step.items()?.first()?.as_name()).find(|f| *f != "r")
    }

    /// Returns the function. A transaction that only reads is a `read`.
    pub(crate) fn kind(&self) -> &'a str {
        if !self.steps.is_empty() && self.first_write().is_none() { "read" } else { self.f }
    }
}

/// Returns whether an operation may change data.
pub(crate) fn is_write(plan: &Plan, span: &Span<'_>) -> bool {
    match &plan.workload {
        WorkloadSpec::Command(_) => span.kind() != "get" && !READ_ONLY.contains(&span.kind()),
        WorkloadSpec::Custom(custom) => custom.operation(span.kind()).is_some_and(|operation| !operation.read_only),
        _ => !READ_ONLY.contains(&span.kind()),
    }
}

/// Returns the operations of a case in the order of their invocations.
pub(crate) fn spans(case: &Case) -> Vec<Span<'_>> {
    let recording = if case.history.operations.is_empty() { case.recording.as_ref() } else { None };
    let recorded = recording.and_then(|recording| recording.operations().ok()).unwrap_or_default().all;
    case.history.operations.iter().map(Span::of_register).chain(recorded.into_iter().map(Span::of_records)).collect()
}

/// Returns the start of the final reads, if they ran to completion.
pub(crate) fn final_reads_from(case: &Case) -> Option<u64> {
    case.phases.iter().find(|phase| phase.name == PHASE).map(|phase| phase.from)
}

/// Returns the end of the workload.
pub(crate) fn load_end(case: &Case) -> u64 {
    case.phases.iter().filter(|phase| phase.name != PHASE).map(|phase| phase.to).max().unwrap_or(0)
}
