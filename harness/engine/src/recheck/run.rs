//! Judges a stored run again, against the expectations of its plan or against other models.

use std::path::Path;

use hearsay_checkers::{Case, CheckOptions, Judgement, STALENESS, UnknownChecker, Verdict};
use hearsay_plan::{Plan, PlanError};
use hearsay_workloads::{Expectation, RESTARTS, WorkloadSpec};

use crate::judgment::keys::{KeyViolation, violating_keys};
use crate::judgment::models::{can_be_checked_again, validate};
use crate::judgment::run::{Expectations, options_of};
use crate::judgment::{Request, judge};
use crate::record::outcome::RunOutcome;
use crate::record::{Records, RunRecord};
use crate::report::ProblemKind;
use crate::report::types::RunReport;
use crate::store::{RunDirectory, StoreError, load_case, load_json};

/// The request to judge a stored run.
#[derive(Clone, Copy)]
pub struct RunCheck<'a> {
    /// The models to check. If there are none, the plan's expectations apply.
    pub models: &'a [String],
    /// Whether the result lists every key that violates a model.
    pub lists_keys: bool,
    /// Applies the user's options and limits to those of the plan. It is called before each model.
    pub limit: &'a dyn Fn(CheckOptions) -> CheckOptions,
    /// The model that a program of the user implements.
    pub model_program: ModelProgram,
}

/// A model that needs another process, which the engine does not start.
#[derive(Clone, Copy, Debug)]
pub struct ModelProgram {
    /// The name of the model in a plan.
    pub name: &'static str,
    /// Checks a run, if its workload names a program.
    pub check: fn(&WorkloadSpec, &RunDirectory, &CheckOptions) -> Option<Verdict>,
}

/// A run that was judged again.
#[derive(Debug)]
pub struct CheckedRun {
    /// The history and the final state.
    pub case: Case,
    /// The new report.
    pub report: RunReport,
    /// The notes about the history, the missing files and the report.
    pub notes: Vec<String>,
    /// See [`RunCheck::lists_keys`].
    pub violating_keys: Option<Vec<KeyViolation>>,
}

/// The reason why a stored run cannot be checked.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A file of the run cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The plan is invalid.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// A requested model does not exist.
    #[error(transparent)]
    Model(#[from] UnknownChecker),
}

impl RunCheck<'_> {
    /// Returns the options for a history without a plan.
    pub(super) fn options(&self) -> CheckOptions {
        (self.limit)(CheckOptions::default())
    }

    /// Loads the run in a directory, and judges it.
    ///
    /// # Errors
    /// Returns an error if the run cannot be loaded, or if a model is unknown.
    pub fn check(&self, path: &Path) -> Result<CheckedRun, RunError> {
        let case = load_case(path)?;
        let mut plan = load_plan(path)?;
        let run = RunDirectory::open(path);
        let records = Records::load(&run)?;
        let needs_report =
            (plan.is_some() && self.models.is_empty()) || self.models.iter().any(|model| !can_be_checked_again(model));
        let stored =
            load_json::<RunReport>(&run.verdict()).or_else(|error| if needs_report { Err(error) } else { Ok(None) })?;

        let mut models =
            (plan.is_none() || !self.models.is_empty()).then(|| expectations(self.models, &case, plan.as_ref()));
        let bounds_staleness = self.models.is_empty() && self.options().staleness_ms_max.is_some();
        if let Some(expect) = models.as_mut().or(plan.as_mut().map(|plan| &mut plan.expect))
            && bounds_staleness
        {
            expect.entry(STALENESS.to_owned()).or_insert(Expectation::Holds);
        }
        models.iter().try_for_each(validate)?;

        let ended = case.phases.last().map_or(0, |phase| phase.to);
        let options = |checker: &str| match &plan {
            Some(plan) => (self.limit)(options_of(plan, ended, checker)),
            None => self.options(),
        };
        let mut record = RunRecord::new(Some(Ok(&case)), &records, RunOutcome::default());
        restore_outcome(&mut record, &run, stored.as_ref(), models.as_mut());
        let program = self.model_program;
        if let Some(plan) = &plan
            && models.as_ref().unwrap_or(&plan.expect).contains_key(program.name)
        {
            record.given.extend((program.check)(&plan.workload, &run, &options(program.name)));
        }
        let reused = Vec::from_iter(record.given.iter().map(|verdict| Some(verdict.checker.clone())));
        let request = Request { models: models.as_ref(), options: Some(&options), omits_statistics: true };
        let mut report = judge(plan.as_ref(), record, request);
        if let Some(mut stored) = stored {
            report.staleness = if models.is_some() || bounds_staleness { None } else { stored.staleness };
            stored.rules.retain(|rule| reused.contains(&rule.model) && !report.rules.contains(rule));
            report.rules.append(&mut stored.rules);
        }

        let violating_keys = if self.lists_keys
            && let Some(plan) = &plan
        {
            let record = RunRecord::new(Some(Ok(&case)), &records, RunOutcome::default());
            let violated =
                report.verdicts.iter().map(|it| &it.verdict).filter(|it| it.judgement == Judgement::Violated);
            Some(
                violated
                    .flat_map(|verdict| violating_keys(plan, &record, verdict, &options(&verdict.checker)))
                    .collect(),
            )
        } else {
            None
        };

        let missing = missing_parts(self.models, &run, plan.as_ref(), &records);
        let notes = [&case.history.notes[..], &missing, &report.notes].concat();
        Ok(CheckedRun { case, report, notes, violating_keys })
    }
}

