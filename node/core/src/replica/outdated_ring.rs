//! Saves the writes that a node accepted in an outdated ring, after it had lost its disk or was restored
//! from a backup.
//!
//! A joining node compares itself with the former owners of its ranges before they drop those ranges. A node
//! that loses a range to a join in which it took no part has therefore forgotten that join, and the new owner
//! lacks the writes that it has accepted since. The node stores them as hints for the current replicas.

use alloc::vec::Vec;

use super::Replica;
use crate::common::types::Key;
use crate::planted;
use crate::ring::topology::{Phase, Topology};

impl Replica {
    /// The view must have changed from `former`, and the store must still have its records.
    pub(super) fn hand_over_moved_ranges(&mut self, former: &Topology) {
        let identity = self.node.identity;
        let topology = self.membership.topology();
        let mut members = topology.members().iter();
        if !members.any(|(node, member)| former.phase(*node) < Some(Phase::Entering) && member.phase >= Phase::Normal) {
            return;
        }
        let has_moved =
            |key: &Key| former.natural().is_replica(identity, key) && !topology.held().is_replica(identity, key);

        if let Some(store) = self.causal_store() {
            // A join also skips a node that is being replaced, but fetches its writes from the other replicas.
            let was_skipped = topology.is_being_replaced(identity) && !planted!(self.node.planted, SharedValueRenamed);
            let keys: Vec<Key> =
                store.keys_written_here(was_skipped).into_iter().filter(|key| has_moved(key)).cloned().collect();
            if !keys.is_empty() {
                self.with_coordinator(|coordinator, cx| coordinator.rewrite_by_proxy(cx, keys));
            }
        } else {
            // A hint expires before the tombstone of a later delete does.
            let moved = self.storage.lww().table.scan(None).filter(|(key, _)| has_moved(key));
            let hints = moved.map(|(key, version)| (topology.heirs(key), key.clone(), version.clone().into()));
            self.handoff.store_unconditionally(&mut self.node, hints.collect());
        }
    }
}
