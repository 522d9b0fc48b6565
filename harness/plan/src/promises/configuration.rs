//! The settings that determine a cluster's guarantees.
//!
//! Each key has N *primary* replicas. A *fallback replica* is another node that replaces an
//! unreachable primary. A *level* is the number of replicas that a read (R) or write (W) waits for.
//! A *hint* is a write that a node stores for an unreachable replica. Conflicts are resolved by
//! last-write-wins (`Lww`) or with dotted causal containers (`Dcc`), which keep concurrent values.

use hearsay_core::{ClusterConfig, Conflict, Hints, ReadRepair, TombstoneExpiry};
use hearsay_workloads::{Level, RegisterSpec};

/// The replication, level and repair settings of a cluster, and the faults that it may suffer.
/// Partitions, crashes, power cuts and pauses are always assumed. A [`Scenario`](super::Scenario)
/// adds the other faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// The number of ring members.
    pub nodes: u16,
    /// The number of replicas of each key (N).
    pub replication: u8,
    /// The number of replicas that a read contacts (R).
    pub read: Level,
    /// The number of replicas that acknowledge a write or delete (W).
    pub write: Level,
    /// The number of primary replicas that must answer a read (PR).
    pub read_primaries: Option<Level>,
    /// The number of primary replicas that must acknowledge a write (PW).
    pub write_primaries: Option<Level>,
    /// The read repair mode.
    pub read_repair: ReadRepair,
    /// The policy for resolving concurrent writes.
    pub conflict: Conflict,
    /// Whether the next nodes on the ring act as fallback replicas for unreachable ones.
    pub sloppy: bool,
    /// The hinted handoff mode.
    pub hints: Hints,
    /// Whether replicas run periodic anti-entropy.
    pub compares: bool,
    /// Whether each client always uses the same node.
    pub sticky: bool,
    /// Whether nodes may lose their disks, one at a time.
    pub lost_disks: bool,
    /// The longest time that a replica may be unreachable or otherwise lack a delete, in
    /// milliseconds.
    pub outage_ms: u64,
    /// The age at which a tombstone expires, in milliseconds.
    pub tombstone_grace_ms: u64,
    /// The condition under which an expired tombstone is removed.
    pub tombstone_expiry: TombstoneExpiry,
    /// Whether a write fails or gets a later timestamp if a wrong clock orders it before an earlier write.
    pub skew_protection: bool,
}

impl Configuration {
    /// Returns the configuration for these levels in this cluster. It assumes that no disk is lost
    /// and that no outage exceeds the tombstone grace period.
    pub fn new(cluster: &ClusterConfig, read: Level, write: Level) -> Configuration {
        let anti_entropy_interval_ms = match cluster.conflict {
            Conflict::Lww => cluster.merkle_interval_ms,
            Conflict::Dcc => cluster.merkle_interval_ms.max(cluster.exchange_interval_ms),
        };
        Configuration {
            nodes: u16::try_from(cluster.members.len()).unwrap_or(u16::MAX),
            replication: cluster.replication,
            read,
            write,
            read_primaries: None,
            write_primaries: None,
            read_repair: cluster.read_repair,
            conflict: cluster.conflict,
            sloppy: cluster.sloppy,
            hints: cluster.hints,
            compares: anti_entropy_interval_ms > 0,
            sticky: false,
            lost_disks: false,
            outage_ms: 0,
            tombstone_grace_ms: cluster.tombstone_grace_ms,
            tombstone_expiry: cluster.tombstone_expiry,
            skew_protection: cluster.skew_protection,
        }
    }

    /// Returns the configuration like [`Configuration::new`], with the levels and stickiness of a
    /// workload's clients.
    pub fn of_load(cluster: &ClusterConfig, load: &RegisterSpec) -> Configuration {
        Configuration {
            read_primaries: load.read_primaries,
            write_primaries: load.write_primaries,
            sticky: load.sticky_clients == load.clients,
            ..Configuration::new(cluster, load.read_level, load.write_level)
        }
    }

    /// Returns an error message with a suggested fix if the configuration is invalid.
    pub fn problem(&self) -> Option<String> {
        let replication = self.replication;
        if !(1..=ClusterConfig::REPLICATION_MAX).contains(&replication) || u16::from(replication) > self.nodes {
            let max = ClusterConfig::REPLICATION_MAX;
            let nodes = self.nodes;
            return Some(format!(
                "{nodes} nodes cannot hold {replication} replicas of each key\nhelp: use 1 to {max} replicas, \
                 and at least as many nodes"
            ));
        }
        let levels = [Some(self.read), Some(self.write), self.read_primaries, self.write_primaries];
        if let Some(level) = levels.into_iter().flatten().find(|level| level.counts_zones()) {
            return Some(format!("the level {level} needs zones\nhelp: use a `Scenario` with zones"));
        }
        let (level, needed) =
            levels.into_iter().flatten().find_map(|level| Some((level, level.exceeds(replication)?)))?;
        Some(format!(
            "the level {level} needs {needed} replicas, but each key has {replication}\nhelp: use a lower level"
        ))
    }
}
