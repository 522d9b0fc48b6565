//! The basic types: node IDs, monotonic and wall clock times, keys, values and versions.

use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

/// A member of the cluster, numbered from 1. Written `n1`, `n2`, ...
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u16);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// A small, rarely changed map ordered by node ID, such as one entry per replica of a request. Maps
/// that every message consults among hundreds of peers use `BTreeMap` instead, whose keys share a
/// cache line.
pub(crate) type NodeMap<V> = litemap::LiteMap<NodeId, V>;

/// Nanoseconds on the monotonic clock of one node. Its zero means nothing to other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Time(pub u64);

impl Time {
    /// The time `milliseconds` later, saturating.
    pub fn plus_ms(self, milliseconds: u64) -> Time {
        Time(self.0.saturating_add(milliseconds.saturating_mul(1_000_000)))
    }
    /// Returns the earlier of two deadlines. Drivers need this after every input, and it is much
    /// cheaper than an iterator's `min`.
    pub(crate) fn earlier(a: Option<Time>, b: Option<Time>) -> Option<Time> {
        a.zip(b).map(|(a, b)| a.min(b)).or(a).or(b)
    }
    /// Whole milliseconds since `earlier`, 0 when `earlier` is later.
    pub fn since_ms(self, earlier: Time) -> u64 {
        self.0.saturating_sub(earlier.0) / 1_000_000
    }
}

/// Nanoseconds since the Unix epoch on the node's wall clock, which may jump or drift. It is used
/// to timestamp writes and to age tombstones and hints. Timers use [`Time`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct WallTime(pub u64);

impl WallTime {
    /// Returns whether this time is later than `other` by more than a microsecond. A smaller difference can come from
    /// timestamps that were raised only to make them distinct.
    pub(crate) fn is_ahead_of(self, other: WallTime) -> bool {
        self.0.saturating_sub(other.0) > 1_000
    }
}

/// Both clocks at the moment of an input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The monotonic clock, for deadlines and failure detection.
    pub time: Time,
    /// The wall clock, for stamps; a fault may skew it.
    pub wall: WallTime,
}

/// A key: 1 byte to [`Key::LENGTH_MAX`] bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Key(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl Key {
    /// Longest key, in bytes.
    pub const LENGTH_MAX: usize = 1024;
}

/// A value: up to [`Value::LENGTH_MAX`] bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Value(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl Value {
    /// Longest value, in bytes.
    pub const LENGTH_MAX: usize = 64 * 1024;
}

/// The state of a key under last-write-wins: a timestamped value or tombstone.
///
/// Versions are ordered by timestamp. At equal timestamps, a tombstone loses to a value, and values
/// compare by their bytes. Every node therefore picks the same winner regardless of arrival order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Version {
    /// The coordinator's wall clock when it took the write.
    pub stamp: WallTime,
    /// The value; `None` is a tombstone.
    pub value: Option<Value>,
}

impl Version {
    /// Returns whether this is a tombstone whose grace period has ended.
    pub(crate) fn is_expired(&self, wall: WallTime, grace_ns: u64) -> bool {
        self.value.is_none() && wall.0.saturating_sub(self.stamp.0) > grace_ns
    }
}

/// Returns whether an externally supplied key and version are within the length limits.
pub(crate) fn is_within_limits(key: &Key, version: Option<&Version>) -> bool {
    let value = version.and_then(|version| version.value.as_ref());
    (1..=Key::LENGTH_MAX).contains(&key.0.len()) && value.is_none_or(|value| value.0.len() <= Value::LENGTH_MAX)
}
