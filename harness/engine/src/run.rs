//! One run of a plan, from nodes that were just started to the final reads.
//!
//! What goes wrong on the way does not undo what was seen: a run that ends early is healed, and judged by what there is. Left out:
//! starting and ending the nodes (the environment's), and judging ([`super::judge`]).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures::future::{Either, LocalBoxFuture, join3, select};
use hearsay_checkers::{FinalNode, FinalState, Phase};
use hearsay_core::{ClientRequest, NodeId};

use super::cluster_probe::ClusterProbe;
use super::convergence::{differing, final_entries, keeps, kept};
use super::end_state::{self, Pruning};
use super::environment::{Environment, unless_ended};
use super::final_reads;
use super::metrics::Sample;
use super::nemesis::Nemesis;
use super::outcome::{RunOutcome, phases_until, tombstones_collected};
use super::pending::{LastLook, pending};
use crate::report::ProblemKind;
use hearsay_faults::{Done, HarnessError};
use hearsay_plan::Plan;

/// Longest wait, when all faults are healed, for the whole cluster.
const WHOLE_WITHIN: Duration = Duration::from_secs(30);
/// Nodes that are sampled at once. The statuses of thousands would not fit into the processor's cache together.
const SAMPLED_AT_ONCE: usize = 256;
const MILLISECOND: u64 = 1_000_000;

/// Carries out a plan. Failures are among the problems of what it brought.
pub fn run<'a>(plan: &'a Plan, environment: &'a dyn Environment) -> LocalBoxFuture<'a, RunOutcome> {
    // Boxed, since a future is compiled again in each crate that awaits it.
    Box::pin(run_when_ready(plan, environment))
}

async fn run_when_ready(plan: &Plan, environment: &dyn Environment) -> RunOutcome {
    let mut outcome = RunOutcome::default();
    let probe = ClusterProbe::new(plan, environment.primitives(), environment.look_interval());
    match unless_ended(environment, probe.prove_whole(environment.ready_within())).await {
        None => return outcome,
        Some(Err(missing)) => {
            outcome.problem(ProblemKind::Cluster, format!("the cluster was not ready to serve {missing}"));
            return outcome;
        }
        Some(Ok(_)) => {}
    }
    let run = Run { plan, environment, probe: &probe, unsampled: RefCell::default() };
    if let Err(error) = run.carry_out(&mut outcome).await {
        outcome.problem(ProblemKind::Harness, error.to_string());
    }
    if let Some(error) = run.unsampled.into_inner() {
        outcome.problem(ProblemKind::Harness, error.to_string());
    }
    outcome
}

struct Run<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    /// Why no more samples are taken.
    unsampled: RefCell<Option<HarnessError>>,
}

