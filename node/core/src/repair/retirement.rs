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
//! A member that is down therefore postpones the retirement.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{Context, Repair};
use crate::api::io::Lane;
use crate::api::peer::PeerMessage;
use crate::api::peer::retirement::{RetirementReport, RetirementStep as Step};
use crate::common::types::NodeId;
use crate::storage::causal::epoch_at;
use crate::storage::hints::queue::HintQueues;

/// The number of peers that hear of new progress at each heartbeat.
const FAN_OUT: usize = 4;

/// The highest epoch for each [`Step`] of each member, in ascending order of members and steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Progress(Vec<(NodeId, Step, u64)>);

impl Progress {
    fn position(&self, node: NodeId, step: Step) -> Result<usize, usize> {
        self.0.binary_search_by_key(&(node, step), |&(node, step, _)| (node, step))
    }

    /// Returns 0 if the node has not reported the step.
    fn get(&self, node: NodeId, step: Step) -> u64 {
        self.position(node, step).map_or(0, |index| self.0[index].2)
    }

    fn raise(&mut self, node: NodeId, step: Step, epoch: u64) {
        if epoch > self.get(node, step) {
            match self.position(node, step) {
                Ok(index) => self.0[index] = (node, step, epoch),
                Err(index) => self.0.insert(index, (node, step, epoch)),
            }
        }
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
    progress: Progress,
    /// The value of `progress` at the last heartbeat.
    announced: Progress,
    /// The position of the next recipient among the live peers.
    next_peer: usize,
    comparisons: Option<Comparisons>,
}

impl Retirement {
    /// Returns the epoch in which all members have taken a step, or 0 if a member has not reported.
    fn lowest(&self, cx: &Context<'_>, step: Step) -> u64 {
        cx.membership.topology().present().map(|node| self.progress.get(node, step)).min().unwrap_or(0)
    }

    fn highest(&self) -> u64 {
        self.progress.0.iter().map(|&(_, _, epoch)| epoch).max().unwrap_or(0)
    }

    fn report(&mut self, cx: &mut Context<'_>, to: NodeId, is_reply: bool) {
        self.progress.raise(cx.node.identity, Step::Entered, cx.storage.causal().entered_epoch());
        let report = RetirementReport { progress: self.progress.0.clone(), now: epoch_at(cx.node.now.wall), is_reply };
        cx.membership.send(cx.node, to, Lane::Bulk, PeerMessage::Retirement(report));
    }

    /// Asks a peer for the members' epochs after a start. A large cluster saves these messages.
    pub(super) fn on_contact(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        if !cx.storage.causal().is_epoch_confirmed() && !cx.node.config.is_large() {
            self.report(cx, peer, false);
        }
    }

    fn on_report(&mut self, cx: &mut Context<'_>, from: NodeId, report: &RetirementReport) {
        for &(node, step, epoch) in &report.progress {
            if cx.membership.topology().is_member(node) {
                self.progress.raise(node, step, epoch);
            }
        }
        self.enter(cx, report.now);
        if !report.is_reply {
            self.report(cx, from, true);
        }
    }

    /// Follows the other members into their epoch, or begins a new epoch. `peer_now` keeps one fast clock from
    /// beginning an epoch that no other member can enter.
    fn enter(&mut self, cx: &mut Context<'_>, peer_now: u64) {
        let own = cx.node.identity;
        let wall = cx.node.now.wall;
        self.progress.raise(own, Step::Entered, cx.storage.causal().entered_epoch());
        if self.lowest(cx, Step::Entered) == 0 {
            return;
        }

        let proposed = if self.needs_new_epoch(cx) { peer_now } else { 0 };
        // An earlier process of this node may have entered an epoch that the disk has forgotten.
        let drained = cx.membership.topology().present().map(|node| self.progress.get(node, Step::Drained));
        let epoch = drained.fold(self.highest().max(proposed).min(epoch_at(wall)), u64::max);
        self.progress.raise(own, Step::Entered, epoch);
        cx.storage.causal_mut().enter_epoch(self.progress.get(own, Step::Entered), wall, &mut cx.node.output.durable);
    }

    fn needs_new_epoch(&self, cx: &Context<'_>) -> bool {
        let store = cx.storage.causal();
        let config = &cx.node.config;
        // The comparisons would repair a cluster whose operator has disabled anti-entropy.
        (config.exchange_interval_ms > 0 || config.merkle_interval_ms > 0)
            && self.highest() <= store.clock().floor().max(1)
            && store.needs_floor(epoch_at(cx.node.now.wall))
    }

    pub(super) fn on_view_change(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.comparisons = None;
        self.progress.0.retain(|&(node, ..)| is_member(node));
    }

    /// Records a requested comparison, and returns the peers to compare with next.
    pub(super) fn on_compared(&mut self, cx: &mut Context<'_>, peer: NodeId) -> Vec<NodeId> {
        if let Some(comparisons) = &mut self.comparisons {
            comparisons.waiting.remove(&peer);
        }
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
        let store = cx.storage.causal();
        let own = cx.node.identity;
        // A ring change moves hints between members, and values between replicas.
        if store.is_epoch_confirmed() && store.is_settled() && !cx.membership.topology().is_moving() {
            let entered = self.lowest(cx, Step::Entered).min(store.entered_epoch());
            if entered > self.progress.get(own, Step::Drained).max(1) && !hints.has_dot_below(entered) {
                self.progress.raise(own, Step::Drained, entered);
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
    pub(crate) fn on_retirement(&mut self, cx: &mut Context<'_>, from: NodeId, report: &RetirementReport) {
        let vector = self.vector.as_mut().expect("only called under the policy dcc");
        vector.retirement.on_report(cx, from, report);
    }

    /// Continues the retirement of actors. Runs once per heartbeat interval.
    pub(crate) fn retire_actors(&mut self, cx: &mut Context<'_>, hints: &HintQueues) {
        let is_member = cx.membership.topology().is_member(cx.node.identity);
        if !is_member {
            return;
        }
        let Some(vector) = self.vector.as_mut() else { return };
        let peers = vector.retirement.advance(cx, hints);
        vector.retirement.gossip(cx);
        for peer in peers {
            self.request_fresh_session(cx, peer);
        }
    }
}
