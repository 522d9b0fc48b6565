//! `hearsay run --sim`: one simulated run, or many in parallel with one summary. It needs no
//! sandbox and no privileges.

use std::convert::Infallible;
use std::path::Path;
use std::process::ExitCode;
use std::thread;

use hearsay_analysis::trace::{EventsHeader, record_events, run_both};
use hearsay_batch::seeds::simulated::{Progress, Workers};
use hearsay_batch::{BatchError, block_signals, record_store_failure};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::report::marks::never_hit;
use hearsay_engine::store::RunDirectory;
use hearsay_engine::{RunReport, about, shell_word};
use hearsay_plan::Plan;
use hearsay_plan::campaign::Campaign;
use hearsay_report::simulated_header;
use hearsay_runs::make_directory;
use hearsay_sim::{Settings, Simulated, simulate};
use serde::Serialize;

use super::args::RunArgs;
use super::heartbeat::Heartbeat;
use crate::cli::output::{
    Verbosity, announce, announce_wrapped, exit_after, failed, print_error, print_json, print_summary, progress_bar,
    report_usage_error, verbosity,
};
use crate::cli::store::report::write_reports;

/// Runs the plan, or with `--seeds` its campaign with the seeds that follow.
pub(crate) fn run(args: &RunArgs, plan: &Plan) -> ExitCode {
    match (args.runs_max(), &args.campaign) {
        (Some(_), Some(name)) => match args.load(name) {
            Ok(campaign) => run_many(args, name, &campaign, plan.seed),
            Err(error) => report_usage_error(&error),
        },
        _ => run_one(args, plan),
    }
}

/// Simulates one plan, and stores and prints its report.
fn run_one(args: &RunArgs, plan: &Plan) -> ExitCode {
    announce_wrapped(&format!(
        "{}\n{}\n",
        simulated_header(&plan.campaign, plan.seed, hearsay_engine::commit()),
        args.with_settings(about(plan))
    ));
    let directory = match create_run_directory(&args.store, plan) {
        Ok(directory) => directory,
        Err(error) => return failed(&error),
    };
    if let Err(error) = exit_on_signal(args, plan) {
        return failed(&error);
    }
    // Start this thread after the signals are blocked, so that it inherits the mask.
    let _heartbeat = args.single_run_heartbeat(&plan.campaign);
    let mut simulated = match simulate_with_options(args, plan, &directory) {
        Ok(simulated) => simulated,
        Err(error) => return failed(&error),
    };
    if args.require_marks {
        require_marks(&mut simulated.ran);
    }
    let mut report = simulated.build_report(plan, String::new(), String::new());
    if let Err(error) = write_run(args, plan, &directory, &simulated, &mut report) {
        print_error(&error);
        record_store_failure(&mut report, error);
    }
    super::finish_run(args, &report)
}

/// Exits the process at the first signal. A simulation needs no cleanup, and a partial one is not
/// worth checking, because its plan replays exactly.
fn exit_on_signal(args: &RunArgs, plan: &Plan) -> Result<(), BatchError> {
    #[derive(Serialize)]
    struct Interrupted {
        campaign: String,
        seed: u64,
        outcome: Outcome,
        exit_code: u8,
        interrupted: bool,
    }

    let signals = block_signals()?;
    let outcome = Outcome::Unknown;
    let exit_code = outcome.exit_code();
    let campaign = plan.campaign.clone();
    let seed = plan.seed;
    let json = args.json;

    thread::spawn(move || {
        if hearsay_machine::signals::wait(&signals).is_err() {
            return;
        }
        if json {
            print_json(&Interrupted { campaign, seed, outcome, exit_code, interrupted: true });
        } else {
            print_summary(&format!(
                "The run was interrupted. Only its plan is stored; replaying the plan gives the same \
                 run.\n\nverdict: {} (exit code {exit_code})\n",
                outcome.words()
            ));
        }
        hearsay_machine::signals::propagate_ctrl_c();
        std::process::exit(i32::from(exit_code));
    });
    Ok(())
}

/// Simulates the plan once, twice in parallel with `--twice`, or while recording events with
/// `--events`.
fn simulate_with_options(args: &RunArgs, plan: &Plan, directory: &RunDirectory) -> Result<Simulated, String> {
    let settings = Settings::default();
    if args.twice {
        let ([first, second], difference) = run_both((plan, settings), (plan, settings));
        return match difference {
            None if first.run_hash() == second.run_hash() => {
                announce("simulated twice: both runs are identical\n");
                Ok(first)
            }
            None => Err("the two runs have different hashes, although all their events are equal".to_owned()),
            Some(difference) => {
                let description = difference.render(["the first run", "the second run"]);
                Err(format!("the simulator is not deterministic: two runs of the same plan differ: {description}"))
            }
        };
    }
    let Some(path) = &args.events else { return Ok(simulate(plan, settings)) };
    let file = directory.plan();
    let file = file.canonicalize().map_err(|error| format!("{}: {error}", file.display()))?;
    let header = EventsHeader::new(&plan.campaign, plan.seed, file);
    record_events(plan, settings, path, &header).map_err(|error| error.to_string())
}

