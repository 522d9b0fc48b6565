//! Connection management: handshakes, hellos, keep-alives and idle timeouts.
//!
//! Like the real node, this module executes the decisions of the link state machine in
//! [`hearsay_core::links`].
//!
//! The *dialer* opens a connection, and the *acceptor* receives it. The handshake consists of an
//! `Initial` packet and an `Accepted` packet in reply. Two nodes then exchange *hello* frames,
//! which identify their processes, and the connection becomes their *link*. Two nodes keep only one
//! link, so a second connection is closed as a *duplicate*. A *lane* is one of the prioritized
//! streams of a connection, and a *frame* is one message on a lane.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use hearsay_core::links::limits::{CLIENT_KEEP_ALIVE_MS, HANDSHAKE_TIMEOUT_MS, HELLO_TIMEOUT_MS};
use hearsay_core::links::{Offer, Verdict, Wanted};
use hearsay_core::{Input, Lane, Link, NodeId, Time};

use crate::connection::{Connection, ConnectionId, Direction, End, Frame, LaneQueues, Packet, Party, Queued, Side};
use crate::observe::trace::DropReason;
use crate::random::noise::Noise;
use crate::settings::{HANDSHAKE_RETRY, IDLE_TIMEOUT, MILLISECOND, PROBE_TIMEOUT, RETRY_DOUBLINGS_MAX};
use crate::world::node::Outgoing;
use crate::world::prefetch::CacheAligned;
use crate::world::wire::directed_pair;
use crate::world::{ClientEvent, ConnectionEvent, Event, World, node_index};

/// The size of a hello frame.
const HELLO_BYTES: u32 = 64;
/// The size of an empty frame.
const PROBE_BYTES: u32 = 4;

/// A slab of all connections. Indices are reused, but a [`ConnectionId`] never is.
#[derive(Debug)]
pub(crate) struct Connections {
    slab: Vec<CacheAligned<Option<Connection>>>,
    /// The unused indices of `slab`.
    free: Vec<u32>,
    /// The number of connections created so far.
    created: u32,
    /// The connections of each node, by node index.
    by_node: Vec<BTreeSet<ConnectionId>>,
}

impl Connections {
    /// Creates an empty table for `nodes` nodes and their clients.
    pub(crate) fn new(nodes: usize) -> Connections {
        // Unused capacity costs nothing, whereas growing the vector would copy every connection.
        Connections {
            slab: Vec::with_capacity(32 * nodes),
            free: Vec::new(),
            created: 0,
            by_node: vec![BTreeSet::new(); nodes],
        }
    }

    pub(crate) fn get_mut(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        self.slab[id.index as usize].as_mut().filter(|connection| connection.id == id)
    }

    /// Returns the slab entry for `id`, which may already hold a different connection.
    pub(crate) fn at(&self, id: ConnectionId) -> &CacheAligned<Option<Connection>> {
        &self.slab[id.index as usize]
    }

    /// Returns the connections of `node`, in slab order.
    pub(crate) fn of_node(&self, node: NodeId) -> Vec<ConnectionId> {
        self.by_node[node_index(node)].iter().copied().collect()
    }

    /// Returns the parties that are nodes.
    fn nodes(parties: [Party; 2]) -> impl Iterator<Item = NodeId> {
        parties.into_iter().filter_map(|party| match party {
            Party::Node(node) => Some(node),
            Party::Client(_) => None,
        })
    }

    /// Allocates an ID and stores the connection that `make` builds for it.
    fn add(&mut self, make: impl FnOnce(ConnectionId) -> Connection) -> ConnectionId {
        self.created = self.created.checked_add(1).expect("a run makes less than four thousand million connections");
        let index = self.free.pop().unwrap_or_else(|| {
            self.slab.push(CacheAligned::new(None));
            u32::try_from(self.slab.len() - 1).expect("the slab index fits in a u32")
        });
        let id = ConnectionId { index, generation: self.created };
        let connection = make(id);
        for node in Connections::nodes(connection.parties) {
            self.by_node[node_index(node)].insert(id);
        }
        *self.slab[index as usize] = Some(connection);
        id
    }

    fn remove(&mut self, id: ConnectionId) {
        let removed = self.slab[id.index as usize].take().expect("a connection is removed once");
        for node in Connections::nodes(removed.parties) {
            self.by_node[node_index(node)].remove(&id);
        }
        self.free.push(id.index);
    }
}

