//! The state of the nodes that a fault which is never healed has affected. The probes share it with the nemesis.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;

use crate::schedule::Loss;

/// The state of the nodes that a fault has affected until the end.
#[derive(Debug, Default)]
pub(crate) struct HalfConnected {
    pub(crate) loss: Loss,
    /// The number of replicas of a key, if the polls have shown it.
    pub(crate) copies: Option<usize>,
    /// The nodes that are retained whenever they serve.
    pub(crate) candidates: BTreeSet<NodeId>,
    /// The candidates that serve.
    pub(crate) serving: BTreeSet<NodeId>,
    /// The candidates that get the operations of the workload until they stop serving.
    pub(crate) used: BTreeSet<NodeId>,
    /// The time from which a write may have reached only a lost node.
    pub(crate) unreplicated_since: u64,
    /// A note about the latest change of each node.
    pub(crate) changes: BTreeMap<NodeId, String>,
}

impl HalfConnected {
    pub(crate) fn new(loss: Loss, copies: Option<usize>, unreplicated_since: u64) -> HalfConnected {
        HalfConnected { loss, copies, unreplicated_since, ..HalfConnected::default() }
    }
}
