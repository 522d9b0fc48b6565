//! Read-only access to a replica's memory, for the oracle that tests the checkers and for the schedule search.

use super::Replica;
use crate::common::types::{Key, NodeId, Version, WallTime};
use crate::ring::topology::{Phase, Topology};
use crate::storage::causal::Container;

impl Replica {
    /// Returns the stored version of `key` under `lww`.
    pub fn stored_version(&self, key: &Key) -> Option<&Version> {
        if self.storage.is_dcc() { None } else { self.storage.lww().table.get(key) }
    }

    /// Returns the newest hint for `key` under `lww`.
    pub fn hinted_version(&self, key: &Key) -> Option<&Version> {
        self.handoff.queues().newest(key, self.node.now.wall)
    }

    /// Returns the stored container of `key` under `dcc`.
    pub fn stored_container(&self, key: &Key) -> Container {
        self.causal_store().filter(|store| store.owns(key)).map(|store| store.get(key)).unwrap_or_default()
    }

    /// Returns the join of the hints for `key` under `dcc`.
    pub fn hinted_container(&self, key: &Key) -> Container {
        self.handoff.queues().joined(key).unwrap_or_default().container
    }

    /// Returns the last timestamp that this process has assigned.
    pub fn last_stamp(&self) -> WallTime {
        self.coordinator.last_stamp
    }

    /// Returns this node's view of the ring.
    pub fn topology(&self) -> &Topology {
        self.membership.topology()
    }

    /// Returns whether this node stores writes for other nodes.
    pub fn has_hints(&self) -> bool {
        self.handoff.queues().pending().next().is_some()
    }

    /// Returns whether this node is leaving, but its zone has no other node to take its place.
    pub fn must_stay(&self) -> bool {
        let topology = self.topology();
        let natural = topology.natural();
        topology.phase(self.node.identity) == Some(Phase::Leaving)
            && natural.owned_ranges(self.node.identity).len() == natural.ranges().count()
    }

    /// Returns the replicas of `key` in this node's view of the ring.
    pub fn owners(&self, key: &Key) -> &[NodeId] {
        self.membership.ring().replicas(key)
    }
}
