//! Turns events into the steps of a plan.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_core::NodeId;
use hearsay_plan::steps::{Condition, IntendedOutcome, NodeChoice, STEPS, Step, Task};
use hearsay_plan::{PRELOAD, Plan, Preload};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{Expectation, LIMITS, RESTARTS};

use super::FailedRun;
use super::events::Event;
use crate::shrink::Anomaly;
use crate::shrink::fault_parts::without_node;

/// The way in which the pauses between events become steps.
#[derive(Clone, Copy)]
pub(super) struct Timing {
    /// The longest pause, in milliseconds.
    pub(super) pause_max_ms: u64,
    /// Whether a pause between a change and the next fault waits until the replicas agree.
    pub(super) awaits_agreement: bool,
}

impl Timing {
    pub(super) const EXACT: Timing = Timing { pause_max_ms: u64::MAX, awaits_agreement: false };
}

/// A shorter pause after a step that waits is noise.
const PAUSE_MIN_MS: u64 = 5;
/// A pause from this length on lets a healthy cluster replicate a change.
const REPLICATION_MS: u64 = 200;

/// Returns a valid scenario with the cluster and the workload of a run, or `None` if the events do not make one.
pub(super) fn scenario(run: &FailedRun, anomaly: &Anomaly, mut events: Vec<Event>, timing: Timing) -> Option<Plan> {
    events.sort_by_key(|event| event.from);
    follow_leader(run, &mut events);
    allow_refusals(anomaly, &mut events);
    let mut plan = run.plan.changed(|plan| {
        plan.steps = steps(&events, timing);
        plan.at_leader = false;
        plan.record_events = false;
        plan.calibration = None;
        plan.speed = None;
        if let Some(preload) = &mut plan.preload {
            // The defaults depend on the length of the run and on the speed of the system.
            preload.keys = run.records.facts.iter().flat_map(|it| &it.preload).fold(preload.keys, |_, it| it.keys);
            preload.changes = (!Preload::follows(&run.plan.workload))
                .then(|| preload.change_count(&run.plan.workload, run.plan.phases.load_ms()));
            preload.within_ms = None;
        }
        plan.waits.clear();
        plan.bare_quorums.clear();
        plan.drawn.clear();
    });
    if !plan.runs_workload() {
        // The operations that caused the events are gone, and the order of the steps takes their place.
        plan.triggers.clear();
    }
    plan.fit_to_steps();
    remove_unused_spares(&mut plan);
    Some(with_only(plan, anomaly)).filter(|plan| plan.is_scenario() && plan.validate().is_empty())
}

/// Removes the last spares if no step adds them, because the text of a scenario has only the nodes that join. The plan
/// becomes invalid if a step still needs one.
pub(super) fn remove_unused_spares(plan: &mut Plan) {
    let joins = plan.faults.iter().filter_map(|planned| planned.fault.ring_change()?.joining_node()).count();
    while usize::from(plan.spares) > joins {
        let spare = NodeId(plan.cluster.members.len() as u16 + plan.spares);
        for planned in plan.faults.iter_mut().filter(|planned| planned.fault.pairs().is_some()) {
            planned.fault = without_node(&planned.fault, spare).unwrap_or(planned.fault.clone());
        }
        for zone in &mut plan.zones.list {
            zone.nodes.retain(|node| *node != spare);
        }
        plan.spares -= 1;
        plan.fit_to_steps();
    }
}

/// Lets a system refuse the operations during a fault. A fixed release may do that, and it has to pass the scenario.
/// Replicas that only have to converge accept changes at any time.
fn allow_refusals(anomaly: &Anomaly, events: &mut [Event]) {
    if matches!(anomaly, Anomaly::Violation { checker, .. } if [CONVERGENCE, "eventual"].contains(&checker.as_str())) {
        return;
    }
    let mut active = BTreeSet::new();
    for event in events {
        match &mut event.task {
            Task::Inject { fault, .. } => _ = active.insert(fault.clone()),
            Task::Heal { faults } => active.retain(|fault| !faults.contains(fault)),
            // A release needs a certain acquire.
            Task::Operation(operation) if !active.is_empty() && operation.verb != "acquire" => {
                operation.outcome = IntendedOutcome::Any;
            }
            _ => {}
        }
    }
}

