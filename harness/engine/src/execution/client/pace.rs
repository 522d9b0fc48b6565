//! Keeps the workload in step with a fault schedule that waits for the cluster.
//!
//! A wait *extends* the run. The clients keep their planned times, and the plan's [`Continuation`]
//! supplies their operations after the planned end. If a plan has no continuation, its operations pause
//! during the wait instead, so that each still meets the faults that the plan gave it.
//!
//! In a scenario, the workload is *held* until a step starts it, and its operations pause while it is held.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hearsay_core::NodeId;
use hearsay_plan::PlannedOperation;
use hearsay_plan::internal::{Continuation, Coordinators, Plan};
use hearsay_support::internal::{NS_PER_MS, SortedMap};

use super::schedule::Due;

/// The interval at which a client without operations asks for more.
const RETRY_INTERVAL: u64 = 10 * NS_PER_MS;
const RUNNING: u64 = u64::MAX;

/// The progress of one run. Clones share their state. Times are in nanoseconds since the start of the run.
#[derive(Clone, Debug)]
pub struct Pace(Arc<Shared>, Arc<Mutex<Added>>);

#[derive(Debug, Default)]
struct Shared {
    planned_end: u64,
    coordinators: Option<Coordinators>,
    /// The time by which waits have delayed the faults.
    extension: AtomicU64,
    /// The part of the extension that the continuation cannot fill, which delays the operations.
    pause: AtomicU64,
    /// The time at which the workload ended, or 0.
    ended: AtomicU64,

    /// For each node, the start of the latest operation that succeeded there.
    served: SortedMap<NodeId, AtomicU64>,
    writes: Mutex<WriteService>,
    /// The time since which the workload is held, or [`RUNNING`].
    held_since: AtomicU64,
    /// In a scenario, the planned time of the current step in milliseconds.
    step_ms: Option<AtomicU64>,
    open_operations: AtomicU64,
    successes: AtomicU64,
}

/// The operations after the planned end.
#[derive(Debug)]
struct Added {
    continuation: Continuation,
    operations: Vec<PlannedOperation>,
    /// For each client, the positions of the operations that it has not taken yet.
    waiting: SortedMap<u32, VecDeque<usize>>,
}

impl Pace {
    /// Returns the pace of a run that has not waited yet.
    pub fn new(plan: &Plan) -> Pace {
        let added = Added { continuation: Continuation::of(plan), operations: Vec::new(), waiting: SortedMap::new() };
        let nodes = (1..=u16::MAX).map(NodeId).take(plan.cluster.members.len() + usize::from(plan.spares));
        let shared = Shared {
            planned_end: plan.phases.load_ms() * NS_PER_MS,
            coordinators: Coordinators::of(plan),

            served: nodes.map(|node| (node, AtomicU64::new(0))).collect(),

            held_since: AtomicU64::new(if plan.is_scenario() { 0 } else { RUNNING }),
            step_ms: plan.is_scenario().then(AtomicU64::default),
            ..Shared::default()
        };
        Pace(shared.into(), Mutex::new(added).into())
    }

