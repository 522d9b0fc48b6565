//! The links to all other members: carries out what the state machine of links ([`hearsay_core::links`]) says, with connections and the
//! queues of what waits for them. Owned by the driver, so every change of a link happens in one place, in order with the messages.
//!
//! Invariant: a queue belongs to one link; what writes an old one takes nothing of the next.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use hearsay_core::links::limits::{LANES, lane_index};
use hearsay_core::links::{self, Wanted};
use hearsay_core::{Lane, Link, NodeId, Time};

use super::LinkChange;
use super::lane_queue::LaneQueue;
use super::settings::code;
use crate::counters::Counters;

/// A connection, from its dial or its offer on; unique for the life of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LinkId(u64);

#[cfg(test)]
impl LinkId {
    pub(crate) fn for_test(number: u64) -> LinkId {
        LinkId(number)
    }
}

/// The three queues of a link.
pub(crate) type Queues = Arc<[LaneQueue; 3]>;

/// What became of a frame that was to go as a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Datagram {
    /// It is on its way.
    Sent,
    /// Too much waits already. What comes later says the same.
    Full,
    /// The other side takes no datagrams, or none so long, or the connection has ended.
    Unfit,
}

/// What a link is of: a connection.
pub(crate) trait Carrier {
    fn close(&self, code: quinn::VarInt, reason: &[u8]);
    fn send_datagram(&self, frame: &[u8]) -> Datagram;
}

impl Carrier for quinn::Connection {
    fn close(&self, code: quinn::VarInt, reason: &[u8]) {
        quinn::Connection::close(self, code, reason);
    }

    fn send_datagram(&self, frame: &[u8]) -> Datagram {
        // Not in force before the handshake, and not with a peer of a build that has none.
        if self.max_datagram_size().is_none_or(|most| frame.len() > most) {
            return Datagram::Unfit;
        }
        // QUIC would make room by throwing away the oldest, uncounted.
        if self.datagram_send_buffer_space() < frame.len() {
            return Datagram::Full;
        }
        match quinn::Connection::send_datagram(self, frame.to_vec().into()) {
            Ok(()) => Datagram::Sent,
            Err(_) => Datagram::Unfit,
        }
    }
}

/// A connection whose hello was accepted.
#[derive(Clone, Debug)]
pub(crate) struct Offer<C> {
    pub(crate) peer: NodeId,
    pub(crate) incarnation: u64,
    /// Where the other side is.
    pub(crate) from: SocketAddr,
    /// The link that was found silent after the offer had been contested.
    pub(crate) silent: Option<LinkId>,
    /// Our dial it came from; `None`: the peer dialled.
    pub(crate) dial: Option<LinkId>,
    pub(crate) connection: C,
}

/// What becomes of an offer.
#[derive(Debug)]
pub(crate) enum Verdict<C> {
    /// It is the link now.
    Link(LinkId, Queues),
    /// The pair has, or gets, another.
    Duplicate,
    /// Another process of the same identity is linked.
    Contested(Incumbent<C>),
}

/// The link of a process whose identity another one claims.
#[derive(Debug)]
pub(crate) struct Incumbent<C> {
    pub(crate) link: LinkId,
    pub(crate) from: SocketAddr,
    pub(crate) connection: C,
    pub(crate) queues: Queues,
}

/// To be carried out by the driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DialOrder {
    pub(crate) peer: NodeId,
    pub(crate) address: SocketAddr,
    pub(crate) dial: LinkId,
}

/// What belongs to a peer beside the state of its link.
#[derive(Debug)]
struct Peer<C> {
    address: SocketAddr,
    /// What waits for a link, or goes over it.
    queues: Option<Queues>,
    /// The link.
    connection: Option<C>,
}

/// The links to all other members.
#[derive(Debug)]
pub(crate) struct Links<C> {
    own: NodeId,
    peers: BTreeMap<NodeId, Peer<C>>,
    states: links::Links<LinkId>,
    /// Zero of the clock that the states know.
    start: Instant,
    last_id: u64,
    counters: Arc<Counters>,
}

fn new_queues() -> Queues {
    Arc::new(LANES.map(LaneQueue::new))
}

impl<C> Peer<C> {
    fn at(address: SocketAddr) -> Peer<C> {
        Peer { address, queues: None, connection: None }
    }

    fn queues(&mut self) -> &Queues {
        self.queues.get_or_insert_with(new_queues)
    }

    /// Throws away what is queued; how many frames it was.
    fn clear(&mut self) -> u64 {
        let queues = self.queues.take();
        queues.iter().flat_map(|queues| queues.iter()).map(|queue| queue.clear() as u64).sum()
    }

    /// The link is over; its connection.
    fn unlink(&mut self, counters: &Counters) -> Option<C> {
        counters.transport_links_down.one();
        counters.transport_dropped_lost.many(self.clear());
        self.connection.take()
    }
}

impl<C: Clone + Carrier> Links<C> {
    pub(crate) fn new(own: NodeId, members: &BTreeMap<NodeId, SocketAddr>, counters: Arc<Counters>) -> Links<C> {
        let others = members.iter().filter(|(id, _)| **id != own);
        let peers = others.map(|(id, address)| (*id, Peer::at(*address))).collect();
        Links { own, peers, states: links::Links::default(), start: Instant::now(), last_id: 0, counters }
    }

    /// Where a member is that the configuration does not name.
    pub(crate) fn learn(&mut self, id: NodeId, address: SocketAddr) {
        if id != self.own {
            self.peers.entry(id).or_insert_with(|| Peer::at(address)).address = address;
        }
    }

    fn time(&self, now: Instant) -> Time {
        let since_start = now.saturating_duration_since(self.start);
        Time(u64::try_from(since_start.as_nanos()).unwrap_or(u64::MAX))
    }

