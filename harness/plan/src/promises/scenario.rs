//! A configuration with all the faults that it may suffer, and the quorum properties that follow.
//! [`super::configuration`] defines the terms.

use hearsay_core::{ClusterConfig, Conflict, Hints, ReadRepair, TombstoneExpiry};
use hearsay_faults::reading::show_ms;
use hearsay_workloads::Level;

use super::configuration::Configuration;
use super::zones::{Between, ClientZones};

/// The longest time for which a write can be on its way to a replica. A connection that is silent for longer ends.
const TRANSIT_MS_MAX: u64 = 15_000;

/// Everything that determines the guarantees of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// The settings, the lost disks and the longest outage.
    pub configuration: Configuration,
    /// The time after an outage until a replica has the writes that it missed, in milliseconds.
    pub catch_up_ms: u64,
    /// The largest difference between two wall clocks, in milliseconds.
    pub skew_ms: u64,
    /// Whether any two wall clocks either agree or differ by more than the request timeout. A node can mistake a
    /// smaller difference for the delay of a message.
    pub is_skew_evident: bool,
    /// Whether clients delete keys.
    pub deletes: bool,
    /// Whether nodes may join or leave the ring.
    pub ring_changes: bool,
    /// Whether a replaced node may restart with its old disk. A replacement also needs
    /// `ring_changes` and [`Configuration::lost_disks`].
    pub returning_nodes: bool,
    /// The age of the oldest backup from which a node may restart, in milliseconds, or 0 if no node
    /// is restored. A restore also needs [`Configuration::lost_disks`].
    pub backup_age_ms: u64,
    /// The number of replicas in each zone, or nothing if the placement of keys ignores zones.
    pub zones: Vec<u8>,
    /// The zones that the clients use.
    pub clients: ClientZones,
}

/// `Ok` if a property holds and `Err` if it does not. Both contain the reason.
pub(super) type Answer = Result<String, String>;

impl From<Configuration> for Scenario {
    fn from(configuration: Configuration) -> Scenario {
        Scenario {
            configuration,
            catch_up_ms: 0,
            skew_ms: 0,
            is_skew_evident: false,
            deletes: true,
            ring_changes: false,
            returning_nodes: false,
            backup_age_ms: 0,
            zones: Vec::new(),
            clients: ClientZones::Stay,
        }
    }
}

impl Scenario {
    /// Returns the scenario for a configuration of `cluster`, with deletes and no further faults.
    pub fn new(cluster: &ClusterConfig, configuration: Configuration) -> Scenario {
        // A replica must be noticed again, and then run anti-entropy with every other node.
        let round_ms = cluster.merkle_interval_ms.saturating_mul(u64::from(configuration.nodes));
        Scenario { catch_up_ms: round_ms.saturating_add(cluster.heartbeat_timeout_ms), ..configuration.into() }
    }

