//! Writes the reports of a run: `verdict.json`, `report.txt` and `report.html`.

mod evidence;
mod imported;
mod samples;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use hearsay_analysis::trace;
use hearsay_checkers::record::Recording;
use hearsay_checkers::{Judgement, Phase, Verdict};
use hearsay_engine::exit::Outcome;
use hearsay_engine::load::Load;
use hearsay_engine::report::{JudgedVerdict, Problem, ProblemKind};
use hearsay_engine::store::{Observed, RunDirectory, StoreError, load_case, load_json, write_atomically, write_json};
use hearsay_engine::{
    Observation, Request, RunOutcome, RunRecord, RunReport, Topic, curves, judge, load_observations, load_resources,
    shell_word, timelines,
};
use hearsay_plan::Plan;
use hearsay_report::page::{Page, PolledStates, render_page};
use hearsay_report::{escape, render};
use hearsay_workloads::Expectation;

use crate::RunsError;
use crate::fault_log::unfinished_faults;
use crate::logs::{excerpts, unjudged_exits};

/// The longest run that gets a diagram. A diagram needs two more simulations, which take about a
/// second at this length.
const DIAGRAM_EVENTS_MAX: u64 = 500_000;

/// Writes the JSON, text and HTML reports of a run. A failure to render the HTML page becomes a
/// note in the other two and does not affect the verdict.
///
/// # Errors
/// Returns an error if `verdict.json` or `report.txt` cannot be written.
pub fn write_reports(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    let write = |report: &RunReport| {
        write_json(&run.verdict(), report)
            .and_then(|()| write_atomically(&run.report(), escape::text(&render(report)).as_bytes()))
    };
    write(report)?;
    write_violation_diagram(run, report);
    let page_result = catch_unwind(AssertUnwindSafe(|| {
        let html = render_stored_run(run, report, Some(plan))?;
        write_atomically(&run.page(), html.as_bytes())
    }));
    let reason = match page_result {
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

/// Writes the diagram of a simulated violation whose expectation is not `any`. Errors are ignored,
/// because not every violation has messages to show.
fn write_violation_diagram(run: &RunDirectory, report: &RunReport) {
    let matters = |judged: &JudgedVerdict| {
        judged.verdict.judgement == Judgement::Violated && judged.expectation != Expectation::Any
    };
    let is_short = report.simulation.as_ref().is_some_and(|simulation| simulation.events <= DIAGRAM_EVENTS_MAX);
    if is_short && !report.interrupted && report.verdicts.iter().any(matters) {
        let _ = catch_unwind(|| trace::draw(run.path(), &run.drawing()));
    }
}

/// Returns the report of a stored run. If the run did not finish, its history is checked now.
///
/// # Errors
/// Returns an error if the run's files are unreadable or damaged.
pub fn stored_report(run: &RunDirectory) -> Result<RunReport, RunsError> {
    Plan::check_format(&run.plan())?;
    if let Some(report) = load_json(&run.verdict())? {
        return Ok(with_current_paths(report, run));
    }

    let plan = run.plan().exists().then(|| Plan::load(&run.plan())).transpose()?;
    Ok(unfinished_report(run, plan.as_ref())?)
}

/// Corrects the paths in the report of a run that has moved, such as an artifact of a nightly job.
fn with_current_paths(mut report: RunReport, run: &RunDirectory) -> RunReport {
    let stored = RunDirectory::open(Path::new(&report.directory));
    if stored.path().canonicalize().ok() != run.path().canonicalize().ok() {
        // The target of `latest` changes with the next run.
        let target = run.path().read_link().map_or(run.path().to_owned(), |target| run.path().with_file_name(target));
        let current = RunDirectory::open(&target);
        report.replay = report.replay.replacen(&shell_word(&stored.plan()), &shell_word(&current.plan()), 1);
        report.directory = target.display().to_string();
    }
    report
}

/// Renders the HTML page of a stored run.
pub fn page_of(run: &RunDirectory) -> Result<String, RunsError> {
    // The plan only maps processes to clients and explains the polls of the nodes, so the page
    // can be rendered without it.
    let plan = Plan::load(&run.plan()).ok();
    Ok(render_stored_run(run, &stored_report(run)?, plan.as_ref())?)
}

/// Reads a run's history, metrics and shrunk plan, and renders its page.
fn render_stored_run(run: &RunDirectory, report: &RunReport, plan: Option<&Plan>) -> Result<String, StoreError> {
    let mut operations = match evidence::operations(run) {
        // Histories of other systems' workloads have another event format.
        Err(error @ StoreError::Damaged { .. }) => match load_case(run.path())?.recording {
            Some(recording) => imported::operations(&recording, Some(0)).map_err(|_| error)?.0,
            None => return Err(error),
        },
        operations => operations?,
    };
    let zones = plan.iter().flat_map(|plan| &plan.zones.list);
    let zones: samples::ZonesByNode<'_> =
        zones.flat_map(|zone| zone.nodes.iter().map(|node| (node.to_string(), zone.name.as_str()))).collect();
    for node in operations.iter_mut().filter_map(|operation| operation.node.as_mut()) {
        node.extend(zones.get(node).map(|zone| format!(" in {zone}")));
    }
    let (samples, members) = samples::samples(run, &zones)?;
    let smaller = evidence::smaller_plan(run)?;
    let observations = load_observations(run)?;
    let resources = load_resources(run)?;
    let states = plan.map(|plan| polled_states(plan, report, &observations)).unwrap_or_default();
    // Drivers number their processes as they like.
    let slots = plan.filter(|plan| plan.workload.command().is_none()).map(|plan| Load::from_plan(plan).slots());
    let page = Page {
        report,
        operations: &operations,
        slots,
        samples: &samples,
        resources: &resources,
        states: &states,
        smaller,
        drawing: evidence::drawing(run),
    };
    let curves: Vec<_> =
        members.into_iter().chain(plan.into_iter().flat_map(|plan| curves(plan, &observations))).collect();
    Ok(render_page(&page, &curves, &excerpts(run, report)))
}

/// Returns the polled states that concern the onset of each violated model.
fn polled_states<'a>(plan: &Plan, report: &'a RunReport, observations: &[Observation]) -> Vec<PolledStates<'a>> {
    let states = |judged: &'a JudgedVerdict| {
        let model = judged.verdict.checker.as_str();
        let key = report.onset_of(model)?.key.as_deref();
        let topic = if key.is_some() { Topic::Replicas } else { Topic::Views };
        let timeline =
            (Topic::from_plan(plan) == Some(topic)).then(|| timelines(observations, &[key]).remove(&key))??;
        Some(PolledStates { model, timeline })
    };
    report.verdicts.iter().filter_map(states).collect()
}

