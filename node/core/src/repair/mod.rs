//! The repair layer, which makes replicas converge after they have missed writes.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`handoff`] | Hinted handoff: delivers the writes that a replica missed while it was down |
//! | [`merkle_exchange`] | Finds differing keys by comparing Merkle trees or rateless coded symbols |
//! | [`vector_exchange`] | Schedules the version-vector exchanges under `dcc` |
//! | [`deletes`] | Gives a new or emptied replica the deletes of its ranges under `dcc` |
//! | [`retirement`] | Removes former actors from the clocks under `dcc` |
//! | [`lost_copies`] | Replaces the copies of sloppy writes after a lost disk |
//! | [`on_demand`] | Runs the repairs that clients request |
//! | [`expiry`] | Decides when expired tombstones are removed under `lww`, and keeps outdated stores out |
//!
//! [`Repair`] owns the state of the last seven modules. Hinted handoff has its own type, because
//! the coordination layer borrows it.
//!
//! The cluster's conflict policy is either `lww` (last write wins) or `dcc` (dotted causal
//! containers, which retain concurrent values). A *session* is one complete Merkle comparison with
//! a peer. A *view* is one version of the member list.

mod deletes;
pub(crate) mod expiry;
pub(crate) mod handoff;
mod lost_copies;
pub mod merkle_exchange;
mod on_demand;
mod retirement;
mod store_adapter;
mod vector_exchange;

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use self::deletes::may_lack_deletes;
use self::expiry::Expiry;
use self::lost_copies::LostCopies;
use self::merkle_exchange::{AntiEntropy, RatelessCounters, SyncCounters};
use self::on_demand::RepairRequest;
use self::vector_exchange::VectorExchange;
use crate::api::io::{Event, Link};
use crate::api::peer::{ExpiryMessage, PeerMessage, SyncMessage};
use crate::common::rng::sub_stream;
use crate::common::types::{NodeId, Time};
use crate::config::{ClusterConfig, Conflict};
use crate::context::NodeContext;
use crate::membership::Membership;
use crate::ring::topology::Topology;
use crate::storage::Storage;
use crate::storage::causal::Container;

/// The lower layers that [`Repair`] reads and changes.
pub(crate) struct Context<'a> {
    pub(crate) node: &'a mut NodeContext,
    pub(crate) membership: &'a mut Membership,
    pub(crate) storage: &'a mut Storage,
}

/// The anti-entropy state of a node.
///
/// Methods that drive the Merkle exchange also process the sessions that have finished. A finished
/// session can let a join or leave proceed, so the caller checks for that afterward.
#[derive(Debug)]
pub(crate) struct Repair {
    merkle: AntiEntropy,
    /// The state of the version-vector exchanges, or `None` under `lww`.
    vector: Option<Box<VectorExchange>>,
    /// The clients' repair requests that are in progress.
    requests: Vec<RepairRequest>,
    lost_copies: Box<LostCopies>,
    pub(crate) expiry: Expiry,
}

/// Calls a method of the Merkle exchange with the store of the cluster's conflict policy, and then
/// processes the finished sessions.
macro_rules! drive_merkle {
    ($repair:ident, $cx:ident, $method:ident($($argument:expr),*)) => {{
        let now = $cx.node.now.time;
        if $cx.storage.is_dcc() {
            $repair.merkle.$method(now, $($argument,)* &mut $cx.dcc_adapter());
        } else {
            $repair.merkle.$method(now, $($argument,)* &mut $cx.lww_adapter());
        }
        $repair.process_finished_sessions($cx);
    }};
}

impl Repair {
    pub(crate) fn new(cx: &NodeContext, topology: &Topology, expiry: Expiry, seed: &[u8; 32]) -> Repair {
        let config = &cx.config;
        let rng = sub_stream(seed, "sync");
        let merkle =
            AntiEntropy::new(topology.held(), cx.identity, config.merkle_interval_ms, cx.incarnation, rng, cx.now.time)
                .with_limits(config.merkle_fan_out, config.merkle_bytes_per_s);
        let vector = (config.conflict == Conflict::Dcc).then(|| Box::new(VectorExchange::new(cx.incarnation)));
        Repair { merkle, vector, requests: Vec::new(), lost_copies: Box::default(), expiry }
    }