    fn new_id(&mut self) -> LinkId {
        self.last_id += 1;
        LinkId(self.last_id)
    }

    /// Queues a frame, or drops and counts it. A peer without link is dialled, as soon as it is its turn: see [`Links::next_dial`].
    pub(crate) fn send(&mut self, now: Instant, to: NodeId, lane: Lane, frame: &[u8]) -> Option<DialOrder> {
        let now = self.time(now);
        let Some(peer) = self.peers.get_mut(&to) else {
            // A member that others have told about, and not yet where it is.
            self.counters.transport_dropped_unlinked.one();
            return None;
        };
        let wanted = self.states.wanted(now, to);
        if wanted == Wanted::Drop {
            self.counters.transport_dropped_unlinked.one();
            return None;
        }
        if peer.queues()[lane_index(lane)].push(frame).is_err() {
            self.counters.transport_dropped_full.one();
        }
        if wanted == Wanted::Keep { self.next_dial() } else { None }
    }

    /// Whom to dial now; asked again after every dial that came to an end, until there is none.
    pub(crate) fn next_dial(&mut self) -> Option<DialOrder> {
        let peer = self.states.next_dial()?;
        let dial = self.new_id();
        self.states.dialling(peer, dial);
        self.counters.transport_dials.one();
        Some(DialOrder { peer, address: self.peers[&peer].address, dial })
    }

    /// Sends a frame that may be lost: as a datagram where there is a link that takes it, else as [`Links::send`] does.
    pub(crate) fn send_lossy(&mut self, now: Instant, to: NodeId, lane: Lane, frame: &[u8]) -> Option<DialOrder> {
        if let Some(Peer { connection: Some(connection), .. }) = self.peers.get(&to) {
            match connection.send_datagram(frame) {
                Datagram::Sent => {
                    self.counters.transport_datagrams_sent.one();
                    return None;
                }
                Datagram::Full => {
                    self.counters.transport_datagrams_dropped.one();
                    return None;
                }
                Datagram::Unfit => self.counters.transport_datagrams_on_stream.one(),
            }
        }
        self.send(now, to, lane, frame)
    }

    /// Decides over a connection. The caller closes it when it is a duplicate.
    pub(crate) fn offer(&mut self, offer: Offer<C>) -> (Verdict<C>, Vec<LinkChange>) {
        let Offer { peer: id, incarnation, from, silent, dial, connection } = offer;
        let link = dial.unwrap_or_else(|| self.new_id());
        // Who joins is reached where it comes from.
        let peer = self.peers.entry(id).or_insert_with(|| Peer::at(from));
        let verdict = if dial.is_some() {
            match self.states.answered(id, link, incarnation, from) {
                true => links::Verdict::Link { former: None },
                false => links::Verdict::Duplicate { probe: None },
            }
        } else {
            let (dialler, acceptor, known_at) = (id, self.own, peer.address);
            self.states.offered(links::Offer {
                dialler,
                acceptor,
                connection: link,
                incarnation,
                from,
                known_at,
                silent,
            })
        };
        let mut changes = Vec::new();
        match verdict {
            links::Verdict::Contested { connection: link, from } => {
                let queues = Arc::clone(peer.queues());
                let connection = peer.connection.clone().expect("what is linked has a connection");
                return (Verdict::Contested(Incumbent { link, from, connection, queues }), changes);
            }
            links::Verdict::Duplicate { probe } => {
                if probe.is_some() {
                    // A full queue probes as well.
                    let _ = peer.queues()[lane_index(Lane::Control)].push(&[]);
                }
                self.counters.transport_duplicates.one();
                return (Verdict::Duplicate, changes);
            }
            links::Verdict::Link { former } => {
                if former.is_some() {
                    let former = peer.unlink(&self.counters).expect("what was linked has a connection");
                    former.close(code::REPLACED, b"replaced by a newer connection between these nodes");
                    changes.push((id, Link::Down));
                }
            }
        }
        peer.connection = Some(connection);
        self.counters.transport_links_up.one();
        changes.push((id, Link::Up));
        (Verdict::Link(link, Arc::clone(peer.queues())), changes)
    }

    /// A dial came to nothing; `duplicate`: the peer prefers a connection of its own.
    pub(crate) fn dial_failed(
        &mut self,
        now: Instant,
        id: NodeId,
        dial: LinkId,
        duplicate: bool,
    ) -> Option<LinkChange> {
        let now = self.time(now);
        if duplicate {
            self.states.refused(now, id, dial);
            return None;
        }
        if !self.states.failed(now, id, dial) {
            return None;
        }
        self.counters.transport_dials_failed.one();
        self.counters.transport_dropped_unlinked.many(self.peers.get_mut(&id).map_or(0, Peer::clear));
        Some((id, Link::Down))
    }

    /// A connection that was a link has ended.
    pub(crate) fn lost(&mut self, id: NodeId, link: LinkId) -> Option<LinkChange> {
        if !self.states.lost(id, link) {
            return None;
        }
        self.peers.get_mut(&id)?.unlink(&self.counters);
        Some((id, Link::Down))
    }

    /// Closes a link that is no longer needed, if there is one; the replica knows. A later send dials again.
    pub(crate) fn hang_up(&mut self, id: NodeId) {
        if self.states.unneeded(id).is_some()
            && let Some(connection) = self.peers.get_mut(&id).and_then(|peer| peer.unlink(&self.counters))
        {
            connection.close(code::UNUSED, b"idle for too long");
        }
    }

    /// Whether messages of this link still count.
    pub(crate) fn is_current(&self, id: NodeId, link: LinkId) -> bool {
        self.states.is_link(id, link)
    }
}

#[cfg(test)]
#[path = "links_tests.rs"]
mod tests;
