//! The entry points of the coordination layer.
//!
//! `lww` is the conflict policy in which the last write wins. `dcc` (dotted causal containers) is
//! the conflict policy that retains concurrent values. A *hint* is a write that a node stores for
//! an unreachable replica. A *view* is one version of the member list.
//!
//! Each entry point selects the cluster's conflict policy and calls the code that is generic over
//! it.

use alloc::vec::Vec;

use super::admission::RequiredAcks;
use super::context::Context;
use super::policy::{ClientWrite, DataMessage, Policy, by_policy};
use super::serving::{serve_late_values, serve_merge, serve_read, serve_scan, serve_write};
use super::zone_quorum::ZoneQuorum;
use super::{Coordinator, Requester};
use crate::api::client::ClientResponse;
use crate::api::io::{Lane, RequestId};
use crate::api::level::{Level, ReadOptions};
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::{OperationId, PeerMessage};
use crate::common::coverage::CoverageProbe;
use crate::common::key_range::KeyRange;
use crate::common::types::{Key, NodeId};
use crate::repair::handoff::{Transfer, choose_hint_holders};
use crate::storage::causal::Update;
use crate::storage::hints::content::{ContainerUpdate, HintContent};
use crate::storage::joinable::{Register, Siblings};

impl Coordinator {
    /// Starts a client's write or delete.
    pub(crate) fn on_client_write(&mut self, cx: &mut Context<'_>, request_id: RequestId, write: ClientWrite) {
        if !cx.storage.is_dcc() && !write.context.is_empty() {
            let message = "the cluster uses the conflict policy lww, which does not support causal contexts\n\
                 help: write without a context, or set conflict: dcc";
            let error = cx.node.counters.refuse(CoverageProbe::ContextRefused, message.into());
            return cx.node.reply(request_id, ClientResponse::Failed(error));
        }
        by_policy!(cx, P => self.coordinate_write::<P>(cx, Requester::Client(request_id), write));
    }

    /// Starts a client's read.
    pub(crate) fn on_client_read(
        &mut self,
        cx: &mut Context<'_>,
        request_id: RequestId,
        key: Key,
        options: ReadOptions,
    ) {
        by_policy!(cx, P => self.coordinate_read::<P>(cx, Requester::Client(request_id), key, options));
    }

    /// Starts a client's scan.
    pub(crate) fn on_client_scan(
        &mut self,
        cx: &mut Context<'_>,
        request_id: RequestId,
        range: KeyRange,
        limit: u32,
        level: Level,
    ) {
        by_policy!(cx, P => self.coordinate_scan::<P>(cx, Requester::Client(request_id), range, limit, level));
    }

    /// Handles a read, write or scan message under `lww`.
    pub(crate) fn on_lww_message(&mut self, cx: &mut Context<'_>, from: NodeId, message: PeerMessage) {
        match message {
            PeerMessage::Write { operation, key, version } => {
                serve_write::<Register>(cx, from, operation, None, key, version, self.in_flight());
            }
            PeerMessage::WriteAck { operation } => self.on_write_ack::<Register>(cx, from, operation),
            PeerMessage::WriteSuperseded { operation, newer } => self.on_write_superseded(cx, from, operation, newer),
            PeerMessage::Read { operation, key, digest_only } => {
                serve_read::<Register>(cx, from, operation, None, &key, digest_only);
            }
            PeerMessage::ReadReply { operation, answer } => self.on_read_reply::<Register>(cx, from, operation, answer),
            PeerMessage::StandInWrite { operation, owner, key, version } => {
                serve_write::<Register>(cx, from, operation, Some(owner), key, version, self.in_flight());
            }
            PeerMessage::StandInRead { operation, owner, key, digest_only } => {
                serve_read::<Register>(cx, from, operation, Some(owner), &key, digest_only);
            }
            PeerMessage::Merge { operation, entries } => serve_merge::<Register>(cx, from, operation, entries),
            PeerMessage::MergeAck { operation, foreign } => {
                self.on_merge_ack::<Register>(cx, from, operation, &foreign)
            }
            PeerMessage::Scan { operation, range, limit } => serve_scan::<Register>(cx, from, operation, &range, limit),
            PeerMessage::ScanReply { operation, from: begin, answer } => {
                self.on_scan_reply::<Register>(cx, from, operation, &begin, answer);
            }
            PeerMessage::Heartbeat
            | PeerMessage::Sync(_)
            | PeerMessage::Causal(_)
            | PeerMessage::Dissemination(_)
            | PeerMessage::Metadata(_)
            | PeerMessage::InView { .. }
            | PeerMessage::Retirement(_)
            | PeerMessage::Answer { .. }
            | PeerMessage::Recovery(_)
            | PeerMessage::Swim(_)
            | PeerMessage::Expiry(_)
            | PeerMessage::Ring(_) => unreachable!("the replica routes these messages to other layers"),
        }
    }