    /// Returns the time at which [`Repair::on_deadline`] is due.
    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.merkle.next_deadline()
    }

    pub(crate) fn counters(&self) -> &SyncCounters {
        self.merkle.counters()
    }

    pub(crate) fn rateless_counters(&self) -> &RatelessCounters {
        self.merkle.rateless_counters()
    }

    /// Returns the peers that the clients' repair requests are waiting for.
    pub(crate) fn requested_peers(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.requests.iter().flat_map(RepairRequest::waiting_for)
    }

    /// Returns whether the version-vector exchange is waiting for a Merkle session with `peer`.
    #[cfg(test)]
    pub(crate) fn awaits_comparison(&self, peer: NodeId) -> bool {
        self.vector.as_ref().is_some_and(|vector| vector.exchanges.awaits_comparison(peer))
    }

    /// Applies options that were changed at run time.
    pub(crate) fn reconfigure(&mut self, config: &ClusterConfig, now: Time) {
        self.merkle.set_interval(config.merkle_interval_ms, now);
    }

    /// Handles a message of the Merkle exchange under `lww`.
    pub(crate) fn on_lww_sync(&mut self, cx: &mut Context<'_>, from: NodeId, message: SyncMessage) {
        self.merkle.on_sync(cx.node.now.time, from, message, &mut cx.lww_adapter());
        self.report_malformed_reply(cx, from);
        self.process_finished_sessions(cx);
    }

    /// Handles a message of the Merkle exchange under `dcc`.
    pub(crate) fn on_dcc_sync(&mut self, cx: &mut Context<'_>, from: NodeId, message: SyncMessage<Container>) {
        self.merkle.on_sync(cx.node.now.time, from, message, &mut cx.dcc_adapter());
        self.report_malformed_reply(cx, from);
        self.process_finished_sessions(cx);
    }

    /// Logs the error if the message from `peer` was a malformed reply of rateless reconciliation.
    fn report_malformed_reply(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        if let Some(defect) = self.merkle.take_malformed_reply() {
            cx.node.output.events.push(Event::Warning(format!(
                "rateless reconciliation with {peer} failed, so Merkle trees are compared instead: {defect}\n\
                 help: if this repeats, restart {peer} or set `reconciliation: merkle`"
            )));
        }
    }

    /// Handles a link that came up or went down. A node that is catching up uses a new link at once.
    pub(crate) fn on_link(&mut self, cx: &mut Context<'_>, peer: NodeId, state: Link) {
        self.expiry.on_link(cx, peer, state);
        if state == Link::Up
            && let Some(vector) = self.vector.as_mut()
        {
            vector.retirement.on_contact(cx, peer);
        }
        if state == Link::Up && cx.membership.catching_up_from().contains(&peer) {
            return self.request_session(cx, peer);
        }
        if state == Link::Down {
            self.abandon(cx.node.now.time, peer);
        }
        self.process_finished_sessions(cx);
    }

    /// Continues the removal of expired tombstones.
    pub(crate) fn expire_tombstones(&mut self, cx: &mut Context<'_>) {
        for peer in self.expiry.on_sweep(cx) {
            self.request_fresh_session(cx, peer);
        }
    }

    /// Handles a message about tombstones. Returns the messages that have waited for the admission of its sender.
    pub(crate) fn on_expiry(&mut self, cx: &mut Context<'_>, from: NodeId, message: ExpiryMessage) -> Vec<PeerMessage> {
        self.expiry.on_message(cx, from, message)
    }

    /// Starts the Merkle sessions that are due, and ends those that have timed out.
    pub(crate) fn on_deadline(&mut self, cx: &mut Context<'_>) {
        drive_merkle!(self, cx, on_deadline());
    }

    /// Requests a Merkle session with `peer`. A session that is already running is enough.
    pub(crate) fn request_session(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        drive_merkle!(self, cx, request_session(peer));
    }

    /// Requests a Merkle session with `peer` that starts no earlier than this call.
    pub(crate) fn request_fresh_session(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        drive_merkle!(self, cx, request_fresh_session(peer));
    }

    /// Discards the exchanges of the previous view, and switches to the new ring.
    pub(crate) fn on_view_change(&mut self, cx: &NodeContext, topology: &Topology) {
        if let Some(vector) = &mut self.vector {
            vector.exchanges.on_ring();
            vector.retirement.on_view_change(|node| topology.is_member(node));
        }
        self.expiry.on_view_change();
        self.merkle.on_ring(cx.now.time, topology.held(), cx.identity);
    }

    /// Restarts the exchanges that `peer` ignored before it reached the current view.
    pub(crate) fn on_peer_in_view(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        self.abandon(cx.node.now.time, peer);
        if let Some(vector) = &mut self.vector
            && cx.membership.topology().held().neighbours(cx.node.identity).contains(&peer)
        {
            vector.retirement.on_contact(cx, peer);
            vector.start(cx, peer);
        }
    }

    /// Cancels the Merkle session and the version-vector exchange with `peer`.
    fn abandon(&mut self, now: Time, peer: NodeId) {
        self.merkle.on_link_down(now, peer);
        if let Some(vector) = &mut self.vector {
            vector.exchanges.abandon(peer);
        }
    }

    /// Reports each finished Merkle session to the membership layer, the version-vector exchange
    /// and the clients' repair requests. Records when this node has caught up as a result.
    fn process_finished_sessions(&mut self, cx: &mut Context<'_>) {
        let was_ready = cx.membership.is_ready();
        let mut again = Vec::new();
        for report in self.merkle.take_finished() {
            if !self.awaits_deletes(cx, report.peer) {
                again.extend(cx.membership.on_compared(report.peer, report.requested, may_lack_deletes(cx)));
            }
            if report.requested {
                if let Some(vector) = &mut self.vector {
                    vector.exchanges.on_compared(report.peer);
                    vector.start(cx, report.peer);
                    again.extend(vector.retirement.on_compared(cx, report.peer));
                }
                self.lost_copies.on_compared(report.peer);
                self.expiry.on_compared(cx, report.peer);
                self.note_repaired(cx, &report);
            }
        }
        if !was_ready && cx.membership.is_ready() {
            cx.membership.record_caught_up(cx.node);
        }
        for peer in again {
            self.request_fresh_session(cx, peer);
        }
    }
}
