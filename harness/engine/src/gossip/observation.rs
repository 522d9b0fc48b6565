//! The lines of `observations.jsonl`: the nodes' answers to polls, and the faults that were active.
//!
//! Times are in nanoseconds since the start of the run. A node is written as its number.

use std::collections::BTreeSet;
use std::io::{BufRead, ErrorKind};

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::store::{RunDirectory, StoreError, open_lines};

/// One element of a node's local state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
#[non_exhaustive]
pub enum Item {
    /// A delivered message, or the number of a node in a view.
    Number(u64),
    /// A key and one of its values. A key without a value has no item.
    Value(String, u64),
    /// A key of which the node is not a replica.
    NotStored(String),
}

/// A node's reply to a poll.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reply {
    /// The node's state, in any order.
    Items(Vec<Item>),
    /// The node did not answer, for this reason.
    Silent(String),
    /// The answer is malformed. The text describes it and the expected form.
    Invalid(String),
}

/// The effects of the active faults on the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Faults {
    /// The members that have no process.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub down: BTreeSet<NodeId>,
    /// The members that a fault is stopping, has stopped or is starting again.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub restarting: BTreeSet<NodeId>,
    /// The members that are paused.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub paused: BTreeSet<NodeId>,
    /// The nodes that have not joined the cluster yet, or have left it permanently.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub outside: BTreeSet<NodeId>,
    /// The directed pairs of nodes whose packets are dropped.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub blocked: BTreeSet<(NodeId, NodeId)>,
    /// Whether a fault with other effects is active, such as a subject's own command.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub other: bool,
}

impl Faults {
    /// Returns whether a node is a member with a process that is not paused.
    pub(crate) fn is_up(&self, node: NodeId) -> bool {
        !(self.down.contains(&node) || self.paused.contains(&node) || self.outside.contains(&node))
    }

    /// Returns the nodes whose processes are being replaced.
    pub(crate) fn stopped(&self) -> impl Iterator<Item = NodeId> {
        self.down.union(&self.restarting).copied()
    }

    /// Returns whether all members are up and connected.
    pub(crate) fn is_calm(&self) -> bool {
        self.stopped().next().is_none() && self.paused.is_empty() && self.blocked.is_empty() && !self.other
    }
}

/// A line of `observations.jsonl`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Observation {
    /// The effects of the active faults changed.
    Faults {
        /// The time of the change.
        time: u64,
        /// The effects from this time on.
        faults: Faults,
    },
    /// A node answered a poll. Only the difference from its previous answer is stored.
    Answer {
        /// The time of the answer.
        time: u64,
        /// The time at which the poll began.
        asked: u64,
        /// The node.
        node: NodeId,
        /// The new items.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        added: Vec<Item>,
        /// The items that are gone.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        removed: Vec<Item>,
    },
    /// A node did not answer a poll.
    Silent {
        /// The time at which the poll ended.
        time: u64,
        /// The node.
        node: NodeId,
        /// The error.
        reason: String,
    },
    /// A node's answer was malformed.
    Invalid {
        /// The time of the answer.
        time: u64,
        /// The node.
        node: NodeId,
        /// A description of the answer and of the expected form.
        reason: String,
    },
    /// The polls ended, because the nodes agreed or the deadline passed. A run that was interrupted
    /// has no such line.
    End {
        /// The time at which the last round of polls ended.
        time: u64,
        /// The time between the end of the workload and the start of that round.
        waited: u64,
    },
}

impl Observation {
    /// Returns the time of the observation.
    pub fn time(&self) -> u64 {
        match self {
            Observation::Faults { time, .. }
            | Observation::Answer { time, .. }
            | Observation::Silent { time, .. }
            | Observation::Invalid { time, .. }
            | Observation::End { time, .. } => *time,
        }
    }
}

/// Reads the observations of a stored run. A missing file counts as empty, and a truncated last
/// line is ignored.
///
/// # Errors
/// Returns an error if the file is unreadable or malformed.
pub fn load_observations(directory: &RunDirectory) -> Result<Vec<Observation>, StoreError> {
    let path = directory.observations();
    let unreadable = |source| StoreError::Io { action: "cannot read", path: path.clone(), source };
    let mut lines = match open_lines(&path) {
        Ok(file) => file.lines().zip(1_u64..).peekable(),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(unreadable(error)),
    };
    let mut observations = Vec::new();
    while let Some((line, number)) = lines.next() {
        match serde_json::from_str(&line.map_err(unreadable)?) {
            Ok(observation) => observations.push(observation),
            Err(error) if error.is_eof() && lines.peek().is_none() => {}
            Err(error) => return Err(StoreError::Damaged { path, reason: format!("line {number}: {error}") }),
        }
    }
    Ok(observations)
}
