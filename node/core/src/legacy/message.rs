//! The released form of the peer messages. It has the variants of protocol version 1.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::dissemination::DisseminationMessage;
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::metadata::MetadataMessage;
use crate::api::peer::{
    OperationId, PeerMessage as Current, ReadAnswer, RingMessage, ScanAnswer, SyncMessage, version1,
};
use crate::api::traffic::MessageKind;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Version};
use crate::ring::topology::View;

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum PeerMessage {
    /// Shows that the sender is alive. Sent as a datagram, or on the control lane if datagrams are
    /// unavailable.
    Heartbeat,
    /// Asks the receiver to merge a version durably and acknowledge it. Used for writes and read
    /// repairs. Data lane.
    Write {
        /// Echoed in the acknowledgment.
        operation: OperationId,
        /// The key; the receiver must be one of its replicas.
        key: Key,
        /// The version to merge.
        version: Version,
    },
    /// Confirms that the written version, or a newer one, is durable on the sender. Data lane.
    WriteAck {
        /// The operation of the write.
        operation: OperationId,
    },
    /// Requests the receiver's version of a key. Data lane.
    Read {
        /// Echoed in the reply.
        operation: OperationId,
        /// The key; the receiver must be one of its replicas.
        key: Key,
        /// Whether to return only the digest.
        digest_only: bool,
    },
    /// Answer to a read. Data lane.
    ReadReply {
        /// The operation of the read.
        operation: OperationId,
        /// The replica's durable state for the key.
        answer: ReadAnswer,
    },
    /// Merkle anti-entropy. Bulk lane.
    Sync(SyncMessage),
    /// Asks a fallback replica in a sloppy quorum to store a version durably for the unreachable
    /// `owner`, and to reply with [`PeerMessage::WriteAck`]. Data lane.
    StandInWrite {
        /// Echoed in the acknowledgment.
        operation: OperationId,
        /// The replica for which the receiver is a fallback.
        owner: NodeId,
        /// The key.
        key: Key,
        /// The version to keep.
        version: Version,
    },
    /// Requests the version that a fallback replica in a sloppy quorum holds for `owner`. The reply
    /// is [`PeerMessage::ReadReply`]. Data lane.
    StandInRead {
        /// Echoed in the reply.
        operation: OperationId,
        /// The replica for which the receiver is a fallback.
        owner: NodeId,
        /// The key.
        key: Key,
        /// Whether to return only the digest.
        digest_only: bool,
    },
    /// Asks the receiver to merge versions durably and acknowledge them. Hints and fallback copies
    /// use the bulk lane, and scan repairs use the data lane.
    Merge {
        /// Echoed in the acknowledgment.
        operation: OperationId,
        /// The versions. The receiver skips keys that it does not replicate.
        entries: Vec<(Key, Version)>,
    },
    /// Confirms that the entries of a [`PeerMessage::Merge`] are durable or superseded, except
    /// those in `foreign`. Data lane.
    MergeAck {
        /// The operation of the merge.
        operation: OperationId,
        /// The positions of the entries whose keys the sender does not replicate, in ascending
        /// order.
        foreign: Vec<u32>,
    },
    /// Requests the receiver's entries in a key range, in key order and including tombstones. Data
    /// lane.
    Scan {
        /// Echoed in the reply.
        operation: OperationId,
        /// The keys to scan.
        range: KeyRange,
        /// The maximum number of entries.
        limit: u32,
    },
    /// Answer to a scan. Data lane.
    ScanReply {
        /// The operation of the scan.
        operation: OperationId,
        /// The start of the range that this reply covers.
        from: KeyBound,
        /// The stored entries.
        answer: ScanAnswer,
    },
    /// A message of the policy `dcc`.
    Causal(CausalMessage),
    /// Dissemination: broadcasts and the overlay they travel on. Control lane.
    Dissemination(DisseminationMessage),
    /// Cluster metadata: the exchange of digests. Control lane.
    Metadata(MetadataMessage),
    /// Tags a message that depends on key ownership with the sender's membership view. An untagged
    /// message belongs to the view of the configuration. Tags are never nested.
    InView {
        /// The sender's view.
        view: View,
        /// The message.
        #[serde(with = "inner")]
        message: Box<PeerMessage>,
    },
    /// A message about the members of the ring.
    Ring(RingMessage),
}

impl PeerMessage {
    /// Returns whether the message is only valid in the membership view in which it was created.
    #[inline]
    pub fn is_about_owners(&self) -> bool {
        if let PeerMessage::Causal(message) = self {
            return message.is_about_owners();
        }
        matches!(
            self,
            PeerMessage::Write { .. }
                | PeerMessage::Read { .. }
                | PeerMessage::Sync(_)
                | PeerMessage::StandInWrite { .. }
                | PeerMessage::StandInRead { .. }
                | PeerMessage::Merge { .. }
                | PeerMessage::Scan { .. }
        )
    }