/// Removes the expectations that do not concern the anomaly.
pub(super) fn with_only(mut plan: Plan, anomaly: &Anomaly) -> Plan {
    let checker = if let Anomaly::Violation { checker, .. } = anomaly { checker.as_str() } else { "" };
    plan.expect.retain(|name, expectation| match name.as_str() {
        name if name == checker => true,
        name => [RESTARTS, PRELOAD].contains(&name) && *expectation != Expectation::Violated,
    });
    plan.expect.entry(STEPS.to_owned()).or_insert(Expectation::Holds);
    if checker != STEPS {
        // The stated results may depend on steps that shrinking removes.
        plan.steps.retain(|step| step.operation().is_some() || !step.is_check());
        for step in &mut plan.steps {
            if let Task::Operation(operation) = &mut step.task {
                operation.returns = None;
                operation.outcome = match operation.outcome {
                    IntendedOutcome::Accepted => IntendedOutcome::Ok,
                    IntendedOutcome::Refused | IntendedOutcome::Unacknowledged => IntendedOutcome::Error,
                    outcome => outcome,
                };
            }
        }
    }
    if checker != LIMITS {
        plan.limits.clear();
    }
    plan
}

fn steps(events: &[Event], timing: Timing) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut active = 0_usize;
    let mut open_until = 0;
    for (position, event) in events.iter().enumerate() {
        let next = events.get(position + 1);
        let waits = match &event.task {
            Task::Operation(_) => next.is_none_or(|next| event.to <= next.from),
            // The wait for the recovery would give the cluster more time than it had.
            Task::Heal { .. } => next.is_none(),
            _ => true,
        };
        match &event.task {
            Task::Inject { fault, .. } => active += usize::from(events[position..].iter().any(|it| heals(it, fault))),
            Task::Heal { .. } => active = active.saturating_sub(1),
            _ => {}
        }
        steps.push(Step { waits, ..Step::new(event.task.clone()) });

        let Some(next) = next else { break };
        let pause_ms = next.from.saturating_sub(if waits { event.to } else { event.from }) / NS_PER_MS;
        open_until = open_until.max(if waits { 0 } else { event.to });
        let is_calm = active == 0 && open_until <= next.from && event.operation().is_some();
        if timing.awaits_agreement && is_calm && pause_ms >= REPLICATION_MS {
            steps.extend((open_until > 0).then(|| Step::new(Task::Await { condition: Condition::Finished })));
            steps.push(Step::new(Task::Await { condition: Condition::Converged { nodes: Vec::new() } }));
            open_until = 0;
        } else if pause_ms >= if waits { PAUSE_MIN_MS } else { 1 } {
            steps.push(Step::new(Task::Sleep { ms: rounded(pause_ms.min(timing.pause_max_ms)) }));
        }
    }
    steps
}

fn heals(event: &Event, id: &String) -> bool {
    matches!(&event.task, Task::Heal { faults } if faults.contains(id))
}

/// Rounds a long pause up to a tenth of a second.
fn rounded(pause_ms: u64) -> u64 {
    if pause_ms > 1_000 { pause_ms.next_multiple_of(100) } else { pause_ms }
}

/// If one fault hit the leader, sends the operations through the nodes that have the same parts in the next run.
fn follow_leader(run: &FailedRun, events: &mut [Event]) {
    let mut aimed = events.iter().filter(|event| matches!(event.task, Task::Inject { target: Some(_), .. }));
    let (Some(injection), None) = (aimed.next(), aimed.next()) else { return };
    let time = injection.from;
    let Some(id) = injection.fault().cloned() else { return };
    let Some(leader) = run.leader_at(&id) else { return };

    for event in events {
        if let Task::Operation(operation) = &mut event.task {
            operation.via = match operation.via == NodeChoice::Node(leader) {
                true if event.from < time => NodeChoice::Leader,
                true => NodeChoice::Fault(id.clone()),
                false => NodeChoice::Follower,
            };
        }
    }
}

impl FailedRun {
    /// Returns the node to which the run moved a fault on the leader.
    fn leader_at(&self, id: &str) -> Option<hearsay_core::NodeId> {
        let planned = self.plan.faults.iter().find(|planned| planned.id == id)?;
        let reported = &self.report.faults.iter().find(|fault| fault.id == id)?.nodes;
        let target = planned.fault.only_node()?;
        self.plan.cluster.members.iter().copied().find(|node| {
            let mut fault = planned.fault.clone();
            fault.exchange(target, *node);
            hearsay_engine::timeline::targets_in_zones(&fault, &self.plan.zones) == *reported
        })
    }
}
