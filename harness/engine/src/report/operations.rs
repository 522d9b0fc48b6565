//! Operation counts and latencies for each phase of a run.

use hdrhistogram::Histogram;
use hearsay_checkers::{Outcome, Phase};
use serde::{Deserialize, Serialize};

use crate::record::Span;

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

/// Counts each operation in the phase of its invocation. An operation that was invoked between two
/// phases counts toward the earlier one.
pub(crate) fn count_by_phase(operations: &[Span<'_>], phases: &[Phase]) -> Vec<PhaseOperations> {
    let count = |(at, phase): (usize, &Phase)| {
        let from = if at == 0 { 0 } else { phase.from };
        let until = phases.get(at + 1).map_or(u64::MAX, |next| next.from);
        let in_phase = || operations.iter().filter(|span| (from..until).contains(&span.time.start));
        let mut latencies =
            Histogram::<u64>::new_with_bounds(1, 600_000_000, 3).expect("these bounds suit the histogram");
        for Span { time, .. } in in_phase().filter(|span| span.is_ok()) {
            latencies.saturating_record(time.end.saturating_sub(time.start) / 1_000);
        }

        let milliseconds = |quantile: f64| latencies.value_at_quantile(quantile) as f64 / 1e3;
        // The last phase of an interrupted run also gets the operations that follow it.
        let ended = in_phase().map(|span| span.time.start).fold(phase.to, u64::max);
        let seconds = ended.saturating_sub(phase.from) as f64 / 1e9;
        PhaseOperations {
            phase: phase.name.clone(),
            ok: latencies.len(),
            fail: in_phase().filter(|span| span.outcome == Outcome::Fail).count() as u64,
            info: in_phase().filter(|span| span.outcome == Outcome::Info).count() as u64,
            ok_per_s: if seconds > 0.0 { latencies.len() as f64 / seconds } else { 0.0 },
            p50_ms: milliseconds(0.5),
            p99_ms: milliseconds(0.99),
        }
    };
    phases.iter().enumerate().map(count).collect()
}
