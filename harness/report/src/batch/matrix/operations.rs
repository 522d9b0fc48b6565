//! The availability and latency of a configuration, over all of its runs.

use std::collections::BTreeMap;

use hearsay_checkers::{Case, Outcome};
use serde::{Deserialize, Serialize};

/// The phase whose reads are not part of the workload.
const FINAL_READS: &str = "final-reads";

/// The results of the workload's operations.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Operations {
    /// The number of operations that were started.
    pub started: u64,
    /// The number of operations that succeeded.
    pub ok: u64,
    /// The share of started operations that succeeded, from 0 to 1.
    pub availability: Option<f64>,
    /// The 99th percentile of the latency of successful operations, in milliseconds.
    pub p99_ms: Option<f64>,
    /// The number of successful operations by latency in microseconds, rounded to two significant
    /// digits. Percentiles cannot be added, but histograms can.
    latencies_us: BTreeMap<u64, u64>,
}

impl Operations {
    /// Counts the operations of a run, without its final reads.
    pub fn of(case: &Case) -> Operations {
        let end = case.phases.iter().find(|phase| phase.name == FINAL_READS).map_or(u64::MAX, |phase| phase.from);
        let mut operations = Operations::default();
        let mut count = |invoked: u64, completed: Option<u64>, outcome: Outcome| {
            if invoked < end {
                operations.count(completed.filter(|_| outcome == Outcome::Ok).map(|at| at.saturating_sub(invoked)));
            }
        };
        // Workloads other than registers have only a recording.
        let recording = case.recording.as_ref().filter(|_| case.history.operations.is_empty());
        match recording.and_then(|recording| recording.operations().ok()) {
            Some(recorded) => recorded.all.iter().for_each(|operation| {
                let completed = operation.completion.and_then(|record| record.time);
                count(operation.invoked_at().unwrap_or(0), completed, operation.outcome);
            }),
            None => case.history.operations.iter().for_each(|it| count(it.invoked, it.completed, it.outcome)),
        }
        operations.summarize();
        operations
    }

    /// Counts one operation. It has a latency, in nanoseconds, if it succeeded.
    pub(super) fn count(&mut self, latency_ns: Option<u64>) {
        self.started += 1;
        if let Some(latency_us) = latency_ns.map(|latency_ns| latency_ns / 1_000) {
            let unit = 10_u64.pow(latency_us.max(10).ilog10() - 1);
            self.ok += 1;
            *self.latencies_us.entry((latency_us + unit / 2) / unit * unit).or_default() += 1;
        }
    }

    pub(super) fn add(&mut self, other: &Operations) {
        self.started += other.started;
        self.ok += other.ok;
        for (latency_us, count) in &other.latencies_us {
            *self.latencies_us.entry(*latency_us).or_default() += count;
        }
        self.summarize();
    }

    /// Derives `availability` and `p99_ms` from the counts.
    fn summarize(&mut self) {
        self.availability = (self.started > 0).then(|| self.ok as f64 / self.started as f64);
        let (rank, mut seen) = (self.ok - self.ok / 100, 0);
        let percentile = self.latencies_us.iter().find(|(_, count)| {
            seen += **count;
            seen >= rank
        });
        self.p99_ms = percentile.map(|(latency_us, _)| *latency_us as f64 / 1e3);
    }
}
