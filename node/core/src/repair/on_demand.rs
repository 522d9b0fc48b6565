//! Repair on demand: a client asks a node to compare its data with all neighbors, and receives a
//! report of the differences.
//!
//! Neighbors that are down are skipped immediately, and neighbors that do not finish in time are
//! skipped at the end. The response names both. Repairs made before a timeout remain in effect.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::merkle_exchange::SessionReport;
use super::{Context, Repair};
use crate::api::client::ClientResponse;
use crate::api::error::ClientErrorKind;
use crate::api::io::RequestId;
use crate::api::status::RepairReport;
use crate::common::types::{NodeId, Time};
use crate::context::timers::Timer;
use crate::membership::failure_detector::Liveness;
use crate::planted;

/// The maximum number of concurrent repair requests per node.
const REPAIRS_MAX: usize = 8;
/// The timeout of a repair request.
pub(crate) const REPAIR_TIMEOUT_MS: u64 = 600_000;

/// A repair request in progress.
#[derive(Debug)]
pub(super) struct RepairRequest {
    request_id: RequestId,
    deadline: Time,
    /// The neighbors whose comparisons have not finished.
    waiting: BTreeSet<NodeId>,
    /// Under `dcc`, the neighbors whose deletes this process has not learned yet. The exchange that
    /// follows each comparison transfers them.
    unlearned: BTreeSet<NodeId>,
    /// The neighbors that were skipped because they were not alive when the request arrived.
    left_out: Vec<NodeId>,
    /// The reports of the finished comparisons.
    done: Vec<RepairReport>,
}

impl RepairRequest {
    /// Returns the neighbors whose sessions have not finished.
    pub(super) fn waiting_for(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.waiting.union(&self.unlearned).copied()
    }

    fn includes(&self, peer: NodeId) -> bool {
        self.waiting.contains(&peer)
            || self.left_out.contains(&peer)
            || self.done.iter().any(|report| report.peer == peer)
    }

    /// Builds the response. Its `left_out` field lists the skipped and unfinished neighbors.
    fn into_response(self) -> ClientResponse {
        let mut left_out: Vec<NodeId> = self.waiting_for().collect();
        left_out.extend(self.left_out);
        left_out.sort_unstable();
        ClientResponse::Repaired { done: self.done, left_out }
    }
}

impl Repair {
    /// Registers a client's repair request and returns the neighbors to compare with. Returns `None`
    /// if the request was refused.
    pub(crate) fn begin_repair(&mut self, cx: &mut Context<'_>, request_id: RequestId) -> Option<Vec<NodeId>> {
        if self.requests.len() >= REPAIRS_MAX {
            let message = alloc::format!(
                "{} has {REPAIRS_MAX} repairs in progress\nhelp: wait for one to finish",
                cx.node.identity
            );
            let error = cx.node.counters.error(ClientErrorKind::Overloaded, message);
            cx.node.reply(request_id, ClientResponse::Failed(error));
            return None;
        }
        let alive = |node: &NodeId| cx.membership.liveness(*node, cx.node.now.time) == Liveness::Alive;
        let (waiting, left_out): (Vec<NodeId>, Vec<NodeId>) =
            cx.membership.ring().neighbours(cx.node.identity).into_iter().partition(alive);
        if left_out.is_empty() {
            self.recover_copies_once(cx);
        }
        let deadline = cx.node.now.time.plus_ms(REPAIR_TIMEOUT_MS);
        cx.node.timers.set(deadline, Timer::Repair);
        let peers = waiting.clone();
        let waiting = BTreeSet::from_iter(waiting);
        let mut unlearned = BTreeSet::new();
        if let Some(exchanges) = self.vector.as_mut().map(|vector| &mut vector.exchanges) {
            unlearned.extend(peers.iter().filter(|peer| !exchanges.has_learned_from(**peer)));
            exchanges.to_ask_for_vouch.extend(&unlearned);
        }
        self.requests.push(RepairRequest { request_id, deadline, waiting, unlearned, left_out, done: Vec::new() });
        Some(peers)
    }

    /// Moves the repair requests to the neighbors of a new view. A restored node begins its repair in the ring of
    /// its backup.
    pub(crate) fn update_repairs(&mut self, cx: &mut Context<'_>) {
        if self.requests.is_empty() || planted!(cx.node.planted, RepairKeepsOldRing) {
            return;
        }
        let neighbors = cx.membership.ring().neighbours(cx.node.identity);
        for repair in &mut self.requests {
            repair.waiting.retain(|peer| neighbors.contains(peer));
            repair.unlearned.retain(|peer| neighbors.contains(peer));
            for peer in Vec::from_iter(neighbors.iter().copied().filter(|peer| !repair.includes(*peer))) {
                if cx.membership.is_usable(peer, cx.node.now.time) {
                    repair.waiting.insert(peer);
                    repair.unlearned.extend(cx.storage.is_dcc().then_some(peer));
                } else {
                    repair.left_out.push(peer);
                }
            }
        }
        self.answer_repairs(cx);
    }

    /// Records a finished session in the repair requests that were waiting for it.
    pub(super) fn note_repaired(&mut self, cx: &mut Context<'_>, report: &SessionReport) {
        for repair in &mut self.requests {
            if repair.waiting.remove(&report.peer) {
                repair.done.push(RepairReport {
                    peer: report.peer,
                    ranges_compared: report.ranges_compared,
                    ranges_differing: report.ranges_differing,
                    leaves_compared: report.leaves_compared,
                    keys_sent: report.keys_sent,
                    keys_received: report.keys_received,
                    rounds: report.rounds,
                });
            }
        }
        self.answer_repairs(cx);
    }

    /// Restarts the interrupted exchanges that repair requests wait for. The schedule may be off, or may need
    /// a long time to reach each neighbor.
    pub(crate) fn resume_repairs(&mut self, cx: &mut Context<'_>) {
        let Some(vector) = &mut self.vector else { return };
        for &peer in self.requests.iter().flat_map(|repair| repair.unlearned.difference(&repair.waiting)) {
            let exchanges = &mut vector.exchanges;
            exchanges.expire(cx.node.now.time);
            if !exchanges.is_running(peer) && !exchanges.awaits_comparison(peer) {
                exchanges.to_ask_for_vouch.retain(|other| *other != peer);
                exchanges.to_ask_for_vouch.push(peer);
                vector.start(cx, peer);
            }
        }
    }

    /// Responds to the repair requests that have finished or timed out.
    pub(crate) fn answer_repairs(&mut self, cx: &mut Context<'_>) {
        if let Some(vector) = &self.vector {
            for repair in &mut self.requests {
                repair.unlearned.retain(|peer| !vector.exchanges.has_learned_from(*peer));
            }
        }

        let now = cx.node.now.time;
        let (finished, in_progress): (Vec<RepairRequest>, Vec<RepairRequest>) = core::mem::take(&mut self.requests)
            .into_iter()
            .partition(|repair| repair.waiting_for().next().is_none() || repair.deadline <= now);
        self.requests = in_progress;
        for repair in finished {
            if self.requests.iter().all(|other| other.deadline != repair.deadline) {
                cx.node.timers.clear(repair.deadline, Timer::Repair);
            }
            cx.node.output.reply.push((repair.request_id, repair.into_response()));
        }
    }
}
