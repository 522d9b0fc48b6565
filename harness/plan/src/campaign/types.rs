//! The types of a validated campaign. A plan can be generated from any parsed campaign.
//!
//! A *subject* is a third-party system under test.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::{ClusterConfig, Hints, ReadRepair, Reconciliation};
use hearsay_workloads::{Expectation, Level, WorkloadSpec};
use serde::{Deserialize, Serialize};

use crate::subject::Subject;
use hearsay_faults::reading::Span;
use hearsay_faults::{Fault, FaultKind, When};

/// A validated campaign, whose cluster, workload, phases and faults are consistent with each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Campaign {
    /// The name. It consists of lowercase letters, digits and `-`, because it also names a
    /// directory.
    pub name: String,
    /// One sentence that describes what the campaign tests.
    pub about: String,
    /// The system under test, or `None` for Hearsay's own node.
    pub subject: Option<Subject>,
    /// The cluster configuration. Its `members` are n1, n2 and so on.
    pub cluster: ClusterConfig,
    /// The zones of the nodes and the clients.
    pub zones: crate::Zones,
    /// The settings of the nodes' disks, including those of the subject.
    pub disk: crate::disk::DiskSettings,
    /// The `mode` of the `failing-disk` faults. `None` selects the default.
    pub disk_failure: Option<crate::FailureMode>,
    /// The workload.
    pub workload: WorkloadSpec,
    /// The data with which a run starts. A preload without keys replaces that of a standard campaign.
    pub preload: Option<crate::preload::Preload>,
    /// The lengths of the phases.
    pub phases: Phases,
    /// The faults, or `None` if only the workload runs.
    pub faults: Option<FaultSchedule>,
    /// The steps, if the campaign is a scenario.
    pub script: Option<Script>,
    /// The settings that swarm testing varies from seed to seed.
    pub swarm: Swarm,
    /// The settings of a standard campaign that the seed has chosen.
    pub varied: Vec<crate::VariedSetting>,
    /// The expected verdict of each checker, including the defaults.
    pub expect: BTreeMap<String, Expectation>,
    /// The models whose expectations do not follow from the cluster's guarantees.
    pub fixed_models: BTreeSet<String>,
    /// The models that must not be violated, but that the campaign was not written to test.
    pub secondary_models: BTreeSet<String>,
    /// The minimum and maximum of each counter, summed over all processes of all nodes.
    pub limits: BTreeMap<String, (u64, u64)>,
    /// The campaign's patterns for the nodes' logs. The subject may add its own.
    pub log_patterns: crate::LogPatterns,
    /// Whether the expectations of all but the `fixed_models` are the cluster's guarantees under these faults
    /// ([`crate::promises`]).
    pub by_promise: bool,
    /// Whether the cluster uses SWIM because of its size, and not because the file selects it.
    pub is_swim_by_default: bool,
    /// A formatted warning for each key that has no effect.
    pub warnings: Vec<String>,
}

impl Campaign {
    /// Returns the number of nodes.
    pub fn nodes(&self) -> u16 {
        u16::try_from(self.cluster.members.len()).expect("a campaign has at most NODES_MAX nodes")
    }

    pub(super) fn may_have_faults(&self) -> bool {
        self.faults.is_some() || self.script.is_some()
    }
}

/// The steps of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    pub(crate) steps: Vec<crate::script::Step>,
    pub(crate) faults: Vec<ScriptedFault>,
    /// The number of nodes that join during the steps.
    pub(crate) spares: u16,
    /// The ID of the fault that is never healed.
    pub(crate) lasting_fault: Option<String>,
    pub(crate) exemptions: crate::script::Exemptions,
}

/// The fault of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ScriptedFault {
    pub(crate) id: String,
    pub(crate) source: FaultSource,
    /// The members at the step, if the seed chooses the nodes of the fault among them.
    pub(crate) members: Option<Vec<hearsay_core::NodeId>>,
    pub(crate) when: Option<When>,
}

/// The origin of such a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FaultSource {
    /// An entry with one variant. The seed chooses within its ranges.
    Kind(FaultKind),
    Exact(Fault),
    /// The earlier fault with this source, limited to these nodes.
    Part(Box<ScriptedFault>, Vec<hearsay_core::NodeId>),
}

/// Returns whether a model must hold that requires the replicas to converge.
pub(crate) fn expects_convergence(expect: &BTreeMap<String, Expectation>) -> bool {
    ["convergence", "eventual"].iter().any(|model| expect.get(*model) == Some(&Expectation::Holds))
}

