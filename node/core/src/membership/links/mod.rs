//! The connection state machine, which decides when to dial a peer and which connection is the link
//! between two nodes.
//!
//! The state machine has no I/O and no clock. A *driver* reports events (a message to send, an
//! answered dial, a lost connection) and executes the results. The driver owns the connections and
//! the messages that wait for them. The real node and the simulator share this module and its
//! [`limits`].
//!
//! The *replica* is the rest of the node, which the driver notifies when a link goes up or down. A
//! *hello* is the first message on a connection. It names the sender and its *incarnation*, which
//! identifies the process. An *offer* is a connection that a peer has dialed. The arrows below are
//! labeled with methods of `Links`.
//!
//! ```text
//! Idle     -- wanted --> Waiting -- next_dial --> Dialling -- answered --> Up
//! Dialling -- failed --> Idle, and not dialled for a while
//! Dialling -- refused --> Expecting -- wanted, when nothing came in time --> Waiting
//! Up       -- lost, unneeded --> Idle
//! any      -- offered, and not refused --> Up
//! ```
//!
//! Invariants:
//! - Each pair has one link. If both nodes dial at once, the connection dialed by the smaller ID
//!   wins. The smaller ID refuses the other connection while its own dial is in flight, and the
//!   larger ID abandons its own.
//! - Each identity has one process. A new incarnation from the old address or the peer's known
//!   address is a restart and replaces the link immediately. From any other address, the connection
//!   is *contested*: the driver probes the old process and repeats the offer if it does not
//!   respond. [`duplicate_node`] describes how the second process finds out.
//! - A peer waits to be dialed only while the maximum number of dials is in flight. Its messages
//!   wait with it, so a message to all members reaches them even if few are linked.
//! - The replica receives `Down` once per link that was up and once per failed dial. It never
//!   receives `Up` twice without a `Down` in between.
//! - Only peers with a link, a pending link or a failed dial use memory.
//!
//! QUIC handles idle timeouts and keep-alives, using the times in [`limits`].

pub(crate) mod addresses;
pub mod duplicate_node;
pub mod limits;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, VecDeque};
use core::net::SocketAddr;

use self::limits::{BACK_OFF_MAX_MS, BACK_OFF_MIN_MS, DIALS_MAX, EXPECTATION_MS};
use crate::common::types::{NodeId, Time};

/// One of the two sides of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// The side that opened the connection.
    Dialler = 0,
    /// The side that accepted the connection.
    Acceptor = 1,
}

impl Side {
    /// Returns the opposite side.
    pub fn other(self) -> Side {
        match self {
            Side::Dialler => Side::Acceptor,
            Side::Acceptor => Side::Dialler,
        }
    }
}

/// The state of the link to a peer. `C` is a connection ID, which the driver never reuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State<C> {
    /// There is no link, and none is needed.
    Idle {
        /// The earliest time for the next dial after a failure.
        not_before: Time,
    },
    /// The peer is queued to be dialed.
    Waiting,
    /// This node's dial is in flight.
    Dialling {
        /// The connection being dialed.
        connection: C,
    },
    /// The peer refused this node's dial because its own dial is in flight.
    Expecting {
        /// The time after which the peer may be dialed again.
        until: Time,
    },
    /// There is a link.
    Up {
        /// The connection that is the link.
        connection: C,
        /// This node's side of the connection.
        side: Side,
        /// The incarnation of the peer's process.
        incarnation: u64,
        /// The peer's address.
        from: SocketAddr,
    },
}

/// The link state of one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer<C> {
    /// The number of failed dials since the peer was last linked.
    pub failures: u32,
    /// The state of the link.
    pub state: State<C>,
}

impl<C> Default for Peer<C> {
    fn default() -> Peer<C> {
        Peer { failures: 0, state: State::Idle { not_before: Time(0) } }
    }
}

/// The action that the driver must take for an outgoing message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted<C> {
    /// Send it over the link, from this side.
    Send(C, Side),
    /// Queue the message until the peer is linked or a dial fails, and call [`Links::next_dial`].
    Keep,
    /// Drop the message, because a dial to the peer failed recently.
    Drop,
}

