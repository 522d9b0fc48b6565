//! What nodes say to each other under the policy `dcc`.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{OperationId, ReadAnswer, ScanAnswer, SyncMessage};
use crate::api::error::ClientError;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Value};
use crate::storage::causal::{Container, ExchangeMessage, Update, VersionVector};

/// A message of the policy `dcc`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum CausalMessage {
    /// Join this, make it durable, acknowledge. Writes and read repairs alike. Data lane.
    Write {
        /// Comes back in the acknowledgement.
        operation: OperationId,
        /// The container, filled.
        update: Update,
    },
    /// That update is durable here. Data lane.
    WriteAck {
        /// The operation of the write.
        operation: OperationId,
    },
    /// Tell me what you know of this key. Data lane.
    Read {
        /// Comes back in the answer.
        operation: OperationId,
        /// The key; the receiver must be one of its replicas.
        key: Key,
        /// Only the digest of the values.
        digest_only: bool,
    },
    /// Answer to a read. Data lane.
    ReadReply {
        /// The operation of the read.
        operation: OperationId,
        /// What is known, durably.
        answer: CausalAnswer,
    },
    /// Coordinate this write: only a replica of the key can make a dot for it. Data lane.
    Forward {
        /// Comes back in the answer.
        operation: OperationId,
        /// The key; the receiver must be one of its replicas.
        key: Key,
        /// `None` deletes.
        value: Option<Value>,
        /// What the client has seen; `None`: all that the receiver has.
        seen: Option<VersionVector>,
        /// Acknowledgements to wait for.
        needed: u8,
        /// Of these, replicas of the key itself.
        primaries: u8,
    },
    /// What became of it. Data lane.
    Forwarded {
        /// The operation of the forwarded write.
        operation: OperationId,
        /// `None`: it is durable on as many replicas as were asked for.
        error: Option<ClientError>,
    },
    /// Keep this for `owner`, which is out of reach, make it durable, acknowledge ([`CausalMessage::WriteAck`]). Data lane.
    StandInWrite {
        /// Comes back in the acknowledgement.
        operation: OperationId,
        /// The replica that the receiver stands in for.
        owner: NodeId,
        /// The container, filled.
        update: Update,
    },
    /// Tell me what you keep under this key for `owner` ([`CausalMessage::ReadReply`]). Data lane.
    StandInRead {
        /// Comes back in the answer.
        operation: OperationId,
        /// The replica that the receiver stands in for.
        owner: NodeId,
        /// The key.
        key: Key,
        /// Only the digest of the values.
        digest_only: bool,
    },
    /// Join these, which were kept for you while you were out of reach, make them durable, acknowledge. Bulk lane.
    HandOver {
        /// Comes back in the acknowledgement.
        operation: OperationId,
        /// The containers, filled.
        updates: Vec<Update>,
    },
    /// Of the updates of that [`CausalMessage::HandOver`] all but these are durable here. Data lane.
    HandedOver {
        /// The operation of the hand-over.
        operation: OperationId,
        /// Positions of updates that the sender can't take, ascending.
        foreign: Vec<u32>,
    },
    /// Tell me what you store in this range of keys, in key order. Data lane.
    Scan {
        /// Comes back in the reply.
        operation: OperationId,
        /// Which keys.
        range: KeyRange,
        /// At most so many entries.
        limit: u32,
    },
    /// Answer to a scan. Data lane.
    ScanReply {
        /// The operation of the scan.
        operation: OperationId,
        /// Where the answered range began.
        from: KeyBound,
        /// The containers with values, filled.
        answer: ScanAnswer<Container>,
    },
    /// Bitmap version vectors. Bulk lane.
    Exchange(ExchangeMessage),
    /// Merkle anti-entropy. Bulk lane.
    Sync(SyncMessage<Container>),
}

impl CausalMessage {
    /// Whether it must be carried out in the view of the members that it was made in.
    pub fn is_about_owners(&self) -> bool {
        !matches!(
            self,
            CausalMessage::WriteAck { .. } | CausalMessage::ReadReply { .. } | CausalMessage::Forwarded { .. }
        )
    }
}

/// What a replica answers to a read.
pub type CausalAnswer = ReadAnswer<Container>;
