//! The types of a plan.
//!
//! A *subject* is a third-party system under test. A *planted* bug is one that is enabled on
//! purpose, to test that the checkers find it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use hearsay_core::ring::Ring;
use hearsay_core::ring::topology::{MemberMap, RingMember, Topology};
use hearsay_core::{ClusterConfig, NodeId};
use hearsay_workloads::InvalidAction;
use hearsay_workloads::{ACTIONS_ALLOWED, Level};
use serde::{Deserialize, Serialize};

use crate::campaign::Phases;
use crate::disk::DiskSize;
use crate::subject::Levels;
use hearsay_faults::nodes::parse_number;
use hearsay_faults::{Fault, RingChange, Trigger};

/// A complete description of a run, including every operation and fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The version of the plan format.
    pub format: u32,
    /// The name of the campaign from which the plan was generated.
    pub campaign: String,
    /// The seed from which the plan was generated. It also seeds all randomness during the run,
    /// such as node seeds and connection jitter.
    pub seed: u64,
    /// A description of the settings that swarm testing sampled. It is empty for other plans.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drawn: Vec<String>,
    /// The settings of a standard campaign that vary with the seed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub varied: Vec<crate::VariedSetting>,
    /// The system under test, or `None` for Hearsay's own node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<crate::Subject>,
    /// The cluster configuration. Its `members` are n1, n2 and so on.
    pub cluster: ClusterConfig,
    /// The zones of the nodes. An operation comes from a client in the zone of its node.
    #[serde(default, skip_serializing_if = "crate::Zones::is_empty")]
    pub zones: crate::Zones,
    /// The settings of the nodes' disks, including those of the subject.
    #[serde(default, skip_serializing_if = "crate::disk::DiskSettings::is_empty")]
    pub disk: crate::disk::DiskSettings,
    /// The `mode` of the `failing-disk` faults. `None` selects the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_failure: Option<crate::FailureMode>,
    /// The number of spare nodes, which are numbered after the initial members. They later join the
    /// ring or replace a member.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub spares: u16,
    /// The workload with all of its parameters resolved. It also determines the checkers.
    pub workload: hearsay_workloads::WorkloadSpec,
    /// The data with which the run starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preload: Option<crate::preload::Preload>,
    /// The lengths of the phases.
    pub phases: Phases,
    /// The expected verdict of each checker: `holds`, `violated` or `any`.
    pub expect: BTreeMap<String, hearsay_workloads::Expectation>,
    /// The models that must not be violated, but that the campaign was not written to test.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub secondary_models: BTreeSet<String>,
    /// The parts of a scenario that a promise does not cover, because they belong to a command or to a weaker level.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub exemptions: crate::script::Exemptions,
    /// Whether a subject can pass without final reads of every key, and without opportunities for anomalies. Only the
    /// migration of a stored plan sets this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waives_read_evidence: bool,
    /// The minimum and maximum of each [`Measure`](crate::Measure), and of each counter summed over all
    /// processes of all nodes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, (u64, u64)>,
    /// The campaign's patterns for the nodes' logs. The subject may add its own.
    #[serde(default, skip_serializing_if = "crate::LogPatterns::is_empty")]
    pub log_patterns: crate::LogPatterns,
    /// The name of the bug that is planted in every node. Only builds with the `planted-bugs`
    /// feature can execute such a plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planted: Option<String>,
    /// Whether single-node faults target the current leader, if the system can name one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_leader: bool,
    /// The IDs of the faults that target the current leader even without `at_leader`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leader_faults: Vec<String>,
    /// The faults, sorted by start time.
    pub faults: Vec<PlannedFault>,
    /// The kinds of faults without which the run can pass.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub optional_faults: BTreeSet<String>,
    /// The ID of the last fault, if it is never healed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasting_fault: Option<String>,
    /// The nodes that this fault has made unusable. Only a run knows them.
    #[serde(skip)]
    pub lost_nodes: Vec<NodeId>,
    /// The triggers of the faults that wait for an event, by the fault's ID.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub triggers: BTreeMap<String, Trigger>,
    /// The faults that hit a change of the members or a maintenance command, by ID.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub interruptions: BTreeMap<String, Interruption>,
    /// The IDs of the faults that keep the cluster at a bare quorum. They do not wait until the replicas agree.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub bare_quorums: BTreeSet<String>,
    /// The points at which the fault schedule waits until the cluster makes progress.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits: Vec<crate::Wait>,
    /// Whether a run on real processes stores the nodes' disk operations and log messages in `events.json`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub record_events: bool,
    /// Makes a run measure the subject first, and then execute the [fitted](Plan::fitted) plan.
    #[serde(skip)]
    pub calibration: Option<crate::Calibration>,
    /// The speed of the subject to which the workload was fitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speed: Option<crate::Speed>,
    /// The steps of a scenario. If there are any, they order the faults, and `operations` run in the background.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<crate::script::Step>,
    /// The operations, sorted by client and then by time.
    pub operations: Vec<PlannedOperation>,
}

