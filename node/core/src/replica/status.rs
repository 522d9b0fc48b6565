//! Status reports for operators and the harness. No protocol depends on them.
//!
//! `lww` is the conflict policy in which the last write wins. `dcc` (dotted causal containers) is
//! the conflict policy that retains concurrent values.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::Replica;
use crate::api::status::StatusReport;
use crate::common::coverage::CoverageCounts;
use crate::common::types::Now;
use crate::config::Reconciliation;
use crate::ring::RangeId;
use crate::storage::causal::CausalStore;

impl Replica {
    /// Returns how often this process has hit each coverage probe.
    pub fn marks(&self) -> CoverageCounts {
        let mut marks = self.node.counters.marks.clone();
        marks.add(&self.repair.counters().marks);
        marks
    }

    /// Returns counters about the stored data, for drivers to add to a status.
    ///
    /// The `balance_NN` counters let a client that queries all nodes estimate how many keys differ
    /// between replicas. They hold one byte per group of keys. The last replica of a range cancels
    /// out the others, so each byte sums to 0 over all nodes while the group's replicas agree.
    pub fn stored_counters(&self) -> Vec<(String, u64)> {
        let weight = |range: RangeId| {
            let replicas = self.membership.ring().range_replicas(range).unwrap_or_default();
            match replicas.iter().position(|replica| *replica == self.node.identity) {
                None => 0,
                Some(index) if index + 1 == replicas.len() => 0_u8.wrapping_sub(index as u8),
                Some(_) => 1,
            }
        };

        let mut counters = Vec::new();
        let bytes = match self.causal_store() {
            None => self.storage.lww().table.weighted_digests(weight),
            Some(store) => {
                let table = store.table_ref();
                let siblings = table.keys_with_siblings();
                counters.push(("causal_keys_with_siblings".into(), siblings as u64));
                table.weighted_digests(weight)
            }
        };

        let (groups, _) = bytes.as_chunks::<8>();
        let balance = |(number, bytes): (usize, &[u8; 8])| (format!("balance_{number:02}"), u64::from_be_bytes(*bytes));
        counters.extend(groups.iter().enumerate().map(balance));
        counters
    }

    /// Returns the full status. Computing the state digest scans the entire store.
    pub(super) fn status(&mut self) -> StatusReport {
        let merkle_roots = if self.storage.is_dcc() {
            self.storage.causal_mut().table().merkle_roots()
        } else {
            self.storage.lww_mut().table.merkle_roots()
        };
        StatusReport { merkle_roots, ..self.sampled_status(self.node.now) }
    }

    /// Returns the status without the Merkle roots, which are only computed on request.
    pub fn sampled_status(&mut self, now: Now) -> StatusReport {
        let state_digest = match self.causal_store() {
            None => self.storage.lww().table.state_digest(),
            Some(store) => store.table_ref().state_digest(),
        };
        self.status_with(now, state_digest)
    }

    /// Works like [`Replica::sampled_status`], but does not scan a large store. The digest of such a store is
    /// comparable only with that of another quick status.
    pub fn quick_status(&mut self, now: Now) -> StatusReport {
        let state_digest = match self.causal_store() {
            None => self.storage.lww().table.quick_digest(),
            Some(store) => store.table_ref().quick_digest(),
        };
        self.status_with(now, state_digest)
    }

