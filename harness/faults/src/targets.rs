//! Whom a fault hits: nodes, their clocks, or directed pairs. Plans rename and shrinking drops them, whatever the kind.

use hearsay_core::NodeId;

use super::{ClockSkew, Pair};

/// The field of a fault that names its targets: the first one in its line of the registry.
pub(super) trait Targets {
    /// None where they are pairs.
    fn nodes(&self) -> Vec<NodeId> {
        self.node_slice().to_vec()
    }

    /// The same, where they are nothing but nodes.
    fn node_slice(&self) -> &[NodeId] {
        &[]
    }

    /// Takes other nodes, or fewer.
    fn take_nodes(&mut self, _nodes: &[NodeId]) {}

    fn pairs(&self) -> &[Pair] {
        &[]
    }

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
