//! Reads and changes the nodes that a fault targets.

use std::collections::BTreeSet;

use hearsay_core::NodeId;

use super::Endpoint;
use crate::Fault;

impl Fault {
    /// Returns the nodes whose processes, disks or clocks the fault affects.
    ///
    /// The result is empty for partitions, degraded links and ring changes, because other faults
    /// may target the same nodes while those are active.
    pub fn processes(&self) -> Vec<NodeId> {
        if self.changes_ring() { Vec::new() } else { self.targets().nodes() }
    }

    /// Replaces the fault's [processes](Fault::processes) with different or fewer nodes.
    pub fn set_processes(&mut self, nodes: &[NodeId]) {
        if !self.changes_ring() {
            self.targets_mut().take_nodes(nodes);
        }
    }

    /// Returns the fault's single target, if it has one: the only node that it affects, or the node
    /// at which all of its links begin or end.
    pub fn only_node(&self) -> Option<NodeId> {
        if let Some(pairs) = self.pairs()
            && !self.disrupts_connections()
        {
            let &(from, to) = pairs.pairs.first()?;
            let is_in_all = |end: &Endpoint| pairs.pairs.iter().all(|(from, to)| from == end || to == end);
            return [from, to].into_iter().find_map(|end| match end {
                Endpoint::Node(node) if is_in_all(&end) => Some(node),
                _ => None,
            });
        }
        let nodes = if self.disrupts_connections() { self.aimed_nodes() } else { self.processes() };
        match nodes.as_slice() {
            [node] => Some(*node),
            _ => None,
        }
    }

    /// Returns the nodes at which the fault aims: the servers of its connections, its
    /// [single target](Fault::only_node), or its processes.
    pub fn aimed_nodes(&self) -> Vec<NodeId> {
        if !self.disrupts_connections() {
            return self.only_node().map_or_else(|| self.processes(), |node| vec![node]);
        }

        let servers = self.targets().pairs().iter().filter_map(|(server, _)| match server {
            Endpoint::Node(node) => Some(*node),
            Endpoint::Clients => None,
        });
        BTreeSet::from_iter(servers).into_iter().collect()
    }

    /// Returns the member that the fault replaces.
    pub fn replaced_node(&self) -> Option<NodeId> {
        self.ring_change().filter(|change| change.joining_node().is_some())?.leaving_node()
    }

    /// Returns whether the fault does nothing but keep its nodes down or paused, so that it can end for some of them.
    pub fn holds_nodes(&self) -> bool {
        matches!(self.kind(), "crash" | "power-cut" | "leave" | "pause") && self.empties().is_empty()
    }

    /// Returns whether the fault may begin on nodes that an earlier fault holds: it continues that fault for some of
    /// its nodes, or it changes the disk of a node that is down, or it replaces such a node.
    pub fn takes_over(&self, earlier: &Fault) -> bool {
        let held = earlier.processes();
        let own = self.processes();
        let is_part = own.len() < held.len() && own.iter().all(|node| held.contains(node));
        earlier.holds_nodes()
            && match self.kind() {
                "wipe" | "restore" => earlier.restarts(),
                "replace" | "replace-and-return" => earlier.restarts() && held.len() == 1,
                _ => self.same_kind(earlier) && self.holds_nodes() && is_part,
            }
    }

    /// Swaps two nodes in the fault's targets.
    pub fn exchange(&mut self, one: NodeId, other: NodeId) {
        let exchanged = |node: NodeId| match node {
            node if node == one => other,
            node if node == other => one,
            node => node,
        };
        let nodes: Vec<NodeId> = self.processes().into_iter().map(exchanged).collect();
        if !nodes.is_empty() {
            self.set_processes(&nodes);
        }
        let end = |end: Endpoint| match end {
            Endpoint::Node(node) => Endpoint::Node(exchanged(node)),
            Endpoint::Clients => Endpoint::Clients,
        };
        for pair in self.targets_mut().pairs_mut() {
            *pair = (end(pair.0), end(pair.1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PartitionShape;
    use crate::kinds::{Partition, Pause};

    #[test]
    fn a_single_node_fault_can_be_redirected() {
        let [one, two, three] = [1, 2, 3].map(NodeId);
        let mut pause = Fault::from(Pause { nodes: vec![one] });
        assert_eq!(pause.only_node(), Some(one));
        pause.exchange(one, three);
        assert_eq!(pause, Pause { nodes: vec![three] }.into());
        assert_eq!(Fault::from(Pause { nodes: vec![one, two] }).only_node(), None);
        let isolate = |node: NodeId| {
            let others = [one, two, three].into_iter().filter(|other| *other != node).map(Endpoint::Node);
            let node = Endpoint::Node(node);
            let mut pairs: Vec<_> = others.flat_map(|other| [(node, other), (other, node)]).collect();
            pairs.sort_unstable();
            Fault::from(Partition { shape: PartitionShape::IsolateOne, blocked: pairs })
        };
        let mut partition = isolate(two);
        assert_eq!(partition.only_node(), Some(two));
        partition.exchange(two, three);
        assert_eq!(partition.only_node(), Some(three));
        let cut = |from: u16, to: u16| (Endpoint::Node(NodeId(from)), Endpoint::Node(NodeId(to)));
        let blocked = vec![cut(1, 3), cut(1, 4), cut(2, 3), cut(2, 4)];
        assert_eq!(Fault::from(Partition { shape: PartitionShape::Halves, blocked }).only_node(), None);
    }
}
