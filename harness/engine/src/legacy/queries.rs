//! The released functions and methods outside [`crate::v2`] that take a `v2::Plan`, settings or a report.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_checkers::{Case, Semantics};
use hearsay_core::{ClusterConfig, NodeId};
use hearsay_faults::Primitives;
use hearsay_plan::v2::Plan;
use hearsay_workloads::Expectation;

use crate::client::Failover;
use crate::end_state::Pruning;
use crate::facts::Facts;
use crate::forbidden_logs::LogChecker;
use crate::gossip::Topic;
use crate::load::Load;
use crate::non_members::NonMembers;
use crate::overload::Overload;
use crate::proof::Neighbourhood;
use crate::report::RunReport;
use crate::report::legacy::mention_overload;
use crate::store::{RunDirectory, StoreError};
use crate::{ClusterProbe, Records};

/// Returns the sessions of a run and the knowledge about its order of writes.
#[inline]
pub fn semantics_of(plan: &Plan, case: &Case, records: &Records) -> Semantics {
    crate::record::semantics::derive_semantics(&plan.into(), case, records)
}

/// Returns the expectations of a run. Reported assertions must hold even if the plan does not say so.
#[inline]
pub fn expectations_of(plan: &Plan, records: &Records) -> BTreeMap<String, Expectation> {
    crate::judgment::models::expected_verdicts(&plan.into(), records)
}

/// Returns whether the nodes of this cluster store hints or fallback writes for other nodes.
#[inline]
pub fn stores_hints(cluster: &ClusterConfig) -> bool {
    hearsay_core::internal::ClusterConfig::from(cluster).stores_hints()
}

impl<'a> ClusterProbe<'a> {
    /// Creates a probe for a started cluster with no active faults.
    #[inline]
    pub fn for_plan(plan: &Plan, primitives: &'a dyn Primitives, poll_interval: Duration) -> ClusterProbe<'a> {
        Self::from_plan(&plan.into(), primitives, poll_interval)
    }
}

impl Failover {
    /// Returns the routes of a plan whose clients can fail over.
    #[inline]
    pub fn for_plan(plan: &Plan) -> Option<Failover> {
        Self::from_plan(&plan.into())
    }
}

impl Pruning {
    /// Creates a waiter that does not wait unless the plan checks `dot-log-bounded`.
    #[inline]
    pub fn for_plan(plan: &Plan) -> Pruning {
        Self::from_plan(&plan.into())
    }
}

impl LogChecker {
    /// Creates a checker for a plan. The nodes' output starts at line `first_line` of their logs.
    ///
    /// # Errors
    /// Returns an error if a pattern is invalid or the subject's password cannot be found.
    #[inline]
    pub fn for_plan(plan: &Plan, first_line: u64) -> Result<LogChecker, String> {
        Self::from_plan(&plan.into(), first_line)
    }

    /// Records that part of a node's log cannot be checked. `reason` follows "The log of n1".
    #[inline]
    pub fn note_gap(&mut self, node: NodeId, reason: &str) {
        self.findings.add_gap(node, reason.to_owned());
    }
}

impl Topic {
    /// Returns the topic of a plan, or `None` if its nodes are not polled. Hearsay's own node
    /// reports its deliveries and replicas through its status and the final state instead.
    #[inline]
    pub fn for_plan(plan: &Plan) -> Option<Topic> {
        Self::from_plan(&plan.into())
    }
}

impl Load {
    /// Extracts the configuration from a plan.
    #[inline]
    pub fn for_plan(plan: &Plan) -> Load {
        Self::from_plan(&plan.into())
    }
}

impl NonMembers {
    /// Returns the non-members at the start of a plan.
    #[inline]
    pub fn for_plan(plan: &Plan) -> NonMembers {
        Self::from_plan(&plan.into())
    }
}

impl Neighbourhood {
    /// Returns the pairs for a plan. If the ring changes, these are the pairs that share a range
    /// whenever both nodes are members. Other pairs connect only to serve a request.
    #[inline]
    pub fn for_plan(plan: &Plan) -> Neighbourhood {
        Self::from_plan(&plan.into())
    }

    /// Returns the pairs for a cluster's configured members.
    #[inline]
    pub fn of(cluster: &ClusterConfig) -> Neighbourhood {
        Self::from_config(&cluster.into())
    }

    /// Works like [`Neighbourhood::of`] for the current form of the configuration.
    #[doc(hidden)]
    #[inline]
    pub fn from_config(cluster: &hearsay_core::internal::ClusterConfig) -> Neighbourhood {
        Neighbourhood::on(&hearsay_core::ring::Ring::new(&cluster.members, cluster.vnodes, cluster.replication))
    }
}

impl Facts {
    /// Recovers the facts from the sentences of a report. Prefer `Facts::load`.
    #[inline]
    pub fn from_old_report(report: &RunReport) -> Facts {
        Self::infer_from(&report.into())
    }

    /// Returns the facts of a stored run of any release.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    #[inline]
    pub fn load(run: &RunDirectory, report: &RunReport) -> Result<Facts, StoreError> {
        Self::read_or_infer(run, &report.into())
    }

    /// Returns the facts of a run that has just ended, and is therefore where its report says.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    #[inline]
    pub fn of_report(report: &RunReport) -> Result<Facts, StoreError> {
        Self::for_report(&report.into())
    }
}

impl Overload {
    /// Returns whether the report says that the machine was overloaded.
    #[inline]
    pub fn is_noted_in(report: &RunReport) -> bool {
        mention_overload(&report.notes)
    }
}
