//! Executes a plan, from freshly started nodes to the final reads.
//!
//! A failure does not discard earlier results: a run that ends early heals its faults, and its
//! partial history is checked. The environment starts and stops the nodes, and [`crate::verdicts::judge`]
//! checks the results.
//!
//! [`HarnessResult<T>`] is `Result<T, HarnessError>`: its error is a failure of the harness, not of the
//! system under test. The run calls these methods of the [`Environment`] and its primitives:
//!
//! - `ready_within` returns the startup timeout, and `look_interval` returns the polling interval.
//! - `begin_load` and `end_load` start and stop the workload, and `clients` runs it.
//! - `phase` announces the current phase to the user.
//! - The `keep_*` methods store results in the run's files.
//! - `nodes_tell` returns whether the nodes report their own status, as Hearsay's nodes do.
//! - `ask` sends a request to a node.

mod final_state;
mod nemesis;

use std::cell::RefCell;
use std::pin::pin;
use std::time::Duration;

use futures::channel::oneshot;
use futures::future::{Either, LocalBoxFuture, join3, select};
use hearsay_checkers::{FinalState, Phase};
use hearsay_core::NodeId;

use crate::client::Failover;
use crate::cluster_probe::ClusterProbe;
use crate::ending::final_reads;
use crate::environment::{Environment, unless_ended};
use crate::metrics::Sample;
use crate::observer::Observer;
use crate::outcome::{RunOutcome, phases_until};
use crate::report::ProblemKind;
use crate::units::NS_PER_MS;
use hearsay_faults::{HarnessError, HarnessResult};
use hearsay_plan::internal::Plan;
use nemesis::Nemesis;

/// The maximum time to wait for the cluster to recover after all faults are healed. A subject
/// gets `converge_within` instead if that is longer.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// The number of nodes sampled at once. Thousands of statuses would not fit in the CPU cache.
const SAMPLED_AT_ONCE: usize = 256;
/// The number of samples of a node's counters above which a long run samples less often.
const SAMPLES_MAX: u64 = 10_800;

/// Executes a plan. Failures are reported in [`RunOutcome::problems`].
pub fn run<'a>(plan: &'a Plan, environment: &'a dyn Environment) -> LocalBoxFuture<'a, RunOutcome> {
    // Without boxing, each crate that awaits the future would compile it again.
    Box::pin(run_when_ready(plan, environment))
}

/// Waits until all nodes are ready to serve, and then executes the plan.
async fn run_when_ready(plan: &Plan, environment: &dyn Environment) -> RunOutcome {
    let mut outcome = RunOutcome::default();
    let probe = ClusterProbe::in_environment(plan, environment);
    let startup = async {
        environment.set_up().await?;
        let readiness = probe.wait_until_healthy(environment.ready_within()).await;
        readiness.map_err(|missing| format!("the cluster was not ready to serve {missing}"))?;
        environment.prepare_clients().await;
        Ok::<(), String>(())
    };
    match unless_ended(environment, startup).await {
        None => return outcome,
        Some(Err(message)) => {
            outcome.problem(ProblemKind::Cluster, message);
            return outcome;
        }
        Some(Ok(_)) => {}
    }
    let run = Run { plan, environment, probe: &probe, sampling_error: RefCell::default() };
    if let Err(error) = run.execute(&mut outcome).await {
        outcome.problem(ProblemKind::Harness, error.to_string());
    }
    if let Some(error) = run.sampling_error.into_inner() {
        outcome.problem(ProblemKind::Harness, error.to_string());
    }
    outcome
}

/// A run in progress.
struct Run<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    /// The error that stopped the sampling of counters.
    sampling_error: RefCell<Option<HarnessError>>,
}