/// Returns a node's address for the link state machine. It never changes, because no two processes share an identity.
fn address(node: NodeId) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], node.0))
}

impl World {
    /// Sends a message over the link to its recipient. Without a link, the message is queued until
    /// a dial succeeds, or is dropped.
    pub(crate) fn send_message(&mut self, from: NodeId, message: Outgoing) {
        let now = self.now();
        let Outgoing { to, lane, number, bytes, message } = message;
        let node = &mut self.nodes[node_index(from)];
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

    /// Starts all dials that the link state machine currently allows.
    fn dial_next(&mut self, from: NodeId) {
        while let Some(peer) = self.nodes[node_index(from)].peers.next_dial() {
            let connection = self.dial(Party::Node(from), peer);
            let node = &mut self.nodes[node_index(from)];
            node.peers.dialling(peer, connection);
            node.counters.dials += 1;
        }
    }

    /// Creates a connection and starts its handshake.
    pub(crate) fn dial(&mut self, dialler: Party, acceptor: NodeId) -> ConnectionId {
        let now = self.now();
        let incarnation = match dialler {
            Party::Node(node) => self.nodes[node_index(node)].incarnation,
            Party::Client(_) => 0,
        };

        let number = |party| match party {
            Party::Node(node) => u64::from(node.0),
            Party::Client(slot) => (1 << 32) + u64::from(slot),
        };
        let parties = [dialler, Party::Node(acceptor)];
        let seed = self.seed;
        // Each connection of a pair has its own random sources, so it does not affect later
        // connections.
        let dial_count = self.dialled.entry((dialler, acceptor)).or_default();
        *dial_count += 1;
        let object = [number(parties[0]), number(parties[1]), *dial_count];
        let noise = |purpose: &str| Noise::new(seed, purpose, &object);
        // The names key the random sources of each direction: one for streams, one for other
        // packets.
        let directions = [("link there", "loose there"), ("link back", "loose back")]
            .map(|(on_streams, off_streams)| Direction::new(noise(on_streams), noise(off_streams)));

        let is_misdirected = match (dialler, &mut self.addresses) {
            (Party::Node(node), Some(addresses)) => !addresses.on_dial(node, acceptor),
            _ => false,
        };
        let id = self.connections.add(|id| Connection {
            id,
            parties,
            ends: [End { open: true, up: false, heard: now }, End::default()],
            directions,
            incarnations: [incarnation, 0],
            dialling: matches!(dialler, Party::Node(_)),
            answered: false,
            is_misdirected,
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

    /// Sends the `Initial` packet and schedules a retry, unless the acceptor has responded.
    pub(crate) fn try_dial(&mut self, id: ConnectionId, attempt: u32) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        if !connection.is_open(Side::Dialler) || connection.answered {
            return;
        }
        self.send_packet(id, Side::Dialler, Packet::Initial);
        let at = self.now() + (HANDSHAKE_RETRY << attempt.min(RETRY_DOUBLINGS_MAX));
        self.queue.push(at, Event::At(ConnectionEvent::Dial { connection: id, attempt: attempt + 1 }));
    }

    /// Handles an `Initial` packet at the acceptor.
    pub(crate) fn accept(&mut self, id: ConnectionId) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        if !connection.is_open(Side::Acceptor) {
            let Party::Node(node) = connection.party(Side::Acceptor) else { unreachable!("only nodes are dialled") };
            *connection.end(Side::Acceptor) = End { open: true, up: false, heard: now };
            connection.incarnations[Side::Acceptor as usize] = self.nodes[node_index(node)].incarnation;
            self.watch_idle(id, Side::Acceptor);
        }
        self.send_packet(id, Side::Acceptor, Packet::Accepted);
    }

    /// Handles an `Accepted` packet at the dialer.
    pub(crate) fn answered(&mut self, id: ConnectionId) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        if connection.answered {
            return;
        }
        connection.answered = true;
        connection.end(Side::Dialler).heard = now;
        self.queue.push(
            now + keep_alive_interval(connection, self.link_keep_alive_ms),
            Event::At(ConnectionEvent::KeepAlive { connection: id }),
        );
        match connection.party(Side::Dialler) {
            Party::Client(slot) => {
                connection.end(Side::Dialler).up = true;
                self.notify_client(ClientEvent::Connected { slot, connection: id });
            }
            Party::Node(_) => {
                let until = now + HELLO_TIMEOUT_MS * MILLISECOND;
                self.queue.push(until, Event::At(ConnectionEvent::HelloTimeout { connection: id }));
                self.send_frame(id, Side::Dialler, Lane::Control, Frame::Hello, HELLO_BYTES);
            }
        }
        self.watch_idle(id, Side::Dialler);
    }

    /// Handles the dialer's hello: the acceptor makes the connection its link or rejects a
    /// duplicate.
    pub(crate) fn offer_accepted(&mut self, id: ConnectionId) {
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
        let node = &mut self.nodes[node_index(own)];
        // `former` is the previous link to the dialer, which this connection replaces.
        let former = match node.peers.offered(offer) {
            Verdict::Link { former } => former,
            Verdict::Duplicate { probe } => {
                if let Some(addresses) = &mut self.addresses {
                    addresses.on_connected(own, dialler);
                }
                node.counters.duplicates += 1;
                if let Some((link, side)) = probe {
                    self.send_frame(link, side, Lane::Control, Frame::Probe, PROBE_BYTES);
                }
                return self.close(id, Side::Acceptor, true);
            }
            Verdict::Contested { .. } => unreachable!("the address of {dialler} never changes"),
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
        self.report_link(own, dialler, incarnation);
    }

    /// Reports a new link to a replica.
    fn report_link(&mut self, own: NodeId, peer: NodeId, incarnation: u64) {
        if let Some(addresses) = &mut self.addresses {
            addresses.on_connected(own, peer);
        }
        if let Some(replica) = &mut self.nodes[node_index(own)].replica {
            replica.on_hello(peer, incarnation);
        }
        self.input(own, Input::Link { peer, state: Link::Up }, 0);
    }

    /// Handles the acceptor's hello: the dialer makes the connection its link or closes a
    /// duplicate.
    pub(crate) fn offer_dialled(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let [Party::Node(own), Party::Node(acceptor)] = connection.parties else {
            unreachable!("a hello is between nodes")
        };
        if !std::mem::take(&mut connection.dialling) {
            return;
        }
        let incarnation = connection.incarnations[Side::Acceptor as usize];
        let node = &mut self.nodes[node_index(own)];
        if node.peers.answered(acceptor, id, incarnation, address(acceptor)) {
            connection.end(Side::Dialler).up = true;
            node.counters.links_up += 1;
            // These frames arrived before the acceptor's hello.
            let early = std::mem::take(&mut connection.early);
            let queues = node.unlinked.remove(&acceptor).unwrap_or_default();
            self.send_queued(id, Side::Dialler, queues);
            self.report_link(own, acceptor, incarnation);
            for (lane, frame) in early {
                self.take_frame(id, Side::Dialler, lane, frame);
            }
        } else {
            node.counters.duplicates += 1;
            self.close(id, Side::Dialler, true);
        }
        self.dial_next(own);
    }

    /// Sends the frames that were queued while there was no link.
    fn send_queued(&mut self, id: ConnectionId, from: Side, mut queues: LaneQueues) {
        while let Some(Queued { lane, frame, bytes, .. }) = queues.pop() {
            self.send_frame(id, from, lane, frame, bytes);
        }
    }

    /// Closes a link that the node no longer needs.
    pub(crate) fn hang_up(&mut self, from: NodeId, to: NodeId) {
        let node = &mut self.nodes[node_index(from)];
        if let Some((connection, side)) = node.peers.unneeded(to) {
            node.counters.links_down += 1;
            self.close(connection, side, false);
        }
    }

    /// Fails a dial that timed out. `answered` is false for the handshake and true for the hello.
    pub(crate) fn dial_timeout(&mut self, id: ConnectionId, answered: bool) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let end = connection.ends[Side::Dialler as usize];
        if end.open && !end.up && connection.answered == answered {
            self.lost(id, Side::Dialler, "no answer in time", false);
        }
    }

    /// Closes one side of a connection and notifies the peer.
    pub(crate) fn close(&mut self, id: ConnectionId, side: Side, duplicate: bool) {
        self.send_packet(id, side, Packet::Close { duplicate });
        self.end(id, side);
    }

    /// Ends one side of a connection without notifying the peer.
    pub(crate) fn end(&mut self, id: ConnectionId, side: Side) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        *connection.end(side) = End::default();
        let queues = std::mem::take(&mut connection.direction(side).queues);
        let now = self.queue.now();
        let lost = queues.len() as u64;
        self.hash.trace(|trace| {
            for frame in queues.frames() {
                trace.dropped(now, frame, DropReason::ConnectionLost);
            }
        });
        if let Party::Node(node) = connection.party(side) {
            self.nodes[node_index(node)].counters.dropped_lost += lost;
        }
        if !connection.is_open(side.other()) {
            self.connections.remove(id);
        }
    }

