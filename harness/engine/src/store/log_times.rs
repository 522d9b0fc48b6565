//! The files that place the lines of a run's logs on the run's clock.
//!
//! Nodes write output before the workload begins, when the origin of the run's clock is still
//! unknown. Logs therefore have a clock of their own, and [`LogClock`] relates the two.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::case::load_json;
use super::{RunDirectory, StoreError, write_json};

/// The beginning of the line that replaces the output beyond the size limit of a log.
pub const OMISSION_NOTICE: &str = "# Hearsay omitted";
const CLOCK_FILE: &str = "clock.json";

/// The contents of `logs/clock.json`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LogClock {
    workload_began: u64,
}

impl LogClock {
    /// Stores the time of the logs' clock at which the workload began, in nanoseconds.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn save(run: &RunDirectory, workload_began: u64) -> Result<(), StoreError> {
        write_json(&run.logs().join(CLOCK_FILE), &LogClock { workload_began })
    }

    /// Returns the time that [`LogClock::save`] stored, if any.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    pub fn load(run: &RunDirectory) -> Result<Option<u64>, StoreError> {
        Ok(load_json(&run.logs().join(CLOCK_FILE))?.map(|clock: LogClock| clock.workload_began))
    }
}

/// A line of a `.times` file. It applies to the log lines that begin between its offset and the next.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Stamp {
    /// The time of capture on the logs' clock, in nanoseconds.
    pub time: u64,
    /// The offset in the log file, in bytes.
    pub offset: u64,
    /// The change of the node's process at this point, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub process: Option<ProcessEvent>,
}

impl Stamp {
    /// Creates a stamp.
    pub fn new(time: u64, offset: u64, process: Option<ProcessEvent>) -> Stamp {
        Stamp { time, offset, process }
    }
}

/// A start or an exit of a node's main process.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProcessEvent {
    /// The process is being started.
    Started,
    /// The process exited with this status, after a request or a fault.
    Exited(String),
    /// The process exited with this status although it should not have.
    ExitedUnexpectedly(String),
}

impl std::fmt::Display for ProcessEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ProcessEvent::Started => write!(f, "started"),
            ProcessEvent::Exited(status) => write!(f, "exited ({status})"),
            ProcessEvent::ExitedUnexpectedly(status) => write!(f, "exited unexpectedly ({status})"),
        }
    }
}

/// Returns the path of the file with the stamps of a log.
pub fn times_path(log: &Path) -> PathBuf {
    log.with_extension("times")
}
