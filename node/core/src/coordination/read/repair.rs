//! Read repair: each replica whose answer differed from the join of all is sent that join, and nothing else is sent.
//!
//! With `blocking` the client waits until R replicas hold it. When repairs are not acknowledged within the read-repair timeout, the
//! difference goes to replicas that were not part of it yet, and those count.
//!
//! Source: *Database Internals*, chapter 12, "Read repair"; repairs of further replicas are Cassandra 4's.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::digests::{Difference, Repair};
use crate::api::peer::OperationId;
use crate::common::coverage::CoverageProbe;
use crate::common::types::NodeId;
use crate::config::ReadRepair;
use crate::coordination::policy::Policy;
use crate::planted;
use crate::replica::Replica;
use crate::storage::hints::queue::{Kind, Put};

impl Replica {
    /// The answers differed and their join is known: repairs as configured.
    pub(in crate::coordination) fn repair_read<P: Policy>(&mut self, id: OperationId, mut difference: Difference<P>) {
        let is_gone = difference.joined.is_gone(self.now.wall, self.store.grace_ns);
        if is_gone {
            self.counters.mark(CoverageProbe::ExpiredNotSpread);
        }
        let lacking = difference.lacking(is_gone && !planted!(self.planted, ExpiredTombstoneSpread));
        let Difference { joined, holders, .. } = difference;
        if lacking.is_empty() {
            self.counters.mark(CoverageProbe::MismatchGone);
            return self.answer_read(id, joined);
        }
        let read_repair = match self.config.read_repair {
            ReadRepair::Blocking if planted!(self.planted, RepairAfterAnswer) => ReadRepair::Async,
            configured => configured,
        };
        match read_repair {
            ReadRepair::None => {
                self.counters.mark(CoverageProbe::RepairLeftOut);
                self.answer_read(id, joined);
            }
            ReadRepair::Async => {
                self.counters.mark(CoverageProbe::RepairAsync);
                for node in lacking {
                    self.send_repair(id, node, &joined);
                }
                // Nobody waits for these: what is sent after the answer or before it leaves at the same moment.
                self.answer_read(id, joined);
            }
            ReadRepair::Blocking => {
                let mut repair = Repair { joined, holders, sent: BTreeSet::new() };
                self.repair_replicas(id, &mut repair, lacking);
                let (_, read) = self.coordinator.read_in_work::<P>(id).expect("the caller looked the read up");
                if repair.holders.len() >= read.needed {
                    self.counters.mark(CoverageProbe::RepairNeedsNoWait);
                    return self.answer_read(id, repair.joined);
                }
                read.repair = Some(repair);
                self.counters.read_repairs_blocking += 1;
                self.counters.mark(CoverageProbe::RepairWaits);
                // The time for repairs begins now, not with the read.
                self.restart_retry_timer::<P>(id);
            }
        }
    }

    fn repair_replicas<P: Policy>(&mut self, id: OperationId, repair: &mut Repair<P>, nodes: Vec<NodeId>) {
        for node in nodes {
            repair.sent.insert(node);
            if self.send_repair(id, node, &repair.joined) {
                repair.holders.insert(node);
            }
        }
    }

    /// Answers a read once enough replicas hold the join.
    fn answer_repaired<P: Policy>(&mut self, id: OperationId) {
        let (_, read) = self.coordinator.read_in_work::<P>(id).expect("only for reads in flight");
        let enough = read.repair.as_ref().filter(|repair| repair.holders.len() >= read.needed);
        if let Some(joined) = enough.map(|repair| repair.joined.clone()) {
            self.answer_read(id, joined);
        }
    }

    /// Sends the join to a replica that lacks some of it. Whether it holds it already, being this node itself.
    fn send_repair<P: Policy>(&mut self, id: OperationId, node: NodeId, joined: &P) -> bool {
        let (key, read) = self.coordinator.read_in_work::<P>(id).expect("only for reads in flight");
        let (key, owner) = (key.clone(), read.owner(node));
        let bytes = (key.0.len() + joined.size()) as u64;
        self.counters.read_repairs_sent += 1;
        self.counters.read_repair_bytes += bytes;
        let (records, sum) = self.coordinator.repaired.entry(node).or_default();
        *records += 1;
        *sum += bytes;
        let update = joined.clone().into_update();
        if node != self.identity {
            self.send_update::<P>(id, node, owner, key, update);
            return false;
        }
        self.counters.mark(CoverageProbe::RepairedOwnCopy);
        if owner != node {
            return self.keep(owner, &key, update.into(), Kind::Fallback) == Put::Kept;
        }
        P::apply(self, key.clone(), update);
        self.is_sure_of(&key)
    }

    pub(in crate::coordination) fn on_repair_acknowledged<P: Policy>(&mut self, from: NodeId, id: OperationId) {
        let repair = self.coordinator.read_in_work::<P>(id).and_then(|(_, read)| read.repair.as_mut());
        if !repair.is_some_and(|repair| repair.sent.contains(&from) && repair.holders.insert(from)) {
            return self.counters.note_unexpected(CoverageProbe::AckUnexpected);
        }
        self.answer_repaired::<P>(id);
    }

    /// Sends the join to every reachable replica that was not sent it and is not known to hold it.
    pub(in crate::coordination) fn repair_further_replicas<P: Policy>(&mut self, id: OperationId) {
        let Some((key, read)) = self.coordinator.read_in_work::<P>(id) else { return };
        let Some(mut repair) = read.repair.take() else { return };
        let known = |node: &NodeId| repair.holders.contains(node) || repair.sent.contains(node);
        let unknown: Vec<NodeId> = self.ring.replicas(key).iter().copied().filter(|node| !known(node)).collect();
        let further: Vec<NodeId> = unknown.into_iter().filter(|node| self.is_usable(*node)).collect();
        for _ in &further {
            self.counters.read_repairs_widened += 1;
            self.counters.mark(CoverageProbe::RepairWidened);
        }
        self.repair_replicas(id, &mut repair, further);
        let (_, read) = self.coordinator.read_in_work::<P>(id).expect("looked up above");
        read.repair = Some(repair);
        self.answer_repaired::<P>(id);
    }
}
