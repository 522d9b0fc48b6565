//! The digest exchange, in which a node periodically compares broadcast IDs with random peers to
//! recover the broadcasts that either side missed. It backs up every broadcast protocol, and the
//! protocol `periodic` uses nothing else.
//!
//! ```text
//! pull:   A -ASK-> B    B -OFFER-> A     A -WANT-> B     B -MESSAGES-> A
//! push:                 A -OFFER-> B     B -WANT-> A     A -MESSAGES-> B
//! ```
//!
//! IDs are sent first, so that payloads go only to nodes that lack them. An offer lists the
//! broadcasts in the node's *archive* of recent broadcasts, in chunks of [`IDS_MAX`]. A node with
//! an empty archive sends no offer. Concurrent exchanges may fetch a broadcast twice, but it is
//! delivered once.
//!
//! An offer has only a sample of the broadcasts that are older than [`HELD_MS`], so that an idle cluster
//! sends little. A peer that wants one of them gets an offer of the whole archive.

use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::Context;
use crate::api::peer::dissemination::{DisseminationMessage, ExchangeMessage, IDS_MAX, MessageId, batches};
use crate::common::types::{NodeId, Time};
use crate::config::dissemination::ExchangeConfig;
use crate::gossip::dissemination::log::HELD_MS;
use crate::planted;

/// The number of old broadcasts that an offer has from the newest ones, and again from all others.
const SAMPLE: usize = 16;

#[derive(Debug)]
pub(in crate::gossip::dissemination) struct Exchange {
    config: ExchangeConfig,
    rng: ChaCha8Rng,
    /// The time of the next exchange, or `None` if this node starts none.
    next: Option<Time>,
    /// The earliest time for another offer of the whole archive.
    next_full_offer: Time,
}

impl Exchange {
    /// Starts at a random phase, so that nodes that start together do not send together.
    pub(in crate::gossip::dissemination) fn new(config: ExchangeConfig, mut rng: ChaCha8Rng, now: Time) -> Exchange {
        let phase = config.interval_ms.checked_sub(1).map(|last| 1 + rng.random_range(0..=last));
        Exchange { config, rng, next_full_offer: now, next: phase.map(|phase| now.plus_ms(phase)) }
    }

    pub(in crate::gossip::dissemination) fn next_deadline(&self) -> Option<Time> {
        self.next
    }

    /// Starts an exchange with random peers if one is due.
    pub(in crate::gossip::dissemination) fn on_deadline(&mut self, context: &mut Context<'_>) {
        if self.next.is_none_or(|at| at > context.now) {
            return;
        }
        self.next = Some(context.now.plus_ms(self.config.interval_ms));
        if planted!(context.planted, ExchangeNeverStarted) {
            return;
        }
        for peer in context.peers.sample(&mut self.rng, self.config.fan_out) {
            if self.config.direction.pushes() {
                self.offer(context, peer);
            }
            if self.config.direction.pulls() {
                context.send(peer, DisseminationMessage::Exchange(ExchangeMessage::Ask));
            }
        }
    }

    fn offer(&mut self, context: &mut Context<'_>, to: NodeId) {
        let newest = context.log.recent(recent_since(context.now), usize::MAX).count() + SAMPLE;
        let older = context.log.size().0.saturating_sub(newest);
        let stride = older.div_ceil(SAMPLE).max(1);
        let first = if stride > 1 { self.rng.random_range(0..stride) } else { 0 };
        let sample = context.log.ids().take(older).skip(first).step_by(stride);
        let ids: Vec<MessageId> = sample.chain(context.log.ids().skip(older)).collect();
        send_offer(context, to, ids);
    }

    /// Handles an exchange message and returns the IDs of newly received broadcasts.
    pub(in crate::gossip::dissemination) fn on_message(
        &mut self,
        context: &mut Context<'_>,
        from: NodeId,
        message: ExchangeMessage,
    ) -> Vec<MessageId> {
        match message {
            ExchangeMessage::Ask => self.offer(context, from),
            ExchangeMessage::Offer { ids } => {
                let mut missing: Vec<MessageId> = ids.into_iter().filter(|id| !context.log.is_known(*id)).collect();
                missing.truncate(IDS_MAX);
                if !missing.is_empty() {
                    context.send(from, DisseminationMessage::Exchange(ExchangeMessage::Want { ids: missing }));
                }
            }
            ExchangeMessage::Want { ids } => {
                let is_old =
                    |id: &MessageId| context.log.held(*id).is_some_and(|held| held.at < recent_since(context.now));
                let is_far_behind = ids.iter().any(is_old);
                let wanted = ids.into_iter().take(IDS_MAX).filter_map(|id| context.log.to_send(id)).collect();
                for messages in batches(wanted) {
                    context.send(from, DisseminationMessage::Exchange(ExchangeMessage::Messages { messages }));
                }
                if is_far_behind && self.next_full_offer <= context.now {
                    self.next_full_offer = context.now.plus_ms(self.config.interval_ms);
                    send_offer(context, from, context.log.ids().collect());
                }
            }
            ExchangeMessage::Messages { messages } => {
                let mut new_ids = Vec::new();
                for (round, message) in messages {
                    let id = message.id;
                    if context.receive(from, round, message) {
                        context.counters.delivered_by_exchange += 1;
                        new_ids.push(id);
                    }
                }
                return new_ids;
            }
        }
        Vec::new()
    }
}

/// Returns the time before which a broadcast is old.
fn recent_since(now: Time) -> Time {
    Time(now.0.saturating_sub(HELD_MS * 1_000_000))
}

fn send_offer(context: &mut Context<'_>, to: NodeId, mut all: Vec<MessageId>) {
    all.retain(|id| context.log.is_offered(*id));
    for ids in all.chunks(IDS_MAX) {
        context.send(to, DisseminationMessage::Exchange(ExchangeMessage::Offer { ids: ids.to_vec() }));
    }
}
