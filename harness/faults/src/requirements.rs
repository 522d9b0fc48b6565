//! The conditions that a cluster must meet to count as recovered from a fault.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_core::ring::topology::Phase;

use super::{ActiveFaults, Endpoint, Pair};

/// The requirements for recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requirements {
    /// Nodes that must have restarted, each with its previous incarnation.
    pub restarted_from: BTreeMap<NodeId, u64>,
    /// Nodes that must be ready to answer replica reads.
    pub ready: BTreeSet<NodeId>,
    /// Nodes whose links must be up. Links between other nodes are not checked.
    pub linked: BTreeSet<NodeId>,
    /// Nodes that clients must be able to reach.
    pub reached: BTreeSet<NodeId>,
    /// Nodes whose wall clocks must be correct.
    pub clocks: BTreeSet<NodeId>,
    /// The ring phase that every node must report for each of these members.
    pub phases: BTreeMap<NodeId, Phase>,
    /// Whether all nodes must agree on the ring and report no change in progress.
    pub settled: bool,
}

impl Requirements {
    /// Requires the ends of each pair to be connected.
    pub(super) fn connect(&mut self, pairs: &[Pair]) {
        for &(from, to) in pairs {
            for (end, other) in [(from, to), (to, from)] {
                match (end, other) {
                    (Endpoint::Node(node), Endpoint::Node(_)) => drop(self.linked.insert(node)),
                    (Endpoint::Node(node), Endpoint::Clients) => drop(self.reached.insert(node)),
                    (Endpoint::Clients, _) => {}
                }
            }
        }
    }

    /// Requires nodes to be linked and caught up. A node whose store is damaged may never become
    /// ready.
    pub(super) fn caught_up(&mut self, nodes: &[NodeId]) {
        self.linked.extend(nodes);
        self.ready.extend(nodes);
    }

    /// Returns the nodes whose clocks must be read, excluding those that other faults affect.
    pub fn clocks_to_read(&self, active: &ActiveFaults) -> Vec<NodeId> {
        let touched = |node: &&NodeId| active.absent.contains(node) || active.skewed.contains(node);
        self.clocks.iter().filter(|node| !touched(node)).copied().collect()
    }

    /// Returns the nodes that clients must reach, excluding those that other faults make
    /// unreachable.
    pub fn to_reach(&self, active: &ActiveFaults) -> Vec<NodeId> {
        let open =
            |node: &NodeId| !active.absent.contains(node) && !active.cuts(Endpoint::Clients, Endpoint::Node(*node));
        self.reached.iter().copied().filter(open).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn n(number: u16) -> NodeId {
        NodeId(number)
    }

    #[test]
    fn nodes_cut_off_by_other_faults_need_not_be_reachable() {
        let required = Requirements { reached: [n(1), n(2), n(3)].into(), ..Requirements::default() };
        let active = ActiveFaults {
            blocked: [(Endpoint::Node(n(1)), Endpoint::Clients)].into(),
            absent: [n(2)].into(),
            ..ActiveFaults::default()
        };
        assert_eq!(required.to_reach(&active), [n(3)]);
        assert_eq!(required.to_reach(&ActiveFaults::default()), [n(1), n(2), n(3)]);
    }

    #[test]
    fn clocks_affected_by_other_faults_are_not_read() {
        let required = Requirements { clocks: [n(1), n(2), n(3)].into(), ..Requirements::default() };
        let active = ActiveFaults { absent: [n(1)].into(), skewed: [n(2)].into(), ..ActiveFaults::default() };
        assert_eq!(required.clocks_to_read(&active), [n(3)]);
    }
}
