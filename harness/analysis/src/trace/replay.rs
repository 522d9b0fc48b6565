//! `hearsay trace`: carries out a plan again in the simulator and shows what happened around an operation.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_checkers::{Case, Operation};
use hearsay_node::cli::parse_time;

use crate::engine::judge::about;
use crate::engine::load::Load;
use crate::plan::Plan;
use crate::report::RunReport;
use crate::sim::{Settings, Simulated, Trace, Watch, simulate, simulate_with};
use crate::store::{RunDirectory, load_case, load_json, plain_or_packed, write_whole};
use crate::trace::{Around, counterpart, find_focus, render_svg, render_text, tell};

use super::{compare, directory, failed, misused, print};

/// What to show.
#[derive(Clone, Debug, Args)]
pub(super) struct TraceArgs {
    /// A stored run, such as `latest`, or a plan file
    #[arg(value_name = "RUN", required_unless_present = "compare", conflicts_with = "compare", value_parser = directory::named)]
    run: Option<PathBuf>,
    /// Find the first event in which two runs differ. Each can be a file from `hearsay run --sim
    /// --events`, a stored run or a plan
    #[arg(long, num_args = 2, value_names = ["A", "B"], conflicts_with_all = ["around", "window", "svg"])]
    compare: Vec<PathBuf>,
    /// The operation to show, by the index that verdicts print, or a key. The default is the
    /// operations of the first violation
    #[arg(long, value_name = "OP|KEY")]
    around: Option<String>,
    /// Also show all activity on the key for this long before and after, such as 50ms
    #[arg(long, value_name = "TIME", value_parser = parse_nanoseconds)]
    window: Option<u64>,
    /// The center of the window, measured from the start of the run, such as 12.3s
    #[arg(long, value_name = "TIME", value_parser = parse_nanoseconds, requires = "window")]
    at: Option<u64>,
    /// Also write the trace to this file as a sequence diagram
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// The maximum number of rows to print
    #[arg(long, value_name = "N", default_value_t = 400)]
    rows: usize,
}

