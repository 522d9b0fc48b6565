//! A firewall that configures nftables over netlink. It needs no installed programs and starts no
//! processes.
//!
//! ```text
//! table ip hearsay {
//!     set blocked { type ipv4_addr . ipv4_addr }
//!     set dropped { type ipv4_addr . ipv4_addr; flags dynamic }
//!     chain cut     { add @dropped { ip saddr . ip daddr counter }
//!                     drop }
//!     chain forward { type filter hook forward priority 0; ip saddr . ip daddr @blocked jump cut }
//!     chain output  { type filter hook output  priority 0; ip saddr . ip daddr @blocked jump cut }
//! }
//! ```
//!
//! Sources: linux/netfilter/nf_tables.h, and `nft --debug=netlink` for the form of the expressions.
//!
//! A change sends the difference from the active set as one batch. The kernel commits a batch by
//! switching generations, so a packet sees either the old set or the new one.
//!
//! Dropped packets create their counters on demand in a separate set. With a counter in each
//! blocked element, changing 20,000 pairs takes three times as long, and unblocking a pair would
//! lose its count. Counting and dropping are separate rules, because a rule ends early if there is
//! no memory for a new counter, and the packet must still be dropped.
//!
//! Invariant: `active` equals the set that the kernel last accepted. A rejected batch changes
//! neither.

mod filters;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use hearsay_faults::PacketFilter;
use nix::libc::NETLINK_NETFILTER;

use super::{AddressPair, Firewall, FirewallError};
use crate::netlink::{APPEND, Batch, CREATE, Netlink, NetlinkError, Writer, attribute, attributes};

const TABLE: &str = "hearsay";
const BLOCKED: &str = "blocked";
const BLOCKED_ID: u32 = 1;
const DROPPED: &str = "dropped";
const DROPPED_ID: u32 = 2;
const CUT: &str = "cut";

// Protocol numbers from the kernel's netfilter headers. Bare numbers in the functions below are
// attribute types from `nf_tables.h`.
const SUBSYSTEM: u16 = 10;
const BATCH_BEGIN: u16 = 0x10;
const BATCH_END: u16 = 0x11;
const FAMILY_IPV4: u8 = 2;
const FAMILY_BYTES: usize = 4;

/// Returns the netlink message type of an nftables message.
const fn message_type(message: u16) -> u16 {
    SUBSYSTEM << 8 | message
}
const NEW_TABLE: u16 = message_type(0);
const DELETE_TABLE: u16 = message_type(2);
const NEW_CHAIN: u16 = message_type(3);
const NEW_RULE: u16 = message_type(6);
const NEW_SET: u16 = message_type(9);
const NEW_ELEMENTS: u16 = message_type(12);
const GET_ELEMENTS: u16 = message_type(13);
const DELETE_ELEMENTS: u16 = message_type(14);

/// Attributes of element lists.
const LIST_TABLE: u16 = 1;
const LIST_SET: u16 = 2;
const LIST_ELEMENTS: u16 = 3;
const ELEMENT: u16 = 1;
const ELEMENT_KEY: u16 = 1;
const ELEMENT_EXPRESSION: u16 = 7;
const ELEMENT_EXPRESSIONS: u16 = 11;
const DATA_VALUE: u16 = 1;
const EXPRESSION_NAME: u16 = 1;
const EXPRESSION_DATA: u16 = 2;
const COUNTER_PACKETS: u16 = 2;

/// An element takes 20 bytes, and a list of elements is limited to 65,535 bytes.
const ELEMENTS_PER_MESSAGE: usize = 3_000;
/// The size of each part if a change does not fit into the socket buffer, which only root can
/// enlarge. 9,000 elements take 180 kB, which fits into the smallest buffer.
const ELEMENTS_PER_PART: usize = 9_000;
const REGISTER: u32 = 1;
const NETWORK_HEADER: u32 = 1;
const ADDRESSES_BYTES: u32 = 8;
/// `NFT_SET_EVAL`, which lets packets add elements to a set.
const SET_FLAG_DYNAMIC: u32 = 0x20;
/// The maximum number of pairs with drop counters in one sandbox. Packets of further pairs are
/// still dropped, but not counted.
const COUNTERS_MAX: usize = 1 << 20;
const HOOK_FORWARD: u32 = 2;
const HOOK_OUTPUT: u32 = 3;

/// The nftables firewall of one network namespace.
pub struct Nftables {
    netlink: Netlink,
    /// The pairs that are currently blocked.
    active: BTreeSet<AddressPair>,
    pairs_max: usize,
    /// The numbers of the active filters.
    filters: std::ops::Range<u32>,
}

