//! Follows the TCP connections of one fault, and decides which packets pass.
//!
//! ```text
//! SYN --> Idle --caller's data--> Asked --server's data--> Idle | Silent | Reset
//! ```
//!
//! TCP retransmits a dropped reply, so its connection stays silent and is reset when the fault ends. A reset needs
//! the exact sequence number. An idle connection reveals it in the acknowledgment with which it answers a stray SYN
//! (RFC 5961, section 4).
//!
//! A dropped connection outlives its fault, because an end learns of the loss only when it sends.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;

use hearsay_faults::{Disruption, Evidence};
use rand::RngExt;
use rand_chacha::ChaCha12Rng;

use super::segment::{ACK, FIN, RST, SYN, Segment, control_packet};
use crate::firewall::AddressPair;

/// The maximum number of connections that a fault follows at once. It does not affect further ones.
const CONNECTIONS_MAX: usize = 1 << 18;

/// The ends of a connection, as (server, caller).
pub(super) type Ends = (SocketAddrV4, SocketAddrV4);

#[derive(Clone, Copy)]
enum Connection {
    Idle,
    /// The server's next data is a reply.
    Asked,
    /// A reply was lost. The fields are the sequence numbers that each end expects next.
    Silent {
        caller_expects: u32,
        server_expects: u32,
    },
    /// The next segment resets the connection.
    ToReset,
    Reset,
    /// The network has forgotten the connection.
    Dropped,
}

pub(super) struct Disruptor {
    /// The affected hosts, as (server, caller). The set is empty after the heal.
    pub(super) pairs: BTreeSet<AddressPair>,
    disruption: Disruption,
    rng: ChaCha12Rng,
    connections: BTreeMap<Ends, Connection>,
    /// The packets that the emulator must send.
    pub(super) outbox: Vec<Vec<u8>>,
    replies: u64,
    replies_lost: u64,
    resets: u64,
    dropped: u64,
    /// The number of packets from the servers to the callers that are not TCP.
    other_packets: u64,
}

impl Disruptor {
    pub(super) fn new(pairs: BTreeSet<AddressPair>, disruption: Disruption, rng: ChaCha12Rng) -> Disruptor {
        let connections = BTreeMap::new();
        let outbox = Vec::new();
        Disruptor {
            pairs,
            disruption,
            rng,
            connections,
            outbox,
            replies: 0,
            replies_lost: 0,
            resets: 0,
            dropped: 0,
            other_packets: 0,
        }
    }

    /// Follows a connection that is older than the fault, if it is affected. Its request may already have arrived.
    pub(super) fn adopt(&mut self, ends @ (server, caller): Ends) {
        if !self.may_follow(ends) || self.connections.contains_key(&ends) {
            return;
        }

        if self.disruption.drops {
            self.dropped += 1;
            self.connections.insert(ends, Connection::Dropped);
            return;
        }
        if self.disruption.resets {
            self.outbox.push(control_packet(SYN, server, caller, 0));
        }
        self.connections.insert(ends, if self.disruption.resets { Connection::ToReset } else { Connection::Asked });
    }

    /// Returns whether a packet between the hosts of `pair` is delivered.
    pub(super) fn passes(&mut self, pair: AddressPair, packet: &[u8]) -> bool {
        let Some(segment) = Segment::parse(packet) else {
            self.other_packets += u64::from(self.pairs.contains(&pair));
            return true;
        };

        let is_from_server = self.connections.contains_key(&(segment.from, segment.to));
        let ends = if is_from_server { (segment.from, segment.to) } else { (segment.to, segment.from) };
        if segment.has(SYN) && !segment.has(ACK) {
            self.connections.remove(&ends);
            if self.may_follow(ends) {
                self.connections.insert(ends, Connection::Idle);
            }
            return true;
        }

        if let Some(Connection::Dropped) = self.connections.get(&ends) {
            if self.pairs.is_empty() && !segment.has(RST) {
                self.outbox.push(control_packet(RST, segment.to, segment.from, segment.acknowledged));
            }
            return false;
        }
        let Some(before) = self.connections.remove(&ends) else { return true };
        if segment.has(RST) {
            return true;
        }
        let connection = self.advance(before, &segment, is_from_server);
        let passes = match connection {
            Connection::Idle | Connection::Asked if is_from_server && segment.has(FIN) => return true,
            Connection::Idle | Connection::Asked => true,
            Connection::Silent { .. } => !is_from_server || !(segment.has_data || segment.has(FIN)),
            Connection::Dropped => false,
            Connection::ToReset | Connection::Reset => {
                // An end that missed its reset gets another with its next segment.
                self.outbox.push(control_packet(RST, segment.to, segment.from, segment.acknowledged));
                self.outbox.push(control_packet(RST, segment.from, segment.to, segment.sequence));
                false
            }
        };
        self.connections.insert(ends, connection);
        passes
    }