    /// Returns the conditions on which the guarantees rest, each with the option of
    /// `hearsay promises` that changes it.
    pub fn assumptions(&self) -> Vec<String> {
        let Configuration { conflict, compares, lost_disks, .. } = self.configuration;
        let needs_grace = conflict == Conflict::Lww && !self.exceeds_grace();
        let grace = format!(
            "{}an outage, {} to catch up and clock skew add up to less than the tombstone grace period \
             (--outage, --skew)",
            if self.restores() { "the age of a backup, " } else { "" },
            show_ms(self.catch_up_ms)
        );
        let assumptions = [
            (matches!(self.clients, ClientZones::One(_)), "all clients use the same zone (--clients)"),
            (
                !self.zones.is_empty() && self.clients == ClientZones::Stay,
                "no client moves to another zone (--clients)",
            ),
            (needs_grace, grace.as_str()),
            (self.keeps_write_order(), "two clocks either agree or differ by more than the request timeout (--skew)"),
            (
                needs_grace && !compares && !self.tombstones_outlast_outages(),
                "an operator repairs the replicas after every outage (--merkle-interval)",
            ),
            (!lost_disks, "no node loses its disk or is replaced (--lost-disks)"),
            (lost_disks, "a node that lost its disk catches up before the next disk is lost"),
            (!self.ring_changes, "no node joins or leaves the ring (--ring-changes)"),
            (!self.returning_nodes, "no replaced node restarts with its old disk (--returning-nodes)"),
            (self.returning_nodes, "replaced nodes that restart cannot reach each other"),
            (self.returning_nodes, "no disk is lost or restored while a replaced node serves requests"),
            (!self.restores(), "no node restarts from a backup (--backup-age)"),
            (
                self.restores(),
                "a restored node catches up before the next disk is lost or restored, or the ring changes",
            ),
        ];
        assumptions.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()).collect()
    }

    /// Returns whether a node may restart from a backup. Unlike a node with an empty disk, it cannot tell
    /// that it has lost data, so it answers reads before it has caught up.
    pub(crate) fn restores(&self) -> bool {
        self.backup_age_ms > 0
    }

    /// Returns whether a tombstone, a hint or a fallback copy may expire before every replica has it.
    /// Each node measures their age with its own wall clock. Nothing expires under `dcc`.
    pub(crate) fn exceeds_grace(&self) -> bool {
        let Configuration { conflict, outage_ms, tombstone_grace_ms, .. } = self.configuration;
        let age_ms =
            outage_ms.saturating_add(self.catch_up_ms).saturating_add(self.skew_ms).saturating_add(self.backup_age_ms);
        conflict == Conflict::Lww && age_ms >= tombstone_grace_ms
    }

    /// Returns whether a tombstone stays until no older value of its key is left, however long an outage lasts.
    fn tombstones_outlast_outages(&self) -> bool {
        let Configuration { tombstone_expiry, tombstone_grace_ms, .. } = self.configuration;
        // The repair that precedes a removal reaches no backup, no former member, no hint and no message in transit.
        tombstone_expiry != TombstoneExpiry::Timed
            && !self.restores()
            && !self.ring_changes
            && self.skew_ms.saturating_add(TRANSIT_MS_MAX) < tombstone_grace_ms
    }

    /// Returns whether the clocks are skewed, but no acknowledged write loses to an earlier one. Each write must
    /// reach a replica that still has the earlier write.
    pub(crate) fn keeps_write_order(&self) -> bool {
        let Configuration { conflict, skew_protection, replication, lost_disks, write, .. } = self.configuration;
        let writes_overlap = !write.counts_zones() && self.write_primaries() > replication / 2;
        let has_stable_replicas = !lost_disks && !self.ring_changes;
        conflict == Conflict::Lww && skew_protection && self.is_skew_evident && writes_overlap && has_stable_replicas
    }

    /// Returns the largest number of fallback replicas of a key.
    pub(super) fn fallback_count(&self) -> u8 {
        let Configuration { nodes, replication, sloppy, .. } = self.configuration;
        let others = if self.ring_changes { u16::MAX } else { nodes.saturating_sub(replication.into()) };
        if sloppy { u8::try_from(others).unwrap_or(u8::MAX) } else { 0 }
    }

    /// Returns the number of nodes that are certain to take part in a request at this level.
    fn node_count(&self, level: Level, primaries: Option<Level>) -> u8 {
        let replication = self.configuration.replication;
        let Some(needed) = level.replicas(replication) else { return self.zone_node_count(level) };
        needed.max(primaries.and_then(|level| level.replicas(replication)).unwrap_or(1))
    }

    /// Returns how many of those nodes are certain to be primary replicas.
    pub(super) fn primary_count(&self, level: Level, primaries: Option<Level>) -> u8 {
        let replication = self.configuration.replication;
        let Some(needed) = level.replicas(replication) else { return self.zone_primary_count(level, primaries) };
        let replicas = if self.may_be_hint(level) { 0 } else { needed };
        // A campaign derives its expectations before it refuses primaries that count other zones.
        let primaries = primaries.and_then(|level| level.replicas(replication));
        replicas.saturating_sub(self.fallback_count()).max(primaries.unwrap_or(0))
    }

    fn read_primaries(&self) -> u8 {
        self.primary_count(self.configuration.read, self.configuration.read_primaries)
    }

    fn write_primaries(&self) -> u8 {
        self.primary_count(self.configuration.write, self.configuration.write_primaries)
    }

    /// Returns whether a read may be answered by a single node.
    fn reads_one_node(&self) -> bool {
        self.node_count(self.configuration.read, self.configuration.read_primaries) == 1
    }

    /// Returns whether a read may return a value that only one node has.
    fn reads_sole_copies(&self) -> bool {
        self.reads_one_node() || self.configuration.read_repair != ReadRepair::Blocking
    }

    /// Returns whether a write at this level may be acknowledged while it exists only as a hint.
    fn may_be_hint(&self, level: Level) -> bool {
        level == Level::Any && self.configuration.hints != Hints::None
    }

    /// Checks that every read contacts a replica that has each acknowledged write.
    pub(super) fn overlap(&self, between: Between) -> Answer {
        self.overlap_with(between, self.configuration.read_primaries)
    }

    /// Checks the overlap of scans, which cannot ask for more primary replicas than their level.
    pub(super) fn scan_overlap(&self) -> Answer {
        let Configuration { read, read_primaries, replication, .. } = self.configuration;
        let lower = |primaries| std::cmp::min_by_key(primaries, read, |level: &Level| level.replicas(replication));
        self.overlap_with(Between::AllClients, read_primaries.map(lower))
    }

    fn overlap_with(&self, between: Between, read_primaries: Option<Level>) -> Answer {
        self.deletes_are_permanent()?;
        self.reads_reach_a_member()?;
        if self.configuration.read.counts_zones() || self.configuration.write.counts_zones() {
            return self.zone_overlap(between, read_primaries);
        }
        let read = self.primary_count(self.configuration.read, read_primaries);
        let write = self.write_primaries();
        let replicas = self.configuration.replication;
        if read + write <= replicas {
            return Err(if self.fallback_count() > 0 {
                "fallback replicas can replace unreachable ones, so a read may miss an acknowledged write".to_owned()
            } else if self.may_be_hint(self.configuration.write) {
                "a write at level any may exist only as a hint, and reads do not see hints".to_owned()
            } else {
                format!(
                    "R + W = {read} + {write} does not exceed N = {replicas}, so a read may miss an acknowledged write"
                )
            });
        }
        self.survives_disk_loss(write)?;
        if self.restores() && read + write == replicas + 1 {
            return Err("a read may share only one replica with a write, and that replica may be restored".to_owned());
        }
        let bound = if self.restores() { format!("N + 1 = {}", replicas + 1) } else { format!("N = {replicas}") };
        Ok(format!("R + W = {read} + {write} exceeds {bound}, so a read sees every acknowledged write"))
    }

    /// Checks that every read contacts a replica that has the value returned by an earlier read.
    pub(super) fn agreement(&self, between: Between) -> Answer {
        self.deletes_are_permanent()?;
        self.reads_reach_a_member()?;
        let read = self.read_primaries();
        let replicas = self.configuration.replication;
        self.survives_disk_loss(read)?;
        if self.configuration.read.counts_zones() {
            return self.zone_agreement(between);
        }
        let is_repaired = self.configuration.read_repair == ReadRepair::Blocking;
        if read == replicas && (is_repaired || !self.configuration.lost_disks) {
            return Ok(format!("a read contacts all {replicas} replicas"));
        }
        if 2 * read <= replicas {
            return Err(if self.fallback_count() > 0 {
                "fallback replicas can replace unreachable ones, so two reads may contact different nodes".to_owned()
            } else {
                format!("a read contacts {read} of {replicas} replicas, so the next read may contact different ones")
            });
        }
        if !is_repaired {
            return Err("without blocking read repair, a read may return a value that most replicas lack".to_owned());
        }
        if self.restores() && 2 * read == replicas + 1 {
            return Err("two reads may share only one replica, and that replica may be restored".to_owned());
        }
        Ok(format!(
            "{read} of {replicas} replicas store the value that a read returns, and the next read contacts one of them"
        ))
    }

    /// Returns the reason if clients read the same copy that they write. This requires sticky
    /// clients and that every node stores every key.
    pub(super) fn own_copy(&self) -> Option<String> {
        let Configuration { nodes, replication, sticky, lost_disks, .. } = self.configuration;
        let stores_every_key = nodes == u16::from(replication) && !lost_disks && !self.ring_changes;
        (sticky && self.clients != ClientZones::Move && stores_every_key && self.deletes_are_permanent().is_ok())
            .then(|| "each client always uses the same node, and every node stores every key".to_owned())
    }

    /// Returns the reason if that copy also has every value that its clients have read. Only read
    /// repair stores a value that came from another replica.
    pub(super) fn own_copy_has_reads(&self) -> Option<String> {
        if self.reads_one_node() || self.configuration.read_repair != ReadRepair::None { self.own_copy() } else { None }
    }

    /// Checks that acknowledged writes are never lost.
    pub(super) fn durability(&self) -> Answer {
        self.deletes_are_permanent()?;
        self.survives_disk_loss(self.node_count(self.configuration.write, self.configuration.write_primaries))?;
        if self.exceeds_grace() && self.write_primaries() <= u8::from(self.configuration.lost_disks) {
            let cause = self.expiry_cause();
            return Err(format!("a write may exist only as hints or fallback copies, which expire when {cause}"));
        }
        Ok("an acknowledged write is on two disks, or on one that is never lost".to_owned())
    }

    /// Checks that acknowledged writes eventually reach all replicas.
    pub(super) fn convergence(&self) -> Answer {
        self.durability()?;
        match self.configuration.compares {
            true => Ok("anti-entropy repairs the replicas until they are equal".to_owned()),
            false => Err("anti-entropy is disabled, so a replica may miss a write permanently".to_owned()),
        }
    }

    /// Checks that no read is answered by a former member alone.
    fn reads_reach_a_member(&self) -> Result<(), String> {
        if self.returning_nodes && self.reads_one_node() {
            return Err("a replaced node answers reads from its old data until it learns that it has left".to_owned());
        }
        Ok(())
    }

    /// Checks that an overwritten sibling never returns. A former member hands over its own values as
    /// new siblings, even if a client has read them there and replaced them through a member.
    pub(super) fn overwrites_are_permanent(&self) -> Result<(), String> {
        if self.configuration.conflict == Conflict::Dcc && self.returning_nodes && self.reads_sole_copies() {
            return Err("a value that a client read from a replaced node and overwrote returns as a sibling".to_owned());
        }
        Ok(())
    }

    /// Checks that a value which a read has returned is never lost, even if its write was not acknowledged.
    pub(super) fn reads_are_durable(&self) -> Result<(), String> {
        self.reads_reach_a_member()?;
        if self.configuration.lost_disks && self.reads_sole_copies() {
            return Err("a read may return an unacknowledged value that is on one disk, which may be lost".to_owned());
        }
        Ok(())
    }

    /// Checks that a value on `copies` disks survives the disk losses that may occur.
    pub(super) fn survives_disk_loss(&self, copies: u8) -> Result<(), String> {
        if copies > 1 || !self.configuration.lost_disks {
            return Ok(());
        }
        Err("a value may be on only one disk, and that disk may be lost".to_owned())
    }

    /// Checks that deletion markers (tombstones) are kept until every replica has seen them.
    fn deletes_are_permanent(&self) -> Result<(), String> {
        if self.deletes && self.exceeds_grace() && !self.tombstones_outlast_outages() {
            return Err(format!("deleted keys can return when {}", self.expiry_cause()));
        }
        Ok(())
    }

    fn expiry_cause(&self) -> &'static str {
        match self.skew_ms {
            _ if self.restores() => {
                "the age of a backup, an outage and clock skew add up to the tombstone grace period"
            }
            0 => "an outage and its repair take longer than the tombstone grace period",
            _ => "clock skew, an outage and its repair add up to the tombstone grace period",
        }
    }
}
