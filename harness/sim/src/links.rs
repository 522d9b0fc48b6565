//! Carries out what the state machine of links ([`hearsay_core::links`]) says, as the real node does, with simulated connections: their
//! handshake, their hellos, and what QUIC does about silence.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use hearsay_core::links::limits::{CLIENT_KEEP_ALIVE_MS, HANDSHAKE_TIMEOUT_MS, HELLO_TIMEOUT_MS, KEEP_ALIVE_MS};
use hearsay_core::links::{Offer, Verdict, Wanted};
use hearsay_core::{Input, Lane, Link, NodeId, Time};

use super::connection::{Connection, ConnectionId, Direction, End, Frame, LaneQueues, Packet, Party, Queued, Side};
use super::node::Outgoing;
use super::noise::Noise;
use super::prefetch::CacheAligned;
use super::settings::{HANDSHAKE_RETRY, IDLE_TIMEOUT, MILLISECOND, PROBE_TIMEOUT, RETRY_DOUBLINGS_MAX};
use super::trace::DropReason;
use super::wire::pair_of;
use super::world::{ClientEvent, ConnectionEvent, Event, World, place};

/// Bytes of a hello.
const HELLO_BYTES: u32 = 64;
/// Bytes of an empty frame.
const PROBE_BYTES: u32 = 4;

/// All connections. A place is used again, a [`ConnectionId`] never.
#[derive(Debug)]
pub(super) struct Connections {
    places: Vec<CacheAligned<Option<Connection>>>,
    free: Vec<u32>,
    made: u32,
    /// Those that each node is at an end of, by its place.
    of_nodes: Vec<BTreeSet<ConnectionId>>,
}

impl Connections {
    /// None yet, between so many nodes and their clients.
    pub(super) fn new(nodes: usize) -> Connections {
        // Room that is never touched costs nothing, and growing would copy all of them.
        Connections {
            places: Vec::with_capacity(32 * nodes),
            free: Vec::new(),
            made: 0,
            of_nodes: vec![BTreeSet::new(); nodes],
        }
    }

    pub(super) fn get_mut(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        self.places[id.place as usize].as_mut().filter(|connection| connection.id == id)
    }

    /// The place of a connection, which may be another's by now.
    pub(super) fn at(&self, id: ConnectionId) -> &CacheAligned<Option<Connection>> {
        &self.places[id.place as usize]
    }

    /// The connections that a node is at an end of, by place.
    pub(super) fn of_node(&self, node: NodeId) -> Vec<ConnectionId> {
        self.of_nodes[place(node)].iter().copied().collect()
    }

    /// The nodes at the ends of a connection.
    fn nodes(parties: [Party; 2]) -> impl Iterator<Item = NodeId> {
        parties.into_iter().filter_map(|party| match party {
            Party::Node(node) => Some(node),
            Party::Client(_) => None,
        })
    }

    fn add(&mut self, make: impl FnOnce(ConnectionId) -> Connection) -> ConnectionId {
        self.made = self.made.checked_add(1).expect("a run makes less than four thousand million connections");
        let place = self.free.pop().unwrap_or_else(|| {
            self.places.push(CacheAligned::new(None));
            u32::try_from(self.places.len() - 1).expect("fewer places than connections")
        });
        let id = ConnectionId { place, generation: self.made };
        let connection = make(id);
        for node in Connections::nodes(connection.parties) {
            self.of_nodes[super::world::place(node)].insert(id);
        }
        *self.places[place as usize] = Some(connection);
        id
    }

    fn remove(&mut self, id: ConnectionId) {
        let removed = self.places[id.place as usize].take().expect("a connection is removed once");
        for node in Connections::nodes(removed.parties) {
            self.of_nodes[place(node)].remove(&id);
        }
        self.free.push(id.place);
    }
}

/// Where a node is, as its peers see it. It never moves, so no two processes claim one identity.
fn address(node: NodeId) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], node.0))
}

