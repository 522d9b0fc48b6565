//! Limits a partition or degraded links to some packets.
//!
//! A planner chooses the links of such a fault as usual, and then applies the [`PacketChoice`] of its entry.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::key;
use crate::reading::{Fields, KeySpec, Mistake, Reader, Shape};

/// The maximum number of ports in a filter.
pub(crate) const PORTS_MAX: usize = 64;
/// The smallest MTU of IPv4, and the largest that is below the MTU of the nodes' interfaces.
pub(crate) const MTU_BYTES: std::ops::RangeInclusive<u64> = 68..=1_499;

pub(crate) const PROTOCOL: KeySpec =
    key!("protocol", Shape::Word(&["tcp", "udp"]), unset "all protocols", "Blocks only the packets of this protocol.");
pub(crate) const PORTS: KeySpec = key!("ports", Shape::OneOrMore(&Shape::Integer(1, 65_535)), unset "all ports",
    "Blocks only the TCP and UDP packets to and from these ports. The list has at most 64 ports.");
pub(crate) const REJECT: KeySpec = key!("reject", Shape::Boolean, default "false",
    "If true, the sender of a blocked packet gets a TCP reset or the ICMP error `port unreachable`.");
pub(crate) const MTU: KeySpec = key!("mtu", Shape::Integer(*MTU_BYTES.start(), *MTU_BYTES.end()), unset "no limit",
    "Silently drops the IP packets that have more bytes than this.");

/// A transport protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// TCP.
    Tcp,
    /// UDP, which also carries QUIC.
    Udp,
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Protocol::Tcp { "tcp" } else { "udp" })
    }
}

/// The packets that a partition blocks, and the answer that their senders get. The default drops all packets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PacketFilter {
    /// `None` stands for all protocols.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protocol: Option<Protocol>,
    /// The source or destination ports. `None` stands for all ports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ports: Option<Vec<u16>>,
    /// Whether the sender gets an error.
    pub reject: bool,
}

impl PacketFilter {
    /// Returns whether no packet passes.
    pub fn blocks_all(&self) -> bool {
        self.protocol.is_none() && self.ports.is_none()
    }

    /// Returns whether the packets to and from a port are blocked.
    pub fn blocks(&self, protocol: Protocol, port: u16) -> bool {
        self.protocol.is_none_or(|own| own == protocol) && self.ports.as_ref().is_none_or(|ports| ports.contains(&port))
    }
}

impl fmt::Display for PacketFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ports = self.ports.as_ref().map(|ports| Vec::from_iter(ports.iter().map(u16::to_string)).join(","));
        let parts = [
            self.protocol.map(|protocol| protocol.to_string()),
            ports.map(|ports| format!("port {ports}")),
            self.reject.then(|| "reject".to_owned()),
        ];
        f.write_str(&Vec::from_iter(parts.into_iter().flatten()).join(" "))
    }
}

/// The packets that the faults of a campaign's entry affect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PacketChoice {
    /// The faults make no distinction.
    #[default]
    All,
    /// The partitions block only the matching packets, or reject packets.
    Filter(PacketFilter),
    /// The links also drop the packets that have more bytes than this.
    Mtu(u16),
}

impl PacketChoice {
    /// Reads the choice from the keys of a fault.
    pub fn read(fields: &Fields<'_>, reader: &mut Reader) -> Option<PacketChoice> {
        if let Some(bytes) = fields.optional_number("mtu", reader)? {
            return Some(PacketChoice::Mtu(bytes));
        }
        if !fields.knows("reject") {
            return Some(PacketChoice::All);
        }

        let mut filter = PacketFilter { reject: fields.flag("reject", reader)?, ..PacketFilter::default() };
        if fields.get("protocol").is_some() {
            filter.protocol = Some(fields.word("protocol", reader)?);
        }
        if let Some(node) = fields.get("ports") {
            let items = reader.one_or_more(node, "ports", "a port, or a list of ports")?;
            if items.len() > PORTS_MAX {
                let message = format!("`ports` has {} ports, but the maximum is {PORTS_MAX}", items.len());
                reader.note(Mistake::new(node.place, message).help("list fewer ports, or set only `protocol`"));
                return None;
            }
            let ports = items.iter().map(|item| reader.number(item, "ports", fields.bounds("ports")));
            filter.ports = Some(ports.collect::<Option<_>>()?);
        }
        Some(if filter == PacketFilter::default() { PacketChoice::All } else { PacketChoice::Filter(filter) })
    }
}
