//! `hearsay run` with `--matrix`, or with several campaigns and `--jobs`. The runs of all
//! configurations share one pool.

use std::path::PathBuf;

use hearsay_batch::reports::Outputs;
use hearsay_batch::{BatchError, Chosen, Entry, Executor, Finished, Job, Processes, SimulatedJobs, run_pooled};
use hearsay_engine::RunReport;
use hearsay_plan::Plan;
use hearsay_report::counted;
use hearsay_sim::Simulated;

use super::args::{RunArgs, describe_jobs};
use super::progress::Display;
use super::simulated::store_run;
use crate::cli::output::{Verbosity, announce_wrapped, verbosity};

/// Runs every configuration with the same seeds.
pub(super) fn run(args: &RunArgs, chosen: &[Chosen], outputs: &mut Outputs) -> Result<Finished, BatchError> {
    let each: Vec<RunArgs> = chosen.iter().map(|chosen| args.of_configuration(chosen)).collect();
    if !args.sim {
        let child = |job: &Job| each[job.series].job_command(job, true);
        return run_with(args, chosen, &each, &Processes::new(child, !args.matrix.is_empty())?, outputs);
    }
    let campaigns =
        Vec::from_iter(chosen.iter().map(|chosen| chosen.campaign.as_ref().expect("a pool does not run plan files")));
    let plan_of = |job: &Job| args.plan_of(campaigns[job.series], job.seed);
    let store = |job: &Job, plan: &Plan, simulated: &Simulated, report: &mut RunReport| {
        store_run(&each[job.series], plan, simulated, report)
    };
    // As for one campaign, a run without --seeds is always stored.
    let simulations = SimulatedJobs::new(plan_of, store, args.store_all || args.runs_max().is_none())?;
    run_with(args, chosen, &each, &simulations, outputs)
}

/// Runs the configurations. `each` holds the options of each element of `chosen`.
fn run_with(
    args: &RunArgs,
    chosen: &[Chosen],
    each: &[RunArgs],
    executor: &dyn Executor,
    outputs: &mut Outputs,
) -> Result<Finished, BatchError> {
    let first = args.seed.unwrap_or_else(super::random_seed);
    let entry = |(chosen, args): (&Chosen, &RunArgs)| {
        let command = args.command(&chosen.typed);
        let seed_loop = args.seed_loop(&chosen.typed, first);
        Entry::for_campaign(chosen, &command, seed_loop, args.batch.at_least, args.runs_max().is_some())
    };
    let entries = chosen.iter().zip(each).map(entry).collect();

    let total = args.seed_range(first).count() * chosen.len() as u64;
    let mut pool = args.pool(total);
    pool.completes_rounds = !args.matrix.is_empty();

    announce_wrapped(&format!(
        "hearsay run{}, {}, {}, {}, commit {}\n\n",
        if args.sim { ", simulated" } else { "" },
        counted(chosen.len() as u64, if args.matrix.is_empty() { "campaign" } else { "configuration" }),
        if args.runs_max().is_some() { args.describe_seeds(first) } else { format!("seed {first}") },
        describe_jobs(pool.jobs, pool.is_throttled),
        hearsay_engine::commit()
    ));

    let names = chosen.iter().map(|chosen| chosen.name.clone()).collect();
    let total = (args.seeds.is_some() || args.time.is_none()).then_some(total);
    let mut display = Display::new("the batch", total, names, lists_passes(args));
    run_pooled(entries, pool, executor, &args.store, outputs, &mut |progress| display.update(&progress))
}

/// Returns whether the runs that pass get a line. Otherwise, their campaign gets one at the end.
pub(super) fn lists_passes(args: &RunArgs) -> bool {
    args.runs_max().is_none() || (!args.sim && (!args.matrix.is_empty() || verbosity() == Verbosity::Verbose))
}

/// Returns the file in the store to which a matrix writes its page if `--html` is not given.
pub(super) fn default_page(args: &RunArgs) -> PathBuf {
    args.store.join(format!("matrix-{}-{}.html", hearsay_runs::timestamp(), std::process::id()))
}