/// Makes the outcome `unknown` if the run missed a coverage probe.
fn require_marks(outcome: &mut hearsay_engine::RunOutcome) {
    let missed_probes = never_hit(&outcome.marks).len();
    if missed_probes > 0 {
        let message = format!("{missed_probes} coverage probes were never hit; --verbose lists them");
        outcome.problem(ProblemKind::MarksNotHit, message);
    }
}

/// Stores a run and records its directory in the report.
pub(super) fn store_run(
    args: &RunArgs,
    plan: &Plan,
    simulated: &Simulated,
    report: &mut RunReport,
) -> Result<(), String> {
    write_run(args, plan, &create_run_directory(&args.store, plan)?, simulated, report)
}

fn create_run_directory(store: &Path, plan: &Plan) -> Result<RunDirectory, String> {
    let directory = make_directory(store, plan).map_err(|error| error.to_string())?;
    plan.save(&directory.plan()).map_err(|error| error.to_string())?;
    Ok(directory)
}

/// Writes a run's files and reports, and sets the report's directory and replay command.
fn write_run(
    args: &RunArgs,
    plan: &Plan,
    directory: &RunDirectory,
    simulated: &Simulated,
    report: &mut RunReport,
) -> Result<(), String> {
    report.about = args.with_settings(std::mem::take(&mut report.about));
    report.directory = directory.path().display().to_string();
    report.replay = format!("hearsay run --sim --plan {}{}", shell_word(&directory.plan()), args.replay_options());
    let written = simulated
        .write(directory)
        .and_then(|()| directory.remove_data())
        .and_then(|()| write_reports(directory, plan, report));
    written.map_err(|error| error.to_string())
}

/// Simulates the seeds from `first` on in parallel, and prints one summary.
fn run_many(args: &RunArgs, name: &str, campaign: &Campaign, first: u64) -> ExitCode {
    let seed_loop = args.seed_loop(name, first);
    let count = seed_loop.seeds.count();
    let jobs = args.parallel_runs(count);
    let mut workers = match Workers::new(jobs) {
        Ok(workers) => workers,
        Err(error) => return failed(&error),
    };
    workers.store_all = args.store_all;
    workers.require_coverage = args.require_marks;
    workers.planted = args.planted();
    let commit = hearsay_engine::commit();
    let seed_text = args.describe_seeds(first);
    let settings = args.set_options();
    announce_wrapped(&format!(
        "hearsay run {name}{settings}, simulated, {seed_text}, {jobs} in parallel, commit {commit}\n"
    ));
    let bar = progress_bar(args.seeds.map(|_| count));
    let heartbeat = Heartbeat::new(name);
    let mut recorder = args.recorder();
    let on_run = |progress: &Progress| {
        if let Some(line) = progress.failure.as_ref()
            && !args.json
        {
            bar.suspend(|| announce_wrapped(line));
        }
        let rate = progress.runs as f64 / progress.elapsed.as_secs_f64().max(1e-3);
        let left = args.time.map_or(String::new(), |time| {
            format!(", {:.0} s left", time.saturating_sub(progress.elapsed).as_secs_f64())
        });
        let message = format!("{} not as expected, {rate:.1} runs/s{left}", progress.unexpected);
        heartbeat.set(format!("{} runs, {message}", progress.runs));
        bar.set_message(message);
        bar.inc(1);
    };
    // A seed replays exactly, so its result is worth having even if the store is full.
    let first_error = std::sync::Once::new();
    let store = |plan: &Plan, simulated: &Simulated, report: &mut RunReport| {
        if let Err(error) = store_run(args, plan, simulated, report) {
            first_error.call_once(|| bar.suspend(|| print_error(&error)));
            record_store_failure(report, error);
        }
        Ok::<(), Infallible>(())
    };
    let Ok(summary) = workers.simulate(&seed_loop, &mut recorder, |seed| args.plan_of(campaign, seed), store, on_run);
    bar.finish_and_clear();

    if args.json {
        print_json(&summary);
    } else {
        print_summary(&summary.text(&seed_loop, verbosity() == Verbosity::Verbose));
    }
    exit_after(recorder.end(summary.outcome, summary.interrupted), summary.outcome)
}
