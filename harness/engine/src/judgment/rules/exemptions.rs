//! The rules that let a violation stand for the problems that it caused.
//!
//! Invariant: a rule removes a problem only if that problem arose at or after its cause. A problem without a time
//! therefore stays.

use hearsay_checkers::{Judgement, Needs, Verdict};
use hearsay_workloads::{Expectation, RECOVERY, RESTARTS};

use crate::judgment::models::properties;
use crate::judgment::models::recovery::damaged_at;
use crate::judgment::{Findings, Run};
use crate::record::ProblemKind::{FaultDidNotBite, HealNotProven, NodeDied, OperationNeverSucceeded};
use crate::report::JudgedVerdict;

/// Lets the verdict `restarts` stand for the exits. A dead node can neither be faulted nor recover, so the later
/// problems of those kinds are only consequences.
pub(super) fn judged_exit(run: &Run<'_>, findings: &mut Findings) {
    let Some(restarts) = violation_of(findings, RESTARTS) else { return };
    let exit = cause_time(run, &restarts.verdict);
    findings.problems.retain(|problem| match problem.kind {
        NodeDied => false,
        FaultDidNotBite | HealNotProven => !problem.follows(exit),
        _ => true,
    });
}

/// Lets an expected violation of `recovery` stand for the recoveries that were not verified after the damage.
pub(super) fn judged_recovery(run: &Run<'_>, findings: &mut Findings) {
    let recovery = violation_of(findings, RECOVERY).filter(|it| it.expectation == Expectation::Violated);
    let damage = recovery.and_then(|it| cause_time(run, &it.verdict));
    findings.problems.retain(|problem| problem.kind != HealNotProven || !problem.follows(damage));
}

/// Turns untested operations into notes if the result of the run does not depend on them, or if a violation caused
/// them. A counterexample is valid however many other operations failed, but a model that holds is not.
pub(super) fn violation_first(run: &Run<'_>, findings: &mut Findings) {
    let is_violation = |it: &&JudgedVerdict| it.verdict.judgement == Judgement::Violated;
    let violations = findings.verdicts.iter().filter(|it| it.expectation != Expectation::Any).filter(is_violation);
    let cause = violations.clone().filter_map(|it| cause_time(run, &it.verdict)).min();
    let has_failed = violations.clone().any(|it| it.expectation == Expectation::Holds);
    let must_hold = findings.verdicts.iter().filter(|it| it.expectation == Expectation::Holds);
    let needs_operations = must_hold.clone().any(|it| properties(&it.verdict.checker).needs != Needs::Records);
    let is_decided = has_failed || (findings.has_violation() && !needs_operations);

    let untested =
        findings.problems.extract_if(.., |it| it.kind == OperationNeverSucceeded && (is_decided || it.follows(cause)));
    findings.notes.extend(untested.map(|problem| problem.message));
}

fn violation_of<'a>(findings: &'a Findings, model: &str) -> Option<&'a JudgedVerdict> {
    findings.verdicts.iter().find(|it| it.verdict.checker == model && it.verdict.judgement == Judgement::Violated)
}

/// Returns the time from which a violation can keep the cluster from working. For `recovery`, that is the start of the
/// fault after which the damage was first seen.
fn cause_time(run: &Run<'_>, violation: &Verdict) -> Option<u64> {
    if violation.checker == RESTARTS {
        return run.first_exit();
    }
    let damage = damaged_at(violation)?;
    let starts = run.case.faults.iter().map(|fault| fault.from);
    starts.filter(|from| *from <= damage).max().or(Some(damage))
}
