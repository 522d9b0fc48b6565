//! Support for ring changes: spare nodes that can join later, and members that exit after they have
//! left the ring, as real nodes do.

use hearsay_core::{NodeId, Replica};

use crate::random::noise::Noise;
use crate::world::links::Connections;
use crate::world::node::Node;
use crate::world::prefetch::CacheAligned;
use crate::world::{World, node_index};

impl World {
    /// Adds `spares` nodes that are not initial members. Their IDs follow those of the members.
    pub(crate) fn with_spares(mut self, spares: u16) -> World {
        for _ in 0..spares {
            let id = u64::try_from(self.nodes.len()).expect("the node count is in range") + 1;
            self.nodes.push(CacheAligned::new(Node::new(self.settings.clock, Noise::new(self.seed, "disk", &[id]))));
        }
        self.connections = Connections::new(self.nodes.len());
        self
    }

    /// Starts a graceful shutdown if the node has permanently left the ring.
    pub(crate) fn stop_if_retired(&mut self, id: NodeId) {
        let node = &self.nodes[node_index(id)];
        if node.leaving.is_none() && node.replica.as_ref().is_some_and(Replica::has_left) {
            self.leave(id);
        }
    }
}
