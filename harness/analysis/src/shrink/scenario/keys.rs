//! Selects the events that concern one violating key. Most failures of replication need no other key, and such a
//! scenario runs in a fraction of the time of its campaign.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_engine::{RunRecord, options_of, violating_keys};
use hearsay_plan::steps::{EXTRA_CLIENT, MAIN_CLIENT, Task, is_read};
use hearsay_plan::{PRELOAD, Plan};
use hearsay_support::NS_PER_MS;

use super::events::{self, Event};
use super::steps::{Timing, scenario};
use super::{FailedRun, OPERATIONS_MAX};
use crate::shrink::Anomaly;

/// The number of keys whose scenarios are compared.
const KEYS_MAX: usize = 200;
/// The number of scenarios of each kind.
const SCENARIOS_MAX: usize = 6;
/// A fault that begins this long after the last operation on a key may still destroy it.
const AFTERMATH: u64 = 2_000 * NS_PER_MS;
/// The models that judge only the state that the changes leave.
pub(super) const OF_FINAL_STATE: [&str; 5] = [CONVERGENCE, "eventual", "set", "counter", "acknowledged-writes"];

/// Returns the scenarios with only the counterexample or the last changes of a key, and those with all of its
/// operations.
pub(super) fn scenarios(run: &FailedRun, anomaly: &Anomaly) -> [Vec<Plan>; 2] {
    let Anomaly::Violation { checker, kind } = anomaly else { return Default::default() };
    let verdict = run.report.verdicts.iter().map(|judged| &judged.verdict).find(|verdict| verdict.checker == *checker);
    let (Some(verdict), Some(operations)) = (verdict, events::operations(run)) else { return Default::default() };
    let options = options_of(&run.plan, run.report.phases.last().map_or(0, |phase| phase.to), checker);
    let record = RunRecord::new(Some(Ok(&run.case)), &run.records, Default::default());
    let mut keys = violating_keys(&run.plan, &record, verdict, &options);
    keys.retain(|violation| kind.is_empty() || violation.kinds.contains(kind));

    // The keys of a violation that needs several of them form one group.
    let group = |position: usize| if keys[position].alone { position } else { 0 };
    let groups: BTreeMap<&str, usize> = (0..keys.len().min(KEYS_MAX)).map(|at| (&*keys[at].key, group(at))).collect();
    let needs_reads = !OF_FINAL_STATE.contains(&checker.as_str());
    let mut by_group: BTreeMap<usize, Vec<Event>> = BTreeMap::new();
    for event in operations {
        let operation =
            event.operation().filter(|it| needs_reads || it.verb == "remove" || !is_read(&it.verb, &it.action));
        let group = operation.and_then(|it| run.plan.workload.keys(&it.action).find_map(|key| groups.get(&key)));
        if let Some(&group) = group {
            by_group.entry(group).or_default().push(event.clone());
        }
    }

    let faults = events::faults(run);
    let awaits_agreement = checker == CONVERGENCE && run.plan.subject.is_some();
    let smallest = |select: &dyn Fn(&[Event]) -> Option<Vec<Event>>, pause_max_ms: u64| {
        let timing = Timing { pause_max_ms, awaits_agreement };
        let mut plans = Vec::from_iter(
            by_group.values().filter_map(|it| scenario(run, anomaly, select(it)?, timing)).map(without_preload),
        );
        if !needs_reads {
            for plan in plans.iter_mut() {
                share_clients(plan);
            }
        }
        plans.sort_by_key(|plan| (depends_on_timing(plan), plan.steps.len()));
        plans
    };
    let involved: BTreeSet<_> = keys.iter().flat_map(|violation| violation.operations.iter().copied()).collect();
    let is_involved = |event: &Event| event.index.is_some_and(|index| involved.contains(&index));
    let counterexample = |operations: &[Event]| {
        with_faults(&Vec::from_iter(operations.iter().filter(|event| is_involved(event)).cloned()), &faults)
    };
    let until_violation = |operations: &[Event]| {
        let last = if needs_reads { operations.iter().rposition(is_involved) } else { None };
        with_faults(&operations[..last.map_or(operations.len(), |last| last + 1)], &faults)
    };
    let condensed = match needs_reads {
        true => smallest(&counterexample, 10_000),
        false => smallest(&|changes| last_changes(changes, &faults), 1_000),
    };
    let complete = smallest(&until_violation, 10_000);

    // Keys that went through the same operations would fail or pass together.
    let mut shapes = BTreeSet::new();
    let mut distinct =
        |plans: Vec<Plan>| Vec::from_iter(plans.into_iter().filter(|it| shapes.insert(shape(it))).take(SCENARIOS_MAX));
    [distinct(condensed), distinct(complete)]
}

