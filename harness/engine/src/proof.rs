//! Proof that a cluster is whole again, from what its nodes say about themselves.
//!
//! Pure: what should be so and what the nodes say goes in, what is still missing comes out, as sentences. Whoever waits
//! for the proof asks again until nothing is missing or a deadline has passed, and then can say what was missing.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::ring::Ring;
use hearsay_core::{ClusterConfig, NodeId, StatusReport};

use super::non_members::all_nodes;
use hearsay_faults::{ActiveFaults, Endpoint, Requirements, RingChange};
use hearsay_plan::{Plan, topology_at_end};

/// Things that are missing are listed up to this many.
const MISSING_SHOWN_MAX: usize = 3;

/// What a node said, or why it said nothing.
pub type Statuses = BTreeMap<NodeId, Result<StatusReport, String>>;

/// Who should see whom when nothing is broken: nodes that share a range of keys.
#[derive(Clone, Debug)]
pub struct Neighbourhood {
    pairs: Vec<(NodeId, NodeId)>,
}

impl Neighbourhood {
    /// Of a plan: where the ring changes, those who share a range whenever both are there. Others dial each other only for a request.
    pub fn of_plan(plan: &Plan) -> Neighbourhood {
        if plan.spares == 0 && !plan.faults.iter().any(|planned| planned.fault.changes_ring()) {
            return Neighbourhood::of(&plan.cluster);
        }
        let (cluster, nodes) = (&plan.cluster, all_nodes(plan));
        let all_share = |ring: &Ring| {
            let members: Vec<NodeId> = ring.members().collect();
            members.iter().all(|&node| ring.neighbours(node).len() + 1 == members.len())
        };
        let ring_of = |members: &[NodeId]| Ring::new(members, cluster.vnodes, cluster.replication);
        if !(cluster.is_full_mesh(nodes.len())
            && all_share(&ring_of(&cluster.members))
            && all_share(topology_at_end(plan).natural()))
        {
            // Further nodes only come between others: who shares a range with all of them there does so at any time.
            let changes = plan.faults.iter().filter_map(|planned| planned.fault.ring_change());
            let joining = changes.filter(|change| change.goes().is_none()).filter_map(RingChange::comes);
            let ever: BTreeSet<NodeId> = cluster.members.iter().copied().chain(joining).collect();
            return Neighbourhood::on(&ring_of(&Vec::from_iter(ever)));
        }
        let pairs = nodes.iter().flat_map(|&a| nodes.range(a..).skip(1).map(move |&b| (a, b)));
        Neighbourhood { pairs: pairs.collect() }
    }

    /// Of a cluster.
    pub fn of(cluster: &ClusterConfig) -> Neighbourhood {
        Neighbourhood::on(&Ring::new(&cluster.members, cluster.vnodes, cluster.replication))
    }

    /// Of a ring.
    pub fn on(ring: &Ring) -> Neighbourhood {
        let mut pairs = Vec::new();
        for node in ring.members() {
            let neighbours = ring.neighbours(node).into_iter().filter(|&neighbour| node < neighbour);
            pairs.extend(neighbours.map(|neighbour| (node, neighbour)));
        }
        Neighbourhood { pairs }
    }
}

/// Nodes that gave no answer along the clients' path.
pub fn unreached<T>(answers: &BTreeMap<NodeId, Result<T, String>>) -> Vec<String> {
    let silent = answers.iter().filter_map(|(node, answer)| Some((node, answer.as_ref().err()?)));
    silent.map(|(node, reason)| format!("clients cannot reach {node} ({reason})")).collect()
}

