//! What the replica gives anti-entropy to work with, and what it takes from finished sessions: once each neighbour was
//! compared with, a node that was catching up is ready.

use alloc::vec::Vec;

use super::merkle_exchange::SyncHost;
use crate::api::io::{Lane, Link, Output, Send};
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::{PeerMessage, SyncMessage};
use crate::common::counters::Counters;
use crate::common::types::{Key, NodeId, Now, Version, is_valid};
use crate::membership::failure_detector::{FailureDetector, Liveness, Traffic};
use crate::planted;
use crate::replica::Replica;
use crate::storage::causal::{CausalStore, Container, Update};
use crate::storage::lww::Store;
use crate::storage::table::Table;

/// The rest of the replica, as anti-entropy sees it, around the store of one policy.
struct Host<'a, S> {
    now: Now,
    data: &'a mut S,
    detector: &'a mut FailureDetector,
    counters: &'a mut Counters,
    output: &'a mut Output,
}

/// Takes a replica apart.
macro_rules! host {
    ($replica:ident, $data:expr) => {
        Host {
            now: $replica.now,
            data: $data,
            detector: &mut $replica.detector,
            counters: &mut $replica.counters,
            output: &mut $replica.output,
        }
    };
}

impl<S> Host<'_, S> {
    fn send_bulk(&mut self, to: NodeId, message: PeerMessage) {
        self.detector.on_sent(to, Traffic::of(&message), self.now.time);
        self.output.send.push(Send { to, lane: Lane::Bulk, message });
    }

    /// Only peers with a link: a question to another may be dropped, and would hold up its session until the time-out.
    fn is_alive(&self, peer: NodeId) -> bool {
        self.detector.liveness(peer, self.now.time) == Liveness::Alive
    }
}

impl SyncHost for Host<'_, Store> {
    type Stored = Version;
    const JOINS: bool = false;

    fn outgoing(&self, key: &Key) -> Option<Version> {
        self.data.table.get(key).cloned()
    }

    fn merge(&mut self, key: Key, version: Version) -> bool {
        if !is_valid(&key, Some(&version)) || !self.data.table.owns(&key) {
            self.counters.note_invalid();
            return false;
        }
        !planted!(self.data.table.planted(), ExchangeMergesNothing)
            && self.data.merge(self.now.wall, key, version, &mut self.output.durable, self.counters)
    }

    fn table(&mut self) -> &mut Table {
        &mut self.data.table
    }

    fn table_ref(&self) -> &Table {
        &self.data.table
    }

    fn send(&mut self, to: NodeId, message: SyncMessage) {
        self.send_bulk(to, PeerMessage::Sync(message));
    }

    fn alive(&self, peer: NodeId) -> bool {
        self.is_alive(peer)
    }
}

impl SyncHost for Host<'_, CausalStore> {
    type Stored = Container;
    const JOINS: bool = true;

    /// Also of a key of which nothing is stored there is something to tell: what was deleted.
    fn outgoing(&self, key: &Key) -> Option<Container> {
        Some(self.data.get(key))
    }

    fn merge(&mut self, key: Key, container: Container) -> bool {
        if planted!(self.data.table_ref().planted(), ExchangeMergesNothing) {
            return false;
        }
        let update = Update { key, container, dots: Vec::new() };
        let news = self.data.apply(update, &mut self.output.durable);
        if news.is_none() {
            self.counters.note_invalid();
        }
        news == Some(true)
    }

    fn table(&mut self) -> &mut Table<Container> {
        self.data.table()
    }

    fn table_ref(&self) -> &Table<Container> {
        self.data.table_ref()
    }

    fn send(&mut self, to: NodeId, message: SyncMessage<Container>) {
        self.send_bulk(to, PeerMessage::Causal(CausalMessage::Sync(message)));
    }

    fn alive(&self, peer: NodeId) -> bool {
        self.is_alive(peer)
    }
}

/// Lets anti-entropy do something with the store of either policy, and takes what it has finished.
macro_rules! with_sync {
    ($replica:ident, $call:ident($($argument:expr),*)) => {{
        match &mut $replica.siblings {
            None => $replica.sync.$call($replica.now.time, $($argument,)* &mut host!($replica, &mut $replica.store)),
            Some(it) => $replica.sync.$call($replica.now.time, $($argument,)* &mut host!($replica, &mut it.store)),
        }
        $replica.after_sync();
    }};
}

impl Replica {
    pub(crate) fn on_sync(&mut self, from: NodeId, message: SyncMessage) {
        self.sync.on_sync(self.now.time, from, message, &mut host!(self, &mut self.store));
        self.after_sync();
    }

    pub(crate) fn on_causal_sync(&mut self, from: NodeId, message: SyncMessage<Container>) {
        let siblings = self.siblings.as_mut().expect("only called under the policy dcc");
        self.sync.on_sync(self.now.time, from, message, &mut host!(self, &mut siblings.store));
        self.after_sync();
    }

    /// A link came up or went down. A node that is catching up does not wait for its next try.
    pub(crate) fn on_sync_link(&mut self, peer: NodeId, state: Link) {
        if state == Link::Up && self.catching_up_from.contains(&peer) {
            return with_sync!(self, request_session(peer));
        }
        if state == Link::Down {
            self.sync.on_link_down(self.now.time, peer);
            self.siblings.iter_mut().for_each(|siblings| siblings.exchanges.abandon(peer));
        }
        self.after_sync();
    }

    /// Asks for a session with every neighbour that is still to be compared with.
    pub(crate) fn begin_catching_up(&mut self) {
        for peer in self.catching_up_from.clone() {
            with_sync!(self, request_session(peer));
        }
    }

    /// Everything has to be compared with this neighbour, by a session that begins now or later.
    pub(crate) fn request_comparison(&mut self, peer: NodeId) {
        with_sync!(self, request_fresh_session(peer));
    }

    pub(crate) fn on_sync_deadline(&mut self) {
        with_sync!(self, on_deadline());
    }

    fn after_sync(&mut self) {
        let was_ready = self.is_ready();
        for report in self.sync.take_finished() {
            self.catching_up_from.remove(&report.peer);
            self.membership.on_compared(report.peer);
            if let Some(siblings) = self.siblings.as_mut().filter(|_| report.requested) {
                siblings.exchanges.on_compared(report.peer);
                self.start_exchange(report.peer);
            }
            if report.requested {
                self.note_repaired(&report);
            }
        }
        if !was_ready && self.is_ready() {
            self.note_caught_up();
        }
        self.check_progress();
    }
}
