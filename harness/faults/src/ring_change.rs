//! Changes of the ring: who comes, who goes, and how far it is as the nodes know it.

use std::collections::BTreeMap;

use hearsay_core::ring::topology::Phase;
use hearsay_core::{NodeId, RingReport};

use super::Evidence;

/// What a node says of its ring, or why it says nothing.
pub type Rings = BTreeMap<NodeId, Result<RingReport, String>>;

/// A change of who is on the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RingChange {
    /// A spare node becomes a member.
    Join(NodeId),
    /// A member leaves for good, on its own feet.
    Retire(NodeId),
    /// A member is dead for good, and a spare node takes its place.
    Replace {
        /// The dead.
        node: NodeId,
        /// A spare.
        by: NodeId,
    },
}

impl RingChange {
    /// The member that goes.
    pub fn goes(self) -> Option<NodeId> {
        match self {
            RingChange::Join(_) => None,
            RingChange::Retire(node) | RingChange::Replace { node, .. } => Some(node),
        }
    }

    /// The spare node that comes.
    pub fn comes(self) -> Option<NodeId> {
        match self {
            RingChange::Join(node) | RingChange::Replace { by: node, .. } => Some(node),
            RingChange::Retire(_) => None,
        }
    }

    /// Whom it is about, those that go first.
    pub(super) fn nodes(self) -> Vec<NodeId> {
        self.goes().into_iter().chain(self.comes()).collect()
    }

    /// How far it is, as the nodes know it, into the evidence: the first sentence says it all. Whether anybody knows of it.
    pub fn note_phases(self, evidence: &mut Evidence, rings: &Rings) -> bool {
        let mut told = Vec::new();
        let mut known = !rings.is_empty();
        for node in phases_after(self).into_keys() {
            let mut seen: BTreeMap<Phase, u64> = BTreeMap::new();
            for ring in rings.values().flatten() {
                if let Some(member) = ring.members.iter().find(|member| member.node == node) {
                    *seen.entry(member.phase).or_default() += 1;
                }
            }
            // A founder is known to all: only another phase shows that it is on its way.
            let is_new = |phase: &Phase| *phase != Phase::Normal || self.comes().is_some();
            known &= seen.keys().any(is_new);
            for (phase, count) in &seen {
                evidence.number(format!("{node}_{}_for_nodes", phase.name()), *count);
            }
            let phases: Vec<String> =
                seen.iter().map(|(phase, count)| format!("{} according to {count}", phase.name())).collect();
            let phases = if phases.is_empty() { "unknown".to_owned() } else { phases.join(", ") };
            told.push(format!("{node} {phases} of {} nodes", rings.values().flatten().count()));
        }
        evidence.sentences.insert(0, told.join("; "));
        known
    }
}

/// In which phase every node has to know whom once the change is over.
pub fn phases_after(change: RingChange) -> BTreeMap<NodeId, Phase> {
    let gone = change.goes().map(|node| (node, Phase::Left));
    gone.into_iter().chain(change.comes().map(|node| (node, Phase::Normal))).collect()
}

#[cfg(test)]
mod tests {
    use hearsay_core::MemberReport;

    use super::*;
    use crate::Step;

    fn ring(members: &[(u16, Phase)]) -> Rings {
        let member = |&(node, phase): &(u16, Phase)| MemberReport {
            node: NodeId(node),
            phase,
            replaces: None,
            address: Vec::new(),
            ranges: 1,
            share: 1,
        };
        let report = RingReport {
            node: NodeId(1),
            view: 5,
            members: members.iter().map(member).collect(),
            ranges_pending: 0,
            ranges_unsure: 0,
            comparing_with: Vec::new(),
            compared: (0, 0),
            taken_over: (0, 0),
            kept_for: Vec::new(),
        };
        [(NodeId(1), Ok(report))].into()
    }

    #[test]
    fn a_change_that_nobody_has_heard_of_did_not_bite() {
        let mut evidence = Evidence::new("f1", Step::Heal);
        let retire = RingChange::Retire(NodeId(3));
        let joined = ring(&[(1, Phase::Normal), (3, Phase::Normal)]);
        assert!(!retire.note_phases(&mut evidence, &joined), "a founder that stays is normal");
        assert!(retire.note_phases(&mut evidence, &ring(&[(3, Phase::Leaving)])));
        assert_eq!(evidence.sentences[0], "n3 leaving according to 1 of 1 nodes");
        let join = RingChange::Join(NodeId(4));
        assert!(!join.note_phases(&mut evidence, &joined));
        assert!(!join.note_phases(&mut evidence, &Rings::new()));
    }
}
