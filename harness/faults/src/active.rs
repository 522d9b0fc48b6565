//! The combined effects of the active faults.

use std::collections::BTreeSet;

use hearsay_core::NodeId;

use super::Endpoint;

/// A directed link, as (source, destination). The reverse direction is a separate pair.
pub type Pair = (Endpoint, Endpoint);

/// The combined effects of a set of faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActiveFaults {
    /// Directed pairs whose packets are dropped.
    pub blocked: BTreeSet<Pair>,
    /// Nodes that have no process until their fault is healed.
    pub down: BTreeSet<NodeId>,
    /// Nodes that are paused.
    pub paused: BTreeSet<NodeId>,
    /// Nodes that do not respond, because they are down, paused or not members.
    pub absent: BTreeSet<NodeId>,
    /// Nodes whose wall clocks are skewed.
    pub skewed: BTreeSet<NodeId>,
}

impl ActiveFaults {
    /// Marks nodes as down.
    pub(super) fn take_down<'a>(&mut self, nodes: impl IntoIterator<Item = &'a NodeId>) {
        for &node in nodes {
            self.down.insert(node);
            self.absent.insert(node);
        }
    }

    /// Marks nodes as paused.
    pub(super) fn pause(&mut self, nodes: &[NodeId]) {
        self.paused.extend(nodes);
        self.absent.extend(nodes);
    }

    /// Returns whether packets between `a` and `b` are dropped in at least one direction.
    pub fn cuts(&self, a: Endpoint, b: Endpoint) -> bool {
        self.blocked.contains(&(a, b)) || self.blocked.contains(&(b, a))
    }
}
