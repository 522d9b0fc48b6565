//! Rumor mongering (Demers and others, "Epidemic algorithms for replicated database maintenance",
//! 1987, section 1.4).
//!
//! ```text
//! susceptible --first receipt--> infective --interest lost--> removed
//! ```
//!
//! A *rumor* is a broadcast, and it is *hot* while this node is spreading it. In each round a node
//! contacts `fan_out` random peers and pushes its hot rumors, pulls theirs, or both. Either every
//! contact reduces the node's interest in a rumor (*blind*), or only a contact with a peer that
//! knew the rumor (*feedback*). The rumor is then removed with probability 1/k (*coin*) or after k
//! such contacts (*counter*). A contact is *useful* if the rumor was new to the peer. These details
//! match the paper's tables:
//!
//! - A rumor counts as new for the rest of the round in which it arrived, and is passed on from the
//!   next round. This models the paper's synchronous cycles.
//! - A useful contact resets the counter.
//! - All pulls within a round count as one contact, which is useful if any pull was.
//!
//! A removed rumor never becomes hot again, and only the message log remembers it. At most
//! [`RUMORS_MAX`] rumors are hot, and the oldest is removed first. Rumors can miss some nodes,
//! which then rely on the periodic digest exchange. `planted!` guards a bug that tests can enable.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{Broadcast, Context};
use crate::api::peer::dissemination::{DisseminationMessage, IDS_MAX, MessageId, RumorMessage, batches};
use crate::common::types::{NodeId, Time};
use crate::config::dissemination::{Interest, LossBy, RumorConfig};
use crate::planted;

/// The maximum number of hot rumors.
const RUMORS_MAX: usize = 1_024;

/// The state of a hot rumor.
#[derive(Debug, Default)]
struct Hot {
    /// The number of contacts that reduced interest since the last useful contact.
    counter: u32,
    /// Whether the rumor arrived in the current round.
    fresh: bool,
    /// Whether a peer pulled the rumor in the current round.
    pulled: bool,
    /// Whether a peer reported in the current round that the rumor was new to it.
    useful: bool,
    /// The rumor's position in the order of arrival.
    number: u64,
}

#[derive(Debug)]
pub(in crate::gossip::dissemination) struct Rumor {
    config: RumorConfig,
    rng: ChaCha8Rng,
    hot: BTreeMap<MessageId, Hot>,
    /// The hot rumors in order of arrival.
    by_age: BTreeSet<(u64, MessageId)>,
    /// The number of rumors that have become hot so far.
    heard: u64,
    /// The start of the next round, or `None` while there is nothing to do.
    next: Option<Time>,
    /// The time to which rounds are aligned.
    phase: Time,
}

impl Rumor {
    pub(in crate::gossip::dissemination) fn new(config: RumorConfig, mut rng: ChaCha8Rng, now: Time) -> Rumor {
        let phase = now.plus_ms(1 + rng.random_range(0..config.round_ms));
        // A pulling node must ask in every round, because it cannot know whether rumors exist.
        let next = config.direction.pulls().then_some(phase);
        Rumor { config, rng, hot: BTreeMap::new(), by_age: BTreeSet::new(), heard: 0, next, phase }
    }

    /// Makes a rumor hot and schedules the next round if none is scheduled.
    fn infect(&mut self, context: &mut Context<'_>, id: MessageId) {
        self.heard += 1;
        self.hot.insert(id, Hot { fresh: true, number: self.heard, ..Hot::default() });
        self.by_age.insert((self.heard, id));
        while self.hot.len() > RUMORS_MAX {
            let (_, oldest) = *self.by_age.first().expect("each hot rumor has its age");
            self.remove(context, oldest);
        }
        if self.next.is_none() {
            let round_ns = self.config.round_ms * 1_000_000;
            let passed = match context.now.0.checked_sub(self.phase.0) {
                Some(since) => since / round_ns + 1,
                None => 0,
            };
            self.next = Some(Time(self.phase.0 + passed * round_ns));
        }
    }

    fn remove(&mut self, context: &mut Context<'_>, id: MessageId) {
        if let Some(hot) = self.hot.remove(&id) {
            self.by_age.remove(&(hot.number, id));
            context.counters.rumors_removed += 1;
        }
    }

    /// Counts a contact that reduces interest, and removes the rumor if interest is lost.
    fn reduce_interest(&mut self, context: &mut Context<'_>, id: MessageId) {
        let Some(hot) = self.hot.get_mut(&id) else { return };
        hot.counter += 1;
        let lost = match self.config.loss_by {
            LossBy::Coin => self.rng.random_range(0..self.config.k) == 0,
            LossBy::Counter => hot.counter >= self.config.k,
        };
        if lost && !planted!(context.planted, RumorNeverRemoved) {
            self.remove(context, id);
        }
    }

    fn is_blind(&self) -> bool {
        self.config.interest == Interest::Blind
    }

