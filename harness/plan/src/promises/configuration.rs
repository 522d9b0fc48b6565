//! The settings that determine a cluster's guarantees, and the quorum properties that follow from
//! them.
//!
//! Each key has N *primary* replicas. A *fallback replica* is another node that replaces an
//! unreachable primary. A *level* is the number of replicas that a read (R) or write (W) waits for.
//! A *hint* is a write that a node stores for an unreachable replica. Conflicts are resolved by
//! last-write-wins (`Lww`) or with dotted causal containers (`Dcc`), which keep concurrent values.
//!
//! `dcc` (dotted causal containers) is the conflict mode that keeps concurrent values.

use hearsay_core::{ClusterConfig, Conflict, Hints, ReadRepair};
use hearsay_workloads::{Level, RegisterSpec};

/// The replication, level and repair settings of a cluster, and the faults that it may suffer.
/// Partitions, crashes, power cuts and pauses are always assumed.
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

/// `Ok` if a property holds and `Err` if it does not. Both contain the reason.
pub(super) type Answer = Result<String, String>;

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
            let (max, nodes) = (ClusterConfig::REPLICATION_MAX, self.nodes);
            return Some(format!(
                "{nodes} nodes cannot hold {replication} replicas of each key\nhelp: use 1 to {max} replicas, \
                 and at least as many nodes"
            ));
        }
        let levels = [Some(self.read), Some(self.write), self.read_primaries, self.write_primaries];
        let level = levels.into_iter().flatten().find(|level| level.needed(replication) > replication)?;
        let needed = level.needed(replication);
        Some(format!(
            "the level {level} needs {needed} replicas, but each key has {replication}\nhelp: use a lower level"
        ))
    }

    /// Returns whether nodes other than a key's primary replicas may serve its reads and writes.
    fn has_fallback_replicas(&self) -> bool {
        self.sloppy && self.nodes > u16::from(self.replication)
    }

    /// Returns the number of primary replicas that are certain to take part in a request at this
    /// level.
    fn primary_count(&self, level: Level, primaries: Option<Level>) -> u8 {
        let may_use_non_primaries = self.has_fallback_replicas() || self.may_be_hint(level);
        let primary_count = if may_use_non_primaries { 0 } else { level.needed(self.replication) };
        primary_count.max(primaries.map_or(0, |level| level.needed(self.replication)))
    }

    /// Returns whether a write at this level may be acknowledged while it exists only as a hint.
    fn may_be_hint(&self, level: Level) -> bool {
        level == Level::Any && self.hints != Hints::None
    }

    /// Checks that every read contacts a replica that has each acknowledged write.
    pub(super) fn overlap(&self) -> Answer {
        self.tombstones_outlast_outages()?;
        let (read, write) =
            (self.primary_count(self.read, self.read_primaries), self.primary_count(self.write, self.write_primaries));
        let replicas = self.replication;
        if read + write <= replicas {
            return Err(if self.has_fallback_replicas() {
                "fallback replicas can replace unreachable ones, so a read may miss an acknowledged write".to_owned()
            } else if self.may_be_hint(self.write) {
                "a write at level any may exist only as a hint, and reads do not see hints".to_owned()
            } else {
                format!(
                    "R + W = {read} + {write} does not exceed N = {replicas}, so a read may miss an acknowledged write"
                )
            });
        }
        self.survives_disk_loss(write)?;
        Ok(format!("R + W = {read} + {write} exceeds N = {replicas}, so a read sees every acknowledged write"))
    }

    /// Checks that every read contacts a replica that has the value returned by an earlier read.
    pub(super) fn agreement(&self) -> Answer {
        self.tombstones_outlast_outages()?;
        let (read, replicas) = (self.primary_count(self.read, self.read_primaries), self.replication);
        self.survives_disk_loss(read)?;
        let is_repaired = self.read_repair == ReadRepair::Blocking;
        if read == replicas && (is_repaired || !self.lost_disks) {
            return Ok(format!("a read contacts all {replicas} replicas"));
        }
        if 2 * read <= replicas {
            return Err(if self.has_fallback_replicas() {
                "fallback replicas can replace unreachable ones, so two reads may contact different nodes".to_owned()
            } else {
                format!("a read contacts {read} of {replicas} replicas, so the next read may contact different ones")
            });
        }
        if !is_repaired {
            return Err("without blocking read repair, a read may return a value that most replicas lack".to_owned());
        }
        Ok(format!(
            "{read} of {replicas} replicas store the value that a read returns, and the next read contacts one of them"
        ))
    }

    /// Returns the reason if clients read the same copy that they write. This requires sticky
    /// clients and that every node stores every key.
    pub(super) fn own_copy(&self) -> Option<String> {
        let stores_every_key =
            self.nodes == u16::from(self.replication) && !self.lost_disks && self.tombstones_outlast_outages().is_ok();
        (self.sticky && stores_every_key)
            .then(|| "each client always uses the same node, and every node stores every key".to_owned())
    }

    /// Checks that acknowledged writes are never lost.
    pub(super) fn durability(&self) -> Answer {
        self.tombstones_outlast_outages()?;
        self.survives_disk_loss(if self.may_be_hint(self.write) { 1 } else { self.write.needed(self.replication) })?;
        Ok("an acknowledged write is on two disks, or on one that is never lost".to_owned())
    }

    /// Checks that acknowledged writes eventually reach all replicas.
    pub(super) fn convergence(&self) -> Answer {
        self.durability()?;
        match self.compares {
            true => Ok("anti-entropy repairs the replicas until they are equal".to_owned()),
            false => Err("anti-entropy is disabled, so a replica may miss a write permanently".to_owned()),
        }
    }

    /// Checks that a value on `copies` disks survives the disk losses that may occur.
    fn survives_disk_loss(&self, copies: u8) -> Result<(), String> {
        if copies > 1 || !self.lost_disks {
            return Ok(());
        }
        Err("a value may be on only one disk, and that disk may be lost".to_owned())
    }

    /// Checks that deletion markers (tombstones) are kept until every replica has seen them.
    fn tombstones_outlast_outages(&self) -> Result<(), String> {
        if self.conflict == Conflict::Dcc || self.outage_ms < self.tombstone_grace_ms {
            return Ok(());
        }
        Err("a replica that is unreachable for longer than the tombstone grace period restores deleted keys".to_owned())
    }
}
