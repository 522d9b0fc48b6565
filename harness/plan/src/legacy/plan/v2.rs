//! The successors of the items of the same names in the crate's root. They accept every kind of fault.
//!
//! # Example
//!
//! ```
//! use hearsay_plan::campaign;
//! use hearsay_plan::v2::make_plan;
//!
//! let campaign = campaign::v2::load("quickstart")?;
//! let plan = make_plan(&campaign, 1);
//! assert!(!plan.faults.is_empty());
//!
//! // The same campaign and seed always give the same plan.
//! assert_eq!(plan, make_plan(&campaign, 1));
//! # Ok::<(), campaign::CampaignError>(())
//! ```

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use hearsay_core::ring::Ring;
use hearsay_core::ring::topology::Topology;
use hearsay_core::v2::Planted;
use hearsay_core::{ClusterConfig, NodeId};
use hearsay_faults::{KindDoc, Trigger};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::campaign::v2::Campaign;
use crate::legacy::conversions::freeze_cluster;
use crate::{LogPatterns, Phases, PlanError, PlannedOperation, internal as current};

pub use crate::internal::PlannedFault;
pub use hearsay_faults::v2::*;

/// A complete description of a run, including every operation and fault.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Plan {
    /// The version of the plan format.
    pub format: u32,
    /// The name of the campaign from which the plan was generated.
    pub campaign: String,
    /// The seed from which the plan was generated. It also seeds all randomness during the run,
    /// such as node seeds and connection jitter.
    pub seed: u64,
    /// A description of the settings that swarm testing sampled. It is empty for other plans.
    pub drawn: Vec<String>,
    /// The system under test, or `None` for Hearsay's own node.
    pub subject: Option<crate::Subject>,
    /// The cluster configuration. Its `members` are n1, n2 and so on.
    pub cluster: ClusterConfig,
    /// The zones of the nodes. An operation comes from a client in the zone of its node.
    pub zones: crate::Zones,
    /// The settings of the nodes' disks, including those of the subject.
    pub disk: crate::disk::DiskSettings,
    /// The `mode` of the `failing-disk` faults. `None` selects the default.
    pub disk_failure: Option<crate::FailureMode>,
    /// The number of spare nodes, which are numbered after the initial members. They later join the
    /// ring or replace a member.
    pub spares: u16,
    /// The workload with all of its parameters resolved. It also determines the checkers.
    pub workload: hearsay_workloads::WorkloadSpec,
    /// The lengths of the phases.
    pub phases: Phases,
    /// The expected verdict of each checker: `holds`, `violated` or `any`.
    pub expect: BTreeMap<String, hearsay_workloads::Expectation>,
    /// The minimum and maximum of each counter, summed over all processes of all nodes.
    pub limits: BTreeMap<String, (u64, u64)>,
    /// The campaign's patterns for the nodes' logs. The subject may add its own.
    pub log_patterns: crate::LogPatterns,
    /// The name of the bug that is planted in every node. Only builds with the `planted-bugs`
    /// feature can execute such a plan.
    pub planted: Option<String>,
    /// Whether single-node faults target the current leader, if the system can name one.
    pub at_leader: bool,
    /// The IDs of the faults that target the current leader even without `at_leader`.
    pub leader_faults: Vec<String>,
    /// The faults, sorted by start time.
    pub faults: Vec<PlannedFault>,
    /// The triggers of the faults that wait for an event, by the fault's ID.
    pub triggers: BTreeMap<String, Trigger>,
    /// The points at which the fault schedule waits until the cluster makes progress.
    pub waits: Vec<crate::Wait>,
    /// Whether a run on real processes stores the nodes' disk operations and log messages in `events.json`.
    pub record_events: bool,
    /// The operations, sorted by client and then by time.
    pub operations: Vec<PlannedOperation>,
}

impl From<Plan> for current::Plan {
    #[inline]
    fn from(value: Plan) -> Self {
        let Plan {
            format,
            campaign,
            seed,
            drawn,
            subject,
            cluster,
            mut zones,
            disk,
            disk_failure,
            spares,
            workload,
            phases,
            expect,
            limits,
            log_patterns,
            planted,
            at_leader,
            leader_faults,
            faults,
            triggers,
            waits,
            record_events,
            operations,
        } = value;
        let mut cluster = cluster.into();
        zones.move_near_neighbors(&mut cluster);
        current::Plan {
            format,
            campaign,
            seed,
            drawn,
            subject,
            cluster,
            zones,
            disk,
            disk_failure,
            spares,
            workload: workload.into(),
            phases,
            expect,
            limits,
            log_patterns,
            planted,
            at_leader,
            leader_faults,
            faults,
            triggers,
            waits,
            record_events,
            lasting_fault: None,
            lost_nodes: Vec::new(),
            preload: None,
            steps: Vec::new(),
            calibration: None,
            speed: None,
            operations,
        }
    }
}

impl From<&Plan> for current::Plan {
    #[inline]
    fn from(released: &Plan) -> Self {
        released.clone().into()
    }
}

