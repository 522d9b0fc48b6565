//! Loses disks and changes the ring.
//!
//! The operator keeps the assumptions that `hearsay promises` prints, and no others. To learn whether a node
//! has caught up, it uses only facts that the nodes report in their status.

use std::collections::BTreeMap;

use hearsay_core::ring::topology::Phase;
use hearsay_core::{ClientRequest, ClientResponse, Joining, NodeId, RequestId};
use hearsay_plan::promises::Scenario;

use crate::world::{Disk, World};

/// A lost disk from which the cluster has not recovered.
#[derive(Clone, Copy, Debug)]
enum Loss {
    Wiped(NodeId),
    /// The repair request comes with the incarnation that received it.
    Restored {
        node: NodeId,
        repair: Option<(RequestId, u64)>,
    },
    /// The node is being replaced or removed.
    Evicted(NodeId),
}

/// A request to remove a node, whose result is unknown.
#[derive(Clone, Copy)]
struct Removal {
    node: NodeId,
    via: NodeId,
    request: RequestId,
    /// The process of `via` that received the request.
    incarnation: u64,
}

/// The backups, and the state of the latest loss.
pub(crate) struct Operator {
    /// The settings and the faults so far, from which the guarantees follow.
    pub(crate) scenario: Scenario,
    backups: BTreeMap<NodeId, Disk>,
    loss: Option<Loss>,
    removal: Option<Removal>,
    /// The evicted nodes whose machines no longer exist.
    destroyed: Vec<NodeId>,
    /// The latest evicted node.
    evicted: Option<NodeId>,
}

impl Operator {
    pub(crate) fn new(scenario: Scenario) -> Operator {
        Operator { scenario, backups: BTreeMap::new(), loss: None, removal: None, destroyed: Vec::new(), evicted: None }
    }

    pub(crate) fn start(&mut self, world: &mut World, node: NodeId) {
        if world.exists(node) && !self.destroyed.contains(&node) {
            world.start(node);
        }
    }

    pub(crate) fn back_up(&mut self, world: &mut World, node: NodeId) {
        if world.exists(node) {
            self.backups.insert(node, world.machine(node).disk.clone());
        }
    }

    pub(crate) fn wipe(&mut self, world: &mut World, node: NodeId) {
        if self.may_lose(world, node) {
            world.crash(node, 0);
            world.machine(node).disk.clear();
            self.begin(world, Loss::Wiped(node));
        }
    }

    pub(crate) fn restore(&mut self, world: &mut World, node: NodeId) {
        if self.may_lose(world, node) && is_ring_stable(world) && self.backups.contains_key(&node) {
            world.crash(node, 0);
            world.machine(node).disk.clone_from(&self.backups[&node]);
            // The outage of the scenario covers the entire run, and therefore the age of the backup.
            self.scenario.backup_age_ms = 1;
            self.begin(world, Loss::Restored { node, repair: None });
        }
    }

    pub(crate) fn join(&mut self, world: &mut World) {
        if self.may_change_ring() {
            self.scenario.ring_changes |= world.add(Some(Joining::default())).is_some();
        }
    }

    pub(crate) fn leave(&mut self, world: &mut World, node: NodeId) {
        if self.may_change_ring() {
            self.scenario.ring_changes |= world.request(node, ClientRequest::Leave).is_some();
        }
    }

    pub(crate) fn replace(&mut self, world: &mut World, node: NodeId) {
        let joining = Joining { replaces: Some(node), ..Joining::default() };
        let is_known = world.running().all(|(_, replica)| replica.topology().is_member(node));
        if is_known && self.may_evict(world, node) && world.add(Some(joining)).is_some() {
            self.evict(world, node);
        }
    }

    pub(crate) fn remove(&mut self, world: &mut World, node: NodeId, via: NodeId) {
        if self.may_evict(world, node)
            && let Some(request) = world.request(via, ClientRequest::Remove { node })
        {
            self.removal = Some(Removal { node, via, request, incarnation: world.machine(via).incarnation });
        }
    }

    /// Notices the result of a request to remove a node.
    fn observe_removal(&mut self, world: &mut World) {
        let Some(Removal { node, via, request, incarnation }) = self.removal else { return };
        let has_restarted = world.machine(via).incarnation != incarnation;
        let response = world.response(request);
        if matches!(response, Some((_, ClientResponse::Ring(_)))) || world.has_left(node) {
            self.removal = None;
            self.evict(world, node);
        } else if response.is_some() || has_restarted || world.machine(via).has_exited {
            self.removal = None;
        }
    }

