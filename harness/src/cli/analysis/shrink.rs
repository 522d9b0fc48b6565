//! `hearsay shrink`: reduces a failed run to the few faults and operations that cause the failure.
//! The anomaly is the failure that every smaller plan must still reproduce.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use clap::Args;
use hearsay_analysis::shrink::{
    Anomaly, Budget, Choice, Ended, PlanSize, ScenarioResult, Search, Shrunk, Simulator, Trial, as_executed, choose,
    render_with,
};
use hearsay_batch::watch_signals;
use hearsay_engine::facts::Facts;
use hearsay_engine::store::{RunDirectory, load_json, write_atomically, write_json};
use hearsay_engine::{RunReport, shell_word};
use hearsay_machine::Jobs;
use hearsay_plan::Plan;
use hearsay_report::{counted, escape};
use hearsay_runs::protect_run_around;
use hearsay_sim::simulate;
use hearsay_support::durations::parse_time;
use hearsay_workloads::RESTARTS;
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;

use super::shrink_output::Output;
use super::{shrink_real, shrink_scenario};
use crate::cli::output::{
    Verbosity, announce_wrapped, failed, print_json, print_stderr, print_summary, progress_target, report_unknown,
    report_usage_error, verbosity,
};
use crate::cli::paths;
use crate::cli::run::heartbeat::Heartbeat;
use crate::cli::store::report::{refresh, write_reports};

/// The arguments of `hearsay shrink`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ShrinkArgs {
    /// A stored run, such as `latest`, or a plan file
    #[arg(value_name = "RUN", value_parser = paths::resolve_run_or_its_plan)]
    run: PathBuf,
    /// Preserve a violation of this model, even if the campaign expects it. The default is the
    /// first unexpected failure
    #[arg(long = "model", visible_alias = "checker", value_name = "NAME")]
    checker: Option<String>,
    /// Preserve a violation of this kind, such as stale-read or lost-write
    #[arg(long, value_name = "KIND")]
    pub(crate) kind: Option<String>,
    /// The time for the search and for the final runs. The default is 60s in the simulator and 10m on
    /// real processes
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) budget: Option<Duration>,
    /// Accept only plans that reproduce the failure on real processes, starting from the
    /// simulator's smallest such plan. Subjects are always shrunk on real processes
    #[arg(long)]
    pub(crate) real: bool,
    /// On real processes: the maximum number of runs per candidate plan. The default is 3. Raise it
    /// for intermittent failures
    #[arg(long, value_name = "K", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    repeats: Option<u32>,
    /// On real processes: how many of those runs must reproduce the failure. The default is 1
    #[arg(long, value_name = "R", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    needed: Option<u32>,
    /// The number of plans to run in parallel. `auto` is one per CPU core in the simulator, and on real
    /// processes as many as their CPU time and memory allow
    #[arg(long, value_name = "J", default_value = "auto")]
    pub(crate) jobs: Jobs,
    /// The number of simulator seeds to try until the plan reproduces the failure
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub(crate) seeds: u64,
    /// Write only the files to commit, to this directory. By default, the result and its runs are
    /// stored in `shrunk`, next to the original plan.
    /// Only the unchanged files of an earlier result are replaced
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Print the result as one JSON object
    #[arg(long)]
    pub(crate) json: bool,
}

/// The time before the first line of progress, and between two lines. The simulator accepts many plans each second.
const SIMULATED_PAUSE: Duration = Duration::from_secs(10);
/// The default time budget in the simulator.
const SIMULATED_BUDGET: Duration = Duration::from_secs(60);

impl ShrinkArgs {
    /// Returns the maximum number of real runs per plan.
    pub(crate) fn repeats(&self) -> u32 {
        self.repeats.unwrap_or(3)
    }

    /// Returns the number of real runs that must reproduce the anomaly.
    pub(crate) fn needed(&self) -> u32 {
        self.needed.unwrap_or(1)
    }

