//! `hearsay run`: runs campaigns or a saved plan, on real processes or in the simulator.

mod args;
mod batch;
mod child_args;
pub(super) mod explore;
mod explore_outputs;
pub(super) mod heartbeat;
pub(super) mod kubernetes;
pub(super) mod merge;
mod pooled;
mod progress;
#[cfg_attr(not(sandbox), path = "unsupported.rs")]
mod real;
mod simulated;

use std::hash::{BuildHasher, Hasher, RandomState};
use std::process::ExitCode;

use hearsay_engine::RunReport;
use hearsay_engine::store::check_latest_link;
use hearsay_plan::campaign::{Campaign, expects_less};
use hearsay_plan::{Inputs, Plan, plain_seed, plan_run};

use super::output::{Verbosity, exit_after, failed, print_json, print_report, report_usage_error, verbosity, warn};
use super::platform::{self, Sandbox};
use super::{overwrites, paths};

pub(super) use args::RunArgs;

/// The exclusive upper bound of random seeds, which keeps them easy to type.
const RANDOM_SEED_END: u64 = 1_000_000_000;

/// Runs `hearsay run`. Outside the sandbox, this validates the input before anything starts. A real
/// run then re-executes the program `inside` a sandbox.
pub(super) fn run(args: &RunArgs, inside: Option<Sandbox>) -> ExitCode {
    if let Some(plan) = args.campaign.as_deref().and_then(paths::plan_of_stored_run) {
        let is_varied = args.swarm_option().is_some() || !args.set.is_empty() || !args.matrix.is_empty();
        if args.seed.is_some() || args.runs_max().is_some() || is_varied || !args.more.is_empty() {
            return report_usage_error(&format!(
                "{} is the plan of a single run, so it cannot be combined with --seed, --seeds, --for, \
                 --swarm, --no-swarm, --set, --matrix or other campaigns\n\
                 help: remove those arguments, or name the campaign instead of the run",
                plan.display()
            ));
        }
        return run(&RunArgs { campaign: None, plan: Some(plan), ..args.clone() }, inside);
    }
    if inside.is_none()
        && let Some(parent) = args.end_with
        && let Err(error) = platform::exit_with_parent(parent)
    {
        return failed(&error);
    }
    if let Some(path) = &args.batch.hand_over {
        hearsay_batch::set_tally_file(path);
    }
    if let Err(error) = hearsay_batch::freeze_inputs() {
        return failed(&error);
    }

    if let Err(error) = args.check_shard() {
        return report_usage_error(&error);
    }
    if matches!(args.jobs, Some(hearsay_machine::Jobs::Fixed(_)))
        && args.runs_max().is_none()
        && !batch::is_several(args)
    {
        return report_usage_error(
            &"--jobs has no effect on a single run\nhelp: add --seeds, --for, --matrix or more campaigns",
        );
    }
    if let Some(error) = args.stop_on.as_deref().and_then(hearsay_batch::seeds::stop_on_warning) {
        return report_usage_error(&error);
    }
    if !args.sim
        && let Err(error) = platform::require_sandbox("a run on real processes")
    {
        return failed(&error);
    }
    if inside.is_none() && batch::is_needed(args) {
        return batch::run(args);
    }
    let plan = match load_plan(args, inside.is_none()) {
        Ok(plan) => args.plant(plan),
        Err(error) => return report_usage_error(&error),
    };
    if args.sim
        && let Err(error) = check_simulated(&plan)
    {
        return report_usage_error(&error);
    }
    if inside.is_none()
        && !args.is_child()
        && let Err(error) = check_outputs(args)
    {
        return report_usage_error(&error);
    }
    if args.sim {
        return simulated::run(args, &plan);
    }
    real::run(args, &plan, inside)
}

/// Checks that the command replaces no file of the user. The campaigns must have been loaded.
fn check_outputs(args: &RunArgs) -> Result<(), String> {
    check_latest_link(&args.store).map_err(|error| error.to_string())?;
    let reports = args.batch.outputs.paths();
    let mut outputs = overwrites::reports(&reports);
    outputs.push(("--events", args.events.as_deref()));
    overwrites::check(&outputs, Inputs::current().paths().chain(args.plan.as_deref()))
}

/// Records and prints a single run, and returns its exit code.
fn finish_run(args: &RunArgs, report: &RunReport) -> ExitCode {
    let mut recorder = args.recorder();
    recorder.record(report);

    if args.json {
        print_json(report);
    } else {
        print_report(report, false);
    }
    exit_after(recorder.end(report.outcome, report.interrupted), report.outcome)
}

/// Checks that the simulator supports the plan.
fn check_simulated(plan: &Plan) -> Result<(), String> {
    plan.can_be_simulated().map_err(|reason| format!("{reason}\nhelp: remove --sim to run on real processes"))
}

/// Loads the plan file or generates the campaign's plan. Without `--seed`, each call uses a new
/// random seed.
fn load_plan(args: &RunArgs, is_outside_sandbox: bool) -> Result<Plan, String> {
    if let Some(path) = &args.plan {
        return Plan::load(path).map_err(|error| error.to_string());
    }
    let name = args.campaign.as_deref().expect("clap requires a campaign or a plan");
    let seed = args.seed.unwrap_or_else(random_seed);
    let (campaign, plan) = plan_run(name, &args.set, args.swarm_mode(), seed).map_err(|error| error.to_string())?;
    if is_outside_sandbox && !args.is_child() {
        for warning in &campaign.warnings {
            warn(warning);
        }
    }
    // Warn only once across the processes of a run. Shipped campaigns are deliberately narrow.
    let is_user_campaign = hearsay_workloads::campaign(name).is_none();
    if is_user_campaign && is_outside_sandbox && !args.is_child() && verbosity() != Verbosity::Quiet {
        warn_about_unchecked_guarantees(name, &campaign);
    }
    Ok(plan)
}

/// Warns about guarantees of the cluster that the campaign does not require.
fn warn_about_unchecked_guarantees(name: &str, campaign: &Campaign) {
    let unchecked = expects_less(campaign);
    // A scenario is written for one guarantee.
    if unchecked.is_empty() || campaign.script.is_some() {
        return;
    }
    let guarantees: String =
        unchecked.iter().map(|promise| format!("  {}: {}\n", promise.model, promise.reason)).collect();
    warn(&format!(
        "{name} does not require every guarantee of its cluster configuration:\n{guarantees}\
         help: set these models to `holds` or `any` under `expect`"
    ));
}

/// Returns a random seed with the plain shape. Randomly keyed hashing is the standard library's only source of
/// randomness.
fn random_seed() -> u64 {
    plain_seed(RandomState::new().build_hasher().finish() % RANDOM_SEED_END)
}

#[cfg(test)]
mod manual_tests;
