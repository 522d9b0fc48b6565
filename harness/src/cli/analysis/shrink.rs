//! `hearsay shrink`: from a run that was not as expected to the few faults and operations that matter.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use clap::Args;
use hearsay_analysis::shrink::{
    Anomaly, Budget, Choice, Ended, PlanSize, Search, Shrunk, Simulator, Trial, choose, render,
};
use hearsay_batch::watch_signals;
use hearsay_engine::exit::Outcome;
use hearsay_engine::judge::shell_word;
use hearsay_engine::report::RunReport;
use hearsay_engine::store::{RunDirectory, load_json, write_json, write_whole};
use hearsay_node::cli::parse_time;
use hearsay_plan::Plan;
use hearsay_report::escape;
use hearsay_sim::simulate;
use indicatif::{ProgressBar, ProgressStyle};

use super::shrink_real;
use crate::cli::output::{announce_wrapped, failed, misused, print_error, print_json, print_summary, progress_target};
use crate::cli::paths;
use crate::cli::store::report::{refresh, write_reports};

/// What to shrink, and for how long.
#[derive(Clone, Debug, Args)]
pub(crate) struct ShrinkArgs {
    /// A stored run, such as `latest`, or a plan file
    #[arg(value_name = "RUN", value_parser = paths::named_or_planned)]
    run: PathBuf,
    /// Preserve a violation of this checker, even if the campaign expects it. The default is the
    /// first unexpected failure
    #[arg(long, value_name = "NAME")]
    checker: Option<String>,
    /// Preserve a violation of this kind, such as stale-read or lost-write
    #[arg(long, value_name = "KIND")]
    kind: Option<String>,
    /// Stop trying candidate plans after this time. The default is 60s in the simulator and 10m on
    /// real processes
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) budget: Option<Duration>,
    /// Accept only plans that reproduce the failure on real processes, starting from the
    /// simulator's smallest such plan. Subjects are always shrunk on real processes
    #[arg(long)]
    pub(crate) real: bool,
    /// With --real: the maximum number of runs per candidate plan. Raise it for intermittent
    /// failures
    #[arg(long, value_name = "K", default_value_t = 3, requires = "real", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(crate) repeats: u32,
    /// With --real: how many of those runs must reproduce the failure
    #[arg(long, value_name = "R", default_value_t = 1, requires = "real", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(crate) needed: u32,
    /// The number of plans to simulate in parallel, or of parallel runs of one plan on real
    /// processes. The default is one per CPU core
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// The number of simulator seeds to try until the plan reproduces the failure
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub(crate) seeds: u64,
    /// The directory for the shrunk plan. The default is `shrunk`, next to the original plan
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Print the result as one JSON object
    #[arg(long)]
    pub(crate) json: bool,
}

/// How long the simulator tries, when nobody says.
const SIMULATED_BUDGET: Duration = Duration::from_secs(60);

impl ShrinkArgs {
    /// Plans tried at once in the simulator.
    pub(crate) fn jobs(&self) -> usize {
        self.jobs.map_or_else(crate::cli::cores, usize::from)
    }

    /// Where the smaller plan goes.
    pub(crate) fn place(&self, subject: &Subject) -> PathBuf {
        self.out.clone().unwrap_or_else(|| subject.folder.join("shrunk"))
    }
}

/// What is to be shrunk.
pub(crate) struct Subject {
    pub(crate) name: String,
    /// Where its plan is.
    pub(crate) folder: PathBuf,
    pub(crate) plan: Plan,
    pub(crate) anomaly: Anomaly,
    /// It came from a run on real processes.
    pub(crate) real: bool,
}

/// Shrinks and prints.
pub(crate) fn run(args: &ShrinkArgs) -> ExitCode {
    let began = Instant::now();
    let simulator = Simulator::default();
    let subject = match load(args, &simulator) {
        Ok(subject) => subject,
        Err(error) => return misused(&error),
    };
    let Subject { name, anomaly, .. } = &subject;
    announce_wrapped(&format!(
        "hearsay shrink {name}, commit {}\nfailure to reproduce: {anomaly}\n",
        hearsay_engine::COMMIT
    ));
    // What can't be simulated is tried on real processes alone.
    if args.real || subject.plan.can_be_simulated().is_err() {
        return shrink_real::run(args, &subject, &simulator, began);
    }
    shrink_simulated(args, &subject, &simulator, began)
}

/// A smaller plan and how it was found.
pub(crate) struct Found {
    pub(crate) plan: Plan,
    pub(crate) ended: Ended,
    pub(crate) tried: u64,
    pub(crate) kept: u64,
    pub(crate) real_s: f64,
    /// `simulated` or `real`.
    pub(crate) world: &'static str,
    pub(crate) notes: Vec<String>,
}