impl Run<'_> {
    async fn carry_out(&self, outcome: &mut RunOutcome) -> Done<()> {
        self.environment.begin_load()?;
        match select(pin!(self.phases(outcome)), pin!(self.sample())).await {
            Either::Left((done, _)) => done,
            Either::Right((never, _)) => match never {},
        }
    }

    async fn phases(&self, outcome: &mut RunOutcome) -> Done<()> {
        let mut nemesis = Nemesis::new(self.plan, self.environment, self.probe);
        let (faults, undone, ()) = join3(self.faults(&mut nemesis), self.environment.clients(), self.clock()).await;
        let load_ended = self.now();
        nemesis.report_leader_misses(outcome);
        outcome.faults = nemesis.into_reports();
        let healed = faults.as_ref().ok().and_then(|healed| healed.as_ref().ok().copied().flatten());
        outcome.phases = phases_until(&self.plan.phases, healed, load_ended);
        outcome.note_faults();
        // What was seen until here is kept, whatever happens next.
        self.environment.keep_observed(&outcome.observed(self.now()))?;
        outcome.undone = undone?;
        if let Err(missing) = faults? {
            let message = format!("all faults were healed, but the cluster had not recovered {missing}");
            outcome.problem(ProblemKind::HealNotProven, message);
        }
        if self.environment.primitives().nodes_tell() {
            let Some((state, told)) = unless_ended(self.environment, self.converge()).await else { return Ok(()) };
            self.environment.keep_final_state(&state)?;
            (outcome.final_state, outcome.pending) = (Some(state), told);
        }
        self.environment.phase("final reads", None);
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

    /// Faults, then the proof that nothing is broken any more: when that was, or what was missing. `None` when the run was ended before.
    async fn faults(&self, nemesis: &mut Nemesis<'_>) -> Done<Result<Option<u64>, String>> {
        nemesis.run().await?;
        let whole = async {
            let faults_end = self.plan.phases.faults_until_ms() * MILLISECOND;
            self.environment.primitives().sleep_until(faults_end).await;
            self.probe.prove_whole(WHOLE_WITHIN).await
        };
        Ok(match unless_ended(self.environment, whole).await {
            None => Ok(None),
            Some(whole) => whole.map(|_| Some(self.now())),
        })
    }

    /// Announces the phases and ends the load when its time has come.
    async fn clock(&self) {
        let phases = self.plan.phases;
        let mut until_ms = 0;
        for (name, lasts_ms) in
            [("warm-up", phases.warmup_ms), ("faults", phases.faults_ms), ("healed", phases.healed_ms)]
        {
            self.environment.phase(name, Some(Duration::from_millis(lasts_ms)));
            until_ms += lasts_ms;
            let end = self.environment.primitives().sleep_until(until_ms * MILLISECOND);
            if unless_ended(self.environment, end).await.is_none() {
                break;
            }
        }
        self.environment.end_load();
    }

    /// Samples the counters of all nodes that are up. Nothing is judged by them, so a failure ends the samples alone.
    async fn sample(&self) -> std::convert::Infallible {
        if !self.environment.primitives().nodes_tell() {
            return std::future::pending().await;
        }
        loop {
            let mut time = None;
            for nodes in self.probe.present().chunks(SAMPLED_AT_ONCE) {
                let statuses = self.probe.sampled_statuses(nodes.iter().copied()).await;
                let time = *time.get_or_insert(self.now());
                let keep =
                    |(node, status): (&NodeId, _)| self.environment.keep_sample(&Sample::of(time, *node, status));
                if let Err(error) = statuses.iter().try_for_each(keep) {
                    self.unsampled.replace(Some(error));
                    return std::future::pending().await;
                }
            }
            self.environment.primitives().sleep(self.environment.sample_interval()).await;
        }
    }

    /// Looks at all that is stored until all replicas are equal or the time is over: what was seen last, and what is pending then.
    async fn converge(&self) -> (FinalState, Vec<String>) {
        let (cluster, kind) = (&self.plan.cluster, self.plan.workload.kind());
        let deadline = self.plan.phases.converge_within_ms * MILLISECOND;
        self.environment.phase("waiting for convergence", Some(Duration::from_nanos(deadline)));
        let members = self.probe.members();
        let statuses = || self.probe.statuses(members.iter().copied());
        let (began, mut before) = (self.now(), None);
        let (scans, converged_after) = loop {
            let scans = self.probe.scans(members.iter().copied(), kind).await;
            let (now, waited) = (self.now(), self.now() - began);
            let collected = tombstones_collected(self.plan, now);
            let equal = differing(&scans, usize::from(cluster.replication), collected).is_empty();
            if equal && (!keeps(cluster) || kept(&statuses().await).is_empty()) {
                break (scans, Some(waited));
            }
            if waited >= deadline {
                break (scans, None);
            }
            if before.is_none() && waited >= deadline / 2 {
                before = Some((statuses().await, now));
            }
            self.environment.primitives().sleep(self.environment.look_interval()).await;
        };
        let mut told = Vec::new();
        if converged_after.is_none() {
            let (statuses, now) = (statuses().await, self.now());
            let before = before.as_ref().map(|(statuses, at)| (statuses, now.saturating_sub(*at)));
            let tombstones_collected = tombstones_collected(self.plan, now);
            told = pending(self.plan, &LastLook { scans: &scans, tombstones_collected, statuses: &statuses, before });
        }
        let nodes = self.end_state(converged_after.is_some()).await;
        let (entries, unreachable) = final_entries(&scans, kind);
        let replication = u64::from(cluster.replication);
        (FinalState { replication, converged_after, deadline, entries, unreachable, nodes }, told)
    }

    /// What the nodes say of themselves at the end, where somebody wants to know.
    async fn end_state(&self, is_equal: bool) -> Vec<FinalNode> {
        if !end_state::is_asked(self.plan) {
            return Vec::new();
        }
        let primitives = self.environment.primitives();
        let members = self.probe.members();
        let mut second = BTreeMap::new();
        for &node in members.iter().filter(|_| is_equal && end_state::compares_twice(self.plan)) {
            if primitives.ask(node, ClientRequest::Repair).await.is_ok()
                && let Ok(answer) = primitives.ask(node, ClientRequest::Repair).await
            {
                second.extend(end_state::second_exchange(&answer).map(|second| (node, second)));
            }
        }
        let mut pruning = Pruning::new(self.plan);
        let statuses = loop {
            let statuses = self.probe.statuses(members.iter().copied()).await;
            let Some(round) = pruning.wait(&statuses) else { break statuses };
            primitives.sleep(round).await;
        };
        end_state::final_nodes(self.plan, &statuses, &second)
    }
}
