//! The client API: requests and responses.
//!
//! Every failure is either *definite* (no replica can ever apply the write) or *indeterminate* (the
//! write may have been applied, or may be applied later). Reporting an indeterminate failure as
//! definite would corrupt the history.
//!
//! The *coordinator* is the node that receives a request. With a *sloppy quorum*, a *fallback
//! replica* substitutes for an unreachable replica. A *hint* is a write that a node stores for an
//! unreachable replica. A *stamp* is the timestamp of a write.
//!
//! `dcc` (dotted causal containers) is the conflict policy that retains concurrent values, which
//! are called *siblings*. Under this policy, a *dot* is the unique ID of a write, and a *causal
//! context* summarizes the writes that a read has seen.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::error::{ClientError, ClientErrorKind};
use super::level::{Level, ReadOptions, WriteOptions};
use super::overlay::OverlayReport;
use super::peer::dissemination::MessageId;
use super::status::{RepairReport, RingReport, StatusReport};
use super::wire;
use crate::common::counters::Counters;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Value, WallTime};
use crate::storage::metadata::members::Member;
use crate::storage::metadata::options::OptionRecord;

/// A request from a client to a node. A new variant goes last, because its position is its tag on the wire.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ClientRequest {
    /// Write a value.
    Put {
        /// The key.
        key: Key,
        /// The value.
        value: Value,
        /// Acknowledgements to wait for.
        level: Level,
    },
    /// Read a value.
    Get {
        /// The key.
        key: Key,
        /// The number of replicas that must respond.
        level: Level,
    },
    /// Write a tombstone.
    Delete {
        /// The key.
        key: Key,
        /// Acknowledgements to wait for.
        level: Level,
    },
    /// Report the node's counters, links, digests and Merkle roots.
    Status,
    /// List the node's own entries in byte order of their keys, including tombstones. No other
    /// replica takes part.
    LocalScan {
        /// Start after this key. `None` starts at the first key.
        after: Option<Key>,
        /// At most this many entries (the node may give fewer per answer).
        limit: u32,
    },
    /// List the replicas of a key in preference order, according to this node's view of the ring.
    Locate {
        /// The key.
        key: Key,
    },
    /// Write a value or a tombstone, with all options.
    PutWith {
        /// The key.
        key: Key,
        /// The value; `None` deletes.
        value: Option<Value>,
        /// The conditions for acknowledging the write.
        options: WriteOptions,
    },
    /// Read a value, with all options.
    GetWith {
        /// The key.
        key: Key,
        /// The conditions for answering the read.
        options: ReadOptions,
    },
    /// Read the values of a range of keys, in key order (by bytes), as a read of each key would.
    Scan {
        /// The keys to read.
        range: KeyRange,
        /// At most this many rows (the node may give fewer per answer).
        limit: u32,
        /// The number of replicas that must respond for each key.
        level: Level,
    },
    /// Write or delete a value with the causal context of an earlier read. Requires the policy
    /// `dcc`.
    #[serde(with = "wire::write")]
    Write {
        /// The key.
        key: Key,
        /// `None` deletes.
        value: Option<Value>,
        /// The conditions for acknowledging the write.
        options: WriteOptions,
        /// The context from [`ClientResponse::Siblings`], or empty if the client has read nothing.
        /// A delete with an empty context removes the values that the coordinating replica has.
        context: Vec<u8>,
    },
    /// Compare all data with every neighbor by Merkle trees, and repair both sides.
    Repair,
    /// Broadcast a payload to all members, including this node.
    Publish {
        /// At most [`super::peer::dissemination::Payload::LENGTH_MAX`] bytes.
        payload: Value,
    },
    /// List the broadcasts delivered at this node, in delivery order. The node retains the newest
    /// few thousand.
    Deliveries {
        /// The number of the last delivery that the client has, or 0 to start at the first.
        after: u64,
        /// At most this many (the node may give fewer per answer).
        limit: u32,
    },
    /// List the members that this node knows, ordered by ID.
    Members {
        /// Start after this ID. `None` starts at the first member.
        after: Option<NodeId>,
        /// At most this many (the node may give fewer per answer).
        limit: u32,
    },
    /// List the cluster options that this node knows, ordered by name.
    Options {
        /// Start after this name. `None` starts at the first option.
        after: Option<String>,
        /// At most this many (the node may give fewer per answer).
        limit: u32,
    },
    /// Change a cluster-wide option: a setting that can change while the cluster runs, or a name
    /// that begins with `schema.` or `keyspace.`.
    SetOption {
        /// The name of the option.
        name: String,
        /// The new value.
        value: String,
    },
    /// Report the node's neighbors in the overlay, which is the graph along which broadcasts
    /// travel.
    Overlay,
    /// Report the members of the ring and the progress of ring changes.
    Ring,
    /// Make this node hand over its ranges and leave permanently.
    Leave,
    /// Permanently remove a dead member without replacing it. Other members take over its ranges.
    Remove {
        /// The member to remove.
        node: NodeId,
    },
    /// Report a status without Merkle roots, for which the node does not scan a large store.
    QuickStatus,
}

