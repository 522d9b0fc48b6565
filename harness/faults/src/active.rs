//! What faults in force keep from being whole, all together.

use std::collections::BTreeSet;

use hearsay_core::NodeId;

use super::Endpoint;

/// Packets from the first to the second. One way: the way back is another pair.
pub type Pair = (Endpoint, Endpoint);

/// The effects of some faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActiveFaults {
    /// Directed pairs whose packets are dropped.
    pub blocked: BTreeSet<Pair>,
    /// Nodes without a process, until the fault is healed.
    pub down: BTreeSet<NodeId>,
    /// Nodes that stand still.
    pub paused: BTreeSet<NodeId>,
    /// Nodes that give no answer: those that are down or stand still, and those that are no members.
    pub absent: BTreeSet<NodeId>,
    /// Nodes whose wall clocks are off.
    pub skewed: BTreeSet<NodeId>,
}

impl ActiveFaults {
    /// Some nodes are down.
    pub(super) fn take_down<'a>(&mut self, nodes: impl IntoIterator<Item = &'a NodeId>) {
        for &node in nodes {
            self.down.insert(node);
            self.absent.insert(node);
        }
    }

    /// Some nodes stand still.
    pub(super) fn pause(&mut self, nodes: &[NodeId]) {
        self.paused.extend(nodes);
        self.absent.extend(nodes);
    }

    /// Whether packets between the two are dropped, one way or both.
    pub fn cuts(&self, a: Endpoint, b: Endpoint) -> bool {
        self.blocked.contains(&(a, b)) || self.blocked.contains(&(b, a))
    }
}
