//! Waits until the replicas of Hearsay's own nodes agree, and verifies that the agreement lasts.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::{FinalEntry, FinalNode, FinalState};
use hearsay_core::{ClientRequest, Conflict, Key};
use hearsay_faults::{Evidence, HarnessResult, KillTime, Step};
use hearsay_plan::topology_at_end;
use hearsay_workloads::{DataKind, Expectation};

use super::probe::convergence::{Scans, add_siblings, differing_from, final_entries, undelivered_hints, watch_time};
use super::probe::end_state;
use super::probe::end_state::Pruning;
use super::probe::pending::{LastPoll, pending};
use super::{Deadline, Execution, Pauses, unless_ended};
use crate::record::{RunOutcome, seconds};
use crate::schedule::{Topic, tombstones_collected};

/// The largest cluster that is watched after the final reads. An idle large cluster is costly to run.
const WATCHED_NODES_MAX: usize = 64;
/// The pause between two comparisons of the nodes' digests.
const WATCH_INTERVAL: Duration = Duration::from_millis(200);

impl Execution<'_> {
    /// Kills the lost nodes that still reach a member. Their replicas are not compared and may never be repaired, so
    /// they must not answer the final reads that other nodes coordinate.
    pub(super) async fn kill_lost_replicas(&self) -> HarnessResult<()> {
        let primitives = self.environment.primitives();
        let mut nodes = Vec::from_iter(self.probe.non_members.borrow().audible().iter().copied());
        nodes.retain(|node| primitives.runs(*node));
        let Some(fault) = &self.plan.lasting_fault else { return Ok(()) };
        if !nodes.is_empty() && !self.plan.workload.kind().is_fully_replicated() {
            primitives.kill(&mut Evidence::new(fault, Step::Inject), &nodes, KillTime::Now).await?;
        }
        Ok(())
    }

    /// Scans all nodes until the replicas converge or the deadline passes. Returns the
    /// final state and, if they did not converge, an explanation.
    pub(super) async fn await_convergence(&self, deadline: &Deadline<'_>) -> (FinalState, Vec<String>) {
        let kind = self.plan.workload.kind();
        self.environment.phase("waiting for convergence", Some(Duration::from_nanos(deadline.limit)));
        let members = self.probe.members();
        let copies =
            if kind.is_fully_replicated() { members.len() } else { usize::from(self.plan.cluster.replication) };
        let statuses = || self.probe.statuses(members.iter().copied());

        // After a ring change, the right number of copies may still include a former owner. With zones,
        // the copies may be in the wrong zones.
        let lost = self.probe.non_members.borrow().lost().clone();
        let changes_ring = self.plan.faults.iter().any(|planned| planned.fault.changes_ring());
        let checks_owners =
            !kind.is_fully_replicated() && (changes_ring || !self.plan.zones.is_empty() || !lost.is_empty());
        let topology = checks_owners.then(|| topology_at_end(self.plan));
        let ring = topology.as_ref().map(|it| it.natural()).filter(|ring| self.probe.has_members_of(ring));
        let expected_copies = |key: &Key| {
            copies - ring.map_or(0, |ring| ring.replicas(key).iter().filter(|node| lost.contains(node)).count())
        };
        let is_placed = |scans: &Scans, collected: bool| {
            let mut copies = scans.iter().flat_map(|(node, scan)| scan.iter().flatten().map(|entry| (*node, entry)));
            ring.is_none_or(|ring| {
                copies.all(|(node, entry)| (collected && entry.value.is_none()) || ring.is_replica(node, &entry.key))
            })
        };

        let mut before = None;
        let round = async |_| {
            let scans = self.probe.scans(members.iter().copied(), kind).await;
            let now = self.now();
            let waited = deadline.elapsed();
            let is_late = deadline.has_passed();
            let collected = tombstones_collected(self.plan, now);
            let equal = differing_from(&scans, expected_copies, collected).is_empty() && is_placed(&scans, collected);
            // Data that nodes store for other nodes, such as hints, must also have been delivered, unless
            // those nodes are lost.
            let has_converged = equal
                && (!self.plan.cluster.stores_hints()
                    || !lost.is_empty()
                    || undelivered_hints(&statuses().await).is_empty());
            if !has_converged && !is_late && before.is_none() && waited >= deadline.limit / 2 {
                before = Some((statuses().await, now));
            }
            (has_converged || is_late).then_some((scans, has_converged.then_some(waited)))
        };
        let (scans, converged_after) = deadline.poll(Pauses::Every(self.environment.look_interval()), round).await;

        let mut explanation = Vec::new();
        if converged_after.is_none() {
            let statuses = statuses().await;
            let now = self.now();
            let before = before.as_ref().map(|(statuses, at)| (statuses, now.saturating_sub(*at)));
            let tombstones_collected = tombstones_collected(self.plan, now);
            explanation =
                pending(self.plan, &LastPoll { scans: &scans, tombstones_collected, statuses: &statuses, before });
        }

        let (entries, unreachable) = self.entries(&scans);
        let state = FinalState { entries, unreachable, converged_after, ..FinalState::default() };
        (FinalState { replication: copies as u64, deadline: deadline.limit, ..state }, explanation)
    }

    /// Converts scans into checker input. Also returns the nodes that could not be scanned.
    fn entries(&self, scans: &Scans) -> (Vec<FinalEntry>, Vec<String>) {
        let kind = self.plan.workload.kind();
        let (mut entries, unreachable) = final_entries(scans, kind);
        if self.plan.cluster.conflict == Conflict::Dcc && kind == DataKind::Register {
            add_siblings(&mut entries, scans);
        }
        (entries, unreachable)
    }

    /// Watches the replicas after the final reads of a run with faults. If one changes, they must
    /// converge again before the deadline, and the final state is replaced.
    pub(super) async fn confirm_convergence(&self, outcome: &mut RunOutcome) -> HarnessResult<()> {
        let plan = self.plan;
        let is_watched = plan.expect.get(CONVERGENCE).is_some_and(|expected| *expected != Expectation::Any)
            && !(plan.faults.is_empty() || plan.workload.kind().is_fully_replicated())
            && Topic::from_plan(plan).is_none()
            && plan.cluster.members.len() <= WATCHED_NODES_MAX;
        let deadline = Deadline::of_convergence(self.environment, plan);
        match &outcome.phases[..] {
            [.., load, _final_reads] if is_watched => deadline.count_from(load.to),
            _ => return Ok(()),
        };

        let mut has_relapsed = false;
        while let Some(agreed) = outcome.final_state.as_ref().filter(|state| state.converged_after.is_some()) {
            let relapse = async {
                let change = self.await_change(agreed, watch_time(plan, has_relapsed)).await?;
                let is_late = deadline.has_passed();
                let (state, explanation) = self.await_convergence(&deadline).await;
                let converged_after = if is_late { None } else { state.converged_after };
                let explanation = converged_after.is_none().then_some(change).into_iter().chain(explanation).collect();
                Some((FinalState { converged_after, nodes: agreed.nodes.clone(), ..state }, explanation))
            };
            let Some(Some((state, explanation))) = unless_ended(self.environment, relapse).await else { break };

            self.environment.keep_final_state(&state)?;
            outcome.final_state = Some(state);
            outcome.pending = explanation;
            has_relapsed = true;
            // The end of the last phase decides whether tombstones may be missing from the final state.
            outcome.phases.last_mut().expect("the final reads are a phase").to = self.now();
            self.environment.keep_observed(&outcome.observed(self.now()))?;
        }
        Ok(())
    }

    /// Returns a message if a value differs from `agreed` within some nanoseconds. The nodes are
    /// scanned again only if their digests change.
    async fn await_change(&self, agreed: &FinalState, within: u64) -> Option<String> {
        self.environment.phase("watching the replicas", Some(Duration::from_nanos(within)));
        let members = self.probe.members();
        let until = self.now() + within;
        let mut scanned = Vec::new();
        // Tombstones may be collected at any time.
        let has_value = |entry: &&FinalEntry| entry.value.is_some();
        let old: Vec<_> = agreed.entries.iter().filter(has_value).collect();
        let round = async |_| {
            let statuses = self.probe.sampled_statuses(members.iter().copied()).await;
            let digests: Vec<_> = statuses.values().flatten().map(|status| status.state_digest).collect();
            if digests != scanned
                && let (entries, unreachable) =
                    self.entries(&self.probe.scans(members.iter().copied(), self.plan.workload.kind()).await)
                && unreachable.is_empty()
            {
                if !entries.iter().filter(has_value).eq(old.iter().copied()) {
                    return Some(Some(self.now()));
                }
                scanned = digests;
            }

            (self.now() >= until).then_some(None)
        };
        let pauses = Pauses::Every(WATCH_INTERVAL.max(self.environment.look_interval()));
        let changed_at = Deadline::after(self.environment, within).poll(pauses, round).await?;
        Some(format!("The replicas had agreed, but a value changed at {}.", seconds(changed_at)))
    }

    /// Collects each node's end state if a checker needs it.
    pub(super) async fn collect_end_state(&self, has_converged: bool) -> Vec<FinalNode> {
        if !end_state::is_needed(self.plan) {
            return Vec::new();
        }
        let primitives = self.environment.primitives();
        let members = self.probe.members();
        // Run anti-entropy twice on each node. In a converged cluster, the second exchange should
        // find nothing to repair.
        let mut second_exchanges = BTreeMap::new();
        if has_converged && end_state::needs_second_exchange(self.plan) {
            for &node in members.iter() {
                if primitives.ask(node, ClientRequest::Repair).await.is_ok()
                    && let Ok(answer) = primitives.ask(node, ClientRequest::Repair).await
                {
                    second_exchanges.extend(end_state::second_exchange(&answer).map(|exchange| (node, exchange)));
                }
            }
        }
        // Wait for the nodes to prune their logs before reading their final statuses.
        let mut pruning = Pruning::from_plan(self.plan);
        let statuses = loop {
            let statuses = self.probe.statuses(members.iter().copied()).await;
            let Some(round) = pruning.wait(&statuses) else { break statuses };
            primitives.sleep(round).await;
        };
        end_state::final_nodes(self.plan, &statuses, &second_exchanges)
    }
}
