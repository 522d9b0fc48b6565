//! Blocks the packets of some protocols and ports. Each filter has a set and a chain of the same name.
//!
//! ```text
//! chain filter0 { type filter hook forward priority 0;
//!                 ip saddr . ip daddr @filter0 udp dport 7946 add @dropped { ip saddr . ip daddr counter }
//!                 ip saddr . ip daddr @filter0 udp dport 7946 reject }
//! ```

use hearsay_faults::{PacketFilter, Protocol};

use super::{
    DATA_VALUE, DROPPED_ID, ELEMENTS_PER_MESSAGE, Expression, HOOK_FORWARD, NETWORK_HEADER, NEW_CHAIN, NEW_ELEMENTS,
    NEW_RULE, NEW_SET, Nftables, REGISTER, TABLE, append_object, commit_transaction, count_packet, define_chain,
    define_rule, define_set, drop_packet, expression, list_elements, load, load_addresses, message_type,
};
use crate::firewall::{AddressPair, Rule, rules_of};
use crate::netlink::{APPEND, Batch, CREATE, NetlinkError, Writer};

const DELETE_CHAIN: u16 = message_type(5);
const DELETE_RULES: u16 = message_type(8);
const DELETE_SET: u16 = message_type(11);
const TRANSPORT_HEADER: u32 = 2;
const PROTOCOL_OFFSET: u32 = 9;

impl Nftables {
    /// Fills the new sets, and then replaces all chains in one transaction.
    pub(super) fn replace_filters(&mut self, filters: &[(Vec<AddressPair>, PacketFilter)]) -> Result<(), NetlinkError> {
        let name_of = |number| format!("filter{number}");
        let numbers = self.filters.end..self.filters.end + filters.len() as u32;
        let mut batch = Batch::default();
        for (name, (pairs, filter)) in numbers.clone().map(name_of).zip(filters) {
            self.create(NEW_SET, |writer| define_set(writer, &name, DROPPED_ID + 1, 0, pairs.len()))?;
            for pairs in pairs.chunks(ELEMENTS_PER_MESSAGE) {
                self.create(NEW_ELEMENTS, |writer| list_elements(writer, &name, pairs))?;
            }
            append_object(&mut batch, NEW_CHAIN, CREATE, |writer| define_chain(writer, &name, Some(HOOK_FORWARD)));
            for rule in rules_of(filter) {
                append_rule(&mut batch, &name, rule, filter.reject);
            }
        }

        for name in self.filters.clone().map(name_of) {
            for (message, attribute) in [(DELETE_RULES, 2), (DELETE_CHAIN, 3), (DELETE_SET, 2)] {
                append_object(&mut batch, message, 0, |writer| {
                    writer.text(1, TABLE);
                    writer.text(attribute, &name);
                });
            }
        }
        if batch.len() > 0 {
            commit_transaction(&mut self.netlink, batch)?;
        }
        self.filters = numbers;
        Ok(())
    }

    fn create(&mut self, message: u16, fill: impl FnOnce(&mut Writer<'_>)) -> Result<(), NetlinkError> {
        let mut batch = Batch::default();
        append_object(&mut batch, message, CREATE, fill);
        commit_transaction(&mut self.netlink, batch)
    }
}

/// Appends a rule that counts the matching packets, and another that blocks them.
fn append_rule(batch: &mut Batch, name: &str, rule: Rule, rejects: bool) {
    let is_tcp = rule.protocol == Some(Protocol::Tcp);
    let protocol = [if is_tcp { nix::libc::IPPROTO_TCP } else { nix::libc::IPPROTO_UDP } as u8];
    let load_protocol = |writer: &mut Writer<'_>| load(writer, NETWORK_HEADER, PROTOCOL_OFFSET, 1);
    let compare_protocol = |writer: &mut Writer<'_>| compare(writer, &protocol);
    let (offset, port) = rule.port.map_or((0, 0), |(field, port)| (field as u32, port));
    let load_port = |writer: &mut Writer<'_>| load(writer, TRANSPORT_HEADER, offset, 2);
    let compare_port = |writer: &mut Writer<'_>| compare(writer, &port.to_be_bytes());
    let look_up = |writer: &mut Writer<'_>| {
        expression(writer, "lookup", |writer| {
            writer.text(1, name);
            writer.be32(2, REGISTER);
        });
    };
    let block = |writer: &mut Writer<'_>| if rejects { reject(writer, is_tcp) } else { drop_packet(writer) };

    let mut conditions: Vec<Expression<'_>> = Vec::new();
    if rule.protocol.is_some() {
        conditions.extend_from_slice(&[&load_protocol, &compare_protocol]);
    }
    if rule.port.is_some() {
        conditions.extend_from_slice(&[&load_port, &compare_port]);
    }
    for action in [&count_packet as Expression<'_>, &block] {
        let expressions = [&conditions[..], &[&load_addresses, &look_up, action]].concat();
        append_object(batch, NEW_RULE, CREATE | APPEND, |writer| define_rule(writer, name, &expressions));
    }
}

fn compare(writer: &mut Writer<'_>, value: &[u8]) {
    const EQUAL: u32 = 0;
    expression(writer, "cmp", |writer| {
        writer.be32(1, REGISTER);
        writer.be32(2, EQUAL);
        writer.nested(3, |writer| writer.bytes(DATA_VALUE, value));
    });
}

fn reject(writer: &mut Writer<'_>, is_tcp: bool) {
    const WITH_ICMP: u32 = 0;
    const WITH_RESET: u32 = 1;
    const PORT_UNREACHABLE: u8 = 3;
    expression(writer, "reject", |writer| {
        writer.be32(1, if is_tcp { WITH_RESET } else { WITH_ICMP });
        writer.bytes(2, &[PORT_UNREACHABLE]);
    });
}
