//! Changes of the ring in the simulated world: spare nodes that start as joining, members that leave for good and then end by themselves,
//! as the real node does.

use hearsay_core::{NodeId, Replica};

use super::links::Connections;
use super::node::Node;
use super::noise::Noise;
use super::prefetch::CacheAligned;
use super::world::{World, place};

impl World {
    /// The same with nodes behind the members that are none at the start.
    pub(super) fn with_spares(mut self, spares: u16) -> World {
        for _ in 0..spares {
            let id = u64::try_from(self.nodes.len()).expect("few nodes") + 1;
            self.nodes.push(CacheAligned::new(Node::new(self.settings.clock, Noise::new(self.seed, "disk", &[id]))));
        }
        self.connections = Connections::new(self.nodes.len());
        self
    }

    /// A process whose node has left for good answers what it has taken, and ends.
    pub(super) fn end_if_left(&mut self, id: NodeId) {
        let node = &self.nodes[place(id)];
        if node.leaving.is_none() && node.replica.as_ref().is_some_and(Replica::has_left) {
            self.leave(id);
        }
    }
}