impl Nftables {
    /// Creates the table with no blocked pairs, replacing any existing table of that name.
    pub fn open(pairs_max: usize) -> Result<Nftables, FirewallError> {
        let mut netlink = Netlink::open(NETLINK_NETFILTER)
            .map_err(firewall_error("cannot open a netlink connection to the kernel"))?;
        let mut batch = Batch::default();
        // Creating the table first lets the deletion succeed whether or not it existed.
        for message in [NEW_TABLE, DELETE_TABLE, NEW_TABLE] {
            append_object(&mut batch, message, CREATE, |writer| writer.text(1, TABLE));
        }
        // The capacity is doubled because a change may hold the old and the new pairs at once.
        append_object(&mut batch, NEW_SET, CREATE, |writer| define_set(writer, BLOCKED, BLOCKED_ID, 0, pairs_max * 2));
        append_object(&mut batch, NEW_SET, CREATE, |writer| {
            define_set(writer, DROPPED, DROPPED_ID, SET_FLAG_DYNAMIC, COUNTERS_MAX)
        });
        append_object(&mut batch, NEW_CHAIN, CREATE, |writer| define_chain(writer, CUT, None));
        append_object(&mut batch, NEW_RULE, CREATE | APPEND, |writer| {
            define_rule(writer, CUT, &[&load_addresses, &count_packet])
        });
        append_object(&mut batch, NEW_RULE, CREATE | APPEND, |writer| define_rule(writer, CUT, &[&drop_packet]));
        for (chain, hook) in [("forward", HOOK_FORWARD), ("output", HOOK_OUTPUT)] {
            append_object(&mut batch, NEW_CHAIN, CREATE, |writer| define_chain(writer, chain, Some(hook)));
            let expressions: [Expression<'_>; 3] = [&load_addresses, &look_up_blocked, &jump_to_cut];
            append_object(&mut batch, NEW_RULE, CREATE | APPEND, |writer| define_rule(writer, chain, &expressions));
        }
        commit_transaction(&mut netlink, batch)
            .map_err(firewall_error("cannot create the table (try `modprobe nf_tables` or --firewall iptables)"))?;
        Ok(Nftables { netlink, active: BTreeSet::new(), pairs_max, filters: 0..0 })
    }

    /// Unblocks pairs and blocks others in one transaction.
    fn update_blocked(&mut self, removed: &[AddressPair], new: &[AddressPair]) -> Result<(), NetlinkError> {
        let mut batch = Batch::default();
        for (message, flags, pairs) in [(DELETE_ELEMENTS, 0, removed), (NEW_ELEMENTS, CREATE, new)] {
            for pairs in pairs.chunks(ELEMENTS_PER_MESSAGE) {
                append_object(&mut batch, message, flags, |writer| list_elements(writer, BLOCKED, pairs));
            }
        }
        if batch.len() > 0 {
            commit_transaction(&mut self.netlink, batch)?;
            for pair in removed {
                self.active.remove(pair);
            }
            self.active.extend(new);
        }
        Ok(())
    }

    /// Reads the pairs in the set named `set` from the kernel, each with its packet count.
    fn read_set(&mut self, set: &str) -> Result<BTreeMap<AddressPair, u64>, NetlinkError> {
        let request = |writer: &mut Writer<'_>| {
            write_family_header(writer, 0);
            writer.text(LIST_TABLE, TABLE);
            writer.text(LIST_SET, set);
        };
        self.netlink.dump(GET_ELEMENTS, request, |found: &mut BTreeMap<AddressPair, u64>, body| {
            let list = body.get(FAMILY_BYTES..).and_then(|body| attribute(body, LIST_ELEMENTS)).unwrap_or(&[]);
            found.extend(attributes(list).filter_map(|(_, element)| parse_element(element)));
        })
    }
}

