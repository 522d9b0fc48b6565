//! Turns the results of the steps of a scenario into the verdict `steps`.

use hearsay_checkers::{Judgement, Kind, Reason, Verdict};
use hearsay_plan::steps::STEPS;
use hearsay_support::counted;
use hearsay_workloads::{Expectation, RESTARTS};

use crate::judgment::Run;
use crate::record::{StepReport, StepStatus};

/// Returns the steps that had to take place. An exit that the scenario expects ends the run at its step.
pub(crate) fn due_steps(run: &Run<'_>) -> Vec<StepReport> {
    let expects_exit = run.plan.and_then(|plan| plan.expect.get(RESTARTS)) == Some(&Expectation::Violated);
    let is_due =
        |step: &&StepReport| !expects_exit || run.facts.exits.is_empty() || step.status != StepStatus::NotReached;
    run.facts.steps.iter().filter(is_due).cloned().collect()
}

pub(crate) fn has_had_effect(step: &StepReport) -> bool {
    matches!(step.status, StepStatus::Done | StepStatus::Violated)
}

pub(crate) fn check(steps: &[StepReport]) -> Verdict {
    let mut verdict = Verdict::new(STEPS);
    if steps.is_empty() {
        return verdict.unknown(Reason::NotObserved, "The run has no results of steps.");
    }
    let done = steps.iter().filter(|step| step.status == StepStatus::Done).count() as u64;
    verdict.count("steps", steps.len() as u64);
    verdict.count("steps_done", done);

    // A step states the correct result only for the situation that the earlier steps have to create.
    let valid = steps.iter().take_while(|step| has_had_effect(step));
    let wrong = Vec::from_iter(valid.filter(|step| step.status == StepStatus::Violated));
    if let Some(step) = wrong.first() {
        verdict.violations = wrong.len() as u64;
        verdict.found(Kind::WrongResult, verdict.violations);
        return verdict
            .because(Judgement::Violated, format!("{} found a wrong result: {}.", step.title(), step.result));
    }

    let first_with = |status| steps.iter().find(|step| step.status == status);
    if let Some(step) = first_with(StepStatus::Missed) {
        let sentence = format!("{} did not have its intended effect: {}.", step.title(), step.result);
        return verdict.unknown(Reason::NotObserved, sentence);
    }
    if let Some(step) = first_with(StepStatus::NotReached) {
        return verdict.unknown(Reason::NotObserved, format!("{} was not complete when the run ended.", step.title()));
    }
    verdict.because(Judgement::Holds, format!("Every step had its intended effect ({}).", counted(done, "step")))
}
