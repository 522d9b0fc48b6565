//! The client API: what a client may ask a node, and what it hears.
//!
//! A failure says whether it is *definite* (no replica can ever apply the write) or *indeterminate* (it may have
//! happened, or may still). Guessing "failed" for "unknown" is the classic way to corrupt a history.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use super::error::{ClientError, ClientErrorKind};
use super::overlay::OverlayReport;
use super::peer::dissemination::MessageId;
use super::status::{RepairReport, RingReport, StatusReport};
use crate::common::counters::Counters;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Value, WallTime};
use crate::storage::metadata::members::Member;
use crate::storage::metadata::options::OptionRecord;

/// How many replicas must take part: `one`, `two`, `three`, `quorum`, `all`, a plain number, or, of writes, `any`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Level {
    /// One replica.
    One,
    /// Two replicas.
    Two,
    /// Three replicas.
    Three,
    /// More than half of the replicas of the key.
    Quorum,
    /// Every replica of the key.
    All,
    /// A plain R or W.
    Count(u8),
    /// Writes only: one replica, or a hint that the coordinator holds durably for one.
    Any,
}

impl Level {
    /// Replicas needed when a key has `replication` of them. May exceed `replication`: such a request is refused.
    pub fn needed(self, replication: usize) -> usize {
        match self {
            Level::One => 1,
            Level::Two => 2,
            Level::Three => 3,
            Level::Quorum => replication / 2 + 1,
            Level::All => replication,
            Level::Count(n) => usize::from(n),
            // A hint may stand in for it; the coordinator of a write knows.
            Level::Any => 1,
        }
    }

    /// So many replicas.
    pub(crate) fn of(count: usize) -> Level {
        Level::Count(u8::try_from(count).unwrap_or(u8::MAX))
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Level::One => f.write_str("one"),
            Level::Two => f.write_str("two"),
            Level::Three => f.write_str("three"),
            Level::Quorum => f.write_str("quorum"),
            Level::All => f.write_str("all"),
            Level::Count(n) => write!(f, "{n}"),
            Level::Any => f.write_str("any"),
        }
    }
}

impl FromStr for Level {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Level, Self::Err> {
        const ALLOWED: &str =
            "expected a consistency level: any (writes only), one, two, three, quorum, all, or a number from 1 to 255";
        let lower = text.to_ascii_lowercase();
        match lower.as_str() {
            "one" => Ok(Level::One),
            "two" => Ok(Level::Two),
            "three" => Ok(Level::Three),
            "quorum" => Ok(Level::Quorum),
            "all" => Ok(Level::All),
            "any" => Ok(Level::Any),
            number => match number.parse::<u8>() {
                Ok(n) if n > 0 => Ok(Level::Count(n)),
                _ => Err(ALLOWED),
            },
        }
    }
}

/// How a write is to be acknowledged. Every condition must be met; a level that can't be met is refused or unavailable
/// before anything is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteOptions {
    /// W: acknowledgements to wait for. With a sloppy quorum fallback replicas count.
    pub level: Level,
    /// Riak's PW: so many of them from the key's own replicas. Fallback replicas and hints never count.
    pub primaries: Option<Level>,
    /// Riak's DW: so many of them durable. Nothing is ever acknowledged here before it is durable, so this only raises W;
    /// the coordinator's hint for `any` does not count.
    pub durable: Option<Level>,
}

impl From<Level> for WriteOptions {
    fn from(level: Level) -> WriteOptions {
        WriteOptions { level, primaries: None, durable: None }
    }
}

/// How a read is to be answered. Every condition must be met.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadOptions {
    /// R: replicas to hear. With a sloppy quorum fallback replicas count.
    pub level: Level,
    /// Riak's PR: so many of them the key's own replicas.
    pub primaries: Option<Level>,
}

impl From<Level> for ReadOptions {
    fn from(level: Level) -> ReadOptions {
        ReadOptions { level, primaries: None }
    }
}