impl World {
    /// Sends a message over the link to its receiver; without one it waits until that is dialled, or is dropped.
    pub(super) fn send_message(&mut self, from: NodeId, message: Outgoing) {
        let now = self.now();
        let Outgoing { to, lane, number, bytes, message } = message;
        let node = &mut self.nodes[place(from)];
        match node.peers.wanted(Time(now), to) {
            Wanted::Send(connection, side) if message.may_be_lost() => {
                self.send_datagram(connection, side, (number, message), bytes);
            }
            Wanted::Send(connection, side) => {
                self.send_frame(connection, side, lane, Frame::Message(number, message), bytes);
            }
            Wanted::Keep => {
                let queues = node.unlinked.entry(to).or_default();
                node.counters.dropped_full += u64::from(!queues.push(lane, Frame::Message(number, message), bytes));
                self.dial_next(from);
            }
            Wanted::Drop => {
                node.counters.dropped_unlinked += 1;
                self.hash.trace(|trace| trace.dropped(now, &Frame::Message(number, message), DropReason::NoLink));
            }
        }
    }

    /// Dials whose turn it is.
    fn dial_next(&mut self, from: NodeId) {
        while let Some(peer) = self.nodes[place(from)].peers.next_dial() {
            let connection = self.dial(Party::Node(from), peer);
            let node = &mut self.nodes[place(from)];
            node.peers.dialling(peer, connection);
            node.counters.dials += 1;
        }
    }

    /// Begins a handshake.
    pub(super) fn dial(&mut self, dialler: Party, acceptor: NodeId) -> ConnectionId {
        let now = self.now();
        let incarnation = match dialler {
            Party::Node(node) => self.nodes[place(node)].starts,
            Party::Client(_) => 0,
        };
        let number = |party| match party {
            Party::Node(node) => u64::from(node.0),
            Party::Client(slot) => (1 << 32) + u64::from(slot),
        };
        let parties = [dialler, Party::Node(acceptor)];
        let seed = self.seed;
        // The first connection of a pair, the second, ...: what one connection draws shifts no later one.
        let before = self.dialled.entry((dialler, acceptor)).or_default();
        *before += 1;
        let object = [number(parties[0]), number(parties[1]), *before];
        let noise = |way: &str| Noise::new(seed, way, &object);
        let directions = [("link there", "loose there"), ("link back", "loose back")]
            .map(|(on_streams, loose)| Direction::new(noise(on_streams), noise(loose)));
        let id = self.connections.add(|id| Connection {
            id,
            parties,
            ends: [End { open: true, up: false, heard: now }, End::default()],
            directions,
            incarnations: [incarnation, 0],
            dialling: matches!(dialler, Party::Node(_)),
            answered: false,
            pings: 0,
            early: Vec::new(),
        });
        self.try_dial(id, 0);
        if matches!(dialler, Party::Node(_)) {
            let until = now + HANDSHAKE_TIMEOUT_MS * MILLISECOND;
            self.queue.push(until, Event::At(ConnectionEvent::HandshakeTimeout { connection: id }));
        }
        id
    }

