//! Lists the faults and operations of a run at their observed times, in nanoseconds.

use std::collections::BTreeSet;

use hearsay_checkers::record::{Process, RecordedOperation};
use hearsay_checkers::{Function, OpIndex, Operation as Recorded, Outcome, export};
use hearsay_core::NodeId;
use hearsay_engine::final_reads;
use hearsay_engine::load::Load;
use hearsay_plan::Plan;
use hearsay_plan::steps::{IntendedOutcome, NodeChoice, Operation, Task, action, ends_at_once};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::Action;
use serde_json::Value;

use super::FailedRun;

/// The values of a workload that was continued are too large for a step, which keeps only their remainder.
const VALUE_MODULUS: u64 = 1_000_000;

/// Something that a step can repeat.
#[derive(Clone, Debug)]
pub(super) struct Event {
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) task: Task,
    /// The index of an operation in the history.
    pub(super) index: Option<OpIndex>,
}

impl Event {
    pub(super) fn at(time: u64, task: Task) -> Event {
        Event { from: time, to: time, task, index: None }
    }

    pub(super) fn delay(&mut self, time: u64) {
        self.from += time;
        self.to += time;
    }

    pub(super) fn operation(&self) -> Option<&Operation> {
        if let Task::Operation(operation) = &self.task { Some(operation) } else { None }
    }

    /// Returns the ID of the event's fault.
    pub(super) fn fault(&self) -> Option<&String> {
        match &self.task {
            Task::Inject { fault, .. } | Task::Backup { fault } => Some(fault),
            Task::Heal { faults } => faults.first(),
            _ => None,
        }
    }
}

/// Returns the backups, injections and heals of the faults that took place.
pub(super) fn faults(FailedRun { plan, report, .. }: &FailedRun) -> Vec<Event> {
    let mut events = Vec::new();
    for (planned, fault) in report.faults.iter().filter_map(|fault| {
        Some((plan.faults.iter().find(|planned| planned.id == fault.id)?, Some(fault).filter(|it| !it.left_out)?))
    }) {
        let Some(from) = fault.from else { continue };
        let id = || fault.id.clone();
        let is_aimed = plan.at_leader || plan.leader_faults.contains(&fault.id);
        let target = (is_aimed && planned.fault.only_node().is_some()).then_some(NodeChoice::Leader);

        let backup = planned.fault.backup_age_ms().map(|age_ms| from.saturating_sub(age_ms * NS_PER_MS));
        events.extend(backup.map(|time| Event::at(time, Task::Backup { fault: id() })));
        events.push(Event::at(from, Task::Inject { fault: id(), target }));
        let healed = if ends_at_once(&planned.fault, plan.subject.as_ref()) { None } else { fault.to };
        events.extend(healed.map(|time| Event::at(time, Task::Heal { faults: vec![id()] })));
    }
    events
}

/// Moves each injection to the time at which the plan begins it. A report has the time at which it was complete.
pub(super) fn at_planned_times(plan: &Plan, mut faults: Vec<Event>) -> Vec<Event> {
    for event in faults.iter_mut().filter(|event| matches!(event.task, Task::Inject { .. })) {
        let planned = plan.faults.iter().find(|planned| Some(&planned.id) == event.fault());
        event.from = planned.map_or(event.from, |planned| event.from.min(planned.at_ms * NS_PER_MS));
    }
    faults
}

/// Returns the start and the end of the workload.
pub(super) fn workload(run: &FailedRun) -> Vec<Event> {
    let ended = run.report.phases.iter().filter(|phase| phase.name != final_reads::PHASE).map(|phase| phase.to).max();
    vec![Event::at(0, Task::Workload { runs: true }), Event::at(ended.unwrap_or(0), Task::Workload { runs: false })]
}

