//! Relates the times of a run whose faults waited for the cluster to the times in its plan.

use std::borrow::Cow;

use hearsay_checkers::{Case, Phase};
use hearsay_engine::RunReport;
use hearsay_engine::timeline::{FaultStep, timeline};
use hearsay_plan::{Phases, Plan};
use hearsay_support::NS_PER_MS;

/// A step is this late without any wait.
const JITTER_MS: u64 = 100;

/// A step of a plan, and the time by which waits had delayed it.
struct DelayedStep {
    at_ms: u64,
    step: FaultStep,
    index: usize,
    delay_ms: u64,
}

/// Returns the steps of a plan, or none if nothing delayed them. `window` returns the observed times of a fault.
fn delayed_steps(plan: &Plan, phases: &[Phase], window: impl Fn(&str) -> Option<(u64, u64)>) -> Vec<DelayedStep> {
    let recovered_ms = phases.iter().find(|phase| phase.name == "faults").map_or(0, |phase| phase.to / NS_PER_MS);
    let delay_max_ms = recovered_ms.saturating_sub(plan.phases.faults_until_ms());
    if delay_max_ms <= JITTER_MS || plan.waits_for_events() || plan.is_scenario() {
        return Vec::new();
    }

    let mut delay_ms = 0;
    let steps = timeline(&plan.faults).into_iter().map(|(at_ms, step, index)| {
        let time =
            window(&plan.faults[index].id).map_or(0, |(from, to)| if step == FaultStep::Inject { from } else { to });
        let late_ms = (time / NS_PER_MS).saturating_sub(at_ms).min(delay_max_ms);
        if late_ms > delay_ms + JITTER_MS {
            delay_ms = late_ms;
        }
        DelayedStep { at_ms, step, index, delay_ms }
    });
    let mut steps = Vec::from_iter(steps);
    // The last wait follows the last step.
    let end =
        DelayedStep { at_ms: plan.phases.faults_until_ms(), step: FaultStep::Heal, index: 0, delay_ms: delay_max_ms };
    steps.push(end);
    steps
}

/// Returns the plan of a run with each step at its observed time, and with the operations that continued
/// the workload. Shrinking can then remove any of them. Returns `None` if the workload was not continued.
pub fn as_executed(plan: &Plan, run: &RunReport) -> Option<Plan> {
    let window = |id: &str| run.faults.iter().find(|fault| fault.id == id).and_then(|fault| fault.from.zip(fault.to));
    let mut steps = delayed_steps(plan, &run.phases, window);
    let extension_ms = steps.pop()?.delay_ms;
    let Cow::Owned(mut executed) = plan.continued(plan.phases.load_ms() + extension_ms) else { return None };

    for DelayedStep { at_ms, step, index, delay_ms } in steps {
        let fault = &mut executed.faults[index];
        match step {
            FaultStep::Inject => fault.at_ms += delay_ms,
            FaultStep::Heal => fault.duration_ms = at_ms + delay_ms - fault.at_ms,
        }
    }
    executed.phases = Phases { faults_ms: plan.phases.faults_ms + extension_ms, ..plan.phases };
    executed.validate().is_empty().then_some(executed)
}

/// Removes the waits from the times of a case. The operations of a shrunk plan pause during each wait, so
/// the result has the times of that plan.
pub(super) fn without_waits<'a>(plan: &Plan, case: &'a Case) -> Cow<'a, Case> {
    let window = |id: &str| case.faults.iter().find(|fault| fault.id == id).map(|fault| (fault.from, fault.to));
    let steps = delayed_steps(plan, &case.phases, window);
    let Some(last) = steps.last() else { return Cow::Borrowed(case) };

    let shift = |time: &mut u64| {
        let next = steps.partition_point(|step| (step.at_ms + step.delay_ms) * NS_PER_MS <= *time);
        let shifted = time.saturating_sub(steps.get(next).unwrap_or(last).delay_ms * NS_PER_MS);
        *time = shifted.max(steps[..next].last().map_or(0, |previous| previous.at_ms * NS_PER_MS));
    };
    let mut case = case.clone();
    for operation in &mut case.history.operations {
        shift(&mut operation.invoked);
        if let Some(time) = &mut operation.completed {
            shift(time);
        }
    }
    let records = case.recording.iter_mut().flat_map(|recording| &mut recording.records);
    for time in records.flat_map(|record| &mut record.time) {
        shift(time);
    }
    for time in case.phases.iter_mut().flat_map(|phase| [&mut phase.from, &mut phase.to]) {
        shift(time);
    }
    Cow::Owned(case)
}

#[cfg(test)]
mod tests {
    use hearsay_plan::campaign::parse;
    use hearsay_plan::make_plan;
    use hearsay_sim::{Settings, simulate};

    use super::*;

    /// Returns a plan whose second replacement has to wait for several seconds.
    fn plan() -> Plan {
        let text = "campaign: test\ncluster: {nodes: 4, merkle_bytes_per_s: 20000}\n\
            workload: {register: {keys: 20, key_life: 1s, value_bytes: 3000, rate: 20}}\n\
            phases: {warmup: 4s, faults: 6s, healed: 2s}\n\
            faults: {between: 500ms, spares: 2, kinds: [replace: {for: 1s, at_least: 2}]}";
        make_plan(&parse("test.yaml", text).unwrap(), 1)
    }

    #[test]
    fn the_executed_plan_has_the_observed_times_and_the_added_operations() {
        let plan = plan();
        let run = simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new());
        let executed = as_executed(&plan, &run).unwrap();

        assert!(executed.faults[1].at_ms > plan.faults[1].at_ms + 1_000);
        assert!(executed.faults[1].at_ms.abs_diff(run.faults[1].from.unwrap() / NS_PER_MS) <= JITTER_MS);
        assert!(executed.operations.len() > plan.operations.len() + 20);
    }

    #[test]
    fn the_operations_of_an_edited_plan_return_to_their_planned_times() {
        let second_fault_ms = plan().faults[1].at_ms;
        let is_late = |at_ms: &u64| *at_ms > second_fault_ms + 700;
        let plan = plan().changed(|plan| plan.operations.retain(|it| it.at_ms < 4_000 || is_late(&it.at_ms)));
        let case = simulate(&plan, Settings::default()).case.unwrap().unwrap();
        let first_ms =
            |case: &Case| case.history.operations.iter().map(|it| it.invoked / NS_PER_MS).find(is_late).unwrap();

        let planned_ms = plan.operations.iter().map(|operation| operation.at_ms).filter(is_late).min().unwrap();
        assert!(first_ms(&case) > planned_ms + 1_000);
        assert!(first_ms(&without_waits(&plan, &case)) <= planned_ms + JITTER_MS);
    }
}