    /// Returns the plan with the operations that were added until the workload ended.
    pub fn executed<'a>(&self, plan: &'a Plan) -> Cow<'a, Plan> {
        plan.with_operations(&self.added().operations, self.0.ended.load(Ordering::Relaxed).div_ceil(NS_PER_MS))
    }

    pub(crate) fn extension(&self) -> u64 {
        self.0.extension.load(Ordering::Relaxed)
    }

    /// Raises the extension.
    pub(crate) fn extend_to(&self, plan: &Plan, extension: u64) {
        let end = self.0.planned_end + extension;
        let supplied = self.supply(plan, end);
        self.0.pause.fetch_max(end - supplied, Ordering::Relaxed);
        self.0.extension.fetch_max(extension, Ordering::Relaxed);
    }

    /// Continues the workload up to `until`, and returns the time that it reaches.
    pub(crate) fn supply(&self, plan: &Plan, until: u64) -> u64 {
        let Added { continuation, operations, waiting } = &mut *self.added();
        for operation in continuation.extend(plan, until.div_ceil(NS_PER_MS)) {
            waiting.entry(operation.client).or_default().push_back(operations.len());
            operations.push(operation);
        }
        until.min(continuation.until_ms() * NS_PER_MS)
    }

    /// Keeps the clients from starting operations.
    pub(crate) fn hold(&self, now: u64) {
        self.0.held_since.fetch_min(now, Ordering::Relaxed);
    }

    /// Lets the clients continue with the operations that were next.
    pub(crate) fn release(&self, now: u64) {
        self.0.pause.fetch_add(now.saturating_sub(self.0.held_since.load(Ordering::Relaxed)), Ordering::Relaxed);
        self.0.held_since.store(RUNNING, Ordering::Release);
    }

    pub(crate) fn is_held(&self) -> bool {
        self.0.held_since.load(Ordering::Acquire) != RUNNING
    }

    /// Returns the time at which a client has to ask again, if the workload is held.
    pub(super) fn held_until(&self, now: u64) -> Option<u64> {
        self.is_held().then_some(now + RETRY_INTERVAL)
    }

    /// Lets the clients of a scenario use the members that the plan has at `step_ms`.
    pub(crate) fn reach_step(&self, step_ms: u64) {
        self.0.step_ms.iter().for_each(|current| current.store(step_ms, Ordering::Relaxed));
    }

    pub(super) fn begin_operation(&self) {
        self.0.open_operations.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn end_operation(&self, has_succeeded: bool) {
        self.0.successes.fetch_add(has_succeeded.into(), Ordering::Relaxed);
        self.0.open_operations.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn has_open_operations(&self) -> bool {
        self.0.open_operations.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn successes(&self) -> u64 {
        self.0.successes.load(Ordering::Relaxed)
    }

    pub(crate) fn end(&self, now: u64) {
        self.0.ended.store(now, Ordering::Relaxed);
    }

    /// Shows the added operations to `read`. Later calls see the same operations first.
    pub(crate) fn read_added(&self, read: impl FnOnce(&[PlannedOperation])) {
        read(&self.added().operations);
    }

    /// Returns whether a node has served an operation that started after `time`.
    pub(crate) fn has_served_since(&self, node: NodeId, time: u64) -> bool {
        self.0.served.get(&node).is_some_and(|started| started.load(Ordering::Relaxed) > time)
    }

    pub(super) fn record_success(&self, node: NodeId, started: u64) {
        if let Some(latest) = self.0.served.get(&node) {
            latest.fetch_max(started, Ordering::Relaxed);
        }
    }

    pub(crate) fn writes(&self) -> MutexGuard<'_, WriteService> {
        self.0.writes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn pause(&self) -> u64 {
        self.0.pause.load(Ordering::Relaxed)
    }

    /// Takes the next added operation of a client if it is due. Both times exclude the pause.
    pub(super) fn next_added(&self, client: u32, now: u64) -> Due {
        let Added { operations, waiting, .. } = &mut *self.added();
        let waiting = waiting.entry(client).or_default();
        let Some(operation) = waiting.front().map(|position| &operations[*position]) else {
            return Due::At(now.max(self.0.planned_end) + RETRY_INTERVAL);
        };
        if operation.at_ms * NS_PER_MS > now {
            return Due::At(operation.at_ms * NS_PER_MS);
        }
        waiting.pop_front();
        Due::Now(operation.clone())
    }

    /// Moves an operation away from a node that has not joined yet, because the faults are late.
    pub(super) fn redirect(&self, now: u64, operation: &mut PlannedOperation) {
        let Some(coordinators) = &self.0.coordinators else { return };
        if let Some(step_ms) = &self.0.step_ms {
            coordinators.redirect(step_ms.load(Ordering::Relaxed), &mut operation.node);
        } else if self.extension() > 0 {
            coordinators.redirect(now.saturating_sub(self.extension()) / NS_PER_MS, &mut operation.node);
        }
    }

    fn added(&self) -> MutexGuard<'_, Added> {
        self.1.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The results of the writes through each node. Many systems serve reads long before they accept writes.
#[derive(Debug, Default)]
pub(crate) struct WriteService {
    nodes: SortedMap<NodeId, Results>,
}

/// The times at which writes started, in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Results {
    first_success: Option<u64>,
    last_success: Option<u64>,
    last_failure: Option<u64>,
}

impl WriteService {
    pub(crate) fn record(&mut self, node: NodeId, started: u64, has_succeeded: bool) {
        let results = self.nodes.entry(node).or_default();
        if has_succeeded {
            results.first_success.get_or_insert(started);
            results.last_success = results.last_success.max(Some(started));
        } else {
            results.last_failure = results.last_failure.max(Some(started));
        }
    }

    /// Returns the nodes of a cluster in which every node accepts every write. The result is empty if some
    /// node refuses writes, because the right to write may then move between the nodes.
    pub(crate) fn equal_writers(&self) -> Vec<NodeId> {
        let are_equal = self.nodes.len() > 1 && self.nodes.values().all(|it| it.last_failure < it.first_success);
        self.nodes.keys().copied().filter(|_| are_equal).collect()
    }

    /// If writes have stopped succeeding, and none has succeeded after `since`, returns the time of the latest
    /// failure. Without a `node`, a success at any node counts.
    pub(crate) fn refusal(&self, node: Option<NodeId>, since: u64) -> Option<u64> {
        let selected = || self.nodes.iter().filter(|(other, _)| node.is_none_or(|node| node == **other));
        let success = selected().filter_map(|(_, results)| results.last_success).max()?;
        let failure = selected().filter_map(|(_, results)| results.last_failure).max()?;
        (success < since.min(failure)).then_some(failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(writes: &[(u16, bool)]) -> WriteService {
        let mut service = WriteService::default();
        (0..).zip(writes).for_each(|(time, (node, is_ok))| service.record(NodeId(*node), time, *is_ok));
        service
    }

    #[test]
    fn nodes_are_equal_only_if_each_accepts_every_write_once_it_has_started() {
        assert_eq!(service(&[(1, false), (1, true), (2, true)]).equal_writers(), [NodeId(1), NodeId(2)]);
        assert_eq!(service(&[(1, true), (2, false)]).equal_writers(), [], "a standby");
        assert_eq!(service(&[(1, true), (2, true), (2, false)]).equal_writers(), [], "the leader of some shards");
        assert_eq!(service(&[(1, true)]).equal_writers(), [], "only the primary was used");
    }

    #[test]
    fn a_new_leader_ends_the_refusal_of_the_cluster_but_not_that_of_the_old_leader() {
        assert_eq!(service(&[(1, true), (1, false), (2, false)]).refusal(None, 2), Some(2));

        let replaced = service(&[(1, true), (1, false), (2, true), (1, false)]);
        assert_eq!(replaced.refusal(None, 2), None);
        assert_eq!(replaced.refusal(Some(NodeId(1)), 2), Some(3));
    }
}