impl Run<'_> {
    /// Starts the workload and runs all phases, while sampling the nodes' counters.
    async fn execute(&self, outcome: &mut RunOutcome) -> HarnessResult<()> {
        self.environment.begin_load()?;
        self.probe.restart_clock().await;
        match select(pin!(self.run_phases(outcome)), pin!(self.sample_counters())).await {
            Either::Left((result, _)) => result?,
            Either::Right((never, _)) => match never {},
        }
        // The counters that a campaign limits do not include this idle time.
        self.confirm_convergence(outcome).await
    }

    /// Runs the faults and the clients concurrently, waits for convergence and performs the final
    /// reads. The nemesis injects and heals the faults.
    async fn run_phases(&self, outcome: &mut RunOutcome) -> HarnessResult<()> {
        let mut nemesis = Nemesis::new(self.plan, self.environment, self.probe);
        let observer = Observer::new(self.plan, self.environment, self.probe);
        let (executing, executed) = oneshot::channel();
        let load = join3(
            self.execute_faults(&mut nemesis, executing),
            self.environment.clients(),
            self.announce_phases(executed),
        );
        let ((faults, unstarted_operations, ()), polled) = match &observer {
            Some(observer) => observer.during(load).await,
            None => (load.await, Ok(())),
        };
        let load_ended = self.now();

        nemesis.report_leader_misses(outcome);
        nemesis.report_idle_partitions(outcome);
        outcome.notes.extend(self.environment.failover().map(Failover::note));
        nemesis.report_untested_faults(outcome);
        nemesis.report_unfired_triggers(outcome);
        nemesis.report_overruns(outcome, self.plan.phases.load_ms());
        outcome.faults = nemesis.into_reports();

        let recovered_at = faults.as_ref().ok().and_then(|recovered_at| recovered_at.as_ref().ok().copied().flatten());
        outcome.phases = phases_until(&self.plan.phases, recovered_at, load_ended);
        outcome.note_faults();
        // Drivers run until the cluster has recovered, however late that is.
        let has_programs = self.plan.workload.command().is_some();
        outcome.note_late_recovery(&self.plan.phases, recovered_at.filter(|_| !has_programs));
        // Store the observations so far, in case a later step fails.
        self.environment.keep_observed(&outcome.observed(self.now()))?;

        // `undone` counts the planned operations that never started.
        outcome.undone = unstarted_operations?;
        if let Err(missing) = faults? {
            let message = format!("all faults were healed, but the cluster had not recovered {missing}");
            outcome.problem(ProblemKind::HealNotProven, message);
            if has_programs {
                // A check would mistake the outage for a violation.
                return Ok(());
            }
        }
        polled?;

        if let Some(observer) = &observer {
            let Some(polled) = unless_ended(self.environment, observer.await_agreement()).await else { return Ok(()) };
            polled?;
        }

        if self.environment.primitives().nodes_tell() {
            let final_state = async {
                let (state, explanation) = self.await_convergence(self.now()).await;
                (
                    FinalState { nodes: self.collect_end_state(state.converged_after.is_some()).await, ..state },
                    explanation,
                )
            };
            let Some((state, explanation)) = unless_ended(self.environment, final_state).await else {
                return Ok(());
            };
            self.environment.keep_final_state(&state)?;
            (outcome.final_state, outcome.pending) = (Some(state), explanation);
        }

        self.environment.phase(if has_programs { "final checks" } else { "final reads" }, None);
        let from = self.now();
        if let Some(read) = unless_ended(self.environment, self.environment.final_reads()).await {
            read?;
            outcome.phases.push(Phase { name: final_reads::PHASE.to_owned(), from, to: self.now() });
        }
        self.environment.keep_observed(&outcome.observed(self.now()))
    }

    fn now(&self) -> u64 {
        self.environment.primitives().now()
    }

    /// Executes the faults and verifies that the cluster recovers. Returns the time of recovery,
    /// `None` if the run ended early, or the unmet requirements. Drops `executing` after the last fault.
    async fn execute_faults(
        &self,
        nemesis: &mut Nemesis<'_>,
        executing: oneshot::Sender<()>,
    ) -> HarnessResult<Result<Option<u64>, String>> {
        nemesis.run().await?;
        drop(executing);

        let recovery = async {
            if !self.plan.is_paced() {
                self.environment.primitives().sleep_until(self.plan.phases.faults_until_ms() * NS_PER_MS).await;
            }
            // Some systems reconnect to a peer only after a long delay, which their campaigns allow for.
            let allowed_ms = self.plan.subject.as_ref().map_or(0, |_| self.plan.phases.converge_within_ms);
            // The verification of the last fault may have used a part of that time.
            let used_ms = (self.now() / NS_PER_MS).saturating_sub(self.plan.phases.load_ms());
            let allowed = Duration::from_millis(allowed_ms.saturating_sub(used_ms));
            self.probe.wait_until_healthy(RECOVERY_TIMEOUT.max(allowed)).await
        };
        Ok(match unless_ended(self.environment, recovery).await {
            None => Ok(None),
            Some(recovery) => recovery.inspect(|_| self.environment.cluster_recovered()).map(|_| Some(self.now())),
        })
    }

    /// Announces each phase and ends the workload after the last one. The fault phase of a paced plan
    /// ends as soon as its faults are `executed`.
    async fn announce_phases(&self, mut executed: oneshot::Receiver<()>) {
        let phases = self.plan.phases;
        let mut until_ms = 0;
        for (name, duration_ms) in
            [("warm-up", phases.warmup_ms), ("faults", phases.faults_ms), ("healed", phases.healed_ms)]
        {
            self.environment.phase(name, Some(Duration::from_millis(duration_ms)));
            until_ms += duration_ms;
            let end = self.environment.primitives().sleep_until(until_ms * NS_PER_MS);
            let end = async {
                if name == "faults" && self.plan.is_paced() {
                    select(end, &mut executed).await;
                    until_ms = self.now() / NS_PER_MS;
                } else {
                    end.await;
                }
            };
            if unless_ended(self.environment, end).await.is_none() {
                break;
            }
        }
        self.environment.end_load();
    }

    /// Periodically samples the counters of all available nodes. A failure stops only the sampling,
    /// and is reported when the run ends.
    async fn sample_counters(&self) -> std::convert::Infallible {
        if !self.environment.primitives().nodes_tell() {
            return std::future::pending().await;
        }
        let interval =
            self.environment.sample_interval().max(Duration::from_millis(self.plan.phases.load_ms() / SAMPLES_MAX));
        loop {
            let mut time = None;
            for nodes in self.probe.present().chunks(SAMPLED_AT_ONCE) {
                let statuses = self.probe.sampled_statuses(nodes.iter().copied()).await;
                let time = *time.get_or_insert(self.now());
                let store =
                    |(node, status): (&NodeId, _)| self.environment.keep_sample(&Sample::of(time, *node, status));
                if let Err(error) = statuses.iter().try_for_each(store) {
                    self.sampling_error.replace(Some(error));
                    return std::future::pending().await;
                }
            }
            self.environment.primitives().sleep(interval).await;
        }
    }
}
