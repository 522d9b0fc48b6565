//! Connects the Merkle exchange, which repairs differences between replicas, to the node's store.
//!
//! There is one implementation of [`SyncHost`] per conflict policy. Under `lww` (last write wins),
//! a key has one timestamped version. Under `dcc` (dotted causal containers), a key has a container
//! with all its concurrent values. `planted!` marks deliberate bugs that only test builds can
//! enable.

use alloc::vec::Vec;

use super::Context;
use super::merkle_exchange::SyncHost;
use crate::api::io::Lane;
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::{PeerMessage, SyncMessage};
use crate::common::types::{Key, NodeId, Version, is_within_limits};
use crate::context::NodeContext;
use crate::membership::Membership;
use crate::membership::failure_detector::Liveness;
use crate::planted;
use crate::storage::causal::{CausalStore, Container, Update};
use crate::storage::lww::LwwStore;
use crate::storage::table::Table;

/// Gives the Merkle exchange access to the store of one conflict policy and to the network.
pub(super) struct StoreAdapter<'a, S> {
    node: &'a mut NodeContext,
    membership: &'a mut Membership,
    data: &'a mut S,
}

impl Context<'_> {
    pub(super) fn lww_adapter(&mut self) -> StoreAdapter<'_, LwwStore> {
        StoreAdapter { node: self.node, membership: self.membership, data: self.storage.lww_mut() }
    }

    pub(super) fn dcc_adapter(&mut self) -> StoreAdapter<'_, CausalStore> {
        StoreAdapter { node: self.node, membership: self.membership, data: self.storage.causal_mut() }
    }
}

impl<S> StoreAdapter<'_, S> {
    fn send_bulk(&mut self, to: NodeId, message: PeerMessage) {
        self.membership.send(self.node, to, Lane::Bulk, message);
    }

    /// Returns whether `peer` is connected and responsive. A request to a peer without a connection
    /// may be dropped, which would stall the exchange until its timeout.
    fn is_alive(&self, peer: NodeId) -> bool {
        self.membership.liveness(peer, self.node.now.time) == Liveness::Alive
    }
}

impl SyncHost for StoreAdapter<'_, LwwStore> {
    type Stored = Version;
    /// Merging two versions selects one of them and never produces a third.
    const JOINS: bool = false;

    /// Returns the version to send to a peer, if the key is stored.
    fn outgoing(&self, key: &Key) -> Option<Version> {
        self.data.table.get(key).cloned()
    }

    /// Stores a peer's version if it is valid and newer. Returns whether the store changed.
    fn merge(&mut self, key: Key, version: Version) -> bool {
        if !is_within_limits(&key, Some(&version)) || !self.data.table.owns(&key) {
            self.node.counters.note_invalid();
            return false;
        }
        !planted!(self.data.table.planted(), ExchangeMergesNothing)
            && self.data.merge(self.node.now.wall, key, version, &mut self.node.output.durable, &mut self.node.counters)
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

impl SyncHost for StoreAdapter<'_, CausalStore> {
    type Stored = Container;
    /// Merging two containers can produce a container that neither side had.
    const JOINS: bool = true;

    /// Always returns a container. For an absent key, its causal context carries the deletes.
    fn outgoing(&self, key: &Key) -> Option<Container> {
        Some(self.data.get(key))
    }

    /// Merges a peer's container into the store. Returns whether the store changed.
    fn merge(&mut self, key: Key, container: Container) -> bool {
        if planted!(self.data.table_ref().planted(), ExchangeMergesNothing) {
            return false;
        }
        let update = Update { key, container, dots: Vec::new() };
        let changed = self.data.apply(update, &mut self.node.output.durable);
        if changed.is_none() {
            self.node.counters.note_invalid();
        }
        changed == Some(true)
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
