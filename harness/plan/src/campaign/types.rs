//! A campaign as checked data: whatever has this type can be planned.

use std::collections::BTreeMap;

use hearsay_core::{ClusterConfig, Hints, ReadRepair};
use hearsay_workloads::{Expectation, Level, WorkloadSpec};
use serde::{Deserialize, Serialize};

use crate::subject::Subject;
use hearsay_faults::FaultKind;
use hearsay_faults::reading::Span;

/// A campaign, checked: cluster, workload, phases and faults fit together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Campaign {
    /// Its name: small letters, digits and `-`, as it also names a directory.
    pub name: String,
    /// A sentence on what it shows.
    pub about: String,
    /// Whose nodes they are, where they are not ours.
    pub subject: Option<Subject>,
    /// The cluster; `members` are n1, n2, ...
    pub cluster: ClusterConfig,
    /// The settings of the nodes' disks, including those of the subject.
    pub disk: crate::disk::DiskSettings,
    /// The `mode` of the `failing-disk` faults. `None` selects the default.
    pub disk_failure: Option<crate::FailureMode>,
    /// The workload.
    pub workload: WorkloadSpec,
    /// Lengths of the phases.
    pub phases: Phases,
    /// The faults; `None`: nothing but load.
    pub faults: Option<FaultSchedule>,
    /// What may be drawn per seed for a swarm.
    pub swarm: Swarm,
    /// For every checker of the workload: what it is expected to say (`any` unless the file says otherwise).
    pub expect: BTreeMap<String, Expectation>,
    /// Least and most of counters, summed over all processes of all nodes.
    pub limits: BTreeMap<String, (u64, u64)>,
    /// The file says nothing of it: what the cluster promises under these faults is expected ([`crate::promises`]).
    pub by_promise: bool,
    /// A formatted warning for each key that has no effect.
    pub warnings: Vec<String>,
}

impl Campaign {
    /// Number of nodes.
    pub fn nodes(&self) -> u16 {
        u16::try_from(self.cluster.members.len()).expect("a campaign has at most NODES_MAX nodes")
    }
}

/// Lengths of the phases of a run, in milliseconds. Operations and faults count from the start of the warm-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Phases {
    /// Load without faults, first.
    pub warmup_ms: u64,
    /// Load with faults.
    pub faults_ms: u64,
    /// Load without faults, after everything was healed.
    pub healed_ms: u64,
    /// Longest wait for observed convergence after the load has ended.
    pub converge_within_ms: u64,
}

impl Phases {
    /// How long the load takes.
    pub fn load_ms(&self) -> u64 {
        self.warmup_ms + self.faults_ms + self.healed_ms
    }

    /// When the fault phase begins.
    pub fn faults_from_ms(&self) -> u64 {
        self.warmup_ms
    }

    /// When the fault phase ends: everything was healed some time before.
    pub fn faults_until_ms(&self) -> u64 {
        self.warmup_ms + self.faults_ms
    }
}

/// Bounds of what a swarm draws per seed, both ends included; `None`: as the campaign has it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Swarm {
    /// Nodes of the cluster.
    pub nodes: Option<(u16, u16)>,
    /// Replicas of each key.
    pub replication: Option<(u8, u8)>,
    /// Tokens of each node.
    pub vnodes: Option<(u16, u16)>,
    /// Kinds of read repair; empty: as the campaign has it.
    pub read_repair: Vec<ReadRepair>,
    /// Between two Merkle exchanges.
    pub merkle_interval: Option<Span>,
    /// Registers in use at a time.
    pub keys: Option<(u32, u32)>,
    /// Clients.
    pub clients: Option<(u32, u32)>,
    /// Operations per second.
    pub rate_per_s: Option<(u32, u32)>,
    /// Life of keys.
    pub key_life: Option<Span>,
    /// The weights of the mix stay: the expectations rest on them.
    pub keeps_mix: bool,
    /// No kind of fault is left out: expectations or limits rest on them.
    pub keeps_faults: bool,
    /// Levels of reads; empty: as the campaign has it.
    pub read_levels: Vec<Level>,
    /// Levels of writes; empty: as the campaign has it.
    pub write_levels: Vec<Level>,
    /// Who keeps hints; empty: as the campaign has it.
    pub hints: Vec<Hints>,
    /// Whether others stand in for replicas out of reach; empty: as the campaign has it.
    pub sloppy: Vec<bool>,
    /// Least bytes of a value.
    pub value_bytes: Option<(u64, u64)>,
    /// Age at which tombstones are removed.
    pub tombstone_grace: Option<Span>,
    /// Depth of Merkle trees.
    pub merkle_depth: Option<(u8, u8)>,
    /// Requests in work at one coordinator.
    pub requests_max: Option<(u32, u32)>,
    /// Bytes of hints for one other node.
    pub hints_bytes: Option<(u64, u64)>,
}

/// Which faults a campaign draws, and how close together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultSchedule {
    /// From the healing of a fault to the start of the next.
    pub between: Span,
    /// Faults in force at the same time, at most. Those are of different kinds.
    pub at_once: u32,
    /// Nodes that are no members at the start, and join or take the place of another.
    pub spares: u16,
    /// Faults that take one node take the one that leads.
    pub at_leader: bool,
    /// What is drawn.
    pub kinds: Vec<FaultKind>,
}

impl FaultSchedule {
    /// Time that the faults of every plan need at their shortest, with all gaps, whatever their order.
    pub fn required_ms(&self) -> u64 {
        let gap_ms = self.between.min_ms;
        let needs = |background: bool| -> u64 {
            let kinds = self.kinds.iter().filter(|kind| kind.is_background() == background);
            let needs = kinds.map(|kind| {
                // A fault has a gap before it and one behind; a quiet kind widens both.
                let wider_ms = 2 * (kind.quiet_ms.max(gap_ms) - gap_ms);
                u64::from(kind.at_least) * (kind.duration.min_ms + gap_ms + wider_ms)
            });
            needs.sum::<u64>() + gap_ms
        };
        needs(false).max(needs(true))
    }

    /// The same with only the kinds in the background, or only those that are not.
    pub fn only(&self, background: bool) -> FaultSchedule {
        let kinds = self.kinds.iter().filter(|kind| kind.is_background() == background).cloned().collect();
        FaultSchedule { kinds, ..*self }
    }
}
