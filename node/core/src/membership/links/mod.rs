//! The link between two nodes: which connection it is, when to dial, and whom.
//!
//! One state machine, without I/O and without a clock. A driver tells it what happened (a message is wanted somewhere, a dial was
//! answered, a connection was lost) and carries out what it says; connections, and messages that wait for one, are the driver's. The
//! real node and the simulator have the same rules because they have this module, with its numbers in [`limits`].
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
//! - One link per pair. When both dial at once, the connection dialled by the smaller id stays: the smaller id refuses the
//!   other's while its own dial is under way; the larger takes the other's in place of its own.
//! - One process per identity. A new incarnation from the address of the old one is a restart (two processes can't have one
//!   address) and replaces it at once, so does one from where everybody looks for it. From anywhere else it is *contested*: the
//!   driver finds out whether the old one still answers, and offers again if it does not. What the other process is then told, and when
//!   it believes it, is in [`duplicate_node`].
//! - Somebody waits to be dialled only while as many dials are under way as may be. What is sent meanwhile waits with it: who says
//!   something to all members at once, few of which it is linked to, says it to all.
//! - The replica hears `Down` once per link that was up, and once per failed dial; never `Up` twice without `Down` between.
//! - Only peers with a link, a wish for one, or a dial that failed are remembered: who has none of these costs nothing.
//!
//! Left out: silence. That a connection is dead, or needs a sign of life, is QUIC's to find, by the times in [`limits`].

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
    /// Made the connection.
    Dialler = 0,
    /// Was asked for it.
    Acceptor = 1,
}

impl Side {
    /// The one across.
    pub fn other(self) -> Side {
        match self {
            Side::Dialler => Side::Acceptor,
            Side::Acceptor => Side::Dialler,
        }
    }
}

/// What a node knows of its link to a peer. `C` names a connection; the driver uses no name twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State<C> {
    /// No link, and nobody wants one.
    Idle {
        /// The last dial failed: no other one until then.
        not_before: Time,
    },
    /// Is dialled when it is its turn.
    Waiting,
    /// Our dial is under way.
    Dialling {
        /// What it will be.
        connection: C,
    },
    /// The peer refused our dial because its own is under way.
    Expecting {
        /// It is dialled again if nothing came by then.
        until: Time,
    },
    /// There is a link.
    Up {
        /// It.
        connection: C,
        /// This node's.
        side: Side,
        /// The peer's start.
        incarnation: u64,
        /// Where the peer is.
        from: SocketAddr,
    },
}

/// A peer, as far as its link goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer<C> {
    /// Dials that failed since it was linked last.
    pub failures: u32,
    /// Its link.
    pub state: State<C>,
}

impl<C> Default for Peer<C> {
    fn default() -> Peer<C> {
        Peer { failures: 0, state: State::Idle { not_before: Time(0) } }
    }
}

/// What to do with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted<C> {
    /// Send it over the link, from this side.
    Send(C, Side),
    /// Keep it until the peer is linked, or a dial has failed. See to [`Links::next_dial`].
    Keep,
    /// Drop it: the peer could not be reached just now.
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
    /// The peer's start.
    pub incarnation: u64,
    /// Where the peer is.
    pub from: SocketAddr,
    /// Where everybody looks for it.
    pub known_at: SocketAddr,
    /// The link that did not answer, after this offer was contested because of it.
    pub silent: Option<C>,
}

/// What becomes of an [`Offer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<C> {
    /// It is the link now.
    Link {
        /// What was the link before, with this node's side: to be closed, and the replica hears `Down` before `Up`.
        former: Option<(C, Side)>,
    },
    /// The pair has, or gets, another: to be refused as a duplicate.
    Duplicate {
        /// The link, with this node's side, on which something has to be sent. Either both dialled at once, or the peer has lost it
        /// without our noticing: then it resets what comes, and its next attempt finds no link here.
        probe: Option<(C, Side)>,
    },
    /// Another process of the same identity is linked.
    Contested {
        /// Its link.
        connection: C,
        /// Where it is.
        from: SocketAddr,
    },
}

/// The links of one node.
#[derive(Clone, Debug)]
pub struct Links<C> {
    peers: BTreeMap<NodeId, Peer<C>>,
    /// Dials under way, those included whose peer got a link meanwhile.
    dials: usize,
    /// Those in the state `Waiting`, in their order.
    waiting: VecDeque<NodeId>,
}

impl<C> Default for Links<C> {
    fn default() -> Links<C> {
        Links { peers: BTreeMap::new(), dials: 0, waiting: VecDeque::new() }
    }
}

impl<C: Copy + Eq> Links<C> {
    /// A peer with a link, a wish for one, or a dial that failed.
    pub fn get(&self, peer: &NodeId) -> Option<&Peer<C>> {
        self.peers.get(peer)
    }

    /// All that [`Links::get`] finds, in the order of their ids.
    pub fn values(&self) -> impl Iterator<Item = &Peer<C>> {
        self.peers.values()
    }

    /// How many [`Links::get`] finds.
    pub fn len(&self) -> usize {
        self.peers.len()
    }

    /// Whether there is no peer to speak of.
    pub fn is_empty(&self) -> bool {
        self.peers.is_empty()
    }

