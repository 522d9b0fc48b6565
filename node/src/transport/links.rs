//! The table of links to other members, with their connections and send queues.
//!
//! A *link* is the one connection that two nodes use between them. A *dial* is an attempt to open a
//! connection. After the nodes have exchanged their opening *hello* messages, the connection is
//! *offered* as the link. An offer is *contested* if another process with the same node ID is
//! already linked. The *driver* is the node's event loop.
//!
//! The table executes the decisions of the link state machine in [`hearsay_core::links`]. The
//! driver owns the table, so all link changes happen in one place and in order with the messages.
//!
//! Invariant: each queue belongs to one link, so the writer of an old link never takes frames that
//! are meant for its successor.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use hearsay_core::links::limits::{LANES, lane_index};
use hearsay_core::links::{self, Wanted};
use hearsay_core::{Lane, Link, NodeId, PeerAddresses, Planted, Time};

use super::LinkChange;
use super::lane_queue::LaneQueue;
use super::settings::code;
use crate::config::Address;
use crate::counters::Counters;

/// Identifies a connection from its dial or offer onward. An ID is never reused within a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LinkId(u64);

#[cfg(test)]
impl LinkId {
    pub(crate) fn for_test(number: u64) -> LinkId {
        LinkId(number)
    }
}

/// The send queues of a link, one for each lane (traffic class).
pub(crate) type Queues = Arc<[LaneQueue; 3]>;

/// The result of trying to send a frame as a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Datagram {
    /// The datagram was queued for transmission.
    Sent,
    /// The send buffer is full. Dropping the frame is safe because a later one supersedes it.
    Full,
    /// The peer accepts no datagrams of this size, or the connection is closed.
    Unfit,
}

/// The operations that the table needs from a connection. Tests substitute a fake.
pub(crate) trait LinkConnection {
    fn close(&self, code: quinn::VarInt, reason: &[u8]);
    fn send_datagram(&self, frame: &[u8]) -> Datagram;
}

impl LinkConnection for quinn::Connection {
    fn close(&self, code: quinn::VarInt, reason: &[u8]) {
        quinn::Connection::close(self, code, reason);
    }

    fn send_datagram(&self, frame: &[u8]) -> Datagram {
        // There is no maximum before the handshake, or if the peer's build lacks datagrams.
        if self.max_datagram_size().is_none_or(|max_size| frame.len() > max_size) {
            return Datagram::Unfit;
        }
        // Otherwise quinn would drop the oldest datagram without it being counted.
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
    /// The random number that identifies the peer's process.
    pub(crate) incarnation: u64,
    /// The peer's address.
    pub(crate) from: SocketAddr,
    /// The existing link that failed its probe after this offer was contested.
    pub(crate) silent: Option<LinkId>,
    /// The dial that created the connection, or `None` if the peer dialed.
    pub(crate) dial: Option<LinkId>,
    pub(crate) connection: C,
}

/// The decision about an offer.
#[derive(Debug)]
pub(crate) enum Verdict<C> {
    /// The connection becomes the link.
    Link(LinkId, Queues),
    /// The two nodes use another connection instead.
    Duplicate,
    /// Another process with the same identity is linked.
    Contested(Incumbent<C>),
}

/// The existing link of a process whose identity another process claims.
#[derive(Debug)]
pub(crate) struct Incumbent<C> {
    pub(crate) link: LinkId,
    pub(crate) from: SocketAddr,
    pub(crate) connection: C,
    pub(crate) queues: Queues,
}

/// A dial that the driver must start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DialOrder {
    pub(crate) peer: NodeId,
    pub(crate) address: Address,
    pub(crate) dial: LinkId,
}

/// The address, queues and connection of a peer. `Links::states` holds the state of its link.
#[derive(Debug)]
struct Peer<C> {
    addresses: PeerAddresses<Address>,
    /// The frames for the current link, or for the link that is being established.
    queues: Option<Queues>,
    /// The connection of the current link.
    connection: Option<C>,
}

/// The links to all other members.
#[derive(Debug)]
pub(crate) struct Links<C> {
    own_id: NodeId,
    peers: BTreeMap<NodeId, Peer<C>>,
    /// The link state machine.
    states: links::Links<LinkId>,
    /// The instant that is time zero for `states`.
    start: Instant,
    /// The most recently assigned `LinkId`.
    last_id: u64,
    counters: Arc<Counters>,
}

fn new_queues() -> Queues {
    Arc::new(LANES.map(LaneQueue::new))
}

impl<C> Peer<C> {
    fn new(configured: Option<Address>) -> Peer<C> {
        Peer { addresses: PeerAddresses::new(configured), queues: None, connection: None }
    }

    /// Returns the send queues, and creates them if necessary.
    fn queues(&mut self) -> &Queues {
        self.queues.get_or_insert_with(new_queues)
    }

    /// Discards the queued frames and returns their number.
    fn clear(&mut self) -> u64 {
        let queues = self.queues.take();
        queues.iter().flat_map(|queues| queues.iter()).map(|queue| queue.clear() as u64).sum()
    }

    /// Takes the link down, counts its lost frames and returns its connection.
    fn unlink(&mut self, counters: &Counters) -> Option<C> {
        counters.transport_links_down.one();
        counters.transport_dropped_lost.many(self.clear());
        self.connection.take()
    }
}

impl<C: Clone + LinkConnection> Links<C> {
    pub(crate) fn new(own_id: NodeId, members: &BTreeMap<NodeId, Address>, counters: Arc<Counters>) -> Links<C> {
        let others = members.iter().filter(|(id, _)| **id != own_id);
        let peers = others.map(|(id, address)| (*id, Peer::new(Some(address.clone())))).collect();
        Links { own_id, peers, states: links::Links::default(), start: Instant::now(), last_id: 0, counters }
    }

