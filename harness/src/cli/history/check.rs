//! `hearsay check`: checks a stored run again, against its plan's expectations or against the named
//! models. [`super::check_file`] handles standalone histories.

use std::io::BufRead;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_checkers::import::Format;
use hearsay_checkers::stream::{Request, Routed};
use hearsay_checkers::{Lattice, Verdict};
use hearsay_engine::exit::Outcome;
use hearsay_engine::recheck::{CheckedRun, HistoryFiles, ModelProgram, RunCheck, RunEvidence};
use hearsay_engine::report::Problem;
use hearsay_engine::store::{RunDirectory, load_case};
use hearsay_engine::{AppliedRule, Coverage, KeyViolation, Results, can_be_checked_again};
use hearsay_inputs::model_program;
use hearsay_report::render_judgement;
use serde::Serialize;

use super::input::{HistoryArgs, Input};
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
struct CheckResult {
    path: String,
    outcome: Outcome,
    exit_code: u8,
    notes: Vec<String>,
    #[serde(rename = "verdicts")]
    results: Results,
    #[serde(skip_serializing_if = "Coverage::is_empty")]
    coverage: Coverage,
    problems: Vec<Problem>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rules: Vec<AppliedRule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    violating_keys: Option<Vec<KeyViolation>>,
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

    let checked = args.with_run_check(|check| check.check(path));
    drop(progress);
    let CheckedRun { case, report, notes, violating_keys } = match checked {
        Ok(checked) => checked,
        Err(error) => return report_usage_error(&error),
    };
    if let Some(svg) = &args.models.svg {
        // Prefer an unexpected verdict for the diagram.
        let mut verdicts =
            Vec::from_iter(report.verdicts.iter().filter(|judged| can_be_checked_again(&judged.verdict.checker)));
        verdicts.sort_by_key(|judged| judged.outcome == Outcome::AsExpected);
        let verdicts = Vec::from_iter(verdicts.into_iter().map(|judged| judged.verdict.clone()));
        if let Err(error) = strongest::draw(svg, &case, &args.models.options(), &verdicts) {
            return report_usage_error(&error);
        }
    }

    let result = CheckResult {
        path: path.display().to_string(),
        outcome: report.outcome,
        exit_code: report.exit_code,
        notes,
        results: report.results(),
        coverage: report.coverage,
        problems: report.problems,
        rules: report.rules,
        violating_keys,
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

impl CheckArgs {
    /// Calls `check` with the request for a stored run that these arguments make.
    pub(super) fn with_run_check<T>(&self, check: impl FnOnce(RunCheck<'_>) -> T) -> T {
        check(RunCheck {
            models: &self.model,
            lists_keys: self.list_keys,
            limit: &|options| self.models.limit(options),
            model_program: ModelProgram { name: model_program::NAME, check: model_program::check_run },
        })
    }

    /// Revises the verdicts that depend on the evidence of a run. `files` is `None` for a run directory.
    pub(super) fn apply_run_evidence(
        &self,
        files: Option<Files<'_>>,
        verdicts: &mut Vec<Verdict>,
        lattice: Option<&mut Lattice>,
    ) {
        self.with_run_check(|check| {
            let evidence = RunEvidence {
                check,
                paths: &self.paths,
                files: files.as_ref().map(|files| files as &dyn HistoryFiles),
                has_known_outcomes: self.known.is_some(),
                has_import_options: self.history.has_flags(),
                has_memory_limit: self.models.memory.is_some(),
            };
            evidence.apply(verdicts, lattice);
        });
    }
}

/// The files from which a history was read.
#[derive(Clone, Copy)]
pub(super) struct Files<'a> {
    pub(super) args: &'a CheckArgs,
    pub(super) input: &'a Input,
    pub(super) format: Option<Format>,
}

impl HistoryFiles for Files<'_> {
    fn format(&self) -> Option<Format> {
        self.format
    }

    fn texts(&self) -> Vec<Box<dyn BufRead + '_>> {
        self.input.texts().map(|text| Box::new(text) as Box<dyn BufRead>).collect()
    }

    fn load(&self, request: &Request<'_>) -> Option<Routed> {
        self.input.check_or_load(request, self.args.known.as_deref(), &|| self.args.models.options()).ok()
    }
}
