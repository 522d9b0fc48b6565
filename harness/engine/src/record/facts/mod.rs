//! The typed facts of a run. An environment classifies each event once, where it occurs. Blame,
//! `explore`, `shrink` and the reports use the result, so no message has to keep its wording.
//!
//! ```text
//! exits.rs        an unexpected exit, classified from its status and its log
//!   runtimes.rs   the crash reports of language runtimes, which can decide a verdict
//!   crash_log.rs  the other lines that explain an exit, which only describe it
//! program_exits.rs, assertions.rs  the results that the user's own programs report
//! traffic.rs      the times at which those programs contacted the nodes
//! preload.rs      the keys with which the run started, and their final check
//! incidents.rs    the failures of the harness
//! recovery.rs     the limit of a recovery, and the requirements that it missed
//! pending_work.rs the hints that a subject's nodes reported
//! steps.rs        the results of the steps of a scenario
//! ```

pub(crate) mod assertions;
mod crash_log;
mod exits;
pub(crate) mod incidents;
mod markers;
mod pending_work;
pub(crate) mod preload;
mod program_exits;
mod recovery;
pub(crate) mod runtimes;
mod steps;
mod traffic;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::store::{RunDirectory, StoreError, load_json, write_json};

pub use assertions::Assertions;
pub use crash_log::CrashLog;
pub use exits::Exit;
pub use incidents::Incident;
pub use markers::{CRASH_MARKERS, FATAL_WORDS};
pub(crate) use pending_work::HINTS;
pub use pending_work::PendingWork;
pub use preload::{Defect, Findings, PreloadCheck, PreloadFacts};
pub use program_exits::{Ending, FailedTest, ProgramExit, TestResults};
pub use recovery::RecoveryFacts;
pub use steps::{StepReport, StepStatus};
pub use traffic::{DriverTraffic, Periods};

const FILE: &str = "facts.json";
/// The contents of `facts.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// The unexpected exits in the order in which they were noticed, whoever is to blame.
    pub exits: Vec<Exit>,
    /// The nodes of a subject that had started to listen, and to which Hearsay then sent a test read.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub probed: BTreeSet<NodeId>,
    /// The failures of the harness that can have harmed the nodes.
    pub incidents: Vec<Incident>,
    /// The ids of the faults that waited for an event that did not occur.
    pub unfired_triggers: BTreeSet<String>,
    /// The drivers and checks of the `command` workload, in the order in which they ended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<ProgramExit>,
    /// The assertions that the nodes and those programs reported.
    #[serde(skip_serializing_if = "Assertions::is_empty")]
    pub assertions: Assertions,
    /// The packets of the drivers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub driver_traffic: Option<DriverTraffic>,
    /// The results of the preload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preload: Option<PreloadFacts>,
    /// The results of the steps of a scenario.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepReport>,
    /// The nodes at which each injected fault aimed, by its id. A trigger or a leader can change the planned nodes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub targets: BTreeMap<String, Vec<NodeId>>,
    /// The period in which the backup of each `restore` was made, by the id of that fault.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub backups: BTreeMap<String, Range<u64>>,
    /// The conditions of the waits for a recovery.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoveryFacts>,
    /// The reports of each node of a subject with `pending_work`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub pending_work: BTreeMap<NodeId, PendingWork>,
}

impl Facts {
    pub(crate) fn recorded(run: &RunDirectory) -> Result<Option<Facts>, StoreError> {
        load_json(&run.path().join(FILE))
    }

    /// Writes the file. Even empty facts are saved, because only old runs lack the file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn save(&self, run: &RunDirectory) -> Result<(), StoreError> {
        write_json(&run.path().join(FILE), self)
    }

    /// Returns the first of the most severe exits. It decides who is to blame for all of them.
    pub fn main_exit(&self) -> Option<&Exit> {
        self.exits.iter().min_by_key(|exit| Reverse(exit.severity))
    }
}

#[cfg(test)]
mod tests;
