//! Tests of the link state table, the dial limits, and two nodes on an unreliable network.

use alloc::string::String;
use alloc::vec::Vec;
use std::format;

use proptest::prelude::*;

use super::limits::HELLO_TIMEOUT_MS;
use super::*;

/// The peer in all table tests. Nodes with smaller and larger IDs behave differently when both
/// sides dial.
const PEER: NodeId = NodeId(2);
const SMALL: NodeId = NodeId(1);
const LARGE: NodeId = NodeId(3);

const NOW: Time = Time(5_000_000_000);

fn later(milliseconds: u64) -> Time {
    NOW.plus_ms(milliseconds)
}

fn address(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

/// The port of the peer's first process, which is also its known address.
const HOME: u16 = 7_002;

fn idle(not_before: Time) -> State<u8> {
    State::Idle { not_before }
}

/// Returns a link state. The connection is 1 if this node dialed it, and 2 if the peer did.
fn up(side: Side) -> State<u8> {
    State::Up { connection: side as u8 + 1, side, incarnation: 70, from: address(HOME) }
}

/// An event to apply to the state machine.
#[derive(Clone, Copy, Debug)]
enum On {
    Wanted,
    /// The peer offers connection 9. The fields are its incarnation, its port, and whether
    /// connection 2 failed to respond.
    Offered(u64, u16, bool),
    /// The dial of this connection is answered.
    Answered(u8),
    Refused(u8),
    Failed(u8),
    Lost(u8),
    Unneeded,
}

/// Applies an event to a link to n2 in the given state. Returns the new state and a description of
/// the result.
fn step(own: NodeId, state: State<u8>, on: On) -> (State<u8>, String) {
    let mut links = Links::default();
    links.peers.insert(PEER, Peer { failures: 0, state });
    links.waiting.extend((state == State::Waiting).then_some(PEER));
    // Another dial may be in flight in addition to the dial of this state.
    links.dials = 2;

    let outcome = match on {
        On::Wanted => format!("{:?}", links.wanted(NOW, PEER)),
        On::Offered(incarnation, port, silent) => {
            let from = address(port);
            let silent = silent.then_some(2);
            let known_at = address(HOME);
            let offer = Offer { dialler: PEER, acceptor: own, connection: 9, incarnation, from, known_at, silent };
            match links.offered(offer) {
                Verdict::Contested { connection, from } => format!("contested by {connection} at {}", from.port()),
                verdict => format!("{verdict:?}"),
            }
        }
        On::Answered(connection) => format!("link: {}", links.answered(PEER, connection, 70, address(HOME))),
        On::Refused(connection) => {
            links.refused(NOW, PEER, connection);
            String::new()
        }
        On::Failed(connection) => format!("down: {}", links.failed(NOW, PEER, connection)),
        On::Lost(connection) => format!("down: {}", links.lost(PEER, connection)),
        On::Unneeded => format!("close: {:?}", links.unneeded(PEER)),
    };

    let ends_a_dial = matches!(on, On::Answered(_) | On::Refused(_) | On::Failed(_));
    assert_eq!(links.dials, if ends_a_dial { 1 } else { 2 }, "{state:?}, {on:?}");
    assert_eq!((links.len(), links.is_empty()), (links.values().count(), links.values().next().is_none()));

    let after = links.get(&PEER).map_or(idle(Time(0)), |peer| peer.state);
    let waits = links.waiting.iter().filter(|waiting| **waiting == PEER).count();
    assert_eq!(waits, usize::from(after == State::Waiting), "{state:?}, {on:?}: a waiting peer is queued once");
    (after, outcome)
}

#[test]
fn every_event_in_every_state() {
    use On::{Answered, Failed, Lost, Offered, Refused, Unneeded, Wanted};
    let fresh = idle(Time(0));
    let backing_off = idle(later(1));
    let over = idle(NOW);
    let dialling = State::Dialling { connection: 1 };
    let expecting = State::Expecting { until: later(1) };
    let expectation_expired = State::Expecting { until: NOW };
    let dialled = up(Side::Dialler);
    let accepted = up(Side::Acceptor);
    let taken = |incarnation, port| State::Up { connection: 9, side: Side::Acceptor, incarnation, from: address(port) };
    let offered = Offered(70, HOME, false);
    let linked = "Link { former: None }";

    let table = [
        // A message for the peer.
        (SMALL, fresh, Wanted, State::Waiting, "Keep"),
        (SMALL, backing_off, Wanted, backing_off, "Drop"),
        (SMALL, over, Wanted, State::Waiting, "Keep"),
        (SMALL, State::Waiting, Wanted, State::Waiting, "Keep"),
        (SMALL, dialling, Wanted, dialling, "Keep"),
        (SMALL, expecting, Wanted, expecting, "Keep"),
        (SMALL, expectation_expired, Wanted, State::Waiting, "Keep"),
        (SMALL, dialled, Wanted, dialled, "Send(1, Dialler)"),
        (SMALL, accepted, Wanted, accepted, "Send(2, Acceptor)"),
        // The peer dials. The offer is refused only if this node's own connection wins.
        (SMALL, fresh, offered, taken(70, HOME), linked),
        (SMALL, backing_off, offered, taken(70, HOME), linked),
        (SMALL, State::Waiting, offered, taken(70, HOME), linked),
        (SMALL, expecting, offered, taken(70, HOME), linked),
        (SMALL, dialling, offered, dialling, "Duplicate { probe: None }"),
        (LARGE, dialling, offered, taken(70, HOME), linked),
        (SMALL, dialled, offered, dialled, "Duplicate { probe: Some((1, Dialler)) }"),
        (LARGE, dialled, offered, taken(70, HOME), "Link { former: Some((1, Dialler)) }"),
        (SMALL, accepted, offered, taken(70, HOME), "Link { former: Some((2, Acceptor)) }"),
        // A new process of the peer dials from the old address, the known address or another
        // address.
        (SMALL, dialled, Offered(71, HOME, false), taken(71, HOME), "Link { former: Some((1, Dialler)) }"),
        (SMALL, accepted, Offered(71, 9_000, false), accepted, "contested by 2 at 7002"),
        (SMALL, accepted, Offered(71, 9_000, true), taken(71, 9_000), "Link { former: Some((2, Acceptor)) }"),
        (SMALL, dialled, Offered(71, 9_000, true), dialled, "contested by 1 at 7002"),
        (SMALL, accepted, Offered(70, 9_000, false), taken(70, 9_000), "Link { former: Some((2, Acceptor)) }"),
        (SMALL, taken(71, 9_000), Offered(72, 9_000, false), taken(72, 9_000), "Link { former: Some((9, Acceptor)) }"),
        (SMALL, taken(71, 9_000), Offered(72, HOME, false), taken(72, HOME), "Link { former: Some((9, Acceptor)) }"),
        // This node's dial ends, or an obsolete dial ends.
        (SMALL, dialling, Answered(1), dialled, "link: true"),
        (SMALL, dialling, Answered(8), dialling, "link: false"),
        (LARGE, accepted, Answered(1), accepted, "link: false"),
        (SMALL, fresh, Answered(1), fresh, "link: false"),
        (LARGE, dialling, Refused(1), State::Expecting { until: later(500) }, ""),
        (LARGE, dialling, Refused(8), dialling, ""),
        (LARGE, accepted, Refused(1), accepted, ""),
        (SMALL, dialling, Failed(1), idle(later(100)), "down: true"),
        (SMALL, dialling, Failed(8), dialling, "down: false"),
        (LARGE, accepted, Failed(1), accepted, "down: false"),
        // A connection ends.
        (SMALL, dialled, Lost(1), fresh, "down: true"),
        (SMALL, dialled, Lost(8), dialled, "down: false"),
        (SMALL, dialling, Lost(1), dialling, "down: false"),
        (SMALL, dialled, Unneeded, fresh, "close: Some((1, Dialler))"),
        (SMALL, dialling, Unneeded, dialling, "close: None"),
        (SMALL, State::Waiting, Unneeded, State::Waiting, "close: None"),
    ];

    for (own, state, on, after, outcome) in table {
        assert_eq!(step(own, state, on), (after, String::from(outcome)), "{own}, {state:?}, {on:?}");
    }
}

#[test]
fn failed_dials_back_off_until_the_peer_is_linked() {
    let mut links = Links::default();
    let mut now = NOW;
    let dial = |links: &mut Links<u8>, now| {
        assert_eq!((links.wanted(now, PEER), links.next_dial()), (Wanted::Keep, Some(PEER)));
        links.dialling(PEER, 1);
    };
    for back_off_ms in [100, 200, 400, 800, 1_000, 1_000] {
        dial(&mut links, now);
        assert!(links.failed(now, PEER, 1));
        assert_eq!(links.wanted(now.plus_ms(back_off_ms - 1), PEER), Wanted::Drop);
        now = now.plus_ms(back_off_ms);
    }
    dial(&mut links, now);
    assert!(links.answered(PEER, 1, 70, address(HOME)) && links.lost(PEER, 1));
    assert!(links.is_empty(), "no state remains for the peer");
    dial(&mut links, now);
    assert!(links.failed(now, PEER, 1));
    assert_eq!(links.wanted(now.plus_ms(100), PEER), Wanted::Keep);
}

#[test]
fn concurrent_dials_are_bounded_and_queued_in_order() {
    let mut links = Links::default();
    let mut in_flight = VecDeque::new();
    let dial = |links: &mut Links<NodeId>, in_flight: &mut VecDeque<NodeId>| {
        while let Some(peer) = links.next_dial() {
            links.dialling(peer, peer);
            in_flight.push_back(peer);
        }
        assert!(in_flight.len() <= DIALS_MAX);
    };
    for peer in 2..=100 {
        assert_eq!(links.wanted(NOW, NodeId(peer)), Wanted::Keep);
        dial(&mut links, &mut in_flight);
    }
    assert_eq!(in_flight.len(), DIALS_MAX);
    let mut dialled = Vec::new();
    while let Some(peer) = in_flight.pop_front() {
        dialled.push(peer.0);
        match peer.0 % 3 {
            0 => assert!(links.failed(NOW, peer, peer)),
            1 => assert!(links.answered(peer, peer, 70, address(HOME))),
            _ => links.refused(NOW, peer, peer),
        }
        dial(&mut links, &mut in_flight);
    }
    assert_eq!(dialled, (2..=100).collect::<Vec<u16>>());
}

/// A packet in flight on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Packet {
    /// The dialer's hello.
    Hello,
    /// The acceptor's hello.
    Answer,
    /// Closed as a duplicate.
    Refusal,
    /// The connection was closed or is unknown to the sender.
    End,
    /// A message, or a probe.
    Frame,
}

