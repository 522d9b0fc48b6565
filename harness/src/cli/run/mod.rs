//! `hearsay run`.

mod args;
mod batch;
mod child_args;
mod heartbeat;
pub(super) mod merge;
#[cfg_attr(not(sandbox), path = "unsupported.rs")]
mod real;
mod simulated;

use std::hash::{BuildHasher, Hasher, RandomState};
use std::process::ExitCode;

use hearsay_plan::Plan;
use hearsay_plan::campaign::{self, Campaign, expects_less};

use super::output::{Verbosity, failed, misused, verbosity, warn};
use super::paths;
use super::platform::{self, Sandbox};

pub(super) use args::RunArgs;

/// Seeds that are drawn stay below, so that they can be read out and typed.
const DRAWN_SEED_END: u64 = 1_000_000_000;

/// Runs: outside the sandbox everything is checked first, so that nothing is started in vain; inside it happens.
pub(super) fn run(args: &RunArgs, inside: Option<Sandbox>) -> ExitCode {
    if let Some(plan) = args.campaign.as_deref().and_then(paths::plan_of_stored_run) {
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
        && let Err(error) = platform::exit_with_parent(parent)
    {
        return failed(&error);
    }
    if let Some(path) = &args.night.hand_over {
        hearsay_batch::set_tally_file(path);
    }
    if let Err(error) = args.check_shard() {
        return misused(&error);
    }
    if !args.sim
        && let Err(error) = platform::require_sandbox("a run on real processes")
    {
        return failed(&error);
    }
    if inside.is_none() && batch::wanted(args) {
        return batch::run(args);
    }
    let plan = match load(args, inside.is_none()) {
        Ok(plan) => args.plant(plan),
        Err(error) => return misused(&error),
    };
    if let (true, Err(reason)) = (args.sim, plan.can_be_simulated()) {
        return misused(&format!("{reason}\nhelp: remove --sim to run on real processes"));
    }
    if args.sim {
        return simulated::run(args, &plan);
    }
    real::run(args, &plan, inside)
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
