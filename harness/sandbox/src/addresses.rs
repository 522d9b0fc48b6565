//! Assigns all addresses in a sandbox's network.
//!
//! ```text
//!  owner                     address                      interface in the router
//!  the harness (the router)  10.64.0.1                    lo
//!  all clients               10.65.0.1                    clients
//!  node nK                   10.66.(K / 256).(K mod 256)  nK
//!  a node that has moved     10.66.128.1 and above        nK
//! ```
//!
//! The network is private to the sandbox, so these addresses cannot conflict with the host's. MAC
//! addresses derive from the same numbers, so neighbor entries can be created in advance.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use hearsay_core::NodeId;

use hearsay_faults::{Endpoint, Pair};

/// The harness's address. Partitions never affect its traffic.
pub const HARNESS: Ipv4Addr = Ipv4Addr::new(10, 64, 0, 1);
/// The address that all clients share.
pub const CLIENTS: Ipv4Addr = Ipv4Addr::new(10, 65, 0, 1);

/// The UDP port that probes are sent to.
pub(crate) const DISCARD_PORT: u16 = 9;
/// The number in the first address that a node can get later. It exceeds the number of every node.
const FIRST_UNUSED: u16 = 128 << 8;

/// The current addresses of the nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct AddressBook {
    /// The addresses of the nodes that have moved.
    moved: BTreeMap<NodeId, Ipv4Addr>,
    owners: BTreeMap<Ipv4Addr, NodeId>,
    /// The position of the latest new address after `FIRST_UNUSED`.
    position: u16,
}

impl AddressBook {
    pub(crate) fn of(&self, end: Endpoint) -> Ipv4Addr {
        match end {
            Endpoint::Node(id) => self.moved.get(&id).copied().unwrap_or(node(id)),
            Endpoint::Clients => CLIENTS,
        }
    }

    pub(crate) fn of_pair(&self, pair: Pair) -> (Ipv4Addr, Ipv4Addr) {
        let (from, to) = pair;
        (self.of(from), self.of(to))
    }

    /// Returns the endpoint that has an address now.
    pub(crate) fn owner(&self, address: Ipv4Addr) -> Option<Endpoint> {
        let initial = || owner(address).filter(|end| self.of(*end) == address);
        self.owners.get(&address).map(|node| Endpoint::Node(*node)).or_else(initial)
    }

    /// Returns the addresses that the owners of `pair` in this book have in a `later` one.
    pub(crate) fn translate(&self, pair: (Ipv4Addr, Ipv4Addr), later: &AddressBook) -> (Ipv4Addr, Ipv4Addr) {
        self.owner(pair.0).zip(self.owner(pair.1)).map_or(pair, |ends| later.of_pair(ends))
    }

    /// Gives the nodes unused addresses, or with `swap` gives each the address of the next.
    pub(crate) fn change(&mut self, nodes: &[NodeId], swap: bool) {
        let successors = nodes.iter().cycle().skip(1).take(nodes.len());
        let taken =
            Vec::from_iter(successors.map(|&next| if swap { self.of(Endpoint::Node(next)) } else { self.unused() }));
        self.moved.extend(nodes.iter().copied().zip(taken));
        self.owners = self.moved.iter().map(|(node, address)| (*address, *node)).collect();
    }

    fn unused(&mut self) -> Ipv4Addr {
        let mut candidates = (0..FIRST_UNUSED).map(|_| {
            self.position = (self.position + 1) % FIRST_UNUSED;
            node(NodeId(FIRST_UNUSED + self.position))
        });
        let is_usable =
            |address: &Ipv4Addr| !self.owners.contains_key(address) && !matches!(address.octets(), [.., 0 | 255]);
        candidates.find(is_usable).expect("there are more addresses than nodes")
    }
}

/// Returns the address that a node has at the start.
pub fn node(node: NodeId) -> Ipv4Addr {
    let [high, low] = node.0.to_be_bytes();
    Ipv4Addr::new(10, 66, high, low)
}

/// Returns the address of a node or of the clients.
pub fn endpoint(endpoint: Endpoint) -> Ipv4Addr {
    match endpoint {
        Endpoint::Node(id) => node(id),
        Endpoint::Clients => CLIENTS,
    }
}

/// Returns the endpoint that has an address, or `None` for the harness and for unknown addresses.
pub fn owner(address: Ipv4Addr) -> Option<Endpoint> {
    match address.octets() {
        [10, 66, high, low] => Some(Endpoint::Node(NodeId(u16::from_be_bytes([high, low])))),
        _ if address == CLIENTS => Some(Endpoint::Clients),
        _ => None,
    }
}

/// Returns the name of the router's interface toward `endpoint`.
pub(crate) fn interface(endpoint: Endpoint) -> String {
    endpoint.to_string()
}

/// Returns the index of the router's interface toward `endpoint`.
pub(crate) fn interface_index(endpoint: Endpoint) -> u32 {
    match endpoint {
        Endpoint::Clients => 10,
        Endpoint::Node(NodeId(number)) => 100 + u32::from(number),
    }
}

/// Returns the MAC address of the router's end (`near`) or of the endpoint's end of a veth pair.
/// The first byte marks it as locally administered.
pub(crate) fn hardware(endpoint: Endpoint, near: bool) -> [u8; 6] {
    let [_, kind, high, low] = self::endpoint(endpoint).octets();
    [0x02, 0x48, u8::from(near), kind, high, low]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_distinct_and_identify_their_owner() {
        let mut seen = std::collections::BTreeSet::from([HARNESS]);
        let ends = (0..=1000).map(|number| Endpoint::Node(NodeId(number))).chain([Endpoint::Clients]);
        for end in ends {
            assert!(seen.insert(endpoint(end)), "{end} shares its address");
            assert_eq!(owner(endpoint(end)), Some(end));
            assert_ne!(hardware(end, true), hardware(end, false));
        }
        assert_eq!(owner(HARNESS), None);
        assert_eq!(node(NodeId(300)), Ipv4Addr::new(10, 66, 1, 44));
    }
}
