//! Tracks which nodes are outside the cluster as the ring changes.
//!
//! A *spare* is a node that is not a member initially and can join later.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::Fault;
use hearsay_plan::Plan;

use super::Loss;

/// Returns the plan's initial members and spare nodes.
pub fn all_nodes(plan: &Plan) -> BTreeSet<NodeId> {
    let members = u16::try_from(plan.cluster.members.len()).expect("the node count is in range");
    (1..=members + plan.spares).map(NodeId).collect()
}

/// The nodes outside the cluster: spares that have not joined, members that were retired or
/// replaced, and members that a fault has made unusable until the end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NonMembers {
    nodes: BTreeSet<NodeId>,
    changes: bool,
    /// The nodes that such a fault has affected, including those that are still members.
    lost: BTreeSet<NodeId>,
    /// The lost nodes whose packets still reach a member, directly or through each other.
    audible: BTreeSet<NodeId>,
}

impl NonMembers {
    /// Returns the non-members at the start of a plan.
    pub fn from_plan(plan: &Plan) -> NonMembers {
        let members: BTreeSet<NodeId> = plan.cluster.members.iter().copied().collect();
        let changes = plan.faults.iter().any(|planned| planned.fault.changes_ring());
        NonMembers { nodes: all_nodes(plan).difference(&members).copied().collect(), changes, ..NonMembers::default() }
    }

    /// Applies the membership change of `fault`, if it has one.
    pub fn begin_fault(&mut self, fault: &Fault) {
        let Some(change) = fault.ring_change() else { return };
        self.nodes.extend(change.leaving_node());
        if let Some(node) = change.joining_node() {
            self.nodes.remove(&node);
        }
    }

    /// Removes the nodes that a fault has affected until the end, except for the `retained` nodes.
    pub(crate) fn lose(&mut self, loss: &Loss, retained: &BTreeSet<NodeId>) {
        self.nodes = &(&self.nodes | &loss.affected) - retained;
        self.lost.clone_from(&loss.affected);
        self.audible = loss.audible();
    }

    pub(crate) fn lost(&self) -> &BTreeSet<NodeId> {
        &self.lost
    }

    pub(crate) fn audible(&self) -> &BTreeSet<NodeId> {
        &self.audible
    }

    /// Returns whether `node` is outside the cluster.
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes.contains(&node)
    }

    /// Returns all non-members. Like nodes that a fault takes out of service, they are not queried.
    pub fn nodes(&self) -> &BTreeSet<NodeId> {
        &self.nodes
    }

    /// Returns whether the plan contains any ring change.
    pub fn changes(&self) -> bool {
        self.changes
    }

    /// Returns the target of a single-process fault if that node is outside the cluster. Such a
    /// fault is skipped if it cannot be injected, rather than reported as ineffective.
    pub fn only_target_of(&self, fault: &Fault) -> Option<NodeId> {
        match fault.processes()[..] {
            [node] if self.contains(node) => Some(node),
            _ => None,
        }
    }
}

/// Returns the reason for skipping a fault whose only target has left the cluster.
pub fn left_before(node: NodeId) -> String {
    format!("{node} had already left the cluster permanently")
}
