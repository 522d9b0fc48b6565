//! The first stage: executes a plan, from freshly started nodes to the final reads, and decides no verdict.
//!
//! ```text
//! start -> ready -> warm-up -> faults -> recovered -> healed phase -> converged -> final reads
//! ```
//!
//! This is sequential async code that takes all time and I/O from an [`Environment`], which also starts and stops the
//! nodes. A run that ends early heals its faults, and keeps the record so far.

pub mod client;
pub(crate) mod deadline;
mod disk_budget;
pub(crate) mod environment;
mod final_state;
mod half_connected;
mod load_end;
mod nemesis;
mod observer;
mod operator;
mod pending_work;
mod polled_keys;
mod preload;
pub(crate) mod probe;
mod recovery;
mod spares;

use std::cell::Cell;
use std::pin::pin;
use std::time::Duration;

use futures::future::{FutureExt, LocalBoxFuture, OptionFuture, join3, select};
use hearsay_checkers::Phase;

use hearsay_faults::{HarnessError, HarnessResult};
use hearsay_plan::Plan;
use hearsay_support::NS_PER_MS;

use crate::record::{ProblemKind, RunOutcome, SECOND, Sample, phases_until, seconds};
use crate::schedule::final_reads::PHASE;
use crate::schedule::recovery_limit;
use client::pace::Pace;
use client::preload::{Access, NodeClient, PreloadClient, number_in};
use client::steps::{CommandEnd, Copies, NO_VALUE, StepRequest, StepResponse};
use client::{CallError, FOREIGN_VALUE, Failover, decode_value, entries_of_node, looks_at_node};
use deadline::{Clock, Deadline, Pauses};
use environment::{Environment, alongside, before, unless_ended};
use load_end::Stage;
use nemesis::{Nemesis, ScheduleEnd};
use observer::{Observer, inspect};
use polled_keys::PolledKeys;
use preload::{FillError, Preloader};
use probe::{ClusterProbe, Proof, ScanError};
use recovery::{AgreementWait, ServiceWait};

/// The number of nodes sampled at once. Thousands of statuses would not fit in the CPU cache.
const SAMPLED_AT_ONCE: usize = 256;
/// The number of samples of a node's counters above which a long run samples less often.
const SAMPLES_MAX: u64 = 10_800;

const PRELOAD_HELP: &str = "check that the client stores any key and values of `preload.value_bytes`, or lower \
                            `preload.keys` or `preload.clients`";

/// The reason why a run does not reach its end.
#[derive(Debug, thiserror::Error)]
enum Stop {
    #[error(transparent)]
    Harness(#[from] HarnessError),
    /// The message of the environment.
    #[error("{0}")]
    SetUp(String),
    #[error("the cluster was not ready to serve {0}")]
    NotReady(String),
    #[error("{0}; {PRELOAD_HELP}")]
    Preload(FillError),
    /// The record already has the reason.
    #[error("the run ended early")]
    Ended,
}

/// The parts of a run that all of its activities use.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
}

/// A run whose cluster is ready.
struct Execution<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    preloader: Option<&'a Preloader<'a>>,
    /// The time that the cluster needed to start.
    startup: Duration,
    stage: Cell<Stage>,
    /// The nanoseconds for which the workload continued because of damage.
    overtime: Cell<u64>,
    /// Whether a check has waited in vain for all of `converge_within`. The later checks share that deadline.
    is_overdue: Cell<bool>,
}

/// Executes a plan. Failures are reported in [`RunOutcome::problems`].
pub fn run<'a>(plan: &'a Plan, environment: &'a dyn Environment) -> LocalBoxFuture<'a, RunOutcome> {
    // Without boxing, each crate that awaits the future would compile it again.
    Box::pin(async move {
        let mut outcome = RunOutcome::default();
        let probe = &mut ClusterProbe::from_plan(plan, environment.primitives(), environment.look_interval());
        probe.clock = Some(environment);
        let mut preloader = Preloader::new(Context { plan, environment, probe });
        match execute(Context { plan, environment, probe }, &mut preloader, &mut outcome).await {
            Ok(()) | Err(Stop::Ended) => {}
            Err(stop @ Stop::Harness(_)) => outcome.problem(ProblemKind::Harness, stop.to_string()),
            Err(stop) => outcome.problem(ProblemKind::Cluster, stop.to_string()),
        }
        if let Some(preloader) = preloader {
            preloader.finish();
        }
        outcome
    })
}