/// Takes from the stored report the parts of the record that have no file of their own. Checking again cannot make an
/// ineffective fault take effect. A check of some `models` needs only the problems that concern them.
fn restore_outcome(
    record: &mut RunRecord<'_>,
    run: &RunDirectory,
    stored: Option<&RunReport>,
    models: Option<&mut Expectations>,
) {
    let outcome = &mut record.outcome;
    if let Some(stored) = stored {
        outcome.interrupted = stored.interrupted;
        outcome.phases.clone_from(&stored.phases);
        outcome.faults.clone_from(&stored.faults);
        outcome.problems.clone_from(&stored.problems);
        record.given.extend(
            stored.verdicts.iter().map(|it| it.verdict.clone()).filter(|it| !can_be_checked_again(&it.checker)),
        );
    } else {
        outcome.problem(ProblemKind::DidNotEnd, run.reason_without_verdict());
    }

    let Some(models) = models else {
        record.unavailable = stored.map(|stored| stored.unavailable.clone()).unwrap_or_default();
        return;
    };
    // Data that the harness lost must not count against any model.
    let loss = outcome.problems.iter().find(|problem| record.records.needs_problem(problem)).cloned();
    outcome.problems.retain(|problem| problem.kind == ProblemKind::NodeDied && models.contains_key(RESTARTS));
    outcome.problems.extend(loss);
    // Without a stored verdict, the problems stand for the exits.
    models.retain(|model, _| model != RESTARTS || record.given.iter().any(|verdict| verdict.checker == RESTARTS));
}

/// Returns notes about the parts of a run that a check lacks or omits.
fn missing_parts(models: &[String], run: &RunDirectory, plan: Option<&Plan>, records: &Records) -> Vec<String> {
    let mut notes = Vec::new();
    if plan.is_none() && run.verdict().exists() {
        notes.push("The run has no plan.yaml, so this check does not know its workload or its expectations.");
    } else if records.facts.is_none() && plan.is_some_and(|plan| plan.workload.command().is_some()) {
        notes.push("The run has no facts.json, so this check does not know how its programs ended.");
    }
    let omits_exits = !models.is_empty() && models.iter().all(|model| model != RESTARTS);
    if omits_exits && records.facts.as_ref().is_some_and(|facts| !facts.exits.is_empty()) {
        notes.push("A node exited unexpectedly in this run. Omit --model to include that in the verdict.");
    }
    notes.into_iter().map(str::to_owned).collect()
}

fn load_plan(path: &Path) -> Result<Option<Plan>, RunError> {
    let plan = RunDirectory::open(path).plan();
    if !path.is_dir() || !plan.exists() {
        return Ok(None);
    }
    Ok(Some(Plan::load(&plan)?))
}

/// Returns the expectations of the named models. The default for a run without a plan is all models that apply to it.
fn expectations(models: &[String], case: &Case, plan: Option<&Plan>) -> Expectations {
    if !models.is_empty() {
        // A named model is expected to hold unless the plan expects a violation.
        let planned = |name: &String| plan.and_then(|plan| plan.expect.get(name)).copied();
        let asked = |name: &String| planned(name).filter(|expected| *expected != Expectation::Any);
        let with_expectation = |name: &String| (name.clone(), asked(name).unwrap_or(Expectation::Holds));
        return models.iter().map(with_expectation).collect();
    }
    let all = hearsay_checkers::models_of(case).into_iter().map(str::to_owned);
    let expected = |name: String| {
        // A history alone has neither the final state nor the times of faults.
        let needs_run_data = ["convergence", "acknowledged-writes", "availability"].contains(&name.as_str());
        let expectation =
            if needs_run_data && case.final_state.is_none() { Expectation::Any } else { Expectation::Holds };
        (name, expectation)
    };
    all.map(expected).collect()
}
