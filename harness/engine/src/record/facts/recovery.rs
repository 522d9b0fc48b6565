//! The facts that the model `recovery` needs in addition to the history and the polls.

use std::collections::BTreeSet;
use std::ops::Range;

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

/// The conditions under which a run waited for its cluster. Times are in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecoveryFacts {
    /// The time that the cluster got to recover.
    pub(crate) limit: u64,
    /// The time at which the injection of the first fault began.
    pub(crate) warmup_end: Option<u64>,
    /// Whether `converge_within` applied during the workload, and no fault was allowed to erase a difference.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) follows_differences: bool,
    /// The faults that waited for the differences between the nodes.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) awaited: BTreeSet<String>,
    /// The time at which such a wait ended although a difference was left.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) gave_up_at: Option<u64>,
    /// The requirements that the probes still missed when the limit had passed after the last fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unmet: Option<String>,
    /// The nodes that a fault has made unusable until the end.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) lost: BTreeSet<NodeId>,
    /// The nodes that such a fault has cut off from some peers, and that still serve clients. They may refuse requests.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) retained: BTreeSet<NodeId>,
    /// The members that can read from a replica which is cut off from another member, and need not converge.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) neighbors_of_lost: BTreeSet<NodeId>,
    /// The lost nodes that are cut off from a member, and still answer the clients.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) lost_servers: BTreeSet<NodeId>,
    /// The period whose writes may not have reached the other nodes.
    #[serde(skip_serializing_if = "Range::is_empty")]
    pub(crate) unreplicated: Range<u64>,
}

impl super::Facts {
    /// Returns whether a fault that is never healed allows a node to refuse its clients.
    pub(crate) fn may_refuse(&self, node: NodeId) -> bool {
        self.recovery.as_ref().is_some_and(|facts| facts.lost.contains(&node) || facts.retained.contains(&node))
    }

    /// Returns the period whose writes may have been lost with their node.
    pub(crate) fn unreplicated(&self) -> Range<u64> {
        self.recovery.as_ref().map_or(0..0, |facts| facts.unreplicated.clone())
    }
}