    /// Returns the two numbers above if the user has chosen one of them.
    pub(crate) fn own_counts(&self) -> Option<(u32, u32)> {
        self.repeats.or(self.needed).map(|_| (self.repeats(), self.needed()))
    }
}

/// The plan and the anomaly to shrink.
#[derive(Clone)]
pub(crate) struct ShrinkTarget {
    pub(crate) name: String,
    /// The directory that contains the plan.
    pub(crate) plan_dir: PathBuf,
    pub(crate) plan_file: PathBuf,
    pub(crate) plan: Plan,
    pub(crate) anomaly: Anomaly,
    /// Whether the anomaly was found on real processes.
    pub(crate) real: bool,
}

/// Runs `hearsay shrink`.
pub(crate) fn run(args: &ShrinkArgs) -> ExitCode {
    let began = Instant::now();
    let _original = match protect_run_around(&args.run) {
        Ok(lock) => lock,
        Err(error) => return report_usage_error(&error),
    };
    let simulator = Simulator::default();
    let target = match load_target(args, &simulator) {
        Ok(target) => target,
        Err(error) => return report_usage_error(&error),
    };
    let ShrinkTarget { name, anomaly, .. } = &target;

    // A plan that cannot be simulated is shrunk only on real processes.
    let is_real = args.real || target.plan.can_be_simulated().is_err();
    if !is_real && (args.repeats.is_some() || args.needed.is_some()) {
        return report_usage_error(&format!(
            "--repeats and --needed have no effect, because {name} is shrunk in the simulator\nhelp: add --real"
        ));
    }

    let directory = args.out.clone().unwrap_or_else(|| target.plan_dir.join("shrunk"));
    let output = match Output::reserve(&directory, &target.plan, &target.plan_file, args.out.is_none()) {
        Ok(output) => output,
        Err(error) => return report_usage_error(&error),
    };

    announce_wrapped(&format!(
        "hearsay shrink {name}, commit {}\nfailure to reproduce: {anomaly}\n",
        hearsay_engine::commit()
    ));
    if is_real {
        return shrink_real::run(args, &target, output, &simulator, began);
    }
    shrink_simulated(args, &target, output, &simulator, began)
}

/// A smaller plan and how it was found.
pub(crate) struct Found {
    pub(crate) plan: Plan,
    pub(crate) ended: Ended,
    pub(crate) tried: u64,
    /// The number of plans that were accepted because they reproduced the anomaly.
    pub(crate) kept: u64,
    pub(crate) real_s: f64,
    /// `simulated` or `real`.
    pub(crate) world: &'static str,
    pub(crate) notes: Vec<String>,
    pub(crate) scenario: Option<ScenarioResult>,
}

/// The result, as `--json` prints it.
#[derive(Serialize)]
struct ShrinkResult {
    #[serde(flatten)]
    shrunk: Shrunk,
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<ScenarioResult>,
}

/// Shrinks the plan in the simulator, and saves and prints the result.
fn shrink_simulated(
    args: &ShrinkArgs,
    target: &ShrinkTarget,
    output: Output,
    simulator: &Simulator,
    began: Instant,
) -> ExitCode {
    // Install the handler before any thread starts, so that an interruption keeps the best plan so
    // far.
    let stop = Arc::new(AtomicBool::new(false));
    if let Err(error) = watch_signals(Arc::clone(&stop)) {
        return failed(&error);
    }

    let progress = Progress::new(&target.plan, SIMULATED_PAUSE);
    let on_accepted = |plan: &Plan, tried: u64| progress.kept(plan, tried);
    let until = began.checked_add(args.budget.unwrap_or(SIMULATED_BUDGET));
    let budget = Budget { until, processor: None, trials_max: u64::MAX };
    let jobs = args.jobs.simulations();
    let anomaly = &target.anomaly;
    let search = Search::begin(simulator, anomaly, &target.plan, jobs, args.seeds, budget, &on_accepted);
    let Some(mut search) = search else {
        progress.clear();
        return report_not_reproduced(args, target);
    };

    search.end_on(stop);
    search.run();
    progress.clear();

    let tried = search.tried();
    let kept = search.kept();
    let (plan, ended) = search.into_plan(anomaly);
    let store = |directory: &RunDirectory| store_shrunk_run(directory, target, simulator, &plan, output.keeps_runs);
    let report = match output.clear().and_then(|()| output.write(store)) {
        Ok(report) => report,
        Err(error) => return failed(&error),
    };

    let mut notes = Vec::new();
    if target.real {
        notes
            .push("The original run used real processes. Its plan reproduced the failure in the simulator.".to_owned());
    }
    let scenario = match ended {
        Ended::Interrupted => Err("the search was interrupted".to_owned()),
        _ => shrink_scenario::write_simulated(&output, [&plan, &target.plan], anomaly, simulator, until),
    };
    let scenario = scenario.inspect_err(|reason| notes.push(shrink_scenario::missing(reason))).ok();

    let real_s = began.elapsed().as_secs_f64();
    let found = Found { plan, ended, tried, kept, real_s, world: "simulated", notes, scenario };
    report_result(args, target, output, &report, found)
}