/// A connection that a peer has dialled, and whose hello was accepted.
#[derive(Clone, Copy, Debug)]
pub struct Offer<C> {
    /// The peer.
    pub dialler: NodeId,
    /// This node.
    pub acceptor: NodeId,
    /// The connection.
    pub connection: C,
    /// The incarnation of the peer's process.
    pub incarnation: u64,
    /// The address from which the peer connected.
    pub from: SocketAddr,
    /// The address at which other nodes dial the peer.
    pub known_at: SocketAddr,
    /// The existing link, if it contested this offer and then failed to respond.
    pub silent: Option<C>,
}

/// The decision on an [`Offer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<C> {
    /// The offered connection becomes the link.
    Link {
        /// The previous link and this node's side of it. The driver closes it and reports `Down` to
        /// the replica before `Up`.
        former: Option<(C, Side)>,
    },
    /// The pair has or will have another link. The driver refuses the offer as a duplicate.
    Duplicate {
        /// The existing link and this node's side of it, on which the driver must send a probe.
        /// A duplicate means either that both nodes dialed at once or that the peer has lost this
        /// link. In the second case, the peer answers the probe with a reset, which ends the link,
        /// and its next dial succeeds.
        probe: Option<(C, Side)>,
    },
    /// Another process of the same identity is linked.
    Contested {
        /// The link to that process.
        connection: C,
        /// The address of that process.
        from: SocketAddr,
    },
}

/// The links of one node.
#[derive(Clone, Debug)]
pub struct Links<C> {
    peers: BTreeMap<NodeId, Peer<C>>,
    /// The number of dials in flight, including dials to peers that have since been linked.
    dials: usize,
    /// The peers in the state `Waiting`, in dialing order.
    waiting: VecDeque<NodeId>,
}

impl<C> Default for Links<C> {
    fn default() -> Links<C> {
        Links { peers: BTreeMap::new(), dials: 0, waiting: VecDeque::new() }
    }
}

impl<C: Copy + Eq> Links<C> {
    /// Returns the state of `peer` if it has a link, a pending link or a failed dial.
    pub fn get(&self, peer: &NodeId) -> Option<&Peer<C>> {
        self.peers.get(peer)
    }

    /// Returns the states of all tracked peers, ordered by ID.
    pub fn values(&self) -> impl Iterator<Item = &Peer<C>> {
        self.peers.values()
    }

    /// Returns the number of tracked peers.
    pub fn len(&self) -> usize {
        self.peers.len()
    }

    /// Returns whether no peer is tracked.
    pub fn is_empty(&self) -> bool {
        self.peers.is_empty()
    }

    /// Whether this connection is the link to the peer.
    pub fn is_link(&self, peer: NodeId, link: C) -> bool {
        matches!(self.peers.get(&peer), Some(Peer { state: State::Up { connection, .. }, .. }) if *connection == link)
    }

    /// Returns the action for a message to `peer`, and queues a dial if necessary.
    pub fn wanted(&mut self, now: Time, peer: NodeId) -> Wanted<C> {
        let entry = self.peers.entry(peer).or_default();
        match entry.state {
            State::Up { connection, side, .. } => return Wanted::Send(connection, side),
            State::Idle { not_before } if now < not_before => return Wanted::Drop,
            State::Expecting { until } if now < until => {}
            State::Waiting | State::Dialling { .. } => {}
            State::Idle { .. } | State::Expecting { .. } => {
                entry.state = State::Waiting;
                self.waiting.push_back(peer);
            }
        }
        Wanted::Keep
    }

    /// Returns the peer to dial next. The driver starts the dial and calls [`Links::dialling`].
    /// After every [`Wanted::Keep`] and every finished dial, the driver must repeat this until it
    /// returns `None`.
    pub fn next_dial(&self) -> Option<NodeId> {
        if self.dials < DIALS_MAX { self.waiting.front().copied() } else { None }
    }

    /// Records that the next dial has started. The driver must end it with exactly one call to
    /// [`Links::answered`], [`Links::refused`] or [`Links::failed`].
    pub fn dialling(&mut self, peer: NodeId, connection: C) {
        assert_eq!(self.next_dial(), Some(peer), "a peer is dialed only when it is due");
        self.waiting.pop_front();
        self.dials += 1;
        self.peers.get_mut(&peer).expect("a waiting peer is known").state = State::Dialling { connection };
    }

