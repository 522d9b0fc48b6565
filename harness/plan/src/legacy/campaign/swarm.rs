//! The released ranges of swarm testing.

use hearsay_core::{Hints, ReadRepair, Reconciliation};
use hearsay_support::convert_released;
use hearsay_workloads::Level;

use crate::campaign::{Span, internal as current};

/// The inclusive ranges and the choices from which swarm testing samples each seed's settings.
/// `None` or an empty list keeps the campaign's value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Swarm {
    /// The number of nodes.
    pub nodes: Option<(u16, u16)>,
    /// The number of replicas of each key.
    pub replication: Option<(u8, u8)>,
    /// The number of ring tokens per node.
    pub vnodes: Option<(u16, u16)>,
    /// The read repair modes.
    pub read_repair: Vec<ReadRepair>,
    /// The interval between Merkle exchanges.
    pub merkle_interval: Option<Span>,
    /// The number of keys in use at a time.
    pub keys: Option<(u32, u32)>,
    /// The number of clients.
    pub clients: Option<(u32, u32)>,
    /// The number of operations per second.
    pub rate_per_s: Option<(u32, u32)>,
    /// How long keys are used before new ones replace them.
    pub key_life: Option<Span>,
    /// Whether the operation weights are fixed, because the expectations depend on them.
    pub keeps_mix: bool,
    /// Whether every run has all kinds of faults, because the expectations or limits depend on
    /// them.
    pub keeps_faults: bool,
    /// The read levels.
    pub read_levels: Vec<Level>,
    /// The write levels.
    pub write_levels: Vec<Level>,
    /// The hinted handoff modes.
    pub hints: Vec<Hints>,
    /// The choices for whether fallback replicas replace unreachable ones.
    pub sloppy: Vec<bool>,
    /// The minimum size of a value, in bytes.
    pub value_bytes: Option<(u64, u64)>,
    /// The age at which tombstones are removed.
    pub tombstone_grace: Option<Span>,
    /// The depth of the Merkle trees.
    pub merkle_depth: Option<(u8, u8)>,
    /// The maximum number of requests in flight at one coordinator.
    pub requests_max: Option<(u32, u32)>,
    /// The maximum size of the hints for one other node, in bytes.
    pub hints_bytes: Option<(u64, u64)>,
    /// The methods by which anti-entropy finds differing keys.
    pub reconciliation: Vec<Reconciliation>,
}

convert_released!(
    Swarm, current::Swarm,
    same [
        nodes, replication, vnodes, read_repair, merkle_interval, keys, clients, rate_per_s, key_life, keeps_mix,
        keeps_faults, hints, sloppy, value_bytes, tombstone_grace, merkle_depth, requests_max, hints_bytes,
        reconciliation
    ],
    read_levels: read_levels.into_iter().map(Into::into).collect(),
    write_levels: write_levels.into_iter().map(Into::into).collect(),
);