/// What a client may ask.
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
        /// Replicas to ask.
        level: Level,
    },
    /// Write a tombstone.
    Delete {
        /// The key.
        key: Key,
        /// Acknowledgements to wait for.
        level: Level,
    },
    /// Counters, links, digests and Merkle roots of the node asked.
    Status,
    /// What the node asked stores itself, tombstones included, in key order (by bytes): no other replica takes part.
    LocalScan {
        /// Start behind this key; `None` starts at the first.
        after: Option<Key>,
        /// At most this many entries (the node may give fewer per answer).
        limit: u32,
    },
    /// The replicas of a key, in preference order, as the node asked sees the ring.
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
        /// How it is to be acknowledged.
        options: WriteOptions,
    },
    /// Read a value, with all options.
    GetWith {
        /// The key.
        key: Key,
        /// How it is to be answered.
        options: ReadOptions,
    },
    /// Read the values of a range of keys, in key order (by bytes), as a read of each key would.
    Scan {
        /// Which keys.
        range: KeyRange,
        /// At most this many rows (the node may give fewer per answer).
        limit: u32,
        /// Replicas of each key to hear.
        level: Level,
    },
    /// Write a value, or delete without one, having seen what a read returned. For the policy `dcc`.
    Write {
        /// The key.
        key: Key,
        /// `None` deletes.
        value: Option<Value>,
        /// Acknowledgements to wait for.
        level: Level,
        /// As [`ClientResponse::Siblings`] gave it; empty: nothing was seen. (A delete that has seen nothing removes what the
        /// replica that coordinates it knows.)
        context: Vec<u8>,
    },
    /// Compare everything with every neighbour now, by Merkle trees, and repair both ways.
    Repair,
    /// Broadcast this to all members, this node included.
    Publish {
        /// At most [`super::peer::dissemination::Payload::LENGTH_MAX`] bytes.
        payload: Value,
    },
    /// What was broadcast and delivered at the node asked, in the order of its deliveries. It keeps the newest few thousand.
    Deliveries {
        /// The number of the last one that the client has; 0: from the first.
        after: u64,
        /// At most this many (the node may give fewer per answer).
        limit: u32,
    },
    /// The members of the cluster as the node asked knows them, by id.
    Members {
        /// Start behind this one; `None` starts at the first.
        after: Option<NodeId>,
        /// At most this many (the node may give fewer per answer).
        limit: u32,
    },
    /// The options of the cluster as the node asked knows them, by name.
    Options {
        /// Start behind this one; `None` starts at the first.
        after: Option<String>,
        /// At most this many (the node may give fewer per answer).
        limit: u32,
    },
    /// Change an option of the whole cluster: one of [`crate::config::ClusterConfig::OPTIONS`], or a name that begins with `schema.` or
    /// `keyspace.`.
    SetOption {
        /// Its name.
        name: String,
        /// Its value.
        value: String,
    },
    /// Report your place in the overlay.
    Overlay,
    /// The members of the ring, and how far its changes are.
    Ring,
    /// The node asked hands its ranges over and leaves for good.
    Leave,
    /// A dead member that nobody replaces is out for good, and others take its ranges.
    Remove {
        /// Which one.
        node: NodeId,
    },
}

/// A member as the node asked knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownMember {
    /// The member.
    pub member: Member,
    /// Who holds this incarnation of it for dead.
    pub down: Option<NodeId>,
}

/// An option as the node asked knows it.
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
    /// To be sent with the write that replaces them.
    pub context: Vec<u8>,
}

/// An entry of [`ClientRequest::LocalScan`]. Under the policy `dcc` the stamp is the begin of the digest of the values and their dots,
/// and the value is all siblings in the order of their dots, a line each.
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
    /// Counts the deliveries of that process from 1.
    pub number: u64,
    /// Its name in the cluster.
    pub id: MessageId,
    /// What was published.
    pub payload: Value,
}

/// What a client hears.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ClientResponse {
    /// The write is durable on as many replicas as the level asks.
    Written {
        /// The stamp it was given.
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
    Status(StatusReport),
    /// Answer to [`ClientRequest::LocalScan`].
    Entries {
        /// In key order.
        entries: Vec<LocalEntry>,
        /// Whether there are more behind the last.
        more: bool,
    },
    /// Answer to [`ClientRequest::Locate`].
    Replicas(Vec<NodeId>),
    /// The request was not carried out, or nobody knows.
    Failed(ClientError),
    /// What a read found under the policy `dcc`.
    Siblings {
        /// Values that no write has replaced yet, in the order of their dots; none: never written, or deleted.
        values: Vec<Value>,
        /// To be sent with the write that replaces them.
        context: Vec<u8>,
    },
    /// Answer to [`ClientRequest::Repair`].
    Repaired {
        /// In the order they were finished.
        done: Vec<RepairReport>,
        /// Neighbours that were not alive, or did not finish in time.
        left_out: Vec<NodeId>,
    },
    /// Answer to [`ClientRequest::Scan`].
    Rows {
        /// In key order.
        rows: Vec<Row>,
        /// Where the next page begins, as [`KeyRange::from`]; `None`: the range has no more rows. A page may be short, or
        /// even empty, and not be the last.
        next: Option<KeyBound>,
    },
    /// The broadcast is on its way. That says nothing of whom it reaches.
    Published {
        /// Its name.
        id: MessageId,
    },
    /// Answer to [`ClientRequest::Deliveries`].
    Deliveries {
        /// In the order of their deliveries.
        deliveries: Vec<Delivered>,
        /// What to ask behind next.
        next: u64,
        /// How many behind the `after` of the request the node no longer has.
        missed: u64,
        /// Of the node's process, as in its status: another one counts from 1 again.
        incarnation: u64,
    },
    /// Answer to [`ClientRequest::Members`]. Those that left are there for a minute.
    Members {
        /// By id.
        members: Vec<KnownMember>,
        /// Whether there are more behind the last.
        more: bool,
    },
    /// Answer to [`ClientRequest::Options`].
    Options {
        /// By name.
        options: Vec<NodeOption>,
        /// Whether there are more behind the last.
        more: bool,
    },
    /// The change is durable on the node asked, and on its way to the others.
    OptionSet {
        /// Counts the changes of this option.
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
        /// As in [`ClientResponse::Rows`].
        next: Option<KeyBound>,
    },
}

impl Counters {
    /// The answer to a request that can never be carried out.
    pub(crate) fn refusal(&mut self, message: impl Into<String>) -> ClientResponse {
        ClientResponse::Failed(self.error(ClientErrorKind::Refused, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_read_as_they_are_written() {
        for name in ["any", "one", "two", "three", "quorum", "all", "1", "255"] {
            let level: Level = name.parse().expect(name);
            assert_eq!(alloc::format!("{level}"), name);
        }
        for bad in ["", "0", "256", "some"] {
            assert!(bad.parse::<Level>().is_err(), "{bad}");
        }
    }

    #[test]
    fn a_prefix_holds_what_begins_with_it_and_nothing_else() {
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
