//! Tracks the members of a subject as the plan's nodes join and leave.

use std::sync::atomic::{AtomicUsize, Ordering};

use hearsay_core::NodeId;
use hearsay_plan::Plan;

use crate::latest::Latest;

/// A node and its address.
type Member = (NodeId, String);

/// The successive lists of members. Each list adds or removes one node.
#[derive(Debug)]
pub(crate) struct MemberLists {
    /// The initial members, the spare nodes and the nodes of jobs.
    pub(crate) all: Latest<Vec<Member>>,
    /// The initial members with their names in place of their addresses, if the plan changes addresses.
    named: Option<Vec<Member>>,
    jobs: Vec<NodeId>,
    /// Each member that the plan replaces, with the spare that takes its place.
    replacements: Vec<(NodeId, NodeId)>,
    lists: Latest<Vec<Vec<Member>>>,
    current: AtomicUsize,
}

impl MemberLists {
    pub(crate) fn new(plan: &Plan, all: Vec<Member>) -> MemberLists {
        let mut members: Vec<Member> =
            all.iter().filter(|(node, _)| plan.cluster.members.contains(node)).cloned().collect();
        let named =
            plan.changes_addresses().then(|| members.iter().map(|(node, _)| (*node, node.to_string())).collect());
        let mut lists = vec![members.clone()];

        for change in plan.faults.iter().filter_map(|planned| planned.fault.ring_change()) {
            if let Some(leaving) = change.leaving_node() {
                members.retain(|(node, _)| *node != leaving);
                lists.push(members.clone());
            }
            if let Some(joining) = all.iter().find(|(node, _)| Some(*node) == change.joining_node()) {
                members.push(joining.clone());
                lists.push(members.clone());
            }
        }
        let jobs = plan.subject.iter().flat_map(|subject| subject.job_nodes()).collect();
        let changes = plan.faults.iter().filter_map(|planned| planned.fault.ring_change());
        let replacements = changes.filter_map(|change| change.leaving_node().zip(change.joining_node())).collect();
        MemberLists {
            all: Latest::new(all),
            named,
            jobs,
            replacements,
            lists: Latest::new(lists),
            current: AtomicUsize::new(0),
        }
    }

    pub(crate) fn set_addresses(&self, address: impl Fn(NodeId) -> String) {
        let update = |list: &Vec<Member>| list.iter().map(|(node, _)| (*node, address(*node))).collect();
        self.all.replace(update(&self.all));
        self.lists.replace(self.lists.iter().map(update).collect());
    }

    pub(crate) fn initial(&self) -> &[Member] {
        &self.lists[0]
    }

    /// Returns the initial members for a program that keeps running while they may move.
    pub(crate) fn lasting(&self) -> &[Member] {
        self.named.as_deref().unwrap_or(self.initial())
    }

    pub(crate) fn current(&self) -> &[Member] {
        &self.lists[self.current.load(Ordering::Relaxed)]
    }

    /// Returns the current members, or for another node the first list that includes it.
    pub(crate) fn seen_by(&self, node: NodeId) -> &[Member] {
        let mut candidates = [self.current()].into_iter().chain(self.lists.iter().map(Vec::as_slice));
        candidates.find(|list| includes(list, node)).unwrap_or(&self.all)
    }

    /// Returns the address of the member that a node replaces.
    pub(crate) fn predecessor(&self, node: NodeId) -> Option<&str> {
        self.address(self.replacements.iter().find(|(_, spare)| *spare == node)?.0)
    }

    /// Returns the address of the spare that replaces a node.
    pub(crate) fn successor(&self, node: NodeId) -> Option<&str> {
        self.address(self.replacements.iter().find(|(member, _)| *member == node)?.1)
    }

    fn address(&self, node: NodeId) -> Option<&str> {
        self.all.iter().find(|(member, _)| *member == node).map(|(_, address)| address.as_str())
    }

    pub(crate) fn is_spare(&self, node: NodeId) -> bool {
        !includes(self.initial(), node) && !self.jobs.contains(&node)
    }

    /// Moves to an adjacent list if that list adds or removes `node`.
    pub(crate) fn advance(&self, node: NodeId, is_member: bool) {
        let current = self.current.load(Ordering::Relaxed);
        if includes(&self.lists[current], node) == is_member {
            return;
        }
        // A node that the fault `leave` removed returns, although the plan may retire it next.
        let mut adjacent = [current + 1, current.wrapping_sub(1)].into_iter();
        if let Some(next) =
            adjacent.find(|at| self.lists.get(*at).is_some_and(|list| includes(list, node) == is_member))
        {
            self.current.store(next, Ordering::Relaxed);
        }
    }
}

fn includes(list: &[Member], node: NodeId) -> bool {
    list.iter().any(|(member, _)| *member == node)
}
