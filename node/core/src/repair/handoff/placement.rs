//! The node's part in hinted handoff: for whom something is kept when the ring changes, and what is sent.

use alloc::format;

use super::delivery::{Context, HintedHandoff, Turn};
use crate::api::io::{Event, Lane};
use crate::api::peer::OperationId;
use crate::common::types::{Key, NodeId};
use crate::coordination::policy::{Data, Policy, by_policy};
use crate::membership::failure_detector::Liveness;
use crate::replica::Replica;
use crate::ring::topology::Phase;
use crate::storage::hints::content::Content;
use crate::storage::hints::queue::{Kind, Put};

impl Replica {
    pub(super) fn handoff(&mut self) -> (&mut HintedHandoff, Context<'_>) {
        let context = Context {
            now: self.now,
            config: &self.config,
            planted: self.planted,
            timers: &mut self.timers,
            durable: &mut self.output.durable,
            counters: &mut self.counters,
        };
        (&mut self.handoff, context)
    }

    /// Keeps something for `owner` and sees to it that it is handed over. Who is being replaced, or does not hold the key any more, will
    /// never take it: it is for those that do then.
    pub(crate) fn keep(&mut self, owner: NodeId, key: &Key, content: Content, kind: Kind) -> Put {
        assert!(owner != self.identity, "a node keeps nothing for itself");
        // A write that was in work when this node left must not be acknowledged for a hint that ends with the process.
        if self.topology.phase(self.identity) == Some(Phase::Left) {
            return Put::Full;
        }
        let heirs = if self.topology.will_take(owner, key) { [owner].into() } else { self.topology.heirs(key) };
        // A node that leaves waits for nothing but this.
        let (identity, at_once) = (self.identity, self.is_leaving());
        let (handoff, mut context) = self.handoff();
        let heirs = heirs.into_iter().filter(|heir| *heir != identity);
        let puts = heirs.map(|heir| handoff.keep(&mut context, heir, key, (content.clone(), kind), at_once));
        // For all of them, or it was not kept.
        puts.reduce(|all, put| if all == Put::Kept { put } else { all }).unwrap_or(Put::Full)
    }

    /// Begins to hand over what was kept before this process, or before the ring changed. What belongs to nodes that are no replicas of
    /// its key any more goes to those that are. `to_all`: everything goes to everybody who holds its key (see `causal::changes`).
    pub(crate) fn begin_handoff(&mut self, to_all: bool) {
        let topology = &self.topology;
        let heirs = |owner: NodeId, key: &Key| {
            if !to_all && topology.will_take(owner, key) { [owner].into() } else { topology.heirs(key) }
        };
        let queues = &mut self.handoff.queues;
        let (own, moved) = queues.bequeath(self.identity, heirs, &mut self.output.durable);
        queues.begin_view(topology.held());
        self.counters.hints_rerouted += moved;
        for (key, content) in own {
            match content {
                Content::Version(version) => drop(self.apply(key, version)),
                Content::Parcel(parcel) => drop(self.apply_causal(parcel.into_update(key))),
            }
        }
        let (handoff, mut context) = self.handoff();
        handoff.begin(&mut context);
    }

    /// A link to an owner came up.
    pub(crate) fn on_owner_linked(&mut self, owner: NodeId) {
        let (handoff, mut context) = self.handoff();
        handoff.on_linked(&mut context, owner);
    }

    /// The turn of an owner has come.
    pub(crate) fn on_handoff_turn(&mut self, owner: NodeId) {
        let is_dead = match self.detector.liveness(owner, self.now.time) {
            Liveness::Alive => false,
            // Who shares no range with this node is given another chance again and again: a node that leaves takes silence for an answer.
            Liveness::Assumed => self.is_leaving() && self.handoff.was_silent(owner),
            Liveness::Dead => true,
        };
        let (handoff, mut context) = self.handoff();
        match handoff.on_turn(&mut context, owner, is_dead) {
            Turn::Away(entries, refusals) if self.is_leaving() => {
                by_policy!(self, P => self.transfer_hints::<P>(owner, entries, refusals));
            }
            Turn::Wait | Turn::Away(..) => {}
            // Perhaps it was the last thing that kept this node.
            Turn::Done => self.check_progress(),
            Turn::Send(entries) => {
                let operation = self.coordinator.next_operation();
                let message =
                    by_policy!(self, P => P::message(operation, Data::Merge(P::kept_updates(self, &entries))));
                self.send(owner, Lane::Bulk, message);
                let (handoff, mut context) = self.handoff();
                handoff.on_sent(&mut context, owner, operation, entries);
            }
        }
    }

    /// An owner has merged a batch; whether it was one of these.
    pub(crate) fn on_handed_over(&mut self, owner: NodeId, operation: OperationId, foreign: &[u32]) -> bool {
        let (handoff, mut context) = self.handoff();
        let is_one = handoff.on_acknowledged(&mut context, owner, operation, foreign);
        if let Some(siblings) = self.siblings.as_mut().filter(|_| is_one) {
            siblings.proxy_actors.end(owner);
        }
        is_one
    }

    /// Removes some of what has outlived its time.
    pub(crate) fn sweep_hints(&mut self) {
        let lost = self.handoff.queues.sweep(self.now.wall, &mut self.output.durable, &mut self.counters);
        if lost > 0 {
            self.output.events.push(Event::Warning(format!(
                "{lost} writes taken for nodes that never came back were dropped after tombstone_grace_ms"
            )));
        }
    }
}
