//! Summarizes the delays of a run on an overloaded machine. The rule `delay` decides which failures
//! they explain.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::store::RunDirectory;

/// The beginning of the note in the report of an overloaded run.
pub(crate) const NOTE_PREFIX: &str = "the machine was overloaded";

/// The evidence that the machine was overloaded during a run. It is stored as `overload.json`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overload {
    /// The duration of the run, in milliseconds.
    pub duration_ms: u64,
    /// The time during which some thread of the run mostly waited for a CPU, in milliseconds.
    pub starved_ms: u64,
    /// The longest time for which Hearsay itself did not run, in milliseconds.
    pub longest_stall_ms: u64,
    /// Whether the nodes had too little CPU time to catch up before the last final read.
    pub final_wait_starved: bool,
}

impl Overload {
    /// Returns the path of the file in a run's directory.
    pub fn path(run: &RunDirectory) -> PathBuf {
        run.path().join("overload.json")
    }

    /// Returns the note for the report.
    pub fn note(&self) -> String {
        let [starved, duration, stall] =
            [self.starved_ms, self.duration_ms, self.longest_stall_ms].map(|ms| ms as f64 / 1e3);
        format!(
            "{NOTE_PREFIX}: processes mostly waited for a CPU during {starved:.0} of {duration:.0} s, and the longest \
             stall lasted {stall:.1} s. Latencies are inflated, and deadlines were extended by the lost time. Lower \
             --jobs, or use a less busy machine"
        )
    }
}