    /// Handles a read, write or scan message under `dcc`.
    pub(crate) fn on_dcc_message(&mut self, cx: &mut Context<'_>, from: NodeId, message: CausalMessage) {
        match message {
            CausalMessage::Write { operation, update: Update { key, container, dots } } => {
                serve_write::<Siblings>(
                    cx,
                    from,
                    operation,
                    None,
                    key,
                    ContainerUpdate { container, dots },
                    self.in_flight(),
                );
            }
            CausalMessage::WriteAck { operation } => self.on_write_ack::<Siblings>(cx, from, operation),
            CausalMessage::Read { operation, key, digest_only } => {
                serve_read::<Siblings>(cx, from, operation, None, &key, digest_only);
            }
            CausalMessage::ReadReply { operation, answer } => {
                self.on_read_reply::<Siblings>(cx, from, operation, answer)
            }
            CausalMessage::Forward { operation, key, value, seen, needed, primaries } => {
                let all = match needed {
                    Level::Count(count) => count.into(),
                    // A node without zones cannot meet the level.
                    _ => ZoneQuorum::of(cx, needed).total().unwrap_or(Level::COUNT_MAX.into()),
                };
                let zone_level = needed.by_zone();
                let needed = RequiredAcks { all, primaries: primaries.into(), any: false, zone_level };
                self.on_forward(cx, from, operation, key, value, seen, needed);
            }
            CausalMessage::StandInWrite { operation, owner, update: Update { key, container, dots } } => {
                serve_write::<Siblings>(
                    cx,
                    from,
                    operation,
                    Some(owner),
                    key,
                    ContainerUpdate { container, dots },
                    self.in_flight(),
                );
            }
            CausalMessage::StandInRead { operation, owner, key, digest_only } => {
                serve_read::<Siblings>(cx, from, operation, Some(owner), &key, digest_only);
            }
            CausalMessage::Forwarded { operation, error } => self.on_forwarded(cx, from, operation, error),
            CausalMessage::HandOver { operation, updates } if !cx.membership.topology().is_member(from) => {
                serve_late_values(cx, from, operation, &updates);
            }
            CausalMessage::HandOver { operation, updates } => {
                let entry = |Update { key, container, dots }| (key, ContainerUpdate { container, dots });
                serve_merge::<Siblings>(cx, from, operation, updates.into_iter().map(entry).collect());
            }
            CausalMessage::HandedOver { operation, foreign } => {
                self.on_merge_ack::<Siblings>(cx, from, operation, &foreign);
            }
            CausalMessage::Scan { operation, range, limit } => {
                serve_scan::<Siblings>(cx, from, operation, &range, limit);
            }
            CausalMessage::ScanReply { operation, from: begin, answer } => {
                self.on_scan_reply::<Siblings>(cx, from, operation, &begin, answer);
            }
            CausalMessage::Exchange(_) | CausalMessage::Sync(_) => {
                unreachable!("the replica routes these messages to the repair layer")
            }
        }
    }

    /// Contacts more replicas for a read or scan that is slow.
    pub(crate) fn on_retry_timer(&mut self, cx: &mut Context<'_>, id: OperationId) {
        by_policy!(cx, P => self.on_retry::<P>(cx, id));
    }

    /// Ends a request that has reached its deadline.
    pub(crate) fn on_timeout_timer(&mut self, cx: &mut Context<'_>, id: OperationId) {
        by_policy!(cx, P => self.on_request_timeout::<P>(cx, id));
    }

    /// Stores hints for the replicas that never acknowledged a completed write.
    pub(crate) fn on_unacknowledged_timer(&mut self, cx: &mut Context<'_>, id: OperationId) {
        by_policy!(cx, P => self.on_unacknowledged::<P>(cx, id));
    }

    /// Retires the proxy actors of the previous view, and stores hints for its unfinished writes.
    pub(crate) fn on_view_change(&mut self, cx: &mut Context<'_>) {
        if cx.storage.is_dcc() {
            self.proxy_actors.retire_all();
            self.hint_unfinished_writes(cx);
        }
    }

    /// Restarts every request in flight with the replicas of the new view.
    pub(crate) fn restart_requests(&mut self, cx: &mut Context<'_>) {
        by_policy!(cx, P => self.restart_operations::<P>(cx));
    }

    /// Handles a new link, which may lead to a new process of `peer`.
    pub(crate) fn on_linked(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        by_policy!(cx, P => self.forget_earlier_process::<P>(cx, peer));
    }

    /// Resends the writes that `peer` ignored before it reached the current view.
    pub(crate) fn on_peer_in_view(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        by_policy!(cx, P => self.resend_writes::<P>(cx, peer));
    }

    /// Sends a batch of hints to their owner.
    pub(crate) fn deliver_hints(&mut self, cx: &mut Context<'_>, owner: NodeId, entries: Vec<(Key, HintContent)>) {
        let operation = self.next_operation();
        let message = by_policy!(cx, P => P::message(operation, DataMessage::Merge(P::hint_updates(cx, &entries))));
        cx.send(owner, Lane::Bulk, message);
        cx.handoff.on_sent(cx.node, owner, operation, entries);
    }

    /// Sends the hints for the unreachable `owner` to members that stay, because this node is
    /// leaving.
    ///
    /// `attempt` counts the earlier transfers that failed, and selects a different receiver each
    /// time.
    pub(crate) fn transfer_hints(
        &mut self,
        cx: &mut Context<'_>,
        owner: NodeId,
        entries: Vec<(Key, HintContent)>,
        attempt: usize,
    ) {
        by_policy!(cx, P => self.send_transfers::<P>(cx, owner, entries, attempt));
    }

    fn send_transfers<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        owner: NodeId,
        entries: Vec<(Key, HintContent)>,
        attempt: usize,
    ) {
        let updates = P::hint_updates(cx, &entries);
        assert!(updates.len() == entries.len(), "a cluster has one conflict policy");
        for ((key, content), (_, update)) in entries.into_iter().zip(updates) {
            for to in choose_hint_holders(cx.node, cx.membership, owner, &key, attempt) {
                let operation = self.next_operation();
                cx.send(
                    to,
                    Lane::Bulk,
                    P::message(operation, DataMessage::Write(Some(owner), key.clone(), update.clone())),
                );
                cx.handoff
                    .on_transfer_sent(operation, Transfer { owner, to, key: key.clone(), content: content.clone() });
            }
        }
    }
}
