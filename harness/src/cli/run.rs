//! `hearsay run`.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::process::ExitCode;

use crate::campaign::{self, Campaign, expects_less};
use crate::engine::judge::{about, report_of};
use crate::exit::Outcome;
use crate::plan::Plan;
use crate::progress::Progress;
use crate::report::{RunReport, header};
use crate::sandbox::doctor::examine_for;
use crate::sandbox::execute;
use crate::sandbox::{self, Sandbox};
use crate::store::RunDirectory;

use super::night::{self, Recorder};
use super::owner::make_directory;
use super::report::write_reports;
use super::run_args::{RunArgs, fits_processes};
use super::{
    Verbosity, announce_wrapped, directory, failed, misused, print_error, print_json, print_report, seeds, sim,
    verbosity, warn,
};

/// Seeds that are drawn stay below, so that they can be read out and typed.
const DRAWN_SEED_END: u64 = 1_000_000_000;

/// Runs: outside the sandbox everything is checked first, so that nothing is started in vain; inside it happens.
pub(super) fn run(args: &RunArgs, inside: Option<Sandbox>) -> ExitCode {
    if let Some(plan) = args.campaign.as_deref().and_then(directory::plan_of_stored_run) {
        if args.seed.is_some() || args.runs_max().is_some() || args.swarm || !args.more.is_empty() {
            return misused(&format!(
                "{} is the plan of a single run, so it cannot be combined with --seed, --seeds, --for, \
                 --swarm or other campaigns\n\
                 help: remove those arguments, or name the campaign instead of the run",
                plan.display()
            ));
        }
        return run(&RunArgs { campaign: None, plan: Some(plan), ..args.clone() }, inside);
    }
    if let (None, Some(parent)) = (&inside, args.end_with)
        && let Err(error) = end_with(parent)
    {
        return failed(&error);
    }
    if let Some(path) = &args.night.hand_over {
        night::expect_tally(path);
    }
    if let Err(error) = args.check_shard() {
        return misused(&error);
    }
    if inside.is_none() && night::wanted(args) {
        return night::run(args);
    }
    let plan = match load(args, inside.is_none()) {
        Ok(plan) => args.plant(plan),
        Err(error) => return misused(&error),
    };
    if let (true, Err(reason)) = (args.sim, plan.can_be_simulated()) {
        return misused(&format!("{reason}\nhelp: remove --sim to run on real processes"));
    }
    if args.sim {
        return sim::run(args, &plan);
    }
    if let Some(missing) = plan.subject.as_ref().and_then(crate::subjects::missing) {
        return misused(&missing);
    }
    if let Err(error) = fits_processes(&plan) {
        return misused(&error);
    }
    if args.runs_max().is_some() {
        return seeds::run(args, plan.seed);
    }
    match inside {
        Some(sandbox) => run_inside(args, &plan, &sandbox),
        None => {
            let missing = examine_for(&plan, args.firewall, args.disks);
            let missing: Vec<_> = missing.iter().filter(|check| check.hinders()).map(ToString::to_string).collect();
            if !missing.is_empty() {
                return failed(&format!(
                    "this machine cannot run the campaign, so nothing was started:\n{}",
                    missing.join("\n")
                ));
            }
            match sandbox::supervise() {
                Ok(code) => code,
                Err(error) => failed(&error),
            }
        }
    }
}

/// The plan that is meant. With a drawn seed, another one each time.
fn load(args: &RunArgs, is_first: bool) -> Result<Plan, String> {
    if let Some(path) = &args.plan {
        return Plan::load(path).map_err(|error| error.to_string());
    }
    let name = args.campaign.as_deref().expect("clap requires a campaign or a plan");
    let campaign = campaign::load(name).map_err(|error| error.to_string())?;
    if is_first && args.end_with.is_none() {
        campaign.warnings.iter().for_each(|warning| warn(warning));
    }
    // Once, of all the processes of a run. Those that ship are about one thing each.
    let is_own = hearsay_workloads::campaign(name).is_none();
    if is_own && is_first && args.end_with.is_none() && verbosity() != Verbosity::Quiet {
        tell_less(name, &campaign);
    }
    Ok(args.plan_of(&campaign, args.seed.unwrap_or_else(drawn_seed)))
}

/// Says which promises of its cluster a campaign does not ask for.
fn tell_less(name: &str, campaign: &Campaign) {
    let less = expects_less(campaign);
    if less.is_empty() {
        return;
    }
    let guarantees: String = less.iter().map(|promise| format!("  {}: {}\n", promise.model, promise.reason)).collect();
    warn(&format!(
        "{name} does not require every guarantee of its cluster configuration:\n{guarantees}\
         help: set these checkers to `holds` under `expect`, or remove `expect` to require all guarantees"
    ));
}

/// Randomly keyed hashing is what the standard library has for randomness.
fn drawn_seed() -> u64 {
    RandomState::new().build_hasher().finish() % DRAWN_SEED_END
}

/// Asks the kernel for SIGKILL when the parent ends; what is inside a sandbox ends with its supervisor.
pub(super) fn end_with(parent: i32) -> Result<(), String> {
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)
        .map_err(|error| format!("cannot arrange to exit with the parent process: {error}"))?;
    // It may have ended before the kernel was asked.
    let now = nix::unistd::getppid().as_raw();
    if now == parent { Ok(()) } else { Err(format!("the parent process {parent} has exited")) }
}

fn run_inside(args: &RunArgs, plan: &Plan, sandbox: &Sandbox) -> ExitCode {
    announce_wrapped(&format!("{}\n{}\n", header(&plan.campaign, plan.seed, crate::COMMIT), about(plan)));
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
    let _heartbeat = args.heartbeat_alone(&plan.campaign);
    let mut outcome = runtime.block_on(async {
        match plan.subject {
            Some(_) => crate::subjects::execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
            None => execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
        }
    });
    if let Some(version) = plan.subject.as_ref().and_then(crate::subjects::version) {
        outcome.notes.push(format!("subject version: {version}"));
    }
    progress.phase("checking", None);
    let mut report = report_of(plan, &directory, &args.replay_options(), outcome);
    progress.clear();
    let kept = keep((args, plan), &directory, &mut report);
    if args.json {
        print_json(&report);
    } else {
        print_report(&report);
    }
    let mut recorder = Recorder::new(args);
    recorder.add(&report);
    let exit_code = recorder.end(report.outcome, report.interrupted);
    match kept {
        Ok(()) => ExitCode::from(exit_code),
        Err(error) => {
            print_error(&error);
            ExitCode::from(report.outcome.max(Outcome::HarnessFailed).exit_code())
        }
    }
}

fn keep((args, plan): (&RunArgs, &Plan), directory: &RunDirectory, report: &mut RunReport) -> Result<(), String> {
    write_reports(directory, plan, report).map_err(|error| error.to_string())?;
    if !args.keep_data && report.outcome == Outcome::AsExpected {
        directory.remove_data().map_err(|error| error.to_string())?;
    }
    Ok(())
}