impl ClientRequest {
    /// Returns whether this is a read or a write of one key, which waits for the key's replicas.
    pub fn is_coordinated(&self) -> bool {
        use ClientRequest::{Delete, Get, GetWith, Put, PutWith, Write};
        matches!(self, Put { .. } | Get { .. } | Delete { .. } | PutWith { .. } | GetWith { .. } | Write { .. })
    }
}

/// A member, as known to the responding node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownMember {
    /// The member.
    pub member: Member,
    /// The node that marked this incarnation of the member down, if any.
    pub down: Option<NodeId>,
}

/// A cluster option, as known to the responding node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeOption {
    /// Its name.
    pub name: String,
    /// Its value and version.
    pub option: OptionRecord,
}

/// A row of [`ClientRequest::Scan`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The key.
    pub key: Key,
    /// Its value.
    pub value: Value,
    /// The stamp of the value.
    pub stamp: WallTime,
}

/// A row of [`ClientRequest::Scan`] under the policy `dcc`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiblingRow {
    /// The key.
    pub key: Key,
    /// Its values, at least one; see [`ClientResponse::Siblings`].
    pub values: Vec<Value>,
    /// The context to send with the write that replaces these values.
    pub context: Vec<u8>,
}

/// An entry returned by [`ClientRequest::LocalScan`]. Under the policy `dcc`, the stamp is a prefix
/// of the digest of the values and their dots, and the value lists all siblings in dot order, one
/// per line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalEntry {
    /// The key.
    pub key: Key,
    /// Its stamp.
    pub stamp: WallTime,
    /// Its value; `None` is a tombstone.
    pub value: Option<Value>,
}

/// A broadcast that was delivered at a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivered {
    /// The position among the deliveries of the node's process, starting at 1.
    pub number: u64,
    /// The cluster-wide ID of the broadcast.
    pub id: MessageId,
    /// The published bytes.
    pub payload: Value,
}

