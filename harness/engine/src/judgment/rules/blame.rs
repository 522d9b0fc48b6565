//! The rules that attribute a failure to the harness or to the machine.
//!
//! Invariants:
//! - A failure belongs to the system unless a cause can explain it. The failure then becomes unknown, never a pass.
//! - A cause explains only a part of a run. The model is checked again without that part, and a violation in the rest
//!   remains.

use hearsay_checkers::{Judgement, Reason, Verdict};
use hearsay_plan::steps::STEPS;
use hearsay_workloads::{Expectation, LIMITS, RESTARTS};

use super::delays::{delays_explain, undelayed_violation};
use super::failure::Failure;
use super::parts::{check_again, early_excess, record_before};
use super::programs::written_violation_before;
use crate::exit::Outcome;
use crate::judgment::models::forbidden_logs::first_match_time;
use crate::judgment::models::properties;
use crate::judgment::models::recovery::overdue_at;
use crate::judgment::{Findings, Run};
use crate::record::{Cause, Incident, NOTE_PREFIX, Problem, ProblemKind, Severity, StepStatus, seconds};
use crate::schedule::may_stop_nodes;

/// Withdraws the failures that a cause explains.
pub(super) fn withdraw_failures(run: &Run<'_>, findings: &mut Findings, cause: Cause) {
    let incidents = || run.facts.incidents.iter().filter(|incident| incident.cause == cause);
    let has_harness_failed = findings.problems.iter().any(|it| it.kind == ProblemKind::Harness);
    let reason = match cause {
        Cause::Interrupted if run.record.outcome.interrupted => Some("the run was interrupted"),
        Cause::Interrupted => has_harness_failed.then_some("the harness failed"),
        Cause::Delayed => (!run.records.delays.is_empty()).then_some(NOTE_PREFIX),
        _ => incidents().next().map(|incident| incident.problem.message.as_str()),
    };
    let Some(reason) = reason else { return };
    if cause.loses_data() {
        let Some(onset) = incidents().filter_map(|it| onset(run, it)).min() else { return };
        findings.trusted_until = onset.min(findings.trusted_until);
    }

    let mut is_blamed = false;
    for judged in &mut findings.verdicts {
        // Only lost data can cause a violation that the campaign expects.
        let is_expected = judged.expectation == Expectation::Violated && judged.outcome == Outcome::AsExpected;
        let failure = if !is_expected || cause.loses_data() { Failure::of_verdict(run, judged) } else { None };
        let Some(failure) = failure.filter(|it| explains(run, cause, *it, Some(&judged.verdict))) else { continue };
        let remainder = match cause {
            Cause::Delayed => undelayed_violation(run, failure, &judged.verdict, findings.trusted_until),
            _ if cause.loses_data() => violation_before(run, &judged.verdict, findings.trusted_until),
            _ => None,
        };
        is_blamed |= remainder.is_none() && judged.expectation != Expectation::Any;
        judged.verdict = remainder.unwrap_or_else(|| withdrawn(&judged.verdict, cause, reason));
    }

    let onset = cause.loses_data().then_some(findings.trusted_until);
    let is_explained = |problem: &Problem| {
        let precedes_cause = problem.time.zip(onset).is_some_and(|(time, onset)| time < onset);
        !precedes_cause && Failure::of_problem(run, problem).is_some_and(|it| explains(run, cause, it, None))
    };
    for problem in Vec::from_iter(findings.problems.extract_if(.., |problem| is_explained(problem))) {
        let message = format!("possibly because {}: {}", reason.split(':').next().unwrap_or(reason), problem.message);
        let kind = if cause == Cause::SyncNotHonored { ProblemKind::SyncNotHonored } else { ProblemKind::DidNotEnd };
        findings.add(Problem { kind, message, ..problem });
        is_blamed = true;
    }

    findings.is_delayed |= is_blamed && cause == Cause::Delayed;
    if is_blamed && cause.loses_data() {
        for incident in incidents().rev() {
            findings.problems.insert(0, incident.problem.clone());
            findings.derived.push(incident.problem.clone());
        }
    }
}

