//! `hearsay check`: checks a stored run again, against its plan's expectations or against the named
//! models. [`super::check_file`] handles standalone histories.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_checkers::{Case, Judgement, STALENESS, UnknownChecker};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{Problem, ProblemKind};
use hearsay_engine::store::{RunDirectory, StoreError, load_case, load_json};
use hearsay_engine::{
    AppliedRule, Coverage, Expectations, KeyViolation, Records, Request, Results, RunOutcome, RunRecord, RunReport,
    can_be_checked_again, judge, options_of, validate, violating_keys,
};
use hearsay_inputs::model_program;
use hearsay_plan::{Plan, PlanError};
use hearsay_report::render_judgement;
use hearsay_workloads::{Expectation, RESTARTS};
use serde::Serialize;

use super::input::HistoryArgs;
use super::jepsen_store::{is_run, list_tests};
use super::models::ModelArgs;
use super::progress::Progress;
use super::{check_file, store_table, strongest};
use crate::cli::output::{print_json, print_result, report_usage_error};
use crate::cli::{overwrites, paths};

/// The arguments of `hearsay check`.
#[derive(Clone, Debug, Args)]
pub(crate) struct CheckArgs {
    /// A run directory such as store/latest, or a history of any system: a file (plain, gzip or zstd), several files (one
    /// per client), a directory with one or many tests of Jepsen or Maelstrom, or - for standard input
    #[arg(value_name = "PATH", required = true, value_parser = paths::resolve_run_or_its_plan)]
    pub(crate) paths: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) history: HistoryArgs,
    #[command(flatten)]
    pub(crate) models: ModelArgs,
    /// Check only these models. Each is expected to hold, unless the run's plan expects a violation
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(crate) model: Vec<String>,
    /// File with the true outcomes of failed and indeterminate operations, in lines such as `op 12 took effect`
    #[arg(long, value_name = "FILE")]
    pub(crate) known: Option<PathBuf>,
    /// Check against your own model, a program that exchanges JSON lines, such as 'python3 harness/models/stack.py'
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["model", "strongest"])]
    pub(crate) model_program: Option<String>,
    /// Write the verdicts and a timeline to this HTML file
    #[arg(long, value_name = "FILE", conflicts_with = "strongest")]
    pub(crate) html: Option<PathBuf>,
    /// List every key that violates a model in a run, each with its own explanation
    #[arg(long, conflicts_with = "strongest")]
    pub(crate) list_keys: bool,
    /// Print the result as one JSON object
    #[arg(long)]
    pub(crate) json: bool,
}

const NEEDS_RUN: &str = "--list-keys applies only to a run directory with its plan.yaml\n\
                         help: name a run such as store/latest, or remove --list-keys";

/// The result, as `--json` prints it.
#[derive(Debug, Serialize)]
pub(super) struct CheckResult {
    path: String,
    outcome: Outcome,
    exit_code: u8,
    notes: Vec<String>,
    #[serde(rename = "verdicts")]
    pub(super) results: Results,
    #[serde(skip_serializing_if = "Coverage::is_empty")]
    coverage: Coverage,
    problems: Vec<Problem>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rules: Vec<AppliedRule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    violating_keys: Option<Vec<KeyViolation>>,
}

/// The reason why a stored run cannot be checked.
#[derive(Debug, thiserror::Error)]
pub(super) enum RunError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Model(#[from] UnknownChecker),
    #[error("{0}")]
    Diagram(String),
}

/// Runs `hearsay check`.
pub(crate) fn run(args: &CheckArgs) -> ExitCode {
    let outputs = [("--html", args.html.as_deref()), ("--svg", args.models.svg.as_deref())];
    let program = args.model_program.iter().flat_map(|command| command.split_whitespace()).map(Path::new);
    let files = args.paths.iter().chain(&args.known).chain(&args.history.reading).map(PathBuf::as_path);
    let files = files.map(|path| if path == "-" { Path::new("/dev/stdin") } else { path });
    if let Err(error) = overwrites::check(&outputs, files.chain(program)) {
        return report_usage_error(&error);
    }

    let Some(path) = args.paths.iter().find(|path| is_run(path)) else {
        return match list_tests(&args.paths) {
            _ if args.list_keys => report_usage_error(&NEEDS_RUN),
            Ok(listing) if listing.tests.is_empty() => check_file::run(args),
            Ok(listing) => store_table::run(args, &listing),
            Err(error) => report_usage_error(&error),
        };
    };

    if args.paths.len() > 1 {
        return report_usage_error(&format!("{} is a complete run\nhelp: check each run separately", path.display()));
    }
    if args.list_keys && !RunDirectory::open(path).plan().exists() {
        return report_usage_error(&NEEDS_RUN);
    }
    if args.history.has_flags() || args.known.is_some() || args.model_program.is_some() {
        let history = RunDirectory::open(path).history();
        return report_usage_error(&format!(
            "{}: --format, --map, --time-unit, --keyed, --reading, --assume, --known and --model-program do not \
             apply to a run directory\n\
             help: check its history instead: {}",
            path.display(),
            history.display()
        ));
    }
    if args.html.is_some() {
        return report_usage_error(&format!(
            "--html does not apply to a run directory\nhelp: use `hearsay report {}`",
            path.display()
        ));
    }

    let progress = Progress::start(!args.json);
    if args.models.strongest {
        return match load_case(path) {
            Ok(case) => {
                let title = format!("hearsay check {}, commit {}", path.display(), hearsay_engine::commit());
                strongest::check(&title, &case.history.notes, &case, None, args, progress)
            }
            Err(error) => {
                drop(progress);
                report_usage_error(&error)
            }
        };
    }

    let checked = check_run(path, args);
    drop(progress);
    let result = match checked {
        Ok(result) => result,
        Err(error) => return report_usage_error(&error),
    };

    if args.json {
        print_json(&result);
    } else {
        let title = format!("hearsay check {}, commit {}", result.path, hearsay_engine::commit());
        let keys = result.violating_keys.as_deref();
        print_result(&render_judgement(&title, &result.notes, &result.results, keys, &result.problems, result.outcome));
    }
    ExitCode::from(result.exit_code)
}