impl Firewall for Nftables {
    fn name(&self) -> &'static str {
        "nftables"
    }

    fn apply(&mut self, blocked: &BTreeSet<AddressPair>) -> Result<(), FirewallError> {
        if blocked.len() > self.pairs_max {
            return Err(FirewallError::TooMany { wanted: blocked.len(), most: self.pairs_max });
        }
        let removed: Vec<AddressPair> = self.active.difference(blocked).copied().collect();
        let new: Vec<AddressPair> = blocked.difference(&self.active).copied().collect();
        let changed = match self.update_blocked(&removed, &new) {
            // Add the new pairs first, so that intermediate states block too much rather than too
            // little.
            Err(error) if error.is_too_long() => {
                new.chunks(ELEMENTS_PER_PART).try_for_each(|new| self.update_blocked(&[], new)).and_then(|()| {
                    removed.chunks(ELEMENTS_PER_PART).try_for_each(|removed| self.update_blocked(removed, &[]))
                })
            }
            changed => changed,
        };
        changed.map_err(firewall_error("cannot update the blocked address pairs"))
    }

    fn blocked(&mut self) -> Result<BTreeSet<AddressPair>, FirewallError> {
        let elements = self.read_set(BLOCKED).map_err(firewall_error("cannot read the blocked address pairs"))?;
        Ok(elements.into_keys().collect())
    }

    fn drops(&mut self) -> Result<BTreeMap<AddressPair, u64>, FirewallError> {
        self.read_set(DROPPED).map_err(firewall_error("cannot read the counters"))
    }

    fn set_filters(&mut self, filters: &[(Vec<AddressPair>, PacketFilter)]) -> Result<bool, FirewallError> {
        self.replace_filters(filters).map(|()| true).map_err(firewall_error("cannot update the packet filters"))
    }
}

/// Returns a function that wraps a netlink error with a description of the failed action.
fn firewall_error(what: &'static str) -> impl Fn(NetlinkError) -> FirewallError {
    move |error| FirewallError::Nftables { what, reason: error.to_string() }
}

/// Appends a message about an object of the IPv4 family, opening the transaction before the first.
fn append_object(batch: &mut Batch, kind: u16, flags: u16, fill: impl FnOnce(&mut Writer<'_>)) {
    if batch.len() == 0 {
        batch.message(BATCH_BEGIN, 0, |writer| write_family_header(writer, SUBSYSTEM));
    }
    batch.message(kind, flags, |writer| {
        write_family_header(writer, 0);
        fill(writer);
    });
}

/// Closes the transaction and sends it.
fn commit_transaction(netlink: &mut Netlink, mut batch: Batch) -> Result<(), NetlinkError> {
    let last = batch.len() - 1;
    batch.message(BATCH_END, 0, |writer| write_family_header(writer, SUBSYSTEM));
    // Only newer kernels acknowledge the end of a batch. The acknowledgment of the last change also
    // arrives after the commit.
    netlink.execute(batch, last)
}

/// Writes the `nfgenmsg` header with which every netfilter message begins.
fn write_family_header(writer: &mut Writer<'_>, resource: u16) {
    let [high, low] = resource.to_be_bytes();
    writer.fixed(&[if resource == 0 { FAMILY_IPV4 } else { 0 }, 0, high, low]);
}

/// Defines a set of address pairs with a capacity of `elements_max`.
fn define_set(writer: &mut Writer<'_>, name: &str, id: u32, flags: u32, elements_max: usize) {
    // nft numbers ipv4_addr as 7 and shifts concatenations by six bits. The type matters only when
    // a person lists the set.
    const PAIR_OF_ADDRESSES: u32 = 7 << 6 | 7;
    writer.text(1, TABLE);
    writer.text(2, name);
    writer.be32(3, flags);
    writer.be32(4, PAIR_OF_ADDRESSES);
    writer.be32(5, ADDRESSES_BYTES);
    // Declaring the size selects a fixed-size hash table, which never resizes.
    writer.nested(9, |writer| writer.be32(1, u32::try_from(elements_max.max(1)).unwrap_or(u32::MAX)));
    writer.be32(10, id);
}

/// Defines a chain that is attached to a netfilter hook or, without one, serves as a jump target.
fn define_chain(writer: &mut Writer<'_>, name: &str, hook: Option<u32>) {
    writer.text(1, TABLE);
    writer.text(3, name);
    if let Some(hook) = hook {
        writer.nested(4, |writer| {
            writer.be32(1, hook);
            writer.be32(2, 0);
        });
        writer.text(7, "filter");
    }
}

/// A function that writes one expression of a rule.
type Expression<'a> = &'a dyn Fn(&mut Writer<'_>);

/// Defines a rule in `chain` that evaluates `expressions` in order.
fn define_rule(writer: &mut Writer<'_>, chain: &str, expressions: &[Expression<'_>]) {
    writer.text(1, TABLE);
    writer.text(2, chain);
    writer.nested(4, |writer| {
        for expression in expressions {
            writer.nested(1, expression);
        }
    });
}

/// Writes `ip saddr . ip daddr` as one load, because the addresses are adjacent in the header.
fn load_addresses(writer: &mut Writer<'_>) {
    const ADDRESSES_OFFSET: u32 = 12;
    load(writer, NETWORK_HEADER, ADDRESSES_OFFSET, ADDRESSES_BYTES);
}

fn load(writer: &mut Writer<'_>, header: u32, offset: u32, bytes: u32) {
    expression(writer, "payload", |writer| {
        writer.be32(1, REGISTER);
        writer.be32(2, header);
        writer.be32(3, offset);
        writer.be32(4, bytes);
    });
}

/// Writes the lookup in `@blocked`.
fn look_up_blocked(writer: &mut Writer<'_>) {
    expression(writer, "lookup", |writer| {
        writer.text(1, BLOCKED);
        writer.be32(2, REGISTER);
        writer.be32(4, BLOCKED_ID);
    });
}

/// Writes `add @dropped { ... counter }`.
fn count_packet(writer: &mut Writer<'_>) {
    // Adding an existing element also increments its counter. The update operation is only needed
    // for sets with a timeout.
    const ADD: u32 = 0;
    expression(writer, "dynset", |writer| {
        writer.text(1, DROPPED);
        writer.be32(2, DROPPED_ID);
        writer.be32(3, ADD);
        writer.be32(4, REGISTER);
        writer.nested(7, |writer| expression(writer, "counter", |_| ()));
    });
}

/// Writes `jump cut`, which continues in the chain that counts and drops the packet.
fn jump_to_cut(writer: &mut Writer<'_>) {
    const JUMP: i32 = -3;
    write_verdict(writer, |writer| {
        writer.be32(1, JUMP as u32);
        writer.text(2, CUT);
    });
}

fn drop_packet(writer: &mut Writer<'_>) {
    const DROP: u32 = 0;
    write_verdict(writer, |writer| writer.be32(1, DROP));
}

/// Writes a verdict, such as `drop` or `jump`, whose attributes `fill` supplies.
fn write_verdict(writer: &mut Writer<'_>, fill: impl FnOnce(&mut Writer<'_>)) {
    const VERDICT_REGISTER: u32 = 0;
    expression(writer, "immediate", |writer| {
        writer.be32(1, VERDICT_REGISTER);
        writer.nested(2, |writer| writer.nested(2, fill));
    });
}

