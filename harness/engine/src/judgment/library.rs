//! Checks a run again from a user's program.

use hearsay_checkers::{Case, CheckOptions, UnknownChecker, Verdict};
use hearsay_plan::Plan;

use super::rules::evidence::qualify_passes;
use super::run::Expectations;
use super::{Request, judge, models};
use crate::record::{Records, RunOutcome, RunRecord};
use crate::report::{JudgedVerdict, required_outcome};

pub use super::run::options_of;

const NO_RECORDS: &str = "The check lacks the run's records, such as the versions of writes and failed assertions.";

/// Returns the verdicts of a run of `plan`. It uses the run's sessions, clock faults and records, and it requires
/// evidence for a pass. With `Records::default()`, a session model holds only if the history is linearizable.
///
/// `options` returns the options for a model's name, as [`options_of`] does. `given` holds the verdicts of checkers that
/// ran elsewhere, such as a model program. The models of exits, logs and limits are skipped unless `given` has their
/// verdicts, because only a run's report has their evidence.
///
/// # Errors
/// Returns an error if a name is not a model.
pub fn judge_run(
    run: (&Plan, &Case, &Records),
    expect: &Expectations,
    options: &dyn Fn(&str) -> CheckOptions,
    given: &[Verdict],
) -> Result<Vec<JudgedVerdict>, UnknownChecker> {
    let (plan, case, records) = run;
    models::validate(expect)?;
    let mut expect = expect.clone();
    expect.retain(|model, _| models::can_be_checked_again(model) || given.iter().any(|it| it.checker == *model));

    let record = RunRecord { given: given.to_vec(), ..RunRecord::new(Some(Ok(case)), records, RunOutcome::default()) };
    let request = Request { models: Some(&expect), options: Some(options), omits_statistics: true };
    let mut verdicts = judge(Some(plan), record, request).verdicts;
    if records.is_loaded || records.facts.is_some() {
        return Ok(verdicts);
    }

    let own = verdicts.iter_mut().filter(|judged| !given.contains(&judged.verdict));
    qualify_passes(case, &options("linearizable"), NO_RECORDS, "Load them with `Records::load`.", own);
    for judged in &mut verdicts {
        judged.outcome = judged.outcome.max(required_outcome(judged.expectation, &judged.verdict));
    }
    Ok(verdicts)
}
