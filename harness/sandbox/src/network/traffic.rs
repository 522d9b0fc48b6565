//! Observes when the user's programs exchange packets with the nodes.
//!
//! Each kind of packet has a packet socket with a filter and the smallest receive buffer. The socket acts as a
//! flag: the kernel keeps the first few matching packets and drops the rest, so heavy load costs no copies.
//!
//! The harness's own requests start on the same host, so a firewall rule could not tell them apart. Its sockets
//! carry a mark, and nothing counts while a request or a command of the harness is in progress.

use std::io::{self, Read};
use std::os::fd::AsFd;
use std::sync::{Mutex, MutexGuard, PoisonError};

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use nix::libc::{
    BPF_ABS, BPF_ALU, BPF_AND, BPF_B, BPF_H, BPF_IND, BPF_JEQ, BPF_JMP, BPF_LD, BPF_LDX, BPF_MSH, BPF_RET, BPF_W,
    ETH_P_ALL, ETH_P_IP, IPPROTO_TCP, IPPROTO_UDP, SKF_AD_MARK, SKF_AD_OFF, SKF_AD_PROTOCOL,
};
use socket2::{Domain, Protocol, SockFilter, SockRef, Socket, Type};

use super::Network;
use crate::addresses;

const HARNESS_MARK: u32 = 1;
/// The number of packets that one call discards. The buffer holds fewer.
const DISCARDED_MAX: usize = 64;
const SYN: u32 = 0x02;
const RST: u32 = 0x04;
const PSH: u32 = 0x08;
const ACK: u32 = 0x10;

/// The kinds of packets that occurred during some time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SeenPackets {
    /// A program sent data to a node, or tried to connect.
    pub attempt: bool,
    /// A node accepted a connection, or data was sent in either direction.
    pub exchange: bool,
    /// A node refused a connection.
    pub refusal: bool,
}

#[derive(Debug, Default)]
pub(super) struct TrafficWatch(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The sockets for attempts, exchanges and refusals.
    sockets: Option<[Socket; 3]>,
    harness_requests: usize,
    seen: SeenPackets,
}

impl TrafficWatch {
    /// Returns the state, including the packets that have arrived since the last call.
    fn updated(&self) -> MutexGuard<'_, State> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let flags = state.sockets.as_ref().map(|sockets| sockets.each_ref().map(discard_packets));
        if let Some([attempt, exchange, refusal]) = flags
            && state.harness_requests == 0
        {
            state.seen.attempt |= attempt;
            state.seen.exchange |= exchange;
            state.seen.refusal |= refusal;
        }
        state
    }
}

/// A request of the harness. No packet counts until this value is dropped.
#[derive(Debug)]
#[must_use]
pub struct HarnessRequest<'a>(&'a TrafficWatch);

impl Drop for HarnessRequest<'_> {
    fn drop(&mut self) {
        self.0.updated().harness_requests -= 1;
    }
}

impl Network {
    /// Starts to observe the packets between the clients' host and the nodes.
    pub fn watch_clients(&self) -> io::Result<()> {
        let node_prefix = addresses::node(NodeId(1)).to_bits() >> 16;
        let from_node = Condition::equals(BPF_ABS | BPF_H, 12, node_prefix);
        let to_node = Condition::equals(BPF_ABS | BPF_H, 16, node_prefix);
        let tcp = Condition::equals(BPF_ABS | BPF_B, 9, IPPROTO_TCP as u32);
        let udp = Condition::equals(BPF_ABS | BPF_B, 9, IPPROTO_UDP as u32);
        let flags = |mask| Condition { load: BPF_IND | BPF_B, offset: 13, mask, value: mask };
        let no_sequence_number = Condition::equals(BPF_IND | BPF_W, 4, 0);

        // Acknowledgments and keepalives have no PSH flag. The kernel sends them even for a program that hangs.
        let request = [to_node, tcp, flags(PSH)];
        let datagram = [to_node, udp];
        let sockets = self.in_namespace(Endpoint::Clients, || {
            Ok([
                open(&[&request, &datagram, &[to_node, tcp, flags(SYN)]])?,
                open(&[&request, &datagram, &[from_node, tcp, flags(PSH)], &[from_node, tcp, flags(SYN | ACK)]])?,
                open(&[&[from_node, tcp, flags(RST | ACK), no_sequence_number]])?,
            ])
        })?;
        self.traffic.updated().sockets = Some(sockets);
        Ok(())
    }

    /// Returns the kinds of packets that were observed since the last call.
    pub fn take_client_packets(&self) -> SeenPackets {
        std::mem::take(&mut self.traffic.updated().seen)
    }

    /// Announces that the harness itself is about to contact a node from the clients' host.
    pub fn harness_request(&self) -> HarnessRequest<'_> {
        self.traffic.updated().harness_requests += 1;
        HarnessRequest(&self.traffic)
    }
}

/// Excludes the packets that a socket of the harness sends.
pub(super) fn marked<T: AsFd>(socket: T) -> io::Result<T> {
    SockRef::from(&socket).set_mark(HARNESS_MARK)?;
    Ok(socket)
}

/// A comparison of a field of a packet with a value.
#[derive(Clone, Copy)]
struct Condition {
    /// The size of the field, and its header: `BPF_ABS` for IP, or `BPF_IND` for TCP.
    load: u32,
    offset: i32,
    mask: u32,
    value: u32,
}

impl Condition {
    fn equals(load: u32, offset: i32, value: u32) -> Condition {
        Condition { load, offset, mask: u32::MAX, value }
    }
}

/// Opens a socket that receives the unmarked IPv4 packets which meet all conditions of any alternative.
fn open(alternatives: &[&[Condition]]) -> io::Result<Socket> {
    let instruction = |code: u32, operand| SockFilter::new(code as u16, 0, 0, operand);
    let common = [
        Condition::equals(BPF_ABS | BPF_W, SKF_AD_OFF + SKF_AD_PROTOCOL, ETH_P_IP as u32),
        Condition::equals(BPF_ABS | BPF_W, SKF_AD_OFF + SKF_AD_MARK, 0),
    ];

    // The index register holds the length of the IP header.
    let mut filter = vec![instruction(BPF_LDX | BPF_B | BPF_MSH, 0)];
    for alternative in alternatives {
        let conditions = [&common, *alternative].concat();
        for (remaining, condition) in (0..conditions.len() as u8).rev().zip(conditions) {
            let to_next_alternative = 3 * remaining + 1;
            filter.push(instruction(BPF_LD | condition.load, condition.offset.cast_unsigned()));
            filter.push(instruction(BPF_ALU | BPF_AND, condition.mask));
            filter.push(SockFilter::new((BPF_JMP | BPF_JEQ) as u16, 0, to_next_alternative, condition.value));
        }
        filter.push(instruction(BPF_RET, 1));
    }
    filter.push(instruction(BPF_RET, 0));

    // Only a socket for all protocols sees outgoing packets.
    let all_protocols = Protocol::from(i32::from((ETH_P_ALL as u16).to_be()));
    let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), Some(all_protocols))?;
    socket.attach_filter(&filter)?;
    socket.set_recv_buffer_size(0)?;
    Ok(socket)
}

/// Empties a socket, and returns whether it held a packet.
fn discard_packets(mut socket: &Socket) -> bool {
    (0..DISCARDED_MAX).take_while(|_| socket.read(&mut [0]).is_ok()).count() > 0
}
