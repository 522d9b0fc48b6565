//! The polls of the nodes that a plan needs, and the facts of the plan that the checkers of those polls use.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::{BROADCAST, CONVERGENCE, Contents, Node, Setup};
use hearsay_checkers::{Needs, Timing};
use hearsay_core::NodeId;
use hearsay_faults::ActiveFaults;
use hearsay_plan::subject::Purpose;
use hearsay_plan::{Fault, Plan, separates_nodes};
use hearsay_support::NS_PER_MS;
pub(crate) use hearsay_workloads::HINTS_DRAINED;
use hearsay_workloads::{Expectation, MEMBERSHIP, RECOVERY, Setting, WorkloadSpec};

use super::{NonMembers, all_nodes};

/// The kinds of fault whose effects on the nodes are not known in advance.
const OPAQUE_FAULTS: [&str; 2] = ["custom", "upgrade"];

/// The nanoseconds that a failure detector is assumed to need at most.
pub(crate) const DETECTION_TIME: u64 = 30_000 * NS_PER_MS;

/// A younger difference between replicas is usually a write in flight.
pub(crate) const DIFFERENCE_AGE_MIN: u64 = 1_000 * NS_PER_MS;

/// The model in which the sets or the counters of all nodes end with every change.
const EVENTUAL: &str = "eventual";
/// The models of sets that allow stale reads. Only the final read through each node must have every element.
const STALE_SET_MODELS: [&str; 2] = ["set", "set-full"];

/// One in this many cold sets or counters is polled. The others can become witnesses of a repair.
const POLLED_COLD_KEY_STEP: u64 = 4;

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
    /// The sets or the counters, as ordinary reads through a node return them. Only `recovery` uses these polls.
    Collections,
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
            WorkloadSpec::Set(_) | WorkloadSpec::Counter(_) if compares_collections(plan) => Some(Topic::Collections),
            _ => None,
        }
    }

    /// Returns the names of the checkers that use the polls of this topic.
    pub fn checkers(self) -> &'static [&'static str] {
        match self {
            Topic::Views => &[MEMBERSHIP],
            Topic::Deliveries => &[BROADCAST, CONVERGENCE],
            Topic::Replicas => &[CONVERGENCE],
            Topic::Collections | Topic::PendingWork => &[],
        }
    }
}

fn must_hold(plan: &Plan, model: &str) -> bool {
    plan.expect.get(model) == Some(&Expectation::Holds)
}

fn checks_recovery(plan: &Plan) -> bool {
    plan.expect.get(RECOVERY).is_some_and(|expected| *expected != Expectation::Any)
}

/// Returns whether the sets or counters of a subject must agree between its faults. Maelstrom counts the messages that
/// the reads would cause.
fn compares_collections(plan: &Plan) -> bool {
    let is_maelstrom = plan.subject.as_ref().is_some_and(|subject| subject.maelstrom().is_some());
    let is_replicated = plan.cluster.members.len() > 1 && !plan.abilities().needs_operator;
    let has_model = must_hold(plan, EVENTUAL) || STALE_SET_MODELS.iter().any(|model| must_hold(plan, model));
    has_model && checks_recovery(plan) && is_replicated && !is_maelstrom
}

/// Returns whether the models allow a node never to serve a poll, as a standby does.
pub(crate) fn allows_standbys(plan: &Plan) -> bool {
    Topic::from_plan(plan) == Some(Topic::Collections) && !must_hold(plan, EVENTUAL)
}

/// Returns whether a recovery includes the agreement of the polled nodes.
pub(crate) fn checks_agreement(plan: &Plan) -> bool {
    let has_model = match Topic::from_plan(plan) {
        Some(Topic::Views) => must_hold(plan, MEMBERSHIP),
        // Replicas that wait for an operator may differ for any length of time.
        Some(Topic::Replicas) => must_hold(plan, CONVERGENCE) && !plan.abilities().needs_operator,
        Some(Topic::Collections) => true,
        Some(Topic::Deliveries) => must_hold(plan, BROADCAST) || must_hold(plan, CONVERGENCE),
        Some(Topic::PendingWork) | None => false,
    };
    has_model && checks_recovery(plan)
}

/// Returns the nanoseconds for which nodes that answer may differ without a fault, if the campaign has chosen that
/// time. The default is only a minimum, which grows with the limit of a recovery.
pub(crate) fn agreement_limit(plan: &Plan) -> Option<u64> {
    plan.phases.limits_differences.then(|| DIFFERENCE_AGE_MIN.max(plan.phases.converge_within_ms * NS_PER_MS))
}

/// Returns whether a set or a counter is polled even after the last restart. A read may repair a key, so such a key
/// cannot be a witness of anti-entropy. A busy counter shows no difference, so some cold keys are polled too.
pub(crate) fn is_always_polled(plan: &Plan, key: &str) -> bool {
    if !plan.runs_workload() {
        return false;
    }
    let Some(number) = key.strip_prefix('k').and_then(|digits| digits.parse::<u64>().ok()) else { return false };
    let load = plan.workload.load();
    let stays_in_use = load.key_life_ms == 0 && number < u64::from(load.keys);
    let has_partitions = plan.faults.iter().any(|planned| separates_nodes(&planned.fault));
    let needs_witnesses = has_partitions && load.settings.get(Setting::ColdKeys) != Some(0);
    stays_in_use || !needs_witnesses || number.is_multiple_of(POLLED_COLD_KEY_STEP)
}

fn contents(plan: &Plan) -> Contents {
    match plan.workload {
        WorkloadSpec::Membership(_) => Contents::Views,
        WorkloadSpec::Broadcast(_) if must_hold(plan, CONVERGENCE) => Contents::AllMessages,
        WorkloadSpec::Broadcast(_) => Contents::Messages,
        WorkloadSpec::Set(_) => Contents::Sets,
        WorkloadSpec::Counter(_) => Contents::Counters,
        _ => Contents::Registers,
    }
}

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
        contents: contents(plan),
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
