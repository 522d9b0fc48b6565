//! The dissemination state machine, which spreads broadcasts to all nodes. It combines four parts:
//!
//! - *Peer sampling* (`membership`) selects this node's neighbors: all members, or a few that
//!   HyParView chooses.
//! - The *broadcast protocol* forwards broadcasts to the neighbors.
//! - The *digest exchange* periodically compares broadcast IDs with a peer and fetches missed
//!   broadcasts.
//! - The *message log* detects duplicates and retains recent broadcasts.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::counters::DisseminationCounters;
use super::effects::{Delivery, Effects};
use super::log::MessageLog;
use super::peer_sampling::{Change, PeerSampler, PeerSamplerContext, Peers};
use super::protocols;
use super::protocols::digest_exchange::Exchange;
use super::protocols::{Broadcast, Context};
use crate::api::io::Link;
use crate::api::peer::dissemination::{DisseminationMessage, Message, MessageId, Payload};
use crate::common::rng::sub_stream;
use crate::common::types::{NodeId, Time};
use crate::config::dissemination::DisseminationConfig;
use crate::planted::Planted;

/// An input to the dissemination layer.
#[derive(Clone, Debug)]
pub enum DisseminationInput {
    /// A payload to broadcast.
    Publish(Payload),
    /// A message from a peer.
    Peer {
        /// The sender.
        from: NodeId,
        /// The message.
        message: DisseminationMessage,
    },
    /// A link came up or went down, or could not be made.
    Link {
        /// The peer.
        peer: NodeId,
        /// The new state of the link.
        state: Link,
    },
    /// The time returned by `next_deadline` has been reached.
    Deadline,
    /// The new list of members, in ascending order and including this node.
    Members(Arc<[NodeId]>),
}

/// Dissemination at one node.
#[derive(Debug)]
pub struct Dissemination {
    identity: NodeId,
    /// A number that identifies this node's process, so that IDs stay unique across restarts.
    incarnation: u64,
    /// The number of broadcasts that this process has published.
    published: u64,
    membership: PeerSampler,
    protocol: Box<dyn Broadcast>,
    exchange: Exchange,
    log: MessageLog,
    counters: DisseminationCounters,
    /// The bug that is enabled on purpose for testing, if any.
    planted: Planted,
}

impl Dissemination {
    /// Starts the layer. `members` must be sorted and include this node, `incarnation` must be
    /// unique among this node's starts, and `config` must be valid.
    pub fn boot(
        config: &DisseminationConfig,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        members: Arc<[NodeId]>,
        seed: &[u8; 32],
        now: Time,
    ) -> (Dissemination, Effects) {
        Dissemination::unstarted(config, planted, identity, incarnation, members, seed, now).start(Vec::new(), now)
    }

    /// Creates a layer that has not looked for neighbors yet.
    pub(in crate::gossip) fn unstarted(
        config: &DisseminationConfig,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        members: Arc<[NodeId]>,
        seed: &[u8; 32],
        now: Time,
    ) -> Dissemination {
        let membership = PeerSampler::new(config, identity, members, sub_stream(seed, "membership"), now);
        Dissemination {
            identity,
            incarnation,
            published: 0,
            membership,
            protocol: protocols::make(config, sub_stream(seed, "broadcast"), now),
            exchange: Exchange::new(config.exchange.clone(), sub_stream(seed, "exchange"), now),
            log: MessageLog::default(),
            counters: DisseminationCounters::default(),
            planted,
        }
    }

    /// Looks for neighbors, preferably among the `linked` peers.
    pub(in crate::gossip) fn start(mut self, linked: Vec<NodeId>, now: Time) -> (Dissemination, Effects) {
        if let PeerSampler::HyParView(views) = &mut self.membership {
            views.prefer(linked);
        }

        let mut effects = Effects::default();
        self.with_membership(now, &mut effects, |membership, context| membership.start(context));
        self.account(&effects);
        (self, effects)
    }

    /// Lets HyParView choose up to `count` neighbors by their measured round-trip time. It has no
    /// effect with full membership or a `count` of 0. If `count` is not below `active_max`, no random
    /// neighbor remains, and the overlay can split.
    pub fn set_near_neighbors(&mut self, count: u8, seed: &[u8; 32], now: Time) {
        if let PeerSampler::HyParView(views) = &mut self.membership {
            views.set_near_neighbors(count, sub_stream(seed, "proximity"), now);
        }
    }