fn shrink_simulated(args: &ShrinkArgs, subject: &Subject, simulator: &Simulator, began: Instant) -> ExitCode {
    // Before the first thread is there: what was found so far is kept when somebody has no more patience.
    let stop = Arc::new(AtomicBool::new(false));
    if let Err(error) = watch_signals(Arc::clone(&stop)) {
        return failed(&error);
    }
    let progress = Progress::new(&subject.plan);
    let on_kept = |plan: &Plan, tried: u64| progress.kept(plan, tried);
    let until = began.checked_add(args.budget.unwrap_or(SIMULATED_BUDGET));
    let budget = Budget { until, processor: None, trials_max: u64::MAX };
    let (jobs, anomaly) = (args.jobs(), &subject.anomaly);
    let search = Search::begin(simulator, anomaly, &subject.plan, (jobs, args.seeds), budget, &on_kept);
    let Some(mut search) = search else {
        progress.clear();
        return not_shown(args, subject);
    };
    search.end_on(stop);
    search.run();
    progress.clear();
    let (tried, kept) = (search.tried(), search.kept());
    let (plan, ended) = search.into_plan(anomaly);
    let real_s = began.elapsed().as_secs_f64();
    let (directory, report) = match keep(args, subject, simulator, &plan) {
        Ok(kept) => kept,
        Err(error) => return failed(&error),
    };
    let mut notes = Vec::new();
    if subject.real {
        notes
            .push("The original run used real processes. Its plan reproduced the failure in the simulator.".to_owned());
    }
    let found = Found { plan, ended, tried, kept, real_s, world: "simulated", notes };
    tell(args, subject, &directory, &report, found)
}

/// Writes and prints what was found, of which `report` is a run.
pub(crate) fn tell(
    args: &ShrinkArgs,
    subject: &Subject,
    directory: &RunDirectory,
    report: &RunReport,
    found: Found,
) -> ExitCode {
    let Found { plan, ended, tried, kept, real_s, world, notes } = found;
    let shrunk = Shrunk {
        run: subject.name.clone(),
        anomaly: subject.anomaly.clone(),
        world: world.to_owned(),
        before: PlanSize::of(&subject.plan),
        after: PlanSize::of(&plan),
        ended,
        tried,
        kept,
        real_s,
        seed_before: subject.plan.seed,
        seed: plan.seed,
        directory: directory.path().display().to_string(),
        replay: report.replay.clone(),
        replay_exit_code: report.exit_code,
        explanation: explanation(&subject.anomaly, report),
        notes,
    };
    if let Err(error) = write_result(directory, &shrunk, &plan) {
        return failed(&error);
    }
    // Both pages show what is left of the plan.
    refresh(directory.path());
    refresh(&subject.folder);
    if args.json {
        print_json(&shrunk);
    } else {
        print_summary(&render(&shrunk, &plan));
    }
    ExitCode::SUCCESS
}

