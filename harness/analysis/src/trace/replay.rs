//! Replays a stored run or a plan in the simulator, and builds the chart of the messages around an
//! operation.

use std::path::{Path, PathBuf};

use hearsay_checkers::{Case, Operation};
use hearsay_engine::load::Load;
use hearsay_engine::store::{RunDirectory, load_case, load_json, plain_or_compressed, write_atomically};
use hearsay_engine::{RunReport, about};
use hearsay_plan::Plan;
use hearsay_sim::{Settings, Simulated, Trace, Watch, simulate, simulate_with};

use super::focus::{counterpart, find_focus};
use super::{Around, Chart, render_svg, tell};

/// Writes the SVG diagram of the first violation of a stored run.
pub fn draw(run: &Path, diagram: &Path) -> Result<(), ReplayError> {
    let chart = chart_of(run, Around::FirstViolation, None, None)?;
    write_atomically(diagram, render_svg(&chart).as_bytes()).map_err(input_error)
}

/// A run could not be traced.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The run cannot be read or simulated, or does not contain the requested operation.
    #[error("{0}")]
    Input(String),
    /// The simulation failed, or did not repeat the run exactly.
    #[error("{0}")]
    Simulation(String),
}

fn input_error(error: impl ToString) -> ReplayError {
    ReplayError::Input(error.to_string())
}

/// Builds the chart of a stored run or a plan file. `at` and `window` are the center and the
/// radius, in nanoseconds, of an interval in which all activity on the key is shown.
pub fn chart_of(run: &Path, mut around: Around, at: Option<u64>, window: Option<u64>) -> Result<Chart, ReplayError> {
    let recorded = TraceInput::load(run)?;
    let plan = &recorded.plan;
    plan.can_be_simulated().map_err(|reason| {
        input_error(format!(
            "{reason}, so there are no messages to trace\nhelp: read the run's report.html and the node logs instead"
        ))
    })?;

    let simulated = simulate(plan, Settings::default());
    let original = recorded.differing_from(&simulated)?;
    let report = simulated.build_report(plan, String::new(), String::new());
    let case = match &simulated.case {
        Some(Ok(case)) => case,
        Some(Err(error)) => return Err(ReplayError::Simulation(error.clone())),
        None => {
            let problems: Vec<&str> = report.problems.iter().map(|problem| problem.message.as_str()).collect();
            return Err(ReplayError::Simulation(format!("the simulation did not start: {}", problems.join("; "))));
        }
    };

    let mut lines = vec![
        format!("hearsay trace {}, seed {}, simulated, commit {}", plan.campaign, plan.seed, hearsay_engine::commit()),
        about(plan),
    ];
    if let Some(Original { name, reason, case: stored }) = &original {
        lines.push(format!("{reason}, so this trace shows a simulation of the same plan"));
        if let Some(found) = counterpart_of(&around, name, stored, case, &Load::from_plan(plan))? {
            let Counterpart { of, operation } = found;
            lines.push(format!("{of} of the {name} run corresponds to {} in the simulation", operation.index));
            around = Around::Operation(operation.index.0);
        }
    }

    let timeout = u64::try_from(Load::from_plan(plan).timeout().as_nanos()).unwrap_or(u64::MAX);
    let focus = find_focus(&around, at, window, case, &report, timeout).map_err(input_error)?;
    let watch = Watch { tape: Some(Trace::of(focus.keys.iter().cloned())), ..Watch::default() };
    let traced = simulate_with(plan, Settings::default(), watch);
    if traced.run_hash() != simulated.run_hash() {
        return Err(ReplayError::Simulation(format!(
            "the simulator is not deterministic: the plan gave run hash {} and then {}\n\
             help: find the first difference with `hearsay run --sim --plan FILE --twice`",
            simulated.run_hash(),
            traced.run_hash()
        )));
    }

    let trace = traced.tape.expect("the simulation was started with a trace");
    let mut chart = tell(&trace, &focus, &case.history, &report.faults);
    lines.append(&mut chart.title);
    chart.title = lines;
    Ok(chart)
}

