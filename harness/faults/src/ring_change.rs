//! Changes to the ring's membership, and their progress as the nodes report it.
//!
//! A *spare* is a node that is not a member initially and can join later.

use std::collections::BTreeMap;

use hearsay_core::ring::topology::Phase;
use hearsay_core::{NodeId, RingReport};

use super::Evidence;
use crate::ActionError;

/// Each node's view of the ring, or the reason why it is unavailable.
pub type Rings = BTreeMap<NodeId, Result<RingReport, ActionError>>;

/// A change to the ring's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RingChange {
    /// A spare node becomes a member.
    Join(NodeId),
    /// A member leaves gracefully and permanently.
    Retire(NodeId),
    /// A member fails permanently, and a spare node takes its place.
    Replace {
        /// The failed member.
        node: NodeId,
        /// The spare node that replaces the member.
        by: NodeId,
    },
}

impl RingChange {
    /// Returns the member that leaves, if any.
    pub fn leaving_node(self) -> Option<NodeId> {
        match self {
            RingChange::Join(_) => None,
            RingChange::Retire(node) | RingChange::Replace { node, .. } => Some(node),
        }
    }

    /// Returns the spare node that joins, if any.
    pub fn joining_node(self) -> Option<NodeId> {
        match self {
            RingChange::Join(node) | RingChange::Replace { by: node, .. } => Some(node),
            RingChange::Retire(_) => None,
        }
    }

    /// Returns the affected nodes, with the leaving node first.
    pub(super) fn nodes(self) -> Vec<NodeId> {
        self.leaving_node().into_iter().chain(self.joining_node()).collect()
    }

    /// Records the progress that the nodes report, with a summary as the first sentence of
    /// `evidence`. Returns whether any node knows of the change.
    pub fn note_phases(self, evidence: &mut Evidence, rings: &Rings) -> bool {
        let mut summaries = Vec::new();
        let mut is_observed = !rings.is_empty();
        for node in phases_after(self).into_keys() {
            let mut phase_counts: BTreeMap<Phase, u64> = BTreeMap::new();
            for ring in rings.values().flatten() {
                if let Some(member) = ring.members.iter().find(|member| member.node == node) {
                    *phase_counts.entry(member.phase).or_default() += 1;
                }
            }
            // All nodes know an initial member as normal, so only another phase shows that it is
            // leaving.
            let is_new = |phase: &Phase| *phase != Phase::Normal || self.joining_node().is_some();
            is_observed &= phase_counts.keys().any(is_new);
            for (phase, count) in &phase_counts {
                evidence.number(format!("{node}_{}_for_nodes", phase.name()), *count);
            }
            let phases: Vec<String> =
                phase_counts.iter().map(|(phase, count)| format!("{} according to {count}", phase.name())).collect();
            let phases = if phases.is_empty() { "unknown".to_owned() } else { phases.join(", ") };
            summaries.push(format!("{node} {phases} of {} nodes", rings.values().flatten().count()));
        }
        evidence.sentences.insert(0, summaries.join("; "));
        is_observed
    }
}

/// Returns the phase that every node must report for each affected member once the change is
/// complete.
pub fn phases_after(change: RingChange) -> BTreeMap<NodeId, Phase> {
    let gone = change.leaving_node().map(|node| (node, Phase::Left));
    gone.into_iter().chain(change.joining_node().map(|node| (node, Phase::Normal))).collect()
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
    fn a_change_that_no_node_reports_did_not_take_effect() {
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
