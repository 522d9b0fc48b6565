//! The sandbox's DNS server. It knows the names of the nodes, and returns NXDOMAIN for all other names.
//!
//! A closed port would not be enough, because some resolvers, including musl's, ignore the ICMP
//! error and wait for their timeout. The server listens on the harness's address, which no
//! partition or link fault affects.
//!
//! No fault affects a node's lookup of its own names, which a real machine has in `/etc/hosts`.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::{Endpoint, LookupFailure};
use rand::seq::SliceRandom;
use simple_dns::rdata::{OPT, PTR, RData};
use simple_dns::{CLASS, Name, OPCODE, Packet, PacketFlag, QCLASS, QTYPE, Question, RCODE, ResourceRecord, TYPE};

use super::dns_transport::{Transport, listen};
use crate::addresses::{self, AddressBook, HARNESS};

pub(super) const LOCALHOST: &str = "localhost";
/// The name that the harness looks up to verify a fault. Its queries are not counted.
const PROBED_NAME: &str = "hearsay-probe";
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const PORT: u16 = 53;
const TTL_SECONDS: u32 = 3_600;
/// The lifetime of a record if faults may change it.
const SHORT_TTL_SECONDS: u32 = 1;
/// The largest reply over UDP, without and with EDNS. A larger datagram could be fragmented.
const PLAIN_BYTES_MAX: u16 = 512;
const EDNS_BYTES_MAX: u16 = 1_232;
const HEADER_BYTES: usize = 12;

/// Controls the running server.
#[derive(Debug)]
pub(crate) struct NameServer(Arc<Mutex<Zone>>);

#[derive(Debug, Default)]
struct Zone {
    /// The names, each with one of its hosts. The first name of a host answers reverse lookups.
    names: Vec<(String, Endpoint)>,
    ttl_seconds: u32,
    /// The number of replies so far, which seeds the order of the next.
    replies: u64,
    /// The actual addresses.
    addresses: AddressBook,
    /// The addresses that the names of moved nodes have, which may be outdated.
    published: BTreeMap<Endpoint, Ipv4Addr>,
    /// The hosts whose lookups fail, each with the number of its failed queries.
    failing: BTreeMap<Endpoint, (LookupFailure, u64)>,
}

impl NameServer {
    /// Serves `names` until the sandbox ends.
    pub(super) fn start(names: Vec<(String, Endpoint)>, may_change: bool) -> io::Result<NameServer> {
        let ttl_seconds = if may_change { SHORT_TTL_SECONDS } else { TTL_SECONDS };
        let zone = Arc::new(Mutex::new(Zone { names, ttl_seconds, ..Zone::default() }));
        let server = NameServer(Arc::clone(&zone));
        listen((HARNESS, PORT), move |query: &[u8], sender, transport| server.zone().reply(query, sender, transport))?;
        Ok(NameServer(zone))
    }

    /// Records the actual addresses, which the names do not follow yet.
    pub(crate) fn set_addresses(&self, addresses: AddressBook) {
        self.zone().addresses = addresses;
    }

    /// Makes the names of a node resolve to its actual address.
    pub(crate) fn publish(&self, node: NodeId) {
        let mut zone = self.zone();
        let address = zone.addresses.of(Endpoint::Node(node));
        zone.published.insert(Endpoint::Node(node), address);
    }

    /// Starts or ends the failure of a node's lookups. Returns the number of queries that have failed so far.
    pub(crate) fn set_failure(&self, node: NodeId, failure: Option<LookupFailure>) -> u64 {
        let mut zone = self.zone();
        let former = zone.failing.remove(&Endpoint::Node(node));
        zone.failing.extend(failure.map(|failure| (Endpoint::Node(node), (failure, 0))));
        former.map_or(0, |(_, count)| count)
    }

