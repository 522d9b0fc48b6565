//! `hearsay run` on real processes. `unsupported.rs` replaces this file in builds without the sandbox.

use std::process::{Command, ExitCode};

use clap::ValueEnum;
use hearsay_batch::campaigns::fits_processes;
use hearsay_batch::seeds::real::Job;
use hearsay_batch::{Children, seeds};
use hearsay_checkers::CheckOptions;
use hearsay_engine::exit::Outcome;
use hearsay_engine::judge::{about, report_with};
use hearsay_engine::report::RunReport;
use hearsay_engine::store::RunDirectory;
use hearsay_inputs::model_program;
use hearsay_plan::Plan;
use hearsay_report::header;
use hearsay_runs::make_directory;
use hearsay_sandbox::doctor::examine_for;
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::{Sandbox, execute};

use super::args::RunArgs;
use super::heartbeat::Heartbeat;
use crate::cli::output::{
    Verbosity, announce_wrapped, exit_after, failed, print_json, print_report, print_summary, report_usage_error,
    verbosity, verbosity_flag,
};
use crate::cli::platform;
use crate::cli::store::report::write_reports;

/// Checks the requirements and enters a sandbox, or runs the plan if this process is already
/// `inside`.
pub(super) fn run(args: &RunArgs, plan: &Plan, inside: Option<Sandbox>) -> ExitCode {
    if let Some(missing) = plan.subject.as_ref().and_then(hearsay_subjects::missing) {
        return report_usage_error(&missing);
    }
    if inside.is_none()
        && let Err(error) = hearsay_subjects::prepare(plan, |message| announce_wrapped(&format!("{message}\n")))
    {
        return report_usage_error(&error);
    }
    if let Err(error) = fits_processes(plan) {
        return report_usage_error(&error);
    }
    if inside.is_none()
        && let Err(error) = model_program::verify_model(&plan.workload)
    {
        return report_usage_error(&error);
    }
    if args.runs_max().is_some() {
        return run_seeds(args, plan.seed);
    }
    match inside {
        Some(sandbox) => run_inside(args, plan, &sandbox),
        None => {
            let missing = examine_for(plan, args.firewall, args.disks);
            let missing: Vec<_> = missing.iter().filter(|check| check.hinders()).map(ToString::to_string).collect();
            if !missing.is_empty() {
                return failed(&format!(
                    "this machine cannot run the campaign, so nothing was started:\n{}",
                    missing.join("\n")
                ));
            }
            match hearsay_sandbox::supervise() {
                Ok(code) => code,
                Err(error) => failed(&error),
            }
        }
    }
}

/// Executes the plan inside the sandbox, checks the history, and stores and prints the report.
fn run_inside(args: &RunArgs, plan: &Plan, sandbox: &Sandbox) -> ExitCode {
    announce_wrapped(&format!("{}\n{}\n", header(&plan.campaign, plan.seed, hearsay_engine::COMMIT), about(plan)));
    let directory = match make_directory(&args.store, plan) {
        Ok(directory) => directory,
        Err(error) => return failed(&error),
    };
    if sandbox.forgets(directory.path()) {
        let store = args.store.display();
        return failed(&format!(
            "the store {store} would be deleted together with the sandbox\n\
             help: create the directory first, or choose another one with --store"
        ));
    }
    if let Err(error) = plan.save(&directory.plan()) {
        return failed(&error);
    }
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&format!("cannot start the async runtime: {error}")),
    };
    let progress = if verbosity() == Verbosity::Quiet { Progress::silent() } else { Progress::new() };
    let _heartbeat = args.single_run_heartbeat(&plan.campaign);
    let mut outcome = runtime.block_on(async {
        match plan.subject {
            Some(_) => hearsay_subjects::execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
            None => execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
        }
    });
    if let Some(version) = plan.subject.as_ref().and_then(hearsay_subjects::version) {
        outcome.notes.push(format!("subject version: {version}"));
    }
    progress.phase("checking", None);
    let model = model_program::check_run(&plan.workload, &directory, &CheckOptions::default());
    let mut report = report_with(plan, &directory, &args.replay_options(), outcome, Vec::from_iter(model));
    progress.clear();
    let stored = store_results((args, plan), &directory, &mut report);
    if args.json {
        print_json(&report);
    } else {
        print_report(&report);
    }
    let mut recorder = args.recorder();
    recorder.add(&report);
    let exit_code = exit_after(recorder.end(report.outcome, report.interrupted), report.outcome);
    if stored.is_ok() { exit_code } else { exit_after(stored, report.outcome) }
}

/// Writes the reports. The nodes' data is deleted if the run passed, unless `--keep-data` is given.
fn store_results(
    (args, plan): (&RunArgs, &Plan),
    directory: &RunDirectory,
    report: &mut RunReport,
) -> Result<(), String> {
    write_reports(directory, plan, report).map_err(|error| error.to_string())?;
    if !args.keep_data && report.outcome == Outcome::AsExpected {
        directory.remove_data().map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Runs the campaign with the seeds from `first` on, and prints one summary.
fn run_seeds(args: &RunArgs, first: u64) -> ExitCode {
    let campaign = args.campaign.as_deref().expect("--seeds requires a campaign");
    let seed_loop = args.seed_loop(campaign, first);
    let mut children = match Children::new() {
        Ok(children) => children,
        Err(error) => return failed(&error),
    };
    announce_wrapped(&format!(
        "hearsay run {campaign}, {}, commit {}\n\n",
        args.describe_seeds(first),
        hearsay_engine::COMMIT
    ));
    let mut recorder = args.recorder();
    let heartbeat = Heartbeat::new(campaign);
    let on_run = |runs: usize, line: &str| {
        announce_wrapped(line);
        heartbeat.set(format!("{runs} of {} runs", seed_loop.seeds.count()));
    };
    let child = |job: &Job| child(args, campaign, job);
    let summary = match seeds::real::run(&seed_loop, args.retry, &mut children, &mut recorder, child, on_run) {
        Ok(summary) => summary,
        Err(error) => return failed(&error),
    };
    if args.json {
        print_json(&summary);
    } else {
        print_summary(&summary.text(&seed_loop));
    }
    exit_after(recorder.end(summary.outcome, summary.interrupted), summary.outcome)
}

/// The child process that executes one run of several seeds.
fn child(args: &RunArgs, campaign: &str, job: &Job) -> Command {
    let mut command = platform::own_command();
    command.args(["run", "--json"]).args(verbosity_flag());
    match &job.plan {
        None => command.args([campaign, "--seed", &job.seed.to_string()]),
        Some(path) => command.arg("--plan").arg(path),
    };
    command.arg("--store").arg(&args.store);
    let firewall = args.firewall.to_possible_value().expect("every kind of firewall has a name");
    command.args(["--firewall", firewall.get_name(), "--disks", &args.disks.to_string()]);
    if args.swarm && job.plan.is_none() {
        command.arg("--swarm");
    }
    if args.keep_data {
        command.arg("--keep-data");
    }
    if let Some(bug) = args.planted() {
        command.arg("--plant").arg(bug);
    }
    command
}