fn parse_nanoseconds(text: &str) -> Result<u64, String> {
    parse_time(text).map(|time| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

/// Shows it. Exit codes: 0 shown, 64 there is no such thing, 70 the simulator does not repeat the run.
pub(super) fn run(args: &TraceArgs) -> ExitCode {
    let done = match args.compare.as_slice() {
        [first, second] => return compare::run(first, second),
        _ => trace(args),
    };
    match done {
        Ok(text) => {
            print(&text);
            ExitCode::SUCCESS
        }
        Err(Stopped::Misused(error)) => misused(&error),
        Err(Stopped::Failed(error)) => failed(&error),
    }
}

/// Draws what happened around the first violation of a stored run.
pub(super) fn draw(run: &Path, picture: &Path) -> Result<(), String> {
    let (run, svg) = (Some(run.to_owned()), Some(picture.to_owned()));
    let args = TraceArgs { run, compare: Vec::new(), around: None, window: None, at: None, svg, rows: 0 };
    match trace(&args) {
        Ok(_) => Ok(()),
        Err(Stopped::Misused(error) | Stopped::Failed(error)) => Err(error),
    }
}

/// Why nothing is shown.
enum Stopped {
    Misused(String),
    Failed(String),
}

fn wrong(error: impl ToString) -> Stopped {
    Stopped::Misused(error.to_string())
}

fn trace(args: &TraceArgs) -> Result<String, Stopped> {
    let run = args.run.as_deref().expect("clap requires a run");
    let recorded = Recorded::load(run)?;
    let plan = &recorded.plan;
    plan.can_be_simulated().map_err(|reason| {
        wrong(format!(
            "{reason}, so there are no messages to trace\nhelp: read the run's report.html and the node logs instead"
        ))
    })?;
    let simulated = simulate(plan, Settings::default());
    recorded.check(&simulated)?;
    let report = simulated.report(plan, String::new(), String::new());
    let case = match &simulated.case {
        Some(Ok(case)) => case,
        Some(Err(error)) => return Err(Stopped::Failed(error.clone())),
        None => {
            let problems: Vec<&str> = report.problems.iter().map(|problem| problem.message.as_str()).collect();
            return Err(Stopped::Failed(format!("the simulation did not start: {}", problems.join("; "))));
        }
    };
    let mut lines = vec![
        format!("hearsay trace {}, seed {}, simulated, commit {}", plan.campaign, plan.seed, crate::COMMIT),
        about(plan),
    ];
    let mut around = args.around.as_deref().map_or(Around::FirstViolation, Around::parse);
    if let Some(real) = &recorded.real {
        lines.push(
            "runs on real processes do not record messages, so this trace shows a simulation of the same plan".into(),
        );
        let slots = Load::of(plan).slots();
        if let Some(found) = counterpart_of(&around, real, &report, case, slots)? {
            let Counterpart { of, operation } = found;
            lines.push(format!("{of} of the real run corresponds to {} in the simulation", operation.index));
            around = Around::Operation(operation.index.0);
        }
    }
    let timeout = u64::try_from(Load::of(plan).timeout().as_nanos()).unwrap_or(u64::MAX);
    let focus = find_focus(&around, (args.at, args.window), case, &report, timeout).map_err(wrong)?;
    let watch = Watch { tape: Some(Trace::of(focus.keys.iter().cloned())), ..Watch::default() };
    let traced = simulate_with(plan, Settings::default(), watch);
    if traced.run_hash() != simulated.run_hash() {
        return Err(Stopped::Failed(format!(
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
    let mut text = render_text(&chart, args.rows);
    if let Some(path) = &args.svg {
        write_whole(path, render_svg(&chart).as_bytes()).map_err(wrong)?;
        text.push_str(&format!("\ndiagram: {}\n", path.display()));
    }
    Ok(text)
}

/// What is known of the run to be shown.
struct Recorded {
    plan: Plan,
    path: PathBuf,
    /// Of a stored run.
    report: Option<RunReport>,
    /// Of a run on real processes, when there is a history.
    real: Option<Case>,
}

impl Recorded {
    fn load(path: &Path) -> Result<Recorded, Stopped> {
        let directory = RunDirectory::open(path);
        let file = if path.is_dir() { directory.plan() } else { path.to_owned() };
        let plan = Plan::load(&file).map_err(wrong)?;
        let report: Option<RunReport> = match path.is_dir() {
            true => load_json(&directory.verdict()).map_err(wrong)?,
            false => None,
        };
        let simulated = report.as_ref().is_some_and(|report| report.simulation.is_some());
        let real = match path.is_dir() && !simulated && plain_or_packed(&directory.history()).exists() {
            true => Some(load_case(path).map_err(wrong)?),
            false => None,
        };
        Ok(Recorded { plan, path: path.to_owned(), report, real })
    }

    /// A stored simulated run must be the one that the simulator makes now.
    fn check(&self, simulated: &Simulated) -> Result<(), Stopped> {
        let Some(report) = &self.report else { return Ok(()) };
        let Some(simulation) = &report.simulation else { return Ok(()) };
        let (stored, now) = (&simulation.run_hash, simulated.run_hash());
        if stored == now {
            return Ok(());
        }
        let path = self.path.display();
        Err(match report.commit == crate::COMMIT {
            true => Stopped::Failed(format!(
                "{path} has run hash {stored}, but replaying its plan at the same commit ({}) gives \
                 {now}\n\
                 help: either one build had uncommitted changes, or the simulator is not deterministic; \
                 `hearsay run --sim --plan {path}/plan.yaml --twice` checks for the latter",
                report.commit
            )),
            false => wrong(format!(
                "{path} was recorded by commit {} with run hash {stored}, but this build (commit {}) \
                 gives run hash {now}\n\
                 help: build the recorded commit to trace that run, or trace {path}/plan.yaml with this \
                 build",
                report.commit,
                crate::COMMIT
            )),
        })
    }
}

/// An operation of the simulated run that stands for one of a real run.
struct Counterpart<'a> {
    of: String,
    operation: &'a Operation,
}

/// Operations of a real run have other indices in the simulated one. `None`: nothing has to be translated.
fn counterpart_of<'a>(
    around: &Around,
    real: &Case,
    report: &RunReport,
    case: &'a Case,
    slots: u64,
) -> Result<Option<Counterpart<'a>>, Stopped> {
    let Around::Operation(index) = around else {
        let _ = report;
        return Ok(None);
    };
    let known = real.history.operations.iter().find(|operation| operation.index.0 == *index);
    let known = known.ok_or_else(|| wrong(format!("the run has no operation {index}")))?;
    match counterpart(known, &case.history, slots) {
        Some(operation) => Ok(Some(Counterpart { of: known.index.to_string(), operation })),
        None => Err(wrong(format!("{} of the real run did not occur in the simulation", known.index))),
    }
}