/// Loads a stored run, and judges it again.
pub(super) fn check_run(path: &Path, args: &CheckArgs) -> Result<CheckResult, RunError> {
    let case = load_case(path)?;
    let mut plan = load_plan(path)?;
    let run = RunDirectory::open(path);
    let records = Records::load(&run)?;
    let needs_report =
        (plan.is_some() && args.model.is_empty()) || args.model.iter().any(|model| !can_be_checked_again(model));
    let stored =
        load_json::<RunReport>(&run.verdict()).or_else(|error| if needs_report { Err(error) } else { Ok(None) })?;

    let mut models = (plan.is_none() || !args.model.is_empty()).then(|| expectations(args, &case, plan.as_ref()));
    let bounds_staleness = args.model.is_empty() && args.models.options().staleness_ms_max.is_some();
    if let Some(expect) = models.as_mut().or(plan.as_mut().map(|plan| &mut plan.expect))
        && bounds_staleness
    {
        expect.entry(STALENESS.to_owned()).or_insert(Expectation::Holds);
    }
    models.iter().try_for_each(validate)?;

    let ended = case.phases.last().map_or(0, |phase| phase.to);
    let options = |checker: &str| match &plan {
        Some(plan) => args.models.limit(options_of(plan, ended, checker)),
        None => args.models.options(),
    };
    let mut record = RunRecord::new(Some(Ok(&case)), &records, RunOutcome::default());
    restore_outcome(&mut record, &run, stored.as_ref(), models.as_mut());
    if let Some(plan) =
        plan.as_ref().filter(|plan| models.as_ref().unwrap_or(&plan.expect).contains_key(model_program::NAME))
    {
        record.given.extend(model_program::check_run(&plan.workload, &run, &options(model_program::NAME)));
    }
    let reused = Vec::from_iter(record.given.iter().map(|verdict| Some(verdict.checker.clone())));
    let request = Request { models: models.as_ref(), options: Some(&options), omits_statistics: true };
    let mut report = judge(plan.as_ref(), record, request);
    if let Some(stored) = stored {
        report.staleness = if models.is_some() || bounds_staleness { None } else { stored.staleness };
        report.rules.extend(
            stored
                .rules
                .into_iter()
                .filter(|rule| reused.contains(&rule.model) && !report.rules.contains(rule))
                .collect::<Vec<_>>(),
        );
    }

    if let Some(svg) = &args.models.svg {
        // Prefer an unexpected verdict for the diagram.
        let mut verdicts =
            Vec::from_iter(report.verdicts.iter().filter(|judged| can_be_checked_again(&judged.verdict.checker)));
        verdicts.sort_by_key(|judged| judged.outcome == Outcome::AsExpected);
        let verdicts = Vec::from_iter(verdicts.into_iter().map(|judged| judged.verdict.clone()));
        strongest::draw(svg, &case, &args.models.options(), &verdicts).map_err(RunError::Diagram)?;
    }
    let violating_keys = if args.list_keys
        && let Some(plan) = &plan
    {
        let record = RunRecord::new(Some(Ok(&case)), &records, RunOutcome::default());
        let violated = report.verdicts.iter().map(|it| &it.verdict).filter(|it| it.judgement == Judgement::Violated);
        Some(violated.flat_map(|verdict| violating_keys(plan, &record, verdict, &options(&verdict.checker))).collect())
    } else {
        None
    };

    Ok(CheckResult {
        path: path.display().to_string(),
        outcome: report.outcome,
        exit_code: report.exit_code,
        notes: [&case.history.notes[..], &missing_parts(args, &run, plan.as_ref(), &records), &report.notes].concat(),
        results: report.results(),
        coverage: report.coverage,
        problems: report.problems,
        rules: report.rules,
        violating_keys,
    })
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
fn missing_parts(args: &CheckArgs, run: &RunDirectory, plan: Option<&Plan>, records: &Records) -> Vec<String> {
    let mut notes = Vec::new();
    if plan.is_none() && run.verdict().exists() {
        notes.push("The run has no plan.yaml, so this check does not know its workload or its expectations.");
    } else if records.facts.is_none() && plan.is_some_and(|plan| plan.workload.command().is_some()) {
        notes.push("The run has no facts.json, so this check does not know how its programs ended.");
    }
    let omits_exits = !args.model.is_empty() && args.model.iter().all(|model| model != RESTARTS);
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
fn expectations(args: &CheckArgs, case: &Case, plan: Option<&Plan>) -> Expectations {
    if !args.model.is_empty() {
        // A named model is expected to hold unless the plan expects a violation.
        let planned = |name: &String| plan.and_then(|plan| plan.expect.get(name)).copied();
        let asked = |name: &String| planned(name).filter(|expected| *expected != Expectation::Any);
        let with_expectation = |name: &String| (name.clone(), asked(name).unwrap_or(Expectation::Holds));
        return args.model.iter().map(with_expectation).collect();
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
