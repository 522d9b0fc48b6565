//! The addresses and names of the nodes, in a run whose faults affect them.
//!
//! As in a real run, a node knows the members of its configuration by name, and a node that joined later announces
//! its IP address. A dial to a wrong address or after a failed lookup times out.

use std::collections::BTreeMap;

use hearsay_core::{NodeId, PeerAddresses, Planted};

use crate::world::{World, node_index};

/// A simulated IP address.
type Ip = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Address {
    Name,
    Ip(Ip),
}

#[derive(Debug)]
struct Host {
    ip: Ip,
    /// The address that the host's name has.
    published: Ip,
    /// The number of failed lookups, while lookups fail.
    failed_lookups: Option<u64>,
    /// The knowledge of the running process about each peer, and the address of its latest dial.
    peers: BTreeMap<NodeId, (PeerAddresses<Address>, Option<Ip>)>,
}

#[derive(Debug)]
pub(crate) struct Addresses {
    hosts: Vec<Host>,
    initial_members: usize,
    unused: Ip,
}

impl Addresses {
    pub(crate) fn new(nodes: usize, initial_members: usize) -> Addresses {
        let host = |ip| Host { ip, published: ip, failed_lookups: None, peers: BTreeMap::new() };
        Addresses { hosts: (0..nodes as Ip).map(host).collect(), initial_members, unused: nodes as Ip }
    }

    /// Makes a starting process forget its peers, and returns its `join.address`.
    pub(super) fn on_boot(&mut self, node: NodeId) -> Vec<u8> {
        self.host(node).peers.clear();
        self.host(node).ip.to_string().into_bytes()
    }

    pub(super) fn on_announced(&mut self, own: NodeId, peer: NodeId, address: &[u8]) {
        let ip = String::from_utf8_lossy(address).parse().expect("a node announces its simulated address");
        self.peer(own, peer).0.on_announced(Address::Ip(ip));
    }

    /// Returns whether a new dial goes to the peer's actual address.
    pub(super) fn on_dial(&mut self, own: NodeId, peer: NodeId) -> bool {
        let published = self.host(peer).published;
        let resolved = match (self.peer(own, peer).0.for_dial().copied(), &mut self.host(own).failed_lookups) {
            (None, _) => None,
            (Some(Address::Ip(ip)), _) => Some(ip),
            (Some(Address::Name), None) => Some(published),
            (Some(Address::Name), Some(count)) => {
                *count += 1;
                None
            }
        };
        self.peer(own, peer).1 = resolved;
        resolved == Some(self.host(peer).ip)
    }

    pub(super) fn on_failed(&mut self, own: NodeId, peer: NodeId, planted: Planted) {
        let (addresses, resolved) = self.peer(own, peer);
        addresses.on_failed(resolved.map(Address::Ip), planted);
    }

    pub(super) fn on_connected(&mut self, own: NodeId, peer: NodeId) {
        let ip = self.host(peer).ip;
        self.peer(own, peer).0.on_connected(Address::Ip(ip));
    }

    pub(crate) fn publish(&mut self, node: NodeId) {
        self.host(node).published = self.host(node).ip;
    }

    /// Starts or ends the failure of a node's lookups. Returns the number of lookups that have failed so far.
    pub(crate) fn set_failing(&mut self, node: NodeId, is_failing: bool) -> u64 {
        std::mem::replace(&mut self.host(node).failed_lookups, is_failing.then_some(0)).unwrap_or(0)
    }

    fn host(&mut self, node: NodeId) -> &mut Host {
        &mut self.hosts[node_index(node)]
    }

    fn peer(&mut self, own: NodeId, peer: NodeId) -> &mut (PeerAddresses<Address>, Option<Ip>) {
        let is_configured = node_index(peer) < self.initial_members || peer < own;
        self.host(own).peers.entry(peer).or_insert((PeerAddresses::new(is_configured.then_some(Address::Name)), None))
    }
}

impl World {
    pub(crate) fn addresses(&mut self) -> &mut Addresses {
        self.addresses.as_mut().expect("the plan has a fault that affects names")
    }

    /// Gives stopped nodes unused addresses, or with `swap` gives each the address of the next.
    pub(crate) fn change_addresses(&mut self, nodes: &[NodeId], swap: bool) {
        let addresses = self.addresses();
        let former = Vec::from_iter(nodes.iter().map(|node| addresses.host(*node).ip));
        for (node, next) in nodes.iter().zip(former.iter().cycle().skip(1)) {
            addresses.unused += 1;
            addresses.host(*node).ip = if swap { *next } else { addresses.unused };
        }
        for id in Vec::from_iter(nodes.iter().flat_map(|node| self.connections.of_node(*node))) {
            self.connections.get_mut(id).expect("a node's connection exists").is_misdirected = true;
        }
    }
}
