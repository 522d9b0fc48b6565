//! `hearsay check FILE`: checks a standalone history against the named models, or against all that
//! fit it.
//!
//! An "own" history is one that Hearsay wrote. A large history is streamed, which means that it is
//! checked while it is read. A lattice is a set of models ordered by strength, and a linearization
//! is an order of the operations that a model accepts.

use std::path::Path;
use std::process::ExitCode;

use hearsay_checkers::import::Format;
use hearsay_checkers::linearization::Orders;
use hearsay_checkers::stream::{Checked, Request, Routed};
use hearsay_checkers::transactions::Level;
use hearsay_checkers::{
    Case, CheckError, CheckOptions, Doubt, Findings, Judgement, Lattice, Linearization, Verdict, linearizations,
};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{JudgedVerdict, Problem, required_outcome};
use hearsay_engine::shell_word;
use hearsay_engine::store::{RunDirectory, plain_or_compressed};
use hearsay_inputs::model_program::{ProgramLimits, judge_by_program};
use hearsay_report::{Layout, render_digest, render_verdicts, worst_of};
use hearsay_runs::write_history_page;
use serde::Serialize;

use super::check::{CheckArgs, Files};
use super::input::Input;
use super::jepsen_store::Comparison;
use super::progress::Progress;
use super::strongest;
use crate::cli::output::{Verbosity, print_json, print_result, report_usage_error, verbosity};

/// The result, as `--json` prints it.
#[derive(Debug, Serialize)]
pub(super) struct CheckResult {
    path: String,
    format: Option<&'static str>,
    pub(super) found: Judgement,
    outcome: Outcome,
    pub(super) exit_code: u8,
    notes: Vec<String>,
    verdicts: Verdicts,
    /// The verdicts of models that the workload does not promise. They do not affect the exit code.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    information: Vec<Verdict>,
    /// The verdict in the test's `results.edn`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) stored: Option<Comparison>,
    /// Always empty. It is present for Hearsay's own histories, to match the output for a run.
    #[serde(skip_serializing_if = "Option::is_none")]
    problems: Option<Vec<Problem>>,
    #[serde(skip)]
    lattice: Option<Lattice>,
}

/// The verdicts. For Hearsay's own histories they include expectations, as they do for a run.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Verdicts {
    Expected(Vec<ExpectedWithOrder>),
    Found(Vec<WithOrder>),
}

#[derive(Debug, Serialize)]
struct ExpectedWithOrder {
    #[serde(flatten)]
    judged: JudgedVerdict,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    linearizations: Vec<Linearization>,
}

/// A verdict with the complete or partial linearizations that explain the results.
#[derive(Debug, Serialize)]
struct WithOrder {
    #[serde(flatten)]
    verdict: Verdict,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    linearizations: Vec<Linearization>,
}

fn outcome_of(found: Judgement) -> Outcome {
    match found {
        Judgement::Violated => Outcome::Violation,
        Judgement::Unknown => Outcome::Unknown,
        Judgement::Holds => Outcome::AsExpected,
    }
}

/// Points to the run that contains the file, if a model that holds cannot see lost writes.
fn final_reads_note(args: &CheckArgs, verdicts: &[Verdict]) -> Option<String> {
    let ignores_losses = |model: &str| Level::find(model).is_some() || matches!(model, "bank" | "log" | "watch");
    verdicts.iter().find(|verdict| verdict.judgement == Judgement::Holds && ignores_losses(&verdict.checker))?;

    let plan = RunDirectory::open(args.paths.first()?.parent()?).plan();
    let note = "The file belongs to a run. Check the run's directory to also find writes that its final reads lack.";
    plain_or_compressed(&plan).exists().then(|| note.to_owned())
}

