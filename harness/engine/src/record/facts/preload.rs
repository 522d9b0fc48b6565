//! The results of a preload. The history does not contain its operations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The keys that a run wrote before its workload, and their fate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PreloadFacts {
    /// The number of keys that were written.
    pub keys: u32,
    /// The time that those writes took.
    pub written_in_ms: u64,
    /// The acknowledged overwrites during the workload.
    pub overwrites: u64,
    /// The acknowledged deletes during the workload.
    pub deletes: u64,
    /// The acknowledged overwrites that a lost disk or a clock fault allowed the system to lose.
    pub optional_overwrites: u64,
    /// The acknowledged deletes that the system was allowed to lose.
    pub optional_deletes: u64,
    /// The IDs of the faults that began while a new or emptied node was copying data.
    pub faults_during_transfers: Vec<String>,
    /// The final check, if the run reached its end.
    pub check: Option<PreloadCheck>,
}

/// The result of reading the preloaded keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PreloadCheck {
    /// The number of keys that the check covers.
    pub keys: u32,
    /// Whether each node reported its own replica. Otherwise it served ordinary reads.
    pub is_local: bool,
    /// The wrong copies of each kind.
    pub findings: BTreeMap<Defect, Findings>,
    /// Whether some key has no correct copy left.
    pub is_permanent: bool,
    /// The last error of each node that did not return all of its keys.
    pub silent: BTreeMap<String, String>,
    /// Whether those errors left keys unchecked.
    pub is_incomplete: bool,
}

/// A way in which a copy of a preloaded key can be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Defect {
    /// The key has a value that was never written to it.
    Unwritten,
    /// The key has no value.
    Lost,
    /// The key has the value that an acknowledged write replaced.
    Stale,
    /// The key has the value that an acknowledged delete removed.
    Resurrected,
    /// Only some replicas have applied a change whose outcome is open.
    ReplicasDiffer,
    /// A node that is not a replica stores the key.
    Misplaced,
}

/// The copies with one defect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    /// The number of such copies on each node.
    pub counts: BTreeMap<u16, u64>,
    /// Descriptions of the first few.
    pub examples: Vec<String>,
    /// The times of the first and the last change that the copies lack, in nanoseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<(u64, u64)>,
}
