//! The released items of [`crate::promises`] that hold released levels.

use hearsay_core::{ClusterConfig, Conflict, Hints, ReadRepair};
use hearsay_support::convert_released;
use hearsay_workloads::{Level, RegisterSpec};

use crate::promises::{ClientZones, Promise, internal as current};

/// The replication, level and repair settings of a cluster, and the faults that it may suffer.
/// Partitions, crashes, power cuts and pauses are always assumed. A `Scenario`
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
    /// The age at which a tombstone is removed, in milliseconds.
    pub tombstone_grace_ms: u64,
}

convert_released!(
    Configuration, current::Configuration,
    same [
        nodes, replication, read_repair, conflict, sloppy, hints, compares, sticky, lost_disks, outage_ms,
        tombstone_grace_ms
    ],
    read: read.into(),
    write: write.into(),
    read_primaries: read_primaries.map(Into::into),
    write_primaries: write_primaries.map(Into::into),
);

/// Everything that determines the guarantees of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Scenario {
    /// The settings, the lost disks and the longest outage.
    pub configuration: Configuration,
    /// The time after an outage until a replica has the writes that it missed, in milliseconds.
    pub catch_up_ms: u64,
    /// The largest difference between two wall clocks, in milliseconds.
    pub skew_ms: u64,
    /// Whether clients delete keys.
    pub deletes: bool,
    /// Whether nodes may join or leave the ring.
    pub ring_changes: bool,
    /// Whether a replaced node may restart with its old disk. A replacement also needs
    /// `ring_changes` and `Configuration::lost_disks`.
    pub returning_nodes: bool,
    /// The age of the oldest backup from which a node may restart, in milliseconds, or 0 if no node
    /// is restored. A restore also needs `Configuration::lost_disks`.
    pub backup_age_ms: u64,
    /// The number of replicas in each zone, or nothing if the placement of keys ignores zones.
    pub zones: Vec<u8>,
    /// The zones that the clients use.
    pub clients: ClientZones,
}

convert_released!(
    Scenario, current::Scenario,
    same [catch_up_ms, skew_ms, deletes, ring_changes, returning_nodes, backup_age_ms, zones, clients],
    configuration: configuration.into(),
);

impl Configuration {
    /// Returns the configuration for these levels in this cluster. It assumes that no disk is lost
    /// and that no outage exceeds the tombstone grace period.
    #[inline]
    pub fn new(cluster: &ClusterConfig, read: Level, write: Level) -> Configuration {
        current::Configuration::new(&cluster.into(), read.into(), write.into()).into()
    }

    /// Returns the configuration like `Configuration::new`, with the levels and stickiness of a
    /// workload's clients.
    #[inline]
    pub fn of_load(cluster: &ClusterConfig, load: &RegisterSpec) -> Configuration {
        current::Configuration::of_load(&cluster.into(), &load.into()).into()
    }

    /// Returns an error message with a suggested fix if the configuration is invalid.
    #[inline]
    pub fn problem(&self) -> Option<String> {
        current::Configuration::from(self).problem()
    }
}

impl Scenario {
    /// Returns the scenario for a configuration of `cluster`, with deletes and no further faults.
    #[inline]
    pub fn new(cluster: &ClusterConfig, configuration: Configuration) -> Scenario {
        current::Scenario::new(&cluster.into(), configuration.into()).into()
    }

    /// Returns an error message with a suggested fix if the scenario is invalid.
    #[inline]
    pub fn problem(&self) -> Option<String> {
        current::Scenario::from(self).problem()
    }

    /// Returns the conditions on which the guarantees rest, each with the option of
    /// `hearsay promises` that changes it.
    #[inline]
    pub fn assumptions(&self) -> Vec<String> {
        current::Scenario::from(self).assumptions()
    }

    /// Returns the status of every model. The models of the conflict policy come first, and stronger
    /// models precede weaker ones.
    #[inline]
    pub fn promises(&self) -> Vec<Promise> {
        current::Scenario::from(self).promises()
    }
}

/// Returns the promises of a configuration that suffers no further faults.
#[inline]
pub fn promises(configuration: &Configuration) -> Vec<Promise> {
    current::promises(&configuration.into())
}

impl From<Configuration> for Scenario {
    #[inline]
    fn from(configuration: Configuration) -> Scenario {
        current::Scenario::from(current::Configuration::from(configuration)).into()
    }
}