/// A simulated connection. `open` holds each node's view of it.
#[derive(Clone, Copy, Debug)]
struct Connection {
    open: [bool; 2],
    begun: Time,
    /// The dialing node, until the dial has ended.
    dialled_by: Option<usize>,
}

/// Nodes n1 and n2 and the network between them.
#[derive(Debug, Default)]
struct Pair {
    links: [Links<usize>; 2],
    /// The link state last reported to each replica.
    up: [bool; 2],
    connections: Vec<Connection>,
    /// The packets in flight to each node.
    network: [Vec<(Packet, usize)>; 2],
    now: Time,
}

/// A random action applied to the pair.
#[derive(Clone, Copy, Debug)]
enum Action {
    /// A node sends a message.
    Send(usize),
    /// One of the packets to a node arrives, in any order.
    Arrive(usize, prop::sample::Index),
    /// A packet to a node is lost.
    Lose(usize, prop::sample::Index),
    /// A node hears nothing on a connection for too long.
    TimeOut(usize, prop::sample::Index),
    /// Milliseconds pass.
    Pass(u64),
}

impl Pair {
    fn id(node: usize) -> NodeId {
        NodeId(node as u16 + 1)
    }

    fn send(&mut self, node: usize) {
        let peer = Pair::id(1 - node);
        match self.links[node].wanted(self.now, peer) {
            Wanted::Send(connection, _) => self.network[1 - node].push((Packet::Frame, connection)),
            Wanted::Keep if self.links[node].next_dial().is_some() => {
                let connection = self.connections.len();
                self.links[node].dialling(peer, connection);
                self.connections.push(Connection {
                    open: [node == 0, node == 1],
                    begun: self.now,
                    dialled_by: Some(node),
                });
                self.network[1 - node].push((Packet::Hello, connection));
            }
            Wanted::Keep | Wanted::Drop => {}
        }
    }

