//! The lines of `resources.jsonl`: the resource usage of the nodes' processes.

use std::collections::BTreeMap;

use hearsay_plan::Measure;
use serde::{Deserialize, Serialize};

use super::SECOND;
use crate::store::{RunDirectory, StoreError, load_lines};

/// The usage of all processes of a running node. A value that could not be read is `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceSample {
    /// The nanoseconds since the start of the workload. The samples of one round have the same time.
    pub time: u64,
    /// The name of the node.
    pub node: String,
    /// The ID of the main process, which changes with a restart.
    pub pid: u32,
    /// The total CPU time.
    pub cpu_ms: Option<u64>,
    /// The proportional set size without the page cache, including the part that is swapped out.
    pub memory_bytes: Option<u64>,
    /// The total length of the files on the disk.
    pub disk_bytes: Option<u64>,
    /// The number of file descriptors.
    pub open_files: Option<u64>,
    /// The total size of the packets to other nodes and to the clients.
    pub sent_bytes: Option<u64>,
}

/// The value of one resource of one process at a time.
#[derive(Clone, Copy, Debug)]
pub struct UsagePoint {
    /// The nanoseconds since the start of the workload.
    pub time: u64,
    pub(crate) pid: u32,
    /// The level, or the rate since the previous sample.
    pub value: u64,
}

/// Reads the samples of a run. A run in the simulator has none.
///
/// # Errors
/// Returns an error if the file is unreadable or malformed.
pub fn load_resources(directory: &RunDirectory) -> Result<Vec<ResourceSample>, StoreError> {
    load_lines(&directory.resources())
}

/// Returns the values of a resource for each node, in the unit of the measure.
pub fn usage(samples: &[ResourceSample], resource: Measure) -> BTreeMap<&str, Vec<UsagePoint>> {
    let mut latest: BTreeMap<&str, &ResourceSample> = BTreeMap::new();
    let mut nodes: BTreeMap<&str, Vec<UsagePoint>> = BTreeMap::new();
    for sample in samples {
        let previous = latest.insert(&sample.node, sample).filter(|previous| previous.pid == sample.pid);
        let per_second = |total: fn(&ResourceSample) -> Option<u64>| {
            let added = total(sample)?.saturating_sub(total(previous?)?);
            added.saturating_mul(SECOND).checked_div(sample.time.saturating_sub(previous?.time))
        };
        let value = match resource {
            Measure::Cpu => per_second(|it| it.cpu_ms).map(|ms| ms / 10),
            Measure::Memory => sample.memory_bytes,
            Measure::DiskSpace => sample.disk_bytes,
            Measure::OpenFiles => sample.open_files,
            Measure::Traffic => per_second(|it| it.sent_bytes),
            Measure::TimeToService | Measure::TimeToAgreement | Measure::Latency => None,
        };
        if let Some(value) = value {
            nodes.entry(&sample.node).or_default().push(UsagePoint { time: sample.time, pid: sample.pid, value });
        }
    }
    nodes
}
