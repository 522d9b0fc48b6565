//! The watermark matrix, which holds the last reported clock of each neighbor. A row may lag behind
//! the neighbor's real clock but is never ahead of it.
//! A *clock* lists the writes that a node has seen, by their IDs (*dots*). An *actor* is one
//! incarnation of a node's store. The *dot log* retains a write until all its replicas have seen
//! it.
//!
//! The matrix is not persisted. After a restart, the node retains its dot log until the neighbors
//! have reported again.

use alloc::collections::BTreeSet;

use super::{ActorId, Dot, NodeClock};
use crate::common::types::{NodeId, NodeMap};

/// The clocks of a node's neighbors.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watermarks {
    rows: NodeMap<(ActorId, NodeClock)>,
    /// The earlier actors of neighbors, whose late messages are ignored.
    retired: BTreeSet<ActorId>,
}

impl Watermarks {
    /// Records a neighbor's clock. Returns `false` if the message came from an earlier actor of
    /// that neighbor.
    pub(crate) fn hear(&mut self, actor: ActorId, clock: &NodeClock) -> bool {
        if self.retired.contains(&actor) {
            return false;
        }
        match self.rows.get_mut(&actor.node) {
            // Messages can be reordered, so join the clock instead of replacing it.
            Some((row_actor, row)) if *row_actor == actor => row.join(clock),
            _ => {
                let former = self.rows.insert(actor.node, (actor, clock.clone()));
                self.retired.extend(former.map(|(actor, _)| actor));
            }
        }
        true
    }

    /// Forgets the reports of a neighbor that may have restarted from a backup, even of an earlier store.
    pub(super) fn forget(&mut self, node: NodeId) {
        if let Some((_, clock)) = self.rows.get_mut(&node) {
            *clock = NodeClock::default();
        }
        self.retired.retain(|actor| actor.node != node);
    }

    /// Clears all clocks after a ring change, because they referred to other keys.
    pub(crate) fn forget_clocks(&mut self) {
        for (_, (_, clock)) in &mut self.rows {
            *clock = NodeClock::default();
        }
    }

    /// Whether the neighbour is known to have accounted for the dot.
    pub(crate) fn knows(&self, node: NodeId, dot: Dot) -> bool {
        self.rows.get(&node).is_some_and(|(_, clock)| clock.contains(dot))
    }

    /// Returns the neighbor's current actor, if it has reported a clock.
    #[cfg(test)]
    pub(crate) fn actor(&self, node: NodeId) -> Option<ActorId> {
        self.rows.get(&node).map(|(actor, _)| *actor)
    }
}