    /// Ends a dial. Returns the peer's state if the peer was still waiting for this dial.
    fn end_dial(&mut self, peer: NodeId, connection: C) -> Option<&mut Peer<C>> {
        self.dials = self.dials.checked_sub(1).expect("a dial ends once");
        self.peers.get_mut(&peer).filter(|entry| entry.state == State::Dialling { connection })
    }

    /// Records that the peer answered this node's hello. Returns whether the connection becomes the
    /// link. Otherwise, the driver closes it as a duplicate.
    pub fn answered(&mut self, peer: NodeId, connection: C, incarnation: u64, from: SocketAddr) -> bool {
        let Some(entry) = self.end_dial(peer, connection) else { return false };
        *entry = Peer { failures: 0, state: State::Up { connection, side: Side::Dialler, incarnation, from } };
        true
    }

    /// Records that the peer refused the dial in favor of its own connection. Queued messages keep
    /// waiting.
    pub fn refused(&mut self, now: Time, peer: NodeId, connection: C) {
        if let Some(entry) = self.end_dial(peer, connection) {
            entry.state = State::Expecting { until: now.plus_ms(EXPECTATION_MS) };
        }
    }

    /// Records a failed dial. Returns whether the peer was waiting for it. If so, the driver drops
    /// the queued messages and reports `Down` to the replica.
    pub fn failed(&mut self, now: Time, peer: NodeId, connection: C) -> bool {
        let Some(entry) = self.end_dial(peer, connection) else { return false };
        let back_off_ms = BACK_OFF_MIN_MS.saturating_mul(1 << entry.failures.min(16)).min(BACK_OFF_MAX_MS);
        entry.failures = entry.failures.saturating_add(1);
        entry.state = State::Idle { not_before: now.plus_ms(back_off_ms) };
        true
    }

    /// Decides whether a connection dialed by a peer becomes the link.
    pub fn offered(&mut self, offer: Offer<C>) -> Verdict<C> {
        let Offer { dialler, acceptor, connection, incarnation, from, .. } = offer;
        let entry = self.peers.entry(dialler).or_default();
        let mut former = None;
        match entry.state {
            State::Idle { .. } | State::Expecting { .. } => {}
            State::Waiting => self.waiting.retain(|waiting| *waiting != dialler),
            // Both nodes are dialing, and the connection dialed by the smaller ID wins.
            State::Dialling { .. } if acceptor < dialler => return Verdict::Duplicate { probe: None },
            State::Dialling { .. } => {}
            State::Up { connection: link, side, incarnation: linked_incarnation, from: linked_from } => {
                if linked_incarnation == incarnation && side == Side::Dialler && acceptor < dialler {
                    return Verdict::Duplicate { probe: Some((link, side)) };
                }
                // A different process from an unknown address may be a duplicate, not a restart.
                if linked_incarnation != incarnation
                    && ![linked_from, offer.known_at].contains(&from)
                    && offer.silent != Some(link)
                {
                    return Verdict::Contested { connection: link, from: linked_from };
                }
                former = Some((link, side));
            }
        }

        *entry = Peer { failures: 0, state: State::Up { connection, side: Side::Acceptor, incarnation, from } };
        Verdict::Link { former }
    }

    /// Records that a connection has ended. Returns whether it was the link. If so, unsent messages
    /// are lost, and the driver reports `Down` to the replica.
    pub fn lost(&mut self, peer: NodeId, connection: C) -> bool {
        let was_link = self.is_link(peer, connection);
        if was_link {
            self.peers.remove(&peer);
        }
        was_link
    }

    /// Removes a link that the replica no longer needs. Returns the connection to close and this
    /// node's side of it. The replica is not notified.
    pub fn unneeded(&mut self, peer: NodeId) -> Option<(C, Side)> {
        let State::Up { connection, side, .. } = self.peers.get(&peer)?.state else { return None };
        self.peers.remove(&peer);
        Some((connection, side))
    }
}
