//! `hearsay shrink --real`: shrinks a plan on real processes.
//!
//! The simulator shrinks first, because it is about a thousand times faster. Its accepted plans are
//! then tried on real processes, from the smallest up to the original. The first that reproduces
//! the anomaly is shrunk further there.

use std::path::Path;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use hearsay_analysis::shrink::internal::{Search, Trial, with_more_time};
use hearsay_analysis::shrink::{Budget, RealProcesses, Simulator};
use hearsay_engine::facts::Facts;
use hearsay_engine::internal::RunReport;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::internal::Plan;

use super::shrink::{Found, Progress, ShrinkArgs, ShrinkTarget, report_result};
use crate::cli::output::{failed, report_unknown, report_usage_error};
use crate::cli::platform;

/// The default time budget.
const REAL_BUDGET: Duration = Duration::from_secs(600);
/// The minimum gaps between events in the slowed-down versions of a plan.
const SLOWED_GAPS_MS: [u64; 2] = [60, 400];
/// The simulator gets at most the budget divided by this number.
const SIMULATOR_BUDGET_DIVISOR: u32 = 4;

/// Shrinks in the simulator and then on real processes, and reports the result.
pub(crate) fn run(args: &ShrinkArgs, target: &ShrinkTarget, simulator: &Simulator, began: Instant) -> ExitCode {
    if let Err(error) = platform::require_sandbox("shrinking on real processes") {
        return failed(&error);
    }
    if args.needed() > args.repeats() {
        let (needed, repeats) = (args.needed(), args.repeats());
        return report_usage_error(&format!(
            "--needed {needed} is greater than --repeats {repeats}\n\
             help: set --repeats to at least {needed}"
        ));
    }

    let budget = args.budget.unwrap_or(REAL_BUDGET);
    let progress = Progress::new(&target.plan);
    let on_accepted = |plan: &Plan, tried: u64| progress.kept(plan, tried);
    let (simulated, tried_simulated) = shrink_in_simulator(
        args,
        target,
        simulator,
        began.checked_add(budget / SIMULATOR_BUDGET_DIVISOR),
        &on_accepted,
    );

    let until = began.checked_add(budget);
    let tried = shrink_on_processes(args, target, &simulated, until, &on_accepted);
    progress.clear();
    let (mut found, final_runs) = match tried {
        Ok(tried) => tried,
        Err(code) => return code,
    };

    found.real_s = began.elapsed().as_secs_f64();
    let (repeats, in_simulator) = (args.repeats(), simulated.len());
    found.notes.push(match in_simulator {
        0 if target.plan.can_be_simulated().is_err() => "All candidate plans ran on real processes.".to_owned(),
        0 => "The simulator did not reproduce the failure, so all candidate plans ran on real processes.".to_owned(),
        kept => format!(
            "The simulator tried {tried_simulated} plans and accepted {kept}. Shrinking on real \
             processes started from one of those."
        ),
    });
    found.notes.push(format!(
        "The shrunk plan reproduced the failure in {} of {repeats} runs on real processes.",
        final_runs.count
    ));

    report_result(args, target, &final_runs.directory, &final_runs.report, found)
}

/// Shrinks in the simulator. Returns the accepted plans, smallest last, and the number of plans
/// tried. The list is empty if the anomaly did not occur.
fn shrink_in_simulator(
    args: &ShrinkArgs,
    target: &ShrinkTarget,
    simulator: &Simulator,
    until: Option<Instant>,
    on_accepted: &(dyn Fn(&Plan, u64) + Sync),
) -> (Vec<Plan>, u64) {
    if target.plan.can_be_simulated().is_err() {
        return (Vec::new(), 0);
    }
    let kept = Mutex::new(Vec::new());
    let record_plan = |plan: &Plan, tried: u64| {
        kept.lock().expect("the lock is not poisoned").push(plan.clone());
        on_accepted(plan, tried);
    };
    let budget = Budget { until, processor: None, trials_max: u64::MAX };
    let jobs = (args.jobs(), args.seeds);
    let mut tried = 0;
    if let Some(mut search) = Search::begin(simulator, &target.anomaly, &target.plan, jobs, budget, &record_plan) {
        search.run();
        tried = search.tried();
    }
    (kept.into_inner().expect("the lock is not poisoned"), tried)
}

/// The stored run of the shrunk plan, and the number of runs that reproduced the anomaly.
struct FinalRuns {
    directory: RunDirectory,
    report: RunReport,
    count: u32,
}