    /// Resets the silent connections, and records the effect of the fault.
    pub(super) fn finish(&mut self, evidence: &mut Evidence) {
        self.pairs.clear();
        for ((server, caller), connection) in std::mem::take(&mut self.connections) {
            if let Connection::Silent { caller_expects, server_expects } = connection {
                self.outbox.push(control_packet(RST, caller, server, server_expects));
                self.outbox.push(control_packet(RST, server, caller, caller_expects));
                self.resets += 1;
            } else if let Connection::Dropped = connection {
                self.connections.insert((server, caller), connection);
            }
        }

        let Disruptor { replies, replies_lost, resets, dropped, other_packets, .. } = *self;
        evidence.bit = Some(replies_lost + resets + dropped > 0);
        evidence.number("replies", replies);
        evidence.number("replies_lost", replies_lost);
        evidence.number("connections_reset", resets);
        if self.disruption.drops {
            evidence.number("connections_dropped", dropped);
            evidence.say(format!("Dropped connections: {dropped}."));
        } else {
            evidence
                .say(format!("{replies_lost} of {replies} replies were lost, and {resets} connections were reset."));
        }
        if replies + dropped == 0 && other_packets > 0 {
            evidence.number("non_tcp_packets", other_packets);
            evidence.say(format!(
                "The servers sent {other_packets} packets that are not TCP. For UDP and QUIC, use `links` with `loss`."
            ));
        }
    }

    /// Returns whether the fault is healed and affects no further packet.
    pub(super) fn is_finished(&self) -> bool {
        self.pairs.is_empty() && self.connections.is_empty()
    }

    fn may_follow(&self, ends: Ends) -> bool {
        let (server, caller) = ends;
        self.pairs.contains(&(*server.ip(), *caller.ip())) && self.connections.len() < CONNECTIONS_MAX
    }

    /// Returns the state of a connection after a segment.
    fn advance(&mut self, connection: Connection, segment: &Segment, is_from_server: bool) -> Connection {
        match (connection, is_from_server) {
            (Connection::Idle, false) if segment.has_data => Connection::Asked,
            (Connection::Asked, true) if segment.has_data => self.on_reply(segment),
            (Connection::Silent { caller_expects, .. }, true) => {
                Connection::Silent { caller_expects, server_expects: segment.acknowledged }
            }
            // Data that passed before the loss may still be in flight, so an older acknowledgment does not count.
            (Connection::Silent { caller_expects, server_expects }, false)
                if segment.acknowledged.wrapping_sub(caller_expects) < 1 << 31 =>
            {
                Connection::Silent { caller_expects: segment.acknowledged, server_expects }
            }
            (Connection::ToReset, _) => {
                self.resets += 1;
                Connection::Reset
            }
            _ => connection,
        }
    }

    fn on_reply(&mut self, segment: &Segment) -> Connection {
        self.replies += 1;
        let is_certain = self.disruption.affects_first && self.replies == 1;
        if !is_certain && self.rng.random_range(0..100) >= self.disruption.percent {
            return Connection::Idle;
        }

        self.replies_lost += 1;
        if self.disruption.resets {
            self.resets += 1;
            return Connection::Reset;
        }
        Connection::Silent { caller_expects: segment.sequence, server_expects: segment.acknowledged }
    }
}
