//! `hearsay shrink --real`: shrinks a plan on real processes.
//!
//! If the plan can be simulated, the simulator shrinks it first, because it is about a thousand times faster. Its
//! accepted plans are then tried on real processes, from the smallest up to the original. The first that reproduces
//! the anomaly is shrunk further there.
//!
//! A run of a subject first becomes scenarios that have only one violating key, or only the faults that the explanation
//! names. If one of them reproduces the anomaly, it is the starting point instead of the plan.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use hearsay_analysis::shrink::{
    Anomaly, Budget, FailedRun, RealProcesses, ScenarioResult, Search, Simulator, Trial, anomalies_of, with_more_time,
};
use hearsay_batch::watch_signals;
use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_engine::facts::Facts;
use hearsay_engine::store::RunDirectory;
use hearsay_engine::{RunReport, shell_word};
use hearsay_machine::{Jobs, Workers};
use hearsay_plan::Plan;
use hearsay_plan::steps::ScenarioFiles;
use hearsay_report::counted;

use super::shrink::{Found, Progress, ShrinkArgs, ShrinkTarget, report_result};
use super::shrink_output::{self, Output};
use super::shrink_scenario::{self, NOT_EXPRESSIBLE, Written};
use crate::cli::output::{failed, report_unknown, report_usage_error};
use crate::cli::platform;

/// The default time budget.
const REAL_BUDGET: Duration = Duration::from_secs(600);
/// The minimum gaps between events in the slowed-down versions of a plan.
const SLOWED_GAPS_MS: [u64; 2] = [60, 400];
/// The number of runs that measure a scenario, unless `--repeats` asks for more.
const SCENARIO_RUNS: u32 = 5;
/// The number of runs of a scenario during the search. All must reproduce the anomaly.
const SCENARIO_TRIALS: u32 = 2;
/// The deadline for convergence and for each operation during that search. A failure costs the entire deadline.
const TRIAL_DEADLINE_MS: u64 = 5_000;

/// How often the runs of an unchanged plan are repeated while they do not fail and the budget lasts.
const EXTRA_ROUNDS: u32 = 2;

/// The percentages of the budget at which the stages end. The final runs get the rest.
const SIMULATOR_UNTIL: u32 = 25;
const KEYS_UNTIL: u32 = 45;
const SEARCH_UNTIL: u32 = 65;
const SCENARIO_UNTIL: u32 = 75;

/// One shrink on real processes.
#[derive(Clone, Copy)]
struct Shrink<'a> {
    args: &'a ShrinkArgs,
    target: &'a ShrinkTarget,
    output: &'a Output,
    anomaly: &'a Anomaly,
    began: Instant,
    budget: Duration,
    /// The length of a run of the plan from which the search starts.
    run_time: Duration,
    program: &'a Path,
    /// The directory for temporary runs.
    scratch: &'a Path,
    workers: &'a Arc<Workers>,
    /// Is set by Ctrl-C.
    stop: &'a Arc<AtomicBool>,
    progress: &'a Progress,
    on_accepted: &'a (dyn Fn(&Plan, u64) + Sync),
}

/// The runs that measure a result.
#[derive(Default)]
struct FinalRuns {
    /// The report of a run that reproduced the anomaly, or else of any run.
    report: Option<RunReport>,
    reproduced: u32,
    runs: u32,
}

