//! The node's part in hinted handoff: for whom something is kept when the ring changes, and what is sent.

use alloc::format;
use alloc::vec::Vec;

use super::delivery::{HintedHandoff, Turn};
use crate::api::io::{Event, Lane};
use crate::api::peer::{PeerMessage, RingMessage};
use crate::common::types::{Key, NodeId};
use crate::context::NodeContext;
use crate::membership::Membership;
use crate::membership::failure_detector::Liveness;
use crate::ring::topology::{Phase, View};
use crate::storage::Storage;
use crate::storage::hints::content::HintContent;
use crate::storage::hints::queue::{HintKind, HintOutcome};

impl HintedHandoff {
    /// Keeps something for `owner` and sees to it that it is handed over. Who is being replaced, or does not hold the key any more, will
    /// never take it: it is for those that do then.
    pub(crate) fn store_hint(
        &mut self,
        cx: &mut NodeContext,
        membership: &Membership,
        owner: NodeId,
        key: &Key,
        content: HintContent,
        kind: HintKind,
    ) -> HintOutcome {
        assert!(owner != cx.identity, "a node keeps nothing for itself");
        // A write that was in work when this node left must not be acknowledged for a hint that ends with the process.
        if membership.topology().phase(cx.identity) == Some(Phase::Left) {
            return HintOutcome::Full;
        }
        let heirs =
            if membership.topology().will_take(owner, key) { [owner].into() } else { membership.topology().heirs(key) };
        // A node that leaves waits for nothing but this.
        let (identity, at_once) = (cx.identity, membership.is_leaving());
        let heirs = heirs.into_iter().filter(|heir| *heir != identity);
        let puts = heirs.map(|heir| self.keep(cx, heir, key, (content.clone(), kind), at_once));
        // For all of them, or it was not kept.
        puts.reduce(|all, put| if all == HintOutcome::Kept { put } else { all }).unwrap_or(HintOutcome::Full)
    }

    /// Stores each update for at least one of its owners, regardless of the hint window.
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
        let to_all = storage.is_dcc();
        self.reroute(cx, membership, storage, to_all);
    }

    /// Begins to hand over what was kept before this process, or before the ring changed. What belongs to nodes that are no replicas of
    /// its key any more goes to those that are. `to_all`: everything goes to everybody who holds its key (see `storage::causal::ring_changes`).
    fn reroute(&mut self, cx: &mut NodeContext, membership: &Membership, storage: &mut Storage, to_all: bool) {
        let topology = membership.topology();
        let heirs = |owner: NodeId, key: &Key| {
            if !to_all && topology.will_take(owner, key) { [owner].into() } else { topology.heirs(key) }
        };
        let queues = &mut self.queues;
        let (own, moved) = queues.reassign(cx.identity, heirs, &mut cx.output.durable);
        queues.begin_view(topology.held());
        cx.counters.hints_rerouted += moved;
        for (key, content) in own {
            let (durable, counters) = (&mut cx.output.durable, &mut cx.counters);
            match content {
                HintContent::Version(version) => {
                    storage.lww_mut().merge(cx.now.wall, key, version, durable, counters);
                }
                HintContent::ContainerUpdate(parcel) => {
                    _ = storage.merge_update(parcel.into_update(key), durable, counters)
                }
            }
        }
        self.begin(cx);
    }

    /// Decides what to do with the hints for `owner` when its timer fires. Only a leaving node gets
    /// [`Turn::Away`].
    pub(crate) fn on_timer(&mut self, cx: &mut NodeContext, membership: &Membership, owner: NodeId) -> Turn {
        let is_dead = match membership.liveness(owner, cx.now.time) {
            Liveness::Alive => false,
            // Who shares no range with this node is given another chance again and again: a node that leaves takes silence for an answer.
            Liveness::Assumed => membership.is_leaving() && self.was_silent(owner),
            Liveness::Dead => true,
        };
        match self.take_turn(cx, owner, is_dead) {
            Turn::Away(..) if !membership.is_leaving() => Turn::Wait,
            turn => turn,
        }
    }

    /// Confirms to `from` that this node holds no hints for it from an earlier view. If it does hold
    /// some, it stays silent.
    pub(crate) fn on_hint_query(&self, cx: &mut NodeContext, membership: &mut Membership, from: NodeId, view: View) {
        if !self.queues.has_hints_from_earlier_view(from) && !self.has_transferred {
            membership.send(cx, from, Lane::Control, PeerMessage::Ring(RingMessage::NothingKept { view }));
        }
    }

    /// Removes some of what has outlived its time.
    pub(crate) fn sweep(&mut self, cx: &mut NodeContext) {
        let lost = self.queues.sweep(cx.now.wall, &mut cx.output.durable, &mut cx.counters);
        if lost > 0 {
            cx.output.events.push(Event::Warning(format!(
                "{lost} writes taken for nodes that never came back were dropped after tombstone_grace_ms"
            )));
        }
    }
}
