//! Decides from the nodes' status reports whether a cluster has recovered.
//!
//! This module does no I/O. It compares requirements with statuses and returns a message for each
//! unmet requirement. The caller polls until none is left or a deadline passes.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::ring::Ring;
use hearsay_core::{NodeId, StatusReport};
use hearsay_faults::ActionError;
use hearsay_faults::{ActiveFaults, Endpoint, Requirements, RingChange};
use hearsay_plan::{Plan, topology_at_end};

use crate::schedule::all_nodes;

pub use crate::schedule::list;

/// The maximum number of unmet requirements in a summary.
const MISSING_SHOWN_MAX: usize = 3;

/// The status of each node, or the reason why it is unavailable.
pub type Statuses = BTreeMap<NodeId, Result<StatusReport, ActionError>>;

/// The pairs of nodes that are linked in a healthy cluster, which are those that share a key range.
#[derive(Clone, Debug)]
pub struct Neighbourhood {
    pairs: Vec<(NodeId, NodeId)>,
}

impl Neighbourhood {
    /// Returns the pairs for a plan. If the ring changes, these are the pairs that share a range
    /// whenever both nodes are members. Other pairs connect only to serve a request.
    pub fn from_plan(plan: &Plan) -> Neighbourhood {
        if plan.spares == 0 && !plan.faults.iter().any(|planned| planned.fault.changes_ring()) {
            return Neighbourhood::on(&plan.ring_of(&plan.cluster.members));
        }
        let cluster = &plan.cluster;
        let nodes = all_nodes(plan);
        let all_share = |ring: &Ring| {
            let members: Vec<NodeId> = ring.members().collect();
            members.iter().all(|&node| ring.neighbours(node).len() + 1 == members.len())
        };
        if !(cluster.is_full_mesh(nodes.len())
            && all_share(&plan.ring_of(&cluster.members))
            && all_share(topology_at_end(plan).natural()))
        {
            // Adding a node can only separate others. Two nodes that share a range in the ring of
            // all nodes therefore share one at all times.
            let changes = plan.faults.iter().filter_map(|planned| planned.fault.ring_change());
            let joins = changes.clone().filter(|change| change.leaving_node().is_none());
            let joining = joins.filter_map(RingChange::joining_node);
            let ever: BTreeSet<NodeId> = cluster.members.iter().copied().chain(joining).collect();
            let neighbourhood = Neighbourhood::on(&plan.ring_of(&Vec::from_iter(ever)));
            return changes.fold(neighbourhood, Neighbourhood::with_successor);
        }
        let pairs = nodes.iter().flat_map(|&a| nodes.range(a..).skip(1).map(move |&b| (a, b)));
        Neighbourhood { pairs: pairs.collect() }
    }

    /// Adds the pairs of a replacement, which takes the ranges and therefore the neighbours of its predecessor.
    fn with_successor(mut self, change: RingChange) -> Neighbourhood {
        if let RingChange::Replace { node, by } = change {
            let peers = self.pairs.iter().filter_map(|&(a, b)| (a == node).then_some(b).or((b == node).then_some(a)));
            let inherited = Vec::from_iter(peers.map(|peer| (peer.min(by), peer.max(by))));
            self.pairs.extend(inherited);
        }
        self
    }

    /// Returns the pairs for a ring.
    pub fn on(ring: &Ring) -> Neighbourhood {
        let mut pairs = Vec::new();
        for node in ring.members() {
            let neighbours = ring.neighbours(node).into_iter().filter(|&neighbour| node < neighbour);
            pairs.extend(neighbours.map(|neighbour| (node, neighbour)));
        }
        Neighbourhood { pairs }
    }
}

/// Returns a message for each node that clients could not reach.
pub fn unreached<T>(answers: &BTreeMap<NodeId, Result<T, ActionError>>) -> Vec<String> {
    let silent = answers.iter().filter_map(|(node, answer)| Some((node, answer.as_ref().err()?)));
    silent.map(|(node, reason)| format!("clients cannot reach {node} ({reason})")).collect()
}