    /// Returns the message without its view tag.
    #[inline]
    pub fn bare(&self) -> &PeerMessage {
        match self {
            PeerMessage::InView { message, .. } => message,
            message => message,
        }
    }
}

/// Serializes a nested message as bytes, so that decoding can limit the nesting to one level.
mod inner {
    use alloc::boxed::Box;
    use alloc::vec::Vec;

    use serde::{Deserializer, Serializer, de, ser};

    use super::PeerMessage;
    use crate::ring::topology::View;

    pub(super) fn serialize<S: Serializer>(message: &PeerMessage, serializer: S) -> Result<S::Ok, S::Error> {
        let bytes = postcard::to_vec(message).map_err(ser::Error::custom)?;
        serde_bytes::serialize(&bytes, serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Box<PeerMessage>, D::Error> {
        let bytes: Vec<u8> = serde_bytes::deserialize(deserializer)?;
        let nested = PeerMessage::InView { view: View::INITIAL, message: Box::new(PeerMessage::Heartbeat) };
        let tag = postcard::to_vec(&nested).map_err(de::Error::custom)?[0];
        if bytes.first() == Some(&tag) {
            return Err(de::Error::custom("a view-tagged message is nested in another view-tagged message"));
        }
        crate::common::codec::decode_exact(&bytes).ok_or_else(|| de::Error::custom("not a message of this protocol"))
    }
}

impl PeerMessage {
    /// Returns whether the message may be sent as an unordered datagram. The next such message
    /// replaces a lost one, and a retransmission would be out of date.
    #[inline]
    pub fn may_be_lost(&self) -> bool {
        matches!(self, PeerMessage::Heartbeat)
    }

    #[inline]
    pub(super) fn from_current(message: Current) -> Self {
        match message {
            Current::Heartbeat => Self::Heartbeat,
            Current::Write { operation, key, version } => Self::Write { operation, key, version },
            Current::WriteAck { operation } => Self::WriteAck { operation },
            Current::Read { operation, key, digest_only } => Self::Read { operation, key, digest_only },
            Current::ReadReply { operation, answer } => Self::ReadReply { operation, answer },
            Current::Sync(message) => Self::Sync(message),
            Current::StandInWrite { operation, owner, key, version } => {
                Self::StandInWrite { operation, owner, key, version }
            }
            Current::StandInRead { operation, owner, key, digest_only } => {
                Self::StandInRead { operation, owner, key, digest_only }
            }
            Current::Merge { operation, entries } => Self::Merge { operation, entries },
            Current::MergeAck { operation, foreign } => Self::MergeAck { operation, foreign },
            Current::Scan { operation, range, limit } => Self::Scan { operation, range, limit },
            Current::ScanReply { operation, from, answer } => Self::ScanReply { operation, from, answer },
            Current::Causal(message) => Self::Causal(message),
            Current::Metadata(message) => Self::Metadata(message),
            Current::Ring(message) => Self::Ring(message),
            Current::Dissemination(message) => Self::Dissemination(DisseminationMessage::from_current(message)),
            Current::InView { view, message } => Self::InView { view, message: Self::from_current(*message).into() },
            Current::Retirement(report) => Self::Causal(version1::encode_retirement(&report)),
            Current::Answer { message, .. } => Self::from_current(*message),
            Current::Recovery(_) | Current::Swim(_) => Self::Heartbeat,
        }
    }

    #[inline]
    pub(super) fn into_current(self) -> Current {
        match self {
            Self::Heartbeat => Current::Heartbeat,
            Self::Write { operation, key, version } => Current::Write { operation, key, version },
            Self::WriteAck { operation } => Current::WriteAck { operation },
            Self::Read { operation, key, digest_only } => Current::Read { operation, key, digest_only },
            Self::ReadReply { operation, answer } => Current::ReadReply { operation, answer },
            Self::Sync(message) => Current::Sync(message),
            Self::StandInWrite { operation, owner, key, version } => {
                Current::StandInWrite { operation, owner, key, version }
            }
            Self::StandInRead { operation, owner, key, digest_only } => {
                Current::StandInRead { operation, owner, key, digest_only }
            }
            Self::Merge { operation, entries } => Current::Merge { operation, entries },
            Self::MergeAck { operation, foreign } => Current::MergeAck { operation, foreign },
            Self::Scan { operation, range, limit } => Current::Scan { operation, range, limit },
            Self::ScanReply { operation, from, answer } => Current::ScanReply { operation, from, answer },
            Self::Metadata(message) => Current::Metadata(message),
            Self::Ring(message) => Current::Ring(message),
            Self::Causal(message) => version1::decode_causal(message),
            Self::Dissemination(message) => Current::Dissemination(message.into_current()),
            Self::InView { view, message } => Current::InView { view, message: message.into_current().into() },
        }
    }
}

impl MessageKind {
    /// Returns the kind of `message`.
    #[inline]
    pub fn of(message: &PeerMessage) -> MessageKind {
        message.clone().into_current().kind()
    }
}