impl CheckResult {
    /// Builds the result. `format` is `None` for one of Hearsay's own histories.
    fn new(
        args: &CheckArgs,
        input: &Input,
        format: Option<Format>,
        mut notes: Vec<String>,
        verdicts: Vec<Verdict>,
    ) -> CheckResult {
        notes.extend(final_reads_note(args, &verdicts));
        let found = worst_of(&verdicts);
        let outcome = outcome_of(found);

        let expectation = hearsay_workloads::Expectation::Holds;
        let expected = |verdict: Verdict| {
            let outcome = required_outcome(expectation, &verdict);
            let judged = JudgedVerdict { expectation, outcome, verdict };
            ExpectedWithOrder { judged, linearizations: Vec::new() }
        };

        CheckResult {
            path: args.paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(" "),
            format: Some(format.map_or("json", Format::name)),
            found,
            outcome,
            exit_code: outcome.exit_code(),
            notes,
            information: Vec::new(),
            stored: input.test.as_ref().and_then(|test| test.compare(Some((found, &verdicts)))),
            verdicts: match format {
                None => Verdicts::Expected(verdicts.into_iter().map(expected).collect()),
                Some(_) => Verdicts::Found(
                    verdicts.into_iter().map(|verdict| WithOrder { verdict, linearizations: Vec::new() }).collect(),
                ),
            },
            problems: format.is_none().then(Vec::new),
            lattice: None,
        }
    }

    /// Attaches the linearizations of each verdict, which are given in the order of the verdicts.
    fn with_orders(mut self, orders: Vec<Vec<Linearization>>) -> CheckResult {
        match &mut self.verdicts {
            Verdicts::Found(all) => {
                for (entry, order) in all.iter_mut().zip(orders) {
                    entry.linearizations = order;
                }
            }
            Verdicts::Expected(all) => {
                for (entry, order) in all.iter_mut().zip(orders) {
                    entry.linearizations = order;
                }
            }
        }
        self
    }

    /// Prints the result as JSON or text, and returns the exit code.
    fn print_and_exit_code(&self, args: &CheckArgs) -> ExitCode {
        if args.json {
            print_json(self);
            return ExitCode::from(self.exit_code);
        }
        let title = format!("hearsay check {}, commit {}", self.path, hearsay_engine::commit());
        let verdicts = self.plain_verdicts();
        let mut text = if verbosity() == Verbosity::Verbose {
            render_verdicts(&title, &self.notes, &verdicts, self.found, self.exit_code)
        } else {
            render_digest(&title, &self.notes, &verdicts, self.lattice.as_ref(), self.exit_code)
        };

        let last_line = text.trim_end().rfind('\n').map_or(0, |at| at + 1);
        text.insert_str(last_line, &Layout::terminal().wrap(&self.remarks()));
        print_result(&text);
        ExitCode::from(self.exit_code)
    }

    /// The lines before the verdict: the models that do not count, and the stored verdict.
    fn remarks(&self) -> String {
        let information = self.information.iter().filter_map(|Verdict { checker, judgement, .. }| match judgement {
            Judgement::Holds => Some(format!("For information: `{checker}` holds.")),
            Judgement::Violated => Some(format!(
                "For information: the stronger model `{checker}` does not hold. `--model {checker}` shows why."
            )),
            Judgement::Unknown if checker == "linearizable" => {
                Some(format!("For information: a short check did not decide the stronger model `{checker}`."))
            }
            Judgement::Unknown => None,
        });
        information.chain(self.stored.as_ref().map(Comparison::describe)).map(|line| line + "\n").collect()
    }

    fn plain_verdicts(&self) -> Vec<Verdict> {
        match &self.verdicts {
            Verdicts::Found(found) => found.iter().map(|found| found.verdict.clone()).collect(),
            Verdicts::Expected(judged) => judged.iter().map(|entry| entry.judged.verdict.clone()).collect(),
        }
    }

    /// The models that set the exit code. A lattice is represented by its strongest model.
    pub(super) fn required_models(&self) -> Vec<String> {
        match self.lattice.as_ref().and_then(|lattice| lattice.standings.first()) {
            Some(strongest) => vec![strongest.model.to_owned()],
            None => self.plain_verdicts().into_iter().map(|verdict| verdict.checker).collect(),
        }
    }
}

/// Checks the history and prints the result.
pub(crate) fn run(args: &CheckArgs) -> ExitCode {
    // The process is about to exit, and freeing millions of values would only delay the result.
    match check_history(args, Progress::start(!args.json), std::mem::forget) {
        Ok(Finished::Checked(result)) => result.print_and_exit_code(args),
        Ok(Finished::Printed(code)) => code,
        Err(error) => report_usage_error(&error),
    }
}

/// Checks the history without printing the result, and frees its memory.
pub(super) fn check_one_of_many(args: &CheckArgs) -> Result<CheckResult, String> {
    match check_history(args, Progress::start(false), drop)? {
        Finished::Checked(result) => Ok(*result),
        Finished::Printed(_) => unreachable!("--strongest is refused for several histories"),
    }
}

