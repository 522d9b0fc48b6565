//! The peer messages of the conflict policy `dcc` (dotted causal containers).
//!
//! This policy retains concurrent values. A *dot* is the unique ID of a write. A *container* holds
//! the concurrent values of a key and its *causal context*, which summarizes the writes seen for
//! the key. To *join* two containers is to merge them. A *hint* is a write that a node stores for
//! an unreachable replica. A *fallback* (`StandIn`) is a node that substitutes for an unreachable
//! replica. A *view* is one version of the member list. Each message names its *lane*, the
//! prioritized stream on which it travels.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{OperationId, ReadAnswer, ScanAnswer, SyncMessage};
use crate::api::error::ClientError;
use crate::api::level::Level;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Value};
use crate::storage::causal::{Container, ExchangeMessage, Update, VersionVector};

/// A message of the policy `dcc`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum CausalMessage {
    /// Asks the receiver to join an update durably and acknowledge it. Used for writes and read
    /// repairs. Data lane.
    Write {
        /// Echoed in the acknowledgment.
        operation: OperationId,
        /// The container, with its full causal context.
        update: Update,
    },
    /// Confirms that an update is durable on the sender. Data lane.
    WriteAck {
        /// The operation of the write.
        operation: OperationId,
    },
    /// Requests the receiver's container for a key. Data lane.
    Read {
        /// Echoed in the reply.
        operation: OperationId,
        /// The key; the receiver must be one of its replicas.
        key: Key,
        /// Whether to return only the digest of the values.
        digest_only: bool,
    },
    /// Answer to a read. Data lane.
    ReadReply {
        /// The operation of the read.
        operation: OperationId,
        /// The replica's durable state for the key.
        answer: CausalAnswer,
    },
    /// Asks the receiver to coordinate a write, because only a replica of the key can create a dot
    /// for it. Data lane.
    Forward {
        /// Echoed in the reply.
        operation: OperationId,
        /// The key; the receiver must be one of its replicas.
        key: Key,
        /// The value to write, or `None` to delete the key.
        value: Option<Value>,
        /// The client's causal context. `None` stands for everything that the receiver has.
        seen: Option<VersionVector>,
        /// The acknowledgments to wait for, as a count or as a level that counts zones.
        #[serde(with = "crate::api::wire::count")]
        needed: Level,
        /// The number of acknowledgments required from the key's own replicas.
        primaries: u8,
    },
    /// Reports the outcome of a forwarded write. Data lane.
    Forwarded {
        /// The operation of the forwarded write.
        operation: OperationId,
        /// The reason for the failure, or `None` if the write is durable on enough replicas.
        error: Option<ClientError>,
    },
    /// Asks a fallback replica to store an update durably for the unreachable `owner`, and to reply
    /// with [`CausalMessage::WriteAck`]. Data lane.
    StandInWrite {
        /// Echoed in the acknowledgment.
        operation: OperationId,
        /// The replica for which the receiver is a fallback.
        owner: NodeId,
        /// The container, with its full causal context.
        update: Update,
    },
    /// Requests the container that a fallback replica holds for `owner`. The reply is
    /// [`CausalMessage::ReadReply`]. Data lane.
    StandInRead {
        /// Echoed in the reply.
        operation: OperationId,
        /// The replica for which the receiver is a fallback.
        owner: NodeId,
        /// The key.
        key: Key,
        /// Whether to return only the digest of the values.
        digest_only: bool,
    },
    /// Delivers hints to their owner, which joins them durably and acknowledges. Bulk lane.
    HandOver {
        /// Echoed in the acknowledgment.
        operation: OperationId,
        /// The containers, with their full causal contexts.
        updates: Vec<Update>,
    },
    /// Confirms that the updates of a [`CausalMessage::HandOver`] are durable, except those in
    /// `foreign`. Data lane.
    HandedOver {
        /// The operation of the hand-over.
        operation: OperationId,
        /// The positions of the updates that the sender could not accept, in ascending order.
        foreign: Vec<u32>,
    },
    /// Requests the receiver's entries in a key range, in key order. Data lane.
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
        /// The containers that have values, with their full causal contexts.
        answer: ScanAnswer<Container>,
    },
    /// Anti-entropy that finds missing writes by exchanging bitmap version vectors. Bulk lane.
    Exchange(ExchangeMessage),
    /// Merkle anti-entropy. Bulk lane.
    Sync(SyncMessage<Container>),
}

impl CausalMessage {
    /// Returns whether the message is only valid in the membership view in which it was created.
    pub fn is_about_owners(&self) -> bool {
        !matches!(
            self,
            CausalMessage::WriteAck { .. } | CausalMessage::ReadReply { .. } | CausalMessage::Forwarded { .. }
        )
    }
}

/// A replica's answer to a read under the policy `dcc`.
pub type CausalAnswer = ReadAnswer<Container>;
