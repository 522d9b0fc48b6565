//! When exchanges run, and what follows from them: one neighbour after the other, a Merkle session where a log can't help.

use crate::api::io::Lane;
use crate::api::peer::causal::CausalMessage;
use crate::common::coverage::CoverageProbe;
use crate::common::types::NodeId;
use crate::context::timers::Timer;
use crate::membership::failure_detector::Liveness;
use crate::replica::Replica;
use crate::replica::siblings::SiblingState;
use crate::storage::causal::{ExchangeMessage, ExchangeOutcome};

impl Replica {
    /// The exchange timer went off.
    pub(crate) fn on_exchange_timer(&mut self) {
        self.timers.set(self.now.time.plus_ms(self.config.exchange_interval_ms), Timer::Exchange);
        let now = self.now.time;
        let mut neighbours = self.topology.held().neighbours(self.identity);
        neighbours.retain(|node| self.detector.liveness(*node, now) == Liveness::Alive);
        let (SiblingState { store, exchanges, exchanged_last, .. }, _) = self.sibling_state();
        exchanges.expire(now);
        // Round robin: the neighbours behind the last one, then the others.
        let is_free = |node: &&NodeId| !exchanges.is_running(**node) && !exchanges.awaits_comparison(**node);
        let mut free = neighbours.iter().filter(is_free);
        if let Some(&peer) = free.clone().find(|node| *node > exchanged_last).or(free.next()) {
            // What a whole round has not brought, no further one will.
            if peer <= *exchanged_last && store.is_behind() {
                exchanges.to_ask = neighbours;
            }
            *exchanged_last = peer;
            self.start_exchange(peer);
        }
        let (SiblingState { store, .. }, durable) = self.sibling_state();
        store.strip_step(durable);
        store.prune_step(durable);
    }

    pub(crate) fn start_exchange(&mut self, peer: NodeId) {
        let now = self.now.time;
        let (SiblingState { store, exchanges, .. }, _) = self.sibling_state();
        if let Some(request) = exchanges.start(now, peer, store) {
            self.send_causal(peer, Lane::Bulk, CausalMessage::Exchange(request));
        }
    }

    pub(crate) fn on_exchange(&mut self, from: NodeId, message: ExchangeMessage) {
        let now = self.now.time;
        let (SiblingState { store, exchanges, .. }, durable) = self.sibling_state();
        let Some(reaction) = exchanges.on_message(now, from, message, store, durable) else {
            self.counters.messages_invalid += 1;
            self.counters.mark(CoverageProbe::ExchangeIgnored);
            return;
        };
        if let Some(message) = reaction.send {
            self.send_causal(from, Lane::Bulk, CausalMessage::Exchange(message));
        }
        if reaction.outcome == Some(ExchangeOutcome::Compare) {
            self.counters.mark(CoverageProbe::ExchangeCompares);
            self.request_comparison(from);
        }
    }
}
