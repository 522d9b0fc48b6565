//! The frozen [`Plan`] and the functions that use it. They convert their arguments and call their
//! successors in [`v2`].

pub mod v2;

use std::collections::BTreeMap;
use std::path::Path;

use hearsay_core::ring::topology::Topology;
use hearsay_core::{ClusterConfig, NodeId, Planted};
use hearsay_faults::{Fault, KindDoc, Trigger};
use serde::{Deserialize, Serialize};

use super::conversions::conversions;
use crate::campaign::{Campaign, Phases};
use crate::{LogPatterns, PlanError, PlannedOperation};

/// The frozen form of [`v2::Plan`]. It holds only the faults of release 0.1.0.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "v2::Plan", into = "v2::Plan")]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct Plan {
    pub format: u32,
    pub campaign: String,
    pub seed: u64,
    pub drawn: Vec<String>,
    pub subject: Option<crate::Subject>,
    pub cluster: ClusterConfig,
    pub disk: crate::disk::DiskSettings,
    pub disk_failure: Option<crate::FailureMode>,
    pub spares: u16,
    pub workload: hearsay_workloads::WorkloadSpec,
    pub phases: Phases,
    pub expect: BTreeMap<String, hearsay_workloads::Expectation>,
    pub limits: BTreeMap<String, (u64, u64)>,
    pub log_patterns: crate::LogPatterns,
    pub planted: Option<String>,
    pub at_leader: bool,
    pub leader_faults: Vec<String>,
    pub faults: Vec<PlannedFault>,
    pub triggers: BTreeMap<String, Trigger>,
    pub waits: Vec<crate::Wait>,
    pub record_events: bool,
    pub operations: Vec<PlannedOperation>,
}

conversions!(Plan {
    faults: (
        faults.into_iter().map(Into::into).collect(),
        faults.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()
    ),
    format,
    campaign,
    seed,
    drawn,
    subject,
    cluster,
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
    triggers,
    waits,
    record_events,
    operations;
    zones
});

/// The frozen form of [`v2::PlannedFault`]. It holds only the faults of release 0.1.0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "v2::PlannedFault", into = "v2::PlannedFault")]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct PlannedFault {
    pub id: String,
    pub at_ms: u64,
    pub duration_ms: u64,
    pub fault: Fault,
}

conversions!(PlannedFault { fault: (fault.into(), fault.try_into()), id, at_ms, duration_ms });

impl PlannedFault {
    /// See [`v2::PlannedFault::until_ms`].
    #[inline]
    pub fn until_ms(&self) -> u64 {
        v2::PlannedFault::from(self).until_ms()
    }
}

impl Plan {
    /// See [`v2::Plan::load`].
    ///
    /// # Errors
    /// Returns the error of that function, or [`PlanError::Invalid`] if the plan needs [`v2::Plan`].
    #[inline]
    pub fn load(path: &Path) -> Result<Plan, PlanError> {
        Plan::freeze(path, v2::Plan::load(path)?)
    }

    /// See [`v2::Plan::from_yaml`].
    ///
    /// # Errors
    /// Returns the error of that function, or [`PlanError::Invalid`] if the plan needs [`v2::Plan`].
    #[inline]
    pub fn from_yaml(path: &Path, text: &str) -> Result<Plan, PlanError> {
        Plan::freeze(path, v2::Plan::from_yaml(path, text)?)
    }

    #[inline]
    fn freeze(path: &Path, plan: v2::Plan) -> Result<Plan, PlanError> {
        plan.try_into().map_err(|problem| PlanError::Invalid { path: path.to_owned(), problems: vec![problem] })
    }

    /// See [`v2::Plan::to_yaml`].
    #[inline]
    pub fn to_yaml(&self) -> String {
        v2::Plan::from(self).to_yaml()
    }

    /// See [`v2::Plan::save`].
    ///
    /// # Errors
    /// Returns the error of that method.
    #[inline]
    pub fn save(&self, path: &Path) -> Result<(), PlanError> {
        v2::Plan::from(self).save(path)
    }

    /// See [`v2::Plan::validate`].
    #[inline]
    pub fn validate(&self) -> Vec<String> {
        v2::Plan::from(self).validate()
    }

    /// See [`v2::Plan::planted_bug`].
    #[inline]
    pub fn planted_bug(&self) -> Planted {
        v2::Plan::from(self).planted_bug().frozen()
    }

    /// See [`v2::Plan::untested_faults`].
    #[inline]
    pub fn untested_faults(&self) -> Vec<String> {
        v2::Plan::from(self).untested_faults()
    }

    /// See [`v2::Plan::level_names`].
    #[inline]
    pub fn level_names(&self) -> (String, String) {
        v2::Plan::from(self).level_names()
    }

