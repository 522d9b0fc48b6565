//! What of a configuration decides its promises, and what follows from it about replicas.

use hearsay_core::{ClusterConfig, Conflict, Hints, ReadRepair};
use hearsay_workloads::{Level, RegisterSpec};

/// Replicas, levels and repair of a cluster, and what may happen to its nodes. Partitions, crashes, power cuts and pauses always may.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// Members of the ring.
    pub nodes: u16,
    /// Replicas of each key (N).
    pub replication: u8,
    /// Replicas that a read asks (R).
    pub read: Level,
    /// Replicas that acknowledge a write or delete (W).
    pub write: Level,
    /// Of the replicas that a read asks so many must be the key's own (PR).
    pub read_primaries: Option<Level>,
    /// Of the replicas that acknowledge a write so many must be the key's own (PW).
    pub write_primaries: Option<Level>,
    /// What a read does when replicas disagree.
    pub read_repair: ReadRepair,
    /// What becomes of concurrent writes.
    pub conflict: Conflict,
    /// Whether the next nodes on the ring stand in for replicas out of reach.
    pub sloppy: bool,
    /// Who keeps a write for a replica out of reach.
    pub hints: Hints,
    /// Whether replicas compare what they store by a schedule.
    pub compares: bool,
    /// Whether each client keeps to one node.
    pub sticky: bool,
    /// Whether nodes may lose their disks, one at a time.
    pub lost_disks: bool,
    /// Longest time that a replica may be out of reach, or lack a delete for another reason, milliseconds.
    pub outage_ms: u64,
    /// Age at which the mark of a deleted key is removed, milliseconds.
    pub tombstone_grace_ms: u64,
}

/// Whether something is so, with the reason.
pub(super) type Answer = Result<String, String>;

impl Configuration {
    /// These levels in this cluster, when nodes keep their disks and no replica is away for longer than deletes are remembered.
    pub fn new(cluster: &ClusterConfig, read: Level, write: Level) -> Configuration {
        let schedule_ms = match cluster.conflict {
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
            compares: schedule_ms > 0,
            sticky: false,
            lost_disks: false,
            outage_ms: 0,
            tombstone_grace_ms: cluster.tombstone_grace_ms,
        }
    }

    /// The same for the clients of a load.
    pub fn of_load(cluster: &ClusterConfig, load: &RegisterSpec) -> Configuration {
        Configuration {
            read_primaries: load.read_primaries,
            write_primaries: load.write_primaries,
            sticky: load.sticky_clients == load.clients,
            ..Configuration::new(cluster, load.read_level, load.write_level)
        }
    }

    /// Why there can be no such cluster, as a sentence with the mend.
    pub fn problem(&self) -> Option<String> {
        let replication = self.replication;
        if !(1..=ClusterConfig::REPLICATION_MAX).contains(&replication) || u16::from(replication) > self.nodes {
            let (most, nodes) = (ClusterConfig::REPLICATION_MAX, self.nodes);
            return Some(format!(
                "{nodes} nodes cannot hold {replication} replicas of each key\nhelp: use 1 to {most} replicas, \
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

    /// Whether other nodes than the key's own may take writes and serve reads.
    fn has_stand_ins(&self) -> bool {
        self.sloppy && self.nodes > u16::from(self.replication)
    }

    /// How many of the key's own replicas surely take part at a level.
    fn own(&self, level: Level, primaries: Option<Level>) -> u8 {
        let may_be_others = self.has_stand_ins() || self.may_be_hint(level);
        let own = if may_be_others { 0 } else { level.needed(self.replication) };
        own.max(primaries.map_or(0, |level| level.needed(self.replication)))
    }

    fn may_be_hint(&self, level: Level) -> bool {
        level == Level::Any && self.hints != Hints::None
    }

    /// Whether every read asks a replica that has each acknowledged write.
    pub(super) fn overlap(&self) -> Answer {
        self.remembers_deletes()?;
        let (read, write) = (self.own(self.read, self.read_primaries), self.own(self.write, self.write_primaries));
        let all = self.replication;
        if read + write <= all {
            return Err(if self.has_stand_ins() {
                "fallback replicas can replace unreachable ones, so a read may miss an acknowledged write".to_owned()
            } else if self.may_be_hint(self.write) {
                "a write at level any may exist only as a hint, and reads do not see hints".to_owned()
            } else {
                format!("R + W = {read} + {write} does not exceed N = {all}, so a read may miss an acknowledged write")
            });
        }
        self.has_second_disk(write)?;
        Ok(format!("R + W = {read} + {write} exceeds N = {all}, so a read sees every acknowledged write"))
    }

    /// Whether every read asks a replica that has what an earlier read returned.
    pub(super) fn agreement(&self) -> Answer {
        self.remembers_deletes()?;
        let (read, all) = (self.own(self.read, self.read_primaries), self.replication);
        self.has_second_disk(read)?;
        let is_repaired = self.read_repair == ReadRepair::Blocking;
        if read == all && (is_repaired || !self.lost_disks) {
            return Ok(format!("a read contacts all {all} replicas"));
        }
        if 2 * read <= all {
            return Err(if self.has_stand_ins() {
                "fallback replicas can replace unreachable ones, so two reads may contact different nodes".to_owned()
            } else {
                format!("a read contacts {read} of {all} replicas, so the next read may contact different ones")
            });
        }
        if !is_repaired {
            return Err("without blocking read repair, a read may return a value that most replicas lack".to_owned());
        }
        Ok(format!(
            "{read} of {all} replicas store the value that a read returns, and the next read contacts one of them"
        ))
    }

    /// Whether clients read the copy that they write: each keeps to one node, and that has every key.
    pub(super) fn own_copy(&self) -> Option<String> {
        let has_all = self.nodes == u16::from(self.replication) && !self.lost_disks && self.remembers_deletes().is_ok();
        (self.sticky && has_all)
            .then(|| "each client always uses the same node, and every node stores every key".to_owned())
    }

    /// Whether what was acknowledged stays.
    pub(super) fn kept(&self) -> Answer {
        self.remembers_deletes()?;
        self.has_second_disk(if self.may_be_hint(self.write) { 1 } else { self.write.needed(self.replication) })?;
        Ok("an acknowledged write is on two disks, or on one that is never lost".to_owned())
    }

    /// Whether what was acknowledged comes to all replicas.
    pub(super) fn equal(&self) -> Answer {
        self.kept()?;
        match self.compares {
            true => Ok("anti-entropy repairs the replicas until they are equal".to_owned()),
            false => Err("anti-entropy is disabled, so a replica may miss a write permanently".to_owned()),
        }
    }

    fn has_second_disk(&self, copies: u8) -> Result<(), String> {
        if copies > 1 || !self.lost_disks {
            return Ok(());
        }
        Err("a value may be on only one disk, and that disk may be lost".to_owned())
    }

    fn remembers_deletes(&self) -> Result<(), String> {
        if self.conflict == Conflict::Dcc || self.outage_ms < self.tombstone_grace_ms {
            return Ok(());
        }
        Err("a replica that is unreachable for longer than the tombstone grace period restores deleted keys".to_owned())
    }
}
