//! Operation counts and latencies for each phase of a run.

use std::time::Duration;

use hdrhistogram::Histogram;
use hearsay_checkers::{Case, History, Operation, Outcome, Phase};
use serde::{Deserialize, Serialize};

/// Statistics of the operations that were invoked in one phase.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PhaseOperations {
    /// The name of the phase.
    pub phase: String,
    /// The number of operations that took effect.
    pub ok: u64,
    /// The number of operations that definitely did not take effect.
    pub fail: u64,
    /// The number of indeterminate operations.
    pub info: u64,
    /// The number of `ok` operations per second.
    pub ok_per_s: f64,
    /// The median latency of `ok` operations, in milliseconds.
    pub p50_ms: f64,
    /// The 99th percentile latency of `ok` operations, in milliseconds.
    pub p99_ms: f64,
}

/// The timing and outcome of an operation.
#[derive(Clone, Copy, Debug)]
struct Timed {
    invoked: u64,
    completed: Option<u64>,
    outcome: Outcome,
}

/// Applies [`operations_by_phase`] to the case's history, or to its recording if the history is
/// empty.
pub fn operations_of_case(case: &Case, phases: &[Phase]) -> Vec<PhaseOperations> {
    let recorded = case.recording.as_ref().filter(|_| case.history.operations.is_empty());
    let Some(recorded) = recorded.and_then(|recording| recording.operations().ok()) else {
        return operations_by_phase(&case.history, phases);
    };
    let timed = recorded.all.iter().map(|operation| {
        let completed = operation.completion.and_then(|record| record.time);
        Timed { invoked: operation.invoked_at().unwrap_or(0), completed, outcome: operation.outcome }
    });
    by_phase(&timed.collect::<Vec<_>>(), phases)
}

/// Counts each operation in the phase of its invocation. An operation that was invoked between two
/// phases counts toward the earlier one.
pub fn operations_by_phase(history: &History, phases: &[Phase]) -> Vec<PhaseOperations> {
    let timed = history.operations.iter().map(|operation| {
        let Operation { invoked, completed, outcome, .. } = *operation;
        Timed { invoked, completed, outcome }
    });
    by_phase(&timed.collect::<Vec<_>>(), phases)
}

fn by_phase(operations: &[Timed], phases: &[Phase]) -> Vec<PhaseOperations> {
    let count = |from: u64, until: u64, phase: &Phase| {
        let in_phase = |invoked: u64| invoked >= from && invoked < until;
        let mut latencies =
            Histogram::<u64>::new_with_bounds(1, 600_000_000, 3).expect("these bounds suit the histogram");
        let (mut ok, mut fail, mut info) = (0, 0, 0);
        // The last phase of an interrupted run also gets the operations that follow it.
        let mut ended = phase.to;
        for operation in operations.iter().filter(|operation| in_phase(operation.invoked)) {
            ended = ended.max(operation.invoked);
            match (operation.outcome, operation.completed) {
                (Outcome::Ok, Some(completed)) => {
                    ok += 1;
                    let microseconds = Duration::from_nanos(completed.saturating_sub(operation.invoked)).as_micros();
                    latencies.saturating_record(u64::try_from(microseconds).unwrap_or(u64::MAX));
                }
                (Outcome::Ok, None) => unreachable!("an ok operation has completed"),
                (Outcome::Fail, _) => fail += 1,
                (Outcome::Info, _) => info += 1,
            }
        }

        let milliseconds = |quantile: f64| latencies.value_at_quantile(quantile) as f64 / 1e3;
        let seconds = ended.saturating_sub(phase.from) as f64 / 1e9;
        PhaseOperations {
            phase: phase.name.clone(),
            ok,
            fail,
            info,
            ok_per_s: if seconds > 0.0 { ok as f64 / seconds } else { 0.0 },
            p50_ms: milliseconds(0.5),
            p99_ms: milliseconds(0.99),
        }
    };

    let mut counted = Vec::with_capacity(phases.len());
    for (at, phase) in phases.iter().enumerate() {
        let from = if at == 0 { 0 } else { phase.from };
        let until = phases.get(at + 1).map_or(u64::MAX, |next| next.from);
        counted.push(count(from, until, phase));
    }
    counted
}
