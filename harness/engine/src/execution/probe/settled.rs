//! Decides from the nodes' views of the ring whether ring changes have completed.
//!
//! Like [`super::proof`], this module does no I/O and returns the unmet requirements.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_core::ring::topology::Phase;
use hearsay_faults::{ActiveFaults, Requirements, Rings};

/// Returns the nodes whose ring must be requested, or none if no requirement concerns the ring.
pub fn to_ask(required: &Requirements, active: &ActiveFaults, members: &BTreeSet<NodeId>) -> Vec<NodeId> {
    if required.phases.is_empty() && !required.settled {
        return Vec::new();
    }
    members.difference(&active.absent).copied().collect()
}

/// Returns the nodes that must have left the cluster and exited.
pub fn expected_exits(required: &Requirements) -> Vec<NodeId> {
    required.phases.iter().filter(|(_, phase)| **phase == Phase::Left).map(|(node, _)| *node).collect()
}

/// Returns a message for each unmet requirement on the ring. `running` lists the nodes from
/// [`expected_exits`] that are still running.
pub fn unsettled(required: &Requirements, active: &ActiveFaults, rings: &Rings, running: &[NodeId]) -> Vec<String> {
    let mut missing = Vec::new();
    for (node, phase) in &required.phases {
        if *phase != Phase::Left && active.absent.contains(node) {
            missing.push(format!("{node} is down in the middle of its ring change"));
        }
    }
    if missing.is_empty() && rings.is_empty() && !required.phases.is_empty() {
        missing.push("no member is up to confirm the ring change".to_owned());
    }
    missing.extend(running.iter().map(|node| format!("{node} has not exited")));

    let mut views: BTreeMap<u64, NodeId> = BTreeMap::new();
    for (node, ring) in rings {
        let Ok(ring) = ring else {
            missing.extend(ring.as_ref().err().map(|reason| format!("{node} did not report its ring ({reason})")));
            continue;
        };
        views.entry(ring.view).or_insert(*node);

        let phase_of =
            |wanted: NodeId| ring.members.iter().find(|member| member.node == wanted).map(|member| member.phase);
        for (member, wanted) in &required.phases {
            match phase_of(*member) {
                Some(phase) if phase == *wanted => {}
                Some(phase) => {
                    missing.push(format!("{member} is {}, not {}, as {node} sees it", phase.name(), wanted.name()));
                }
                None => missing.push(format!("{node} has not heard of {member}")),
            }
        }

        if required.settled {
            let changing = ring.members.iter().filter(|member| member.phase.is_changing());
            missing.extend(changing.map(|it| format!("{} is {} as {node} sees it", it.node, it.phase.name())));
            if ring.ranges_unsure > 0 {
                missing.push(format!("{node} has not yet verified {} of its ranges", ring.ranges_unsure));
            }
        }
    }

    if required.settled && views.len() > 1 {
        let nodes: Vec<String> = views.values().map(ToString::to_string).collect();
        missing.push(format!("{} disagree about the ring's members", nodes.join(" and ")));
    }
    missing
}

#[cfg(test)]
mod tests {
    use hearsay_core::{MemberReport, RingReport};

    use hearsay_faults::ActionError;

    use super::*;
    use hearsay_faults::{RingChange, phases_after};

    fn n(number: u16) -> NodeId {
        NodeId(number)
    }

    fn ring(node: u16, view: u64, members: &[(u16, Phase)]) -> (NodeId, Result<RingReport, ActionError>) {
        let member = |&(node, phase): &(u16, Phase)| MemberReport {
            node: n(node),
            phase,
            replaces: None,
            address: Vec::new(),
            ranges: 1,
            share: 1,
        };
        let report = RingReport {
            node: n(node),
            view,
            members: members.iter().map(member).collect(),
            ranges_pending: 0,
            ranges_unsure: 0,
            comparing_with: Vec::new(),
            compared: (0, 0),
            taken_over: (0, 0),
            kept_for: Vec::new(),
        };
        (n(node), Ok(report))
    }

    const JOINED: &[(u16, Phase)] = &[(1, Phase::Normal), (2, Phase::Normal), (3, Phase::Normal)];
    const JOINING: &[(u16, Phase)] = &[(1, Phase::Normal), (2, Phase::Normal), (3, Phase::Joining)];

    #[test]
    fn a_join_is_over_when_every_node_knows_it_as_normal() {
        let required = Requirements { phases: phases_after(RingChange::Join(n(3))), ..Requirements::default() };
        let none = ActiveFaults::default();
        let rings: Rings = [ring(1, 5, JOINED), ring(2, 5, JOINED), ring(3, 5, JOINED)].into();
        assert_eq!(unsettled(&required, &none, &rings, &[]), [""; 0]);
        let rings: Rings = [ring(1, 5, JOINED), ring(2, 4, JOINING), ring(3, 5, &JOINED[..2])].into();
        let missing = unsettled(&required, &none, &rings, &[]);
        assert_eq!(missing, ["n3 is joining, not normal, as n2 sees it", "n3 has not heard of n3"]);
        let away = ActiveFaults { absent: [n(3)].into(), ..ActiveFaults::default() };
        assert_eq!(
            unsettled(&required, &away, &Rings::new(), &[]).len(),
            1,
            "a change is incomplete while its node is down"
        );
    }

    #[test]
    fn a_ring_is_settled_when_views_agree_and_no_member_is_changing() {
        let required = Requirements { settled: true, ..Requirements::default() };
        let none = ActiveFaults::default();
        let same: Rings = [ring(1, 5, JOINED), ring(2, 5, JOINED)].into();
        assert_eq!(unsettled(&required, &none, &same, &[]), [""; 0]);
        let other: Rings = [ring(1, 5, JOINED), ring(2, 4, JOINING)].into();
        let missing = unsettled(&required, &none, &other, &[]);
        assert_eq!(missing, ["n3 is joining as n2 sees it", "n2 and n1 disagree about the ring's members"]);
        let silent: Rings = [ring(1, 5, JOINED), (n(2), Err("timed out".into()))].into();
        assert_eq!(unsettled(&required, &none, &silent, &[]), ["n2 did not report its ring (timed out)"]);
    }

    #[test]
    fn a_retired_node_must_exit() {
        let required = Requirements { phases: phases_after(RingChange::Retire(n(1))), ..Requirements::default() };
        assert_eq!(expected_exits(&required), [n(1)]);
        let rings: Rings = [ring(2, 5, &[(1, Phase::Left), (2, Phase::Normal)])].into();
        let away = ActiveFaults { absent: [n(1)].into(), ..ActiveFaults::default() };
        assert_eq!(unsettled(&required, &away, &rings, &[n(1)]), ["n1 has not exited"]);
        assert_eq!(unsettled(&required, &away, &rings, &[]), [""; 0]);
    }
}
