//! Retires former actors under `dcc`, so that clocks do not grow with restarts and outages.
//! `storage::causal::epochs` defines actors, epochs and the floor.
//!
//! The members gossip their progress through three steps:
//!
//! 1. A node *enters* an epoch: it stops creating dots in lower epochs. A node with a crowded clock begins,
//!    and the others follow as far as their wall clocks allow.
//! 2. When all members have entered, a node has *drained* the epoch once none of its hints has an older dot.
//! 3. When all members have drained, every older value is on a replica. A node compares itself twice with
//!    each neighbor (see `Membership::on_compared`), and then raises its floor to the epoch.
//!
//! A member that is down or runs an earlier release therefore postpones the retirement. A report travels
//! as an unrequested [`ExchangeMessage::Vouch`], because earlier releases can decode and ignore that message.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::vector_exchange::send;
use super::{Context, Repair};
use crate::common::types::NodeId;
use crate::storage::causal::{ActorId, ExchangeMessage, RangeClocks, VersionVector, epoch_at};
use crate::storage::hints::queue::HintQueues;

/// The number of peers that hear of new progress at each heartbeat.
const FAN_OUT: usize = 4;

#[derive(Clone, Copy)]
enum Step {
    Entered,
    Drained,
}

impl Step {
    /// Returns the entry of [`Retirement::progress`] for this step of a node.
    fn of(self, node: NodeId) -> ActorId {
        ActorId { node, life: self as u64 }
    }
}

/// One node's knowledge of the members' progress.
pub(super) struct Report {
    progress: VersionVector,
    /// The epoch on the sender's wall clock.
    now: u64,
    is_reply: bool,
}

impl Report {
    pub(super) fn decode(message: &ExchangeMessage) -> Option<Report> {
        let ExchangeMessage::Vouch { question, actor: ActorId::FLOOR, mark, clocks } = message else { return None };
        Some(Report { progress: clocks.as_uniform()?.clone(), now: *mark, is_reply: *question != 0 })
    }

    fn encode(self) -> ExchangeMessage {
        let clocks = RangeClocks::uniform(self.progress);
        ExchangeMessage::Vouch { question: self.is_reply.into(), actor: ActorId::FLOOR, mark: self.now, clocks }
    }
}

/// The comparisons that precede a new floor.
#[derive(Debug)]
struct Comparisons {
    floor: u64,
    rounds_left: u8,
    waiting: BTreeSet<NodeId>,
}

/// A node's part in the retirement of actors.
#[derive(Debug, Default)]
pub(super) struct Retirement {
    /// The highest epoch for each [`Step`] of each member.
    progress: VersionVector,
    /// The value of `progress` at the last heartbeat.
    announced: VersionVector,
    /// The position of the next recipient among the live peers.
    next_peer: usize,
    comparisons: Option<Comparisons>,
}

impl Retirement {
    /// Returns the epoch in which all members have taken a step, or 0 if a member has not reported.
    fn lowest(&self, cx: &Context<'_>, step: Step) -> u64 {
        cx.membership.topology().present().map(|node| self.progress.get(step.of(node))).min().unwrap_or(0)
    }

    fn highest(&self) -> u64 {
        self.progress.iter().map(|(_, epoch)| epoch).max().unwrap_or(0)
    }

    fn report(&mut self, cx: &mut Context<'_>, to: NodeId, is_reply: bool) {
        self.progress.raise(Step::Entered.of(cx.node.identity), cx.storage.causal().entered_epoch());
        send(cx, to, Report { progress: self.progress.clone(), now: epoch_at(cx.node.now.wall), is_reply }.encode());
    }

    /// Asks a peer for the members' epochs after a start. A large cluster saves these messages.
    pub(super) fn on_contact(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        if !cx.storage.causal().is_epoch_confirmed() && !cx.node.config.is_large() {
            self.report(cx, peer, false);
        }
    }

    pub(super) fn on_report(&mut self, cx: &mut Context<'_>, from: NodeId, report: &Report) {
        let of_members = report.progress.iter().filter(|(entry, _)| entry.life <= Step::Drained as u64);
        for (entry, epoch) in of_members.filter(|(entry, _)| cx.membership.topology().is_member(entry.node)) {
            self.progress.raise(entry, epoch);
        }
        self.enter(cx, report.now);
        if !report.is_reply {
            self.report(cx, from, true);
        }
    }