    fn report_link(&mut self, node: usize, up: bool) {
        assert_ne!(std::mem::replace(&mut self.up[node], up), up, "n{} hears twice that up is {up}", node + 1);
    }

    fn close(&mut self, node: usize, connection: usize, packet: Packet) {
        self.connections[connection].open[node] = false;
        self.network[1 - node].push((packet, connection));
    }

    /// A node learns that a connection is gone.
    fn ended(&mut self, node: usize, connection: usize, refused: bool) {
        let peer = Pair::id(1 - node);
        let tracked = &mut self.connections[connection];
        if !std::mem::replace(&mut tracked.open[node], false) {
            return;
        }
        if tracked.dialled_by != Some(node) {
            if self.links[node].lost(peer, connection) {
                self.report_link(node, false);
            }
            return;
        }
        tracked.dialled_by = None;
        if refused {
            self.links[node].refused(self.now, peer, connection);
        } else if self.links[node].failed(self.now, peer, connection) {
            assert!(!self.up[node], "a dial fails while a link is up");
        }
    }

    fn arrive(&mut self, node: usize, at: usize) {
        let (packet, connection) = self.network[node].remove(at);
        let own = Pair::id(node);
        let peer = Pair::id(1 - node);
        let open = self.connections[connection].open[node];

        match packet {
            Packet::Hello => {
                let from = address(peer.0);
                let incarnation = 1;
                let known_at = from;
                let offer =
                    Offer { dialler: peer, acceptor: own, connection, incarnation, from, known_at, silent: None };
                match self.links[node].offered(offer) {
                    Verdict::Link { former } => {
                        if let Some((former, _)) = former {
                            self.report_link(node, false);
                            self.close(node, former, Packet::End);
                        }
                        self.report_link(node, true);
                        self.connections[connection].open[node] = true;
                        self.network[1 - node].push((Packet::Answer, connection));
                    }
                    Verdict::Duplicate { probe } => {
                        self.network[1 - node].push((Packet::Refusal, connection));
                        self.network[1 - node].extend(probe.map(|(link, _)| (Packet::Frame, link)));
                    }
                    Verdict::Contested { .. } => panic!("each node has only one process"),
                }
            }
            Packet::Answer | Packet::Frame if !open => self.network[1 - node].push((Packet::End, connection)),
            Packet::Answer => {
                self.connections[connection].dialled_by = None;
                if self.links[node].answered(peer, connection, 1, address(peer.0)) {
                    self.report_link(node, true);
                } else {
                    self.close(node, connection, Packet::End);
                }
            }
            Packet::Frame => {}
            Packet::Refusal | Packet::End => self.ended(node, connection, packet == Packet::Refusal),
        }
    }

