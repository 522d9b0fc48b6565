//! Compares the data of the nodes for the step `wait: converged`, and before a step that could erase a difference.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use hearsay_checkers::gossip::Item;
use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_faults::{Endpoint, Pair};
use hearsay_plan::steps::{Operation, Task, is_read};
use hearsay_plan::topology_at;
use hearsay_support::NS_PER_MS;

use super::Script;
use crate::execution::operator::{RepairError, repair};
use crate::execution::pending_work::{Unfinished, await_rest};
use crate::execution::probe::convergence::{format_entry, undelivered_hints};
use crate::execution::recovery::POLL_WAIT_MAX;
use crate::execution::{Context, Copies, Deadline, NO_VALUE, Nemesis, Pauses, inspect};
use crate::record::{Reply, seconds};
use crate::schedule::polls::DIFFERENCE_AGE_MIN;
use crate::schedule::{Topic, keys_of, list, may_stop_nodes, tombstones_collected};

/// The time for which a subject's nodes may all lack an acknowledged change, before the change counts as lost.
const VISIBLE_WITHIN: u64 = 5_000 * NS_PER_MS;

/// The time that a write gets to reach all replicas before an operator repairs them.
const IN_FLIGHT_MAX: u64 = 1_000 * NS_PER_MS;

/// Two nodes agree on a value that cannot have reached both.
#[derive(Debug, thiserror::Error)]
#[error(
    "reads of {key} through {one} and {other} agreed although the nodes are separated, so such reads do not show the \
     replicas; give the client `read-local`, and set `local_reads: true`"
)]
pub(super) struct ForwardedReads {
    key: String,
    one: NodeId,
    other: NodeId,
}

/// The reason why one poll did not find the same data on all nodes.
#[derive(Debug, thiserror::Error)]
pub(super) enum Difference {
    #[error("{node} could not be read: {reason}")]
    Unreadable { node: NodeId, reason: String },
    #[error("none of the nodes was a replica of {key}")]
    NoReplica { key: String },
    #[error("{first} had {expected} and {node} had {value} for {key}")]
    Values { key: String, first: NodeId, expected: String, node: NodeId, value: String },
    #[error("the view of {node} was {view}")]
    View { node: NodeId, view: String },
    #[error("{}", .sentence.trim_end_matches('.'))]
    Hints { sentence: String },
}

