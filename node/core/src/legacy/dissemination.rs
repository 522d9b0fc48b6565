//! The released interface of the dissemination layer.

use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::planted::Planted;
use crate::api::io::Link;
use crate::api::peer::dissemination::{
    DisseminationMessage as Current, ExchangeMessage, HyParViewMessage, Message, Payload, PlumtreeMessage, RumorMessage,
};
use crate::api::peer::version1;
use crate::common::types::{NodeId, Time};
use crate::config::dissemination::DisseminationConfig;
use crate::gossip::dissemination::{self as current, Delivery, Dissemination};

/// A message of one of the broadcast or overlay protocols.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DisseminationMessage {
    /// Carries a broadcast under `direct`, `tree` and `plumtree` (the paper's GOSSIP).
    Gossip {
        /// The number of hops that the broadcast has traveled when it arrives.
        round: u16,
        /// The broadcast.
        message: Message,
    },
    /// Rumor mongering.
    Rumor(RumorMessage),
    /// Digest exchange.
    Exchange(ExchangeMessage),
    /// Plumtree.
    Plumtree(PlumtreeMessage),
    /// HyParView.
    HyParView(HyParViewMessage),
}

impl DisseminationMessage {
    /// Returns the number of broadcasts that the message carries.
    #[inline]
    pub fn payloads(&self) -> usize {
        match self {
            DisseminationMessage::Gossip { .. } => 1,
            DisseminationMessage::Rumor(RumorMessage::Rumors { rumors, .. }) => rumors.len(),
            DisseminationMessage::Exchange(ExchangeMessage::Messages { messages }) => messages.len(),
            _ => 0,
        }
    }

    /// Returns the encoded size in bytes, excluding framing and transport.
    #[inline]
    pub fn bytes(&self) -> usize {
        postcard::serialized_size(self).expect("messages of this crate always serialize")
    }

    #[inline]
    pub(super) fn from_current(message: Current) -> Self {
        match message {
            Current::Gossip { round, message } => Self::Gossip { round, message },
            Current::Rumor(message) => Self::Rumor(message),
            Current::Exchange(message) => Self::Exchange(message),
            Current::Plumtree(message) => Self::Plumtree(message),
            Current::HyParView(message) => Self::HyParView(message),
            Current::Proximity(message) => Self::HyParView(version1::encode_proximity(message)),
        }
    }

    #[inline]
    pub(super) fn into_current(self) -> Current {
        match self {
            Self::Gossip { round, message } => Current::Gossip { round, message },
            Self::Rumor(message) => Current::Rumor(message),
            Self::Exchange(message) => Current::Exchange(message),
            Self::Plumtree(message) => Current::Plumtree(message),
            Self::HyParView(message) => version1::decode_hyparview(message),
        }
    }
}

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

/// The actions that the caller must execute after an input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// The messages to send, in order per peer. The caller dials a peer that has no link, and
    /// reports a failure as [`Link::Down`].
    pub send: Vec<(NodeId, DisseminationMessage)>,
    /// Broadcasts delivered, own ones included.
    pub delivered: Vec<Delivery>,
}

impl Effects {
    #[inline]
    fn from_current(effects: current::Effects) -> Effects {
        let send = effects.send.into_iter().map(|(to, message)| (to, DisseminationMessage::from_current(message)));
        Effects { send: send.collect(), delivered: effects.delivered }
    }
}

impl Dissemination {
    /// Starts the layer. `members` must be sorted and include this node, `incarnation` must be
    /// unique among this node's starts, and `config` must be valid.
    #[inline]
    pub fn new(
        config: &DisseminationConfig,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        members: Arc<[NodeId]>,
        seed: &[u8; 32],
        now: Time,
    ) -> (Dissemination, Effects) {
        let (layer, effects) = Dissemination::boot(config, planted.into(), identity, incarnation, members, seed, now);
        (layer, Effects::from_current(effects))
    }

    /// Handles one input and returns its effects.
    #[inline]
    pub fn handle(&mut self, now: Time, input: DisseminationInput) -> Effects {
        let input = match input {
            DisseminationInput::Publish(payload) => current::DisseminationInput::Publish(payload),
            DisseminationInput::Peer { from, message } => {
                current::DisseminationInput::Peer { from, message: message.into_current() }
            }
            DisseminationInput::Link { peer, state } => current::DisseminationInput::Link { peer, state },
            DisseminationInput::Deadline => current::DisseminationInput::Deadline,
            DisseminationInput::Members(members) => current::DisseminationInput::Members(members),
        };
        Effects::from_current(self.step(now, input))
    }
}
