//! Schedules version-vector exchanges with the neighbors in round-robin order. They run only under
//! the conflict policy `dcc` (dotted causal containers).
//!
//! Every write has a unique ID, called a *dot*. In an exchange, this node sends a summary of the
//! dots that it has seen. The neighbor looks up the missing dots in its *dot log*, which maps
//! recent dots to keys, and returns the data of those keys. If the log no longer has the dots, the
//! nodes fall back to a full comparison by Merkle trees.
//!
//! After a membership change, this module also asks the other members whether they still hold hints
//! (undelivered writes) for this node. `CausalStore::keepers` lists the members that have not
//! confirmed that they hold none.

use alloc::vec::Vec;

use super::retirement::Retirement;
use super::{Context, Repair};
use crate::api::io::Lane;
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::{PeerMessage, RingMessage};
use crate::common::coverage::CoverageProbe;
use crate::common::types::NodeId;
use crate::context::timers::Timer;
use crate::membership::failure_detector::Liveness;
use crate::planted;
use crate::storage::causal::{ExchangeMessage, ExchangeOutcome, Exchanges};

/// The version-vector exchanges of a node under `dcc`.
#[derive(Debug)]
pub(super) struct VectorExchange {
    pub(super) exchanges: Exchanges,
    pub(super) retirement: Retirement,
    /// The neighbor that the round-robin schedule chose last.
    last_peer: NodeId,
}

impl VectorExchange {
    pub(super) fn new(incarnation: u64) -> VectorExchange {
        VectorExchange {
            exchanges: Exchanges::new(incarnation),
            retirement: Retirement::default(),
            last_peer: NodeId(0),
        }
    }

    /// Starts an exchange with `peer`, unless one is running.
    pub(super) fn start(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        self.exchanges.expire(cx.node.now.time);
        if let Some(request) = self.exchanges.start(cx.node.now.time, peer, cx.storage.causal()) {
            send(cx, peer, request);
        }
    }
}

impl Repair {
    /// Starts an exchange with the next neighbor, and runs one step of garbage collection.
    pub(crate) fn on_exchange_timer(&mut self, cx: &mut Context<'_>) {
        cx.node.set_timer(cx.node.config.exchange_interval_ms, Timer::Exchange);
        let now = cx.node.now.time;
        let neighbors = live_neighbors(cx);

        let vector = self.vector.as_mut().expect("only called under the policy dcc");
        let VectorExchange { exchanges, last_peer, .. } = &mut **vector;
        exchanges.expire(now);

        // Round robin: first the neighbors after the last peer, then the others.
        let is_free = |node: &&NodeId| !exchanges.is_running(**node) && !exchanges.awaits_comparison(**node);
        let mut free = neighbors.iter().filter(is_free);
        if let Some(&peer) = free.clone().find(|node| *node > last_peer).or(free.next()) {
            // If a complete round did not bring the missing dots, another round will not either.
            if peer <= *last_peer && cx.storage.causal_mut().is_behind() {
                exchanges.to_ask_for_vouch = neighbors;
            }
            *last_peer = peer;
            vector.start(cx, peer);
        }

        // Garbage collection: drop redundant causal metadata, and log entries that all replicas
        // have.
        let store = cx.storage.causal_mut();
        let durable = &mut cx.node.output.durable;
        store.strip_step(durable);
        store.prune_step(durable);
    }

    /// Handles an exchange message. Returns whether a Merkle session with the sender is needed,
    /// because the dot log cannot repair the difference.
    pub(crate) fn on_exchange_message(&mut self, cx: &mut Context<'_>, from: NodeId, message: ExchangeMessage) -> bool {
        let is_source = self.awaits_deletes(cx, from);
        let exchanges = &mut self.vector.as_mut().expect("only called under the policy dcc").exchanges;
        if is_source {
            exchanges.add_source(from);
        }
        let store = cx.storage.causal_mut();
        let durable = &mut cx.node.output.durable;
        let Some(reaction) = exchanges.on_message(cx.node.now.time, from, message, store, durable) else {
            cx.node.counters.messages_invalid += 1;
            cx.node.counters.hit(CoverageProbe::ExchangeIgnored);
            return false;
        };
        if let Some(message) = reaction.send {
            send(cx, from, message);
        }
        let needs_comparison = reaction.outcome == Some(ExchangeOutcome::Compare);
        if needs_comparison {
            cx.node.counters.hit(CoverageProbe::ExchangeCompares);
        }
        if is_source && !self.awaits_deletes(cx, from) {
            self.on_deletes_learned(cx, from);
        }
        self.answer_repairs(cx);
        needs_comparison
    }

    /// Asks the members that may hold hints from an earlier view whether they still do.
    pub(crate) fn query_hint_holders(&self, cx: &mut Context<'_>) {
        if self.vector.is_none() {
            return;
        }
        let view = cx.membership.topology().view();
        for holder in cx.storage.causal().keepers() {
            // A member that is down is asked when it returns.
            if cx.membership.liveness(holder, cx.node.now.time) != Liveness::Dead {
                let query = PeerMessage::Ring(RingMessage::AnythingKept { view });
                cx.membership.send(cx.node, holder, Lane::Control, query);
            }
        }
    }

    /// Starts the exchanges that settle a store after a ring change, if only Merkle trees have a schedule.
    pub(crate) fn settle_without_schedule(&mut self, cx: &mut Context<'_>) {
        let has_only_trees = cx.node.config.exchange_interval_ms == 0 && cx.node.config.merkle_interval_ms > 0;
        if !has_only_trees || planted!(cx.node.planted, SettlesOnlyOnSchedule) {
            return;
        }
        let Some(vector) = self.vector.as_mut() else { return };
        if cx.storage.causal().is_settled() || !cx.storage.causal().keepers().is_empty() {
            return;
        }
        for peer in live_neighbors(cx) {
            if !vector.exchanges.awaits_comparison(peer) {
                vector.start(cx, peer);
            }
        }
    }

    /// Records that `from` holds no hints for this node from an earlier view.
    pub(crate) fn on_no_hints(&mut self, cx: &mut Context<'_>, from: NodeId) {
        let Some(vector) = &mut self.vector else { return };
        let store = cx.storage.causal_mut();
        let is_last = store.keepers() == [from];
        store.on_nothing_kept(from, &mut cx.node.output.durable);
        if !is_last {
            return;
        }

        // A running comparison may have started before all hints were delivered.
        vector.exchanges.on_ring();
        // The schedule would need one interval for each neighbor to repeat the comparisons.
        if cx.node.config.exchange_interval_ms > 0 {
            for peer in live_neighbors(cx) {
                vector.start(cx, peer);
            }
        }
    }
}

fn live_neighbors(cx: &Context<'_>) -> Vec<NodeId> {
    let mut neighbors = cx.membership.topology().held().neighbours(cx.node.identity);
    neighbors.retain(|node| cx.membership.liveness(*node, cx.node.now.time) == Liveness::Alive);
    neighbors
}

fn send(cx: &mut Context<'_>, to: NodeId, message: ExchangeMessage) {
    cx.membership.send(cx.node, to, Lane::Bulk, PeerMessage::Causal(CausalMessage::Exchange(message)));
}
