//! Keeps the workload in step with a fault schedule that waits for the cluster.
//!
//! A wait *extends* the run. The clients keep their planned times, and the plan's [`Continuation`]
//! supplies their operations after the planned end. If a plan has no continuation, its operations pause
//! during the wait instead, so that each still meets the faults that the plan gave it.
//!
//! In a scenario, the workload is *held* until a step starts it, and its operations pause while it is held.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hearsay_core::NodeId;
use hearsay_plan::{Continuation, Coordinators, Plan, PlannedOperation};
use hearsay_support::NS_PER_MS;

use super::revisits::Revisits;
use super::schedule::Due;
use crate::execution::disk_budget::WriteRation;
use crate::record::Service;

/// The interval at which a client without operations asks for more.
pub(super) const RETRY_INTERVAL: u64 = 10 * NS_PER_MS;

/// The progress of one run. Clones share their state.
#[derive(Clone, Debug)]
pub struct Pace(Arc<Mutex<PaceState>>, Arc<Mutex<Continuation>>);

/// The state that the clients and the faults share. Times are in nanoseconds since the start of the run.
#[derive(Debug, Default)]
pub(crate) struct PaceState {
    planned_end: u64,
    coordinators: Option<Coordinators>,
    /// The time by which waits have delayed the faults.
    pub(crate) extension: u64,
    /// The part of the extension that the continuation cannot fill, which delays the operations.
    pub(crate) pause: u64,
    /// The time at which the workload ended, or 0.
    pub(crate) ended: u64,
    /// The operations after the planned end.
    pub(crate) added: Vec<PlannedOperation>,
    /// For each client, the positions of the added operations that it has not taken yet.
    waiting: BTreeMap<u32, VecDeque<usize>>,
    /// For each node, the start of the latest operation that succeeded there.
    pub(crate) served: BTreeMap<NodeId, u64>,
    pub(crate) service: Service,
    /// Whether an outage has outlasted the limit of a recovery.
    pub(crate) has_lasting_outage: bool,
    /// The time since which the clients may start no operations.
    pub(crate) held_since: Option<u64>,
    /// In a scenario, the planned time of the current step in milliseconds. It decides which nodes are members.
    pub(crate) step_ms: Option<u64>,
    /// The nodes that a fault has made unusable until the end, and that get no final reads.
    pub(crate) lost: BTreeSet<NodeId>,
    /// The servers that take the operations of each node that no longer gets any.
    pub(crate) substitutes: BTreeMap<NodeId, Vec<NodeId>>,
    /// The spare nodes of a subject that have never been ready, and the members that can take their operations.
    pub(crate) unready: BTreeSet<NodeId>,
    pub(crate) servers: Vec<NodeId>,
    pub(crate) revisits: Revisits,
    pub(crate) ration: WriteRation,
    /// The elements or amounts of the adds whose outcome is unknown.
    pub(crate) indeterminate_adds: BTreeSet<u64>,
    pub(crate) open_operations: u64,
    pub(crate) successes: u64,
}

impl Pace {
    /// Returns the pace of a run that has not waited yet.
    pub fn new(plan: &Plan) -> Pace {
        let mut state =
            PaceState { coordinators: Coordinators::of(plan), service: Service::new(plan), ..PaceState::default() };
        state.planned_end = plan.phases.load_ms() * NS_PER_MS;
        if !plan.abilities().reports_status {
            let changes = plan.faults.iter().filter_map(|planned| planned.fault.ring_change());
            state.unready = changes.filter_map(|change| change.joining_node()).collect();
        }
        state.revisits = Revisits::new(plan);
        state.held_since = plan.is_scenario().then_some(0);
        state.step_ms = plan.is_scenario().then_some(0);
        Pace(Mutex::new(state).into(), Mutex::new(Continuation::of(plan)).into())
    }

    /// Returns the plan with the operations that were added until the workload ended, and with the lost nodes.
    pub fn executed<'a>(&self, plan: &'a Plan) -> Cow<'a, Plan> {
        let state = self.state();
        Plan::without_nodes(plan.with_operations(&state.added, state.ended.div_ceil(NS_PER_MS)), &state.lost)
    }

    /// Locks the state. The other methods lock it too.
    pub(crate) fn state(&self) -> MutexGuard<'_, PaceState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn extension(&self) -> u64 {
        self.state().extension
    }

    /// Raises the extension.
    pub(crate) fn extend_to(&self, plan: &Plan, extension: u64) {
        let end = plan.phases.load_ms() * NS_PER_MS + extension;
        let supplied = self.supply(plan, end);
        let mut state = self.state();
        state.pause = state.pause.max(end - supplied);
        state.extension = state.extension.max(extension);
    }

    /// Continues the workload up to `until`, and returns the time that it reaches.
    pub(crate) fn supply(&self, plan: &Plan, until: u64) -> u64 {
        let mut continuation = self.1.lock().unwrap_or_else(PoisonError::into_inner);
        let PaceState { added, waiting, .. } = &mut *self.state();
        for operation in continuation.extend(plan, until.div_ceil(NS_PER_MS)) {
            waiting.entry(operation.client).or_default().push_back(added.len());
            added.push(operation);
        }
        until.min(continuation.until_ms() * NS_PER_MS)
    }
}

impl PaceState {
    /// Holds the clients, or lets them continue with the operations that were next.
    pub(crate) fn switch(&mut self, runs: bool, now: u64) {
        self.pause += self.held_since.take_if(|_| runs).map_or(0, |since| now.saturating_sub(since));
        self.held_since = self.held_since.or((!runs).then_some(now));
    }

    /// Moves an operation away from a spare node that is not ready, unless no other node is.
    pub(super) fn avoid_unready(&self, operation: &mut PlannedOperation) {
        if self.unready.contains(&operation.node) {
            let ready = Vec::from_iter(self.servers.iter().filter(|node| !self.unready.contains(node)));
            operation.node =
                ready.get(operation.client as usize % ready.len().max(1)).map_or(operation.node, |it| **it);
        }
    }

    /// Takes the next added operation of a client if it is due. Both times exclude the pause.
    pub(super) fn next_added(&mut self, client: u32, now: u64) -> Due {
        let waiting = self.waiting.entry(client).or_default();
        let Some(operation) = waiting.front().map(|position| &self.added[*position]) else {
            return Due::At(now.max(self.planned_end) + RETRY_INTERVAL);
        };
        if operation.at_ms * NS_PER_MS > now {
            return Due::At(operation.at_ms * NS_PER_MS);
        }
        waiting.pop_front();
        Due::Now(operation.clone())
    }

    /// Counts an operation as open, and moves it away from a node that is lost, or has not joined because the faults are late.
    pub(super) fn begin(&mut self, now: u64, operation: &mut PlannedOperation) {
        self.open_operations += 1;
        let delayed_ms = (self.extension > 0).then(|| now.saturating_sub(self.extension) / NS_PER_MS);
        if let Some((coordinators, planned_ms)) = self.coordinators.as_ref().zip(self.step_ms.or(delayed_ms)) {
            coordinators.redirect(planned_ms, &mut operation.node);
        }
        if let Some(servers) = self.substitutes.get(&operation.node).filter(|servers| !servers.is_empty()) {
            operation.node = servers[operation.client as usize % servers.len()];
        }
    }
}