/// The simulator does not show it.
fn not_shown(args: &ShrinkArgs, subject: &Subject) -> ExitCode {
    let Subject { name, anomaly, real, .. } = subject;
    let seeds = args.seeds;
    let told = if *real {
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
    print_error(&told);
    ExitCode::from(Outcome::Unknown.exit_code())
}

fn load(args: &ShrinkArgs, simulator: &Simulator) -> Result<Subject, String> {
    let name = args.run.display().to_string();
    let (folder, file) = if args.run.is_dir() {
        // `store/latest` points elsewhere tomorrow.
        let folder = args.run.canonicalize().map_err(|error| format!("cannot read {name}: {error}"))?;
        let shown = std::env::current_dir().ok().and_then(|here| folder.strip_prefix(here).ok().map(Path::to_owned));
        let folder = shown.filter(|shown| !shown.as_os_str().is_empty()).unwrap_or(folder);
        let plan = RunDirectory::open(&folder).plan();
        (folder, plan)
    } else {
        let parent = args.run.parent().filter(|parent| !parent.as_os_str().is_empty());
        (parent.unwrap_or(Path::new(".")).to_owned(), args.run.clone())
    };
    let plan = Plan::load(&file).map_err(|error| error.to_string())?;
    let choice = Choice { checker: args.checker.clone(), kind: args.kind.clone() };
    if let Some(checker) = args.checker.as_ref().filter(|checker| !plan.expect.contains_key(*checker)) {
        let known: Vec<&str> = plan.expect.keys().map(String::as_str).collect();
        return Err(format!("the plan of {name} has no checker `{checker}`\nhelp: choose one of {}", known.join(", ")));
    }
    let report: Option<RunReport> = if args.run.is_dir() {
        load_json(&RunDirectory::open(&folder).verdict()).map_err(|error| error.to_string())?
    } else {
        None
    };
    let real = report.as_ref().is_some_and(|report| report.simulation.is_none());
    let report = match report {
        Some(report) => report,
        None if plan.can_be_simulated().is_err() => {
            return Err(format!(
                "{name} cannot be simulated and has no recorded verdict\n\
                 help: run it with `hearsay run --plan`, and then shrink the stored run"
            ));
        }
        // Nobody has judged it yet.
        None => simulate(&plan, simulator.settings).report(&plan, String::new(), String::new()),
    };
    let anomaly = choose(&name, &report, &choice).map_err(|error| error.to_string())?;
    // What is written down must mean the same run tomorrow.
    let name = if args.run.is_dir() { folder.display().to_string() } else { name };
    Ok(Subject { name, folder, plan, anomaly, real })
}

/// Writes the smaller plan with a run of it, as every run is stored.
fn keep(
    args: &ShrinkArgs,
    subject: &Subject,
    simulator: &Simulator,
    plan: &Plan,
) -> Result<(RunDirectory, RunReport), String> {
    let path = args.place(subject);
    let directory = RunDirectory::open(&path);
    std::fs::create_dir_all(directory.logs()).map_err(|error| {
        format!("cannot create {}: {error}\nhelp: choose a writable directory with --out", path.display())
    })?;
    // It would be of what was shrunk here before.
    let _ = std::fs::remove_file(directory.drawing());
    plan.save(&directory.plan()).map_err(|error| error.to_string())?;
    let simulated = simulate(plan, simulator.settings);
    let replay = format!("hearsay run --sim --plan {}", shell_word(&directory.plan()));
    let mut report = simulated.report(plan, path.display().to_string(), replay);
    let written = simulated.write(&directory).and_then(|()| write_reports(&directory, plan, &mut report));
    written.map_err(|error| error.to_string())?;
    // What is handed out replays: read from its file it is the same run, and shows what every step showed.
    let read = Plan::load(&directory.plan()).map_err(|error| error.to_string())?;
    let again = simulate(&read, simulator.settings);
    assert!(read == *plan && again.run_hash() == simulated.run_hash(), "a saved plan must replay exactly");
    assert!(simulator.shows(&read, &subject.anomaly).is_some(), "the shrunk plan must reproduce the failure");
    Ok((directory, report))
}

fn write_result(directory: &RunDirectory, shrunk: &Shrunk, plan: &Plan) -> Result<(), String> {
    let path = |name: &str| directory.path().join(name);
    let title = format!(
        "hearsay shrink {}, commit {}\nfailure to reproduce: {}\n",
        shrunk.run,
        hearsay_engine::COMMIT,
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
    write_json(&path("shrink.json"), shrunk)
        .and_then(|()| write_whole(&path("shrink.txt"), escape::text(&(title + &render(shrunk, plan))).as_bytes()))
        .and_then(|()| write_whole(&path("replay.sh"), script.as_bytes()))
        .map_err(|error| error.to_string())
}

fn explanation(anomaly: &Anomaly, report: &RunReport) -> Vec<String> {
    match anomaly {
        Anomaly::Violation { checker, .. } => {
            let judged = report.verdicts.iter().find(|judged| judged.verdict.checker == *checker);
            judged.map_or(Vec::new(), |judged| judged.verdict.explanation.clone())
        }
        Anomaly::NodeDied { .. } | Anomaly::NotWhole => {
            report.problems.iter().map(|problem| problem.message.clone()).collect()
        }
    }
}

/// A live line on a terminal, on stderr.
pub(crate) struct Progress {
    bar: ProgressBar,
    began: Instant,
}

impl Progress {
    pub(crate) fn new(plan: &Plan) -> Progress {
        let bar = ProgressBar::with_draw_target(None, progress_target());
        bar.set_style(ProgressStyle::with_template("{spinner} {wide_msg}").expect("a constant template"));
        bar.enable_steady_tick(Duration::from_millis(200));
        let progress = Progress { bar, began: Instant::now() };
        progress.kept(plan, 0);
        progress
    }

    pub(crate) fn kept(&self, plan: &Plan, tried: u64) {
        let PlanSize { faults, operations, nodes, seconds, .. } = PlanSize::of(plan);
        let size = format!("{faults} faults, {operations} operations, {nodes} nodes, {seconds:.1} s");
        let passed = self.began.elapsed().as_secs_f64();
        self.bar.set_message(format!("{size}; tried {tried} plans in {passed:.0} s"));
    }

    pub(crate) fn clear(&self) {
        self.bar.finish_and_clear();
    }
}
