//! Policy routing that sends the packets of degraded pairs through the emulator.
//!
//! Each source of a degraded pair has its own routing table, which a rule selects for its incoming
//! packets (`iif n1 lookup 1101`). The table routes each degraded destination into the TUN device,
//! and other destinations fall through to the main table.
//!
//! Packets from the emulator arrive on the TUN device, so they match no such rule and traverse the
//! forward hook again on their way out. A lookup costs one rule per degraded source, regardless of
//! the number of pairs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use nix::libc::NETLINK_ROUTE;
use rtnetlink::packet_route::RouteNetlinkMessage as Change;
use rtnetlink::packet_route::link::LinkAttribute;
use rtnetlink::packet_route::route::{RouteMessage, RouteScope};
use rtnetlink::{LinkMessageBuilder, LinkUnspec, RouteMessageBuilder};

use crate::addresses::{self, AddressBook};
use crate::netlink::{Batch, CREATE, EXCL, Netlink, NetlinkError, attribute};
use crate::network::push;
use hearsay_faults::Endpoint;

const NEW_RULE: u16 = 32;
const DELETE_RULE: u16 = 33;
const GET_RULES: u16 = 34;
const FAMILY_IPV4: u8 = 2;
const ACTION_TO_TABLE: u8 = 1;
const RULE_HEADER_BYTES: usize = 12;
const RULE_INTERFACE: u16 = 3;
const RULE_PRIORITY: u16 = 6;
const RULE_TABLE: u16 = 15;
/// The rules come after the local table's (0) and before the main table's (32766).
const PRIORITY: u32 = 1_000;
/// A table's number is this base plus the index of the source's interface.
const TABLE_BASE: u32 = 1_000;
/// The maximum number of routes in a netlink batch.
const BATCH_MAX: usize = 1_000;

/// Brings an interface up and sets the length of its transmit queue. The ioctl for that length needs
/// root on the host, whereas netlink also works in a user namespace.
pub(super) fn bring_up(index: u32, queue_packets: u32) -> Result<(), NetlinkError> {
    let mut batch = Batch::default();
    let mut up = LinkMessageBuilder::<LinkUnspec>::new().ifindex(index).up().build();
    up.attributes.push(LinkAttribute::TxQueueLen(queue_packets));
    push(&mut batch, Change::SetLink(up), 0);
    Netlink::open(NETLINK_ROUTE)?.execute(batch, 0)
}

/// The routes of degraded pairs, in the network namespace where they were opened.
pub(super) struct Routes {
    netlink: Netlink,
    device: u32,
    pub(super) addresses: AddressBook,
    destinations: BTreeMap<Endpoint, BTreeSet<Endpoint>>,
    /// The number of faults that need each diverted pair.
    users: BTreeMap<(Endpoint, Endpoint), usize>,
}

impl Routes {
    /// Creates an empty set of routes into the interface with index `device`.
    pub(super) fn open(device: u32) -> Result<Routes, NetlinkError> {
        Ok(Routes {
            netlink: Netlink::open(NETLINK_ROUTE)?,
            device,
            addresses: AddressBook::default(),
            destinations: BTreeMap::new(),
            users: BTreeMap::new(),
        })
    }

    /// Returns the number of diverted pairs.
    pub(super) fn pairs(&self) -> usize {
        self.users.len()
    }

    /// Routes `pairs` through the emulator. Several faults may divert the same pair.
    pub(super) fn divert(&mut self, pairs: &[(Endpoint, Endpoint)]) -> Result<(), NetlinkError> {
        let is_first_use =
            |pair: &(Endpoint, Endpoint)| *self.users.entry(*pair).and_modify(|users| *users += 1).or_insert(1) == 1;
        let pairs = &Vec::from_iter(pairs.iter().copied().filter(is_first_use));

        // Add routes before rules. A rule with an empty table wastes a lookup, whereas a table
        // without a rule costs nothing.
        self.change_routes(pairs, Change::NewRoute, CREATE | EXCL)?;
        let mut batch = Batch::default();
        for &(from, to) in pairs {
            let destinations = self.destinations.entry(from).or_default();
            if destinations.is_empty() {
                build_rule(&mut batch, NEW_RULE, CREATE | EXCL, from);
            }
            destinations.insert(to);
        }
        self.execute(batch)
    }