/// What is still missing; empty when it is proven. Nodes that other faults keep away, and links that they cut, are not
/// asked for.
pub fn missing(
    required: &Requirements,
    active: &ActiveFaults,
    neighbourhood: &Neighbourhood,
    statuses: &Statuses,
) -> Vec<String> {
    let mut missing = Vec::new();
    let present = |node: &NodeId| !active.absent.contains(node);
    let mut silent = BTreeSet::new();
    let asked = required.restarted_from.keys().chain(&required.ready).chain(&required.linked);
    for &node in asked.collect::<BTreeSet<_>>().into_iter().filter(|node| present(node)) {
        if let Err(reason) = said(statuses, node) {
            silent.insert(node);
            missing.push(format!("{node} did not report its status ({reason})"));
        }
    }
    for (&node, &former) in &required.restarted_from {
        if present(&node) && said(statuses, node).is_ok_and(|status| status.incarnation == former) {
            missing.push(format!("{node} has not restarted: it still has incarnation {former:x}"));
        }
    }
    for &node in required.ready.iter().filter(|node| present(node)) {
        if let Ok(status) = said(statuses, node)
            && !status.ready
        {
            let from = list(status.catching_up_from.iter());
            missing.push(format!("{node} is not ready: it still has to catch up from {from}"));
        }
    }
    for &(a, b) in &neighbourhood.pairs {
        let asked_for = required.linked.contains(&a) || required.linked.contains(&b);
        let cut = active.cuts(Endpoint::Node(a), Endpoint::Node(b));
        if !asked_for || cut || !present(&a) || !present(&b) {
            continue;
        }
        for (node, peer) in [(a, b), (b, a)] {
            if silent.contains(&node) {
                continue;
            }
            let Ok(status) = said(statuses, node) else { continue };
            match status.peers.iter().find(|known| known.peer == peer) {
                Some(known) if known.linked && known.alive => {}
                Some(known) if known.linked => missing.push(format!("{node} has marked {peer} as down")),
                Some(_) | None => missing.push(format!("{node} has no link to {peer}")),
            }
        }
    }
    missing
}

/// The first few of what is missing, in one sentence.
pub fn summary(missing: &[String]) -> String {
    let mut text = missing.iter().take(MISSING_SHOWN_MAX).cloned().collect::<Vec<_>>().join("; ");
    if missing.len() > MISSING_SHOWN_MAX {
        text.push_str(&format!("; and {} more", missing.len() - MISSING_SHOWN_MAX));
    }
    text
}

/// Node names with spaces between them.
pub fn list<'a>(nodes: impl Iterator<Item = &'a NodeId>) -> String {
    nodes.map(NodeId::to_string).collect::<Vec<_>>().join(" ")
}

/// A count with its noun, such as `1 key` or `2 keys`.
pub(crate) fn counted(count: u64, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}

fn said(statuses: &Statuses, node: NodeId) -> Result<&StatusReport, &str> {
    match statuses.get(&node) {
        Some(Ok(status)) => Ok(status),
        Some(Err(reason)) => Err(reason),
        None => Err("it was not asked"),
    }
}

#[cfg(test)]
mod tests {
    use hearsay_core::PeerStatus;

    use super::*;

    fn n(number: u16) -> NodeId {
        NodeId(number)
    }
    fn neighbourhood() -> Neighbourhood {
        Neighbourhood::of(&ClusterConfig { members: vec![n(1), n(2), n(3)], ..ClusterConfig::default() })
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
    fn a_whole_cluster_misses_nothing() {
        check(&everything(), &ActiveFaults::default(), &healthy(), &[]);
    }

    #[test]
    fn each_defect_is_named_once() {
        let none = ActiveFaults::default();
        let mut statuses = healthy();
        statuses.insert(n(2), Err("timed out".to_owned()));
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
    fn what_other_faults_break_is_not_asked_for() {
        let mut statuses = healthy();
        statuses.insert(n(3), Err("connection lost".to_owned()));
        for node in [1, 2] {
            change(&mut statuses, node, |status| {
                status.peers = vec![PeerStatus { peer: n(3 - node), linked: false, alive: false }];
            });
        }
        // One direction cut is enough to bring a link down.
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
    fn who_gives_no_answer_is_not_reached() {
        let mut answers = healthy();
        answers.insert(n(3), Err("timed out".to_owned()));
        assert_eq!(unreached(&answers), ["clients cannot reach n3 (timed out)"]);
    }

    #[test]
    fn only_the_links_asked_for_are_looked_at() {
        let mut statuses = healthy();
        change(&mut statuses, 1, |status| status.peers[0].linked = false);
        let required = Requirements { linked: [n(3)].into(), ..Requirements::default() };
        check(&required, &ActiveFaults::default(), &statuses, &[]);
    }
}