    /// Accounts for the pulls of the round that is ending.
    fn end_round(&mut self, context: &mut Context<'_>) {
        let ids: Vec<MessageId> = self.hot.keys().copied().collect();
        for id in ids {
            let blind = self.is_blind();
            let hot = self.hot.get_mut(&id).expect("each iteration removes only its own rumor");
            let pulled = hot.pulled;
            let useful = hot.useful;
            hot.pulled = false;
            hot.useful = false;
            hot.fresh = false;
            if useful && !blind {
                hot.counter = 0;
            } else if pulled {
                self.reduce_interest(context, id);
            }
        }
    }

    fn send_rumors(&self, context: &mut Context<'_>, to: NodeId, ids: &[MessageId]) {
        let rumors = ids.iter().filter_map(|id| context.log.to_send(*id)).collect();
        for rumors in batches(rumors) {
            let feedback = !self.is_blind();
            context.send(to, DisseminationMessage::Rumor(RumorMessage::Rumors { rumors, feedback }));
        }
    }

    /// Contacts random peers, and pushes the hot rumors to them, pulls theirs, or both.
    fn start_round(&mut self, context: &mut Context<'_>) {
        // A rumor that has left the archive cannot be passed on.
        let gone: Vec<MessageId> = self.hot.keys().filter(|id| context.log.held(**id).is_none()).copied().collect();
        for id in gone {
            self.remove(context, id);
        }

        let partners = context.peers.sample(&mut self.rng, self.config.fan_out);
        for peer in partners {
            if self.config.direction.pushes() {
                let ids: Vec<MessageId> = self.hot.keys().copied().collect();
                self.send_rumors(context, peer, &ids);
                if self.is_blind() {
                    for id in ids {
                        self.reduce_interest(context, id);
                    }
                }
            }
            if self.config.direction.pulls() {
                context.send(peer, DisseminationMessage::Rumor(RumorMessage::Pull));
            }
        }
    }

    /// Receives rumors. Returns the IDs that are new in this round and the IDs that were known
    /// before it.
    fn receive(
        &mut self,
        context: &mut Context<'_>,
        from: NodeId,
        rumors: Vec<(u16, crate::api::peer::dissemination::Message)>,
    ) -> (Vec<MessageId>, Vec<MessageId>) {
        let mut needed = Vec::new();
        let mut known = Vec::new();
        for (round, message) in rumors {
            let id = message.id;
            if context.receive(from, round, message) {
                self.infect(context, id);
                needed.push(id);
            } else if self.hot.get(&id).is_some_and(|hot| hot.fresh) {
                needed.push(id);
            } else {
                if planted!(context.planted, RemovedRumorReturns) && !self.hot.contains_key(&id) {
                    self.infect(context, id);
                }
                known.push(id);
            }
        }
        (needed, known)
    }
}

impl Broadcast for Rumor {
    fn publish(&mut self, context: &mut Context<'_>, id: MessageId) {
        self.infect(context, id);
    }

    /// Spreads a broadcast that arrived through the digest exchange.
    fn learned(&mut self, context: &mut Context<'_>, _from: NodeId, id: MessageId) {
        self.infect(context, id);
    }

    fn on_message(&mut self, context: &mut Context<'_>, from: NodeId, message: DisseminationMessage) -> bool {
        let DisseminationMessage::Rumor(message) = message else { return false };
        match message {
            RumorMessage::Rumors { rumors, feedback } => {
                let (needed, known) = self.receive(context, from, rumors);
                if feedback && !(needed.is_empty() && known.is_empty()) {
                    context.send(from, DisseminationMessage::Rumor(RumorMessage::Feedback { needed, known }));
                }
            }
            RumorMessage::Feedback { needed, known } => {
                let pushes = self.config.direction.pushes();
                for id in needed.into_iter().take(IDS_MAX) {
                    if let Some(hot) = self.hot.get_mut(&id) {
                        hot.useful = true;
                        if pushes {
                            hot.counter = 0;
                        }
                    }
                }

                if pushes && !self.is_blind() {
                    for id in known.into_iter().take(IDS_MAX) {
                        self.reduce_interest(context, id);
                    }
                }
            }
            RumorMessage::Pull => {
                let ids: Vec<MessageId> = self.hot.iter().filter(|(_, hot)| !hot.fresh).map(|(id, _)| *id).collect();
                self.send_rumors(context, from, &ids);
                // In push-pull every transmission is accounted for by its own feedback.
                if !self.config.direction.pushes() || self.is_blind() {
                    for id in ids {
                        self.hot.get_mut(&id).expect("the rumor was just listed").pulled = true;
                    }
                }
            }
        }
        true
    }

    fn on_deadline(&mut self, context: &mut Context<'_>) {
        if self.next.is_none_or(|at| at > context.now) {
            return;
        }
        self.end_round(context);
        self.start_round(context);
        let again = self.config.direction.pulls() || !self.hot.is_empty();
        self.next = again.then(|| context.now.plus_ms(self.config.round_ms));
    }

    fn next_deadline(&self) -> Option<Time> {
        self.next
    }

    fn state_size(&self) -> usize {
        self.hot.len()
    }
}