    /// Handles the loss of a connection at one side, and informs the client or replica there.
    pub(crate) fn lost(&mut self, id: ConnectionId, side: Side, reason: &'static str, duplicate: bool) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let own = connection.party(side);
        let other = connection.party(side.other());
        let dialling = side == Side::Dialler && std::mem::take(&mut connection.dialling);
        self.end(id, side);

        let (own, other) = match (own, other) {
            (Party::Client(slot), _) => return self.notify_client(ClientEvent::Lost { slot, connection: id, reason }),
            (Party::Node(own), Party::Node(other)) => (own, other),
            (Party::Node(_), Party::Client(_)) => return,
        };
        let node = &mut self.nodes[node_index(own)];
        // Decide whether to tell the replica that the link is down. The three cases are the loss of
        // a connection that is not a pending dial, a dial refused as a duplicate, and a failed
        // dial.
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
                if let Some(addresses) = &mut self.addresses {
                    addresses.on_failed(own, other, self.planted);
                }
                node.counters.dials_failed += 1;
                let queues = node.unlinked.remove(&other).unwrap_or_default();
                node.counters.dropped_unlinked += queues.len() as u64;
                self.hash.trace(|trace| {
                    for frame in queues.frames() {
                        trace.dropped(now, frame, DropReason::NoLink);
                    }
                });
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

    /// Schedules a check at the earliest time at which the idle timeout can expire.
    fn watch_idle(&mut self, id: ConnectionId, side: Side) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let at = connection.ends[side as usize].heard + idle_timeout(connection, self.link_idle_timeout_ms);
        self.queue.push(at, Event::At(ConnectionEvent::Idle { connection: id, side }));
    }