/// The reason why a wait for agreement failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotAgreed {
    #[error("fewer than two nodes could be compared")]
    TooFewNodes,
    #[error("after {}, {difference}", seconds(*.waited))]
    Late { waited: u64, difference: Difference },
    #[error(transparent)]
    Unfinished(#[from] Unfinished),
    #[error(transparent)]
    Repair(#[from] RepairError),
    #[error(transparent)]
    Forwarded(#[from] ForwardedReads),
}

/// The changes of the steps so far.
#[derive(Default)]
pub(super) struct Agreement {
    /// The keys that a step has changed since the latest agreement.
    changed: BTreeSet<String>,
    /// For each of those keys, the pairs that have been blocked since before it got its new value.
    changed_under: BTreeMap<String, BTreeSet<Pair>>,
    /// The values of that agreement.
    values: Copies,
}

impl Agreement {
    /// Notes the keys that an operation changes.
    pub(super) fn expect_change(&mut self, Context { plan, probe, .. }: Context<'_>, operation: &Operation) {
        let is_change = !is_read(&operation.verb, &operation.action) && operation.outcome.needs_success();
        let blocked = probe.injector.active_with(|_| false).blocked;
        if is_change {
            for key in plan.workload.keys(&operation.action) {
                self.changed.insert(key.to_owned());
                self.changed_under.remove(key);
                if !blocked.is_empty() && matches!(operation.verb.as_str(), "write" | "add") {
                    self.changed_under.insert(key.to_owned(), blocked.clone());
                }
            }
        }
    }

    /// Notes that a fault has ended, so that earlier changes may reach more nodes.
    pub(super) fn note_heal(&mut self) {
        self.changed_under.clear();
    }

    /// Fails if nodes agree on a change that cannot have reached all of them. Their reads are then not local.
    fn check_reach(&self, nodes: &[NodeId], members: &[NodeId]) -> Result<(), ForwardedReads> {
        for (key, blocked) in self.changed_under.iter() {
            let is_cut = |from, to| blocked.contains(&(Endpoint::Node(from), Endpoint::Node(to)));
            let mut reached = vec![nodes[0]];
            let is_linked =
                |node, reached: &[NodeId]| reached.iter().any(|it| !is_cut(node, *it) || !is_cut(*it, node));
            while let Some(next) = members.iter().find(|node| !reached.contains(node) && is_linked(**node, &reached)) {
                reached.push(*next);
            }
            if let Some(other) = nodes.iter().find(|node| !reached.contains(node)) {
                return Err(ForwardedReads { key: key.clone(), one: nodes[0], other: *other });
            }
        }
        Ok(())
    }

    /// Waits for at most `limit` nanoseconds until two polls in a row find the same data on all of `nodes`. Returns
    /// a description.
    ///
    /// A node may forward an ordinary read, so equal results do not show equal replicas. Without local reads, the wait
    /// therefore also lasts for `converge_within`, after which the replicas of a correct system agree.
    pub(super) async fn await_next(
        &mut self,
        context @ Context { plan, environment, probe }: Context<'_>,
        nodes: &[NodeId],
        planned_ms: u64,
        limit: u64,
    ) -> Result<String, NotAgreed> {
        let present = || Vec::from_iter(probe.present().into_iter().filter(|node| plan.serves_clients(*node)));
        let nodes = if nodes.is_empty() { present() } else { nodes.to_vec() };
        if nodes.len() < plan.cluster.members.len().min(2) && Topic::from_plan(plan) != Some(Topic::Views) {
            return Err(NotAgreed::TooFewNodes);
        }
        settle_subject(context, &nodes, planned_ms, limit).await?;
        let is_unscanned = !plan.abilities().lists_entries;
        let deadline = Deadline::after(environment, limit);
        let convergence = Deadline::of_convergence(environment, plan);
        let mut previous = None;
        let round = async |is_late| {
            let waited = deadline.elapsed();
            let values = poll(context, &nodes, planned_ms).await.and_then(|copies| common_values(&nodes, copies));
            let is_confirmed = values.as_ref().is_ok_and(|values| {
                let is_old = |key: &String| value_in(values, key) == value_in(&self.values, key);
                let may_be_early = is_unscanned && waited < VISIBLE_WITHIN && self.changed.iter().any(is_old);
                previous.as_ref() == Some(values) && !may_be_early
            });
            previous = values.as_ref().ok().cloned();
            (is_late || is_confirmed).then(|| values.map_err(|difference| NotAgreed::Late { waited, difference }))
        };
        self.values = deadline.poll(Pauses::Every(environment.look_interval()), round).await?;
        self.changed = BTreeSet::new();

        let has_local_state = matches!(Topic::from_plan(plan), Some(Topic::Views | Topic::Deliveries));
        if !is_unscanned || plan.has_local_reads() || has_local_state || nodes.len() < 2 {
            return Ok(format!("{} agreed", list(nodes.iter())));
        }
        self.check_reach(&nodes, &probe.members())?;
        convergence.until_used(convergence.limit).await;
        Ok(format!("reads through {} agreed, and `converge_within` has passed", list(nodes.iter())))
    }
}

impl<'a> Nemesis<'a> {
    /// Polls the sets or counters of the steps that have had time to spread, if the step at `index` begins a period of
    /// faults in which a node stops. `recovery` then sees the differences that the restart would erase.
    pub(super) async fn poll_collections_before(&mut self, script: &Script<'a>, index: usize) {
        let plan = self.plan;
        if Topic::from_plan(plan) != Some(Topic::Collections) {
            return;
        }
        let Some(observer) = self.observer else { return };
        let Task::Inject { fault, .. } = &plan.steps[index].task else { return };
        if self.triggers.has(self.index_of(fault)) || !self.obstructing().is_empty() || !self.stops_node_from(index) {
            return;
        }

        let is_recent =
            |at: usize| script.reports.borrow()[at].to.is_none_or(|to| self.now() < to + DIFFERENCE_AGE_MIN);
        let mut keys = BTreeMap::new();
        for (at, step) in plan.steps[..index].iter().enumerate() {
            match &step.task {
                Task::Inject { .. } | Task::Heal { .. } if is_recent(at) => return,
                Task::Operation(operation) if !is_read(&operation.verb, &operation.action) => {
                    *keys.entry(operation.action.key()).or_insert(true) &= !is_recent(at);
                }
                _ => {}
            }
        }
        let settled = Vec::from_iter(keys.into_iter().filter_map(|(key, is_settled)| is_settled.then_some(key)));
        if settled.is_empty() {
            return;
        }

        observer.request_collections(&settled);
        // A poll that has begun at this instant lacks the keys.
        let requested = self.now() + 1;
        self.wait_until(self.begin_wait(0), POLL_WAIT_MAX, |_| observer.has_polled_since(requested)).await;
        observer.request_collections(&[]);
    }

    /// Returns whether a fault stops a node between the step at `index` and the next moment without a fault.
    fn stops_node_from(&self, index: usize) -> bool {
        let mut active = BTreeSet::new();
        for step in &self.plan.steps[index..] {
            match &step.task {
                Task::Inject { fault, .. } if may_stop_nodes(self.plan, self.fault(self.index_of(fault))) => {
                    return true;
                }
                Task::Inject { fault, .. } => _ = active.insert(fault),
                Task::Heal { faults } => active.retain(|fault| !faults.contains(fault)),
                _ => {}
            }
            if active.is_empty() {
                break;
            }
        }
        false
    }
}

/// Waits for the pending work of a subject, and runs its repair command if the nodes still differ. During a fault, the
/// work cannot end and the repair may fail.
async fn settle_subject(context: Context<'_>, nodes: &[NodeId], planned_ms: u64, limit: u64) -> Result<(), NotAgreed> {
    let Context { plan, environment, probe } = context;
    if Topic::from_plan(plan) == Some(Topic::Views) {
        return Ok(());
    }
    let is_calm = probe.injector.in_force().is_empty();
    let rest = async || match is_calm {
        true => await_rest(context, limit, |_| false).await.map_err(NotAgreed::from),
        false => Ok(()),
    };
    rest().await?;
    if !plan.abilities().needs_operator {
        return Ok(());
    }

    let in_flight = Deadline::after(environment, IN_FLIGHT_MAX);
    let round = async |is_late| {
        let agree = poll(context, nodes, planned_ms).await.and_then(|copies| common_values(nodes, copies)).is_ok();
        (agree || is_late).then_some(agree)
    };
    if in_flight.poll(Pauses::Every(environment.look_interval()), round).await {
        return Ok(());
    }
    match repair(context, nodes, if is_calm { limit } else { 0 }).await {
        Err(error) if is_calm => Err(error.into()),
        _ => rest().await,
    }
}

/// Returns the data of each node.
async fn poll(context: Context<'_>, nodes: &[NodeId], planned_ms: u64) -> Result<Vec<Copies>, Difference> {
    let Context { plan, environment, .. } = context;
    // The keys of a running workload never rest.
    let pace = if plan.runs_workload() { environment.pace() } else { None };
    let only_steps = pace.is_some_and(|pace| pace.state().held_since.is_none());
    let operations = plan.steps.iter().filter_map(|step| step.operation()).filter(|it| it.verb != "scan");
    let inspected = plan.steps.iter().filter_map(|step| step.inspected_key());
    let step_keys: BTreeSet<&str> = operations.flat_map(|it| plan.workload.keys(&it.action)).chain(inspected).collect();
    if let Some(topic @ (Topic::Views | Topic::Deliveries)) = Topic::from_plan(plan) {
        return join_all(nodes.iter().map(|node| items(context, topic, *node, nodes))).await.into_iter().collect();
    }
    if environment.primitives().nodes_tell() {
        let mut copies = scan(context, nodes, planned_ms).await?;
        for copies in &mut copies {
            copies.retain(|key, _| !only_steps || step_keys.contains(&key.as_str()));
        }
        return Ok(copies);
    }

    let of_workload = pace.filter(|it| !only_steps && it.state().successes > 0).map(|it| keys_of(&it.executed(plan)));
    let keys: BTreeSet<&str> = step_keys.into_iter().chain(of_workload.iter().flatten().map(String::as_str)).collect();
    let keys = &Vec::from_iter(keys);
    let read = |node: NodeId| async move {
        environment.read_copies(node, keys).await.map_err(|ActionError(reason)| Difference::Unreadable { node, reason })
    };
    let copies: Vec<Copies> = join_all(nodes.iter().copied().map(read)).await.into_iter().collect::<Result<_, _>>()?;
    match keys.first() {
        Some(key) if copies.iter().all(|copies| copies.is_empty()) => {
            Err(Difference::NoReplica { key: (*key).to_owned() })
        }
        _ => Ok(copies),
    }
}

fn value_in<'a>(values: &'a Copies, key: &String) -> &'a str {
    values.get(key).map_or(NO_VALUE, String::as_str)
}

