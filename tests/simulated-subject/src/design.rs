//! The designs of the model store, and the subject file that states the guarantees of each.

use std::fmt;
use std::time::Duration;

use rand::{Rng, RngExt};

/// The settings of the store. It has no connections, and its disks cannot fail or fill up.
const SWARM: &str = "parameters: {snapshot_every: 100000, hints: true}
swarm:
  parameters: {snapshot_every: [50], hints: [false]}
  value_bytes: 1024
  without: [lost-replies, connection-reset, failing-disk, full-disk]";
/// The commands of a store that needs an operator.
const MAINTENANCE: &str =
    "faults: {repair: {inject: [unused], purpose: repair}, flush: {inject: [unused], purpose: maintenance}}";

/// The way in which the nodes order operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coordination {
    /// Any node accepts writes, and a read asks one replica. Session tokens keep a client from going back in time.
    Leaderless,
    /// An elected leader executes every operation on a majority of the key's replicas.
    Leader,
}

/// The place where a node keeps its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// The data survives a restart.
    Disk,
    /// A restarted node copies the data from its peers.
    Memory,
}

/// A fault that destroys data, which the standard campaign injects if the subject file lists it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataLoss {
    /// A node restarts with an empty disk.
    Wipe,
    /// A node restarts with an empty disk, also while another replica is stale.
    WipeBeforeRepair,
    /// A node restarts from a backup.
    Restore,
}

/// The type of the stored values, which is also the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataType {
    /// The last write wins, and a delete leaves a tombstone.
    Register,
    /// A write replaces only the values that its client has seen.
    Siblings,
    /// Registers that clients also scan. The design needs a leader.
    Rows,
    /// A set that only grows.
    Set,
    /// The sum of a set of increments.
    Counter,
    /// No values, but each node's view of the members.
    Membership,
}

/// The architecture of a store. The default is a leaderless register store like the one in `tests/eventual`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Design {
    /// The way in which the nodes order operations.
    pub coordination: Coordination,
    /// The number of nodes.
    pub nodes: u16,
    /// The number of nodes that store a key.
    pub replicas: u16,
    /// The number of replicas that store a write before it is acknowledged.
    pub write_copies: u16,
    /// The place where a node keeps its data.
    pub storage: Storage,
    /// The type of the stored values.
    pub data_type: DataType,
    /// Whether the client supports `read-local`, which only registers have.
    pub has_local_reads: bool,
    /// The fault that the subject file lists under `survives`.
    pub survives: Option<DataLoss>,
    /// Whether that list also has the faults that are never healed.
    pub outlives_node: bool,
    /// Whether the subject file declares `deletes`. Otherwise Hearsay probes for them.
    pub declares_deletes: bool,
    /// Whether only the subject's repair command compares the replicas of running nodes. Its clients have no tokens.
    pub needs_operator: bool,
    /// Whether a node without a leader forwards each read to n1 while it can, which hides the lag of its own replica.
    pub forwards_reads: bool,
}

/// The reason why a design cannot work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DesignError {
    /// The counts contradict each other.
    #[error("the design needs 1 <= `write_copies` <= `replicas` <= `nodes`")]
    Counts,
    /// A read could miss an acknowledged write.
    #[error("a leader must write to a majority of the replicas\nhelp: start from `Design::with_leader()`")]
    Minority,
}

impl Default for Design {
    fn default() -> Design {
        Design {
            coordination: Coordination::Leaderless,
            nodes: 3,
            replicas: 3,
            write_copies: 1,
            storage: Storage::Disk,
            data_type: DataType::Register,
            has_local_reads: true,
            survives: None,
            outlives_node: false,
            declares_deletes: true,
            needs_operator: false,
            forwards_reads: false,
        }
    }
}

impl Design {
    /// Returns the default design with a leader.
    pub fn with_leader() -> Design {
        Design { coordination: Coordination::Leader, write_copies: 2, ..Design::default() }
    }

    /// Returns a design that has only membership views.
    pub fn with_views(nodes: u16) -> Design {
        Design { nodes, data_type: DataType::Membership, has_local_reads: false, ..Design::default() }
    }

    pub(crate) fn validate(&self) -> Result<(), DesignError> {
        if ![1, self.write_copies, self.replicas, self.nodes].is_sorted() {
            return Err(DesignError::Counts);
        }
        if self.coordination == Coordination::Leader && 2 * self.write_copies <= self.replicas {
            return Err(DesignError::Minority);
        }
        Ok(())
    }

    pub(crate) fn generate(random: &mut impl Rng) -> Design {
        let coordination = if random.random_ratio(1, 3) { Coordination::Leader } else { Coordination::Leaderless };
        let storage = if random.random_ratio(1, 4) { Storage::Memory } else { Storage::Disk };
        let data_type = match random.random_range(0..8) {
            0 => DataType::Set,
            1 => DataType::Counter,
            _ => DataType::Register,
        };
        let survives = match random.random_range(0..6) {
            0 if storage == Storage::Disk => Some(DataLoss::Wipe),
            // A restored node does not know that it has lost writes, so it would count toward a majority.
            1 if storage == Storage::Disk && coordination == Coordination::Leaderless => Some(DataLoss::Restore),
            _ => None,
        };

        // A store that acknowledges the only copy of a write is not correct if it expects to lose that copy.
        let may_lose_a_copy = storage == Storage::Memory || survives.is_some();
        let needs_second_copy = coordination == Coordination::Leader || may_lose_a_copy;
        Design {
            coordination,
            nodes: if random.random_ratio(1, 3) { 5 } else { 3 },
            replicas: 3,
            write_copies: if needs_second_copy { 2 } else { 1 },
            storage,
            data_type,
            has_local_reads: data_type == DataType::Register && random.random_ratio(3, 4),
            survives,
            outlives_node: false,
            declares_deletes: random.random(),
            needs_operator: false,
            forwards_reads: false,
        }
    }

