//! The durable state with which nodes notice that a store has outlived tombstones (see `repair::expiry`).

use alloc::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::batch::WriteBatch;
use super::disk_format::{FORMAT, RECEIPTS, encode_with_prefix};
use crate::common::types::{NodeId, WallTime};

/// How recent this store is, and how recent the stores of its peers must be.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Receipts {
    /// The time at which the store was created. It stands for the receipts that the store lacks.
    pub(crate) created: WallTime,
    /// The latest receipt from each peer.
    pub(crate) received: BTreeMap<NodeId, WallTime>,
    /// The latest receipt that this node has issued.
    pub(crate) issued: WallTime,
    /// The peers from which this store may have been filled. It is empty once the store has all its data.
    pub(crate) sources: BTreeSet<NodeId>,
    /// The condition under which each peer is admitted.
    pub(crate) required: BTreeMap<NodeId, Requirement>,
    /// The peer that has found this store outdated.
    pub(crate) outdated_by: Option<NodeId>,
}

/// The condition under which a peer is admitted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Requirement {
    /// The oldest receipt that the peer may have.
    pub(crate) since: WallTime,
    /// Whether tombstones no longer wait for the peer.
    pub(crate) is_given_up: bool,
}

impl Receipts {
    pub(crate) fn store(&self, durable: &mut WriteBatch) {
        durable.puts.push((RECEIPTS.to_vec(), encode_with_prefix(FORMAT, self)));
    }
}