/// Returns a message for each unmet requirement. Nodes that active faults take out of service, and
/// links that they cut, are exempt.
pub fn missing(
    required: &Requirements,
    active: &ActiveFaults,
    neighbourhood: &Neighbourhood,
    statuses: &Statuses,
) -> Vec<String> {
    let mut missing = Vec::new();
    let present = |node: &NodeId| !active.absent.contains(node);

    let asked = required.restarted_from.keys().chain(&required.ready).chain(&required.linked);
    for &node in asked.collect::<BTreeSet<_>>().into_iter().filter(|node| present(node)) {
        if let Err(reason) = reported_status(statuses, node) {
            missing.push(format!("{node} did not report its status ({reason})"));
        }
    }

    for (&node, &old_incarnation) in &required.restarted_from {
        if present(&node) && reported_status(statuses, node).is_ok_and(|status| status.incarnation == old_incarnation) {
            missing.push(format!("{node} has not restarted: it still has incarnation {old_incarnation:x}"));
        }
    }

    for &node in required.ready.iter().filter(|node| present(node)) {
        if let Some(status) = reported_status(statuses, node).ok().filter(|status| !status.ready) {
            missing.push(match list(status.catching_up_from.iter()) {
                from if from.is_empty() => format!("{node} is not ready"),
                from => format!("{node} is not ready: it still has to catch up from {from}"),
            });
        }
    }

    for &(a, b) in &neighbourhood.pairs {
        let is_required = required.linked.contains(&a) || required.linked.contains(&b);
        let cut = active.cuts(Endpoint::Node(a), Endpoint::Node(b));
        if !is_required || cut || !present(&a) || !present(&b) {
            continue;
        }

        for (node, peer) in [(a, b), (b, a)] {
            let Ok(status) = reported_status(statuses, node) else { continue };
            match status.peers.iter().find(|link| link.peer == peer) {
                Some(link) if link.linked && link.alive => {}
                Some(link) if link.linked => missing.push(format!("{node} has marked {peer} as down")),
                Some(_) | None => missing.push(format!("{node} has no link to {peer}")),
            }
        }
    }

    missing
}

/// Joins the first few unmet requirements into one message.
pub fn summary(missing: &[String]) -> String {
    let (shown, rest) = missing.split_at(MISSING_SHOWN_MAX.min(missing.len()));
    if rest.is_empty() { shown.join("; ") } else { format!("{}; and {} more", shown.join("; "), rest.len()) }
}

fn reported_status(statuses: &Statuses, node: NodeId) -> Result<&StatusReport, &str> {
    statuses.get(&node).ok_or("it was not asked")?.as_ref().map_err(|error| error.0.as_str())
}

#[cfg(test)]
mod tests {
    use hearsay_core::PeerStatus;

    use super::*;

    fn n(number: u16) -> NodeId {
        NodeId(number)
    }
    fn neighbourhood() -> Neighbourhood {
        Neighbourhood::on(&Ring::new(&[n(1), n(2), n(3)], 8, 3))
    }
    fn status(node: u16) -> StatusReport {
        let peers = (1..=3).filter(|&peer| peer != node);
        StatusReport {
            node: n(node),
            incarnation: u64::from(node) * 16,
            wall: hearsay_core::WallTime(0),
            ready: true,
            catching_up_from: Vec::new(),
            peers: peers.map(|peer| PeerStatus { peer: n(peer), linked: true, alive: true }).collect(),
            keys: 0,
            state_digest: [0; 32],
            zone: None,
            merkle_roots: Vec::new(),
            counters: BTreeMap::new(),
            overlay: None,
        }
    }
    fn healthy() -> Statuses {
        (1..=3).map(|node| (n(node), Ok(status(node)))).collect()
    }
    fn change(statuses: &mut Statuses, node: u16, change: impl FnOnce(&mut StatusReport)) {
        change(statuses.get_mut(&n(node)).unwrap().as_mut().unwrap());
    }
    fn everything() -> Requirements {
        let all: BTreeSet<_> = (1..=3).map(n).collect();
        Requirements { ready: all.clone(), linked: all.clone(), reached: all, ..Requirements::default() }
    }
    fn check(required: &Requirements, active: &ActiveFaults, statuses: &Statuses, expected: &[&str]) {
        assert_eq!(missing(required, active, &neighbourhood(), statuses), expected);
    }

