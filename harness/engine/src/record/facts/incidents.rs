//! The failures of the harness and its surroundings that an environment reports.

use std::time::Duration;

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::record::{Problem, ProblemKind};

/// An event for which the system under test is not responsible.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// A fault asked this node of a subject to shut down, and Hearsay killed it after this timeout.
    KilledAtStop(NodeId, Duration),
    /// The file system of the store had no space while the nodes ran. The text says where, and how
    /// to fix it.
    StoreFull(String),
    /// A node's program never ran, for example because `prepare` failed. The text names the node and
    /// the error.
    NotLaunched(String),
    /// A node's `sync` or `syncfs` calls may have had no effect. The text says why.
    SyncNotHonored(String),
    /// The disk of this node refused a write whose bytes were already readable.
    RefusedWriteExposed(NodeId),
    /// The disk of this node filled up without a fault, although the test did not ask for that.
    DiskFilled(NodeId),
}

/// A cause of failures for which the system under test is not responsible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Cause {
    SyncNotHonored,
    KilledAtStop,
    #[serde(rename = "refused-write-exposed")]
    DiskOverflowed,
    /// The store was full, or a node could not be launched.
    HarnessFailed,
    /// A signal or an error of the harness may have ended the run early.
    Interrupted,
    Delayed,
}

impl Cause {
    /// Returns the kind of the problems that report this cause.
    pub(crate) fn problem_kind(self) -> ProblemKind {
        match self {
            Cause::SyncNotHonored => ProblemKind::SyncNotHonored,
            Cause::HarnessFailed => ProblemKind::Harness,
            _ => ProblemKind::DidNotEnd,
        }
    }

    /// Returns whether the harness may have damaged data. That can only break a model, so it
    /// casts doubt on expected violations too, and none on a pass.
    pub(crate) fn loses_data(self) -> bool {
        matches!(self, Cause::SyncNotHonored | Cause::KilledAtStop | Cause::DiskOverflowed)
    }
}

/// The stored form of a [`Fact`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub(crate) cause: Cause,
    /// The nanoseconds from the start of the workload to the incident, if they are known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    /// The problem that reports the incident.
    pub problem: Problem,
}

impl From<Fact> for Incident {
    fn from(fact: Fact) -> Incident {
        let (cause, message) = match fact {
            Fact::KilledAtStop(node, timeout) => {
                let kill = format!("it killed {node} after {:.1} s, which may have lost data", timeout.as_secs_f64());
                let help = "raise `stop_timeout` in the subject file";
                (Cause::KilledAtStop, format!("Hearsay cut a shutdown short: {kill}; {help}"))
            }
            Fact::RefusedWriteExposed(node) => {
                let risk = "a refused write may have stayed readable in the page cache; raise the disk's `size`";
                (Cause::DiskOverflowed, format!("the disk of {node} overflowed: {risk}"))
            }
            Fact::DiskFilled(node) => (
                Cause::DiskOverflowed,
                format!("the disk of {node} filled up: it is held in memory; raise `disk.size`"),
            ),
            Fact::StoreFull(details) => (Cause::HarnessFailed, format!("the store is full: {details}")),
            Fact::NotLaunched(details) => (Cause::HarnessFailed, format!("a node could not be launched: {details}")),
            Fact::SyncNotHonored(details) => (Cause::SyncNotHonored, details),
        };
        Incident { cause, time: None, problem: Problem::new(cause.problem_kind(), message) }
    }
}

impl From<Fact> for Problem {
    fn from(fact: Fact) -> Problem {
        Incident::from(fact).problem
    }
}
