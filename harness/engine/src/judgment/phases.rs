//! Divides a scenario into the phases of a campaign. Its steps run in a single phase.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use hearsay_plan::Plan;
use hearsay_plan::steps::{Step, Task};
use hearsay_support::NS_PER_MS;

use crate::record::{RunRecord, Span, StepReport, is_write, load_end, phases_until, spans};
use crate::schedule::final_reads::PHASE;
use crate::schedule::recovery_limit;

/// Lets the fault phase last from the first fault until the clients are served after the last. A command that is not a
/// check may disturb the cluster too, unless the scenario runs commands only before and after its operations.
pub(super) fn divide_scenario(plan: &Plan, record: &mut RunRecord<'_>) {
    let steps = record.records.facts.iter().flat_map(|facts| plan.steps.iter().zip(&facts.steps));
    let has_steps = steps.clone().next().is_some();
    let Some(case) = record.case.as_mut().filter(|case| has_steps && !case.phases.is_empty()) else { return };
    let ended = load_end(case);
    let operations = spans(case);
    let load =
        operations.first().zip(operations.last()).map(|(first, last)| Some(first.time.start)..Some(last.time.start));
    let is_command = |step: &Step| matches!(step.task, Task::Command(_)) && !step.is_check();
    let meets_load = |step: &StepReport| load.iter().any(|it| step.from < it.end && step.to > it.start);
    let has_commands = steps.clone().any(|(step, report)| is_command(step) && meets_load(report));
    let is_fault = |step: &Step| matches!(step.task, Task::Inject { .. } | Task::Heal { .. });
    let disturbing = steps.filter(|(step, _)| is_fault(step) || (has_commands && is_command(step)));
    let periods = disturbing.filter_map(|(_, report)| Some(report.from?..report.to.unwrap_or(ended)));
    let periods = periods.chain(case.faults.iter().map(|fault| fault.from..fault.to));
    let began = periods.clone().map(|period| period.start).min().unwrap_or(ended);
    let healed = periods.map(|period| period.end).max().map(|last| service_resumed(plan, &operations, last..ended));

    let mut phases = phases_until(began, healed, ended);
    phases.extend(case.phases.iter().filter(|phase| phase.name == PHASE).cloned());
    record.outcome.phases.clone_from(&phases);
    case.to_mut().phases = phases;
}

/// Returns the time after which no node refuses reads or writes that it has not served yet. As in a campaign, that wait
/// has a limit.
fn service_resumed(plan: &Plan, operations: &[Span<'_>], period: Range<u64>) -> u64 {
    let limit = period.start + recovery_limit(plan, Duration::ZERO).as_nanos() as u64;
    // The other nodes may serve until they notice a loss that is never healed.
    let unnoticed = plan.lasting_fault.as_ref().map_or(0, |_| plan.workload.client_timeout_ms() * NS_PER_MS);
    let mut has_served = BTreeSet::new();
    let mut resumed = period.start;
    for span in operations.iter().filter(|span| (period.start..limit.min(period.end)).contains(&span.time.start)) {
        // A rare kind of operation would keep the phase open long after the recovery.
        let service = (span.node, is_write(plan, span));
        if span.is_ok() {
            has_served.extend((span.time.start >= period.start + unnoticed).then_some(service));
        } else if !has_served.contains(&service) {
            resumed = span.time.start + 1;
        }
    }
    resumed
}