/// Saves and prints the result. `report` is the report of a run of the shrunk plan.
pub(crate) fn report_result(
    args: &ShrinkArgs,
    target: &ShrinkTarget,
    output: Output,
    report: &RunReport,
    found: Found,
) -> ExitCode {
    let directory = output.path().to_owned();
    let Found { plan, ended, tried, kept, real_s, world, notes, scenario } = found;
    let replay = match output.keeps_runs || report.simulation.is_some() {
        true => report.replay.clone(),
        false => format!("hearsay run --plan {}", shell_word(&RunDirectory::open(&directory).plan())),
    };
    let shrunk = Shrunk {
        run: target.name.clone(),
        anomaly: target.anomaly.clone(),
        world: world.to_owned(),
        before: PlanSize::from_plan(&target.plan),
        after: PlanSize::from_plan(&plan),
        ended,
        tried,
        kept,
        real_s,
        seed_before: target.plan.seed,
        seed: plan.seed,
        directory: directory.display().to_string(),
        replay,
        replay_exit_code: report.exit_code,
        explanation: explanation(&target.anomaly, report),
        notes,
    };

    let text = render_with(&shrunk, &plan, scenario.as_ref());
    let result = ShrinkResult { shrunk, scenario };
    if let Err(error) = output.write(|directory| write_result(directory, &result, &text)) {
        return failed(&error);
    }
    drop(output);

    // The pages of both runs show the shrunk plan.
    if args.out.is_none() {
        refresh(&directory);
    }
    refresh(&target.plan_dir);

    if args.json {
        print_json(&result);
    } else {
        print_summary(&text);
    }
    ExitCode::SUCCESS
}

/// Reports that the simulator did not reproduce the anomaly.
fn report_not_reproduced(args: &ShrinkArgs, target: &ShrinkTarget) -> ExitCode {
    let ShrinkTarget { name, anomaly, real, .. } = target;
    let seeds = args.seeds;
    let message = if *real {
        format!(
            "the plan of {name} did not reproduce `{anomaly}` in the simulator with any of {seeds} \
             seeds\n\
             help: raise --seeds, or shrink on real processes with --real"
        )
    } else {
        format!(
            "the plan of {name} did not reproduce `{anomaly}` with any of {seeds} simulator seeds\n\
             help: use the version of Hearsay that found the failure, or raise --seeds"
        )
    };
    report_unknown(&message)
}

