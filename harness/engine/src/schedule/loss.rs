//! The links that remain after a fault that is never healed, and the nodes that a correct system can keep up to date.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::{ActiveFaults, Endpoint, Fault, Pair};

/// The members of a cluster under a fault that is never healed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Loss {
    /// The members that are up, and reach each other and the clients.
    pub(crate) remaining: BTreeSet<NodeId>,
    /// The other members. The system may give them up at any time.
    pub(crate) affected: BTreeSet<NodeId>,
    down: BTreeSet<NodeId>,
    blocked: BTreeSet<Pair>,
}

impl Loss {
    pub(crate) fn new(fault: &Fault, members: &[NodeId], affected: BTreeSet<NodeId>) -> Loss {
        let ActiveFaults { down, blocked, .. } = ActiveFaults::combined([fault]);
        let remaining = members.iter().copied().filter(|node| !affected.contains(node)).collect();
        Loss { remaining, affected, down, blocked }
    }

    /// Returns whether a node is up, and exchanges packets with `other` in both directions.
    fn connects(&self, node: NodeId, other: Endpoint) -> bool {
        let own = Endpoint::Node(node);
        !self.down.contains(&node) && !self.blocked.contains(&(own, other)) && !self.blocked.contains(&(other, own))
    }

    /// Returns the affected nodes whose packets reach a remaining node, directly or through each other.
    pub(crate) fn audible(&self) -> BTreeSet<NodeId> {
        let mut audible = BTreeSet::new();
        let mut unheard = Vec::from_iter(self.affected.difference(&self.down).copied());
        let mut receivers = Vec::from_iter(self.remaining.iter().copied());
        while let Some(receiver) = receivers.pop() {
            let to = Endpoint::Node(receiver);
            let is_heard = |node: &mut NodeId| !self.blocked.contains(&(Endpoint::Node(*node), to));
            let heard = Vec::from_iter(unheard.extract_if(.., is_heard));
            audible.extend(&heard);
            receivers.extend(heard);
        }
        audible
    }

    /// Returns the affected nodes among `serving` that the clients reach, and that other replicas can relay every
    /// write to. Each key is stored on `copies` of the `servers`, or on all of them.
    pub(crate) fn relayed_to(
        &self,
        serving: &BTreeSet<NodeId>,
        servers: &BTreeSet<NodeId>,
        copies: Option<usize>,
    ) -> BTreeSet<NodeId> {
        let copies = copies.unwrap_or(servers.len());
        let mut relays = &self.remaining & servers;
        let mut others = &self.affected & serving;
        others.retain(|node| self.connects(*node, Endpoint::Clients));

        // Every set of replicas must contain a relay, so the node and the servers that cannot relay must be too few.
        let has_relay = |node: NodeId, relays: &BTreeSet<NodeId>| {
            let linked = relays.iter().filter(|relay| self.connects(node, Endpoint::Node(**relay))).count();
            servers.len() - linked < copies
        };
        while let Some(node) = others.iter().copied().find(|node| has_relay(*node, &relays)) {
            others.remove(&node);
            relays.insert(node);
        }
        &relays - &self.remaining
    }

    /// Returns the running nodes among `nodes` that are cut off from a member.
    fn cut_off(&self, nodes: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let members = &self.remaining | &self.affected;
        let is_cut_off = |node: &NodeId| members.iter().any(|member| !self.connects(*node, Endpoint::Node(*member)));
        nodes.difference(&self.down).copied().filter(is_cut_off).collect()
    }

    /// Returns the `readers` that can read from a `stale` node which is cut off from a member. A node reads from itself.
    pub(crate) fn neighbors(&self, stale: &BTreeSet<NodeId>, readers: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        let stale = self.cut_off(stale);
        let is_neighbor = |node: &NodeId| stale.iter().any(|replica| self.connects(*node, Endpoint::Node(*replica)));
        readers.iter().copied().filter(is_neighbor).collect()
    }

    /// Returns the `stale` nodes that are cut off from a member, and that the clients still reach.
    pub(crate) fn stale_servers(&self, stale: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        self.cut_off(stale).into_iter().filter(|node| self.connects(*node, Endpoint::Clients)).collect()
    }
}

#[cfg(test)]
mod tests {
    use hearsay_plan::PartitionShape;

    use super::*;

    fn nodes(numbers: &[u16]) -> BTreeSet<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    /// Returns the `affected` nodes of five that can get every write. Each broken link drops only one direction.
    fn relayed_to(links: &[(u16, u16)], affected: &[u16], serving: &[u16], copies: Option<usize>) -> BTreeSet<NodeId> {
        let end = |number| Endpoint::Node(NodeId(number));
        let blocked = links.iter().map(|(from, to)| (end(*from), end(*to))).collect();
        let servers = nodes(&[1, 2, 3, 4, 5]);
        let members = Vec::from_iter(servers.iter().copied());
        let loss = Loss::new(&Fault::Partition { shape: PartitionShape::Halves, blocked }, &members, nodes(affected));
        loss.relayed_to(&nodes(serving), &servers, copies)
    }

    #[test]
    fn a_node_needs_a_relay_among_the_replicas_of_every_key() {
        assert_eq!(relayed_to(&[(1, 2)], &[1], &[1], Some(3)), nodes(&[1]));
        assert_eq!(relayed_to(&[(1, 2)], &[1], &[1], Some(2)), nodes(&[]));
        assert_eq!(relayed_to(&[(1, 2), (3, 1)], &[1], &[1], Some(3)), nodes(&[]));
        assert_eq!(relayed_to(&[(1, 2), (1, 3), (1, 4)], &[1], &[1], None), nodes(&[1]));
        assert_eq!(relayed_to(&[(1, 2), (1, 3), (1, 4), (1, 5)], &[1], &[1], None), nodes(&[]));
    }

    #[test]
    fn only_a_node_that_serves_relays_writes() {
        let chain = [(1, 3), (1, 4), (1, 5), (2, 3)];
        assert_eq!(relayed_to(&chain, &[1, 2], &[1, 2], None), nodes(&[1, 2]));
        assert_eq!(relayed_to(&chain, &[1, 2], &[1], None), nodes(&[]));
    }
}
