//! The messages by which two nodes synchronize their cluster metadata.
//!
//! The metadata is a map from names to records, divided into *buckets*. The nodes first compare one
//! digest of the entire map (`Root`), then the hash of each bucket (`Buckets`), then the names in
//! the buckets that differ (`Pages`). Finally they send the records that differ (`Records`).

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::storage::metadata::map::{Name, Record};

/// A message of the exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetadataMessage {
    /// The digest of the sender's map.
    Root {
        /// The result of `MetadataMap::root`.
        root: u64,
    },
    /// Lists the hashes of the sender's buckets. It is sent if the roots differ.
    Buckets {
        /// The result of
        /// `MetadataMap::buckets`.
        hashes: Vec<u64>,
    },
    /// Lists the sender's names in the buckets that differ.
    Pages {
        /// The pages, in bucket order.
        pages: Vec<Page>,
    },
    /// Records that the receiver may lack, and names whose records the sender may lack.
    Records {
        /// The records, each with its name.
        records: Vec<(Name, Record)>,
        /// The names whose records the sender requests, in no particular order.
        wanted: Vec<Name>,
    },
}

/// All names that the sender has in a part of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The index of the bucket.
    pub bucket: u8,
    /// The exclusive start of the page, or `None` for the start of the bucket.
    pub after: Option<Name>,
    /// The inclusive end of the page, or `None` for the end of the bucket.
    pub until: Option<Name>,
    /// The names in the page in ascending order, each with the hash of its record.
    pub names: Vec<(Name, u64)>,
}
