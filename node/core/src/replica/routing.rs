//! Routes each input to the layer that handles it.
//!
//! A *hint* is a write that a node stores for an unreachable replica.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use super::Replica;
use crate::api::client::{ClientRequest, ClientResponse};
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::io::{Input, Link, RequestId};
use crate::api::peer::PeerMessage;
use crate::api::peer::causal::CausalMessage;
use crate::common::types::{NodeId, Now};
use crate::context::timers::Timer;
use crate::coordination::{ClientWrite, local_scan};
use crate::gossip::Gossip;
use crate::gossip::dissemination::{Dissemination, DisseminationInput};
use crate::planted;
use crate::repair::Repair;
use crate::repair::handoff::DeliveryAction;
use crate::ring::topology::{Phase, View};

/// The time between two steps of the sweep for expired and unowned data.
pub(super) const SWEEP_INTERVAL_MS: u64 = 1_000;
/// The interval while a causal store has much garbage. It leaves most of the time to requests.
const BACKLOG_PAUSE_MS: u64 = 20;

impl Replica {
    pub(super) fn take_input(&mut self, now: Now, input: Input) {
        self.node.now = now;
        if let Some(outdated) = self.outdated() {
            if let Input::Client { request_id, .. } = input {
                let error = self.node.counters.error(ClientErrorKind::Unavailable, outdated.to_string());
                self.node.reply(request_id, ClientResponse::Failed(error));
            }
            return;
        }
        match input {
            Input::Peer { from, message } => self.on_peer(from, message),
            Input::Client { request_id, request } => self.on_client(request_id, request),
            Input::Deadline => self.on_deadline(),
            Input::Link { peer, state } => self.on_link(peer, state),
        }
        self.with_gossip(|gossip, cx| {
            gossip.publish_ring(cx);
            gossip.publish_failures(cx);
        });
        self.membership.tag_output_with_view(&mut self.node);
    }

    fn on_client(&mut self, request_id: RequestId, request: ClientRequest) {
        let is_admin = matches!(
            request,
            ClientRequest::Ring | ClientRequest::Leave | ClientRequest::Status | ClientRequest::QuickStatus
        );
        if self.membership.topology().phase(self.node.identity) == Some(Phase::Left) && !is_admin {
            self.node.counters.requests_refused += 1;
            let message = format!("{} has left the cluster: ask another node", self.node.identity);
            let error = ClientError { kind: ClientErrorKind::Unavailable, message };
            return self.node.output.reply.push((request_id, ClientResponse::Failed(error)));
        }

        let mut write = |key, value, options, context| {
            let write = ClientWrite { key, value, options, context };
            self.with_coordinator(|coordinator, cx| coordinator.on_client_write(cx, request_id, write));
        };
        let response = match request {
            ClientRequest::Put { key, value, level } => return write(key, Some(value), level.into(), Vec::new()),
            ClientRequest::Delete { key, level } => return write(key, None, level.into(), Vec::new()),
            ClientRequest::PutWith { key, value, options } => return write(key, value, options, Vec::new()),
            ClientRequest::Write { key, value, options, context } => return write(key, value, options, context),
            ClientRequest::Get { key, level } => {
                return self
                    .with_coordinator(|coordinator, cx| coordinator.on_client_read(cx, request_id, key, level.into()));
            }
            ClientRequest::GetWith { key, options } => {
                return self
                    .with_coordinator(|coordinator, cx| coordinator.on_client_read(cx, request_id, key, options));
            }
            ClientRequest::Scan { range, limit, level } => {
                return self.with_coordinator(|coordinator, cx| {
                    coordinator.on_client_scan(cx, request_id, range, limit, level)
                });
            }
            ClientRequest::Repair => return self.on_repair_request(request_id),
            ClientRequest::Publish { payload } => self.with_gossip(|gossip, cx| gossip.publish(cx, payload)),
            ClientRequest::Deliveries { after, limit } => {
                self.with_gossip(|gossip, cx| gossip.deliveries(cx, after, limit))
            }
            ClientRequest::Members { after, limit } => {
                self.with_gossip(|gossip, cx| gossip.known_members(cx, after, limit))
            }
            ClientRequest::Options { after, limit } => {
                self.with_gossip(|gossip, cx| gossip.known_options(cx, after.as_deref(), limit))
            }
            ClientRequest::SetOption { name, value } => {
                self.with_gossip(|gossip, cx| gossip.set_option(cx, &name, &value))
            }
            ClientRequest::Overlay => self.with_gossip(|gossip, cx| gossip.overlay(cx)),
            ClientRequest::Ring => ClientResponse::Ring(self.ring_report()),
            ClientRequest::Leave => {
                let planned = self.membership.plan_leave(&mut self.node);
                self.apply_requested_change(planned)
            }
            ClientRequest::Remove { node } => match self.membership.begin_removal(&mut self.node, request_id, node) {
                Ok(()) => return self.continue_removals(),
                Err(error) => ClientResponse::Failed(error),
            },
            ClientRequest::Status => ClientResponse::Status(self.status()),
            ClientRequest::QuickStatus => ClientResponse::Status(self.quick_status(self.node.now)),
            ClientRequest::Locate { key } => ClientResponse::Replicas(self.membership.ring().replicas(&key).to_vec()),
            ClientRequest::LocalScan { limit: 0, .. } => {
                self.node.counters.refusal("the limit of the scan is 0: ask for at least one entry")
            }
            ClientRequest::LocalScan { after, limit } => {
                self.with_coordinator(|_, cx| local_scan(cx, after.as_ref(), limit as usize))
            }
        };

        self.node.reply(request_id, response);
    }

