//! The polls of the nodes that a plan needs, and the facts of the plan that the checkers of those polls use.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::{BROADCAST, CONVERGENCE, Node, Setup};
use hearsay_checkers::{Needs, Timing};
use hearsay_core::NodeId;
use hearsay_faults::ActiveFaults;
use hearsay_plan::subject::Purpose;
use hearsay_plan::{Fault, Plan};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{Expectation, MEMBERSHIP, RECOVERY, WorkloadSpec};

use super::{NonMembers, all_nodes};

/// The kinds of fault whose effects on the nodes are not known in advance.
const OPAQUE_FAULTS: [&str; 2] = ["custom", "upgrade"];

/// The nanoseconds that a failure detector is assumed to need at most.
pub(crate) const DETECTION_TIME: u64 = 30_000 * NS_PER_MS;

/// Returns whether the effects of a fault on the nodes are not known in advance.
pub(crate) fn is_opaque(plan: &Plan, fault: &Fault) -> bool {
    OPAQUE_FAULTS.contains(&fault.kind()) && plan.purpose_of(fault) == Purpose::Fault
}

/// Returns whether a fault can stop or start a node.
pub(crate) fn may_stop_nodes(plan: &Plan, fault: &Fault) -> bool {
    fault.restarts() || fault.changes_ring() || is_opaque(plan, fault)
}

/// The local state for which a run polls its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    /// The members that a node considers alive.
    Views,
    /// The broadcast messages that a node has delivered.
    Deliveries,
    /// The values in a node's own replica.
    Replicas,
    /// The hints and the transfers that a node has yet to complete. Each item is a name with a count.
    PendingWork,
}

impl Topic {
    /// Returns the topic of a plan, or `None` if its nodes are not polled. Hearsay's own node
    /// reports its deliveries and replicas through its status and the final state instead.
    pub fn from_plan(plan: &Plan) -> Option<Topic> {
        match &plan.workload {
            WorkloadSpec::Membership(_) => Some(Topic::Views),
            _ if plan.abilities().lists_entries => None,
            WorkloadSpec::Broadcast(_) => Some(Topic::Deliveries),
            WorkloadSpec::Register(_) if plan.expect.contains_key(CONVERGENCE) => Some(Topic::Replicas),
            _ => None,
        }
    }

    /// Returns the names of the checkers that use the polls of this topic.
    pub fn checkers(self) -> &'static [&'static str] {
        match self {
            Topic::Views => &[MEMBERSHIP],
            Topic::Deliveries => &[BROADCAST, CONVERGENCE],
            Topic::Replicas => &[CONVERGENCE],
            Topic::PendingWork => &[],
        }
    }
}

/// Returns whether a recovery includes the agreement of the polled nodes.
pub(crate) fn checks_agreement(plan: &Plan) -> bool {
    let must_hold = |model: &str| plan.expect.get(model) == Some(&Expectation::Holds);
    let has_model = match Topic::from_plan(plan) {
        Some(Topic::Views) => must_hold(MEMBERSHIP),
        // Replicas that wait for an operator may differ for any length of time.
        Some(Topic::Replicas) => must_hold(CONVERGENCE) && !plan.abilities().needs_operator,
        Some(Topic::Deliveries | Topic::PendingWork) | None => false,
    };
    has_model && plan.expect.get(RECOVERY).is_some_and(|expected| *expected != Expectation::Any)
}

/// The model that needs the pending work of a subject's nodes.
pub(crate) const HINTS_DRAINED: &str = "hints-drained";

/// Returns whether a model examines the state after the workload, so that the replicas must be at rest by then.
pub(crate) fn examines_end(plan: &Plan) -> bool {
    let needs_end = |model: &String| {
        hearsay_checkers::find(model).map(|checker| checker.properties).is_some_and(|model| {
            matches!(model.needs, Needs::FinalState | Needs::FinalSetOfEachNode | Needs::NodeStatus)
                || matches!(model.timing, Timing::Deadline(_))
        })
    };
    plan.expect.keys().any(needs_end) || plan.preload.is_some() || plan.workload.command().is_some()
}

/// Returns the nodes that a run polls, which are those that serve clients.
pub(crate) fn polled_nodes(plan: &Plan) -> BTreeSet<NodeId> {
    all_nodes(plan).into_iter().filter(|node| plan.serves_clients(*node)).collect()
}

/// Returns the facts of a plan that the checkers need.
pub(crate) fn setup(plan: &Plan) -> Setup {
    let faults = || plan.faults.iter().map(|planned| &planned.fault);
    let ring_changes = faults().filter_map(|fault| fault.ring_change());
    let replaced = ring_changes.filter_map(|change| change.joining_node().and(change.leaving_node()));
    let upgrade = plan.faults.iter().find(|planned| planned.fault.kind() == "upgrade");

    let mut setup = Setup {
        all: checked_nodes(&all_nodes(plan)),
        polled: checked_nodes(&polled_nodes(plan)),
        outside: checked_nodes(NonMembers::from_plan(plan).nodes()),
        replaced: checked_nodes(&replaced.collect()),
        converge_within: plan.phases.converge_within_ms * NS_PER_MS,
        upgrade_at: upgrade.map_or(0, |upgrade| upgrade.at_ms * NS_PER_MS),
        has_faults: !plan.faults.is_empty(),
        has_skew: !ActiveFaults::combined(faults()).skewed.is_empty(),
        ..Setup::default()
    };
    if let WorkloadSpec::Membership(membership) = &plan.workload {
        setup.detect_within = membership.detect_within_ms.map(|limit| limit.min(u64::from(u32::MAX)) * NS_PER_MS);
        setup.notice_within = (setup.detect_within.is_none() && checks_agreement(plan)).then_some(DETECTION_TIME);
    }
    setup
}

/// Converts node IDs for the checkers, which share no code with the node.
pub(crate) fn checked_nodes(nodes: &BTreeSet<NodeId>) -> BTreeSet<Node> {
    nodes.iter().map(|node| Node(node.0)).collect()
}