/// Returns the value of each key, or describes the first difference.
fn common_values(nodes: &[NodeId], copies: Vec<Copies>) -> Result<Copies, Difference> {
    let mut first: BTreeMap<String, (NodeId, String)> = BTreeMap::new();
    for (node, copies) in nodes.iter().zip(copies) {
        for (key, value) in copies {
            let (other, expected) = first.entry(key.clone()).or_insert_with(|| (*node, value.clone()));
            if *expected != value {
                return Err(Difference::Values { key, first: *other, expected: expected.clone(), node: *node, value });
            }
        }
    }
    Ok(first.into_iter().map(|(key, (_, value))| (key, value)).collect())
}

/// Returns the messages that a node has delivered. A view is returned only if it has exactly the given `nodes`.
async fn items(context: Context<'_>, topic: Topic, node: NodeId, nodes: &[NodeId]) -> Result<Copies, Difference> {
    let timeout = std::time::Duration::from_millis(context.plan.workload.client_timeout_ms());
    let items = match inspect(context, node, topic, &[], timeout).await {
        Reply::Items(items) => items,
        Reply::Silent(reason) | Reply::Invalid(reason) => return Err(Difference::Unreadable { node, reason }),
    };
    let number = |item: Item| if let Item::Number(number) = item { Some(number) } else { None };
    let mut numbers: BTreeSet<u64> = items.into_iter().filter_map(number).collect();
    if topic == Topic::Views {
        numbers.insert(node.0.into());
        if numbers != nodes.iter().map(|node| u64::from(node.0)).collect() {
            let view = Vec::from_iter(numbers.iter().map(|number| format!("n{number}"))).join(", ");
            return Err(Difference::View { node, view });
        }
    }
    Ok([("the messages".to_owned(), format!("{:?}", Vec::from_iter(numbers)))].into_iter().collect())
}