    /// Sends the first packet, until there is an answer.
    pub(super) fn try_dial(&mut self, id: ConnectionId, attempt: u32) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        if !connection.is_open(Side::Dialler) || connection.answered {
            return;
        }
        self.send_packet(id, Side::Dialler, Packet::Initial);
        let at = self.now() + (HANDSHAKE_RETRY << attempt.min(RETRY_DOUBLINGS_MAX));
        self.queue.push(at, Event::At(ConnectionEvent::Dial { connection: id, attempt: attempt + 1 }));
    }

    /// The acceptor got a first packet.
    pub(super) fn accept(&mut self, id: ConnectionId) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        if !connection.is_open(Side::Acceptor) {
            let Party::Node(node) = connection.party(Side::Acceptor) else { unreachable!("only nodes are dialled") };
            *connection.end(Side::Acceptor) = End { open: true, up: false, heard: now };
            connection.incarnations[Side::Acceptor as usize] = self.nodes[place(node)].starts;
            self.watch_idle(id, Side::Acceptor);
        }
        self.send_packet(id, Side::Acceptor, Packet::Accepted);
    }

    /// The dialler got the answer.
    pub(super) fn answered(&mut self, id: ConnectionId) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        if connection.answered {
            return;
        }
        connection.answered = true;
        connection.end(Side::Dialler).heard = now;
        self.queue
            .push(now + keep_alive_interval(connection), Event::At(ConnectionEvent::KeepAlive { connection: id }));
        match connection.party(Side::Dialler) {
            Party::Client(slot) => {
                connection.end(Side::Dialler).up = true;
                self.tell_client(ClientEvent::Connected { slot, connection: id });
            }
            Party::Node(_) => {
                let until = now + HELLO_TIMEOUT_MS * MILLISECOND;
                self.queue.push(until, Event::At(ConnectionEvent::HelloTimeout { connection: id }));
                self.send_frame(id, Side::Dialler, Lane::Control, Frame::Hello, HELLO_BYTES);
            }
        }
        self.watch_idle(id, Side::Dialler);
    }

    /// The acceptor decides over a connection whose hello came.
    pub(super) fn offer_accepted(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let [Party::Node(dialler), Party::Node(own)] = connection.parties else {
            unreachable!("a hello is between nodes")
        };
        if connection.ends[Side::Acceptor as usize].up {
            return;
        }
        let incarnation = connection.incarnations[Side::Dialler as usize];
        let from = address(dialler);
        let offer = Offer { dialler, acceptor: own, connection: id, incarnation, from, known_at: from, silent: None };
        let node = &mut self.nodes[place(own)];
        let former = match node.peers.offered(offer) {
            Verdict::Link { former } => former,
            Verdict::Duplicate { probe } => {
                node.counters.duplicates += 1;
                if let Some((link, side)) = probe {
                    self.send_frame(link, side, Lane::Control, Frame::Probe, PROBE_BYTES);
                }
                return self.close(id, Side::Acceptor, true);
            }
            Verdict::Contested { .. } => unreachable!("{dialler} is where it always was"),
        };
        connection.end(Side::Acceptor).up = true;
        node.counters.links_up += 1;
        let queues = node.unlinked.remove(&dialler).unwrap_or_default();
        if let Some((former, side)) = former {
            node.counters.links_down += 1;
            self.close(former, side, false);
        }
        self.send_frame(id, Side::Acceptor, Lane::Control, Frame::Hello, HELLO_BYTES);
        self.send_queued(id, Side::Acceptor, queues);
        if former.is_some() {
            self.input(own, Input::Link { peer: dialler, state: Link::Down }, 0);
        }
        self.input(own, Input::Link { peer: dialler, state: Link::Up }, 0);
    }

    /// The dialler decides over a connection whose hello was answered.
    pub(super) fn offer_dialled(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let [Party::Node(own), Party::Node(acceptor)] = connection.parties else {
            unreachable!("a hello is between nodes")
        };
        if !std::mem::take(&mut connection.dialling) {
            return;
        }
        let incarnation = connection.incarnations[Side::Acceptor as usize];
        let node = &mut self.nodes[place(own)];
        if node.peers.answered(acceptor, id, incarnation, address(acceptor)) {
            connection.end(Side::Dialler).up = true;
            node.counters.links_up += 1;
            let early = std::mem::take(&mut connection.early);
            let queues = node.unlinked.remove(&acceptor).unwrap_or_default();
            self.send_queued(id, Side::Dialler, queues);
            self.input(own, Input::Link { peer: acceptor, state: Link::Up }, 0);
            for (lane, frame) in early {
                self.take_frame(id, Side::Dialler, lane, frame);
            }
        } else {
            node.counters.duplicates += 1;
            self.close(id, Side::Dialler, true);
        }
        self.dial_next(own);
    }

    fn send_queued(&mut self, id: ConnectionId, from: Side, mut queues: LaneQueues) {
        while let Some(Queued { lane, frame, bytes, .. }) = queues.pop() {
            self.send_frame(id, from, lane, frame, bytes);
        }
    }

    /// A node no longer needs its link to a peer.
    pub(super) fn hang_up(&mut self, from: NodeId, to: NodeId) {
        let node = &mut self.nodes[place(from)];
        if let Some((connection, side)) = node.peers.unneeded(to) {
            node.counters.links_down += 1;
            self.close(connection, side, false);
        }
    }

    /// No answer to the first packet, or none to the hello.
    pub(super) fn dial_timeout(&mut self, id: ConnectionId, answered: bool) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let end = connection.ends[Side::Dialler as usize];
        if end.open && !end.up && connection.answered == answered {
            self.lost(id, Side::Dialler, "no answer in time", false);
        }
    }

    /// A side ends, and tells the other.
    pub(super) fn close(&mut self, id: ConnectionId, side: Side, duplicate: bool) {
        self.send_packet(id, side, Packet::Close { duplicate });
        self.end(id, side);
    }

    /// A side ends by itself.
    pub(super) fn end(&mut self, id: ConnectionId, side: Side) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        *connection.end(side) = End::default();
        let queues = std::mem::take(&mut connection.direction(side).queues);
        let (now, lost) = (self.queue.now(), queues.len() as u64);
        self.hash
            .trace(|trace| queues.frames().for_each(|frame| trace.dropped(now, frame, DropReason::ConnectionLost)));
        if let Party::Node(node) = connection.party(side) {
            self.nodes[place(node)].counters.dropped_lost += lost;
        }
        if !connection.is_open(side.other()) {
            self.connections.remove(id);
        }
    }

    /// A side learns that its connection is gone.
    pub(super) fn lost(&mut self, id: ConnectionId, side: Side, reason: &'static str, duplicate: bool) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let (own, other) = (connection.party(side), connection.party(side.other()));
        let dialling = side == Side::Dialler && std::mem::take(&mut connection.dialling);
        self.end(id, side);
        let (own, other) = match (own, other) {
            (Party::Client(slot), _) => return self.tell_client(ClientEvent::Lost { slot, connection: id, reason }),
            (Party::Node(own), Party::Node(other)) => (own, other),
            (Party::Node(_), Party::Client(_)) => return,
        };
        let node = &mut self.nodes[place(own)];
        let down = if !dialling {
            let down = node.peers.lost(other, id);
            node.counters.links_down += u64::from(down);
            down
        } else if duplicate {
            node.counters.duplicates += 1;
            node.peers.refused(Time(now), other, id);
            false
        } else {
            let down = node.peers.failed(Time(now), other, id);
            if down {
                node.counters.dials_failed += 1;
                let queues = node.unlinked.remove(&other).unwrap_or_default();
                node.counters.dropped_unlinked += queues.len() as u64;
                self.hash
                    .trace(|trace| queues.frames().for_each(|frame| trace.dropped(now, frame, DropReason::NoLink)));
            }
            down
        };
        if down {
            self.input(own, Input::Link { peer: other, state: Link::Down }, 0);
        }
        if dialling {
            self.dial_next(own);
        }
    }

    /// Looks again when the idle time-out may have passed.
    fn watch_idle(&mut self, id: ConnectionId, side: Side) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let at = connection.ends[side as usize].heard + IDLE_TIMEOUT;
        self.queue.push(at, Event::At(ConnectionEvent::Idle { connection: id, side }));
    }

    /// Ends a side that has heard nothing for long.
    pub(super) fn check_idle(&mut self, id: ConnectionId, side: Side) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let end = connection.ends[side as usize];
        if !end.open {
            return;
        }
        if end.heard + IDLE_TIMEOUT <= now {
            self.lost(id, side, "timed out", false);
        } else {
            self.watch_idle(id, side);
        }
    }

    /// The dialler breaks silence, and asks again and again while it gets no answer, as QUIC does.
    pub(super) fn keep_alive(&mut self, id: ConnectionId) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let end = connection.ends[Side::Dialler as usize];
        if !end.open {
            return;
        }
        let quiet_at = end.heard + keep_alive_interval(connection);
        let next_at = if quiet_at > now {
            connection.pings = 0;
            quiet_at
        } else {
            let doublings = connection.pings.min(RETRY_DOUBLINGS_MAX);
            connection.pings += 1;
            let answered_within = PROBE_TIMEOUT + self.wire.round_trip(pair_of(connection, Side::Dialler));
            self.send_packet(id, Side::Dialler, Packet::Ping);
            self.nudge(id, Side::Dialler);
            now + (answered_within << doublings)
        };
        self.queue.push(next_at, Event::At(ConnectionEvent::KeepAlive { connection: id }));
    }
}

/// The dialler breaks silence this often.
fn keep_alive_interval(connection: &Connection) -> u64 {
    let interval_ms = if connection.between_nodes() { KEEP_ALIVE_MS } else { CLIENT_KEEP_ALIVE_MS };
    interval_ms * MILLISECOND
}