    fn status_with(&mut self, now: Now, state_digest: [u8; 32]) -> StatusReport {
        self.node.now = now;
        let named = self.node.counters.named().into_iter().chain(self.repair.counters().named());
        let mut counters: BTreeMap<String, u64> = named.map(|(name, count)| (name.into(), count)).collect();
        // Most clusters never have a wrong clock.
        counters.retain(|name, count| *count > 0 || !matches!(name.as_str(), "writes_reordered" | "writes_misordered"));
        counters.extend(self.marks().hits().map(|(probe, count)| (format!("mark_{}", probe.name()), count)));
        if self.node.config.reconciliation == Reconciliation::Rateless {
            counters.extend(self.repair.rateless_counters().named().map(|(name, count)| (name.into(), count)));
        }
        if let Some(swim) = self.membership.swim_counters() {
            counters.extend(swim.named().map(|(name, count)| (name.into(), count)));
        }
        counters.insert("requests_in_work".into(), self.coordinator.in_flight() as u64);

        let keys = match self.causal_store() {
            None => self.storage.lww().table.len(),
            Some(store) => {
                counters.extend(store.counters().by_name().map(|(name, count)| (name.into(), count)));
                counters.insert("causal_dots_logged".into(), store.log().len() as u64);
                counters.insert("causal_bare_containers".into(), store.bare_len() as u64);
                counters.insert("causal_clock_entries".into(), store.clock().actors().count() as u64);
                counters.insert("causal_clock_words".into(), store.clock().words() as u64);
                counters.extend(store.keepers().iter().map(|member| (format!("causal_awaits_{member}"), 1)));
                store.table_ref().len()
            }
        };

        if let Some(layer) = self.gossip.dissemination() {
            counters.extend(layer.counters().named().map(|(name, count)| (format!("dissemination_{name}"), count)));
            counters.insert("dissemination_neighbours".into(), layer.peers().len() as u64);
            counters.insert("dissemination_passive".into(), layer.passive_view().len() as u64);
            counters.insert("dissemination_entries".into(), layer.state_size() as u64);
            counters.insert("dissemination_flaws".into(), u64::from(layer.flaw().is_some()));
            if layer.near_trades() > 0 {
                counters.insert("dissemination_near_trades".into(), layer.near_trades());
            }
        }

        if let Some(plane) = self.gossip.metadata_plane() {
            counters.extend(plane.counters().by_name().map(|(name, count)| (format!("metadata_{name}"), count)));
            counters.insert("metadata_members".into(), plane.map().members().count() as u64);
            counters.insert("metadata_options".into(), plane.map().options_len() as u64);
            counters.insert("metadata_root".into(), plane.map().root());
        }

        let mut records = 0;
        let mut bytes = 0;
        for (owner, queued, queued_bytes) in self.handoff.queues().pending() {
            counters.insert(format!("hints_pending_{owner}"), queued);
            records += queued;
            bytes += queued_bytes;
        }
        counters.extend(self.membership.awaited_members().map(|member| (format!("ring_awaits_{member}"), 1)));
        for (replica, (records, bytes)) in self.coordinator.repair_traffic() {
            counters.insert(format!("read_repairs_to_{replica}"), *records);
            counters.insert(format!("read_repair_bytes_to_{replica}"), *bytes);
        }
        counters.extend([("hints_pending".into(), records), ("hints_pending_bytes".into(), bytes)]);

        let overlay = self.gossip.overlay_report(&self.node, 1).filter(|report| !report.is_full).map(Box::new);
        let topology = self.membership.topology();
        let zones = topology.zones();
        let zone = (!zones.is_empty()).then(|| zones.name(topology.zone_of(self.node.identity)).into());
        StatusReport { zone, keys: keys as u64, state_digest, counters, overlay, ..self.brief_status() }
    }

    /// Returns the status with empty storage, counter and overlay fields.
    pub fn brief_status(&self) -> StatusReport {
        let node = self.node.identity;
        let incarnation = self.node.incarnation;
        let wall = self.node.now.wall;
        let ready = self.membership.is_ready();
        let mut catching_up_from = Vec::from_iter(self.membership.catching_up_from().iter().copied());
        if catching_up_from.is_empty() {
            catching_up_from.extend(self.repair.awaited_for_copies());
        }
        let peers = self.membership.reported_peer_statuses();
        let (keys, state_digest, merkle_roots, counters, overlay) = Default::default();
        StatusReport {
            node,
            zone: None,
            incarnation,
            wall,
            ready,
            catching_up_from,
            peers,
            keys,
            state_digest,
            merkle_roots,
            counters,
            overlay,
        }
    }

    /// Returns the `dcc` store, or `None` under `lww`.
    pub(super) fn causal_store(&self) -> Option<&CausalStore> {
        self.storage.is_dcc().then(|| self.storage.causal())
    }
}