impl TryFrom<current::Plan> for Plan {
    type Error = String;

    #[inline]
    fn try_from(value: current::Plan) -> Result<Self, String> {
        let current::Plan {
            format,
            campaign,
            seed,
            drawn,
            subject,
            cluster,
            mut zones,
            disk,
            disk_failure,
            spares,
            workload,
            phases,
            expect,
            limits,
            log_patterns,
            planted,
            at_leader,
            leader_faults,
            faults,
            triggers,
            waits,
            record_events,
            preload,
            lasting_fault,
            lost_nodes: _,
            calibration: _,
            speed: _,
            steps,
            operations,
        } = value;
        if !steps.is_empty() {
            return Err("this type cannot hold a plan with `steps`".to_owned());
        }
        if lasting_fault.is_some() {
            return Err("this type cannot hold a plan with `lasting_fault`".to_owned());
        }
        if preload.is_some() {
            return Err("this type cannot hold a plan with `preload`".to_owned());
        }
        let cluster = freeze_cluster(cluster, &mut zones)?;
        Ok(Plan {
            format,
            campaign,
            seed,
            drawn,
            subject,
            cluster,
            zones,
            disk,
            disk_failure,
            spares,
            workload: workload.into(),
            phases,
            expect,
            limits,
            log_patterns,
            planted,
            at_leader,
            leader_faults,
            faults,
            triggers,
            waits,
            record_events,
            operations,
        })
    }
}

impl Serialize for Plan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        current::Plan::from(self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Plan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
        current::Plan::deserialize(deserializer)?.upgraded().try_into().map_err(de::Error::custom)
    }
}

/// A fault that a user requests on the command line.
#[derive(Debug)]
pub struct ManualFault<'a> {
    plan: &'a Plan,
    name: String,
    arguments: &'a [String],
}

impl Plan {
    /// Loads and validates the plan at `path`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be read, has a different format version, or contains a
    /// malformed or invalid plan.
    #[inline]
    pub fn load(path: &Path) -> Result<Plan, PlanError> {
        current::Plan::load(path)?
            .try_into()
            .map_err(|problem| PlanError::Invalid { path: path.to_owned(), problems: vec![problem] })
    }

    /// Parses and validates the plan in `text`. `path` is the file name to show in errors.
    ///
    /// # Errors
    ///
    /// Returns an error if the plan has a different format version, or is malformed or invalid.
    #[inline]
    pub fn from_yaml(path: &Path, text: &str) -> Result<Plan, PlanError> {
        current::Plan::from_yaml(path, text)?
            .try_into()
            .map_err(|problem| PlanError::Invalid { path: path.to_owned(), problems: vec![problem] })
    }

    /// Returns the plan as YAML that `Plan::from_yaml` can read.
    #[inline]
    pub fn to_yaml(&self) -> String {
        current::Plan::from(self).to_yaml()
    }

    /// Saves the plan at `path`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    #[inline]
    pub fn save(&self, path: &Path) -> Result<(), PlanError> {
        current::Plan::from(self).save(path)
    }

    /// Returns one message for each problem that prevents the plan from being executed.
    #[inline]
    pub fn validate(&self) -> Vec<String> {
        current::Plan::from(self).validate()
    }

    /// Checks that the plan can be simulated. Only Hearsay's own node runs in the simulator.
    ///
    /// # Errors
    /// Returns an error if the plan has a subject or uses a feature that the simulator lacks.
    #[inline]
    pub fn can_be_simulated(&self) -> Result<(), String> {
        self.without_operations().can_be_simulated()
    }

    /// Returns whether the campaign or the subject forbids any log lines.
    #[inline]
    pub fn checks_logs(&self) -> bool {
        self.without_operations().checks_logs()
    }

    /// Returns whether the plan has waits. Its fault phase then ends with the last fault, and
    /// `phases.faults_ms` is only an upper limit.
    #[inline]
    pub fn is_paced(&self) -> bool {
        self.without_operations().is_paced()
    }

    /// Returns the names of the read level and the write level, as the clients receive them.
    #[inline]
    pub fn level_names(&self) -> (String, String) {
        self.without_operations().level_names()
    }

    /// Returns the patterns for a node's log, from the campaign, the subject and the node's role.
    /// They may contain the client's password.
    #[inline]
    pub fn log_patterns_of(&self, node: NodeId) -> LogPatterns {
        self.without_operations().log_patterns_of(node)
    }

    /// Returns the bug to plant in every node. There is none unless the plan names a bug that this
    /// build has.
    #[inline]
    pub fn planted_bug(&self) -> Planted {
        self.without_operations().planted_bug()
    }

    /// Returns the ring on which exactly these nodes are members.
    #[inline]
    pub fn ring_of(&self, members: &[NodeId]) -> Arc<Ring> {
        self.without_operations().ring_of(members)
    }

    /// Returns notes on the faults and deletes that a subject's standard campaign omits. A plan counts
    /// as standard if it has the name of its subject.
    #[inline]
    pub fn untested_faults(&self) -> Vec<String> {
        let omissions = self.without_operations().omissions().into_iter();
        omissions.map(|omission| format!("Not tested: {}. {}", omission.name, omission.explanation)).collect()
    }

