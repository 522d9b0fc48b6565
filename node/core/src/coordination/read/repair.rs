//! Read repair: sends the join of all answers to exactly those replicas whose answer differed.
//!
//! With `blocking`, the client waits until R replicas have stored the join. If repairs are not
//! acknowledged within the read-repair timeout, the join also goes to the remaining replicas, whose
//! acknowledgements count too.
//!
//! Source: *Database Internals*, chapter 12, "Read repair". Repairing further replicas follows
//! Cassandra 4.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::digests::{Difference, Repair};
use crate::api::peer::OperationId;
use crate::common::coverage::CoverageProbe;
use crate::common::types::NodeId;
use crate::config::ReadRepair;
use crate::coordination::Coordinator;
use crate::coordination::context::Context;
use crate::coordination::policy::Policy;
use crate::coordination::write::send_update;
use crate::planted;
use crate::storage::hints::queue::{HintKind, HintOutcome};

impl Coordinator {
    /// Repairs stale replicas after a mismatch, according to the `read_repair` setting.
    pub(in crate::coordination) fn repair_read<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        id: OperationId,
        mut difference: Difference<P>,
    ) {
        let is_gone = difference
            .joined
            .is_expired_tombstone(cx.node.now.wall, cx.storage.lww().useless_after_ns(cx.node.now.wall));
        if is_gone {
            cx.node.counters.hit(CoverageProbe::ExpiredNotSpread);
        }
        let lacking = difference.take_stale_replicas(is_gone && !planted!(cx.node.planted, ExpiredTombstoneSpread));
        let Difference { joined, holders, .. } = difference;
        if lacking.is_empty() {
            cx.node.counters.hit(CoverageProbe::MismatchGone);
            return self.answer_read(cx, id, joined);
        }

        let read_repair = match cx.node.config.read_repair {
            ReadRepair::Blocking if planted!(cx.node.planted, RepairAfterAnswer) => ReadRepair::Async,
            configured => configured,
        };
        match read_repair {
            ReadRepair::None => {
                cx.node.counters.hit(CoverageProbe::RepairLeftOut);
                self.answer_read(cx, id, joined);
            }
            ReadRepair::Async => {
                cx.node.counters.hit(CoverageProbe::RepairAsync);
                for node in lacking {
                    self.send_repair(cx, id, node, &joined);
                }
                // The response does not wait for these repairs. Both leave in the same output.
                self.answer_read(cx, id, joined);
            }
            ReadRepair::Blocking => {
                let mut repair = Repair { joined, holders, sent: BTreeSet::new() };
                self.repair_replicas(cx, id, &mut repair, lacking);
                let (_, read) = self.read_in_flight::<P>(id).expect("the caller looked the read up");
                if read.is_quorum(&repair.holders) {
                    cx.node.counters.hit(CoverageProbe::RepairNeedsNoWait);
                    return self.answer_read(cx, id, repair.joined);
                }

                read.repair = Some(repair);
                cx.node.counters.read_repairs_blocking += 1;
                cx.node.counters.hit(CoverageProbe::RepairWaits);
                // The repair timeout starts here, not at the start of the read.
                self.restart_retry_timer::<P>(cx, id);
            }
        }
    }

    fn repair_replicas<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        id: OperationId,
        repair: &mut Repair<P>,
        nodes: Vec<NodeId>,
    ) {
        for node in nodes {
            repair.sent.insert(node);
            if self.send_repair(cx, id, node, &repair.joined) {
                repair.holders.insert(node);
            }
        }
    }

    /// Answers a read once enough replicas hold the join.
    fn answer_repaired<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let (_, read) = self.read_in_flight::<P>(id).expect("the read is in flight");
        let enough = read.repair.as_ref().filter(|repair| read.is_quorum(&repair.holders));
        if let Some(joined) = enough.map(|repair| repair.joined.clone()) {
            self.answer_read(cx, id, joined);
        }
    }

    /// Sends the join to a stale replica. Returns `true` if the replica is this node and already
    /// counts as a holder.
    fn send_repair<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId, node: NodeId, joined: &P) -> bool {
        let (key, read) = self.read_in_flight::<P>(id).expect("the read is in flight");
        let key = key.clone();
        let owner = read.owner(node);
        let bytes = (key.0.len() + joined.size()) as u64;
        cx.node.counters.read_repairs_sent += 1;
        cx.node.counters.read_repair_bytes += bytes;
        let (records, sum) = self.repaired.entry(node).or_default();
        *records += 1;
        *sum += bytes;
        let update = joined.clone().into_update();
        if node != cx.node.identity {
            send_update::<P>(cx, id, node, owner, key, update);
            return false;
        }
        cx.node.counters.hit(CoverageProbe::RepairedOwnCopy);
        if owner != node {
            return cx.store_hint(owner, &key, update.into(), HintKind::Fallback) == HintOutcome::Kept;
        }
        P::apply(cx, key.clone(), update);
        cx.membership.has_synced(&key)
    }

    pub(in crate::coordination) fn on_repair_acknowledged<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        id: OperationId,
    ) {
        let repair = self.read_in_flight::<P>(id).and_then(|(_, read)| read.repair.as_mut());
        if !repair.is_some_and(|repair| repair.sent.contains(&from) && repair.holders.insert(from)) {
            return cx.node.counters.note_unexpected(CoverageProbe::AckUnexpected);
        }
        self.answer_repaired::<P>(cx, id);
    }

    /// Sends the join to every reachable replica that was not sent it and is not known to hold it.
    pub(in crate::coordination) fn repair_further_replicas<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        id: OperationId,
    ) {
        let Some((key, read)) = self.read_in_flight::<P>(id) else { return };
        let Some(mut repair) = read.repair.take() else { return };
        let is_covered = |node: &NodeId| repair.holders.contains(node) || repair.sent.contains(node);
        let unknown: Vec<NodeId> =
            cx.membership.ring().replicas(key).iter().copied().filter(|node| !is_covered(node)).collect();
        let further: Vec<NodeId> =
            unknown.into_iter().filter(|node| cx.is_usable(*node) && read.zones.includes(*node)).collect();
        for _ in &further {
            cx.node.counters.read_repairs_widened += 1;
            cx.node.counters.hit(CoverageProbe::RepairWidened);
        }
        self.repair_replicas(cx, id, &mut repair, further);
        let (_, read) = self.read_in_flight::<P>(id).expect("looked up above");
        read.repair = Some(repair);
        self.answer_repaired::<P>(cx, id);
    }
}