    /// Whether this connection is the link to the peer.
    pub fn is_link(&self, peer: NodeId, link: C) -> bool {
        matches!(self.peers.get(&peer), Some(Peer { state: State::Up { connection, .. }, .. }) if *connection == link)
    }

    /// There is a message for a peer.
    pub fn wanted(&mut self, now: Time, peer: NodeId) -> Wanted<C> {
        let known = self.peers.entry(peer).or_default();
        match known.state {
            State::Up { connection, side, .. } => return Wanted::Send(connection, side),
            State::Idle { not_before } if now < not_before => return Wanted::Drop,
            State::Expecting { until } if now < until => {}
            State::Waiting | State::Dialling { .. } => {}
            State::Idle { .. } | State::Expecting { .. } => {
                known.state = State::Waiting;
                self.waiting.push_back(peer);
            }
        }
        Wanted::Keep
    }

    /// Whom to dial now: the driver begins, and says so with [`Links::dialling`]. To be asked after every [`Wanted::Keep`] and every end
    /// of a dial, until there is nobody.
    pub fn next_dial(&self) -> Option<NodeId> {
        self.waiting.front().copied().filter(|_| self.dials < DIALS_MAX)
    }

    /// The dial that was due is under way. It ends exactly once: [`Links::answered`], [`Links::refused`] or [`Links::failed`].
    pub fn dialling(&mut self, peer: NodeId, connection: C) {
        assert_eq!(self.next_dial(), Some(peer), "only who is due is dialled");
        self.waiting.pop_front();
        self.dials += 1;
        self.peers.get_mut(&peer).expect("who waits is known").state = State::Dialling { connection };
    }

    /// A dial has come to its end; the peer, if it still waits for this one.
    fn end_dial(&mut self, peer: NodeId, connection: C) -> Option<&mut Peer<C>> {
        self.dials = self.dials.checked_sub(1).expect("a dial ends once");
        self.peers.get_mut(&peer).filter(|known| known.state == State::Dialling { connection })
    }

    /// The peer has answered our hello. Whether this is the link now: otherwise the pair has another, and it is to be closed as a
    /// duplicate.
    pub fn answered(&mut self, peer: NodeId, connection: C, incarnation: u64, from: SocketAddr) -> bool {
        let Some(known) = self.end_dial(peer, connection) else { return false };
        *known = Peer { failures: 0, state: State::Up { connection, side: Side::Dialler, incarnation, from } };
        true
    }

    /// The peer has refused our dial as a duplicate: it prefers a connection of its own. What waits for the link goes on waiting.
    pub fn refused(&mut self, now: Time, peer: NodeId, connection: C) {
        if let Some(known) = self.end_dial(peer, connection) {
            known.state = State::Expecting { until: now.plus_ms(EXPECTATION_MS) };
        }
    }

    /// A dial came to nothing. Whether somebody is concerned: then what waits for the link is dropped, and the replica hears `Down`.
    pub fn failed(&mut self, now: Time, peer: NodeId, connection: C) -> bool {
        let Some(known) = self.end_dial(peer, connection) else { return false };
        let back_off_ms = BACK_OFF_MIN_MS.saturating_mul(1 << known.failures.min(16)).min(BACK_OFF_MAX_MS);
        known.failures = known.failures.saturating_add(1);
        known.state = State::Idle { not_before: now.plus_ms(back_off_ms) };
        true
    }

    /// A peer has dialled.
    pub fn offered(&mut self, offer: Offer<C>) -> Verdict<C> {
        let Offer { dialler, acceptor, connection, incarnation, from, .. } = offer;
        let known = self.peers.entry(dialler).or_default();
        let mut former = None;
        match known.state {
            State::Idle { .. } | State::Expecting { .. } => {}
            State::Waiting => self.waiting.retain(|waiting| *waiting != dialler),
            State::Dialling { .. } if acceptor < dialler => return Verdict::Duplicate { probe: None },
            State::Dialling { .. } => {}
            State::Up { connection: link, side, incarnation: linked, from: there } => {
                if linked == incarnation && side == Side::Dialler && acceptor < dialler {
                    return Verdict::Duplicate { probe: Some((link, side)) };
                }
                if linked != incarnation && ![there, offer.known_at].contains(&from) && offer.silent != Some(link) {
                    return Verdict::Contested { connection: link, from: there };
                }
                former = Some((link, side));
            }
        }
        *known = Peer { failures: 0, state: State::Up { connection, side: Side::Acceptor, incarnation, from } };
        Verdict::Link { former }
    }

    /// A connection has ended. Whether it was the link: then what was not sent is lost, and the replica hears `Down`.
    pub fn lost(&mut self, peer: NodeId, connection: C) -> bool {
        let was_link = self.is_link(peer, connection);
        if was_link {
            self.peers.remove(&peer);
        }
        was_link
    }

    /// The replica no longer needs its link to a peer, and hears nothing of its end. What is to be closed, with this node's side.
    pub fn unneeded(&mut self, peer: NodeId) -> Option<(C, Side)> {
        let State::Up { connection, side, .. } = self.peers.get(&peer)?.state else { return None };
        self.peers.remove(&peer);
        Some((connection, side))
    }
}
