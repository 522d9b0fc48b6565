//! The lines of `observations.jsonl`: the nodes' answers to polls, and the faults that were active.
//!
//! Times are in nanoseconds since the start of the run. A node is written as its number.

use std::collections::BTreeSet;

use hearsay_checkers::gossip;
use hearsay_checkers::gossip::{Item, Node, Update};
use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use super::ReplyError;
use crate::schedule::checked_nodes;
use crate::store::{RunDirectory, StoreError, load_lines};

/// A node's reply to a poll.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    /// The nodes in `outside` that have failed for good, and that no member can hear.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub lost: BTreeSet<NodeId>,
    /// The nodes in `outside` that some members still hear.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub half_connected: BTreeSet<NodeId>,
    /// The directed pairs of nodes whose packets are dropped.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub blocked: BTreeSet<(NodeId, NodeId)>,
    /// Whether a fault with other effects is active, such as a subject's own command.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub other: bool,
}

impl Faults {
    /// Converts the stored form to the input of the checkers.
    pub(crate) fn for_checkers(&self) -> gossip::Faults {
        gossip::Faults {
            down: checked_nodes(&self.down),
            restarting: checked_nodes(&self.restarting),
            paused: checked_nodes(&self.paused),
            outside: checked_nodes(&self.outside),
            blocked: self.blocked.iter().map(|(from, to)| (Node(from.0), Node(to.0))).collect(),
            lost: checked_nodes(&self.lost),
            half_connected: checked_nodes(&self.half_connected),
            other: self.other,
        }
    }
}

/// A line of `observations.jsonl`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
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
    /// The node's next answer covers only some keys.
    Scope {
        /// The time of that answer.
        time: u64,
        /// The node.
        node: NodeId,
        /// The keys that were read.
        keys: Vec<String>,
    },
    /// The nodes agreed in the first round after the deadline, and the polls continue.
    Deadline {
        /// The time at which that round ended.
        time: u64,
    },
}

impl Observation {
    /// Returns the time of the observation.
    pub fn time(&self) -> u64 {
        match self {
            Self::Faults { time, .. } | Self::Deadline { time } | Self::End { time, .. } | Self::Scope { time, .. } => {
                *time
            }
            Self::Answer { time, .. } | Self::Silent { time, .. } | Self::Invalid { time, .. } => *time,
        }
    }

    /// Converts the stored form to the input of the checkers.
    pub(crate) fn for_checkers(&self) -> Update {
        match self.clone() {
            Observation::Faults { time, faults } => Update::Faults { time, faults: faults.for_checkers() },
            Observation::Answer { time, asked, node, added, removed } => {
                Update::Answer { time, asked, node: Node(node.0), added, removed }
            }
            Observation::Silent { node, reason, .. } => Update::Silent { node: Node(node.0), reason },
            Observation::Invalid { node, reason, .. } => {
                let corrupt = ReplyError::CorruptReply.decode(&reason).map(str::to_owned);
                Update::Invalid { node: Node(node.0), reason, corrupt }
            }
            Observation::End { waited, .. } => Update::End { waited },
            Observation::Scope { node, keys, .. } => Update::Scope { node: Node(node.0), keys },
            Observation::Deadline { time } => Update::Deadline { time },
        }
    }
}

/// Reads the observations of a stored run. A missing file counts as empty, and a truncated last
/// line is ignored.
///
/// # Errors
/// Returns an error if the file is unreadable or malformed.
pub fn load_observations(directory: &RunDirectory) -> Result<Vec<Observation>, StoreError> {
    load_lines(&directory.observations())
}
