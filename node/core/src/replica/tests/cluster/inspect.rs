//! Accessors for the stored data, hints, counters and status of the nodes in a test cluster.

use alloc::vec::Vec;

use super::{MS, TestCluster};
use crate::replica::tests::prelude::*;
use crate::storage::causal::{CausalContent, CausalStore, Container};
use crate::storage::disk_format;
use crate::storage::hints::content::ContainerUpdate;

impl TestCluster {
    pub(in crate::replica::tests) fn status(&mut self, node: NodeId) -> StatusReport {
        self.nodes.get_mut(&node).and_then(|state| state.replica.as_mut()).expect("the node is running").status()
    }

    pub(in crate::replica::tests) fn stored_counters(&self, node: NodeId) -> Vec<(alloc::string::String, u64)> {
        self.nodes[&node].replica.as_ref().expect("the node is running").stored_counters()
    }

    pub(in crate::replica::tests) fn counter(&mut self, node: NodeId, name: &str) -> u64 {
        *self.status(node).counters.get(name).unwrap_or_else(|| panic!("no counter {name}"))
    }

    /// Returns one of the node's own counters without building a status.
    pub(in crate::replica::tests) fn counter_now(&self, node: NodeId, name: &str) -> u64 {
        let replica = self.nodes[&node].replica.as_ref().expect("the node is running");
        let found = replica.node.counters.named().into_iter().find(|(other, _)| *other == name);
        found.unwrap_or_else(|| panic!("no counter {name}")).1
    }

    /// Returns the replicas to which the node's reads in flight have sent repairs.
    pub(in crate::replica::tests) fn repaired_by(&self, node: NodeId) -> Vec<NodeId> {
        self.nodes[&node].replica.as_ref().expect("the node is running").coordinator.repairs_sent()
    }

    pub(in crate::replica::tests) fn outdated(&self, node: NodeId) -> Option<Outdated> {
        self.nodes[&node].replica.as_ref()?.outdated()
    }

    pub(in crate::replica::tests) fn now_ms(&self) -> u64 {
        self.now / MS
    }

    pub(in crate::replica::tests) fn events(&self, node: NodeId) -> &[Event] {
        &self.nodes[&node].events
    }

    /// Returns a running node's `dcc` container for a key.
    pub(in crate::replica::tests) fn container(&self, node: NodeId, key: &Key) -> Option<Container> {
        Some(self.nodes[&node].replica.as_ref()?.causal_store()?.get(key))
    }

    /// Returns a running node's `dcc` store.
    pub(in crate::replica::tests) fn causal_store(&self, node: NodeId) -> Option<&CausalStore> {
        self.nodes[&node].replica.as_ref()?.causal_store()
    }

    /// Returns whether the node's disk has an entry for this key.
    pub(in crate::replica::tests) fn has_on_disk(&self, node: NodeId, key: &Key) -> bool {
        self.nodes[&node].disk.entries.contains_key(&disk_format::data_key(key))
    }

    /// Returns the `dcc` clock on the node's disk.
    pub(super) fn clock_on_disk(&self, node: NodeId) -> crate::storage::causal::NodeClock {
        let mut content = CausalContent::default();
        for (key, value) in self.nodes[&node].disk.entries.iter().filter(|(key, _)| matches!(key[0], b'c' | b'l')) {
            content.take(key, value).expect("valid entries");
        }
        content.whole_clock()
    }

    /// Returns a running node's `lww` version of a key.
    pub(in crate::replica::tests) fn stored(&self, node: NodeId, key: &Key) -> Option<Version> {
        self.nodes[&node].replica.as_ref()?.storage.lww().table.get(key).cloned()
    }

    pub(in crate::replica::tests) fn on_disk(&self, node: NodeId, key: &Key) -> Option<Version> {
        self.nodes[&node].disk.version(key)
    }

    /// Returns the cluster metadata on a node's disk.
    pub(in crate::replica::tests) fn metadata_on_disk(
        &self,
        node: NodeId,
    ) -> Vec<(crate::storage::metadata::map::Name, crate::storage::metadata::map::Record)> {
        let entries = self.nodes[&node].disk.entries.iter().filter(|(key, _)| key.first() == Some(&b'g'));
        let entries = entries.map(|(key, value)| (key.clone(), value.clone())).collect();
        crate::storage::recovery::decode(RecoveredState { entries }, Conflict::Lww).expect("valid entries").metadata
    }

    /// Returns the `lww` hint for `owner` on a node's disk.
    pub(in crate::replica::tests) fn hint_on_disk(&self, node: NodeId, owner: NodeId, key: &Key) -> Option<Version> {
        let store_key = crate::storage::hints::codec::hint_key(owner, key);
        let value = self.nodes[&node].disk.entries.get(&store_key)?;
        let content = crate::storage::recovery::decode(
            RecoveredState { entries: alloc::vec![(store_key, value.clone())] },
            Conflict::Lww,
        );
        content.expect("the node's own entry decodes").hints.remove(0).2.content.version().cloned()
    }

    /// Returns the `dcc` hint for `owner` on a node's disk.
    pub(in crate::replica::tests) fn dcc_hint_on_disk(
        &self,
        node: NodeId,
        owner: NodeId,
        key: &Key,
    ) -> Option<ContainerUpdate> {
        let store_key = crate::storage::hints::codec::hint_key(owner, key);
        let value = self.nodes[&node].disk.entries.get(&store_key)?;
        let content = crate::storage::recovery::decode(
            RecoveredState { entries: alloc::vec![(store_key, value.clone())] },
            Conflict::Dcc,
        );
        content.expect("the node's own entry decodes").hints.remove(0).2.content.container_update().cloned()
    }

    pub(super) fn newest_hint_on_disk(&self, node: NodeId, key: &Key) -> Option<Version> {
        self.all().into_iter().filter_map(|owner| self.hint_on_disk(node, owner, key)).max()
    }

    /// Returns the number of hints that all running nodes hold in memory.
    pub(in crate::replica::tests) fn pending(&self) -> u64 {
        let running = self.nodes.values().filter_map(|state| state.replica.as_ref());
        running.flat_map(|replica| replica.handoff.queues().pending()).map(|(_, records, _)| records).sum()
    }

    pub(in crate::replica::tests) fn replicas(&self, key: &Key) -> Vec<NodeId> {
        let config = &self.config;
        ring::Ring::new(&config.members, config.vnodes, config.replication).replicas(key).to_vec()
    }
}
