//! The messages of rateless set reconciliation, which finds the differences between two replicas
//! by subtracting their *coded symbols*.
//!
//! A *bucket* is the upper 32 bits of a key's token. The symbols reveal the buckets that differ. A
//! *fingerprint* is the sum of the digests of all records in some ranges.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::common::types::{Key, Version};

/// The positions `begin..end` in the sorted list of the ranges that two replicas share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeGroup {
    /// The position of the first range.
    pub begin: u32,
    /// The position after the last range.
    pub end: u32,
}

/// A request about a `RangeGroup`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RatelessRequest<V = Version> {
    /// Requests a [`RatelessReply::Sketch`].
    Sketch,
    /// Requests the symbols at the indexes `begin..end`.
    Symbols {
        /// The index of the first symbol.
        begin: u32,
        /// The index after the last symbol.
        end: u32,
    },
    /// Sends records, and requests the responder's records in some differing buckets.
    Repair {
        /// The records that the responder must merge.
        entries: Vec<(Key, V)>,
        /// The timestamp from which the ages in `buckets` are measured.
        newest: u64,
        /// The differing buckets, in ascending order.
        buckets: Vec<DifferingBucket>,
    },
}

/// A bucket in which two replicas differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DifferingBucket {
    /// The distance from the previous bucket in the list, or from 0 for the first bucket.
    pub gap: u32,
    /// The rounded age of the initiator's record. The responder does not send an older record.
    pub age: [u8; 2],
}

/// The answer to a [`RatelessRequest`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RatelessReply<V = Version> {
    /// The data needed to decode a small difference, or to estimate the size of a large one.
    Sketch {
        /// The number of the responder's keys in the ranges.
        keys: u64,
        /// The first symbols, with 12 bytes each.
        #[serde(with = "serde_bytes")]
        symbols: Vec<u8>,
        /// One byte of each of a fixed selection of later symbols.
        #[serde(with = "serde_bytes")]
        samples: Vec<u8>,
    },
    /// The requested symbols, with 12 bytes each.
    Symbols(#[serde(with = "serde_bytes")] Vec<u8>),
    /// Confirms that the records of a [`RatelessRequest::Repair`] are durable, and answers its
    /// buckets.
    Repaired {
        /// The number of buckets that this message covers, from the start of the request's list.
        answered: u32,
        /// The responder's records in those buckets, except those that are known to be older.
        push: Vec<(Key, V)>,
        /// Under `dcc`, the causal contexts of the received keys that the responder has deleted.
        deleted: Vec<(Key, V)>,
    },
}