    /// Returns how often this node has initiated and completed a trade for a nearer neighbor.
    pub fn near_trades(&self) -> u64 {
        match &self.membership {
            PeerSampler::Full(_) => 0,
            PeerSampler::HyParView(views) => views.near_trades(),
        }
    }

    /// Handles one input and returns its effects.
    pub fn step(&mut self, now: Time, input: DisseminationInput) -> Effects {
        let mut effects = Effects::default();
        match input {
            DisseminationInput::Publish(payload) => {
                self.publish(now, payload, &mut effects);
            }
            DisseminationInput::Peer { from, message } => self.on_peer(now, from, message, &mut effects),
            DisseminationInput::Link { peer, state } => {
                self.with_membership(now, &mut effects, |membership, context| membership.on_link(context, peer, state));
            }
            DisseminationInput::Deadline => self.on_deadline(now, &mut effects),
            DisseminationInput::Members(members) => {
                self.with_membership(now, &mut effects, |membership, context| membership.on_members(context, members));
            }
        }
        self.account(&effects);
        effects
    }

    /// Returns the time at which [`DisseminationInput::Deadline`] is due.
    pub fn next_deadline(&self) -> Option<Time> {
        [
            self.membership.next_deadline(),
            self.protocol.next_deadline(),
            self.exchange.next_deadline(),
            self.log.next_expiry(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// The id that the next broadcast of this node will have.
    pub fn next_id(&self) -> MessageId {
        MessageId { origin: self.identity, incarnation: self.incarnation, sequence: self.published }
    }

    /// Returns the incarnation of this node's process.
    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// Returns this node's neighbors. With full membership, these are all other members.
    pub fn peers(&self) -> Peers<'_> {
        self.membership.peers()
    }

    /// Returns HyParView's candidates for replacing a neighbor. Empty with full membership.
    pub fn passive_view(&self) -> &[NodeId] {
        match &self.membership {
            PeerSampler::Full(_) => &[],
            PeerSampler::HyParView(views) => views.passive(),
        }
    }

    /// Returns the peers with an outstanding JOIN or NEIGHBOR request.
    pub fn asked(&self) -> Vec<NodeId> {
        match &self.membership {
            PeerSampler::Full(_) => Vec::new(),
            PeerSampler::HyParView(views) => views.asked().collect(),
        }
    }

    /// Returns the eager neighbors, which receive complete broadcasts, and the lazy neighbors,
    /// which receive only IDs. Returns `None` if the protocol does not distinguish them.
    pub fn links(&self) -> Option<(&[NodeId], &[NodeId])> {
        self.protocol.links()
    }

    /// Limits the age of the archived broadcasts whose payload begins with `tag`.
    pub(in crate::gossip) fn set_transient_tag(&mut self, tag: u8) {
        self.log.transient_tag = Some(tag);
    }

    pub(in crate::gossip) fn set_retention(&mut self, kib: usize) {
        self.log.set_retention(kib);
    }

    /// Returns the log of received broadcasts.
    pub fn log(&self) -> &MessageLog {
        &self.log
    }

    /// Returns the current counters.
    pub fn counters(&self) -> DisseminationCounters {
        DisseminationCounters {
            given_up: self.log.given_up,
            archive_overflows: self.log.overflows,
            ..self.counters.clone()
        }
    }

    /// Returns the number of entries in all tables except the views and the log.
    pub fn state_size(&self) -> usize {
        let views = match &self.membership {
            PeerSampler::Full(_) => 0,
            PeerSampler::HyParView(views) => views.state_size(),
        };
        views + self.protocol.state_size()
    }

    /// Describes a violated invariant, if there is one. Tests and simulations use this.
    pub fn flaw(&self) -> Option<String> {
        self.protocol.flaw(self.membership.peers())
    }

    /// Borrows the protocol, the exchange and the context that either of them needs.
    fn context<'a>(
        &'a mut self,
        now: Time,
        effects: &'a mut Effects,
    ) -> (&'a mut dyn Broadcast, &'a mut Exchange, Context<'a>) {
        let context = Context {
            now,
            identity: self.identity,
            peers: self.membership.peers(),
            log: &mut self.log,
            counters: &mut self.counters,
            effects,
            planted: self.planted,
        };
        (&mut *self.protocol, &mut self.exchange, context)
    }

    /// Calls the peer sampler, then reports added and removed neighbors to the protocol.
    fn with_membership<R>(
        &mut self,
        now: Time,
        effects: &mut Effects,
        work: impl FnOnce(&mut PeerSampler, &mut PeerSamplerContext<'_>) -> R,
    ) -> R {
        let mut changes = Vec::new();
        let mut context = PeerSamplerContext {
            now,
            counters: &mut self.counters,
            effects,
            changes: &mut changes,
            spare: self.protocol.links().map_or(&[], |(_, lazy)| lazy),
            planted: self.planted,
        };
        let result = work(&mut self.membership, &mut context);

        let (protocol, _, mut context) = self.context(now, effects);
        for (peer, change) in changes {
            match change {
                Change::Up => protocol.neighbor_up(&mut context, peer, false),
                Change::Spare => protocol.neighbor_up(&mut context, peer, true),
                Change::Down => protocol.neighbor_down(&mut context, peer),
            }
        }
        result
    }

    /// Logs a new broadcast, delivers it locally and passes it to the protocol.
    fn publish(&mut self, now: Time, payload: Payload, effects: &mut Effects) {
        let id = self.next_id();
        self.published += 1;
        self.counters.published += 1;
        self.counters.delivered += 1;
        let message = Message { id, payload };
        let is_new = self.log.take(now, &message, 0, None);
        assert!(is_new, "a local broadcast is published once");
        effects.delivered.push(Delivery { message, round: 0 });
        let (protocol, _, mut context) = self.context(now, effects);
        protocol.publish(&mut context, id);
    }

    /// Routes a peer's message to the peer sampler, the digest exchange or the protocol.
    fn on_peer(&mut self, now: Time, from: NodeId, message: DisseminationMessage, effects: &mut Effects) {
        if from == self.identity || is_too_long(&message) {
            self.counters.messages_invalid += 1;
            return;
        }

        match message {
            DisseminationMessage::HyParView(message) => {
                let is_valid = self
                    .with_membership(now, effects, |membership, context| membership.on_message(context, from, message));
                self.counters.messages_invalid += u64::from(!is_valid);
            }
            DisseminationMessage::Proximity(message) => {
                self.with_membership(now, effects, |membership, context| {
                    membership.on_proximity(context, from, message)
                });
            }
            DisseminationMessage::Exchange(message) => {
                let (protocol, exchange, mut context) = self.context(now, effects);
                for id in exchange.on_message(&mut context, from, message) {
                    protocol.learned(&mut context, from, id);
                }
            }
            message => {
                let for_neighbours =
                    matches!(message, DisseminationMessage::Gossip { .. } | DisseminationMessage::Plumtree(_));
                let (protocol, _, mut context) = self.context(now, effects);
                if !protocol.on_message(&mut context, from, message) {
                    self.counters.messages_invalid += 1;
                }
                // The sender wrongly considers this node a neighbor, so disconnect it.
                if for_neighbours && !self.membership.peers().contains(from) {
                    self.with_membership(now, effects, |membership, context| membership.on_non_neighbor(context, from));
                }
            }
        }
    }

    /// Runs the timers of all four parts that are due.
    fn on_deadline(&mut self, now: Time, effects: &mut Effects) {
        self.log.expire(now);
        if self.membership.next_deadline().is_some_and(|at| at <= now) {
            self.with_membership(now, effects, PeerSampler::on_deadline);
        }
        let (protocol, exchange, mut context) = self.context(now, effects);
        if protocol.next_deadline().is_some_and(|at| at <= now) {
            protocol.on_deadline(&mut context);
        }
        exchange.on_deadline(&mut context);
    }

    /// Adds the outgoing messages in `effects` to the traffic counters.
    fn account(&mut self, effects: &Effects) {
        for (_, message) in &effects.send {
            let payloads = message.payloads() as u64;
            let bytes = message.bytes() as u64;
            self.counters.payloads_sent += payloads;
            if payloads > 0 {
                self.counters.payload_bytes_sent += bytes;
            } else {
                self.counters.control_sent += 1;
                self.counters.control_bytes_sent += bytes;
            }
        }
    }
}

/// Returns whether a received message has a payload that exceeds the size limit.
fn is_too_long(message: &DisseminationMessage) -> bool {
    use crate::api::peer::dissemination::{ExchangeMessage, RumorMessage};
    let long = |message: &Message| message.payload.0.len() > Payload::TAGGED_MAX;
    match message {
        DisseminationMessage::Gossip { message, .. } => long(message),
        DisseminationMessage::Rumor(RumorMessage::Rumors { rumors: list, .. })
        | DisseminationMessage::Exchange(ExchangeMessage::Messages { messages: list }) => {
            list.iter().any(|(_, message)| long(message))
        }
        _ => false,
    }
}
