//! The messages that nodes send to each other.
//!
//! The *coordinator* is the node that executes a client's request. A *version* is a value or a
//! tombstone with its timestamp. A *hint* is a write that a node stores for an unreachable replica.
//! A *fallback* (`StandIn`) is a node that substitutes for an unreachable replica. A *view* is one
//! version of the member list. Each message names its *lane*, the prioritized stream on which it
//! travels.
//!
//! `dcc` (dotted causal containers) is the conflict policy that retains concurrent values. It
//! stores a *container* instead of a version: the concurrent values of a key and a summary of the
//! writes seen for it.

pub(crate) mod causal;
pub(crate) mod dissemination;
mod expiry;
pub(crate) mod metadata;
pub(crate) mod proximity;
pub(crate) mod rateless;
pub(crate) mod recovery;
pub(crate) mod retirement;
pub(crate) mod swim;

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use self::causal::CausalMessage;
use self::dissemination::DisseminationMessage;
pub use self::expiry::ExpiryMessage;
use self::metadata::MetadataMessage;
pub use self::rateless::{RangeGroup, RatelessReply, RatelessRequest};
use self::recovery::{CrashVector, RecoveryMessage};
use self::retirement::RetirementReport;
use self::swim::SwimMessage;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Version, WallTime};
use crate::ring::topology::{MemberMap, View};

/// Identifies an operation of a coordinator, uniquely within its process. IDs depend on the
/// incarnation, so a restarted coordinator does not accept late replies to its previous process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct OperationId(pub u64);

/// A message between two nodes. A new variant goes last, because its position is its tag on the
/// wire, and needs a new protocol version.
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
    /// The progress of retiring former actors under `dcc`. Bulk lane.
    Retirement(RetirementReport),
    /// Tags a replica's answer to a coordinator with a crash vector.
    Answer {
        /// The processes that the sender knew when it answered.
        vector: CrashVector,
        /// The answer, which has no tag itself.
        #[serde(with = "inner")]
        message: Box<PeerMessage>,
    },
    /// A message about lost data.
    Recovery(RecoveryMessage),
    /// A probe of `detection: swim`, which travels like a heartbeat.
    Swim(SwimMessage),
    /// Replaces [`PeerMessage::WriteAck`] if the sender has a newer version. Data lane. Since version 3.
    WriteSuperseded {
        /// The operation of the write.
        operation: OperationId,
        /// The version that the sender has kept, which is durable.
        newer: NewerVersion,
    },
    /// A message about expired tombstones. Since version 3.
    Expiry(ExpiryMessage),
}

/// The facts from which a coordinator decides whether a version that supersedes its write is concurrent with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewerVersion {
    /// The timestamp of the version.
    pub stamp: WallTime,
    /// The nanoseconds since the replica stored the version. It is `None` if that was long ago, or if the timestamp
    /// did not match the replica's clock.
    pub age_ns: Option<u64>,
    /// The replica's wall clock.
    pub wall: WallTime,
}

/// The messages by which nodes converge on one membership view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RingMessage {
    /// Lists all members that the sender knows. It uses the data lane, so that it arrives before
    /// later messages on that lane whose view the receiver must check.
    Members(MemberMap),
    /// Reports the sender's progress in its current view. Control lane.
    Seen {
        /// The sender's view.
        view: View,
        /// Whether the sender durably has all data that it serves or will serve in that view.
        settled: bool,
    },
    /// Asks whether the receiver holds hints for the sender from before this view. Used under the
    /// policy `dcc`. Control lane.
    AnythingKept {
        /// The view.
        view: View,
    },
    /// Confirms that the sender holds no such hints and never will. A node does not reply while it
    /// still holds some. Control lane.
    NothingKept {
        /// The view of the question.
        view: View,
    },
}

