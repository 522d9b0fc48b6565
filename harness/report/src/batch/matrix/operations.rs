//! The availability and latency of a configuration, over all of its runs.

use std::collections::BTreeMap;

use hearsay_checkers::{Case, Outcome};
use hearsay_engine::PreventedOperations;
use serde::{Deserialize, Serialize};

/// The phase whose reads are not part of the workload.
const FINAL_READS: &str = "final-reads";

/// The results of the workload's operations.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Operations {
    /// The number of operations that were started.
    pub started: u64,
    /// The number of operations that succeeded.
    pub ok: u64,
    /// The share of the started and the prevented operations that succeeded, from 0 to 1.
    pub availability: Option<f64>,
    /// The number of operations that were started while a fault was active.
    #[serde(default)]
    started_in_faults: u64,
    /// The number of those operations that succeeded.
    #[serde(default)]
    ok_in_faults: u64,
    /// The operations that an outage prevented.
    #[serde(default)]
    prevented: PreventedOperations,
    /// The share of the operations during faults that succeeded, from 0 to 1.
    pub(super) availability_in_faults: Option<f64>,
    /// The median latency of successful operations, in milliseconds.
    pub(super) p50_ms: Option<f64>,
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
                let succeeded = if outcome == Outcome::Ok { completed } else { None };
                operations.count(succeeded.map(|at| at.saturating_sub(invoked)));
                if case.faults.iter().any(|fault| (fault.from..fault.to).contains(&invoked)) {
                    operations.started_in_faults += 1;
                    operations.ok_in_faults += u64::from(outcome == Outcome::Ok);
                }
            }
        };
        // Workloads other than registers have only a recording.
        let recording = if case.history.operations.is_empty() { case.recording.as_ref() } else { None };
        match recording.and_then(|recording| recording.operations().ok()) {
            Some(recorded) => {
                for operation in &recorded.all {
                    let completed = operation.completion.and_then(|record| record.time);
                    count(operation.invoked_at().unwrap_or(0), completed, operation.outcome);
                }
            }
            None => {
                for it in &case.history.operations {
                    count(it.invoked, it.completed, it.outcome);
                }
            }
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

    /// Counts operations that failed without being started.
    pub(super) fn add_prevented(&mut self, prevented: PreventedOperations) {
        self.prevented.total += prevented.total;
        self.prevented.in_faults += prevented.in_faults;
        self.summarize();
    }

    pub(super) fn add(&mut self, other: &Operations) {
        self.started += other.started;
        self.ok += other.ok;
        self.started_in_faults += other.started_in_faults;
        self.ok_in_faults += other.ok_in_faults;
        for (latency_us, count) in &other.latencies_us {
            *self.latencies_us.entry(*latency_us).or_default() += count;
        }
        self.add_prevented(other.prevented);
    }

    /// Derives the shares and the percentiles from the counts.
    fn summarize(&mut self) {
        let share = |ok: u64, started: u64| (started > 0).then(|| ok as f64 / started as f64);
        self.availability = share(self.ok, self.started + self.prevented.total);
        self.availability_in_faults = share(self.ok_in_faults, self.started_in_faults + self.prevented.in_faults);
        self.p50_ms = self.latency_ms(50);
        self.p99_ms = self.latency_ms(99);
    }

    fn latency_ms(&self, percentile: u64) -> Option<f64> {
        let rank = (self.ok * percentile).div_ceil(100);
        let mut seen = 0;
        let percentile = self.latencies_us.iter().find(|(_, count)| {
            seen += **count;
            seen >= rank
        });
        percentile.map(|(latency_us, _)| *latency_us as f64 / 1e3)
    }
}
