//! The two peer lists of the HyParView membership protocol. The *active view* holds a node's
//! neighbors, and the *passive view* holds candidates to replace them. The views are disjoint and
//! bounded, and never contain the node itself.

use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::common::types::NodeId;
use crate::gossip::dissemination::random;

#[derive(Debug)]
pub(super) struct Views {
    identity: NodeId,
    /// The neighbors in ascending order.
    active: Vec<NodeId>,
    passive: Vec<NodeId>,
    active_max: usize,
    passive_max: usize,
}

impl Views {
    pub(super) fn new(identity: NodeId, active_max: usize, passive_max: usize) -> Views {
        Views { identity, active: Vec::new(), passive: Vec::new(), active_max, passive_max }
    }

    pub(super) fn active(&self) -> &[NodeId] {
        &self.active
    }

    pub(super) fn passive(&self) -> &[NodeId] {
        &self.passive
    }

    pub(super) fn is_active(&self, peer: NodeId) -> bool {
        self.active.binary_search(&peer).is_ok()
    }

    /// Returns whether the active view is full.
    pub(super) fn is_full(&self) -> bool {
        self.active.len() >= self.active_max
    }

    /// Moves `peer` into the active view, which must not be full.
    pub(super) fn add_active(&mut self, peer: NodeId) {
        assert!(peer != self.identity && !self.is_full(), "the view has a free slot");
        self.remove_passive(peer);
        if let Err(index) = self.active.binary_search(&peer) {
            self.active.insert(index, peer);
        }
    }

    /// Removes a peer from the active view. Returns whether it was present.
    pub(super) fn remove_active(&mut self, peer: NodeId) -> bool {
        let index = self.active.binary_search(&peer);
        if let Ok(index) = index {
            self.active.remove(index);
        }
        index.is_ok()
    }

    /// Adds peers to the passive view. If it is full, the peers in `sent` are evicted first,
    /// because this node has just passed them on to another node. After that, random peers are
    /// evicted.
    pub(super) fn add_passive(&mut self, rng: &mut ChaCha8Rng, peers: &[NodeId], sent: &[NodeId]) {
        let mut sent = sent.to_vec();
        for &peer in peers {
            if peer == self.identity || peer.0 == 0 || self.is_active(peer) || self.passive.contains(&peer) {
                continue;
            }

            if self.passive.len() >= self.passive_max {
                let index = loop {
                    match sent.pop() {
                        Some(gone) => {
                            if let Some(index) = self.passive.iter().position(|candidate| *candidate == gone) {
                                break index;
                            }
                        }
                        None => break rng.random_range(0..self.passive.len()),
                    }
                };
                self.passive.swap_remove(index);
            }
            self.passive.push(peer);
        }
    }

    pub(super) fn remove_passive(&mut self, peer: NodeId) {
        if let Some(index) = self.passive.iter().position(|candidate| *candidate == peer) {
            self.passive.swap_remove(index);
        }
    }

    /// Returns a random active peer that is not in `excluded`.
    pub(super) fn random_active(&self, rng: &mut ChaCha8Rng, excluded: &[NodeId]) -> Option<NodeId> {
        let candidates: Vec<NodeId> = self.active.iter().copied().filter(|peer| !excluded.contains(peer)).collect();
        random::pick(rng, &candidates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::rng::sub_stream;

    #[test]
    fn shuffled_peers_are_evicted_from_the_passive_view_first() {
        let mut rng = sub_stream(&[1; 32], "views");
        let mut views = Views::new(NodeId(1), 2, 4);
        views.add_passive(&mut rng, &[NodeId(2), NodeId(3), NodeId(4), NodeId(5), NodeId(1), NodeId(2)], &[]);
        assert_eq!(views.passive(), [NodeId(2), NodeId(3), NodeId(4), NodeId(5)]);
        views.add_passive(&mut rng, &[NodeId(6), NodeId(7)], &[NodeId(3), NodeId(9), NodeId(5)]);
        let mut left = views.passive().to_vec();
        left.sort_unstable();
        assert_eq!(left, [NodeId(2), NodeId(4), NodeId(6), NodeId(7)]);
        views.add_passive(&mut rng, &[NodeId(8)], &[]);
        assert_eq!(views.passive().len(), 4);
        views.add_active(NodeId(8));
        assert!(!views.passive().contains(&NodeId(8)), "disjoint");
        views.add_passive(&mut rng, &[NodeId(8)], &[]);
        assert!(!views.passive().contains(&NodeId(8)), "disjoint");
    }
}