/// The relation of a fault to the change or the command that it interrupts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Interruption {
    /// The ID of the interrupted fault.
    pub of: String,
    /// The part of the subject's command that runs before the interruption is due. Without it, the planned time applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after_percent: Option<u8>,
}

/// A fault with its start time and duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedFault {
    /// The ID: `f1`, `f2` and so on, in order of start time.
    pub id: String,
    /// The start time, in milliseconds from the start of the warm-up.
    pub at_ms: u64,
    /// The time until the fault is healed, in milliseconds.
    pub duration_ms: u64,
    /// The fault to inject.
    pub fault: Fault,
}

impl PlannedFault {
    /// Plans a fault that starts at `at_ms` and lasts `duration_ms`.
    pub fn new(id: String, at_ms: u64, duration_ms: u64, fault: Fault) -> PlannedFault {
        PlannedFault { id, at_ms, duration_ms, fault }
    }

    /// Returns the time at which the fault is healed.
    pub fn until_ms(&self) -> u64 {
        self.at_ms.saturating_add(self.duration_ms)
    }

    /// Returns the time of the backup that the fault restores, if it restores one.
    pub fn backup_ms(&self) -> Option<u64> {
        self.fault.backup_age_ms().map(|age_ms| self.at_ms.saturating_sub(age_ms))
    }
}

/// A client operation with its start time.
///
/// A client is sequential. It starts an operation at `at_ms` or, if it is still busy, as soon as it
/// is free. An operation that is later than the campaign allows is skipped and counted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct PlannedOperation {
    /// The start time, in milliseconds from the start of the warm-up.
    pub at_ms: u64,
    /// The index of the client, starting at 0.
    pub client: u32,
    /// The coordinator.
    pub node: NodeId,
    /// The action to perform.
    pub action: hearsay_workloads::Action,
}

impl fmt::Display for PlannedOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} c{} {} {}", self.at_ms, self.client, self.node, self.action)
    }
}

/// A text that is not an operation of a plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidOperation {
    /// The time, the client or the node is missing or malformed.
    #[error(
        "invalid operation `{0}`; allowed: MILLISECONDS cCLIENT nNODE ACTION, such as `1203 c4 n2 write k7=311`; \
         an action is {ACTIONS_ALLOWED}"
    )]
    Form(String),
    /// The action is malformed.
    #[error(transparent)]
    Action(#[from] InvalidAction),
}

/// The reason why the simulator cannot run a plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotSimulated {
    /// The plan has `disk` settings.
    #[error("the `disk` settings have no effect in the simulator")]
    Disk,
    /// A disk fails in a mode other than `permanent`.
    #[error("the simulator supports only `mode: permanent` of the `failing-disk` fault")]
    FailureMode,
    /// The plan has `forbidden_logs`.
    #[error("`forbidden_logs` cannot be checked in the simulator, whose nodes write no logs")]
    Logs,
    /// A fault waits for an event.
    #[error("a fault cannot wait for an event in the simulator, whose nodes have no files or logs")]
    Events,
    /// A fault sets an `mtu`.
    #[error("`mtu` has no effect in the simulator, which does not split messages into packets")]
    Mtu,
    /// The plan tests the subject of this name.
    #[error("{0} cannot be simulated; only Hearsay's own node can")]
    Subject(String),
}

impl FromStr for PlannedOperation {
    type Err = InvalidOperation;
    fn from_str(text: &str) -> Result<PlannedOperation, InvalidOperation> {
        let parse = || -> Option<(u64, u32, NodeId, &str)> {
            let mut parts = text.splitn(4, ' ');
            let at_ms = parse_number(parts.next()?)?;
            let client = parse_number(parts.next()?.strip_prefix('c')?)?;
            let node = parse_number(parts.next()?.strip_prefix('n')?).map(NodeId)?;
            Some((at_ms, client, node, parts.next()?))
        };
        let (at_ms, client, node, action) = parse().ok_or_else(|| InvalidOperation::Form(text.to_owned()))?;
        Ok(PlannedOperation { at_ms, client, node, action: action.parse()? })
    }
}

impl From<PlannedOperation> for String {
    fn from(operation: PlannedOperation) -> String {
        operation.to_string()
    }
}

impl TryFrom<String> for PlannedOperation {
    type Error = InvalidOperation;
    fn try_from(text: String) -> Result<PlannedOperation, InvalidOperation> {
        text.parse()
    }
}

