//! Executes single runs for the [`pool`](super::pool): in child processes, or in the simulator.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use hearsay_checkers::Judgement;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{Problem, ProblemKind};
use hearsay_engine::store::load_case;
use hearsay_plan::Plan;
use hearsay_report::batch::matrix::Operations;
use hearsay_sim::{Settings, Simulated, simulate};
use hearsay_workloads::Expectation;

use crate::{BatchError, Children, watch_signals};

/// One run to execute.
#[derive(Clone, Debug)]
pub struct Job {
    /// The index of the series to which the run belongs.
    pub series: usize,
    /// The seed of the run.
    pub seed: u64,
    /// The stored plan, if this job replays a failed run.
    pub plan: Option<PathBuf>,
}

/// The result of a job.
#[derive(Clone, Debug)]
pub enum JobResult {
    /// The run has a report. Its operations are counted only if the executor was asked to.
    Reported(Box<RunReport>, Operations),
    /// The run ended without a report, for this reason.
    Crashed(String),
    /// A signal ended the run before it had a report.
    Cancelled,
}

/// Executes jobs on several threads.
pub trait Executor: Sync {
    /// Executes one job. An error ends the batch.
    fn execute(&self, job: &Job) -> Result<JobResult, BatchError>;

    /// Returns whether a signal asked the batch to stop.
    fn is_interrupted(&self) -> bool;
}

/// Executes each job in a child process, which has its own sandbox.
pub struct Processes<C> {
    children: Children,
    command: C,
    counts_operations: bool,
}

impl<C: Fn(&Job) -> Command + Sync> Processes<C> {
    /// Creates the executor. This blocks signals, so it must be called before any thread starts.
    /// `command` builds the child process of a job, which must print its report as JSON.
    pub fn new(command: C, counts_operations: bool) -> Result<Processes<C>, BatchError> {
        Ok(Processes { children: Children::new()?, command, counts_operations })
    }
}

impl<C: Fn(&Job) -> Command + Sync> Executor for Processes<C> {
    fn execute(&self, job: &Job) -> Result<JobResult, BatchError> {
        let mut command = (self.command)(job);
        command.stdout(Stdio::piped());
        let ended = match self.children.run(command, drop) {
            Ok(Some(ended)) => ended,
            Ok(None) => return Ok(JobResult::Cancelled),
            Err(error) => return Ok(JobResult::Crashed(error.to_string())),
        };

        Ok(match serde_json::from_slice::<RunReport>(&ended.printed) {
            Ok(report) => {
                // A run whose workload never started has no history.
                let case = self.counts_operations.then(|| load_case(Path::new(&report.directory)).ok()).flatten();
                JobResult::Reported(Box::new(report), case.as_ref().map(Operations::of).unwrap_or_default())
            }
            Err(_) if self.is_interrupted() => JobResult::Cancelled,
            Err(_) => {
                let printed: serde_json::Value = serde_json::from_slice(&ended.printed).unwrap_or_default();
                let error = printed["error"].as_str().and_then(|error| error.lines().next());
                let error = error.map_or(String::new(), |error| format!(": {error}"));
                JobResult::Crashed(format!("{ended} without a verdict{error}"))
            }
        })
    }

    fn is_interrupted(&self) -> bool {
        self.children.is_interrupted()
    }
}

/// Records that a run's files could not be written. The run no longer passes, but a violation
/// remains a violation.
pub fn record_store_failure(report: &mut RunReport, message: String) {
    report.problems.push(Problem::new(ProblemKind::Harness, message));
    report.outcome = report.outcome.max(Outcome::HarnessFailed);
    report.exit_code = report.outcome.exit_code();
}

/// Identifies the violations that compete for a cell's counterexample: the series, the model, and
/// whether the model was promised.
type CellKey = (usize, String, bool);

/// Executes each job in the simulator. It stores the runs that were not as expected, and the runs
/// that are the counterexamples of a matrix.
pub struct SimulatedJobs<P, S> {
    plan_of: P,
    store: S,
    simulator: Simulator,
}

impl<P, S> SimulatedJobs<P, S>
where
    P: Fn(&Job) -> Plan + Sync,
    S: Fn(&Job, &Plan, &Simulated, &mut RunReport) -> Result<(), String> + Sync,
{
    /// Creates the executor. This blocks signals, so it must be called before any thread starts.
    /// `store` writes a run to the store and records its directory in the report.
    pub fn new(plan_of: P, store: S, store_all: bool) -> Result<SimulatedJobs<P, S>, BatchError> {
        Ok(SimulatedJobs { plan_of, store, simulator: Simulator::new(store_all)? })
    }
}

impl<P, S> Executor for SimulatedJobs<P, S>
where
    P: Fn(&Job) -> Plan + Sync,
    S: Fn(&Job, &Plan, &Simulated, &mut RunReport) -> Result<(), String> + Sync,
{
    fn execute(&self, job: &Job) -> Result<JobResult, BatchError> {
        let plan = (self.plan_of)(job);
        Ok(self.simulator.simulate(job, &plan, |simulated, report| (self.store)(job, &plan, simulated, report)))
    }

    fn is_interrupted(&self) -> bool {
        self.simulator.is_interrupted()
    }
}

/// Simulates plans, and decides which runs are stored.
pub(crate) struct Simulator {
    store_all: bool,
    interrupted: Arc<AtomicBool>,
    lowest_violating_seeds: Mutex<BTreeMap<CellKey, u64>>,
}

impl Simulator {
    pub(crate) fn new(store_all: bool) -> Result<Simulator, BatchError> {
        let interrupted = watch_signals(Arc::default())?;
        Ok(Simulator { store_all, interrupted, lowest_violating_seeds: Mutex::default() })
    }

    pub(crate) fn simulate(
        &self,
        job: &Job,
        plan: &Plan,
        store: impl FnOnce(&Simulated, &mut RunReport) -> Result<(), String>,
    ) -> JobResult {
        let simulated = simulate(plan, Settings::default());
        let mut report = simulated.build_report(plan, String::new(), String::new());
        let must_store =
            self.is_first_counterexample(job, &report) || self.store_all || report.outcome != Outcome::AsExpected;
        if must_store && let Err(message) = store(&simulated, &mut report) {
            record_store_failure(&mut report, message);
        }
        let case = simulated.case.as_ref().and_then(|case| case.as_ref().ok());
        JobResult::Reported(Box::new(report), case.map(Operations::of).unwrap_or_default())
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }

    /// Returns whether no run with a lower seed has violated one of the models that this run
    /// violates.
    fn is_first_counterexample(&self, job: &Job, report: &RunReport) -> bool {
        let mut seeds = self.lowest_violating_seeds.lock().expect("the lock is not poisoned");
        let mut is_first = false;
        for judged in report.verdicts.iter().filter(|judged| judged.verdict.judgement == Judgement::Violated) {
            let key = (job.series, judged.verdict.checker.clone(), judged.expectation == Expectation::Holds);
            let lowest = seeds.entry(key).or_insert(job.seed);
            *lowest = job.seed.min(*lowest);
            is_first |= *lowest == job.seed;
        }
        is_first
    }
}