    /// Restores the direct routes of the `pairs` that no other fault needs.
    pub(super) fn restore(&mut self, pairs: &[(Endpoint, Endpoint)]) -> Result<(), NetlinkError> {
        let is_last_use =
            |pair: &(Endpoint, Endpoint)| *self.users.entry(*pair).and_modify(|users| *users -= 1).or_default() == 0;
        let pairs = &Vec::from_iter(pairs.iter().copied().filter(is_last_use));
        self.users.retain(|_, users| *users > 0);

        let mut rules = Batch::default();
        for (from, to) in pairs {
            let destinations = self.destinations.entry(*from).or_default();
            destinations.remove(to);
            if destinations.is_empty() {
                self.destinations.remove(from);
                build_rule(&mut rules, DELETE_RULE, 0, *from);
            }
        }
        self.execute(rules)?;
        self.change_routes(pairs, Change::DelRoute, 0)
    }

    /// Moves the routes to the new addresses of their destinations.
    pub(super) fn set_addresses(&mut self, addresses: &AddressBook) -> Result<(), NetlinkError> {
        let moved =
            Vec::from_iter(self.users.keys().copied().filter(|(_, to)| self.addresses.of(*to) != addresses.of(*to)));
        self.change_routes(&moved, Change::DelRoute, 0)?;
        self.addresses = addresses.clone();
        self.change_routes(&moved, Change::NewRoute, CREATE | EXCL)
    }

    fn change_routes(
        &mut self,
        pairs: &[(Endpoint, Endpoint)],
        change: fn(RouteMessage) -> Change,
        flags: u16,
    ) -> Result<(), NetlinkError> {
        pairs.chunks(BATCH_MAX).try_for_each(|pairs| {
            let mut batch = Batch::default();
            for &(from, to) in pairs {
                push(&mut batch, change(self.route(from, to)), flags);
            }
            self.execute(batch)
        })
    }

    /// Returns whether the kernel has exactly the rules that the diverted pairs need.
    pub(super) fn is_as_wanted(&mut self) -> Result<bool, NetlinkError> {
        let seen = self.netlink.dump(
            GET_RULES,
            |m| m.fixed(&[FAMILY_IPV4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]),
            |seen: &mut BTreeSet<u32>, body| {
                let attributes = body.get(RULE_HEADER_BYTES..).unwrap_or(&[]);
                let number = |kind| {
                    attribute(attributes, kind).and_then(|value| value.try_into().ok()).map_or(0, u32::from_ne_bytes)
                };
                if number(RULE_PRIORITY) == PRIORITY {
                    seen.insert(number(RULE_TABLE));
                }
            },
        )?;
        Ok(seen == self.destinations.keys().map(|&from| table_number(from)).collect())
    }

    fn route(&self, from: Endpoint, to: Endpoint) -> RouteMessage {
        RouteMessageBuilder::<Ipv4Addr>::new_static()
            .destination_prefix(self.addresses.of(to), 32)
            .output_interface(self.device)
            .scope(RouteScope::Link)
            .table_id(table_number(from))
            .build()
    }

    fn execute(&mut self, batch: Batch) -> Result<(), NetlinkError> {
        match batch.len() {
            0 => Ok(()),
            messages => self.netlink.execute(batch, messages - 1),
        }
    }
}

fn table_number(from: Endpoint) -> u32 {
    TABLE_BASE + addresses::interface_index(from)
}

fn build_rule(batch: &mut Batch, kind: u16, flags: u16, from: Endpoint) {
    batch.message(kind, flags, |m| {
        // The fields are: family, two address lengths, type of service, table (too large for this
        // field), two reserved bytes, action and flags.
        m.fixed(&[FAMILY_IPV4, 0, 0, 0, 0, 0, 0, ACTION_TO_TABLE, 0, 0, 0, 0]);
        m.text(RULE_INTERFACE, &addresses::interface(from));
        m.bytes(RULE_PRIORITY, &PRIORITY.to_ne_bytes());
        m.bytes(RULE_TABLE, &table_number(from).to_ne_bytes());
    });
}