    fn zone(&self) -> MutexGuard<'_, Zone> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Zone {
    /// Returns the reply to a query, or `None` if the packet is not a query or must time out.
    fn reply(&mut self, bytes: &[u8], sender: Ipv4Addr, transport: Transport) -> Option<Vec<u8>> {
        let &[id_high, id_low, flags @ ..0x80, ..] = bytes.first_chunk::<HEADER_BYTES>()? else { return None };
        let refusal = |code: RCODE| {
            Some([&[id_high, id_low, 0x80 | (flags & 0x79), 0x80 | u16::from(code) as u8][..], &[0; 8]].concat())
        };
        let Ok(query) = Packet::parse(bytes) else { return refusal(RCODE::FormatError) };
        let question = match (query.opcode(), &query.questions[..]) {
            (OPCODE::StandardQuery, [question]) => question,
            (OPCODE::StandardQuery, _) => return refusal(RCODE::FormatError),
            _ => return refusal(RCODE::NotImplemented),
        };

        let mut reply = Packet::new_reply(query.id());
        reply.set_flags(PacketFlag::AUTHORITATIVE_ANSWER | PacketFlag::RECURSION_AVAILABLE);
        if query.has_flags(PacketFlag::RECURSION_DESIRED) {
            reply.set_flags(PacketFlag::RECURSION_DESIRED);
        }
        reply.questions.push(question.clone());
        *reply.opt_mut() =
            query.opt().map(|_| OPT { opt_codes: Vec::new(), udp_packet_size: EDNS_BYTES_MAX, version: 0, flags: 0 });
        *reply.rcode_mut() = self.answer(question, sender, &mut reply.answers)?;

        let offered = query.opt().map_or(0, |options| options.udp_packet_size).clamp(PLAIN_BYTES_MAX, EDNS_BYTES_MAX);
        let bytes_max = usize::from(if transport == Transport::Udp { offered } else { u16::MAX });
        let mut built = reply.build_bytes_vec_compressed().ok()?;
        // As in Docker, a truncated reply keeps the records that fit, for the resolvers that do not use TCP.
        while built.len() > bytes_max && !reply.answers.is_empty() {
            reply.set_flags(PacketFlag::TRUNCATION);
            reply.answers.truncate(reply.answers.len() * bytes_max / built.len());
            built = reply.build_bytes_vec_compressed().ok()?;
        }
        Some(built)
    }

    /// Adds the records that answer a question. Returns the result code, or `None` if the lookup must time out.
    fn answer<'a>(
        &mut self,
        question: &Question<'a>,
        sender: Ipv4Addr,
        answers: &mut Vec<ResourceRecord<'a>>,
    ) -> Option<RCODE> {
        let requested = question.qname.to_string().to_ascii_lowercase();
        let asker = self.addresses.owner(sender);
        let mut records = self.records(&requested, asker);
        let is_local = matches!(&records[..], [(host, _)] if *host == asker);
        if !is_local
            && let Some(asker) = asker
            && let Some((failure, count)) = self.failing.get_mut(&asker)
        {
            *count += u64::from(requested != PROBED_NAME);
            return match failure {
                LookupFailure::Timeout => None,
                LookupFailure::Servfail => Some(RCODE::ServerFailure),
                LookupFailure::Nxdomain => Some(RCODE::NameError),
            };
        }
        if records.is_empty() && requested != PROBED_NAME {
            return Some(RCODE::NameError);
        }

        // Most clients use the first address, so a fixed order would leave the other nodes without load.
        self.replies += 1;
        records.shuffle(&mut hearsay_workloads::stream(0, "dns-order", self.replies));
        // A name may exist and have no record of the requested type, such as an IPv6 address.
        let is_internet = [QCLASS::CLASS(CLASS::IN), QCLASS::ANY].contains(&question.qclass);
        let is_wanted =
            |data: &RData<'_>| is_internet && [QTYPE::TYPE(data.type_code()), QTYPE::ANY].contains(&question.qtype);
        for data in records.into_iter().map(|(_, data)| data).filter(is_wanted) {
            answers.push(ResourceRecord::new(question.qname.clone(), CLASS::IN, self.ttl_seconds, data));
        }
        Some(RCODE::NoError)
    }

    /// Returns the records of a name as `asker` sees them, each with the host that it describes.
    fn records(&self, requested: &str, asker: Option<Endpoint>) -> Vec<(Option<Endpoint>, RData<'static>)> {
        let address = |end: Endpoint| match self.published.get(&end) {
            _ if asker == Some(end) => self.addresses.of(end),
            published => published.copied().unwrap_or(addresses::endpoint(end)),
        };
        let named = self.names.iter().map(|(name, end)| (name.as_str(), Some(*end), address(*end)));
        let table = named.chain([(LOCALHOST, asker, Ipv4Addr::LOCALHOST)]);

        let reversed = requested.strip_suffix(".in-addr.arpa").and_then(|text| text.parse::<Ipv4Addr>().ok());
        let Some(wanted) = reversed.map(|reversed| Ipv4Addr::from(reversed.to_bits().swap_bytes())) else {
            let found = table.filter(|(name, ..)| *name == requested);
            return found.map(|(_, host, address)| (host, RData::A(address.into()))).collect();
        };
        let found = table.filter(|(.., address)| *address == wanted).min_by_key(|(_, host, _)| *host != asker);
        Vec::from_iter(found.map(|(name, host, _)| (host, RData::PTR(PTR(Name::new_unchecked(name).into_owned())))))
    }
}

