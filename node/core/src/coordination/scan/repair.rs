//! Read repair for scans. Once a page is complete, each replica receives its missing entries in one
//! message.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::entry_bytes;
use crate::api::peer::OperationId;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, NodeMap};
use crate::config::ReadRepair;
use crate::coordination::Coordinator;
use crate::coordination::context::Context;
use crate::coordination::policy::{DataMessage, Policy, send_data};
use crate::coordination::zone_quorum::ZoneQuorum;

/// A key on which replicas differ.
#[derive(Debug)]
pub(in crate::coordination) struct StaleKey<P> {
    /// The result of merging all replicas' answers for the key.
    pub(in crate::coordination) joined: P,
    /// The replicas that have the joined value.
    pub(in crate::coordination) holders: BTreeSet<NodeId>,
    /// The replicas that lack it.
    pub(in crate::coordination) nodes: Vec<NodeId>,
}

/// The repairs of a scan that are in flight.
#[derive(Debug)]
pub(in crate::coordination) struct ScanRepair<P: Policy> {
    /// The number of replicas that must hold each key.
    needed: usize,
    zones: ZoneQuorum,
    /// The unacknowledged repairs, by replica.
    sent: NodeMap<Vec<(Key, P::Update)>>,
    /// The keys that too few replicas hold, each with its holders.
    missing: BTreeMap<Key, BTreeSet<NodeId>>,
}

impl<P: Policy> ScanRepair<P> {
    /// Records the holders of a key, unless they already meet the level.
    fn await_quorum(&mut self, key: Key, holders: BTreeSet<NodeId>) {
        if holders.len() < self.needed || !self.zones.is_met(holders.iter().copied()) {
            self.missing.insert(key, holders);
        }
    }

    pub(in crate::coordination) fn timeout_message(&self) -> String {
        format!(
            "the replicas disagreed and of {} keys fewer than {} replicas came to hold the newest version",
            self.missing.len(),
            self.needed
        )
    }
}

impl Coordinator {
    /// Repairs the replicas of a complete page, according to the `read_repair` setting.
    pub(in crate::coordination) fn repair_scan<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        let stale_keys = core::mem::take(&mut scan.stale_keys);
        let needed = scan.pages.needed();
        if stale_keys.is_empty() || cx.node.config.read_repair == ReadRepair::None {
            return self.answer_scan::<P>(cx, id);
        }

        let mut repair = ScanRepair::<P> {
            needed,
            zones: ZoneQuorum::of(cx, scan.level),
            sent: NodeMap::new(),
            missing: BTreeMap::new(),
        };
        for (key, StaleKey { joined, mut holders, nodes }) in stale_keys {
            let bytes = entry_bytes(&key, &joined) as u64;
            let update = joined.into_update();
            for node in nodes {
                cx.node.counters.scan_repairs_sent += 1;
                cx.node.counters.read_repair_bytes += bytes;
                if node == cx.node.identity {
                    P::apply(cx, key.clone(), update.clone());
                    holders.insert(node);
                } else {
                    repair.sent.entry(node).or_default().push((key.clone(), update.clone()));
                }
            }
            repair.await_quorum(key, holders);
        }

        for (node, entries) in &repair.sent {
            send_data::<P>(cx, *node, id, DataMessage::Merge(entries.clone()));
        }

        if repair.missing.is_empty() || cx.node.config.read_repair == ReadRepair::Async {
            return self.answer_scan::<P>(cx, id);
        }
        cx.node.counters.read_repairs_blocking += 1;
        self.scan_in_flight::<P>(id).expect("looked up above").repair = Some(repair);
    }

    /// Resends the repairs that were not acknowledged.
    pub(in crate::coordination) fn resend_scan_repairs<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let repair = self.scan_in_flight::<P>(id).and_then(|scan| scan.repair.as_ref());
        for (node, entries) in repair.map(|repair| repair.sent.clone()).unwrap_or_default() {
            if cx.is_usable(node) {
                send_data::<P>(cx, node, id, DataMessage::Merge(entries));
            }
        }
    }

    /// Handles the acknowledgement of a batch of hints or scan repairs.
    pub(in crate::coordination) fn on_merge_ack<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        id: OperationId,
        rejected: &[u32],
    ) {
        if cx.handoff.on_acknowledged(cx.node, from, id, rejected) {
            return self.proxy_actors.retire_for(from);
        }

        let Some(scan) = self.scan_in_flight::<P>(id) else {
            return cx.node.counters.note_late(CoverageProbe::AckLate);
        };
        let repaired = scan.repair.as_mut().and_then(|repair| Some((repair.sent.remove(&from)?, repair)));
        let Some((entries, repair)) = repaired else {
            return cx.node.counters.note_unexpected(CoverageProbe::AckUnexpected);
        };

        for (key, _) in entries {
            if let Some(mut holders) = repair.missing.remove(&key) {
                holders.insert(from);
                repair.await_quorum(key, holders);
            }
        }

        if repair.missing.is_empty() {
            self.answer_scan::<P>(cx, id);
        }
    }
}