    /// Records the address of a member that the configuration does not list.
    pub(crate) fn learn(&mut self, id: NodeId, address: Address) {
        if id != self.own_id {
            self.peers.entry(id).or_insert_with(|| Peer::new(None)).addresses.on_announced(address);
        }
    }

    /// Converts an instant to the time scale of the link state machine.
    fn to_link_time(&self, now: Instant) -> Time {
        let since_start = now.saturating_duration_since(self.start);
        Time(u64::try_from(since_start.as_nanos()).unwrap_or(u64::MAX))
    }

    fn new_id(&mut self) -> LinkId {
        self.last_id += 1;
        LinkId(self.last_id)
    }

    /// Queues a frame, or drops and counts it. If the peer has no link, a dial is returned here or
    /// later by [`Links::next_dial`].
    pub(crate) fn send(&mut self, now: Instant, to: NodeId, lane: Lane, frame: &[u8]) -> Option<DialOrder> {
        let now = self.to_link_time(now);
        let Some(peer) = self.peers.get_mut(&to) else {
            // This member is known from gossip, but its address is not yet known.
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

    /// Returns the next dial to start. Call this repeatedly whenever a dial has finished.
    pub(crate) fn next_dial(&mut self) -> Option<DialOrder> {
        let peer = self.states.next_dial()?;
        let dial = self.new_id();
        self.states.dialling(peer, dial);
        self.counters.transport_dials.one();
        let address = self
            .peers
            .get_mut(&peer)
            .and_then(|peer| peer.addresses.for_dial())
            .expect("every peer has an address")
            .clone();
        Some(DialOrder { peer, address, dial })
    }

    /// Sends a frame that may be lost as a datagram if possible, and otherwise with
    /// [`Links::send`].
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

    /// Decides whether a connection becomes the link. Also returns the changes of link state that
    /// the caller must report. The caller must close a duplicate.
    pub(crate) fn offer(&mut self, offer: Offer<C>) -> (Verdict<C>, Vec<LinkChange>) {
        let Offer { peer: id, incarnation, from, silent, dial, connection, .. } = offer;
        let link = dial.unwrap_or_else(|| self.new_id());
        // A joining node has no configured address, so use the address that it connects from.
        let peer = self.peers.entry(id).or_insert_with(|| Peer::new(Some(Address::Ip(from))));

        let verdict = if dial.is_some() {
            match self.states.answered(id, link, incarnation, from) {
                true => links::Verdict::Link { former: None },
                false => links::Verdict::Duplicate { probe: None },
            }
        } else {
            // A name proves nothing about an address, so a second process of such a peer is always contested.
            let known_at = peer.addresses.assigned().and_then(Address::ip).unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into());
            self.states.offered(links::Offer {
                dialler: id,
                acceptor: self.own_id,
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
                let connection = peer.connection.clone().expect("a linked peer has a connection");
                return (Verdict::Contested(Incumbent { link, from, connection, queues }), changes);
            }
            links::Verdict::Duplicate { probe } => {
                if probe.is_some() {
                    // If the queue is full, its frames serve as the probe.
                    let _ = peer.queues()[lane_index(Lane::Control)].push(&[]);
                }
                peer.addresses.on_connected(Address::Ip(from));
                self.counters.transport_duplicates.one();
                return (Verdict::Duplicate, changes);
            }
            links::Verdict::Link { former } => {
                if former.is_some() {
                    let former = peer.unlink(&self.counters).expect("a previously linked peer has a connection");
                    former.close(code::REPLACED, b"replaced by a newer connection between these nodes");
                    changes.push((id, Link::Down));
                }
            }
        }

        peer.addresses.on_connected(Address::Ip(from));
        peer.connection = Some(connection);
        self.counters.transport_links_up.one();
        changes.push((id, Link::Up));
        (Verdict::Link(link, Arc::clone(peer.queues())), changes)
    }

    /// Handles a failed dial. `duplicate` means that the peer prefers its own connection.
    pub(crate) fn dial_failed(
        &mut self,
        now: Instant,
        id: NodeId,
        dial: LinkId,
        duplicate: bool,
    ) -> Option<LinkChange> {
        let now = self.to_link_time(now);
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

    /// Chooses the address for the dial that follows a failed one.
    pub(crate) fn try_other_address(&mut self, id: NodeId, resolved: Option<SocketAddr>, planted: Planted) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.addresses.on_failed(resolved.map(Address::Ip), planted);
        }
    }

    /// Handles the end of a connection that was a link.
    pub(crate) fn lost(&mut self, id: NodeId, link: LinkId) -> Option<LinkChange> {
        if !self.states.lost(id, link) {
            return None;
        }
        self.peers.get_mut(&id)?.unlink(&self.counters);
        Some((id, Link::Down))
    }

    /// Closes a link that the replica no longer needs, without reporting it as down. A later send
    /// dials again.
    pub(crate) fn hang_up(&mut self, id: NodeId) {
        if self.states.unneeded(id).is_some()
            && let Some(connection) = self.peers.get_mut(&id).and_then(|peer| peer.unlink(&self.counters))
        {
            connection.close(code::UNUSED, b"idle for too long");
        }
    }

    /// Returns whether `link` is the current link to the peer. Messages on other links are ignored.
    pub(crate) fn is_current(&self, id: NodeId, link: LinkId) -> bool {
        self.states.is_link(id, link)
    }
}

#[cfg(test)]
#[path = "links_tests.rs"]
mod tests;