/// Looks up a name through `socket`, and returns the failure if there is one. A second query, which never fails,
/// reveals without a wait that the server has ignored the first.
pub(crate) fn probe(socket: &UdpSocket) -> io::Result<Option<LookupFailure>> {
    for (id, name) in (0..).zip([PROBED_NAME, LOCALHOST]) {
        socket.send_to(&query(id, name, TYPE::A)?, (HARNESS, PORT))?;
    }
    socket.set_read_timeout(Some(PROBE_TIMEOUT))?;
    let mut bytes = [0; PLAIN_BYTES_MAX as usize];
    let length = socket.recv(&mut bytes)?;
    let reply = Packet::parse(&bytes[..length]).map_err(io::Error::other)?;
    Ok(match (reply.id(), reply.rcode()) {
        (1.., _) => Some(LookupFailure::Timeout),
        (_, RCODE::ServerFailure) => Some(LookupFailure::Servfail),
        (_, RCODE::NameError) => Some(LookupFailure::Nxdomain),
        _ => None,
    })
}

fn query(id: u16, name: &str, kind: TYPE) -> io::Result<Vec<u8>> {
    let mut query = Packet::new_query(id);
    query.questions.push(Question::new(Name::new_unchecked(name), kind.into(), CLASS::IN.into(), false));
    query.build_bytes_vec().map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn zone() -> Zone {
        Zone { names: vec![("n1".to_owned(), Endpoint::Node(NodeId(1)))], ..Zone::default() }
    }

    fn look_up(name: &str, kind: TYPE) -> (RCODE, Vec<RData<'static>>) {
        ask(&mut zone(), HARNESS, name, kind)
    }

    fn ask(zone: &mut Zone, sender: Ipv4Addr, name: &str, kind: TYPE) -> (RCODE, Vec<RData<'static>>) {
        let bytes =
            zone.reply(&query(7, name, kind).unwrap(), sender, Transport::Udp).expect("the request gets a reply");
        assert_eq!(zone.reply(&bytes, sender, Transport::Udp), None, "a reply is not answered");
        let reply = Packet::parse(&bytes).expect("the reply is valid");
        assert_eq!(reply.id(), 7);
        (reply.rcode(), reply.answers.into_iter().map(|record| record.rdata.into_owned()).collect())
    }

    #[test]
    fn known_names_resolve_in_both_directions_and_other_names_do_not_exist() {
        assert_eq!(look_up("N1", TYPE::A), (RCODE::NoError, vec![RData::A(Ipv4Addr::new(10, 66, 0, 1).into())]));
        assert_eq!(look_up("n1", TYPE::AAAA), (RCODE::NoError, vec![]));
        let pointer = RData::PTR(PTR(Name::new_unchecked("n1")));
        assert_eq!(look_up("1.0.66.10.in-addr.arpa", TYPE::PTR), (RCODE::NoError, vec![pointer]));
        assert_eq!(look_up("n2", TYPE::A), (RCODE::NameError, vec![]));
        assert_eq!(look_up("n1.invalid", TYPE::SRV), (RCODE::NameError, vec![]));
        assert_eq!(zone().reply(b"\x01\x02\x03", HARNESS, Transport::Udp), None);
    }

    fn role(nodes: u16) -> Zone {
        Zone {
            names: (1..=nodes).map(|node| ("app".to_owned(), Endpoint::Node(NodeId(node)))).collect(),
            ..Zone::default()
        }
    }

    #[test]
    fn each_node_of_a_role_comes_first_in_some_replies() {
        let mut zone = role(3);
        let first = (0..30).map(|_| format!("{:?}", ask(&mut zone, HARNESS, "app", TYPE::A).1[0]));
        assert_eq!(std::collections::BTreeSet::from_iter(first).len(), 3);
    }

    #[test]
    fn a_large_reply_needs_edns_or_tcp() {
        let plain = query(7, "app", TYPE::A).unwrap();
        let mut extended = Packet::parse(&plain).unwrap();
        *extended.opt_mut() = Some(OPT { opt_codes: Vec::new(), udp_packet_size: 4_096, version: 0, flags: 0 });
        let extended = extended.build_bytes_vec().unwrap();
        for (query, transport, is_truncated) in
            [(&plain, Transport::Udp, true), (&plain, Transport::Tcp, false), (&extended, Transport::Udp, false)]
        {
            let bytes = role(40).reply(query, HARNESS, transport).unwrap();
            let reply = Packet::parse(&bytes).unwrap();
            assert_eq!(reply.has_flags(PacketFlag::TRUNCATION), is_truncated);
            assert_eq!([bytes.len() <= 512, reply.answers.len() < 40], [is_truncated; 2]);
        }
    }

    #[test]
    fn every_query_gets_a_reply() {
        let valid = query(7, "n1", TYPE::A).unwrap();
        let reply_to = |query: &[u8]| zone().reply(query, HARNESS, Transport::Udp).unwrap();
        for kind in [[1, 0, 0, 1], [0, 52, 0, 1], [0xff, 0xfe, 0, 1], [0, 1, 0, 77]] {
            let query = [&valid[..valid.len() - 4], &kind].concat();
            let reply = reply_to(&query);
            assert_eq!(reply[3] & 0x0f, u16::from(RCODE::NoError) as u8);
            assert_eq!(reply[4..], query[4..], "the reply repeats the question, and has no record");
        }
        for length in HEADER_BYTES..valid.len() {
            assert_eq!(reply_to(&valid[..length])[3] & 0x0f, u16::from(RCODE::FormatError) as u8);
        }
        let update = [&[0, 7, 5 << 3], &valid[3..]].concat();
        assert_eq!(reply_to(&update)[3] & 0x0f, u16::from(RCODE::NotImplemented) as u8);
    }

    #[test]
    fn a_moved_node_knows_its_own_address_while_others_see_the_former_one() {
        let mut zone = zone();
        let moved = Ipv4Addr::new(10, 66, 128, 1);
        zone.addresses.change(&[NodeId(1)], false);
        zone.failing.insert(Endpoint::Node(NodeId(1)), (LookupFailure::Servfail, 0));
        assert_eq!(ask(&mut zone, moved, "n1", TYPE::A).1, [RData::A(moved.into())]);
        assert_eq!(ask(&mut zone, moved, "n2", TYPE::A).0, RCODE::ServerFailure);
        assert_eq!(ask(&mut zone, HARNESS, "n1", TYPE::A).1, [RData::A(addresses::node(NodeId(1)).into())]);
    }
}