/// Loads the plan and selects the anomaly. A plan without a stored verdict is simulated first.
fn load_target(args: &ShrinkArgs, simulator: &Simulator) -> Result<ShrinkTarget, String> {
    let name = args.run.display().to_string();
    let (plan_dir, file) = if args.run.is_dir() {
        // Resolve `store/latest`, because the link changes with every run.
        let plan_dir = args.run.canonicalize().map_err(|error| format!("cannot read {name}: {error}"))?;
        let relative =
            std::env::current_dir().ok().and_then(|here| plan_dir.strip_prefix(here).ok().map(Path::to_owned));
        let plan_dir = relative.filter(|relative| !relative.as_os_str().is_empty()).unwrap_or(plan_dir);
        let plan = RunDirectory::open(&plan_dir).plan();
        (plan_dir, plan)
    } else {
        let parent = args.run.parent().filter(|parent| !parent.as_os_str().is_empty());
        (parent.unwrap_or(Path::new(".")).to_owned(), args.run.clone())
    };
    let plan = Plan::load(&file).map_err(|error| error.to_string())?;

    let choice = Choice { checker: args.checker.clone(), kind: args.kind.clone() };
    if let Some(checker) = args.checker.as_ref().filter(|checker| !plan.expect.contains_key(*checker)) {
        let known: Vec<&str> = plan.expect.keys().map(String::as_str).collect();
        return Err(format!("the plan of {name} has no model `{checker}`\nhelp: choose one of {}", known.join(", ")));
    }

    let report: Option<RunReport> = if args.run.is_dir() {
        load_json(&RunDirectory::open(&plan_dir).verdict()).map_err(|error| error.to_string())?
    } else {
        None
    };
    let real = report.as_ref().is_some_and(|report| report.simulation.is_none());
    let (facts, report) = match report {
        Some(report) => {
            (Facts::load(&RunDirectory::open(&plan_dir), &report).map_err(|error| error.to_string())?, report)
        }
        None if plan.can_be_simulated().is_err() => {
            return Err(format!(
                "{name} cannot be simulated and has no recorded verdict\n\
                 help: run it with `hearsay run --plan`, and then shrink the stored run"
            ));
        }
        // The plan has no verdict yet.
        None => {
            let simulated = simulate(&plan, simulator.settings);
            (simulated.records().facts.unwrap_or_default(), simulated.build_report(&plan, String::new(), String::new()))
        }
    };

    let anomaly = choose(&name, &report, &facts, &choice).map_err(|error| error.to_string())?;
    let reproduces = |executed: &Plan| real || simulator.shows(executed, &anomaly).is_some();
    let plan = as_executed(&plan, &report).filter(reproduces).unwrap_or(plan);
    // The saved name must keep referring to the same run.
    let name = if args.run.is_dir() { plan_dir.display().to_string() } else { name };
    Ok(ShrinkTarget { name, plan_dir, plan_file: file, plan, anomaly, real })
}

/// Saves the shrunk plan and stores a run of it.
fn store_shrunk_run(
    directory: &RunDirectory,
    target: &ShrinkTarget,
    simulator: &Simulator,
    plan: &Plan,
    keeps_run: bool,
) -> Result<RunReport, String> {
    let path = directory.path();
    plan.save(&directory.plan()).map_err(|error| error.to_string())?;
    let simulated = simulate(plan, simulator.settings);
    let replay = format!("hearsay run --sim --plan {}", shell_word(&directory.plan()));
    let mut report = simulated.build_report(plan, path.display().to_string(), replay);
    if keeps_run {
        std::fs::create_dir_all(directory.logs()).map_err(|error| {
            format!("cannot create {}: {error}\nhelp: choose a writable directory with --out", path.display())
        })?;
        let written = simulated.write(directory).and_then(|()| write_reports(directory, plan, &mut report));
        written.map_err(|error| error.to_string())?;
    }
    // Verify that the saved plan replays exactly and still reproduces the anomaly.
    let read = Plan::load(&directory.plan()).map_err(|error| error.to_string())?;
    let replayed = simulate(&read, simulator.settings);
    assert!(read == *plan && replayed.run_hash() == simulated.run_hash(), "a saved plan must replay exactly");
    assert!(simulator.shows(&read, &target.anomaly).is_some(), "the shrunk plan must reproduce the failure");
    Ok(report)
}

