//! The peer messages of the broadcast and overlay protocols.
//!
//! The *overlay* is the graph of neighbors along which broadcasts travel. HyParView maintains it: a
//! node's *active view* is its set of neighbors. In Plumtree, a node sends complete broadcasts over
//! *eager* links and only their IDs over *lazy* links. In rumor mongering, a *rumor* is a broadcast
//! that a node is still spreading.
//!
//! Senders bound the lists in a message by `IDS_MAX` and `BATCH_BYTES_MAX`. A longer list is split
//! into several messages, never rejected.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::de::{Deserializer, Visitor};
use serde::{Deserialize, Serialize, Serializer};

use super::proximity::ProximityMessage;
use crate::common::types::NodeId;

/// The maximum number of message IDs in one list.
pub(crate) const IDS_MAX: usize = 512;
/// The maximum payload size of a message that carries several broadcasts, in bytes.
pub(crate) const BATCH_BYTES_MAX: usize = 64 * 1024;

/// Identifies a broadcast. IDs are never reused, because a restarted node has a new incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageId {
    /// The node that published the broadcast.
    pub origin: NodeId,
    /// The incarnation of the origin's process.
    pub incarnation: u64,
    /// Numbers that process's broadcasts consecutively from 0.
    pub sequence: u64,
}

/// The content of a broadcast, up to [`Payload::LENGTH_MAX`] bytes. Clones share the bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payload(pub Arc<[u8]>);

impl Payload {
    /// Longest payload, in bytes.
    pub const LENGTH_MAX: usize = 16 * 1024;
    /// The maximum length including the tag byte, which distinguishes application broadcasts from
    /// the node's own.
    pub const TAGGED_MAX: usize = Payload::LENGTH_MAX + 1;
}

impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Payload {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Payload, D::Error> {
        struct Bytes;
        impl<'de> Visitor<'de> for Bytes {
            type Value = Payload;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("bytes")
            }
            fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<Payload, E> {
                Ok(Payload(Arc::from(bytes)))
            }
        }
        deserializer.deserialize_bytes(Bytes)
    }
}

/// A broadcast.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The ID of the broadcast.
    pub id: MessageId,
    /// Its content.
    pub payload: Payload,
}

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
    /// The search for near neighbors. Since protocol version 2.
    Proximity(ProximityMessage),
}

/// Rumor mongering (Demers and others 1987).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RumorMessage {
    /// Carries rumors that the sender is spreading, either unrequested or in reply to `Pull`.
    Rumors {
        /// The broadcasts, each with the number of hops that it has traveled when it arrives.
        rumors: Vec<(u16, Message)>,
        /// Whether the sender wants to know which rumors were new to the receiver.
        feedback: bool,
    },
    /// Reports which rumors were new to the node that received them.
    Feedback {
        /// The rumors that were new.
        needed: Vec<MessageId>,
        /// The rumors that the node already had.
        known: Vec<MessageId>,
    },
    /// Requests the rumors that the receiver is still spreading.
    Pull,
}

/// The digest exchange. Each variant is the reply to the previous variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExchangeMessage {
    /// Requests an offer.
    Ask,
    /// Lists the broadcasts that the sender can supply.
    Offer {
        /// The IDs of the offered broadcasts, in ascending order.
        ids: Vec<MessageId>,
    },
    /// Requests some of the offered broadcasts.
    Want {
        /// The IDs of the requested broadcasts, in ascending order.
        ids: Vec<MessageId>,
    },
    /// Carries the requested broadcasts.
    Messages {
        /// The broadcasts, each with the number of hops that it has traveled when it arrives.
        messages: Vec<(u16, Message)>,
    },
}

/// Plumtree (Leitao, Pereira, Rodrigues 2007); its GOSSIP is [`DisseminationMessage::Gossip`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlumtreeMessage {
    /// Announces broadcasts that the sender has.
    IHave {
        /// The IDs, each with the number of hops that the broadcast took to reach the sender.
        announced: Vec<(MessageId, u16)>,
    },
    /// Makes the link eager and requests a missing broadcast.
    Graft {
        /// The missing broadcast, or `None` to only make the link eager.
        id: Option<MessageId>,
    },
    /// Makes the link lazy, so that the receiver announces broadcasts instead of sending them.
    Prune,
}

/// The urgency of a request to become a neighbor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Priority {
    /// Accepted only if the active view has a free slot.
    Low,
    /// Always accepted, and the reply names the evicted neighbor. The sender is trading a neighbor
    /// to mix the overlay.
    Swap,
    /// Always accepted. The sender has no neighbor, is new, or is reconnecting a partitioned
    /// overlay.
    High,
}

/// HyParView (Leitao, Pereira, Rodrigues 2007).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HyParViewMessage {
    /// Asks to join the overlay.
    Join,
    /// Announces a new node along a random walk.
    ForwardJoin {
        /// The new node.
        node: NodeId,
        /// The number of hops left in the random walk.
        ttl: u8,
    },
    /// Asks the receiver to add the sender to its active view.
    Neighbor {
        /// The urgency of the request.
        priority: Priority,
    },
    /// Answers a `Join` or a `Neighbor` request.
    NeighborReply {
        /// Whether the sender is now in the receiver's active view.
        accepted: bool,
        /// The neighbor that was evicted for a swap.
        replaced: Option<NodeId>,
    },
    /// Reports that the receiver is not, or is no longer, in the sender's active view.
    Disconnect {
        /// Nodes that can replace the sender in the receiver's view, with the preferred node first.
        alternatives: Vec<NodeId>,
    },
    /// Carries a sample of the nodes that `origin` knows along a random walk.
    Shuffle {
        /// The node that started the shuffle. Protocol version 1 reserves the ID 0 for the
        /// messages of the search for near neighbors.
        origin: NodeId,
        /// The number of hops left in the random walk.
        ttl: u8,
        /// The origin's sample, itself included.
        nodes: Vec<NodeId>,
    },
    /// Answers a `Shuffle` with the sender's own sample. It is sent directly to the origin.
    ShuffleReply {
        /// The sample.
        nodes: Vec<NodeId>,
    },
}

impl DisseminationMessage {
    /// Returns the number of broadcasts that the message carries.
    pub fn payloads(&self) -> usize {
        match self {
            DisseminationMessage::Gossip { .. } => 1,
            DisseminationMessage::Rumor(RumorMessage::Rumors { rumors, .. }) => rumors.len(),
            DisseminationMessage::Exchange(ExchangeMessage::Messages { messages }) => messages.len(),
            _ => 0,
        }
    }

    /// Returns the encoded size in bytes, excluding framing and transport.
    pub fn bytes(&self) -> usize {
        postcard::serialized_size(self).expect("messages of this crate always serialize")
    }
}

/// Splits broadcasts into lists whose payloads stay below `BATCH_BYTES_MAX`.
pub(crate) fn batches(messages: Vec<(u16, Message)>) -> Vec<Vec<(u16, Message)>> {
    crate::common::paging::split(messages, BATCH_BYTES_MAX, |(_, message)| message.payload.0.len() + 32)
}