pub(super) fn without_preload(mut plan: Plan) -> Plan {
    plan.preload = None;
    plan.expect.remove(PRELOAD);
    plan
}

/// Returns the latest operations, and the faults from the first of them on.
fn with_faults(operations: &[Event], faults: &[Event]) -> Option<Vec<Event>> {
    let operations = &operations[operations.len().saturating_sub(OPERATIONS_MAX)..];
    let from = operations.first()?.from;
    let until = operations.last()?.to + AFTERMATH;
    let is_relevant = |event: &&Event| period(faults, event).is_some_and(|(begin, end)| begin <= until && from <= end);
    Some(faults.iter().filter(is_relevant).chain(operations).cloned().collect())
}

/// Returns the last fault that met a change, with the change before it and each node's last changes during and after it.
fn last_changes(changes: &[Event], faults: &[Event]) -> Option<Vec<Event>> {
    let meets_change = |(from, to): &(u64, u64)| changes.iter().any(|change| (*from..*to).contains(&change.from));
    let (from, to) = faults.iter().filter_map(|event| period(faults, event)).filter(meets_change).max()?;
    let is_relevant = |event: &&Event| period(faults, event).is_some_and(|(begin, end)| begin < to && from < end);

    let mut last = BTreeMap::new();
    for (change, operation) in changes.iter().filter_map(|change| Some((change, change.operation()?))) {
        let stage = [from, to].partition_point(|bound| *bound <= change.from);
        last.insert((stage, (stage > 0).then(|| (operation.via.to_string(), &operation.verb))), change);
    }
    Some(faults.iter().filter(is_relevant).chain(last.into_values()).cloned().collect())
}

/// Returns the start and the end of the fault to which an event belongs.
pub(super) fn period(faults: &[Event], event: &Event) -> Option<(u64, u64)> {
    let is_part = |other: &&Event| other.fault() == event.fault() && !matches!(other.task, Task::Backup { .. });
    let mut times = faults.iter().filter(is_part).map(|other| other.from);
    let from = times.next()?;
    Some((from, times.next().unwrap_or(from + AFTERMATH)))
}

/// Returns whether a scenario has concurrent operations, or lacks a fault that keeps the nodes apart.
fn depends_on_timing(plan: &Plan) -> bool {
    let has_race = plan.steps.iter().any(|step| !step.waits && step.operation().is_some());
    has_race || plan.faults.iter().all(|planned| planned.fault.is_background())
}

/// Describes the steps without their keys, values and times.
fn shape(plan: &Plan) -> Vec<String> {
    let describe = |task: &Task| match task {
        Task::Operation(operation) => Some(format!("{} {}", operation.verb, operation.via)),
        Task::Inject { fault, .. } => Some(fault.clone()),
        _ => None,
    };
    plan.steps.iter().filter_map(|step| describe(&step.task)).collect()
}

/// Gives the operations the clients that a scenario implies.
pub(super) fn share_clients(plan: &mut Plan) {
    let mut extra = 0;
    for step in &mut plan.steps {
        if let Task::Operation(operation) = &mut step.task {
            extra += usize::from(!step.waits);
            operation.client = if step.waits { MAIN_CLIENT.to_owned() } else { format!("{EXTRA_CLIENT}{extra}") };
        }
    }
}