/// The entire flow of a run.
async fn execute<'a>(
    context: Context<'a>,
    preloader: &mut Option<Preloader<'a>>,
    outcome: &mut RunOutcome,
) -> Result<(), Stop> {
    let Context { plan, environment, probe } = context;
    let startup = unless_ended(environment, start(context)).await.ok_or(Stop::Ended)??;
    // The cluster has started, so the exit of a node is now a result of the run and not an error of its setup.
    if unless_ended(environment, environment.prepare_clients()).await.is_none() {
        let message = "the run ended before its workload, while Hearsay tried the operations that a client may lack";
        outcome.problem(ProblemKind::DidNotEnd, message);
    }
    fill(context, preloader, startup, outcome).await?;
    let plan = unless_ended(environment, environment.calibrate(startup)).await.transpose()?.flatten().unwrap_or(plan);
    outcome.notes.extend(plan.describe_fit());

    let run = Execution {
        plan,
        environment,
        probe,
        preloader: preloader.as_ref(),
        startup,
        stage: Cell::new(Stage::Faults),
        overtime: Cell::new(0),
        is_overdue: Cell::new(false),
    };
    environment.begin_load()?;
    probe.restart_clock().await;
    let mut sampled = Ok(());
    let phases = async {
        let observer = Observer::new(run.context());
        let mut watched = Ok(());
        let watch = async { watched = half_connected::watch(run.context(), observer.as_ref()).await };
        let load = async {
            let end = run.load_under_faults(observer.as_ref(), outcome).await?;
            run.compare_replicas(observer.as_ref(), outcome).await.map(|()| end)
        };
        let end = alongside(watch, load).await?;
        watched?;
        outcome.notes.extend(probe.half_connected.borrow().notes());
        // The readers would use nodes that have never joined.
        if end == ScheduleEnd::Incomplete { Err(Stop::Ended) } else { run.final_reads(outcome).await }
    };
    let ended = alongside(async { sampled = run.sample_counters().await }, phases).await;
    outcome.unless_failed(sampled);
    ended?;

    // The counters that a campaign limits do not include this idle time.
    run.confirm_convergence(outcome).await?;
    unless_ended(environment, OptionFuture::from(run.preloader.map(|it| it.check(run.is_overdue.get())))).await;
    Ok(())
}

/// Waits until all nodes are ready to serve, and returns the time that this took.
async fn start(Context { environment, probe, .. }: Context<'_>) -> Result<Duration, Stop> {
    let began = environment.now();
    environment.set_up().await.map_err(|error| Stop::SetUp(error.0))?;
    probe.wait_until_healthy(environment.ready_within()).await.map_err(|error| Stop::NotReady(error.0))?;
    Ok(Duration::from_nanos(environment.now().saturating_sub(began)))
}

/// Writes the preloaded keys. If the subject refuses them, a standard campaign continues without them, but it can pass
/// only if the client does not support them.
async fn fill<'a>(
    context: Context<'a>,
    preloader: &mut Option<Preloader<'a>>,
    startup: Duration,
    outcome: &mut RunOutcome,
) -> Result<(), Stop> {
    let Some(filling) = preloader else { return Ok(()) };
    match unless_ended(context.environment, filling.fill(recovery_limit(context.plan, startup))).await {
        None | Some(Ok(())) => {}
        Some(Err(FillError::Harness(error))) => return Err(error.into()),
        Some(Err(error)) if context.plan.preload.is_some_and(|it| it.within_ms.is_none()) => {
            return Err(Stop::Preload(error));
        }
        Some(Err(error)) => {
            let message = format!("the run has no preload, because {error}");
            if let FillError::Unsupported(_) = error {
                outcome.notes.push(message);
            } else {
                let help = "if the system cannot store such keys, let its client answer `unsupported`";
                outcome.problem(ProblemKind::OperationNeverSucceeded, format!("{message}; {help}"));
            }
            if let Some(preloader) = preloader.take() {
                preloader.finish();
            }
        }
    }
    Ok(())
}

