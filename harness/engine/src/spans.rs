//! Lists the times and outcomes of a run's operations, whichever form its history has.

use std::ops::Range;

use hearsay_checkers::record::Process;
use hearsay_checkers::{Case, OpIndex, Outcome, ProcessId};

/// One operation.
pub(crate) struct Span<'a> {
    pub(crate) index: OpIndex,
    /// The function. A transaction that only reads is a `read`.
    pub(crate) f: &'a str,
    /// The time from the invocation to the completion. It is empty if there is no completion.
    pub(crate) time: Range<u64>,
    pub(crate) node: Option<&'a str>,
    /// The process of a client.
    pub(crate) process: Option<ProcessId>,
    pub(crate) is_ok: bool,
}

/// Returns the operations of a case.
pub(crate) fn spans(case: &Case) -> Vec<Span<'_>> {
    let registers = case.history.operations.iter().map(|operation| Span {
        index: operation.index,
        f: operation.f.as_str(),
        time: operation.invoked..operation.completed.unwrap_or(operation.invoked),
        node: operation.node.as_deref(),
        process: Some(operation.process),
        is_ok: operation.outcome == Outcome::Ok,
    });

    let recording = case.recording.as_ref().filter(|_| case.history.operations.is_empty());
    let recorded = recording.and_then(|recording| recording.operations().ok()).unwrap_or_default().all;
    let recorded = recorded.into_iter().map(|operation| {
        let steps = operation.argument().items().filter(|_| operation.f() == "txn");
        let only_reads = steps
            .is_some_and(|steps| steps.iter().filter_map(|step| step.items()?.first()?.as_name()).all(|f| f == "r"));
        let invoked = operation.invoked_at().unwrap_or(0);
        Span {
            index: operation.index(),
            f: if only_reads { "read" } else { operation.f() },
            time: invoked..operation.completion.and_then(|record| record.time).unwrap_or(invoked),
            node: operation.invocation.node.as_deref(),
            process: if let Process::Client(number) = operation.process() { Some(ProcessId(*number)) } else { None },
            is_ok: operation.is_ok(),
        }
    });
    registers.chain(recorded).collect()
}