/// Returns the operations of the workload that may have had an effect, or `None` if steps cannot send one of them.
pub(super) fn operations(FailedRun { plan, case, .. }: &FailedRun) -> Option<Vec<Event>> {
    let load = Load::from_plan(plan);
    let is_of_workload = |process: u64| load.client_of(hearsay_checkers::ProcessId(process)).is_some();
    let client = |process: u64| format!("c{}", process % load.slots());
    let event = |index, (from, to): (u64, Option<u64>), operation| Event {
        index: Some(index),
        from,
        to: to.unwrap_or(from + load.timeout().as_nanos() as u64),
        task: Task::Operation(operation),
    };

    let recording = if plan.subject.is_some() { case.recording.as_ref() } else { None };
    let Some(recording) = recording else {
        let updates = updates(plan);
        let kept =
            case.history.operations.iter().filter(|it| it.outcome != Outcome::Fail && is_of_workload(it.process.0));
        let convert = |recorded: &Recorded| {
            let (verb, action) = action_of_event(plan, recorded, &updates)?;
            let operation =
                operation(client(recorded.process.0), recorded.node.as_deref()?, verb, action, recorded.outcome);
            Some(event(recorded.index, (recorded.invoked, recorded.completed), operation))
        };
        return kept.map(convert).collect();
    };

    let mut events = Vec::new();
    for (number, recorded) in (1..).zip(recording.operations().ok()?.all) {
        let &Process::Client(process) = recorded.process() else { continue };
        if recorded.outcome != Outcome::Fail && is_of_workload(process) {
            let (verb, action) = action_of_record(plan, &recorded, number)?;
            let operation =
                operation(client(process), recorded.invocation.node.as_deref()?, verb, action, recorded.outcome);
            events.push(event(
                recorded.index(),
                (recorded.invoked_at()?, recorded.completion.and_then(|it| it.time)),
                operation,
            ));
        }
    }
    Some(events)
}

fn operation(client: String, node: &str, verb: &str, action: Action, outcome: Outcome) -> Operation {
    // The name of a node that published a message continues with its incarnation.
    let number: String = node.chars().skip(1).take_while(char::is_ascii_digit).collect();
    Operation {
        client,
        via: NodeChoice::Node(NodeId(number.parse().unwrap_or(1))),
        verb: verb.to_owned(),
        action,
        level: None,
        outcome: if outcome == Outcome::Ok { IntendedOutcome::Ok } else { IntendedOutcome::Any },
        returns: None,
    }
}

/// Returns the keys that the workload changes with `update`. The history records such a change as `add`.
fn updates(plan: &Plan) -> BTreeSet<&str> {
    plan.actions().filter(|action| matches!(action, Action::Update { .. })).map(Action::key).collect()
}

fn action_of_event(plan: &Plan, recorded: &Recorded, updates: &BTreeSet<&str>) -> Option<(&'static str, Action)> {
    let workload = plan.workload.name();
    let key = recorded.key.as_str();
    let verb = match recorded.f {
        Function::Scan => {
            let planned = plan.actions().find(|action| matches!(action, Action::Scan { .. }) && action.key() == key);
            return Some(("scan", planned?.clone()));
        }
        Function::Add if workload == "broadcast" => "publish",
        Function::Add if updates.contains(&key) => "update",
        function => function.as_str(),
    };
    let value = recorded.value.map_or(Value::Null, |value| (value % VALUE_MODULUS).into());
    Some((verb, action(workload, verb, key, &value)?))
}

/// `number` is unique among the operations of the run.
fn action_of_record<'a>(plan: &Plan, recorded: &RecordedOperation<'a>, number: u64) -> Option<(&'a str, Action)> {
    let verb = if recorded.f() == "final-watch" { "watch" } else { recorded.f() };
    let value = match verb {
        "acquire" | "release" | "generate" => number.into(),
        _ => reduced(serde_json::from_str(&export::json(recorded.argument())).ok()?),
    };
    let key = recorded.key().and_then(|key| key.as_name()).unwrap_or_default();
    Some((verb, action(plan.workload.name(), verb, key, &value)?))
}

fn reduced(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(reduced).collect(),
        other => other.as_u64().map_or(other, |number| (number % VALUE_MODULUS).into()),
    }
}