    #[test]
    fn a_healthy_cluster_meets_all_requirements() {
        check(&everything(), &ActiveFaults::default(), &healthy(), &[]);
    }

    #[test]
    fn each_defect_is_named_once() {
        let none = ActiveFaults::default();
        let mut statuses = healthy();
        statuses.insert(n(2), Err("timed out".into()));
        check(&everything(), &none, &statuses, &["n2 did not report its status (timed out)"]);

        let mut statuses = healthy();
        change(&mut statuses, 1, |status| status.peers[0].alive = false);
        change(&mut statuses, 3, |status| status.peers[1] = PeerStatus { peer: n(2), linked: false, alive: false });
        check(&everything(), &none, &statuses, &["n1 has marked n2 as down", "n3 has no link to n2"]);

        let mut statuses = healthy();
        change(&mut statuses, 3, |status| {
            status.ready = false;
            status.catching_up_from = vec![n(1), n(2)];
        });
        check(&everything(), &none, &statuses, &["n3 is not ready: it still has to catch up from n1 n2"]);

        let required = Requirements { restarted_from: [(n(2), 32), (n(3), 9)].into(), ..Requirements::default() };
        check(&required, &none, &healthy(), &["n2 has not restarted: it still has incarnation 20"]);
    }

    #[test]
    fn effects_of_active_faults_are_exempt() {
        let mut statuses = healthy();
        statuses.insert(n(3), Err("connection lost".into()));
        for node in [1, 2] {
            change(&mut statuses, node, |status| {
                status.peers = vec![PeerStatus { peer: n(3 - node), linked: false, alive: false }];
            });
        }
        // Blocking one direction is enough to bring a link down.
        let active = ActiveFaults {
            blocked: [(Endpoint::Node(n(2)), Endpoint::Node(n(1)))].into(),
            absent: [n(3)].into(),
            ..ActiveFaults::default()
        };
        check(&everything(), &active, &statuses, &[]);
        check(
            &everything(),
            &ActiveFaults { absent: [n(3)].into(), ..ActiveFaults::default() },
            &statuses,
            &["n1 has no link to n2", "n2 has no link to n1"],
        );
    }

    #[test]
    fn an_unresponsive_node_is_unreached() {
        let mut answers = healthy();
        answers.insert(n(3), Err("timed out".into()));
        assert_eq!(unreached(&answers), ["clients cannot reach n3 (timed out)"]);
    }

    #[test]
    fn a_replacement_needs_the_links_of_its_predecessor() {
        let chain = Neighbourhood { pairs: vec![(n(1), n(2)), (n(2), n(3)), (n(3), n(4))] };
        let changes = [(2, 5), (5, 6)].map(|(node, by)| RingChange::Replace { node: n(node), by: n(by) });
        let pairs = changes.into_iter().fold(chain, Neighbourhood::with_successor).pairs;
        assert_eq!(pairs[3..], [(n(1), n(5)), (n(3), n(5)), (n(1), n(6)), (n(3), n(6))]);
    }

    #[test]
    fn only_required_links_are_checked() {
        let mut statuses = healthy();
        change(&mut statuses, 1, |status| status.peers[0].linked = false);
        let required = Requirements { linked: [n(3)].into(), ..Requirements::default() };
        check(&required, &ActiveFaults::default(), &statuses, &[]);
    }
}