impl<'a> Execution<'a> {
    fn context(&self) -> Context<'a> {
        Context { plan: self.plan, environment: self.environment, probe: self.probe }
    }

    fn now(&self) -> u64 {
        self.environment.now()
    }

    /// Returns the nanoseconds that the cluster gets to recover.
    fn limit(&self) -> u64 {
        recovery_limit(self.plan, self.startup).as_nanos() as u64
    }

    async fn unless_ended<T>(&self, work: impl Future<Output = T>) -> Result<T, Stop> {
        unless_ended(self.environment, work).await.ok_or(Stop::Ended)
    }

    /// Runs the faults and the clients concurrently. Returns the way in which the faults ended.
    async fn load_under_faults(
        &self,
        observer: Option<&Observer<'a>>,
        outcome: &mut RunOutcome,
    ) -> Result<ScheduleEnd, Stop> {
        self.environment.facts().recovery.get_or_insert_default().limit = self.limit();
        let mut nemesis = Nemesis::new(self.context(), self.preloader, observer, self.startup);
        let give_up = |stage| if let Stage::Recovered(_) = stage { stage } else { Stage::Failed };
        let faults = self.execute_faults(&mut nemesis).inspect(|_| self.stage.update(give_up));
        let load = join3(faults, self.environment.clients(), self.time_load(observer));
        let context = self.context();
        let watches = join3(
            spares::admit_spares(context),
            pending_work::watch_hints(context),
            disk_budget::ration_writes(context),
        );
        let load = alongside(watches, load);
        let ((faults, unstarted, load_stopped), polled) = match observer {
            Some(observer) => observer.during(load).await,
            None => (load.await, Ok(())),
        };

        let recovered_at = if let Stage::Recovered(at) = self.stage.get() { Some(at) } else { None };
        outcome.phases = phases_until(nemesis.warmup_end(), recovered_at, self.now());
        outcome.notes.extend(self.environment.failover().map(Failover::note));
        outcome.notes.extend(self.environment.pace().and_then(|pace| pace.state().ration.note()));
        nemesis.record(outcome, load_stopped);
        let overtime = Some(self.overtime.get()).filter(|time| *time >= SECOND).map(seconds);
        outcome.notes.extend(
            overtime.map(|time| format!("the workload continued for {time} to see whether the cluster recovers")),
        );
        // Drivers run until the cluster has recovered, however late that is.
        let has_programs = self.plan.workload.command().is_some();
        if !has_programs && self.plan.phases.healed_ms > 0 {
            outcome.note_late_recovery(recovered_at, load_stopped);
        }

        // Store the observations so far, in case a later step fails.
        self.environment.keep_observed(&outcome.observed(self.now()))?;
        outcome.undone = unstarted?;
        if self.plan.is_scenario() {
            // The steps decide when the workload ends.
            outcome.undone.remaining = 0;
        }
        let end = faults?;
        if let Some(problem) = end.problem() {
            outcome.problem_at(load_stopped, ProblemKind::HealNotProven, problem);
            // A check would mistake the outage, or the unfinished repair, for a violation.
            if has_programs || end == ScheduleEnd::Abandoned {
                return Err(Stop::Ended);
            }
        }
        polled?;
        Ok(end)
    }

    /// Waits until the nodes agree, and records their final state.
    async fn compare_replicas(&self, observer: Option<&Observer<'_>>, outcome: &mut RunOutcome) -> Result<(), Stop> {
        let began = self.bring_to_rest(outcome).await?;
        if let Some(observer) = observer {
            self.is_overdue.set(self.unless_ended(observer.await_agreement(began)).await??);
        }
        if self.environment.primitives().nodes_tell() {
            self.kill_lost_replicas().await?;
            let deadline = Deadline::of_convergence(self.environment, self.plan);
            let (mut state, explanation) = self.unless_ended(self.await_convergence(&deadline)).await?;
            state.nodes = self.unless_ended(self.collect_end_state(state.converged_after.is_some())).await?;
            self.is_overdue.update(|is_overdue| is_overdue || state.converged_after.is_none());
            self.environment.keep_final_state(&state)?;
            outcome.final_state = Some(state);
            outcome.pending = explanation;
        }
        Ok(())
    }

    async fn final_reads(&self, outcome: &mut RunOutcome) -> Result<(), Stop> {
        self.environment.phase(self.plan.workload.command().map_or("final reads", |_| "final checks"), None);
        unless_ended(self.environment, half_connected::add_final_readers(self.context())).await;
        let from = self.now();
        let read = unless_ended(self.environment, self.environment.final_reads()).await.transpose()?;
        outcome.phases.extend(read.map(|()| Phase { name: PHASE.to_owned(), from, to: self.now() }));
        self.environment.keep_observed(&outcome.observed(self.now()))?;
        read.ok_or(Stop::Ended)
    }

    /// Executes the faults and verifies that the cluster recovers. [`Execution::stage`] follows the progress.
    async fn execute_faults(&self, nemesis: &mut Nemesis<'_>) -> HarnessResult<ScheduleEnd> {
        let end = nemesis.run().await?;
        self.stage.set(if end == ScheduleEnd::Complete { Stage::Recovery } else { Stage::Failed });
        let follows_clock = !self.plan.is_paced() && !self.plan.is_scenario();
        let faults_end = if follows_clock { nemesis.faults_end().max(self.now()) } else { self.now() };
        nemesis.finish(end == ScheduleEnd::Interrupted).await?;
        if end.problem().is_some() {
            return Ok(end);
        }

        let recovery = async {
            self.environment.sleep_until(faults_end).await;
            // The verifications of single faults may have used a part of the time.
            let limit = recovery_limit(self.plan, self.startup);
            let used = Duration::from_nanos(self.now().saturating_sub(faults_end));
            self.probe.wait_until_healthy(limit.saturating_sub(used).max(limit / 6)).await
        };
        let Some(proof) = unless_ended(self.environment, recovery).await else { return Ok(end) };
        if let Err(missing) = proof {
            self.environment.facts().recovery.get_or_insert_default().unmet = Some(missing.clone().0);
            return Ok(ScheduleEnd::NotRecovered(missing.0));
        }
        self.environment.cluster_recovered();
        if let Some(pace) = self.environment.pace()
            && self.plan.abilities().reports_status
        {
            // The status of the nodes has shown that the earlier failures are over.
            pace.state().service.restart(Some(self.now()));
        }
        self.stage.set(Stage::Recovered(self.now()));
        if !self.plan.is_scenario() {
            self.environment.phase("healed", Some(Duration::from_millis(self.plan.phases.healed_ms)));
        }
        Ok(end)
    }

    /// Announces the first phases, changes preloaded keys, and ends the workload. Returns the time of that end.
    async fn time_load(&self, observer: Option<&Observer<'_>>) -> u64 {
        let phases = self.plan.phases;
        let announcements = async {
            self.environment.phase("warm-up", Some(Duration::from_millis(phases.warmup_ms)));
            self.environment.sleep_until(phases.warmup_ms * NS_PER_MS).await;
            if phases.faults_ms > 0 {
                self.environment.phase("faults", Some(Duration::from_millis(phases.faults_ms)));
            }
        };
        let announcements = OptionFuture::from((!self.plan.is_scenario()).then_some(announcements));
        let changes = OptionFuture::from(self.preloader.map(|preloader| preloader.change_keys(self.plan)));
        let background = join3(announcements, changes, std::future::pending::<()>());
        unless_ended(self.environment, select(pin!(background), pin!(self.await_load_end(observer)))).await;

        self.environment.end_load();
        if let Some(pace) = self.environment.pace() {
            pace.state().ended = self.now();
        }
        self.now()
    }

    /// Periodically samples the counters of all available nodes, until a sample cannot be stored.
    async fn sample_counters(&self) -> HarnessResult<()> {
        let longest = Duration::from_millis(self.plan.phases.load_ms() / SAMPLES_MAX);
        while self.environment.primitives().nodes_tell() {
            let mut time = None;
            for nodes in self.probe.present().chunks(SAMPLED_AT_ONCE) {
                for (node, status) in self.probe.sampled_statuses(nodes.iter().copied()).await {
                    self.environment.keep_sample(&Sample::of(*time.get_or_insert(self.now()), node, &status))?;
                }
            }
            self.environment.primitives().sleep(self.environment.sample_interval().max(longest)).await;
        }
        Ok(())
    }
}
