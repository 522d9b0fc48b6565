//! Connects hinted handoff to the membership: chooses the recipients of hints, and reroutes hints
//! when the ring changes.
//! A *hint* is a write that this node stores for an unreachable replica, the hint's *owner*. The
//! *holders* of a key are the nodes that store it, including its future and former replicas during
//! a join or leave. Only the holders that serve the key or will serve it receive hints.

use alloc::format;
use alloc::vec::Vec;

use super::delivery::{DeliveryAction, HintedHandoff};
use crate::api::io::{Event, Lane};
use crate::api::peer::{PeerMessage, RingMessage};
use crate::common::types::{Key, NodeId};
use crate::context::NodeContext;
use crate::membership::Membership;
use crate::membership::failure_detector::Liveness;
use crate::planted;
use crate::planted::Planted;
use crate::ring::topology::{Phase, Topology, View};
use crate::storage::Storage;
use crate::storage::hints::content::HintContent;
use crate::storage::hints::queue::{HintKind, HintOutcome};

/// Returns `owner` if that node can still receive a hint for `key`, and otherwise all nodes that can.
fn recipients(topology: &Topology, owner: Option<NodeId>, key: &Key, planted: Planted) -> Vec<NodeId> {
    let mut nodes = topology.heirs(key);
    nodes.retain(|node| topology.will_serve(*node, key) || planted!(planted, HintToFormerOwner));
    owner.filter(|owner| nodes.contains(owner)).map_or(nodes, |owner| [owner].into())
}

impl HintedHandoff {
    /// Stores a hint for `owner` and schedules its delivery. If `owner` is being replaced or no
    /// longer holds the key, the hint is stored for the key's current holders instead.
    pub(crate) fn store_hint(
        &mut self,
        cx: &mut NodeContext,
        membership: &Membership,
        owner: NodeId,
        key: &Key,
        content: HintContent,
        kind: HintKind,
    ) -> HintOutcome {
        assert!(owner != cx.identity, "a node stores no hints for itself");
        // This node has left and its hints are lost when it exits, so a write still in flight must
        // not rely on one.
        if membership.topology().phase(cx.identity) == Some(Phase::Left) {
            return HintOutcome::Full;
        }

        let heirs = recipients(membership.topology(), Some(owner), key, cx.planted);
        // A leaving node is waiting for its hints to be delivered, so it skips the initial delay.
        let identity = cx.identity;
        let immediately = membership.is_leaving();
        let heirs = heirs.into_iter().filter(|recipient| *recipient != identity);
        let outcomes = heirs.map(|recipient| self.enqueue(cx, recipient, key, content.clone(), kind, immediately));
        // The hint counts as stored only if it was stored for every recipient.
        outcomes
            .reduce(|all, outcome| if all == HintOutcome::Kept { outcome } else { all })
            .unwrap_or(HintOutcome::Full)
    }

    /// Stores each update for at least one of its listed owners, even if the owners have been
    /// unreachable for longer than the hint window, after which new hints are normally dropped.
    pub(crate) fn store_unconditionally(
        &mut self,
        cx: &mut NodeContext,
        updates: Vec<(Vec<NodeId>, Key, HintContent)>,
    ) {
        self.queues.force_put(updates, cx.now.wall, &mut cx.output.durable);
    }

    /// Schedules the delivery of the hints that were recovered from the disk.
    pub(crate) fn start(&mut self, cx: &mut NodeContext, membership: &Membership, storage: &mut Storage) {
        // The disk does not record whether a leaving node has transferred hints in this view.
        self.has_transferred = membership.is_leaving();
        self.reroute(cx, membership, storage, false);
    }

    /// Moves the hints to the replicas of the new view, and restarts their delivery.
    pub(crate) fn on_view_change(&mut self, cx: &mut NodeContext, membership: &Membership, storage: &mut Storage) {
        self.has_transferred = false;
        let to_all_holders = storage.is_dcc();
        self.reroute(cx, membership, storage, to_all_holders);
    }

    /// Moves hints whose owner no longer replicates the key to the current replicas, and restarts
    /// delivery. With `to_all_holders`, every hint goes to every holder of its key (see
    /// `storage::causal::ring_changes`).
    fn reroute(&mut self, cx: &mut NodeContext, membership: &Membership, storage: &mut Storage, to_all_holders: bool) {
        let topology = membership.topology();
        // Each recipient of an evicted node's value would create a sibling for it.
        let to_one_holder = storage.is_dcc() && !topology.is_member(cx.identity);
        let heirs = |owner: NodeId, key: &Key| {
            if to_one_holder {
                recipients(topology, None, key, cx.planted).into_iter().min().into_iter().collect()
            } else {
                recipients(topology, (!to_all_holders).then_some(owner), key, cx.planted)
            }
        };

        let queues = &mut self.queues;
        let (own, moved) = queues.reassign(cx.identity, heirs, &mut cx.output.durable);
        queues.begin_view(topology.held());
        cx.counters.hints_rerouted += moved;

        // Hints that are now meant for this node itself go directly into its store.
        for (key, content) in own {
            let durable = &mut cx.output.durable;
            let counters = &mut cx.counters;
            match content {
                HintContent::Version(version) => {
                    storage.lww_mut().merge(cx.now.wall, key, version, durable, counters);
                }
                HintContent::ContainerUpdate(container_update) => {
                    _ = storage.merge_update(container_update.into_update(key), durable, counters)
                }
            }
        }

        self.restart_delivery(cx);
    }

    /// Decides what to do with the hints for `owner` when its timer fires. Only a leaving node gets
    /// [`DeliveryAction::OwnerUnreachable`].
    pub(crate) fn on_timer(&mut self, cx: &mut NodeContext, membership: &Membership, owner: NodeId) -> DeliveryAction {
        let is_dead = match membership.liveness(owner, cx.now.time) {
            Liveness::Alive => false,
            // A non-neighbor never stays marked down, so a leaving node treats an unacknowledged
            // batch as evidence that it is dead.
            Liveness::Assumed => membership.is_leaving() && self.last_batch_timed_out(owner),
            Liveness::Dead => true,
        };
        // A member ignores an evicted node's batches until it can merge them, so its silence is not overload.
        if membership.topology().phase(cx.identity) == Some(Phase::Left) {
            self.reset_back_off(owner);
        }
        match self.attempt_delivery(cx, owner, is_dead) {
            DeliveryAction::OwnerUnreachable(..) if !membership.is_leaving() => DeliveryAction::Wait,
            action => action,
        }
    }

    /// Confirms to `from` that this node holds no hints for it from an earlier view. If it does hold
    /// some, it stays silent.
    pub(crate) fn on_hint_query(&self, cx: &mut NodeContext, membership: &mut Membership, from: NodeId, view: View) {
        if !self.queues.has_hints_from_earlier_view(from) && !self.has_transferred {
            membership.send(cx, from, Lane::Control, PeerMessage::Ring(RingMessage::NothingKept { view }));
        }
    }

    /// Removes a bounded number of expired hints.
    pub(crate) fn sweep(&mut self, cx: &mut NodeContext) {
        let lost = self.queues.sweep(cx.now.wall, &mut cx.output.durable, &mut cx.counters);
        if lost > 0 {
            cx.output.events.push(Event::Warning(format!(
                "{lost} writes taken for nodes that never came back were dropped after tombstone_grace_ms"
            )));
        }
    }
}