    fn on_repair_request(&mut self, request_id: RequestId) {
        let Some(peers) = self.with_repair(|repair, cx| repair.begin_repair(cx, request_id)) else { return };
        for peer in peers {
            self.request_comparison(peer);
        }
        self.with_repair(Repair::answer_repairs);
    }

    fn on_peer(&mut self, from: NodeId, message: PeerMessage) {
        // A former member hands over its data only as hints, which expire before the tombstones do. An emptied
        // node may have to learn the members before it can answer the check.
        if self.repair.expiry.is_unchecked(from)
            && self.membership.topology().is_member(from)
            && !matches!(message, PeerMessage::Expiry(_) | PeerMessage::Ring(_))
        {
            return self.repair.expiry.hold(from, message);
        }

        let (view, message) = match message {
            PeerMessage::InView { view, message } => (view, *message),
            message => (View::INITIAL, message),
        };

        // Accept ring messages from joining nodes, which are still unknown. Also accept messages
        // from nodes that left, which may not know it yet and may have requests in flight.
        let is_allowed = self.membership.topology().phase(from).is_some() || matches!(message, PeerMessage::Ring(_));
        if !is_allowed && self.membership.is_linked_non_member(from) {
            return; // The peer is linked, but its join message has not arrived yet.
        }
        if from == self.node.identity || !is_allowed {
            return self.node.counters.note_invalid();
        }
        self.membership.on_heard(&mut self.node, from, &message);

        let of_other_policy = match message.bare() {
            _ if matches!(message, PeerMessage::InView { .. }) => true,
            PeerMessage::Heartbeat
            | PeerMessage::Swim(_)
            | PeerMessage::Recovery(_)
            | PeerMessage::Dissemination(_)
            | PeerMessage::Metadata(_)
            | PeerMessage::Ring(_) => false,
            PeerMessage::Causal(_) | PeerMessage::Retirement(_) => !self.storage.is_dcc(),
            _ => self.storage.is_dcc(),
        };
        if of_other_policy {
            return self.node.counters.note_invalid();
        }

        if message.is_about_owners() && view != self.membership.topology().view() {
            let served = planted!(self.node.planted, OtherViewServed) && !matches!(message, PeerMessage::Sync(_));
            let is_epoch_served =
                planted!(self.node.planted, WritesInOutdatedRing) && matches!(message, PeerMessage::Recovery(_));
            if !served && !is_epoch_served {
                return self.membership.on_other_view(&mut self.node, from);
            }
        }

        if self.storage.is_dcc() && message.is_about_owners() {
            self.storage.causal_mut().note_contact();
        }
        self.route_message(from, message);
    }