    /// Follows the other members into their epoch, or begins a new epoch. `peer_now` keeps one fast clock from
    /// beginning an epoch that no other member can enter.
    fn enter(&mut self, cx: &mut Context<'_>, peer_now: u64) {
        let (own, wall) = (Step::Entered.of(cx.node.identity), cx.node.now.wall);
        self.progress.raise(own, cx.storage.causal().entered_epoch());
        if self.lowest(cx, Step::Entered) == 0 {
            return;
        }

        let proposed = if self.needs_new_epoch(cx) { peer_now } else { 0 };
        // An earlier process of this node may have entered an epoch that the disk has forgotten.
        let drained = cx.membership.topology().present().map(|node| self.progress.get(Step::Drained.of(node)));
        let epoch = drained.fold(self.highest().max(proposed).min(epoch_at(wall)), u64::max);
        self.progress.raise(own, epoch);
        cx.storage.causal_mut().enter_epoch(self.progress.get(own), wall, &mut cx.node.output.durable);
    }

    fn needs_new_epoch(&self, cx: &Context<'_>) -> bool {
        let (store, config) = (cx.storage.causal(), &cx.node.config);
        // The comparisons would repair a cluster whose operator has disabled anti-entropy.
        (config.exchange_interval_ms > 0 || config.merkle_interval_ms > 0)
            && self.highest() <= store.clock().floor().max(1)
            && store.needs_floor(epoch_at(cx.node.now.wall))
    }

    pub(super) fn on_view_change(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.comparisons = None;
        self.progress.retain(|entry, _| is_member(entry.node));
    }

    /// Records a requested comparison, and returns the peers to compare with next.
    pub(super) fn on_compared(&mut self, cx: &mut Context<'_>, peer: NodeId) -> Vec<NodeId> {
        self.comparisons.iter_mut().for_each(|comparisons| _ = comparisons.waiting.remove(&peer));
        self.next_round(cx)
    }

    fn next_round(&mut self, cx: &mut Context<'_>) -> Vec<NodeId> {
        let Some(done) = self.comparisons.take_if(|comparisons| comparisons.waiting.is_empty()) else {
            return Vec::new();
        };
        if done.rounds_left == 0 {
            cx.storage.causal_mut().raise_floor(done.floor, &mut cx.node.output.durable);
            return Vec::new();
        }
        let neighbors = cx.membership.topology().held().neighbours(cx.node.identity);
        let waiting = neighbors.iter().copied().collect();
        self.comparisons = Some(Comparisons { rounds_left: done.rounds_left - 1, waiting, ..done });
        neighbors
    }

    /// Takes the steps that are due, and returns the peers to compare with.
    fn advance(&mut self, cx: &mut Context<'_>, hints: &HintQueues) -> Vec<NodeId> {
        if cx.membership.topology().present().eq([cx.node.identity]) {
            self.enter(cx, u64::MAX);
        }
        let (store, own) = (cx.storage.causal(), Step::Drained.of(cx.node.identity));
        // A ring change moves hints between members, and values between replicas.
        if store.is_epoch_confirmed() && store.is_settled() && !cx.membership.topology().is_changing() {
            let entered = self.lowest(cx, Step::Entered).min(store.entered_epoch());
            if entered > self.progress.get(own).max(1) && !hints.has_dot_below(entered) {
                self.progress.raise(own, entered);
            }
            let floor = self.lowest(cx, Step::Drained).min(entered);
            if floor > store.clock().floor() {
                self.comparisons.get_or_insert(Comparisons { floor, rounds_left: 2, waiting: BTreeSet::new() });
            }
        }
        self.next_round(cx)
    }

    fn gossip(&mut self, cx: &mut Context<'_>) {
        let count = if self.announced != self.progress {
            FAN_OUT
        } else if self.highest().max(cx.storage.causal().entered_epoch()) > self.lowest(cx, Step::Drained).max(1)
            || self.needs_new_epoch(cx)
        {
            1
        } else {
            return;
        };

        let mut peers = cx.membership.peer_statuses();
        peers.retain(|status| status.alive);
        for _ in 0..count.min(peers.len()) {
            self.next_peer = (self.next_peer + 1) % peers.len();
            self.report(cx, peers[self.next_peer].peer, false);
        }
        self.announced.clone_from(&self.progress);
    }
}

impl Repair {
    /// Continues the retirement of actors. Runs once per heartbeat interval.
    pub(crate) fn retire_actors(&mut self, cx: &mut Context<'_>, hints: &HintQueues) {
        let is_member = cx.membership.topology().is_member(cx.node.identity);
        let Some(vector) = self.vector.as_mut().filter(|_| is_member) else { return };
        let peers = vector.retirement.advance(cx, hints);
        vector.retirement.gossip(cx);
        peers.into_iter().for_each(|peer| self.request_fresh_session(cx, peer));
    }
}
