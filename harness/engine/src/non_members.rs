//! Who belongs to the cluster while the ring changes.

use std::collections::BTreeSet;

use hearsay_core::NodeId;

use hearsay_faults::Fault;
use hearsay_plan::Plan;

/// Members and spares of a plan.
pub fn all_nodes(plan: &Plan) -> BTreeSet<NodeId> {
    let members = u16::try_from(plan.cluster.members.len()).expect("few nodes");
    (1..=members + plan.spares).map(NodeId).collect()
}

/// Who does not belong to the cluster: spare nodes before they come, and members that were told to leave or are dead for good.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NonMembers {
    nodes: BTreeSet<NodeId>,
    changes: bool,
}

impl NonMembers {
    /// At the start of a plan.
    pub fn of(plan: &Plan) -> NonMembers {
        let members: BTreeSet<NodeId> = plan.cluster.members.iter().copied().collect();
        let changes = plan.faults.iter().any(|planned| planned.fault.changes_ring());
        NonMembers { nodes: all_nodes(plan).difference(&members).copied().collect(), changes }
    }

    /// A change begins.
    pub fn begin(&mut self, fault: &Fault) {
        let Some(change) = fault.ring_change() else { return };
        self.nodes.extend(change.goes());
        if let Some(node) = change.comes() {
            self.nodes.remove(&node);
        }
    }

    /// Whether this node does not belong to the cluster.
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes.contains(&node)
    }

    /// All of them: nobody asks anything of them, as of those that faults keep away.
    pub fn nodes(&self) -> &BTreeSet<NodeId> {
        &self.nodes
    }

    /// Whether the ring changes in the plan at all.
    pub fn changes(&self) -> bool {
        self.changes
    }

    /// The node of a fault that takes one process alone, which has left for good: what such a fault could not do any more is no fault
    /// that did not bite.
    pub fn only_target(&self, fault: &Fault) -> Option<NodeId> {
        match fault.processes()[..] {
            [node] if self.contains(node) => Some(node),
            _ => None,
        }
    }
}

/// Why a fault is left out whose only node has left.
pub fn left_before(node: NodeId) -> String {
    format!("{node} had already left the cluster permanently")
}