    pub(super) fn route_message(&mut self, from: NodeId, message: PeerMessage) {
        match message {
            PeerMessage::Heartbeat => {
                self.membership.on_heartbeat(&mut self.node, from);
                self.notify_if_departed(from);
            }
            PeerMessage::Swim(message) => {
                self.membership.on_swim(&mut self.node, from, message);
                self.notify_if_departed(from);
            }
            PeerMessage::Ring(message) => self.on_ring_message(from, message),
            PeerMessage::Dissemination(message) => {
                let input = DisseminationInput::Peer { from, message };
                self.with_gossip(|gossip, cx| gossip.on_dissemination(cx, input));
            }
            PeerMessage::Metadata(message) => {
                self.with_gossip(|gossip, cx| gossip.on_metadata_message(cx, from, message))
            }
            PeerMessage::Sync(message) => self.drive_repair(|repair, cx| repair.on_lww_sync(cx, from, message)),
            PeerMessage::Causal(CausalMessage::Sync(message)) => {
                self.drive_repair(|repair, cx| repair.on_dcc_sync(cx, from, message))
            }
            PeerMessage::Causal(CausalMessage::Exchange(message)) => {
                if self.with_repair(|repair, cx| repair.on_exchange_message(cx, from, message)) {
                    self.request_comparison(from);
                }
                self.advance_ring_change();
            }
            PeerMessage::Retirement(report) => {
                self.with_repair(|repair, cx| repair.on_retirement(cx, from, &report));
                let epoch = report.progress.iter().map(|(.., epoch)| *epoch).max().unwrap_or(0);
                self.on_peer_epoch(from, epoch);
            }
            PeerMessage::Answer { vector, message } => self.on_answer(from, vector, *message),
            PeerMessage::Recovery(message) => self.on_recovery_message(from, message),
            PeerMessage::Expiry(message) => {
                for held in self.with_repair(|repair, cx| repair.on_expiry(cx, from, message)) {
                    self.on_peer(from, held);
                }
            }
            PeerMessage::Causal(message) => {
                self.with_coordinator(|coordinator, cx| coordinator.on_dcc_message(cx, from, message))
            }
            message => self.with_coordinator(|coordinator, cx| coordinator.on_lww_message(cx, from, message)),
        }
    }

    fn on_link(&mut self, peer: NodeId, state: Link) {
        if peer == self.node.identity {
            self.node.counters.messages_invalid += 1;
            return;
        }
        if !self.membership.topology().is_member(peer) {
            if state == Link::Up {
                self.notify_if_departed(peer);
                self.on_linked_process(peer);
            }
            return self.membership.on_non_member_link(peer, state);
        }

        self.membership.on_link(&mut self.node, peer, state);
        self.drive_repair(|repair, cx| repair.on_link(cx, peer, state));
        self.with_gossip(|gossip, cx| gossip.on_dissemination(cx, DisseminationInput::Link { peer, state }));

        if state == Link::Up {
            self.membership.on_ring_link(&mut self.node, peer);
            self.handoff.on_linked(&mut self.node, peer);
            if self.storage.is_dcc() {
                self.storage.causal_mut().on_linked(peer);
            }
            self.on_linked_process(peer);
        }
    }