    /// Completes an eviction. A replacement waits for the end of its predecessor, and a crash can undo a removal.
    pub(crate) fn finish_eviction(&mut self, world: &mut World) {
        let Some(Loss::Evicted(node)) = self.loss else { return };
        if world.has_left(node) {
            return;
        }
        if world.nodes().any(|new| world.machine(new).joining.as_ref().is_some_and(|it| it.replaces == Some(node))) {
            world.crash(node, 0);
            self.destroyed.push(node);
        } else {
            self.destroyed.retain(|other| *other != node);
            self.loss = None;
        }
    }

    /// Repairs a restored node, and notices the end of a recovery.
    pub(crate) fn observe(&mut self, world: &mut World) {
        self.observe_removal(world);
        let has_recovered = match &mut self.loss {
            None => false,
            Some(Loss::Wiped(node)) => is_ready(world, *node) || world.machine(*node).has_exited,
            Some(Loss::Restored { node, repair }) => {
                continue_repair(world, *node, repair) || world.machine(*node).has_exited
            }
            Some(Loss::Evicted(evicted)) => world.nodes().filter(|node| node != evicted).all(|node| {
                let knows = world.replica(node).is_some_and(|it| it.topology().phase(*evicted) == Some(Phase::Left));
                (knows && is_ready(world, node)) || world.machine(node).has_exited || self.destroyed.contains(&node)
            }),
        };
        if let Some(loss) = self.loss.take_if(|_| has_recovered) {
            world.trace(format_args!("the cluster has recovered from {loss:?}"));
        }
    }

    pub(crate) fn is_recovering(&self) -> bool {
        self.loss.is_some() || self.removal.is_some()
    }

    /// Returns whether every node is running, except those that are gone for good.
    pub(crate) fn are_all_running(&self, world: &mut World) -> bool {
        world.nodes().all(|node| {
            world.replica(node).is_some() || world.machine(node).has_exited || self.destroyed.contains(&node)
        })
    }

    fn may_change_ring(&self) -> bool {
        !matches!(self.loss, Some(Loss::Restored { .. }))
    }

    fn may_lose(&self, world: &mut World, node: NodeId) -> bool {
        let is_gone = self.destroyed.contains(&node) || self.evicted == Some(node);
        let is_unaware = self
            .evicted
            .is_some_and(|earlier| !self.destroyed.contains(&earlier) && !knows_own_eviction(world, earlier));
        !self.is_recovering() && !is_unaware && !is_gone && world.exists(node) && !world.machine(node).has_exited
    }

    /// Two evicted nodes must not reach each other.
    fn may_evict(&self, world: &mut World, node: NodeId) -> bool {
        self.may_lose(world, node)
            && self.evicted.is_none_or(|earlier| self.destroyed.contains(&earlier) || world.machine(earlier).has_exited)
    }

    /// A node that is down never returns. A running node continues until it learns of its eviction.
    fn evict(&mut self, world: &mut World, node: NodeId) {
        if world.replica(node).is_some() || world.machine(node).has_exited {
            self.scenario.returning_nodes = true;
        } else {
            self.destroyed.push(node);
        }
        self.evicted = Some(node);
        self.scenario.ring_changes = true;
        self.begin(world, Loss::Evicted(node));
    }

    fn begin(&mut self, world: &World, loss: Loss) {
        world.trace(format_args!("a disk is lost: {loss:?}"));
        self.scenario.configuration.lost_disks = true;
        self.loss = Some(loss);
    }
}

fn knows_own_eviction(world: &mut World, node: NodeId) -> bool {
    let knows = world.replica(node).is_some_and(|replica| !replica.topology().is_member(node));
    world.machine(node).has_exited || (knows && world.machine(node).is_synced())
}

fn is_ready(world: &mut World, node: NodeId) -> bool {
    world.machine(node).is_synced() && world.replica(node).is_some_and(|replica| replica.brief_status().ready)
}

/// Returns whether all members are running in the same view, and no ring change is in progress.
pub(crate) fn is_ring_stable(world: &mut World) -> bool {
    let Some(topology) = world.running().next().map(|(_, replica)| replica.topology().clone()) else { return false };
    let mut nodes = world.nodes().filter(|node| topology.phase(*node) != Some(Phase::Left));
    !topology.is_changing()
        && nodes.all(|node| world.replica(node).is_some_and(|replica| replica.topology().view() == topology.view()))
}

/// Repeats `hearsay repair` until it succeeds. Returns whether it has.
fn continue_repair(world: &mut World, node: NodeId, repair: &mut Option<(RequestId, u64)>) -> bool {
    let incarnation = world.machine(node).incarnation;
    match repair.filter(|(_, receiver)| *receiver == incarnation).map(|(id, _)| world.response(id)) {
        Some(None) => {}
        Some(Some((_, ClientResponse::Repaired { left_out, .. }))) if left_out.is_empty() => {
            return is_ready(world, node);
        }
        _ => *repair = world.request(node, ClientRequest::Repair).map(|id| (id, incarnation)),
    }
    false
}
