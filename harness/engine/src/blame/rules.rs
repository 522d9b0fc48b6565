//! The table of the causes outside the system under test, and of the failures that each can explain.

use hearsay_checkers::{Case, Judgement, Reason};
use hearsay_plan::internal::Plan;
use hearsay_workloads::Expectation;

use super::delays::Delays;
use super::failure::Failure;
use super::timing;
use crate::exit::Outcome;
use crate::facts::Facts;
use crate::facts::incidents::Cause;
use crate::facts::runtimes::Severity;
use crate::overload::NOTE_PREFIX;
use crate::report::{JudgedVerdict, Problem, ProblemKind, required_outcome};

/// The circumstances of a run.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Circumstances<'a> {
    plan: Option<&'a Plan>,
    case: Option<&'a Case>,
    delays: &'a Delays,
    /// Whether the user interrupted the run.
    pub interrupted: bool,
    /// The recorded facts. Without them, the run counts as one of an earlier release.
    pub facts: Option<&'a Facts>,
}

impl<'a> Circumstances<'a> {
    /// Describes a run that was not interrupted.
    pub fn new(plan: Option<&'a Plan>, case: Option<&'a Case>, delays: &'a Delays) -> Circumstances<'a> {
        Circumstances { plan, case, delays, interrupted: false, facts: None }
    }

    /// Makes the failures unknown that something other than the system can explain. Returns a note
    /// for the report if the machine was overloaded.
    pub fn assign_blame(&self, verdicts: &mut [JudgedVerdict], problems: &mut Vec<Problem>) -> Option<String> {
        let facts = self.facts.cloned().unwrap_or_else(|| Facts::from_old_results(verdicts, problems));
        let exit = facts.main_exit().map_or(Severity::Abort, |exit| exit.severity);
        let cause_of = |problem: &Problem| match problem.kind {
            ProblemKind::SyncNotHonored => Some(Cause::SyncNotHonored),
            _ => facts.incidents.iter().find(|incident| incident.problem == *problem).map(|incident| incident.cause),
        };

        let reported = problems.iter().chain(facts.incidents.iter().map(|incident| &incident.problem));
        let mut causes: Vec<_> = reported.filter_map(|it| Some((cause_of(it)?, it.message.clone()))).collect();
        causes.extend(self.interrupted.then(|| (Cause::Interrupted, "the run was interrupted".to_owned())));
        let has_failed = problems.iter().any(|problem| problem.kind == ProblemKind::Harness);
        causes.extend(has_failed.then(|| (Cause::Interrupted, "the harness failed".to_owned())));
        causes.extend((!self.delays.is_empty()).then(|| (Cause::Delayed, NOTE_PREFIX.to_owned())));

        let mut blamed = Vec::new();
        for judged in verdicts {
            let Some(failure) = Failure::of_verdict(self.plan, judged, exit) else { continue };
            let is_expected = (judged.expectation, judged.outcome) == (Expectation::Violated, Outcome::AsExpected);
            let is_early = || self.case.is_some_and(|case| timing::precedes_faults(case, &judged.verdict));
            let applies = |cause: Cause| {
                // A disk can overflow before the first fault.
                let is_in_time = || cause == Cause::RefusedWriteExposed || !is_early();
                self.explains(cause, failure) && if cause.loses_data() { is_in_time() } else { !is_expected }
            };
            let Some((cause, reason)) = causes.iter().find(|(cause, _)| applies(*cause)) else { continue };
            withhold_verdict(judged, *cause, reason);
            blamed.extend((judged.outcome != Outcome::AsExpected).then_some(*cause));
        }

        for problem in problems.iter_mut() {
            let Some(failure) = Failure::of_problem(problem, exit) else { continue };
            let Some((cause, reason)) = causes.iter().find(|(cause, _)| self.explains(*cause, failure)) else {
                continue;
            };
            withhold_problem(problem, *cause, reason);
            blamed.push(*cause);
        }

        // The problems of a stored run may include an exit that was already withheld.
        if problems.iter().filter(|problem| problem.kind == ProblemKind::SyncNotHonored).count() > 1 {
            blamed.push(Cause::SyncNotHonored);
        }

        // A loss of data is a problem only if it explains a failure.
        problems.retain(|problem| cause_of(problem).is_none_or(|cause| !cause.loses_data() || blamed.contains(&cause)));
        for incident in facts.incidents.iter().filter(|it| it.cause.loses_data() && blamed.contains(&it.cause)) {
            if !problems.contains(&incident.problem) {
                problems.push(incident.problem.clone());
            }
        }

        let brief = || format!("{NOTE_PREFIX} for a short time. Lower --jobs, or use a less busy machine");
        self.delays.overload.map(|overload| overload.note()).or_else(|| blamed.contains(&Cause::Delayed).then(brief))
    }

    /// Returns whether a cause can produce this failure in a correct system.
    fn explains(&self, cause: Cause, failure: Failure<'_>) -> bool {
        use Failure::{Lease, MissingData, NotReady, NothingRan, ViolationNotFound, WrongResult};
        match (cause, failure) {
            (_, Failure::Exit(Severity::Bug)) => false,
            (Cause::SyncNotHonored | Cause::KilledAtStop | Cause::RefusedWriteExposed, _) => {
                !matches!(failure, NotReady | NothingRan | ViolationNotFound)
            }
            (Cause::HarnessFailed, _) => {
                !matches!(failure, WrongResult | MissingData | Lease(_) | NotReady | NothingRan)
            }
            (Cause::Interrupted, _) => matches!(failure, NothingRan | ViolationNotFound),
            (Cause::Delayed, _) => {
                self.plan.is_some_and(|plan| timing::explains(self.delays, plan, self.case, failure))
            }
        }
    }
}

/// Makes the violations and unexpected exits unknown that one of the problems can explain, such as
/// [`ProblemKind::SyncNotHonored`]. Lost data can only break a model, so that problem is removed if
/// nothing was violated.
pub fn withhold_violations(verdicts: &mut [JudgedVerdict], problems: &mut Vec<Problem>) {
    Circumstances::new(None, None, &Delays::default()).assign_blame(verdicts, problems);
}

fn withhold_verdict(judged: &mut JudgedVerdict, cause: Cause, reason: &str) {
    let verdict = &mut judged.verdict;
    // A table shows only the last paragraph of an unknown verdict.
    verdict.explanation.insert(0, "The following may not be the system's fault.".to_owned());
    verdict.explanation.push(match (verdict.judgement, cause) {
        (Judgement::Holds, _) => format!("The expected violation may be missing because {reason}."),
        (_, Cause::Delayed) => format!("This failure depends on timing, and {reason}."),
        _ => format!("This failure may have occurred because {reason}."),
    });

    verdict.evidence.insert(Reason::NotObserved.name().to_owned(), 1.0);
    (verdict.judgement, verdict.violations, verdict.liveness) = (Judgement::Unknown, 0, false);
    verdict.kinds.clear();
    judged.outcome = required_outcome(judged.expectation, verdict);
}

fn withhold_problem(problem: &mut Problem, cause: Cause, reason: &str) {
    let summary = reason.split(':').next().unwrap_or(reason);
    problem.message = format!("possibly because {summary}: {}", problem.message);
    problem.kind = if cause == Cause::SyncNotHonored { ProblemKind::SyncNotHonored } else { ProblemKind::DidNotEnd };
}