/// The end of a check. `--strongest` prints its own result.
enum Finished {
    Checked(Box<CheckResult>),
    Printed(ExitCode),
}

/// Checks the history while it is read if possible, and otherwise loads and checks it.
/// `release` receives a loaded history after the check.
fn check_history(args: &CheckArgs, progress: Progress, release: fn(Case)) -> Result<Finished, String> {
    let mut input = Input::open(&args.paths, &args.history, args.models.memory_bytes())?;
    if args.model_program.is_none() {
        input.settings.interpret_for_built_in_models(&args.models.options().ignored_functions);
        input.settings.interpret_for_test(&input.test_settings);
    }
    progress.follow(input.progress());

    let promised = input.test_settings.models_to_request();
    let mut request = Request {
        models: if args.model.is_empty() { &promised } else { &args.model },
        needs_case: needs_complete_history(args),
        wants_linearizations: args.json,
        accepts_unknown: args.models.memory.is_some(),
        ..Request::default()
    };
    let observed = progress.observe(args);
    let mut loaded = check_or_load(&observed, &input, &request)?;
    if let Some(Checked { mut verdicts, mut lattice, linearizations, .. }) = loaded.checked {
        let files = Files { args, input: &input, format: loaded.format };
        args.apply_run_evidence(Some(files), &mut verdicts, lattice.as_mut());
        let checked: Vec<String> = verdicts.iter().map(|verdict| verdict.checker.clone()).collect();
        if args.model.is_empty() {
            loaded.notes.extend(input.test_settings.note(&checked));
        }
        let result = CheckResult::new(args, &input, loaded.format, loaded.notes, verdicts).with_orders(linearizations);
        return Ok(Finished::Checked(Box::new(CheckResult { lattice, ..result })));
    }

    require_time_unit(args, &input, &loaded)?;
    let mut doubt = None;
    if let Some(reason) = loaded.description.doubt.clone() {
        // If a violation disappears without the doubtful records, neither that violation nor
        // `holds` is certain.
        let violated = violated_models(args, &input, &loaded.case, args.models.options())?;
        if !violated.is_empty() {
            input.settings.drops_doubtful = true;
            request.needs_case = true;
            drop(loaded);
            loaded = check_or_load(args, &input, &request)?;
            doubt = Some(Doubt { reason, violated });
        }
    }
    if args.models.strongest {
        if let Some(doubt) = doubt {
            return Err(input.error(&format!("{}\nhelp: {}", doubt.reason, Doubt::HELP.to_lowercase())));
        }
        let title = format!("hearsay check {}, commit {}", input.name(), hearsay_engine::commit());
        let files = Files { args, input: &input, format: loaded.format };
        let code = strongest::check(&title, &loaded.notes, &loaded.case, Some(files), args, progress);
        return Ok(Finished::Printed(code));
    }

    // A doubt can withdraw any verdict, so none is shown early.
    let args = if doubt.is_none() { &observed } else { args };
    let (result, case) = check_loaded(args, &input, loaded, doubt.as_ref())?;
    release(case);
    Ok(Finished::Checked(Box::new(result)))
}

/// Reads the history, and adds the facts that its workload defines. A model program gets the
/// records unchanged.
fn check_or_load(args: &CheckArgs, input: &Input, request: &Request<'_>) -> Result<Routed, String> {
    let mut routed = input.check_or_load(request, args.known.as_deref(), &|| args.models.options())?;
    if let Some(recording) = &mut routed.case.recording
        && args.model_program.is_none()
    {
        routed.notes.extend(input.test_settings.interpret(recording));
    }
    Ok(routed)
}

/// Returns the names of the selected models that the history violates.
fn violated_models(args: &CheckArgs, input: &Input, case: &Case, options: CheckOptions) -> Result<Vec<String>, String> {
    let verdicts = match &args.model_program {
        Some(command) => vec![
            judge_by_program(command, case, &options, ProgramLimits::default()).map_err(|error| error.to_string())?,
        ],
        None => check_models(args, input, case, &|| options.clone())?.verdicts,
    };
    let violated = verdicts.into_iter().filter(|verdict| verdict.judgement == Judgement::Violated);
    Ok(violated.map(|verdict| verdict.checker).collect())
}

