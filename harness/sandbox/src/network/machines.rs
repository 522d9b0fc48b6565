//! Turns the machines of nodes off and on, and changes their addresses.
//!
//! The kernel of a killed process still closes and refuses connections. While a machine is off, routing rules
//! therefore discard its TCP and ICMP packets. The harness's UDP probes for other faults still pass.
//!
//! A machine boots in a new network namespace, to which its interface moves. The former sockets stay behind.

use std::fs::{self, File};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;
use std::sync::Arc;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use nix::libc::NETLINK_ROUTE;
use nix::sched::{CloneFlags, unshare};
use rtnetlink::packet_route::route::RouteType;
use rtnetlink::packet_route::rule::{RuleAction, RuleAttribute, RuleMessage};
use rtnetlink::packet_route::{AddressFamily, IpProtocol, RouteNetlinkMessage as Change};
use rtnetlink::{LinkMessageBuilder, LinkUnspec, RouteMessageBuilder};

use super::{FAR_INDEX, NAMESPACE, Network, configure_far_side, push, route_to, wait_until_active, without_ipv6};
use crate::addresses::{self, AddressBook};
use crate::netlink::{Batch, CREATE, Netlink, REPLACE};

/// The rules come before those of the link emulator.
const RULE_PRIORITY: u32 = 500;
/// The only setting that the harness changes in a node's namespace.
const UNPRIVILEGED_PORTS: &str = "/proc/sys/net/ipv4/ip_unprivileged_port_start";
/// The number of machines that boot concurrently. Each mostly waits for the kernel.
const BOOTS_MAX: usize = 32;

impl Network {
    /// Keeps the machines from sending anything until they are turned on.
    pub(crate) fn turn_off(&self, nodes: &[NodeId]) -> io::Result<()> {
        let mut batch = Batch::default();
        for rule in
            nodes.iter().filter(|node| self.state().silenced.insert(**node)).flat_map(|node| silencing_rules(*node))
        {
            push(&mut batch, Change::NewRule(rule), CREATE);
        }
        execute(batch)
    }

    /// Boots a machine that is off.
    pub(crate) fn turn_on(&self, node: NodeId) -> io::Result<()> {
        if !self.state().silenced.remove(&node) {
            return Ok(());
        }
        self.boot(node)?;
        let mut batch = Batch::default();
        for rule in silencing_rules(node) {
            push(&mut batch, Change::DelRule(rule), 0);
        }
        execute(batch)
    }

    /// Boots the machines of stopped nodes at their `addresses`. Nothing answers at an address that is left unused.
    pub(crate) fn move_machines(&self, nodes: &[NodeId], addresses: &AddressBook) -> io::Result<()> {
        let former = std::mem::replace(&mut self.state().addresses, addresses.clone());
        let mut batch = Batch::default();
        for end in nodes.iter().copied().map(Endpoint::Node) {
            let route = RouteMessageBuilder::<Ipv4Addr>::new_static().destination_prefix(former.of(end), 32);
            push(&mut batch, Change::NewRoute(route.kind(RouteType::BlackHole).build()), CREATE | REPLACE);
        }
        execute(batch)?;

        for nodes in nodes.chunks(BOOTS_MAX) {
            std::thread::scope(|scope| {
                let boots = Vec::from_iter(nodes.iter().map(|&node| scope.spawn(move || self.boot(node))));
                boots.into_iter().try_for_each(|boot| boot.join().expect("a boot does not panic"))
            })?;
        }
        self.names.set_addresses(addresses.clone());
        Ok(())
    }

    /// Replaces the namespace of a node, and routes its current address there.
    fn boot(&self, node: NodeId) -> io::Result<()> {
        let end = Endpoint::Node(node);
        let namespace = self.in_namespace(end, || {
            let mut former = open()?;
            let ports = fs::read(UNPRIVILEGED_PORTS);
            unshare(CloneFlags::CLONE_NEWNET)?;
            without_ipv6();
            // If the setting is read-only, the former namespace had the default too.
            let _ = ports.and_then(|ports| fs::write(UNPRIVILEGED_PORTS, ports));

            let namespace = File::open(NAMESPACE)?;
            let interface =
                LinkMessageBuilder::<LinkUnspec>::new().ifindex(FAR_INDEX).setns_by_fd(namespace.as_raw_fd());
            let mut batch = Batch::default();
            push(&mut batch, Change::SetLink(interface.build()), 0);
            former.execute(batch, 0).map_err(io::Error::other)?;
            configure_far_side(&mut open()?, end, self.address_of(end)).map_err(io::Error::other)?;
            Ok(namespace)
        })?;
        self.state().spokes.insert(end, Arc::new(namespace));

        let mut batch = Batch::default();
        route_to(&mut batch, end, self.address_of(end));
        execute(batch)?;
        wait_until_active(&mut open()?, &[end]).map_err(io::Error::other)
    }
}

fn silencing_rules(node: NodeId) -> [RuleMessage; 2] {
    [IpProtocol::Tcp, IpProtocol::Icmp].map(|protocol| {
        let mut rule = RuleMessage::default();
        rule.header.family = AddressFamily::Inet;
        rule.header.action = RuleAction::BlackHole;
        rule.attributes = vec![
            RuleAttribute::Priority(RULE_PRIORITY),
            RuleAttribute::IifName(addresses::interface(Endpoint::Node(node))),
            RuleAttribute::IpProtocol(protocol),
        ];
        rule
    })
}

fn open() -> io::Result<Netlink> {
    Netlink::open(NETLINK_ROUTE).map_err(io::Error::other)
}

fn execute(batch: Batch) -> io::Result<()> {
    let Some(last) = batch.len().checked_sub(1) else { return Ok(()) };
    open()?.execute(batch, last).map_err(io::Error::other)
}