    /// Returns whether any step of the fault schedule depends on the system.
    #[inline]
    pub fn waits_for_events(&self) -> bool {
        self.without_operations().waits_for_events()
    }

    /// Returns whether clients send operations to a node. A subject can have roles that serve none.
    #[inline]
    pub fn serves_clients(&self, node: NodeId) -> bool {
        self.subject.as_ref().is_none_or(|subject| subject.serves_clients(node))
    }

    /// Returns a copy to which `change` is applied.
    #[must_use]
    #[inline]
    pub fn changed(&self, change: impl FnOnce(&mut Plan)) -> Plan {
        let mut plan = self.clone();
        change(&mut plan);
        plan
    }

    /// Returns the faults that wait for an event, with their triggers.
    #[inline]
    pub fn triggered_faults(&self) -> impl Iterator<Item = (&PlannedFault, &Trigger)> {
        self.faults.iter().filter_map(|planned| Some((planned, self.triggers.get(&planned.id)?)))
    }

    /// Removes the triggers and waits whose faults are no longer in the plan.
    #[inline]
    pub fn remove_unused_triggers(&mut self) {
        let mut plan = current::Plan::from(&*self);
        plan.remove_unused_triggers();
        *self = Plan::derived(plan);
    }

    /// Converts a plan that was derived from a released plan or campaign.
    #[doc(hidden)]
    #[inline]
    pub fn derived(plan: current::Plan) -> Plan {
        plan.try_into().expect("a derived plan has no new feature")
    }

    /// Converts the plan for a query whose cost must not depend on the number of operations.
    #[doc(hidden)]
    #[inline]
    pub fn without_operations(&self) -> current::Plan {
        current::Plan::from(Plan {
            campaign: self.campaign.clone(),
            drawn: self.drawn.clone(),
            subject: self.subject.clone(),
            cluster: self.cluster.clone(),
            zones: self.zones.clone(),
            workload: self.workload.clone(),
            expect: self.expect.clone(),
            limits: self.limits.clone(),
            log_patterns: self.log_patterns.clone(),
            planted: self.planted.clone(),
            leader_faults: self.leader_faults.clone(),
            faults: self.faults.clone(),
            triggers: self.triggers.clone(),
            waits: self.waits.clone(),
            operations: Vec::new(),
            ..*self
        })
    }
}

/// Generates every operation and fault of a run of `campaign` with `seed`. Equal inputs give equal
/// plans.
#[inline]
pub fn make_plan(campaign: &Campaign, seed: u64) -> Plan {
    Plan::derived(current::make_plan(&campaign.into(), seed))
}

/// Generates a plan from a random subset of the campaign, within its `swarm` bounds. Equal inputs
/// give equal plans.
#[inline]
pub fn make_swarm_plan(campaign: &Campaign, seed: u64) -> Plan {
    Plan::derived(current::make_swarm_plan(&campaign.into(), seed))
}

/// Returns the ring members after all changes of a plan, in ascending order.
#[inline]
pub fn members_at_end(plan: &Plan) -> Vec<NodeId> {
    current::members_at_end(&plan.into())
}

/// Returns the ring after all changes of a plan. A replacement node takes over the tokens of the
/// node that it replaces.
#[inline]
pub fn topology_at_end(plan: &Plan) -> Topology {
    current::topology_at_end(&plan.into())
}

impl<'a> ManualFault<'a> {
    /// Reads the name of a kind and its arguments, each of which is a target or `KEY=VALUE`.
    ///
    /// # Errors
    /// Returns an error if the kind or a key is unknown, or if a key is repeated.
    #[inline]
    pub fn parse(plan: &'a Plan, name: &str, arguments: &'a [String]) -> Result<ManualFault<'a>, String> {
        current::ManualFault::parse(&plan.into(), name, arguments)?;
        Ok(ManualFault { plan, name: name.to_owned(), arguments })
    }

    /// Returns the keys of a kind that apply outside a campaign.
    #[inline]
    pub fn keys(kind: &KindDoc) -> Vec<&'static str> {
        current::ManualFault::keys(kind)
    }

    /// Returns whether the leader is one of the targets.
    #[inline]
    pub fn targets_leader(&self) -> bool {
        current::ManualFault::parse(&self.plan.into(), &self.name, self.arguments)
            .is_ok_and(|fault| fault.targets_leader())
    }

    /// Generates the fault `f{number}` among the current `members`. The nodes of a ring change are
    /// left unassigned.
    ///
    /// # Errors
    /// Returns an error if an argument is invalid, or if the fault cannot overlap with an `active` one.
    #[inline]
    pub fn generate(
        &self,
        number: u64,
        members: &[NodeId],
        leader: Option<NodeId>,
        active: &[PlannedFault],
    ) -> Result<PlannedFault, String> {
        current::ManualFault::parse(&self.plan.into(), &self.name, self.arguments)?
            .generate(number, members, leader, active)
    }
}
