//! Follows the nodes that a fault which is never healed has cut off from only some of their peers.
//!
//! A system may give up such a *half-connected* node at any time, and the node must then refuse its clients. As long as
//! it serves them, it is *retained*: it stays a member, so that the polls and the final reads judge its replica.
//!
//! A node that is cut off from all peers cannot converge, but it must not answer a strong read with a stale value.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use hearsay_core::NodeId;
use hearsay_faults::HarnessResult;
use hearsay_workloads::Expectation;

use super::probe::half_connected::HalfConnected;
use super::{Context, Observer};
use crate::record::seconds;

/// The pause between two probes of a node.
const INTERVAL: Duration = Duration::from_millis(500);
/// The number of consecutive probes that a retained node refuses before it is lost.
const REFUSALS_MAX: u32 = 3;
/// The models under which a successful read through any node must reflect every acknowledged write.
const STRONG_MODELS: [&str; 3] = ["linearizable", "regular", "strict-serializable"];

impl HalfConnected {
    /// Returns the affected nodes that stay members if the nodes in `serving` serve.
    pub(super) fn retained(&self, Context { plan, .. }: Context<'_>, serving: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        let mut servers = &self.loss.remaining | &self.loss.affected;
        servers.retain(|node| plan.serves_clients(*node));
        self.loss.relayed_to(&(serving & &servers), &servers, self.copies)
    }

    /// Tells the probes, the clients and the record which nodes are lost now, and returns those nodes.
    pub(super) fn publish(&mut self, context @ Context { plan, environment, probe }: Context<'_>) -> BTreeSet<NodeId> {
        let retained = self.retained(context, &self.serving);
        let lost = &self.loss.affected - &retained;
        probe.non_members.borrow_mut().lose(&self.loss, &retained);

        let has_dropped_node = !self.used.is_subset(&retained);
        self.used = &self.used & &retained;
        if let Some(pace) = environment.pace() {
            let servers = Vec::from_iter(self.loss.remaining.iter().copied().filter(|it| plan.serves_clients(*it)));
            let substitutes = |node: &NodeId| {
                // A local level promises nothing to a client that moves to another zone.
                let mut near = servers.clone();
                near.retain(|server| plan.zones.index_of(*server) == plan.zones.index_of(*node));
                (*node, if near.is_empty() { servers.clone() } else { near })
            };
            let mut state = pace.state();
            state.lost.clone_from(&lost);
            state.substitutes = self.loss.affected.difference(&self.used).map(substitutes).collect();
            if has_dropped_node {
                state.service.restart(Some(environment.now()));
            }
        }

        let mut facts = environment.facts();
        let facts = facts.recovery.get_or_insert_default();
        if !lost.is_subset(&facts.lost) {
            facts.unreplicated = self.unreplicated_since..environment.now();
        }
        // If the placement of the keys is unknown, a retained node may be cut off from all other replicas of a key.
        let stale = if self.copies.is_some() { &lost } else { &self.loss.affected };
        facts.neighbors_of_lost = self.loss.neighbors(stale, &(&self.loss.remaining | &retained));
        facts.lost_servers = self.loss.stale_servers(stale);
        facts.lost.clone_from(&lost);
        facts.retained = retained;
        lost
    }

    /// Returns a note for each node that has stopped or resumed its service.
    pub(super) fn notes(&self) -> Vec<String> {
        self.changes.values().cloned().collect()
    }
}

/// Returns the nodes that answer a client's read.
pub(super) async fn answering(Context { environment, .. }: Context<'_>, nodes: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let ask = async |node: &NodeId| environment.primitives().reach(*node).await.is_ok().then_some(*node);
    join_all(nodes.iter().map(ask)).await.into_iter().flatten().collect()
}

/// Gives final reads to the lost nodes of a subject that still serve, if no node may return a stale value.
pub(super) async fn add_final_readers(context @ Context { plan, environment, probe }: Context<'_>) {
    let is_strong = STRONG_MODELS.iter().any(|model| plan.expect.get(*model) == Some(&Expectation::Holds));
    let Some(pace) = environment.pace() else { return };
    if !is_strong || plan.abilities().reports_status || plan.workload.command().is_some() {
        return;
    }
    let mut servers = probe.half_connected.borrow().loss.stale_servers(&pace.state().lost);
    servers.retain(|node| plan.serves_clients(*node));
    let readers = answering(context, &servers).await;
    pace.state().lost.retain(|node| !readers.contains(node));
}

/// Probes the half-connected nodes for as long as this future runs, and follows their service.
///
/// # Errors
/// Returns an error if an observation cannot be stored.
pub(super) async fn watch(
    context @ Context { plan, environment, probe }: Context<'_>,
    observer: Option<&Observer<'_>>,
) -> HarnessResult<()> {
    let state = &probe.half_connected;
    let mut refusals: BTreeMap<NodeId, u32> = BTreeMap::new();
    let mut watched = BTreeSet::new();
    while plan.lasting_index().is_some() && !plan.abilities().reports_status {
        environment.primitives().sleep(INTERVAL).await;
        // The last polls cover only the nodes that were members when the workload ended.
        let has_ended = || environment.pace().is_some_and(|pace| pace.state().ended > 0);
        if has_ended() {
            watched.extend(state.borrow().serving.iter().copied());
        }
        let probed = if has_ended() { watched.clone() } else { state.borrow().candidates.clone() };
        let mut answered = answering(context, &probed).await;
        if has_ended() {
            answered.retain(|node| watched.contains(node) || state.borrow().serving.contains(node));
        }

        // A node has not given up if the entire cluster or the machine has stopped.
        let mut serving = state.borrow().serving.clone();
        let silent = &(&serving & &probed) - &answered;
        let server = state.borrow().loss.remaining.iter().copied().find(|node| plan.serves_clients(*node));
        if !silent.is_empty() && !answering(context, &BTreeSet::from_iter(server)).await.is_empty() {
            for node in silent {
                *refusals.entry(node).or_default() += 1;
            }
        }
        refusals.retain(|node, _| !answered.contains(node));
        serving.extend(answered);
        serving.retain(|node| refusals.get(node) < Some(&REFUSALS_MAX));

        let previous = std::mem::replace(&mut state.borrow_mut().serving, serving.clone());
        for node in previous.symmetric_difference(&serving) {
            let time = seconds(environment.now());
            let note = match serving.contains(node) {
                true => format!("{node} served clients again at {time}, so the run judged it again"),
                false => format!("{node} had stopped serving clients by {time}, so the run continued without it"),
            };
            state.borrow_mut().changes.insert(*node, note);
        }
        if previous != serving {
            state.borrow_mut().publish(context);
            observer.map_or(Ok(()), Observer::record_faults)?;
        }
    }
    Ok(())
}
