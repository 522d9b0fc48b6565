//! Tracks the peers whose shared data has changed since the last session with them.
//!
//! The round robin visits one peer per interval, and a node in a large cluster has dozens of peers. Two
//! replicas that were equal can differ only if one of them has changed. If each node also visits the
//! peers of its changed ranges, every difference is therefore found within one interval, and an idle
//! cluster sends no additional messages.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::common::hash::first_bytes;
use crate::common::types::{NodeId, NodeMap};
use crate::ring::RangeId;
use crate::storage::table::{Record, Table};

/// With at most this many peers, the round robin alone is used.
pub(super) const ROUND_ROBIN_PEERS_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct ChangedPeers {
    /// The digest of the shared ranges at the start of the latest session with each peer. A session
    /// that does not end with equal ranges loses its entry.
    compared: NodeMap<u64>,
    /// The peers that wait for a session.
    queue: VecDeque<NodeId>,
}

impl ChangedPeers {
    /// Queues the peers whose shared ranges have changed.
    pub(super) fn refresh(&mut self, shared: &NodeMap<Vec<RangeId>>, table: &mut Table<impl Record>) {
        for (peer, ranges) in shared.iter() {
            if self.compared.get(peer) != Some(&digest(ranges, table)) && !self.queue.contains(peer) {
                self.queue.push_back(*peer);
            }
        }
    }

    /// Removes the peer that has waited longest. The next refresh queues it again unless a session starts.
    pub(super) fn pop(&mut self) -> Option<NodeId> {
        self.queue.pop_front()
    }

    /// Records that this node starts a session, or that the peer's session has found all ranges equal.
    pub(super) fn on_compared(&mut self, peer: NodeId, ranges: &[RangeId], table: &mut Table<impl Record>) {
        self.compared.insert(peer, digest(ranges, table));
        self.queue.retain(|queued| *queued != peer);
    }

    pub(super) fn on_session_failed(&mut self, peer: NodeId) {
        self.compared.remove(&peer);
    }

    /// Forgets the nodes that share no range anymore.
    pub(super) fn on_ring(&mut self, shared: &NodeMap<Vec<RangeId>>) {
        self.compared.retain(|peer, _| shared.contains_key(peer));
        self.queue.retain(|peer| shared.contains_key(peer));
    }
}

/// Combines the Merkle roots of the ranges. A collision only leaves a difference to the round robin.
fn digest(ranges: &[RangeId], table: &mut Table<impl Record>) -> u64 {
    ranges.iter().fold(0, |sum, range| {
        let root = table.node_hash(*range, 0, 0).map_or(0, |hash| u64::from_be_bytes(first_bytes(&hash)));
        sum.wrapping_add(root ^ range.0)
    })
}