    /// Gives some designs of registers a feature of Dynamo-style stores.
    pub(crate) fn vary(self, random: &mut impl Rng) -> Design {
        let choice = random.random_range(0..6);
        match self.coordination {
            _ if self.data_type != DataType::Register => self,
            Coordination::Leader if choice < 2 => Design { data_type: DataType::Rows, has_local_reads: false, ..self },
            Coordination::Leaderless if choice == 0 => Design { data_type: DataType::Siblings, ..self },
            Coordination::Leaderless if choice == 1 && self.has_local_reads => Design { needs_operator: true, ..self },
            _ => self,
        }
    }

    /// Returns whether a guarantee depends on the repair of every replica.
    pub(crate) fn promises_convergence(&self) -> bool {
        match self.data_type {
            DataType::Register | DataType::Siblings | DataType::Rows => self.has_local_reads,
            DataType::Set | DataType::Counter => self.coordination == Coordination::Leaderless,
            DataType::Membership => false,
        }
    }

    /// Returns the text of the subject file. No process starts, so its commands are placeholders.
    pub(crate) fn subject_file(&self, repair_interval: Duration) -> String {
        let mut lines = vec![
            "subject: simulated".to_owned(),
            format!("nodes: {}", self.nodes),
            "start: [unused, '{snapshot_every}', '{hints}']".to_owned(),
            "client: {program: [unused]}".to_owned(),
            format!("promises: {{{}}}", self.promises()),
            format!("write_order: {}", if self.data_type == DataType::Siblings { "siblings" } else { "real-time" }),
            SWARM.to_owned(),
        ];
        // The standard campaign leaves enough time for quicker repairs.
        if repair_interval >= Duration::from_secs(1) && !self.needs_operator {
            lines.push(format!("repair_interval: {}ms", repair_interval.as_millis()));
        }

        let has_registers = matches!(self.data_type, DataType::Register | DataType::Siblings | DataType::Rows);
        let optional = [
            (self.coordination == Coordination::Leader, "leader: client"),
            (self.storage == Storage::Memory, "storage: memory"),
            (self.declares_deletes && has_registers, "deletes: permanent"),
            (self.needs_operator, "pending_work: true"),
            (self.needs_operator, MAINTENANCE),
        ];
        let survived = [
            (self.survives == Some(DataLoss::Wipe), "wipe"),
            (self.survives == Some(DataLoss::WipeBeforeRepair), "wipe-before-repair"),
            (self.survives == Some(DataLoss::Restore), "restore"),
            (self.outlives_node, "lasting-crash, lasting-partition"),
        ];
        let survived = survived.into_iter().filter(|(applies, _)| *applies).map(|(_, faults)| faults);
        lines.push(format!("survives: [{}]", Vec::from_iter(survived).join(", ")));
        lines.extend(optional.into_iter().filter(|(applies, _)| *applies).map(|(_, line)| line.to_owned()));
        lines.join("\n") + "\n"
    }

    fn promises(&self) -> String {
        let convergence = if self.has_local_reads { ", convergence" } else { "" };
        match (self.data_type, self.coordination) {
            (_, Coordination::Leaderless) if self.needs_operator => "register: convergence".to_owned(),
            (DataType::Rows, _) => "scan: [scans, linearizable]".to_owned(),
            (DataType::Register, Coordination::Leader) => format!("register: [linearizable{convergence}]"),
            (DataType::Register, Coordination::Leaderless) | (DataType::Siblings, _) => {
                format!("register: [monotonic-reads, read-your-writes{convergence}]")
            }
            (DataType::Membership, _) => "membership: membership".to_owned(),
            (DataType::Set, Coordination::Leader) => "set: set-full".to_owned(),
            (DataType::Counter, Coordination::Leader) => "counter: counter".to_owned(),
            (DataType::Set, Coordination::Leaderless) => "set: eventual".to_owned(),
            (DataType::Counter, Coordination::Leaderless) => "counter: eventual".to_owned(),
        }
    }
}

impl fmt::Display for Design {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let data = match self.data_type {
            DataType::Register if self.has_local_reads => "registers with local reads",
            DataType::Register => "registers without local reads",
            DataType::Siblings if self.has_local_reads => "siblings with local reads",
            DataType::Siblings => "siblings without local reads",
            DataType::Rows => "registers with scans",
            DataType::Set => "sets",
            DataType::Counter => "counters",
            DataType::Membership => "membership views",
        };
        let coordination = if self.coordination == Coordination::Leader { "with a leader" } else { "leaderless" };
        let storage = if self.storage == Storage::Disk { "on disk" } else { "in memory" };
        let loss = if self.outlives_node { ", outlives a node" } else { "" };
        let repairs = if self.needs_operator { ", repaired by an operator" } else { "" };
        write!(
            f,
            "{data}, {coordination}, {storage}, each key on {} of {} nodes, acknowledged by {}{loss}{repairs}",
            self.replicas, self.nodes, self.write_copies
        )
    }
}