pub(crate) fn is_zero<T: Copy + Into<u64>>(number: &T) -> bool {
    (*number).into() == 0
}

impl Plan {
    /// Returns the capacity of each disk.
    pub fn disk_size(&self) -> DiskSize {
        let bytes = self.preload.map_or(0, |preload| u64::from(preload.keys) * (u64::from(preload.value_bytes) + 100));
        self.disk.size.unwrap_or(DiskSize::for_data(bytes))
    }

    /// Returns whether the campaign may mean its disks to fill up, because it has chosen their size and its own load.
    pub fn may_test_disk_size(&self) -> bool {
        self.disk.size.is_some() && self.varied.is_empty()
    }

    /// Returns a copy to which `change` is applied.
    #[must_use]
    pub fn changed(&self, change: impl FnOnce(&mut Plan)) -> Plan {
        let mut plan = self.clone();
        change(&mut plan);
        plan
    }

    /// Returns the plan of a run that has lost these nodes.
    pub fn without_nodes<'a>(plan: Cow<'a, Plan>, lost: &BTreeSet<NodeId>) -> Cow<'a, Plan> {
        if lost.is_empty() {
            return plan;
        }
        Cow::Owned(Plan { lost_nodes: lost.iter().copied().collect(), ..plan.into_owned() })
    }

    /// Returns the ring on which exactly these nodes are members.
    pub fn ring_of(&self, members: &[NodeId]) -> Arc<Ring> {
        self.topology_of(members.iter().map(|node| (*node, RingMember::founder())).collect()).natural().clone()
    }

    pub(crate) fn topology_of(&self, members: MemberMap) -> Topology {
        let cluster = &self.cluster;
        let zones = self.zones.replication().unwrap_or_default();
        Topology::in_zones(members, &cluster.members, cluster.vnodes, cluster.replication, zones.into())
    }

    pub(crate) fn ring_changes(&self) -> Vec<RingChange> {
        self.faults.iter().filter_map(|planned| planned.fault.ring_change()).collect()
    }

    /// Returns whether a fault changes the results of name lookups.
    pub fn affects_names(&self) -> bool {
        self.faults.iter().any(|planned| planned.fault.affects_names())
    }

    /// Returns whether a fault gives a node another address.
    pub fn changes_addresses(&self) -> bool {
        self.faults.iter().any(|planned| matches!(planned.fault, Fault::AddressChange { .. }))
    }

    /// Returns whether clients send operations to a node. A subject can have roles that serve none.
    pub fn serves_clients(&self, node: NodeId) -> bool {
        self.subject.as_ref().is_none_or(|subject| subject.serves_clients(node))
    }

    /// Returns the faults, operations and workloads that a subject's standard campaign omits. A plan
    /// counts as standard if it has the name of its subject.
    pub fn omissions(&self) -> Vec<crate::Omission> {
        let faults: Vec<&str> = self.faults.iter().map(|planned| planned.fault.kind()).collect();
        let subject = self.subject.as_ref().filter(|subject| subject.name == self.campaign && !self.is_scenario());
        subject.map_or_else(Vec::new, |subject| subject.omissions(&self.workload, self.cluster.members.len(), &faults))
    }

    /// Returns the names of the read level and the write level, as the clients receive them.
    pub fn level_names(&self) -> (String, String) {
        let levels = self.subject.as_ref().map(|subject| &subject.levels);
        let name = |named: Option<&str>, standard: Level| named.map_or_else(|| standard.to_string(), str::to_owned);
        (
            name(levels.and_then(Levels::read_level), self.workload.read_level()),
            name(levels.and_then(Levels::write_level), self.workload.write_level()),
        )
    }

    /// Checks that the plan can be simulated. Only Hearsay's own node runs in the simulator.
    ///
    /// # Errors
    /// Returns an error if the plan has a subject or uses a feature that the simulator lacks.
    pub fn can_be_simulated(&self) -> Result<(), NotSimulated> {
        match &self.subject {
            None if !self.disk.is_empty() => Err(NotSimulated::Disk),
            None if self.disk_failure.is_some_and(|mode| mode != crate::FailureMode::Permanent) => {
                Err(NotSimulated::FailureMode)
            }
            None if self.checks_logs() => Err(NotSimulated::Logs),
            None if self.waits_for_events() => Err(NotSimulated::Events),
            None if self.faults.iter().any(|planned| matches!(planned.fault, Fault::NarrowLinks { .. })) => {
                Err(NotSimulated::Mtu)
            }
            None => Ok(()),
            Some(subject) => Err(NotSimulated::Subject(subject.name.clone())),
        }
    }
}