/// Builds the report of an unfinished run by checking the files that it left.
fn unfinished_report(run: &RunDirectory, plan: Option<&Plan>) -> Result<RunReport, StoreError> {
    let observed: Observed = load_json(&run.phases())?.unwrap_or_default();
    let faults = unfinished_faults(run)?;
    let message = run.reason_without_verdict();
    let mut problems = vec![Problem::new(ProblemKind::DidNotEnd, message)];
    problems.extend(unjudged_exits(run));
    let phases: Vec<Phase> = observed.phases;
    if let Some(plan) = plan {
        let outcome = RunOutcome { phases, faults, problems, ..RunOutcome::default() };
        return Ok(judge(Some(plan), RunRecord::load(plan, run, "", outcome), Request::default()));
    }
    let name = run.path().display().to_string();
    let about = "This history has no plan file.".to_owned();
    Ok(RunReport { phases, faults, problems, ..empty_report(name, about, Outcome::Unknown) })
}

/// Returns an empty report for a history that has no plan.
fn empty_report(name: String, about: String, outcome: Outcome) -> RunReport {
    RunReport {
        outcome,
        exit_code: outcome.exit_code(),
        directory: name.clone(),
        campaign: name,
        seed: 0,
        commit: hearsay_engine::commit().to_owned(),
        planted: None,
        about,
        replay: String::new(),
        interrupted: false,
        notes: Vec::new(),
        simulation: None,
        phases: Vec::new(),
        faults: Vec::new(),
        operations: Vec::new(),
        versions: Vec::new(),
        operations_skipped: 0,
        operations_remaining: 0,
        operations_prevented: Default::default(),
        roles: Default::default(),
        steps: Vec::new(),
        recoveries: Vec::new(),
        onsets: Vec::new(),
        coverage: Default::default(),
        verdicts: Vec::new(),
        unavailable: Default::default(),
        staleness: None,
        pending: Vec::new(),
        marks: BTreeMap::new(),
        problems: Vec::new(),
        rules: Vec::new(),
        overloaded: false,
    }
}

/// Writes the HTML page of an imported history. `file` is its name, and `replay` is the command
/// that checks it again.
///
/// # Errors
/// Returns an error if the records cannot be paired or the page cannot be written.
pub fn write_history_page(
    page: &Path,
    file: &Path,
    replay: String,
    recording: &Recording,
    verdicts: &[Verdict],
    outcome: Outcome,
) -> Result<(), RunsError> {
    let (operations, has_times) = imported::operations(recording, None)?;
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
    let report = RunReport { replay, verdicts, ..empty_report(file.display().to_string(), about, outcome) };

    let content = Page {
        report: &report,
        operations: &operations,
        slots: None,
        samples: &[],
        states: &[],
        resources: &[],
        smaller: None,
        drawing: None,
    };
    let html = render_page(&content, &[], &[]);
    write_atomically(page, html.as_bytes()).map_err(RunsError::Store)
}