/// Returns whether a cause can produce this kind of failure in a correct system.
fn explains(run: &Run<'_>, cause: Cause, failure: Failure, verdict: Option<&Verdict>) -> bool {
    use Failure::{Lease, MissingData, NotReady, NothingRan, ViolationNotFound, WrongResult};
    match cause {
        _ if matches!(failure, Failure::Exit(Severity::Bug)) => false,

        Cause::HarnessFailed => !matches!(failure, WrongResult | MissingData | Lease | NotReady | NothingRan),
        Cause::Interrupted => matches!(failure, NothingRan | ViolationNotFound),
        Cause::Delayed => run.plan.is_some_and(|plan| delays_explain(run, plan, failure, verdict)),
        _ => cause.loses_data() && !matches!(failure, NotReady | NothingRan | ViolationNotFound),
    }
}

/// Returns the time from which an incident can have harmed the nodes, if it can have. Data is lost only when a node
/// stops, but a disk can overflow at any time.
fn onset(run: &Run<'_>, incident: &Incident) -> Option<u64> {
    let planned = |id: &str| run.plan?.faults.iter().find(|planned| planned.id == id);
    let stops =
        run.case.faults.iter().filter(|window| {
            run.plan.zip(planned(&window.id)).is_none_or(|(plan, it)| may_stop_nodes(plan, &it.fault))
        });
    let first_stop = if incident.cause == Cause::DiskOverflowed { None } else { stops.map(|window| window.from).min() };
    let has_no_stop = incident.cause == Cause::SyncNotHonored && run.plan.is_some() && !run.case.phases.is_empty();
    incident.time.or(first_stop).or((!has_no_stop).then_some(0))
}

/// Returns a violation of the same model that had occurred before `end`.
fn violation_before(run: &Run<'_>, verdict: &Verdict, end: u64) -> Option<Verdict> {
    let wrong_step = run.facts.steps.iter().find(|it| it.status == StepStatus::Violated && verdict.checker == STEPS);
    let exit = if verdict.checker == RESTARTS { run.first_exit() } else { None };
    if let Some(time) =
        first_match_time(verdict).or(overdue_at(verdict)).or(wrong_step.and_then(|step| step.to)).or(exit)
    {
        return (time < end).then(|| verdict.clone());
    }

    let earlier = match run.written_history() {
        Some(history) if properties(&verdict.checker).checks_values => {
            written_violation_before(run, &verdict.checker, history.start?.saturating_add(end))
        }
        _ if verdict.checker == LIMITS => early_excess(run, verdict, end),
        _ => check_again(run, record_before(run, end), &verdict.checker, run.options(&verdict.checker)),
    }?;
    let sentence = format!("This occurred before {}, so no data that Hearsay lost can explain it.", seconds(end));
    Some(earlier.because(Judgement::Violated, sentence))
}

fn withdrawn(verdict: &Verdict, cause: Cause, reason: &str) -> Verdict {
    // A table shows only the last paragraph of an unknown verdict.
    let sentence = match (verdict.judgement, cause) {
        (Judgement::Holds, _) => format!("The expected violation may be missing because {reason}."),
        (_, Cause::Delayed) => format!("This failure depends on timing, and {reason}."),
        _ => format!("This failure may have occurred because {reason}."),
    };
    let explanation = [&["The following may not be the system's fault.".to_owned()], &verdict.explanation[..]].concat();
    Verdict { explanation, ..super::cleared(verdict) }.unknown(Reason::NotObserved, sentence)
}

/// Turns the exits of a run whose workload never began into errors of its setup. For a Maelstrom node, the start is
/// the first request of the test. A node that crashes at a test read has started too.
pub(super) fn failed_start(run: &Run<'_>, findings: &mut Findings) {
    let mut crashed = run.facts.exits.iter().filter(|exit| exit.severity > Severity::Deliberate);
    let has_crashed_in_probe = crashed.any(|exit| exit.node.is_some_and(|node| run.facts.probed.contains(&node)));
    let has_begun = run.record.case.is_some() || !run.record.outcome.phases.is_empty() || has_crashed_in_probe;
    let is_setup = !has_begun && run.plan.is_some_and(|plan| plan.workload.name() != "maelstrom");
    for exit in Vec::from_iter(findings.problems.extract_if(.., |it| is_setup && it.kind == ProblemKind::NodeDied)) {
        let message = format!("the cluster did not start, so nothing was tested: {}", exit.message);
        findings.add(Problem::new(ProblemKind::Cluster, message));
    }
}
