//! `hearsay run` on real processes. `unsupported.rs` replaces this file in builds without the sandbox.

use std::io::IsTerminal;
use std::process::ExitCode;

use hearsay_batch::seeds::series::Series;
use hearsay_batch::{Job, Processes, check_process_count, record_store_failure};
use hearsay_checkers::CheckOptions;
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::RunDirectory;
use hearsay_engine::{Request, RunRecord, RunReport, about, judge};
use hearsay_inputs::model_program;
use hearsay_plan::Plan;
use hearsay_report::header;
use hearsay_runs::make_directory;
use hearsay_sandbox::doctor::{Check, examine_requirements};
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::{Sandbox, execute};

use super::args::{RunArgs, describe_jobs};
use super::progress::Display;
use crate::cli::output::{
    Verbosity, announce_wrapped, exit_after, failed, print_error, print_json, print_summary, report_usage_error,
    verbosity,
};
use crate::cli::store::report::write_reports;

/// Checks that the subject is installed, that the cluster is small enough for real processes, and
/// that the model program works. Fetches the container images that are not in the cache.
pub(super) fn check_plan(plan: &Plan) -> Result<(), String> {
    if let Some(missing) = plan.subject.as_ref().and_then(hearsay_subjects::missing) {
        return Err(missing);
    }
    if plan.workload.command().is_some_and(|spec| spec.programs().next().is_none()) {
        return Err("the campaign has neither a client nor a program, so nothing would be tested\n\
                    help: write a campaign with `run` or `check` under `workload.command`, or add `client` to the subject"
            .to_owned());
    }
    check_process_count(plan).map_err(|error| error.to_string())?;
    model_program::verify_model(&plan.workload).map_err(|error| error.to_string())?;
    hearsay_subjects::prepare(plan, |message| announce_wrapped(&format!("{message}\n")))
        .map_err(|error| error.to_string())
}

/// Checks the requirements and enters a sandbox, or runs the plan if this process is already
/// `inside`.
pub(super) fn run(args: &RunArgs, plan: &Plan, inside: Option<Sandbox>) -> ExitCode {
    if inside.is_none()
        && let Err(error) = check_plan(plan)
    {
        return report_usage_error(&error);
    }
    if args.runs_max().is_some() {
        return run_seeds(args, plan.seed);
    }
    match inside {
        Some(sandbox) => run_inside(args, plan, &sandbox),
        None => {
            let missing = examine_requirements(plan, args.firewall, args.disks).into_iter().filter(Check::is_blocking);
            let (names, missing): (Vec<_>, Vec<_>) =
                missing.map(|check| (check.name.clone(), check.to_string())).unzip();
            if !missing.is_empty() {
                // The reports of a batch show only the first line.
                return failed(&format!(
                    "this machine cannot run the campaign, so nothing was started; missing: {}\n{}",
                    names.join(", "),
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
    let planned = args.with_settings(about(plan));
    announce_wrapped(&format!("{}\n{planned}\n", header(&plan.campaign, plan.seed, hearsay_engine::commit())));

    let directory = match make_directory(&args.store, plan) {
        Ok(directory) => directory,
        Err(error) => return failed(&error),
    };
    if sandbox.is_ephemeral(directory.path()) {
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
    let progress = match verbosity() {
        Verbosity::Verbose => Progress::new(),
        Verbosity::Normal if std::io::stderr().is_terminal() => Progress::new(),
        Verbosity::Normal | Verbosity::Quiet => Progress::silent(),
    };
    let followed = progress.clone();
    let _heartbeat = args.single_run_heartbeat(&plan.campaign).inspect(|it| it.follow(move || followed.status()));
    let mut outcome = runtime.block_on(async {
        match plan.subject {
            Some(_) => hearsay_subjects::execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
            None => execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
        }
    });
    if let Some(version) = plan.subject.as_ref().and_then(hearsay_subjects::version) {
        outcome.notes.push(format!("subject version: {version}"));
    }
    // The calibration may have replaced the stored plan.
    let stored = match plan.calibration.map(|_| Plan::load(&directory.plan())).transpose() {
        Ok(stored) => stored.filter(|stored| stored.speed.is_some()),
        Err(error) => return failed(&error),
    };
    let plan = stored.as_ref().unwrap_or(plan);

    progress.phase("checking", None);
    let model = model_program::check_run(&plan.workload, &directory, &CheckOptions::default());
    let record = RunRecord::load(plan, &directory, &args.replay_options(), outcome);
    let mut report = judge(Some(plan), RunRecord { given: Vec::from_iter(model), ..record }, Request::default());
    report.about = args.with_settings(about(plan));
    if args.require_faults {
        report.require_faults();
    }
    progress.clear();

    let stored = store_results(args, plan, &directory, &mut report);
    if let Err(error) = stored {
        print_error(&error);
        record_store_failure(&mut report, error);
    }
    super::finish_run(args, &report)
}

/// Writes the reports. The nodes' data is deleted if the run passed, unless `--keep-data` is given.
fn store_results(args: &RunArgs, plan: &Plan, directory: &RunDirectory, report: &mut RunReport) -> Result<(), String> {
    write_reports(directory, plan, report).map_err(|error| error.to_string())?;
    if !args.keep_data && report.outcome == Outcome::AsExpected {
        directory.remove_data().map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Runs the campaign with the seeds from `first` on, and prints one summary.
fn run_seeds(args: &RunArgs, first: u64) -> ExitCode {
    let campaign = args.campaign.as_deref().expect("--seeds requires a campaign");
    let count = args.seed_range(first).count();
    let pool = args.pool(count);
    let is_parallel = pool.jobs > 1;
    let processes = match Processes::new(|job: &Job| args.job_command(job, is_parallel), false) {
        Ok(processes) => processes,
        Err(error) => return failed(&error),
    };

    announce_wrapped(&format!(
        "hearsay run {campaign}{}, {}{}, commit {}\n\n",
        args.set_options(),
        args.describe_seeds(first),
        if is_parallel { format!(", {}", describe_jobs(pool.jobs, pool.is_throttled)) } else { String::new() },
        hearsay_engine::commit()
    ));

    let mut series = Series::new(args.seed_loop(campaign, first), args.recorder());
    let mut display = Display::new(campaign, args.seeds.map(|_| count), Vec::new(), true);
    if !is_parallel {
        display.hide_status();
    }
    let ran = pool.run_series(std::slice::from_mut(&mut series), &processes, &mut |progress| display.update(&progress));
    drop(display);
    if let Err(error) = ran {
        return failed(&error);
    }

    if args.json {
        print_json(series.summary());
    } else {
        print_summary(&series.text_with(verbosity() == Verbosity::Verbose));
    }
    let outcome = series.summary().outcome;
    exit_after(series.end(), outcome)
}