/// Writes the expression called `name`, whose attributes `fill` supplies.
fn expression(writer: &mut Writer<'_>, name: &str, fill: impl FnOnce(&mut Writer<'_>)) {
    writer.text(EXPRESSION_NAME, name);
    writer.nested(EXPRESSION_DATA, fill);
}

/// Writes `pairs` as a list of elements of a set.
fn list_elements(writer: &mut Writer<'_>, set: &str, pairs: &[AddressPair]) {
    writer.text(LIST_TABLE, TABLE);
    writer.text(LIST_SET, set);
    writer.nested(LIST_ELEMENTS, |writer| {
        for (source, destination) in pairs {
            let mut key = [0; 8];
            key[..4].copy_from_slice(&source.octets());
            key[4..].copy_from_slice(&destination.octets());
            writer.nested(ELEMENT, |writer| writer.nested(ELEMENT_KEY, |writer| writer.bytes(DATA_VALUE, &key)));
        }
    });
}

/// Parses a set element into its pair and packet count.
fn parse_element(element: &[u8]) -> Option<(AddressPair, u64)> {
    let key: [u8; 8] = attribute(attribute(element, ELEMENT_KEY)?, DATA_VALUE)?.try_into().ok()?;
    let [a, b, c, d, e, f, g, h] = key;
    let counter = attribute(element, ELEMENT_EXPRESSION)
        .or_else(|| attributes(attribute(element, ELEMENT_EXPRESSIONS)?).next().map(|(_, first)| first));
    let packets = counter
        .and_then(|counter| attribute(attribute(counter, EXPRESSION_DATA)?, COUNTER_PACKETS)?.try_into().ok())
        .map_or(0, u64::from_be_bytes);
    Some(((Ipv4Addr::new(a, b, c, d), Ipv4Addr::new(e, f, g, h)), packets))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_list_of_elements_fits_into_one_attribute() {
        // `list_elements` asserts the 65,535 bytes; this is the largest list that `apply` hands it.
        let pairs = vec![(Ipv4Addr::LOCALHOST, Ipv4Addr::BROADCAST); ELEMENTS_PER_MESSAGE];
        let mut batch = Batch::default();
        append_object(&mut batch, NEW_ELEMENTS, CREATE, |writer| list_elements(writer, BLOCKED, &pairs));
        assert!(batch.size_bytes() > 60_000);
    }

    #[test]
    fn a_truncated_element_is_rejected() {
        assert_eq!(parse_element(&[]), None);
        assert_eq!(parse_element(&[8, 0, 1, 0, 1, 2, 3, 4]), None);
    }
}