/// Shrinks the plan, and reports the result.
pub(crate) fn run(
    args: &ShrinkArgs,
    target: &ShrinkTarget,
    output: Output,
    simulator: &Simulator,
    began: Instant,
) -> ExitCode {
    if let Err(error) = platform::require_sandbox("shrinking on real processes") {
        return failed(&error);
    }
    if args.needed() > args.repeats() {
        let needed = args.needed();
        let repeats = args.repeats();
        return report_usage_error(&format!(
            "--needed {needed} is greater than --repeats {repeats}\n\
             help: set --repeats to at least {needed}"
        ));
    }
    let (scratch, program) = match (tempfile::tempdir(), std::env::current_exe()) {
        (Ok(scratch), Ok(program)) => (scratch, program),
        (Err(error), _) => return failed(&format!("cannot create a temporary directory: {error}")),
        (_, Err(error)) => return failed(&format!("cannot find the Hearsay executable: {error}")),
    };

    // The handler must exist before any other thread.
    let stop = &Arc::new(AtomicBool::new(false));
    if let Err(error) = watch_signals(Arc::clone(stop)) {
        return failed(&error);
    }

    let progress = Progress::new(&target.plan, Duration::ZERO);
    let workers = &Arc::new(Workers::new(args.jobs.clusters_max()).throttled(args.jobs == Jobs::Auto));
    let on_accepted = |plan: &Plan, tried: u64| progress.kept(plan, tried);
    let budget = args.budget.unwrap_or(REAL_BUDGET);
    let original = if target.real { FailedRun::load(&target.plan_dir) } else { None };
    let ended = original.as_ref().and_then(|run| Some(run.report().phases.last()?.to));
    let run_time = Duration::from_nanos(ended.unwrap_or(0));
    let anomaly = &target.anomaly;
    let program = program.as_path();
    let scratch = scratch.path();
    let shrink = Shrink {
        args,
        target,
        output: &output,
        anomaly,
        began,
        budget,
        run_time,
        program,
        scratch,
        workers,
        stop,
        progress: &progress,
        on_accepted: &on_accepted,
    };
    let any_kind = if args.kind.is_none() { with_any_kind(anomaly) } else { None };
    let by_keys = if target.plan.can_be_simulated().is_err() { original.as_ref() } else { None };
    // A scenario that fails spends most of its time at the deadline.
    let scenario_time = run_time.min(Duration::from_millis(target.plan.phases.converge_within_ms)).min(budget / 4);
    // A search of the entire plan needs time for at least one run. Otherwise the keys get that time too.
    let keys_until = if run_time > budget / 100 * (SEARCH_UNTIL - KEYS_UNTIL) { SCENARIO_UNTIL } else { KEYS_UNTIL };
    let by_keys = by_keys.and_then(|run| {
        let anomaly = any_kind.as_ref().unwrap_or(anomaly);
        Shrink { anomaly, run_time: scenario_time, ..shrink }.by_keys(run, keys_until)
    });
    let result = by_keys.unwrap_or_else(|| shrink.whole_plan(simulator, original.as_ref()));
    progress.clear();

    let (found, report) = match result {
        Ok(result) => result,
        Err(code) => return code,
    };
    let directory = RunDirectory::open(output.path());
    let report = RunReport { replay: format!("hearsay run --plan {}", shell_word(&directory.plan())), ..report };
    let mut found = Found { real_s: began.elapsed().as_secs_f64(), ..found };

    let mut shown = anomalies_of(&report, &Facts::default()).into_iter().map(|found| found.anomaly);
    let other_kind = shown.find(|other| any_kind.is_some() && with_any_kind(other) == any_kind);
    if let Some(other) = other_kind
        && !anomaly.is_found_in(&report, &Facts::default())
    {
        found.notes.push(format!("The result shows `{other}` instead of `{anomaly}`. To keep the kind, use --kind."));
        return report_result(args, &ShrinkTarget { anomaly: other, ..target.clone() }, output, &report, found);
    }
    report_result(args, target, output, &report, found)
}

/// Returns an anomaly that matches every violation of `convergence`, if `anomaly` is one. Replicas that resolve a
/// conflict wrongly end with different values or with the same wrong value, depending only on the timing.
fn with_any_kind(anomaly: &Anomaly) -> Option<Anomaly> {
    let is_divergence = matches!(anomaly, Anomaly::Violation { checker, .. } if checker == CONVERGENCE);
    is_divergence.then(|| Anomaly::Violation { checker: CONVERGENCE.to_owned(), kind: String::new() })
}

