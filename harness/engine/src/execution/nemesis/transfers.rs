//! Follows the nodes that copy the preloaded data after they have joined or lost their disks.

use std::cell::Cell;
use std::collections::BTreeMap;

use std::time::Duration;

use futures::future::{join, join_all};
use hearsay_core::NodeId;
use hearsay_faults::ActiveFaults;
use hearsay_plan::{Preload, Subject};
use hearsay_support::NS_PER_MS;

use super::Nemesis;
use super::waits::{TOLERANCE_MIN, Wait};
use crate::execution::{Access, PreloadClient, Preloader, before};

/// The longest time for which a fault waits to learn whether it interrupts a transfer.
const ANSWER_WITHIN: Duration = Duration::from_millis(400);

/// A shorter gap after the start of a transfer is deliberate, because the default quiet times are longer.
const AIMED_GAP_MS: u64 = 2_000;

/// The nodes that have had to copy data.
#[derive(Default)]
pub(super) struct Transfers<'a> {
    /// The start of each transfer that is not known to be complete.
    running: BTreeMap<NodeId, u64>,
    /// The nodes of a subject whose copies have not been verified since.
    unverified: Vec<NodeId>,
    /// Whether a node has failed to copy its data in time.
    has_expired: bool,
    /// Whether the previous step has ended a fault that left a node without its data.
    has_just_begun: bool,
    /// The idle client that asks whether a node lacks keys.
    spot_checker: Cell<Option<Box<dyn PreloadClient + 'a>>>,
}

impl<'a> Nemesis<'a> {
    /// Returns the nodes that the fault at `index` leaves without their data.
    fn emptied_nodes(&self, index: usize) -> Vec<NodeId> {
        let fault = self.fault(index);
        match &self.plan.subject {
            Some(subject) if subject.is_in_memory() => ActiveFaults::combined([fault]).down.into_iter().collect(),
            _ => fault.empties().to_vec(),
        }
    }

    fn removes_copies(&self, index: usize) -> bool {
        self.destroys_data(self.fault(index)) || !self.emptied_nodes(index).is_empty()
    }

    /// Returns whether a step `gap_ms` after the previous step is meant to hit a transfer. A subject may not serve
    /// until the transfer is over, so the schedule must not wait for that.
    pub(super) fn aims_at_transfer(&self, gap_ms: u64) -> bool {
        self.transfers.has_just_begun && !self.plan.abilities().reports_status && gap_ms < AIMED_GAP_MS
    }

    /// Records the transfers that a step of the fault at `index` starts.
    pub(super) fn note_transfers(&mut self, index: usize, is_healed: bool) {
        let Some(preloader) = self.preloader else { return };
        if self.removes_copies(index) {
            // A restore keeps the changes in its backup, unless the node has no data on its disk.
            let is_in_memory = self.plan.subject.as_ref().is_some_and(Subject::is_in_memory);
            let backup = self.environment.facts().backups.get(&self.plan.faults[index].id).map(|backup| backup.start);
            preloader.note_lost_disk(if is_in_memory { 0 } else { backup.unwrap_or(0) });
        }
        let joined = self.fault(index).ring_change().and_then(|change| change.joining_node());
        self.transfers.has_just_begun = is_healed && (joined.is_some() || !self.emptied_nodes(index).is_empty());
        for node in if is_healed { self.emptied_nodes(index) } else { Vec::from_iter(joined) } {
            self.transfers.running.insert(node, self.now());
            if !self.transfers.unverified.contains(&node) {
                self.transfers.unverified.push(node);
            }
        }
    }

    /// Returns whether some node is still copying data. A fault with a trigger cannot wait for an answer.
    pub(super) async fn has_running_transfer(&mut self, is_triggered: bool) -> bool {
        let Some(preloader) = self.preloader else { return false };
        let nodes = Vec::from_iter(self.transfers.running.keys().copied().filter(|node| self.environment.runs(*node)));
        let within = if is_triggered { Duration::ZERO } else { ANSWER_WITHIN };
        let began = self.now();
        let answers = join_all(nodes.iter().map(|node| self.is_copying(preloader, *node, within))).await;
        // The fault keeps its planned length.
        let waited = self.now() - began;
        if waited > TOLERANCE_MIN {
            self.extend_to(self.waits.extension + waited);
        }
        let mut is_running = false;
        for (node, answer) in nodes.into_iter().zip(answers) {
            // Many systems serve no request until they have their data.
            is_running |= answer.unwrap_or_else(|| !self.probe.has_answered_since(node, self.transfers.running[&node]));
            if answer == Some(false) {
                self.transfers.running.remove(&node);
            }
        }
        is_running
    }

    async fn is_copying(&self, preloader: &Preloader<'a>, node: NodeId, within: Duration) -> Option<bool> {
        if within.is_zero() || (!self.plan.abilities().reports_status && !preloader.reads_locally()) {
            return None;
        }
        let answer = async {
            if !self.plan.abilities().reports_status {
                let mut client = self.transfers.spot_checker.take().unwrap_or_else(|| preloader.client());
                let lacks_keys = preloader.lacks_keys(&mut *client, node).await;
                self.transfers.spot_checker.set(Some(client));
                return lacks_keys;
            }
            let (statuses, rings) = join(self.probe.brief_statuses([node]), self.probe.rings([node])).await;
            Some(!statuses[&node].as_ref().ok()?.ready || !rings[&node].as_ref().ok()?.comparing_with.is_empty())
        };
        before(self.environment.primitives().sleep(within), answer).await?
    }

    /// Uses a new client once, because a fault during the transfer cannot wait until a client program has started.
    async fn start_spot_checker(&mut self, preloader: &Preloader<'a>, wait: Wait) {
        let server = self.probe.present().into_iter().find(|node| self.plan.serves_clients(*node));
        if let Some(node) = server
            && self.transfers.spot_checker.get_mut().is_none()
        {
            let mut client = preloader.client();
            self.wait_for(wait, client.send(node, Preload::key(0), Access::Inspect)).await;
            self.transfers.spot_checker.set(Some(client));
        }
    }

    /// Waits before a fault that removes copies until the earlier transfers of a subject are complete. A node
    /// may serve long before that, and the fault would then destroy the data of a correct system. The
    /// changes of preloaded keys are awaited for the same reason.
    pub(super) async fn await_transfers(&mut self, index: usize) {
        let may_wait = self.obstructing().is_empty() && !self.triggers.has(index);
        let is_opaque = !self.plan.abilities().reports_status;
        let Some(preloader) = self.preloader.filter(|it| may_wait && is_opaque && it.reads_locally()) else { return };
        let wait = self.begin_wait(self.plan.faults[index].duration_ms * NS_PER_MS / 2);
        if self.removes_copies(index) || self.fault(index).changes_ring() {
            self.start_spot_checker(preloader, wait).await;
        }
        if !self.removes_copies(index) || self.transfers.has_expired {
            return;
        }
        let mut nodes = std::mem::take(&mut self.transfers.unverified);
        nodes.retain(|node| self.probe.present().contains(node) && self.plan.serves_clients(*node));
        let is_healthy = self.ledger.injected.is_empty();
        let copies = async {
            (nodes.is_empty() || preloader.await_copies(&nodes).await) && preloader.settle_changes(is_healthy).await
        };
        self.transfers.has_expired = self.wait_for(wait, copies).await == Some(false);
    }
}
