//! Uniform access to a fault's targets, which are nodes, clocks or directed pairs. Planning and
//! shrinking use it to replace or drop targets of any kind of fault.

use hearsay_core::NodeId;

use super::{ClockSkew, Pair};

/// The field that holds a fault's targets. It is the first field in the fault's registry entry.
pub(super) trait Targets {
    /// Returns the target nodes, or none if the targets are pairs.
    fn nodes(&self) -> Vec<NodeId> {
        self.node_slice().to_vec()
    }

    /// Returns the targets if they are plain nodes, and otherwise an empty slice.
    fn node_slice(&self) -> &[NodeId] {
        &[]
    }

    /// Replaces the targets with different or fewer nodes.
    fn take_nodes(&mut self, _nodes: &[NodeId]) {}

    /// Returns the targets if they are directed (source, destination) pairs, and otherwise an empty
    /// slice.
    fn pairs(&self) -> &[Pair] {
        &[]
    }

    /// Returns the same pairs as `pairs`, for modification.
    fn pairs_mut(&mut self) -> &mut [Pair] {
        &mut []
    }
}

impl Targets for NodeId {
    fn node_slice(&self) -> &[NodeId] {
        std::slice::from_ref(self)
    }

    fn take_nodes(&mut self, nodes: &[NodeId]) {
        *self = nodes.first().copied().unwrap_or(*self);
    }
}

impl Targets for Vec<NodeId> {
    fn node_slice(&self) -> &[NodeId] {
        self
    }

    fn take_nodes(&mut self, nodes: &[NodeId]) {
        *self = nodes.to_vec();
    }
}

impl Targets for Vec<ClockSkew> {
    fn nodes(&self) -> Vec<NodeId> {
        self.iter().map(|clock| clock.node).collect()
    }

    fn take_nodes(&mut self, nodes: &[NodeId]) {
        self.truncate(nodes.len());
        for (clock, node) in self.iter_mut().zip(nodes) {
            clock.node = *node;
        }
    }
}

impl Targets for Vec<Pair> {
    fn pairs(&self) -> &[Pair] {
        self
    }

    fn pairs_mut(&mut self) -> &mut [Pair] {
        self
    }
}