impl PeerMessage {
    /// Returns whether the message is only valid in the membership view in which it was created.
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
                | PeerMessage::Retirement(_)
                | PeerMessage::Recovery(
                    RecoveryMessage::AskEpoch | RecoveryMessage::Request(..) | RecoveryMessage::Removal(..)
                )
        )
    }

    /// Returns the operation that this message answers, if it is a replica's answer to a coordinator.
    pub(crate) fn answered_operation(&self) -> Option<OperationId> {
        match self {
            PeerMessage::WriteAck { operation }
            | PeerMessage::WriteSuperseded { operation, .. }
            | PeerMessage::ReadReply { operation, .. }
            | PeerMessage::MergeAck { operation, .. }
            | PeerMessage::ScanReply { operation, .. }
            | PeerMessage::Causal(
                CausalMessage::WriteAck { operation }
                | CausalMessage::ReadReply { operation, .. }
                | CausalMessage::HandedOver { operation, .. }
                | CausalMessage::ScanReply { operation, .. },
            ) => Some(*operation),
            _ => None,
        }
    }

    /// Returns the message without its view or crash vector.
    pub fn bare(&self) -> &PeerMessage {
        match self {
            PeerMessage::InView { message, .. } | PeerMessage::Answer { message, .. } => message,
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

    /// The positions of `InView` and `Answer` among the variants.
    const TAGGED: [u32; 2] = [15, 18];

    pub(super) fn serialize<S: Serializer>(message: &PeerMessage, serializer: S) -> Result<S::Ok, S::Error> {
        let bytes = postcard::to_vec(message).map_err(ser::Error::custom)?;
        serde_bytes::serialize(&bytes, serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Box<PeerMessage>, D::Error> {
        let bytes: Vec<u8> = serde_bytes::deserialize(deserializer)?;
        if postcard::take_from_bytes(&bytes).is_ok_and(|(variant, _)| TAGGED.contains(&variant)) {
            return Err(de::Error::custom("a tagged message is nested in another tagged message"));
        }
        crate::common::codec::decode_exact(&bytes).ok_or_else(|| de::Error::custom("not a message of this protocol"))
    }
}

impl PeerMessage {
    /// Returns whether the message may be sent as an unordered datagram. The next such message
    /// replaces a lost one, and a retransmission would be out of date.
    pub fn may_be_lost(&self) -> bool {
        matches!(self, PeerMessage::Heartbeat | PeerMessage::Swim(_))
    }
}

/// A replica's answer to a scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScanAnswer<V = Version> {
    /// All stored entries of the range. If `more` is set, the page covers the range only up to its
    /// last entry.
    Page {
        /// In key order.
        entries: Vec<(Key, V)>,
        /// Whether a limit was reached and more entries follow.
        more: bool,
    },
    /// The replica has not caught up yet and must not be counted.
    CatchingUp,
}

impl<V> ScanAnswer<V> {
    /// Converts the value of each entry to `U`.
    pub(crate) fn into_values<U: From<V>>(self) -> ScanAnswer<U> {
        match self {
            ScanAnswer::CatchingUp => ScanAnswer::CatchingUp,
            ScanAnswer::Page { entries, more } => ScanAnswer::Page {
                entries: entries.into_iter().map(|(key, entry)| (key, entry.into())).collect(),
                more,
            },
        }
    }
}

/// A replica's answer to a read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadAnswer<V = Option<Version>> {
    /// The complete version (`None` if nothing is stored), or the container with its full causal
    /// context.
    Full(V),
    /// The digest of the version or of the container's values. If nothing is stored, it is the
    /// digest of a fixed pattern.
    Digest([u8; 16]),
    /// The replica has not caught up yet and must not be counted.
    CatchingUp,
}

/// The messages of the Merkle exchange and of rateless set reconciliation. The initiator drives a
/// session and holds its state. The responder is stateless and answers each request from its
/// current store. A range is identified by its end token.
///
/// `question` is a request number that the initiator never reuses. The response echoes it, so that
/// the initiator can recognize late responses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SyncMessage<V = Version> {
    /// From the initiator: its hashes of some tree nodes. Level 0 of a tree is the root.
    Nodes {
        /// The request number.
        question: u64,
        /// The tree nodes, each with the initiator's hash.
        nodes: Vec<(TreeNode, [u8; 32])>,
    },
    /// From the responder: the hashes that differ from its own.
    NodesDiffer {
        /// The number of the request that this message answers.
        question: u64,
        /// The positions of the differing tree nodes in the request's list, in ascending order.
        differ: Vec<u32>,
    },
    /// From the initiator: its entries in some leaves, one page per leaf.
    Leaves {
        /// The request number.
        question: u64,
        /// The pages.
        pages: Vec<LeafPage>,
    },
    /// From the responder: the versions that each side lacks, in page order.
    LeavesReply {
        /// The number of the request that this message answers.
        question: u64,
        /// Versions that the initiator lacks, or for which it has a different version that is not
        /// newer.
        push: Vec<(Key, V)>,
        /// Keys that the responder lacks, or for which it has a different version that is not
        /// newer.
        want: Vec<Key>,
        /// The position to continue from if the response was truncated. `None` if it covers all
        /// pages.
        resume: Option<Resume>,
    },
    /// From the initiator: the versions that the responder requested.
    Values {
        /// The request number.
        question: u64,
        /// The versions.
        entries: Vec<(Key, V)>,
    },
    /// From the responder: confirms that the versions are durable.
    ValuesAck {
        /// The number of the request that this message answers.
        question: u64,
    },
    /// From the initiator: a request of rateless set reconciliation. It is sent only after the
    /// responder has sent a [`SyncMessage::RatelessReply`] in the same session.
    RatelessRequest {
        /// The request number.
        question: u64,
        /// The ranges that the request is about.
        group: RangeGroup,
        /// The request.
        request: RatelessRequest<V>,
    },
    /// From the responder: a reply of rateless set reconciliation.
    RatelessReply {
        /// The number of the request that this message answers.
        question: u64,
        /// The sum of the digests of the responder's records in the ranges, after the request.
        fingerprint: [u8; 16],
        /// The reply.
        reply: RatelessReply<V>,
    },
}

/// Names a node of a Merkle tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TreeNode {
    /// The end token of the ring range that the tree covers.
    pub range: u64,
    /// The depth of the node in the tree, where 0 is the root.
    pub level: u8,
    /// Position in the level, from 0.
    pub position: u32,
}

/// The initiator's entries in one leaf of a Merkle tree. The page covers the keys that follow
/// `after`, up to and including `until`, in the order of the storage table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeafPage {
    /// End token of the range.
    pub range: u64,
    /// Position of the leaf.
    pub leaf: u32,
    /// The exclusive start of the page, or `None` for the start of the leaf.
    pub after: Option<Key>,
    /// The inclusive end of the page, or `None` for the end of the leaf.
    pub until: Option<Key>,
    /// The entries, in the order of the storage table.
    pub entries: Vec<LeafEntry>,
}

/// An entry of a [`LeafPage`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeafEntry {
    /// The key.
    pub key: Key,
    /// Stamp of the version, nanoseconds of the wall clock.
    pub stamp: u64,
    /// Digest of key and version.
    pub digest: [u8; 16],
}

/// The position at which a [`SyncMessage::LeavesReply`] stopped. The response covers all pages
/// before `page`, and the keys of `page` up to and including `after`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resume {
    /// The position of the first incomplete page in the request's list.
    pub page: u32,
    /// The last key that the response covers in that page, or `None` if it covers no key there.
    pub after: Option<Key>,
}