    fn apply(&mut self, action: Action) {
        match action {
            Action::Send(node) => self.send(node),
            Action::Arrive(node, at) if !self.network[node].is_empty() => {
                self.arrive(node, at.index(self.network[node].len()))
            }
            Action::Lose(node, at) if !self.network[node].is_empty() => {
                self.network[node].remove(at.index(self.network[node].len()));
            }
            Action::TimeOut(node, at) if !self.connections.is_empty() => {
                self.ended(node, at.index(self.connections.len()), false);
            }
            Action::Pass(milliseconds) => self.now = self.now.plus_ms(milliseconds),
            Action::Arrive(..) | Action::Lose(..) | Action::TimeOut(..) => {}
        }
    }

    /// Runs a reliable network with regular messages from both nodes until every timeout has
    /// passed.
    fn settle(&mut self) {
        for _ in 0..40 {
            self.now = self.now.plus_ms(600);
            for node in [0, 1] {
                self.send(node);
                for _ in 0..self.network[node].len() {
                    self.arrive(node, 0);
                }
            }
            for connection in 0..self.connections.len() {
                let Connection { open, begun, dialled_by } = self.connections[connection];
                for node in [0, 1] {
                    let silent = !open[1 - node]
                        && !self.network[node].iter().any(|(_, packet_connection)| *packet_connection == connection);
                    let late = dialled_by == Some(node) && begun.plus_ms(HELLO_TIMEOUT_MS) <= self.now;
                    if silent || late {
                        self.ended(node, connection, false);
                    }
                }
            }
        }
    }
}

fn any_action() -> impl Strategy<Value = Action> {
    let index = any::<prop::sample::Index>;
    prop_oneof![
        4 => (0..2_usize).prop_map(Action::Send),
        6 => (0..2_usize, index()).prop_map(|(node, at)| Action::Arrive(node, at)),
        1 => (0..2_usize, index()).prop_map(|(node, at)| Action::Lose(node, at)),
        1 => (0..2_usize, index()).prop_map(|(node, at)| Action::TimeOut(node, at)),
        2 => (1..700_u64).prop_map(Action::Pass),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn both_nodes_converge_on_one_connection_despite_network_faults(
        actions in prop::collection::vec(any_action(), 0..80),
    ) {
        let mut pair = Pair::default();
        actions.into_iter().for_each(|action| pair.apply(action));
        pair.settle();
        let open: Vec<usize> = (0..pair.connections.len()).filter(|&at| pair.connections[at].open != [false; 2]).collect();
        prop_assert_eq!(open.len(), 1, "{:?}", pair);
        prop_assert!(pair.links[0].is_link(NodeId(2), open[0]) && pair.links[1].is_link(NodeId(1), open[0]), "{:?}", pair);
        prop_assert_eq!(pair.up, [true; 2]);
    }
}

#[test]
fn a_lane_is_filled_to_its_bounds_and_no_further() {
    use super::limits::{LANE_BYTES_MAX, LANE_FRAMES_MAX, LANES, has_room};
    for ((lane, frames), bytes) in LANES.into_iter().zip(LANE_FRAMES_MAX).zip(LANE_BYTES_MAX) {
        assert!(has_room(lane, frames - 1, bytes - 5, 5));
        assert!(!has_room(lane, frames, 0, 5) && !has_room(lane, 0, bytes - 5, 6));
    }
}
