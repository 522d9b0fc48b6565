//! `hearsay report`, and the three files that every run ends with: `verdict.json`, `report.txt` and `report.html`.

mod evidence;
mod foreign;
mod samples;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_checkers::record::Recording;
use hearsay_checkers::{Judgement, Phase, Verdict};
use hearsay_workloads::Expectation;

use crate::engine::RunOutcome;
use crate::engine::judge::report_of;
use crate::engine::load::Load;
use crate::exit::Outcome;
use crate::plan::Plan;
use crate::report::page::{Page, render_page};
use crate::report::{JudgedVerdict, Problem, ProblemKind, RunReport, render};
use crate::store::{
    Observed, RunDirectory, StoreError, load_case, load_json, plain_or_packed, write_json, write_whole,
};

use super::{directory, escape, failed, misused, print, trace, warn};

/// A drawing takes two more simulations of the run: about a second at this length.
const DRAWN_EVENTS_MAX: u64 = 500_000;

/// Which pages to make again.
#[derive(Clone, Debug, Args)]
pub(super) struct ReportArgs {
    /// Stored runs, such as `latest`
    #[arg(value_name = "RUN", required = true, value_parser = directory::named_or_planned)]
    runs: Vec<PathBuf>,
    /// Write the report of a single run to this file. The default is report.html in each run's
    /// directory
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Makes the pages and prints where they are.
pub(super) fn run(args: &ReportArgs) -> ExitCode {
    if args.out.is_some() && args.runs.len() > 1 {
        return misused(&"--out can hold the report of only one run\nhelp: name a single run, or remove --out");
    }
    for path in &args.runs {
        let run = RunDirectory::open(path);
        if !plain_or_packed(&run.history()).exists() && !run.verdict().exists() {
            return misused(&format!("{}: {}", path.display(), directory::meant(path)));
        }
        let html = match page_of(&run) {
            Ok(html) => html,
            Err(error) => return misused(&error),
        };
        let file = args.out.clone().unwrap_or_else(|| run.page());
        if let Err(error) = write_whole(&file, html.as_bytes()) {
            return failed(&format!("{error}\nhelp: choose a writable file with --out"));
        }
        print(&format!("{}\n", file.display()));
    }
    ExitCode::SUCCESS
}

/// Writes what a run ended with: for programs, for people, and as a page. A page that can't be made is a note in the other two:
/// it takes nothing from the verdict. Then the run's large files are packed.
///
/// # Errors
/// `verdict.json` or `report.txt` can't be written.
pub(super) fn write_reports(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    let written = write_three(run, plan, report);
    if let Err(error) = run.pack() {
        warn(&format!("could not compress the run's files: {error}. The results are complete."));
    }
    written
}

fn write_three(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    let write = |report: &RunReport| {
        write_json(&run.verdict(), report)
            .and_then(|()| write_whole(&run.report(), escape::text(&render(report)).as_bytes()))
    };
    write(report)?;
    draw_violation(run, report);
    let made = catch_unwind(AssertUnwindSafe(|| {
        let html = html_of(run, report, Some(Load::of(plan).slots()))?;
        write_whole(&run.page(), html.as_bytes())
    }));
    let reason = match made {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the renderer panicked (see standard error)".to_owned(),
    };
    report.notes.push(format!(
        "report.html is missing: {reason}. Run `hearsay report {}` to generate it.",
        run.path().display()
    ));
    write(report)
}

/// Draws the messages around a simulated violation that matters to the campaign. Not every violation has messages to show, so a run is
/// whole without.
fn draw_violation(run: &RunDirectory, report: &RunReport) {
    let matters = |judged: &JudgedVerdict| {
        judged.verdict.judgement == Judgement::Violated && judged.expectation != Expectation::Any
    };
    let is_short = report.simulation.as_ref().is_some_and(|simulation| simulation.events <= DRAWN_EVENTS_MAX);
    if is_short && !report.interrupted && report.verdicts.iter().any(matters) {
        let _ = catch_unwind(|| trace::draw(run.path(), &run.drawing()));
    }
}

/// Makes the page of a run again, as something was added to its directory. Whoever did that has results of their own, so a page that
/// can't be made is only told.
pub(super) fn refresh(folder: &Path) {
    let run = RunDirectory::open(folder);
    if !run.page().exists() {
        return;
    }
    let write = |html: String| write_whole(&run.page(), html.as_bytes()).map_err(|error| error.to_string());
    if let Err(error) = page_of(&run).and_then(write) {
        warn(&format!("could not update {}: {error}", run.page().display()));
    }
}

/// The page of a stored run.
fn page_of(run: &RunDirectory) -> Result<String, String> {
    let plan = if run.plan().exists() { Plan::load(&run.plan()).map(Some) } else { Ok(None) };
    let plan = plan.map_err(|error| error.to_string());
    let report: Option<RunReport> = load_json(&run.verdict()).map_err(|error| error.to_string())?;
    let (report, plan) = match report {
        // The plan only says which processes are of one client: a page is made without, too.
        Some(report) => (report, plan.unwrap_or_default()),
        None => {
            let plan = plan?;
            (unended(run, plan.as_ref()).map_err(|error| error.to_string())?, plan)
        }
    };
    html_of(run, &report, plan.map(|plan| Load::of(&plan).slots())).map_err(|error| error.to_string())
}

fn html_of(run: &RunDirectory, report: &RunReport, slots: Option<u64>) -> Result<String, StoreError> {
    let operations = match evidence::operations(run) {
        // Of other data than our own nodes have.
        Err(error @ StoreError::Damaged { .. }) => match load_case(run.path())?.recording {
            Some(recording) => foreign::operations(&recording).map_err(|_| error)?.0,
            None => return Err(error),
        },
        operations => operations?,
    };
    let samples = samples::samples(run)?;
    let smaller = evidence::smaller_plan(run)?;
    Ok(render_page(&Page {
        report,
        operations: &operations,
        slots,
        samples: &samples,
        smaller,
        drawing: evidence::drawing(run),
    }))
}

/// The report of a run that was ended before it could write one: what it left is judged now.
fn unended(run: &RunDirectory, plan: Option<&Plan>) -> Result<RunReport, StoreError> {
    let observed: Observed = load_json(&run.phases())?.unwrap_or_default();
    let faults = evidence::faults(run)?;
    let message = "the run did not finish: it has no verdict.json".to_owned();
    let problems = vec![Problem { kind: ProblemKind::DidNotEnd, message }];
    let phases: Vec<Phase> = observed.phases;
    if let Some(plan) = plan {
        return Ok(report_of(plan, run, "", RunOutcome { phases, faults, problems, ..RunOutcome::default() }));
    }
    let name = run.path().display().to_string();
    let about = "This history has no plan file.".to_owned();
    Ok(RunReport { phases, faults, problems, ..bare_report(name, about, Outcome::Unknown) })
}

/// The report of something that was no run.
fn bare_report(name: String, about: String, outcome: Outcome) -> RunReport {
    RunReport {
        outcome,
        exit_code: outcome.exit_code(),
        directory: name.clone(),
        campaign: name,
        seed: 0,
        commit: crate::COMMIT.to_owned(),
        planted: None,
        about,
        replay: String::new(),
        interrupted: false,
        notes: Vec::new(),
        simulation: None,
        phases: Vec::new(),
        faults: Vec::new(),
        operations: Vec::new(),
        operations_skipped: 0,
        operations_remaining: 0,
        verdicts: Vec::new(),
        pending: Vec::new(),
        marks: BTreeMap::new(),
        problems: Vec::new(),
    }
}

/// Writes the page of a history by itself: `file` is how it is called, `replay` judges it again.
///
/// # Errors
/// Its records do not fit together, or the page can't be written.
pub(super) fn write_history_page(
    page: &Path,
    (file, replay): (&Path, String),
    recording: &Recording,
    (verdicts, outcome): (&[Verdict], Outcome),
) -> Result<(), String> {
    let (operations, has_times) = foreign::operations(recording)?;
    let about = format!(
        "{} operations; {}",
        operations.len(),
        if has_times {
            "times are taken from the file"
        } else {
            "the file has no usable timestamps, so events are shown 1 ms apart"
        }
    );
    let judged = |verdict: &Verdict| JudgedVerdict {
        expectation: Expectation::Any,
        outcome: Outcome::AsExpected,
        verdict: verdict.clone(),
    };
    let verdicts = verdicts.iter().map(judged).collect();
    let report = RunReport { replay, verdicts, ..bare_report(file.display().to_string(), about, outcome) };
    let html = render_page(&Page {
        report: &report,
        operations: &operations,
        slots: None,
        samples: &[],
        smaller: None,
        drawing: None,
    });
    write_whole(page, html.as_bytes()).map_err(|error| error.to_string())
}
