//! The released functions that perform one part of a judgment.

use hearsay_checkers::internal::{Needs, Properties, Timing};
use hearsay_checkers::{Case, CheckOptions, UnknownChecker, Verdict};
use hearsay_plan::internal::Plan;
use hearsay_workloads::Expectation;

use crate::facts::Facts;
use crate::judgment::models::forbidden_logs;
use crate::judgment::rules::Rule;
use crate::judgment::run::Findings;
use crate::judgment::run::{Expectations, Run};
use crate::judgment::{models, notes, rules};
use crate::legacy::v2::Circumstances;
use crate::record::delays::Delays;
use crate::record::outcome::RunOutcome;
use crate::record::overload::Overload;
use crate::record::problem::Problem;
use crate::record::{Records, RunRecord};
use crate::report::types::JudgedVerdict;

/// Checks models, and applies the rules about their verdicts. It skips the models of exits and logs.
pub(super) fn judge_models(
    plan: Option<&Plan>,
    case: &Case,
    records: &Records,
    expect: &Expectations,
    options: &dyn Fn(&str) -> CheckOptions,
    given: &[Verdict],
) -> Result<Vec<JudgedVerdict>, UnknownChecker> {
    models::validate(expect)?;
    let mut expect = expect.clone();
    expect.retain(|model, _| {
        let Properties { needs, timing, .. } = models::properties(model);
        needs != Needs::Records || (plan.is_some() && timing != Timing::Event)
    });
    let record = RunRecord { given: given.to_vec(), ..RunRecord::new(Some(Ok(case)), records, RunOutcome::default()) };
    let run = Run::new(plan, &record).with_options(&expect, Some(options));
    Ok(revise(&run, models::check_all(&run, &expect)))
}

fn revise(run: &Run<'_>, verdicts: Vec<JudgedVerdict>) -> Vec<JudgedVerdict> {
    let mut findings = Findings::new(run, verdicts, &[]);
    rules::apply(run, &mut findings, Rule::revises_models);
    notes::explain(run, &mut findings);
    findings.verdicts
}

pub(super) fn require_evidence(plan: &Plan, case: &Case, verdicts: &mut [JudgedVerdict]) {
    let records = Records::default();
    let record = RunRecord::new(Some(Ok(case)), &records, RunOutcome::default());
    let run = Run::new(Some(plan), &record);
    verdicts.iter_mut().for_each(|judged| models::add_counts(&run, &mut judged.verdict));
    let mut findings = Findings::new(&run, verdicts.to_vec(), &[]);
    // The caller may have checked the models with versions that this function lacks.
    rules::apply(&run, &mut findings, |rule| rule.revises_models() && rule.name != "missing-versions");
    verdicts.clone_from_slice(&findings.verdicts);
}

/// Applies the rules of blame, and returns the note about an overload.
pub(super) fn assign_blame(
    circumstances: &Circumstances<'_>,
    verdicts: &mut [JudgedVerdict],
    problems: &mut Vec<Problem>,
) -> Option<String> {
    let plan = circumstances.plan.map(Into::into);
    let facts = circumstances.facts.cloned().unwrap_or_else(|| Facts::from_old_results(verdicts, problems));
    let records = Records { delays: circumstances.delays.clone(), facts: Some(facts), ..Records::default() };
    let outcome = RunOutcome { interrupted: circumstances.interrupted, ..RunOutcome::default() };
    let record = RunRecord::new(circumstances.case.map(Ok), &records, outcome);
    let run = Run::new(plan.as_ref(), &record);

    let mut findings = Findings::new(&run, verdicts.to_vec(), problems);
    rules::apply(&run, &mut findings, Rule::assigns_blame);
    verdicts.clone_from_slice(&findings.verdicts);
    problems.clone_from(&findings.problems);
    notes::overload_note(&run, &findings)
}

/// Makes the violations and unexpected exits unknown that one of the problems can explain, such as
/// [`ProblemKind::SyncNotHonored`](crate::report::ProblemKind::SyncNotHonored). Lost data can only break a model, so
/// that problem is removed if nothing was violated.
#[inline]
pub fn withhold_violations(verdicts: &mut [JudgedVerdict], problems: &mut Vec<Problem>) {
    Circumstances::new(None, None, &Delays::default()).assign_blame(verdicts, problems);
}

/// Compares the verdict on a run's logs with its expectation. Without a verdict, the result is
/// unknown.
#[inline]
pub fn judge_logs(expectation: Expectation, verdict: Option<Verdict>) -> JudgedVerdict {
    JudgedVerdict::new(expectation, verdict.unwrap_or_else(forbidden_logs::unchecked))
}

/// Returns the time in nanoseconds at which a program first failed or reported a failed assertion.
#[inline]
pub fn failure_time(verdict: &Verdict) -> Option<u64> {
    forbidden_logs::first_match_time(verdict)
}

impl Delays {
    /// Returns the delays of a run of which only the summary is known.
    pub(crate) fn summarized(overload: Overload) -> Delays {
        let mut delays = Delays::default();
        delays.overload = Some(overload);
        delays
    }
}

impl Rule {
    pub(crate) fn assigns_blame(&self) -> bool {
        matches!(self.action, rules::Action::Blame(_))
    }
}