/// A response from a node to a client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ClientResponse {
    /// The write is durable on as many replicas as the level asks.
    Written {
        /// The timestamp assigned to the write.
        stamp: WallTime,
    },
    /// The newest value among the replicas asked.
    Read {
        /// `None`: never written, or deleted.
        value: Option<Value>,
        /// The stamp of the value or tombstone; `None`: nothing is stored.
        stamp: Option<WallTime>,
    },
    /// Answer to [`ClientRequest::Status`].
    #[serde(with = "wire::status")]
    Status(StatusReport),
    /// Answer to [`ClientRequest::LocalScan`].
    Entries {
        /// In key order.
        entries: Vec<LocalEntry>,
        /// Whether more entries follow.
        more: bool,
    },
    /// Answer to [`ClientRequest::Locate`].
    Replicas(Vec<NodeId>),
    /// The request failed, or its outcome is indeterminate.
    Failed(ClientError),
    /// The result of a read under the policy `dcc`.
    Siblings {
        /// The values that no write has replaced yet, in dot order. Empty if the key was never
        /// written or was deleted.
        values: Vec<Value>,
        /// The context to send with the write that replaces these values.
        context: Vec<u8>,
    },
    /// Answer to [`ClientRequest::Repair`].
    Repaired {
        /// One report per repaired neighbor, in order of completion.
        done: Vec<RepairReport>,
        /// The neighbors that were skipped because they were down or did not finish in time.
        left_out: Vec<NodeId>,
    },
    /// Answer to [`ClientRequest::Scan`].
    Rows {
        /// In key order.
        rows: Vec<Row>,
        /// The [`KeyRange::from`] of the next page, or `None` if the range has no more rows. A
        /// short or empty page is not necessarily the last.
        next: Option<KeyBound>,
    },
    /// The broadcast has started. This does not guarantee delivery to any node.
    Published {
        /// The ID of the broadcast.
        id: MessageId,
    },
    /// Answer to [`ClientRequest::Deliveries`].
    Deliveries {
        /// In the order of their deliveries.
        deliveries: Vec<Delivered>,
        /// The value of `after` for the next request.
        next: u64,
        /// The number of deliveries that the client missed: they come after the request's `after`,
        /// but the node has already discarded them.
        missed: u64,
        /// The incarnation of the node's process. A new process numbers its deliveries from 1
        /// again.
        incarnation: u64,
    },
    /// Answer to [`ClientRequest::Members`]. Members that have left remain listed for a minute.
    Members {
        /// The members, ordered by ID.
        members: Vec<KnownMember>,
        /// Whether more members follow.
        more: bool,
    },
    /// Answer to [`ClientRequest::Options`].
    Options {
        /// The options, ordered by name.
        options: Vec<NodeOption>,
        /// Whether more options follow.
        more: bool,
    },
    /// The change is durable on this node and is being propagated to the others.
    OptionSet {
        /// The version of the option, which counts its changes.
        version: u64,
    },
    /// Answer to [`ClientRequest::Overlay`].
    Overlay(OverlayReport),
    /// Answer to [`ClientRequest::Ring`], [`ClientRequest::Leave`] and [`ClientRequest::Remove`].
    Ring(RingReport),
    /// Answer to [`ClientRequest::Scan`] under the policy `dcc`.
    SiblingRows {
        /// In key order.
        rows: Vec<SiblingRow>,
        /// The start of the next page, as in [`ClientResponse::Rows`].
        next: Option<KeyBound>,
    },
}

impl Counters {
    /// Counts a request that can never be executed, and returns the response for it.
    pub(crate) fn refusal(&mut self, message: impl Into<String>) -> ClientResponse {
        ClientResponse::Failed(self.error(ClientErrorKind::Refused, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_range_contains_exactly_the_keys_with_that_prefix() {
        let key = |bytes: &[u8]| Key(bytes.to_vec());
        for (prefix, inside, outside) in [
            (&b"ab"[..], &[&b"ab"[..], b"ab\0", b"ab\xff\xff"][..], &[&b"aa\xff"[..], b"ac", b"a", b"b"][..]),
            (b"a\xff", &[b"a\xff", b"a\xff\0"], &[b"a\xfe", b"b"]),
            (b"\xff", &[b"\xff", b"\xff\xff"], &[b"\xfe\xff"]),
            (b"", &[b"\0", b"\xff"], &[]),
        ] {
            let range = KeyRange::prefix(prefix);
            assert!(inside.iter().all(|bytes| range.contains(&key(bytes))), "{prefix:?}");
            assert!(!outside.iter().any(|bytes| range.contains(&key(bytes))), "{prefix:?}");
        }
        let behind = KeyRange { from: KeyBound::behind(&key(b"k")), to: None };
        assert!(!behind.contains(&key(b"k")) && behind.contains(&key(b"k\0")));
    }
}
