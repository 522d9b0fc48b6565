//! Read-only access to a replica's memory, for the oracle that tests the checkers. Like the planted
//! bugs, it exists only in test builds.

use super::Replica;
use crate::common::types::{Key, NodeId, Version, WallTime};
use crate::storage::causal::Container;

#[doc(hidden)]
impl Replica {
    /// Returns the stored version of `key` under `lww`.
    pub fn stored_version(&self, key: &Key) -> Option<&Version> {
        if self.storage.is_dcc() { None } else { self.storage.lww().table.get(key) }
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

    /// Returns the replicas of `key` in this node's view of the ring.
    pub fn owners(&self, key: &Key) -> &[NodeId] {
        self.membership.ring().replicas(key)
    }
}