/// Returns the data of Hearsay's own nodes. Each node has an entry for every key of which it is a replica.
async fn scan(context: Context<'_>, nodes: &[NodeId], planned_ms: u64) -> Result<Vec<Copies>, Difference> {
    let Context { plan, environment, probe } = context;
    let kind = plan.workload.kind();
    // Hints for a lost node are never delivered.
    let is_calm = probe.injector.in_force().is_empty() && probe.non_members.borrow().lost().is_empty();
    let is_whole = is_calm && nodes.len() == probe.members().len();
    if is_whole && plan.cluster.stores_hints() {
        let hints = undelivered_hints(&probe.statuses(nodes.iter().copied()).await);
        hints.into_iter().next().map_or(Ok(()), |sentence| Err(Difference::Hints { sentence }))?;
    }

    let is_collected = tombstones_collected(plan, environment.now());
    let mut by_key: BTreeMap<_, BTreeMap<NodeId, String>> = BTreeMap::new();
    for (node, entries) in probe.scans(nodes.iter().copied(), kind).await {
        let entries = entries.map_err(|ActionError(reason)| Difference::Unreadable { node, reason })?;
        for entry in entries.into_iter().filter(|entry| !is_collected || entry.value.is_some()) {
            let text = format_entry(&entry);
            by_key.entry(entry.key).or_default().insert(node, text);
        }
    }

    let topology = topology_at(plan, planned_ms);
    let copies_of = |node: &NodeId| {
        let stored =
            by_key.iter().filter(|(key, _)| kind.is_fully_replicated() || topology.natural().is_replica(*node, key));
        let text = |copies: &BTreeMap<NodeId, String>| copies.get(node).cloned().unwrap_or_else(|| NO_VALUE.to_owned());
        stored.map(|(key, copies)| (key.0.escape_ascii().to_string(), text(copies))).collect()
    };
    Ok(nodes.iter().map(copies_of).collect())
}