/// The stored run or plan file to trace.
struct TraceInput {
    plan: Plan,
    path: PathBuf,
    /// The report, if the input is a stored run.
    report: Option<RunReport>,
}

/// A stored run that the simulation of its plan does not repeat.
struct Original {
    /// The word that distinguishes the run from the simulation.
    name: &'static str,
    /// The reason why its own messages are unknown.
    reason: String,
    case: Case,
}

impl TraceInput {
    fn load(path: &Path) -> Result<TraceInput, ReplayError> {
        let directory = RunDirectory::open(path);
        let file = if path.is_dir() { directory.plan() } else { path.to_owned() };
        let plan = Plan::load(&file).map_err(input_error)?;
        let report: Option<RunReport> = match path.is_dir() {
            true => load_json(&directory.verdict()).map_err(input_error)?,
            false => None,
        };
        Ok(TraceInput { plan, path: path.to_owned(), report })
    }

    /// Returns the stored run if `simulated` does not repeat it.
    fn differing_from(&self, simulated: &Simulated) -> Result<Option<Original>, ReplayError> {
        let stored_hash = self.report.as_ref().and_then(|report| Some(&report.simulation.as_ref()?.run_hash));
        let has_history = self.path.is_dir() && plain_or_compressed(&RunDirectory::open(&self.path).history()).exists();
        if !has_history || stored_hash.is_some_and(|hash| hash == simulated.run_hash()) {
            return Ok(None);
        }

        let case = load_case(&self.path).map_err(input_error)?;
        let (Some(report), Some(stored_hash)) = (&self.report, stored_hash) else {
            let reason = "runs on real processes do not record messages".to_owned();
            return Ok(Some(Original { name: "real", reason, case }));
        };
        if report.commit == hearsay_engine::commit() {
            let path = self.path.display();
            return Err(ReplayError::Simulation(format!(
                "{path} has run hash {stored_hash}, but replaying its plan at the same commit ({}) gives {}\n\
                 help: either one build had uncommitted changes, or the simulator is not deterministic; \
                 `hearsay run --sim --plan {path}/plan.yaml --twice` checks for the latter",
                report.commit,
                simulated.run_hash()
            )));
        }

        // Another build may compute the hash differently, so its run is compared by its contents.
        if matches!(&simulated.case, Some(Ok(replayed)) if replayed.history == case.history) {
            return Ok(None);
        }
        let reason = format!("only a build of commit {} repeats the stored run exactly", report.commit);
        Ok(Some(Original { name: "stored", reason, case }))
    }
}

/// The operation of the simulation that corresponds to an operation of a stored run.
struct Counterpart<'a> {
    /// The label of the operation in the stored run.
    of: String,
    operation: &'a Operation,
}

/// Maps an operation of a stored run to the simulation, where it has another index. Returns `None` if
/// `around` is not an operation.
fn counterpart_of<'a>(
    around: &Around,
    name: &str,
    stored: &Case,
    case: &'a Case,
    load: &Load,
) -> Result<Option<Counterpart<'a>>, ReplayError> {
    let Around::Operation(index) = around else {
        return Ok(None);
    };
    let original = stored.history.operations.iter().find(|operation| operation.index.0 == *index);
    let original = original.ok_or_else(|| input_error(format!("the run has no operation {index}")))?;
    // The simulated client may have used another session.
    let client =
        |operation: &Operation| load.client_of(operation.process).map_or(operation.process.0 % load.slots(), u64::from);
    match counterpart(original, &case.history, client) {
        Some(operation) => Ok(Some(Counterpart { of: original.index.to_string(), operation })),
        None => Err(input_error(format!("{} of the {name} run did not occur in the simulation", original.index))),
    }
}