/// The lengths of the phases of a run, in milliseconds. The times of operations and faults are
/// relative to the start of the warm-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Phases {
    /// The length of the warm-up, in which the workload runs without faults.
    pub warmup_ms: u64,
    /// The length of the fault phase.
    pub faults_ms: u64,
    /// How long the workload runs after all faults are healed.
    pub healed_ms: u64,
    /// The maximum time to wait for convergence after the workload ends.
    pub converge_within_ms: u64,
    /// Whether the campaign has chosen that time, which then also limits the differences during the workload.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub limits_differences: bool,
}

impl Phases {
    /// Returns how long the workload runs in total.
    pub fn load_ms(&self) -> u64 {
        self.warmup_ms + self.faults_ms + self.healed_ms
    }

    /// Returns the start of the fault phase.
    pub fn faults_from_ms(&self) -> u64 {
        self.warmup_ms
    }

    /// Returns the end of the fault phase. All faults are healed some time before it.
    pub fn faults_until_ms(&self) -> u64 {
        self.warmup_ms + self.faults_ms
    }
}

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

/// The kinds of faults in a campaign, and the gaps between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultSchedule {
    /// The gap between healing one fault and injecting the next.
    pub between: Span,
    /// The maximum number of faults that are active at the same time. They are of different kinds.
    pub at_once: u32,
    /// The number of nodes that are not members at the start, and later join or replace a member.
    pub spares: u16,
    /// Whether single-node faults target the leader.
    pub at_leader: bool,
    /// Whether a further fault hits each change of the members and each repeated maintenance command.
    pub has_interruptions: bool,
    /// The number of rounds in which one node becomes the only witness of the latest writes.
    pub bare_quorums: u16,
    /// The kinds of faults to sample from.
    pub kinds: Vec<FaultKind>,
    /// The kinds from which the fault that is never healed is sampled.
    pub lasting: Vec<FaultKind>,
    /// The names of the kinds without which a run can pass.
    pub optional: BTreeSet<String>,
}

impl FaultSchedule {
    /// Returns the time that the required faults need in any order, at their shortest lengths and
    /// including all gaps.
    pub fn required_ms(&self) -> u64 {
        let gap_ms = self.between.min_ms;
        let needs = |background: bool| -> u64 {
            let kinds = self.kinds.iter().filter(|kind| kind.is_background() == background);
            let needs = kinds.map(|kind| {
                // A fault has a gap before and after it. A quiet time widens both gaps.
                let wider_ms = 2 * (kind.quiet_ms.max(gap_ms) - gap_ms);
                u64::from(kind.at_least) * (kind.duration.min_ms + gap_ms + wider_ms)
            });
            needs.sum::<u64>() + gap_ms
        };
        crate::bounds::bare_quorums_ms(self.bare_quorums) + needs(false).max(needs(true))
    }

    pub(crate) fn has_triggers(&self) -> bool {
        self.kinds.iter().any(|kind| kind.when.is_some())
    }

    /// Returns how many planned faults one sampled fault can need. A crash may provoke its event.
    pub(crate) fn faults_per_entry(&self) -> usize {
        1 + usize::from(self.has_triggers())
    }

    /// Returns how many planned faults can be active at once, without background faults.
    pub(crate) fn lanes(&self) -> u64 {
        u64::from(self.at_once) * self.faults_per_entry() as u64
    }

    /// Returns an upper bound on the number of faults in a phase.
    pub(crate) fn most_faults(&self, phase_ms: u64) -> u64 {
        let random = self.kinds.iter().filter(|kind| kind.weight > 0 && !kind.is_background());
        let period_ms = random.map(|kind| kind.duration.min_ms + self.between.min_ms).min();
        let required: u64 = self.kinds.iter().map(|kind| u64::from(kind.at_least)).sum();
        let free_ms = (phase_ms * self.lanes()).saturating_sub(self.only(false).required_ms());
        required + period_ms.map_or(0, |period_ms| free_ms / period_ms.max(1))
    }

    /// Returns a copy with only the background kinds, or with only the other kinds.
    pub fn only(&self, background: bool) -> FaultSchedule {
        let kinds = self.kinds.iter().filter(|kind| kind.is_background() == background).cloned().collect();
        FaultSchedule { kinds, lasting: Vec::new(), optional: self.optional.clone(), ..*self }
    }
}