    /// Ends a side whose idle timeout has expired, and otherwise schedules another check.
    pub(crate) fn check_idle(&mut self, id: ConnectionId, side: Side) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let end = connection.ends[side as usize];
        if !end.open {
            return;
        }
        if end.heard + idle_timeout(connection, self.link_idle_timeout_ms) <= now {
            self.lost(id, side, "timed out", false);
        } else {
            self.watch_idle(id, side);
        }
    }

    /// Pings the acceptor after a quiet interval and retries with backoff, as QUIC does.
    pub(crate) fn keep_alive(&mut self, id: ConnectionId) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let end = connection.ends[Side::Dialler as usize];
        if !end.open {
            return;
        }
        let quiet_at = end.heard + keep_alive_interval(connection, self.link_keep_alive_ms);
        let next_at = if quiet_at > now {
            connection.pings = 0;
            quiet_at
        } else {
            let doublings = connection.pings.min(RETRY_DOUBLINGS_MAX);
            connection.pings += 1;
            let answered_within = PROBE_TIMEOUT + self.wire.round_trip(directed_pair(connection, Side::Dialler));
            self.send_packet(id, Side::Dialler, Packet::Ping);
            self.retry_early(id, Side::Dialler);
            now + (answered_within << doublings)
        };
        self.queue.push(next_at, Event::At(ConnectionEvent::KeepAlive { connection: id }));
    }
}

/// Returns the silence after which a connection ends. `link_ms` applies between nodes.
fn idle_timeout(connection: &Connection, link_ms: u64) -> u64 {
    if connection.between_nodes() { link_ms * MILLISECOND } else { IDLE_TIMEOUT }
}

/// Returns how long the dialer lets a connection stay quiet before it pings.
fn keep_alive_interval(connection: &Connection, link_ms: u64) -> u64 {
    let interval_ms = if connection.between_nodes() { link_ms } else { CLIENT_KEEP_ALIVE_MS };
    interval_ms * MILLISECOND
}
