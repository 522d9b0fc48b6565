//! The settings whose values are words. Add a variant at the end, because nodes compare its position.

use serde::{Deserialize, Serialize};

/// The action that a coordinator takes when the replicas of a read disagree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReadRepair {
    /// Repair and wait for the acknowledgments before answering. This makes quorum reads monotonic
    /// but reduces availability.
    #[default]
    Blocking,
    /// Answer, then repair.
    Async,
    /// Return the newest version to the client, but repair no replica.
    None,
}

/// The policy for concurrent writes to a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Conflict {
    /// Last write wins, by the coordinator's wall clock.
    #[default]
    Lww,
    /// Dotted causal containers: concurrent values remain as siblings until a write that has seen
    /// them replaces them.
    Dcc,
}

/// Selects the node that stores a hint for an unreachable replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Hints {
    /// No hints are stored. Read repair and anti-entropy bring the replica up to date.
    #[default]
    None,
    /// The coordinator of the write stores the hint. The hint counts only toward the level `any`.
    Coordinator,
}

/// The method by which a node decides that a peer is down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Detection {
    /// `Heartbeats` in a small cluster, and `Probes` in a large cluster.
    #[default]
    Timeout,
    /// Phi accrual: the timeout adapts to the peer's earlier heartbeats.
    Phi,
    /// A fixed timeout, with heartbeats to every watched peer in each interval.
    Heartbeats,
    /// A fixed timeout, with probes of a few quiet peers in each interval.
    Probes,
    /// SWIM: one probe in each interval, indirect probes, and suspicions that a peer can refute.
    Swim,
}

/// The condition, besides its age, under which a tombstone is removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TombstoneExpiry {
    /// Like `Repaired`, but the cluster gives up on a node that has been absent for the grace period. A node whose
    /// store is older than a removed tombstone refuses to serve.
    #[default]
    Guarded,
    /// Every other replica has been repaired since the tombstone expired.
    Repaired,
    /// No further condition. A replica that has missed the delete brings the key back.
    Timed,
}

/// The method by which anti-entropy finds the keys on which two replicas differ.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reconciliation {
    /// Compare Merkle trees, level by level.
    #[default]
    Merkle,
    /// Subtract the coded symbols of a rateless invertible Bloom lookup table. The cost depends on
    /// the size of the difference and not on the number of keys. Merkle trees remain the fallback.
    Rateless,
}