/// Writes `shrink.json`, `shrink.txt` and `replay.sh` to the directory of the shrunk plan.
fn write_result(directory: &RunDirectory, result: &ShrinkResult, text: &str) -> Result<(), String> {
    let shrunk = &result.shrunk;
    let path = |name: &str| directory.path().join(name);
    let title = format!(
        "hearsay shrink {}, commit {}\nfailure to reproduce: {}\n",
        shrunk.run,
        hearsay_engine::commit(),
        shrunk.anomaly
    );
    let sim = if shrunk.world == "simulated" { " --sim" } else { "" };
    let script = format!(
        "#!/bin/sh\n# Replays the shrunk plan of {} to reproduce `{}`; exit code {}.\nexec \"${{HEARSAY:-hearsay}}\" run{sim} --plan \
         \"$(dirname \"$0\")/plan.yaml\" \"$@\"\n",
        shrunk.run.replace('\n', " "),
        shrunk.anomaly,
        shrunk.replay_exit_code
    );
    write_json(&path("shrink.json"), result)
        .and_then(|()| write_atomically(&path("shrink.txt"), escape::text(&(title + text)).as_bytes()))
        .and_then(|()| write_atomically(&path("replay.sh"), script.as_bytes()))
        .map_err(|error| error.to_string())
}

/// Returns the checker's explanation of a violation, or the run's problems for other anomalies.
fn explanation(anomaly: &Anomaly, report: &RunReport) -> Vec<String> {
    match anomaly {
        Anomaly::Violation { checker, .. } => {
            let judged = report.verdicts.iter().find(|judged| judged.verdict.checker == *checker);
            judged.map_or(Vec::new(), |judged| judged.verdict.explanation.clone())
        }
        Anomaly::NodeDied { .. } | Anomaly::NotWhole => {
            let verdicts = report.verdicts.iter().map(|judged| &judged.verdict);
            let exits =
                verdicts.filter(|it| it.checker == RESTARTS && it.violations > 0).flat_map(|it| &it.explanation);
            exits.chain(report.problems.iter().map(|problem| &problem.message)).cloned().collect()
        }
    }
}

/// Shows the progress on standard error: a live line on a terminal, and otherwise a line for each change.
pub(crate) struct Progress {
    bar: ProgressBar,
    heartbeat: Heartbeat,
    began: Instant,
    /// The shortest time between two lines, and the time of the latest.
    pause: Duration,
    printed: Mutex<Instant>,
}

impl Progress {
    pub(crate) fn new(plan: &Plan, pause: Duration) -> Progress {
        let bar = ProgressBar::with_draw_target(None, progress_target());
        bar.set_style(ProgressStyle::with_template("{spinner} {wide_msg}").expect("the template is valid"));
        bar.enable_steady_tick(Duration::from_millis(200));
        bar.set_message(describe_size(plan));
        let began = Instant::now();
        Progress { bar, heartbeat: Heartbeat::new("the search"), began, pause, printed: began.into() }
    }

    /// Shows the size of the plan that was just accepted.
    pub(crate) fn kept(&self, plan: &Plan, tried: u64) {
        self.show(format!("{} still fail; tried {}", describe_size(plan), counted(tried, "plan")));
    }

    /// Shows the state of the search.
    pub(crate) fn show(&self, text: String) {
        let line = format!("after {:.0} s: {text}", self.began.elapsed().as_secs_f64());
        let mut printed = self.printed.lock().expect("the lock is not poisoned");
        if !std::io::stderr().is_terminal() && verbosity() != Verbosity::Quiet && printed.elapsed() >= self.pause {
            print_stderr(&line);
            *printed = Instant::now();
        }
        self.bar.set_message(line);
        self.heartbeat.set(text);
    }

    pub(crate) fn clear(&self) {
        self.bar.finish_and_clear();
    }
}

fn describe_size(plan: &Plan) -> String {
    let PlanSize { faults, operations, nodes, seconds, .. } = PlanSize::from_plan(plan);
    let faults = counted(faults as u64, "fault");
    match plan.is_scenario() {
        true => format!("{} with {faults}", counted(plan.steps.len() as u64, "step")),
        false => format!("{faults} and {} on {nodes} nodes in {seconds:.1} s", counted(operations as u64, "operation")),
    }
}
