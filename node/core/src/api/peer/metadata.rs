//! The messages of the metadata digest exchange.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::storage::metadata::map::{Name, Record};

/// A message of the exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetadataMessage {
    /// The digest of the sender's map.
    Root {
        /// The result of [`MetadataMap::root`](crate::storage::metadata::map::MetadataMap::root).
        root: u64,
    },
    /// The roots differ: these are the sender's buckets.
    Buckets {
        /// The result of
        /// [`MetadataMap::buckets`](crate::storage::metadata::map::MetadataMap::buckets).
        hashes: Vec<u64>,
    },
    /// Lists the sender's names in the buckets that differ.
    Pages {
        /// In the order of the buckets.
        pages: Vec<Page>,
    },
    /// Records that the receiver may lack, and names whose records the sender may lack.
    Records {
        /// By name.
        records: Vec<(Name, Record)>,
        /// Names, in no order.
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
    /// The names there, ascending, each with the hash of its record.
    pub names: Vec<(Name, u64)>,
}