impl Shrink<'_> {
    fn deadline(&self, percent: u32) -> Option<Instant> {
        // A stage of the search must leave the time to run its starting plan once.
        let latest = if percent < 100 { self.budget.saturating_sub(self.run_time) } else { self.budget };
        self.began.checked_add(latest.min(self.budget / 100 * percent))
    }

    fn budget(&self, percent: u32) -> Budget {
        Budget { until: self.deadline(percent), processor: None, trials_max: u64::MAX }
    }

    fn has_time(&self, percent: u32) -> bool {
        !self.is_stopped() && self.deadline(percent).is_none_or(|deadline| Instant::now() < deadline)
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Returns a trial whose runs end at a percentage of the budget. `counts` are the runs and the needed failures.
    fn trial(&self, counts: (u32, u32), percent: u32) -> RealProcesses {
        let (repeats, needed) = counts;
        RealProcesses::new(self.program.to_owned(), repeats, needed, self.deadline(percent), self.scratch.to_owned())
            .with_workers(Arc::clone(self.workers))
            .with_stop(Arc::clone(self.stop))
    }

    /// Shrinks the first scenario of a single key that reproduces the anomaly. Returns `None` if none has done so
    /// at the percentage `until` of the budget.
    fn by_keys(&self, original: &FailedRun, until: u32) -> Option<Result<(Found, RunReport), ExitCode>> {
        let anomaly = self.anomaly;
        let quick = self.trial((SCENARIO_TRIALS, SCENARIO_TRIALS), until);
        let exact = self.trial((1, 1), 100);
        let mut candidates = original.key_scenarios(anomaly);
        candidates.retain(|plan| ScenarioFiles::of(plan, "", self.scratch).is_ok());
        let mut tried = 0;
        let first = loop {
            if candidates.is_empty() || !self.has_time(until) {
                return None;
            }
            self.progress.show(format!("trying {} around the violation", counted(candidates.len() as u64, "scenario")));
            let result = quick.race(&Vec::from_iter(candidates.iter().map(hurried)), anomaly);
            tried += result.tried;
            let winner = candidates.drain(..=result.winner?.0).next_back()?;
            // A correct system may need the entire deadline.
            if hurried(&winner).phases == winner.phases || exact.shows(&winner, anomaly).is_some() {
                break winner;
            }
        };
        (self.on_accepted)(&first, tried);

        let mut found = self.shrink_scenario(&first, tried);
        found.kept += 1;
        found.notes.push("The keys and the faults around the violation sufficed to reproduce the failure.".to_owned());
        let fallback = [&exact, &quick].into_iter().find_map(|trial| FailedRun::load(&trial.latest_reproduction()?));
        Some(self.finish_scenario(found, &first, fallback).map_err(|error| failed(&error)))
    }

    /// Removes steps from a scenario that is known to reproduce the anomaly. Earlier stages have `tried` some plans.
    fn shrink_scenario(&self, scenario: &Plan, tried: u64) -> Found {
        let counts = self.args.own_counts().unwrap_or((SCENARIO_TRIALS, SCENARIO_TRIALS));
        let trial = self.trial(counts, SCENARIO_UNTIL);
        let anomaly = self.anomaly;
        let on_accepted = |plan: &Plan, own: u64| (self.on_accepted)(plan, tried + own);
        let mut search = Search::resume(&trial, anomaly, &hurried(scenario), self.budget(SCENARIO_UNTIL), &on_accepted);
        search.end_on(Arc::clone(self.stop));
        search.run();

        let tried = tried + search.tried();
        let kept = search.kept();
        let mut plan = search.best().clone();
        plan.phases.converge_within_ms = scenario.phases.converge_within_ms;
        for step in &mut plan.steps {
            step.within_ms = None;
        }
        let (_, ended) = search.into_plan(anomaly);
        Found { plan, ended, tried, kept, real_s: 0.0, world: "real", notes: Vec::new(), scenario: None }
    }

    /// Saves and measures a result that is a scenario. If it seldom fails, its `start` takes its place.
    fn finish_scenario(
        &self,
        mut found: Found,
        start: &Plan,
        fallback: Option<FailedRun>,
    ) -> Result<(Found, RunReport), String> {
        self.output.clear()?;
        let (mut written, mut runs) = self.measure_scenario(&found.plan)?;
        if 2 * runs.reproduced < runs.runs && found.plan != *start && self.has_time(90) {
            (written, runs) = self.measure_scenario(start)?;
        }

        self.output.write(|directory| written.plan.save(&directory.plan()))?;
        found.notes.push(describe(&runs));
        let report = runs.report.or_else(|| Some(fallback?.report().clone())).ok_or("no run of the result ended")?;
        Ok((Found { plan: written.plan, scenario: Some(written.result), ..found }, report))
    }

    /// Shrinks the plan itself, and then derives a scenario from a run of the result.
    fn whole_plan(&self, simulator: &Simulator, original: Option<&FailedRun>) -> Result<(Found, RunReport), ExitCode> {
        let Shrink { args, target, .. } = *self;
        let (simulated, tried_simulated) =
            shrink_in_simulator(args, target, simulator, self.deadline(SIMULATOR_UNTIL), self.on_accepted);
        let (mut found, trial) = self.search(&simulated)?;
        found.notes.push(match simulated.len() {
            0 if target.plan.can_be_simulated().is_err() => "All candidate plans ran on real processes.".to_owned(),
            0 => {
                "The simulator did not reproduce the failure, so all candidate plans ran on real processes.".to_owned()
            }
            kept => format!(
                "The simulator tried {tried_simulated} plans and accepted {kept}. Shrinking on real \
                 processes started from one of those."
            ),
        });

        let file = RunDirectory::open(self.output.path()).plan();
        let saved = self.output.clear().and_then(|()| self.output.write(|_| found.plan.save(&file)));
        saved.map_err(|error| failed(&error))?;
        let runs = self.measure(&file, &self.store(shrink_output::PLAN_RUNS), args.repeats());
        found.notes.push(describe(&runs));

        let reproduction = trial.latest_reproduction().and_then(|path| FailedRun::load(&path));
        match self.derive_scenario(found.tried, reproduction.iter().chain(original)) {
            Ok(scenario) => found.scenario = Some(scenario),
            Err(reason) => found.notes.push(shrink_scenario::missing(&reason)),
        }
        let report = runs.report.or_else(|| Some(reproduction?.report().clone()));
        Ok((found, report.ok_or_else(|| failed(&"no run of the shrunk plan ended"))?))
    }

    /// Shrinks the first starting plan that reproduces the anomaly. Also returns the trial that reproduced it last.
    fn search(&self, simulated: &[Plan]) -> Result<(Found, RealProcesses), ExitCode> {
        let target = self.target;
        let counts = (self.args.repeats(), self.args.needed());
        let mut real = self.trial(counts, SEARCH_UNTIL);
        if target.plan.can_be_simulated().is_err() {
            real = real.with_original_run(target.plan.clone(), target.plan_dir.clone());
        }
        let anomaly = &target.anomaly;
        let budget = self.budget(SEARCH_UNTIL);
        for (tried, plan) in (1..).zip(&starting_plans(target, simulated)) {
            let Some(mut search) = Search::begin(&real, anomaly, plan, 1, 1, budget, self.on_accepted) else {
                continue;
            };
            search.end_on(Arc::clone(self.stop));
            search.run();
            let tried = tried + search.tried();
            let kept = search.kept();
            let (plan, ended) = search.into_plan(anomaly);
            let found =
                Found { plan, ended, tried, kept, real_s: 0.0, world: "real", notes: Vec::new(), scenario: None };
            if real.has_reproduced() {
                return Ok((found, real));
            }

            // The search trusts the stored run, which does not show that the failure can happen again. Without a
            // new failure there is no result, so these runs have no deadline.
            let mut last = self.trial(counts, 100);
            last.until = None;
            let mut is_shown = last.shows(&found.plan, anomaly).is_some();
            last.until = self.deadline(100);
            for _ in 0..EXTRA_ROUNDS {
                is_shown = is_shown || (self.has_time(100) && last.shows(&found.plan, anomaly).is_some());
            }
            return if is_shown { Ok((found, last)) } else { Err(self.report_not_reproduced(&last)) };
        }
        Err(self.report_not_reproduced(&real))
    }

    fn report_not_reproduced(&self, real: &RealProcesses) -> ExitCode {
        match self.is_stopped() {
            true => report_unknown(&"the search was interrupted before a run had reproduced the failure"),
            false => report_not_reproduced(self.target, real),
        }
    }

    /// Saves and measures the first scenario of these runs that reproduces the anomaly, or else their first scenario.
    fn derive_scenario<'r>(
        &self,
        tried: u64,
        runs: impl Iterator<Item = &'r FailedRun>,
    ) -> Result<ScenarioResult, String> {
        let anomaly = self.anomaly;
        let trial = self.trial((SCENARIO_TRIALS, 1), SCENARIO_UNTIL);
        let candidates = Vec::from_iter(runs.flat_map(|run| run.scenarios(anomaly)));
        let winner = self.has_time(SCENARIO_UNTIL).then(|| trial.race(&candidates, anomaly).winner).flatten();
        let scenario = match winner.map(|(index, _)| &candidates[index]) {
            // A shrunk scenario has been through the passes.
            Some(plan) if !self.target.plan.is_scenario() => self.shrink_scenario(plan, tried).plan,
            found => found.or(candidates.first()).ok_or(NOT_EXPRESSIBLE)?.clone(),
        };
        Ok(self.measure_scenario(&scenario)?.0.result)
    }

    fn measure_scenario(&self, plan: &Plan) -> Result<(Written, FinalRuns), String> {
        let mut written = shrink_scenario::write(self.output, plan, self.anomaly, "")?;
        let file = self.scratch.join("scenario-plan.yaml");
        written.plan.save(&file).map_err(|error| error.to_string())?;
        let store = self.store(shrink_output::SCENARIO_RUNS);
        let runs = self.measure(&file, &store, SCENARIO_RUNS.max(self.args.repeats()));
        written.result.reproduced = runs.reproduced;
        written.result.runs = runs.runs;
        Ok((written, runs))
    }

    /// Returns the store for the runs of the result.
    fn store(&self, name: &str) -> PathBuf {
        if self.output.keeps_runs { self.output.path().join(name) } else { self.scratch.join(format!("result-{name}")) }
    }

    /// Runs a plan `count` times, as far as the budget allows. The runs are stored in `store` and next to it.
    fn measure(&self, file: &Path, store: &Path, count: u32) -> FinalRuns {
        let real = self.trial((1, 1), 100);
        self.progress.show(format!("running the result {}", counted(count.into(), "time")));
        // Each run needs its own store, because it is found through the `latest` link.
        let store_of =
            |number| if number == 1 { store.to_owned() } else { format!("{}-{number}", store.display()).into() };
        let mut stores = (1..=count).map(store_of).take_while(|_| self.has_time(100));
        let _ = std::fs::create_dir_all(store);

        let mut runs = FinalRuns::default();
        let ended = self.workers.collect(|| stores.next(), |store: PathBuf| real.run_plan_file(file, &store));
        for (directory, report) in ended.into_iter().flatten() {
            let facts = Facts::load(&directory, &report);
            let reproduces = facts.is_ok_and(|facts| self.anomaly.is_found_in(&report, &facts));
            runs.runs += 1;
            runs.reproduced += u32::from(reproduces);
            if reproduces || runs.report.is_none() {
                runs.report = Some(report);
            }
        }
        runs
    }
}

/// Returns a derived scenario with the deadlines of the search.
fn hurried(plan: &Plan) -> Plan {
    plan.changed(|plan| {
        plan.phases.converge_within_ms = plan.phases.converge_within_ms.min(TRIAL_DEADLINE_MS);
        for step in plan.steps.iter_mut().filter(|step| step.operation().is_some()) {
            step.within_ms = Some(TRIAL_DEADLINE_MS);
        }
    })
}

fn describe(FinalRuns { reproduced, runs, .. }: &FinalRuns) -> String {
    match runs {
        0 => "No time was left to run the shrunk plan again.".to_owned(),
        _ => format!("The shrunk plan reproduced the failure in {reproduced} of {runs} runs on real processes."),
    }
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
    let jobs = args.jobs.simulations();
    let mut tried = 0;
    if let Some(mut search) =
        Search::begin(simulator, &target.anomaly, &target.plan, jobs, args.seeds, budget, &record_plan)
    {
        search.run();
        tried = search.tried();
    }
    (kept.into_inner().expect("the lock is not poisoned"), tried)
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