/// Shrinks the first starting plan that reproduces the anomaly on real processes. On failure,
/// prints the error and returns the exit code.
fn shrink_on_processes(
    args: &ShrinkArgs,
    target: &ShrinkTarget,
    simulated: &[Plan],
    until: Option<Instant>,
    on_accepted: &(dyn Fn(&Plan, u64) + Sync),
) -> Result<(Found, FinalRuns), ExitCode> {
    let internal = |error: String| failed(&error);
    let plan_dir =
        tempfile::tempdir().map_err(|error| internal(format!("cannot create a temporary directory: {error}")))?;
    let program =
        std::env::current_exe().map_err(|error| internal(format!("cannot find the Hearsay executable: {error}")))?;
    let counts = (args.repeats(), args.needed());
    let at_once = u32::try_from(args.jobs()).unwrap_or(u32::MAX);
    let mut real = RealProcesses::new(program.clone(), counts, until, plan_dir.path().to_owned()).with_at_once(at_once);
    if target.plan.can_be_simulated().is_err() {
        real = real.with_original_run(target.plan.clone(), target.plan_dir.clone());
    }
    let (anomaly, budget) = (&target.anomaly, Budget { until, processor: None, trials_max: u64::MAX });
    let mut tried = 0;
    for plan in &starting_plans(target, simulated) {
        tried += 1;
        let Some(mut search) = Search::begin(&real, anomaly, plan, (1, 1), budget, on_accepted) else { continue };
        search.run();
        let (tried, kept) = (tried + search.tried(), search.kept());
        let (plan, ended) = search.into_plan(anomaly);
        let found = Found { plan, ended, tried, kept, real_s: 0.0, world: "real", notes: Vec::new() };
        // The final runs have no deadline.
        let without_deadline =
            RealProcesses::new(program, counts, None, plan_dir.path().to_owned()).with_at_once(at_once);
        // The search trusts the stored run, which does not show that the failure can happen again.
        if !real.has_reproduced() && without_deadline.shows(&found.plan, anomaly).is_none() {
            return Err(report_not_reproduced(target, &without_deadline));
        }

        let final_runs = store_final_runs(args, target, &without_deadline, &found.plan).map_err(internal)?;
        return Ok((found, final_runs));
    }
    Err(report_not_reproduced(target, &real))
}

/// Reports that too few runs reproduced the anomaly, or that the runs could not be executed.
fn report_not_reproduced(target: &ShrinkTarget, real: &RealProcesses) -> ExitCode {
    if let Some(reason) = real.broken() {
        return failed(&format!("could not execute the plan on real processes: {reason}"));
    }

    let ShrinkTarget { name, anomaly, plan, .. } = target;
    let alternative = if plan.can_be_simulated().is_ok() { ", or remove --real to use only the simulator" } else { "" };
    report_unknown(&format!(
        "the plan of {name} did not reproduce `{anomaly}` on real processes with --repeats {}\n\
         help: raise --budget or --repeats{alternative}; `hearsay doctor` shows whether this machine can inject \
         every fault",
        real.repeats
    ))
}

/// Returns the starting plans in order. The smallest comes first, then slowed-down versions of it,
/// because real faults take time to inject. Earlier accepted plans follow in doubling steps, and
/// the original plan is last.
fn starting_plans(target: &ShrinkTarget, simulated: &[Plan]) -> Vec<Plan> {
    let steps = std::iter::successors(Some(1_usize), |step| step.checked_mul(2));
    let mut before = steps.map_while(|step| simulated.get(simulated.len().checked_sub(step)?)).cloned();
    let smallest = before.next();
    let slower = |min_gap_ms: u64| smallest.as_ref().map(|plan| with_more_time(plan, min_gap_ms));
    let slower: Vec<Plan> =
        SLOWED_GAPS_MS.into_iter().filter_map(slower).filter(|plan| plan.validate().is_empty()).collect();
    smallest.into_iter().chain(slower).chain(before).chain([target.plan.clone()]).collect()
}

/// Runs the shrunk plan `repeats` times and returns the last run that reproduces the anomaly, or
/// else the first run.
fn store_final_runs(
    args: &ShrinkArgs,
    target: &ShrinkTarget,
    real: &RealProcesses,
    plan: &Plan,
) -> Result<FinalRuns, String> {
    let output_dir = args.output_dir(target);
    let runs = output_dir.join("runs");
    std::fs::create_dir_all(&runs).map_err(|error| {
        format!("cannot create {}: {error}\nhelp: choose a writable directory with --out", runs.display())
    })?;

    // Remove the diagram of an earlier simulated shrink in this directory.
    let _ = std::fs::remove_file(RunDirectory::open(&output_dir).drawing());
    let file = output_dir.join("plan.yaml");
    plan.save(&file).map_err(|error| error.to_string())?;

    let (mut count, mut last) = (0, None);
    // Each worker needs its own store, because it finds its run through the `latest` link.
    let work = |&worker: &u32| {
        let store = if worker == 0 { runs.clone() } else { output_dir.join(format!("runs-{}", worker + 1)) };
        let turns = (worker..real.repeats).step_by(real.at_once as usize);
        turns.filter_map(|_| real.run_plan_file(&file, &store)).collect::<Vec<_>>()
    };
    let workers: Vec<u32> = (0..real.at_once.min(real.repeats)).collect();
    for (directory, report) in
        hearsay_support::parallel::map(&workers, workers.len() as u64, work).into_iter().flatten()
    {
        let reproduces =
            Facts::read_or_infer(&directory, &report).is_ok_and(|facts| target.anomaly.is_found_in(&report, &facts));
        count += u32::from(reproduces);
        if reproduces || last.is_none() {
            last = Some((directory, report));
        }
    }

    let (_, mut report) = last.ok_or_else(|| {
        let reason = real.broken().unwrap_or_else(|| "the reason is unknown".to_owned());
        format!("cannot replay the shrunk plan: {reason}")
    })?;
    report.replay = replay(&file);
    Ok(FinalRuns { directory: RunDirectory::open(&output_dir), report, count })
}

fn replay(file: &Path) -> String {
    format!("hearsay run --plan {}", hearsay_engine::internal::judge::shell_word(file))
}
