//! Replays a stored run or a plan in the simulator, and builds the chart of the messages around an
//! operation.

use std::path::{Path, PathBuf};

use hearsay_checkers::{Case, Operation};
use hearsay_engine::load::Load;
use hearsay_engine::store::{RunDirectory, load_case, load_json, plain_or_compressed, write_atomically};
use hearsay_engine::{RunReport, about};
use hearsay_plan::Plan;
use hearsay_sim::{Settings, Simulated, Trace, Watch, simulate_version1, simulate_with};

use super::focus::{counterpart_by, find_focus};
use super::{Around, Chart, render_svg, tell};

/// Writes the SVG diagram of the first violation of a stored run.
pub fn draw(run: &Path, diagram: &Path) -> Result<(), ReplayError> {
    let chart = chart_of(run, Around::FirstViolation, (None, None))?;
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
pub fn chart_of(
    run: &Path,
    mut around: Around,
    (at, window): (Option<u64>, Option<u64>),
) -> Result<Chart, ReplayError> {
    let recorded = TraceInput::load(run)?;
    let plan = &recorded.plan;
    plan.can_be_simulated().map_err(|reason| {
        input_error(format!(
            "{reason}, so there are no messages to trace\nhelp: read the run's report.html and the node logs instead"
        ))
    })?;

    let (simulated, simulate) = recorded.replay()?;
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
    if let Some(real) = &recorded.real {
        lines.push(
            "runs on real processes do not record messages, so this trace shows a simulation of the same plan".into(),
        );
        if let Some(found) = counterpart_of(&around, real, case, &Load::from_plan(plan))? {
            let Counterpart { of, operation } = found;
            lines.push(format!("{of} of the real run corresponds to {} in the simulation", operation.index));
            around = Around::Operation(operation.index.0);
        }
    }

    let timeout = u64::try_from(Load::from_plan(plan).timeout().as_nanos()).unwrap_or(u64::MAX);
    let focus = find_focus(&around, (at, window), case, &report, timeout).map_err(input_error)?;
    let watch = Watch { tape: Some(Trace::of(focus.keys.iter().cloned())), ..Watch::default() };
    let traced = simulate(plan, Settings::default(), watch);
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

/// A function that simulates a plan with one version of the peer protocol.
type Simulate = fn(&Plan, Settings, Watch) -> Simulated;

/// The stored run or plan file to trace.
struct TraceInput {
    plan: Plan,
    path: PathBuf,
    /// The report, if the input is a stored run.
    report: Option<RunReport>,
    /// The history, if the input is a run on real processes that has one.
    real: Option<Case>,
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
        let simulated = report.as_ref().is_some_and(|report| report.simulation.is_some());
        let real = match path.is_dir() && !simulated && plain_or_compressed(&directory.history()).exists() {
            true => Some(load_case(path).map_err(input_error)?),
            false => None,
        };
        Ok(TraceInput { plan, path: path.to_owned(), report, real })
    }

    /// Simulates the plan with the version of the peer protocol that repeats the stored run.
    fn replay(&self) -> Result<(Simulated, Simulate), ReplayError> {
        let attempt = |simulate: Simulate| {
            let simulated = simulate(&self.plan, Settings::default(), Watch::default());
            self.verify_replay(&simulated).map(|()| (simulated, simulate))
        };
        attempt(simulate_with).or_else(|error| attempt(simulate_version1).map_err(|_| error))
    }

    /// Verifies that `simulated` repeats the stored simulated run.
    fn verify_replay(&self, simulated: &Simulated) -> Result<(), ReplayError> {
        let Some(report) = &self.report else { return Ok(()) };
        let Some(simulation) = &report.simulation else { return Ok(()) };
        let (stored, now) = (&simulation.run_hash, simulated.run_hash());
        if stored == now {
            return Ok(());
        }

        // Another build may compute the hash differently, so its run is compared by its contents.
        if report.commit != hearsay_engine::commit()
            && let (Some(Ok(case)), Some(replayed)) = (&simulated.case, &simulated.ran.simulation)
            // Earlier releases did not watch the replicas after the final reads, and had fewer timers.
            && replayed.virtual_ns >= simulation.virtual_ns
            && load_case(&self.path).map_err(input_error)?.history == case.history
        {
            return Ok(());
        }

        let path = self.path.display();
        Err(match report.commit == hearsay_engine::commit() {
            true => ReplayError::Simulation(format!(
                "{path} has run hash {stored}, but replaying its plan at the same commit ({}) gives \
                 {now}\n\
                 help: either one build had uncommitted changes, or the simulator is not deterministic; \
                 `hearsay run --sim --plan {path}/plan.yaml --twice` checks for the latter",
                report.commit
            )),
            false => input_error(format!(
                "{path} was recorded by commit {}, and this build (commit {}) simulates its plan differently\n\
                 help: build the recorded commit to trace that run, or trace {path}/plan.yaml with this \
                 build",
                report.commit,
                hearsay_engine::commit()
            )),
        })
    }
}

/// The operation of the simulation that corresponds to an operation of a real run.
struct Counterpart<'a> {
    /// The label of the operation in the real run.
    of: String,
    operation: &'a Operation,
}

/// Maps an operation of a real run to the simulation, where it has another index. Returns `None` if
/// `around` is not an operation.
fn counterpart_of<'a>(
    around: &Around,
    real: &Case,
    case: &'a Case,
    load: &Load,
) -> Result<Option<Counterpart<'a>>, ReplayError> {
    let Around::Operation(index) = around else {
        return Ok(None);
    };
    let original = real.history.operations.iter().find(|operation| operation.index.0 == *index);
    let original = original.ok_or_else(|| input_error(format!("the run has no operation {index}")))?;
    // The simulated client may have used another session.
    let client =
        |operation: &Operation| load.client_of(operation.process).map_or(operation.process.0 % load.slots(), u64::from);
    match counterpart_by(original, &case.history, client) {
        Some(operation) => Ok(Some(Counterpart { of: original.index.to_string(), operation })),
        None => Err(input_error(format!("{} of the real run did not occur in the simulation", original.index))),
    }
}
