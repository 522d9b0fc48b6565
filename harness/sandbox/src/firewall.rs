//! Implements partitions as a set of blocked (source, destination) pairs in the sandbox's router.
//!
//! There are two implementations: [`Nftables`], which uses netlink and needs no installed programs,
//! and [`Iptables`]. Both pass the same conformance test in `harness/tests/kernel`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use hearsay_faults::{PacketFilter, Protocol};
use serde::{Deserialize, Serialize};

mod iptables;
mod nftables;

pub use iptables::Iptables;
pub use nftables::Nftables;

/// A directed link, as (source, destination). The reverse direction is a separate pair.
pub type AddressPair = (Ipv4Addr, Ipv4Addr);

/// Drops the forwarded and local packets of blocked pairs in the namespace where it was opened.
pub trait Firewall: Send {
    /// Returns the name used on the command line and in reports.
    fn name(&self) -> &'static str;

    /// Atomically replaces the set of blocked pairs. A pair that is in both the old and the new set
    /// lets no packet through during the change. After an error, the set is unchanged.
    fn apply(&mut self, blocked: &BTreeSet<AddressPair>) -> Result<(), FirewallError>;

    /// Reads the blocked pairs from the kernel.
    fn blocked(&mut self) -> Result<BTreeSet<AddressPair>, FirewallError>;

    /// Returns the number of packets dropped per pair since the firewall was opened. Pairs without
    /// drops may be missing.
    fn drops(&mut self) -> Result<BTreeMap<AddressPair, u64>, FirewallError>;

    /// Replaces the filters for forwarded packets. [`Firewall::drops`] includes the packets that they block.
    /// Returns `false` if this firewall has no filters.
    fn set_filters(&mut self, _filters: &[(Vec<AddressPair>, PacketFilter)]) -> Result<bool, FirewallError> {
        Ok(false)
    }
}

/// One of the rules that implement a filter. A packet meets the rules in order.
#[derive(Clone, Copy)]
struct Rule {
    protocol: Option<Protocol>,
    port: Option<(PortField, u16)>,
}

/// A port in a TCP or UDP header, with its offset.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PortField {
    Source = 0,
    Destination = 2,
}

fn rules_of(filter: &PacketFilter) -> Vec<Rule> {
    let protocols = match (filter.protocol, &filter.ports) {
        (Some(protocol), _) => vec![Some(protocol)],
        (None, Some(_)) => vec![Some(Protocol::Tcp), Some(Protocol::Udp)],
        // TCP is rejected in its own way.
        (None, None) => vec![Some(Protocol::Tcp), None],
    };
    let both_fields = |&port: &u16| [PortField::Source, PortField::Destination].map(|field| Some((field, port)));
    let ports = filter.ports.as_ref().map_or(vec![None], |ports| ports.iter().flat_map(both_fields).collect());
    protocols.into_iter().flat_map(|protocol| ports.iter().map(move |&port| Rule { protocol, port })).collect()
}

/// A choice of firewall implementation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum FirewallKind {
    /// nftables, or iptables where the kernel has no nftables.
    #[default]
    Auto,
    /// nftables over netlink; nothing needs to be installed.
    Nftables,
    /// The iptables programs.
    Iptables,
}

impl FirewallKind {
    /// Opens an empty firewall in this thread's network namespace, with capacity for `pairs_max`
    /// blocked pairs.
    pub fn open(self, pairs_max: usize) -> Result<Box<dyn Firewall>, FirewallError> {
        match self {
            FirewallKind::Nftables => Ok(Box::new(Nftables::open(pairs_max)?)),
            FirewallKind::Iptables => Ok(Box::new(Iptables::open(pairs_max)?)),
            FirewallKind::Auto => match Nftables::open(pairs_max) {
                Ok(nftables) => Ok(Box::new(nftables)),
                Err(first) => match Iptables::open(pairs_max) {
                    Ok(iptables) => Ok(Box::new(iptables)),
                    Err(second) => Err(FirewallError::Neither { nftables: first.into(), iptables: second.into() }),
                },
            },
        }
    }
}

/// Returns the number of directed pairs among `nodes` nodes and the clients.
pub fn pairs_max(nodes: usize) -> usize {
    (nodes + 1) * nodes
}

/// An error in setting up, changing or reading a firewall.
#[derive(Debug, thiserror::Error)]
pub enum FirewallError {
    /// The kernel rejected an nftables request.
    #[error("nftables: {what}: {reason}")]
    Nftables {
        /// The step that failed.
        what: &'static str,
        /// The kernel's error message.
        reason: String,
    },
    /// The iptables programs are missing.
    #[error(
        "iptables: the program `{0}` is not installed\n\
         help: run `apt-get install iptables`, or use --firewall nftables"
    )]
    Missing(&'static str),
    /// An iptables program failed.
    #[error("iptables: {what}: {reason}")]
    Iptables {
        /// The step that failed.
        what: &'static str,
        /// The program's error message.
        reason: String,
    },
    /// The number of pairs exceeds the firewall's capacity.
    #[error("cannot block {wanted} address pairs: the firewall was set up for at most {most}")]
    TooMany {
        /// The requested number of pairs.
        wanted: usize,
        /// The capacity.
        most: usize,
    },
    /// Neither implementation works.
    #[error("no firewall is usable on this machine: {nftables}; {iptables}")]
    Neither {
        /// The error from nftables.
        nftables: Box<FirewallError>,
        /// The error from iptables.
        iptables: Box<FirewallError>,
    },
}
