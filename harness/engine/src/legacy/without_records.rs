//! The released functions that check a run without its records. Their verdicts say so.

use std::collections::BTreeMap;

use hearsay_checkers::{Case, CheckOptions, Judgement, UnknownChecker, Verdict};
use hearsay_plan::v2::Plan;
use hearsay_workloads::Expectation;

use super::judgment::judge_models;
use crate::judgment::notes::add_note;
use crate::judgment::rules::evidence::qualify_passes;
use crate::report::{JudgedVerdict, RunReport, outcome_of, required_outcome};
use crate::v2::judge::{build_report, options_of};
use crate::{Records, RunOutcome};

const NO_RECORDS: &str = "The check lacks the run's records, such as the versions of writes and failed assertions.";

/// Runs the checkers in `expect` and compares each verdict with its expectation.
///
/// `options` returns the options for a checker's name. The checkers `restarts`, `assertions` and
/// `forbidden-logs` are skipped, because they do not read the history. If the case is a run, a session
/// model holds only if the history is linearizable. Otherwise it is violated or `unknown`.
///
/// # Errors
/// Returns an error if a name is not a checker.
#[deprecated(note = "use `judge_run`, which has the run's plan and records")]
pub fn judge_case(
    case: &Case,
    expect: &BTreeMap<String, Expectation>,
    options: impl Fn(&str) -> CheckOptions,
) -> Result<Vec<JudgedVerdict>, UnknownChecker> {
    judge_models(None, case, &Records::default(), expect, &options, &[])
}

/// Runs the checkers like [`judge_case`]. `given` holds the verdicts of checkers that need more than
/// the case, such as the polls of the nodes or a model program.
///
/// # Errors
/// Returns an error if a name is not a checker.
#[deprecated(note = "use `judge_run`, which has the run's plan and records")]
pub fn judge_case_with(
    case: &Case,
    expect: &BTreeMap<String, Expectation>,
    options: impl Fn(&str) -> CheckOptions,
    given: &[Verdict],
) -> Result<Vec<JudgedVerdict>, UnknownChecker> {
    judge_models(None, case, &Records::default(), expect, &options, given)
}

/// Builds a report like [`build_report`], but without the run's records.
#[deprecated(note = "use `build_report`, which has the run's records")]
#[inline]
pub fn judged_report(
    plan: &Plan,
    case: Option<Result<&Case, &String>>,
    location: (String, String),
    run_outcome: RunOutcome,
) -> RunReport {
    report(plan, case, location, run_outcome, &[])
}

#[inline]
pub(super) fn report(
    plan: &Plan,
    case: Option<Result<&Case, &String>>,
    location: (String, String),
    run_outcome: RunOutcome,
    given: &[Verdict],
) -> RunReport {
    build_report(plan, case, location, run_outcome, given, &Records::default())
}

/// Returns whether a program passed `Records::default()` instead of the records of its run.
#[inline]
pub(super) fn is_placeholder(records: &Records) -> bool {
    !records.is_loaded && records.facts.is_none() && records.versions.is_empty() && records.observations.is_empty()
}

/// Qualifies the passes of a report that was built without records, and updates its outcome.
#[inline]
pub(super) fn qualify_report(plan: &Plan, case: &Case, given: &[Verdict], report: &mut RunReport) {
    let ended = report.phases.last().map_or(0, |phase| phase.to);
    qualify_verdicts(case, &|checker| options_of(plan, ended, checker), given, &mut report.verdicts);
    report.outcome = outcome_of(&report.verdicts, &report.problems);
    report.exit_code = report.outcome.exit_code();
}

/// Qualifies the passes of a check without records. The verdicts in `given` are the caller's own.
#[inline]
pub(super) fn qualify_verdicts(
    case: &Case,
    options: &dyn Fn(&str) -> CheckOptions,
    given: &[Verdict],
    verdicts: &mut [JudgedVerdict],
) {
    let is_own = |judged: &&mut JudgedVerdict| !judged.is_measurement() && !given.contains(&judged.verdict);
    let mut own =
        Vec::from_iter(verdicts.iter_mut().filter(is_own).filter(|it| it.verdict.judgement == Judgement::Holds));
    let help = "Call `build_report` with them.";
    qualify_passes(case, &options("linearizable"), NO_RECORDS, help, own.iter_mut().map(|judged| &mut **judged));
    for judged in own.into_iter().filter(|judged| judged.verdict.judgement != Judgement::Holds) {
        judged.outcome = required_outcome(judged.expectation, &judged.verdict);
    }
}

/// Names the missing records in each pass.
#[inline]
pub(super) fn noted(mut verdicts: Vec<Verdict>) -> Vec<Verdict> {
    for verdict in verdicts.iter_mut().filter(|verdict| verdict.judgement == Judgement::Holds) {
        add_note(verdict, NO_RECORDS);
    }
    verdicts
}