    fn on_deadline(&mut self) {
        let now = self.node.now.time;
        while let Some(timer) = self.node.timers.take_due(now) {
            self.on_timer(timer);
        }
        if self.repair.next_deadline().is_some_and(|at| at <= now) {
            self.drive_repair(Repair::on_deadline);
        }
        self.with_gossip(Gossip::on_deadline);
    }

    fn on_timer(&mut self, timer: Timer) {
        match timer {
            Timer::Heartbeat => {
                if let Some(plane) = self.gossip.metadata_plane() {
                    self.membership.adopt_successors(|node| plane.is_marked_down(node));
                } else if self.node.config.replication == 1 && !planted!(self.node.planted, DepartureNotSpread) {
                    // No nodes share a range, so ring changes need other links to reach every member.
                    self.membership.adopt_successors(|_| false);
                }
                self.send_heartbeats();
                self.membership.on_ring_tick(&mut self.node);
                self.continue_removals();
                self.with_repair(|repair, cx| repair.query_hint_holders(cx));
                self.with_handoff(|repair, cx, handoff| repair.retire_actors(cx, handoff.queues()));
                self.with_handoff(Repair::continue_recovery);
                self.advance_ring_change();
                self.node.set_timer(self.node.config.heartbeats_ms().0, Timer::Heartbeat);
            }
            Timer::Sweep => {
                self.with_repair(Repair::expire_tombstones);
                let node = &mut self.node;
                let is_behind =
                    self.storage.lww_mut().sweep(node.now.wall, &mut node.output.durable, &mut node.counters);
                self.handoff.sweep(node);
                self.storage.drop_unowned(&mut node.output.durable, &mut node.counters);
                let has_backlog =
                    self.storage.is_dcc() && self.storage.causal_mut().collect_backlog(&mut node.output.durable);
                let pause_ms = if has_backlog { BACKLOG_PAUSE_MS } else { SWEEP_INTERVAL_MS };
                node.set_timer(if is_behind { 1 } else { pause_ms }, Timer::Sweep);
                self.with_repair(Repair::resume_repairs);
                self.with_repair(Repair::fetch_deletes);
                self.with_repair(Repair::settle_without_schedule);
            }
            Timer::HandOff(owner) => match self.handoff.on_timer(&mut self.node, &self.membership, owner) {
                DeliveryAction::Wait => {}
                DeliveryAction::Send(entries) => {
                    self.with_coordinator(|coordinator, cx| coordinator.deliver_hints(cx, owner, entries))
                }
                DeliveryAction::OwnerUnreachable(entries, attempt) => {
                    self.with_coordinator(|coordinator, cx| coordinator.transfer_hints(cx, owner, entries, attempt))
                }
                // These hints may have been the last reason for a leaving node to stay.
                DeliveryAction::Done => self.advance_ring_change(),
            },
            Timer::Unacknowledged(id) => {
                self.with_coordinator(|coordinator, cx| coordinator.on_unacknowledged_timer(cx, id))
            }
            Timer::Retry(id) => self.with_coordinator(|coordinator, cx| coordinator.on_retry_timer(cx, id)),
            Timer::RequestTimeout(id) => self.with_coordinator(|coordinator, cx| coordinator.on_timeout_timer(cx, id)),
            Timer::Suspicion(peer) => self.with_gossip(|gossip, cx| gossip.on_suspicion(cx, peer)),
            Timer::Removal => self.continue_removals(),
            Timer::Repair => self.with_repair(Repair::answer_repairs),
            Timer::Exchange => self.with_repair(Repair::on_exchange_timer),
        }
    }

    pub(super) fn send_heartbeats(&mut self) {
        // The links of the overlay stay open, even if broadcasts are rare.
        let overlay = self.gossip.dissemination().map(Dissemination::peers);
        let is_needed = |peer| overlay.is_some_and(|peers| peers.contains(peer));
        for peer in self.membership.send_heartbeats(&mut self.node, is_needed) {
            // The driver does not report the end of a link that the replica has closed.
            self.on_link(peer, Link::Down);
        }
    }
}