    /// See [`v2::Plan::can_be_simulated`].
    ///
    /// # Errors
    /// Returns the error of that method.
    #[inline]
    pub fn can_be_simulated(&self) -> Result<(), String> {
        v2::Plan::from(self).can_be_simulated()
    }

    /// See [`v2::Plan::checks_logs`].
    #[inline]
    pub fn checks_logs(&self) -> bool {
        v2::Plan::from(self).checks_logs()
    }

    /// See [`v2::Plan::log_patterns_of`].
    #[inline]
    pub fn log_patterns_of(&self, node: NodeId) -> LogPatterns {
        v2::Plan::from(self).log_patterns_of(node)
    }

    /// See [`v2::Plan::is_paced`].
    #[inline]
    pub fn is_paced(&self) -> bool {
        v2::Plan::from(self).is_paced()
    }

    /// See [`v2::Plan::waits_for_events`].
    #[inline]
    pub fn waits_for_events(&self) -> bool {
        v2::Plan::from(self).waits_for_events()
    }

    /// See [`v2::Plan::serves_clients`].
    #[inline]
    pub fn serves_clients(&self, node: NodeId) -> bool {
        v2::Plan::from(self).serves_clients(node)
    }

    /// See [`v2::Plan::triggered_faults`].
    pub fn triggered_faults(&self) -> impl Iterator<Item = (&PlannedFault, &Trigger)> {
        self.faults.iter().filter_map(|planned| Some((planned, self.triggers.get(&planned.id)?)))
    }

    /// See [`v2::Plan::remove_unused_triggers`].
    #[inline]
    pub fn remove_unused_triggers(&mut self) {
        let mut plan = v2::Plan::from(&*self);
        plan.remove_unused_triggers();
        *self = plan.try_into().expect("the faults are unchanged");
    }
}

/// The released form of [`v2::make_plan`].
#[inline]
pub fn make_plan(campaign: &Campaign, seed: u64) -> Plan {
    v2::make_plan(&campaign.into(), seed).try_into().expect("a plan has only the faults of its campaign")
}

/// The released form of [`v2::make_swarm_plan`].
#[inline]
pub fn make_swarm_plan(campaign: &Campaign, seed: u64) -> Plan {
    v2::make_swarm_plan(&campaign.into(), seed).try_into().expect("a plan has only the faults of its campaign")
}

/// The released form of [`v2::members_at_end`].
#[inline]
pub fn members_at_end(plan: &Plan) -> Vec<NodeId> {
    v2::members_at_end(&plan.into())
}

/// The released form of [`v2::topology_at_end`].
#[inline]
pub fn topology_at_end(plan: &Plan) -> Topology {
    v2::topology_at_end(&plan.into())
}

/// The released form of [`v2::ManualFault`].
#[derive(Debug)]
pub struct ManualFault<'a> {
    plan: &'a Plan,
    name: String,
    arguments: &'a [String],
}

impl<'a> ManualFault<'a> {
    /// See [`v2::ManualFault::parse`].
    ///
    /// # Errors
    /// Returns the error of that function.
    #[inline]
    pub fn parse(plan: &'a Plan, name: &str, arguments: &'a [String]) -> Result<ManualFault<'a>, String> {
        v2::ManualFault::parse(&plan.into(), name, arguments)?;
        Ok(ManualFault { plan, name: name.to_owned(), arguments })
    }

    /// See [`v2::ManualFault::keys`].
    #[inline]
    pub fn keys(kind: &KindDoc) -> Vec<&'static str> {
        v2::ManualFault::keys(kind)
    }

    /// See [`v2::ManualFault::targets_leader`].
    #[inline]
    pub fn targets_leader(&self) -> bool {
        v2::ManualFault::parse(&self.plan.into(), &self.name, self.arguments).is_ok_and(|fault| fault.targets_leader())
    }

    /// See [`v2::ManualFault::generate`].
    ///
    /// # Errors
    /// Returns the error of that method, or an error if the fault needs [`v2::PlannedFault`].
    #[inline]
    pub fn generate(
        &self,
        number: u64,
        members: &[NodeId],
        leader: Option<NodeId>,
        active: &[PlannedFault],
    ) -> Result<PlannedFault, String> {
        let (plan, active) = (self.plan.into(), Vec::from_iter(active.iter().map(Into::into)));
        v2::ManualFault::parse(&plan, &self.name, self.arguments)?
            .generate(number, members, leader, &active)?
            .try_into()
    }
}

impl From<&Plan> for crate::internal::Plan {
    #[inline]
    fn from(released: &Plan) -> Self {
        v2::Plan::from(released).into()
    }
}
