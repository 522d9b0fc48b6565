//! Finds the planned operations that an outage prevented.
//!
//! A client that waits for a timeout skips its next operations, so the history understates an outage.
//! This module replays each client's schedule against its history. A skipped operation was *prevented* if
//! its client was waiting for an operation that did not succeed, or that a fault held up. The others were
//! skipped because the system or the machine was too slow for the planned rate.

use std::collections::BTreeMap;
use std::ops::Range;

use hearsay_plan::Plan;
use hearsay_plan::steps::Task;
use hearsay_support::NS_PER_MS;

use super::Run;
use crate::record::{Span, StepReport, load_end, spans};
use crate::report::PreventedOperations;
use crate::schedule::Load;

/// A quicker failure does not keep a client from its next operation.
const BLOCKING_MIN: u64 = 100 * NS_PER_MS;

/// An operation of the fault phase that never started. Times are in nanoseconds.
pub(crate) struct Prevented {
    pub(crate) due: u64,
    /// The time of the operation for which its client was waiting.
    pub(crate) blocker: Range<u64>,
}

pub(crate) fn count_prevented(run: &Run<'_>) -> PreventedOperations {
    let prevented = prevented_operations(run);
    let in_faults =
        prevented.iter().filter(|it| run.case.faults.iter().any(|fault| (fault.from..fault.to).contains(&it.due)));
    PreventedOperations { total: prevented.len() as u64, in_faults: in_faults.count() as u64 }
}

pub(crate) fn prevented_operations(run: &Run<'_>) -> Vec<Prevented> {
    let case = run.case;
    // Maelstrom defines availability by the operations that were sent.
    let plan = run.plan.filter(|plan| !case.faults.is_empty() && plan.workload.name() != "maelstrom");
    let phase = case.phases.iter().find(|phase| phase.name == "faults");
    let Some((plan, phase)) = plan.zip(phase) else { return Vec::new() };
    let load_ended = load_end(case);
    let running = running_periods(plan, &run.facts.steps);

    // If the operations paused while the faults waited, their planned times no longer apply.
    let load_ms =
        running.iter().map(|period| phase.to.min(period.end).saturating_sub(period.start)).sum::<u64>() / NS_PER_MS;
    let needed_ms = load_ms.saturating_sub(plan.workload.client_timeout_ms());
    let plan = plan.continued(load_ms);
    if plan.phases.load_ms() < needed_ms {
        return Vec::new();
    }

    let load = Load::from_plan(&plan);
    let mut started: BTreeMap<u32, Vec<Span<'_>>> = BTreeMap::new();
    let mut next_starts = BTreeMap::new();
    for mut span in spans(case).into_iter().rev().filter(|span| span.time.start < load_ended) {
        let Some((process, client)) = span.process.and_then(|it| Some((it, load.client_of(it)?))) else { continue };
        // An indeterminate operation on a register has no end, so it lasts until its session continues.
        let next_start = next_starts.insert(process.0 % load.slots(), span.time.start).unwrap_or(load_ended);
        if span.time.is_empty() && !span.is_ok() {
            span.time.end = next_start.min(span.time.start + load.timeout().as_nanos() as u64);
        }
        started.entry(client).or_default().push(span);
    }
    for spans in started.values_mut() {
        spans.reverse();
    }

    let overdue = load.settings().overdue_skip_ms.saturating_add(1).saturating_mul(NS_PER_MS);
    let is_blocker = |span @ Span { time, .. }: &&Span<'_>| match time.end.saturating_sub(time.start) {
        length if span.is_ok() => {
            length >= overdue && case.faults.iter().any(|it| it.from < time.end && time.start < it.to)
        }
        length => length >= BLOCKING_MIN.min(overdue),
    };
    let mut prevented = Vec::new();
    for planned in plan.operations.chunk_by(|one, next| one.client == next.client) {
        let Some(started) = started.get(&planned[0].client) else { continue };
        let due_times = planned.iter().map_while(|operation| due_time(&running, operation.at_ms * NS_PER_MS));
        let mut blockers = started.iter().filter(is_blocker).peekable();
        let mut latest: Option<&Range<u64>> = None;
        for due in skipped(due_times, started, overdue).filter(|due| (phase.from..phase.to).contains(due)) {
            while let Some(blocker) = blockers.next_if(|span| span.time.start < due.saturating_add(overdue)) {
                latest = latest.filter(|latest| latest.end > blocker.time.end).or(Some(&blocker.time));
            }
            prevented.extend(latest.filter(|time| time.end > due).map(|time| Prevented { due, blocker: time.clone() }));
        }
    }
    prevented
}

/// Returns the periods in which the workload ran. Steps can start and stop it.
fn running_periods(plan: &Plan, steps: &[StepReport]) -> Vec<Range<u64>> {
    let mut periods = Vec::from_iter(plan.steps.is_empty().then_some(0..u64::MAX));
    for (step, report) in plan.steps.iter().zip(steps) {
        match (&step.task, report.from, periods.last_mut().filter(|period| period.end == u64::MAX)) {
            (Task::Workload { runs: true }, Some(from), None) => periods.push(from..u64::MAX),
            (Task::Workload { runs: false }, Some(from), Some(period)) => period.end = from,
            _ => {}
        }
    }
    periods
}

/// Converts a time of the plan's operations, whose clock stops with the workload, to a time of the run.
fn due_time(running: &[Range<u64>], mut planned: u64) -> Option<u64> {
    running.iter().find_map(|period| {
        let due = period.start + planned;
        planned = due.saturating_sub(period.end);
        period.contains(&due).then_some(due)
    })
}

/// Returns the due times for which a client has `started` no operation. Each start takes the first
/// operation that is less than `overdue` late.
fn skipped(due_times: impl Iterator<Item = u64>, started: &[Span<'_>], overdue: u64) -> impl Iterator<Item = u64> {
    let mut starts = started.iter().map(|span| span.time.start).peekable();
    due_times.filter(move |due| starts.next_if(|start| *start < due.saturating_add(overdue)).is_none())
}