/// Refuses `staleness` and `--clock-error` if the result depends on a time unit that was only assumed.
///
/// Nanoseconds, the assumed unit, make the error cover the most operations, and no error covers the
/// fewest. If both give the same violations, so does every other unit.
fn require_time_unit(args: &CheckArgs, input: &Input, loaded: &Routed) -> Result<(), String> {
    let options = args.models.options();
    if loaded.description.is_time_unit_assumed && args.model.iter().any(|model| model == hearsay_checkers::STALENESS) {
        return Err(input.error(
            &"staleness depends on the unit of the times, which the history does not reveal\nhelp: add --time-unit s, \
              ms, us or ns",
        ));
    }
    if options.clock_error == 0 || !loaded.description.is_time_unit_assumed {
        return Ok(());
    }
    let exact = violated_models(args, input, &loaded.case, CheckOptions { clock_error: 0, ..options })?;
    if exact.is_empty() || exact == violated_models(args, input, &loaded.case, args.models.options())? {
        return Ok(());
    }
    Err(input.error(
        &"with --clock-error, the verdict depends on the unit of the times, which the history does not reveal\nhelp: add \
          --time-unit s, ms, us or ns",
    ))
}

/// Checks the models that the user named, or else the default models.
fn check_models(
    args: &CheckArgs,
    input: &Input,
    case: &Case,
    options: &dyn Fn() -> CheckOptions,
) -> Result<Findings, String> {
    input.test_settings.check(case, &args.model, options).map_err(|error| match error {
        CheckError::Unknown(error) => error.to_string(),
        other => input.error(&other),
    })
}

/// Checks a history that is in memory, and writes the SVG and HTML files that were requested.
fn check_loaded(
    args: &CheckArgs,
    input: &Input,
    loaded: Routed,
    doubt: Option<&Doubt>,
) -> Result<(CheckResult, Case), String> {
    let recorded = || input.read().1;
    let Routed { mut case, format, mut notes, .. } = loaded;

    // Collect a model program's linearizations during the check, so that it does not run twice.
    let program_orders = Orders::default();
    let findings = if let Some(command) = &args.model_program {
        if case.recording.is_none() {
            case = Case { recording: Some(recorded()?), ..Case::default() };
        }
        let orders = args.json.then(|| program_orders.clone());
        let options = CheckOptions { orders, ..args.models.options() };
        let verdicts = vec![
            judge_by_program(command, &case, &options, ProgramLimits::default()).map_err(|error| error.to_string())?,
        ];
        Findings { verdicts, ..Findings::default() }
    } else {
        check_models(args, input, &case, &|| args.models.options())?
    };
    let Findings { mut verdicts, mut lattice, information, note } = findings;
    notes.extend(note);
    args.apply_run_evidence(Some(Files { args, input, format }), &mut verdicts, lattice.as_mut());

    if doubt.is_some_and(|doubt| doubt.apply(&mut verdicts)) {
        lattice = None;
    }
    if let Some(path) = &args.models.svg {
        // Draw the violation that the summary explains.
        let first = lattice.as_ref().and_then(Lattice::clearest_broken);
        let mut diagram_verdicts = verdicts.clone();
        diagram_verdicts.sort_by_key(|verdict| Some(verdict.checker.as_str()) != first);
        strongest::draw(path, &case, &args.models.options(), &diagram_verdicts)?;
    }
    if let Some(page) = &args.html {
        let read = if case.recording.is_none() { Some(recorded()?) } else { None };
        let recording = case.recording.as_ref().or(read.as_ref()).expect("a missing recording was read above");
        let arguments = std::env::args_os().skip(1).map(|word| shell_word(Path::new(&word)));
        let replay_command = format!("hearsay {}", arguments.collect::<Vec<_>>().join(" "));
        write_history_page(page, &args.paths[0], replay_command, recording, &verdicts, outcome_of(worst_of(&verdicts)))
            .map_err(|error| error.to_string())?;
    }
    let orders = match args.json {
        true if args.model_program.is_some() => vec![program_orders.take()],
        true => {
            verdicts.iter().map(|verdict| linearizations(&case, &verdict.checker, &args.models.options())).collect()
        }
        false => Vec::new(),
    };

    let result = CheckResult::new(args, input, format, notes, verdicts).with_orders(orders);
    Ok((CheckResult { information, lattice, ..result }, case))
}

/// Whether an option needs the complete history in memory.
fn needs_complete_history(args: &CheckArgs) -> bool {
    args.models.strongest || args.models.svg.is_some() || args.model_program.is_some() || args.html.is_some()
}
