//! The node: one type that owns all of it.
//!
//! ```text
//!              client requests         peer messages          timers
//!                    |                       |                   |
//!               coordinator            replica side       failure detector
//!              (read, write)        (read, write, sync)    sweep, anti-entropy
//!                    \_______________________|___________________/
//!                                          store -> Output
//! ```
//!
//! *Catching up.* A node that boots without the durable mark that it has compared itself with every other replica of its
//! ranges (it is new, or it lost its disk) takes and acknowledges writes and coordinates, but answers no replica read: what
//! it lacks would pass for "never written". It runs a Merkle session with each neighbour, then writes the mark. The mark
//! names the ring it holds for, so a changed membership or replication means catching up again.
//! Guarantee: with one replica of a range at a time in this state, no acknowledged write is lost from sight. Two at once may
//! compare with each other's loss; that is outside what N copies can give.
//!
//! Invariants:
//! - One `handle` is one output; what it sends or answers states nothing that is not in its `durable` part or an earlier one's.
//! - No message of a peer makes this panic: what is impossible is counted and ignored.

mod boot;
pub(crate) mod cluster;
pub(crate) mod siblings;
mod status;
#[cfg(test)]
mod tests;
mod view_change;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use self::siblings::SiblingState;
use crate::api::client::{ClientError, ClientErrorKind, ClientRequest, ClientResponse};
use crate::api::io::{Event, Input, Lane, Link, Output, RequestId, Send};
use crate::api::peer::PeerMessage;
use crate::common::counters::Counters;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, Now, Time, Version};
use crate::config::ClusterConfig;
use crate::context::timers::{Timer, Timers};
use crate::coordination::policy::{ClientWrite, by_policy};
use crate::coordination::{Coordinator, Requester};
use crate::gossip::broadcast::BroadcastHost;
use crate::gossip::dissemination::DisseminationInput;
use crate::gossip::metadata::service::MetadataHost;
use crate::membership::MembershipChange;
use crate::membership::failure_detector::{FailureDetector, Round, Traffic};
use crate::planted;
use crate::planted::Planted;
use crate::repair::handoff::HintedHandoff;
use crate::repair::merkle_exchange::AntiEntropy;
use crate::repair::on_demand::Repair;
use crate::ring::Ring;
use crate::ring::topology::{Phase, Topology, View};
use crate::storage::disk_format;
use crate::storage::joinable::Register;
use crate::storage::lww::Store;

/// Between two steps of the tombstone sweep.
const SWEEP_INTERVAL_MS: u64 = 1_000;

/// How a node comes into a cluster that runs already.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Joining {
    /// The dead member whose place it takes.
    pub replaces: Option<NodeId>,
    /// Where others reach it: opaque to the core, at most [`crate::ring::topology::RingMember::ADDRESS_MAX`] bytes. Empty: they know.
    pub address: Vec<u8>,
}

/// A node of the cluster as a state machine.
#[derive(Debug)]
#[repr(C)] // What every input touches stands first: among thousands of simulated nodes the rest is seldom fetched.
pub struct Replica {
    pub(crate) config: Arc<ClusterConfig>,
    pub(crate) identity: NodeId,
    pub(crate) planted: Planted,
    /// The clocks of the input being handled.
    pub(crate) now: Now,
    /// The output being made.
    pub(crate) output: Box<Output>,
    /// The members, and all rings that are made of them; `ring` is the one of those who serve.
    pub(crate) topology: Topology,
    pub(crate) detector: FailureDetector,
    pub(crate) timers: Timers,
    /// What there is under the policy `dcc`, in place of `store` and `coordinator`.
    pub(crate) siblings: Option<Box<SiblingState>>,
    /// Broadcasts, if the cluster has them.
    pub(crate) broadcast: Option<Box<BroadcastHost>>,
    /// Cluster metadata, if the cluster has it.
    pub(crate) metadata: Option<Box<MetadataHost>>,
    pub(crate) sync: AntiEntropy,
    pub(crate) incarnation: u64,
    pub(crate) ring: Arc<Ring>,
    /// Names the ring; see [`Cluster`].
    pub(crate) ring_fingerprint: [u8; 32],
    /// The same of the configuration alone.
    pub(crate) initial_fingerprint: [u8; 32],
    pub(crate) membership: MembershipChange,
    pub(crate) store: Store,
    pub(crate) coordinator: Coordinator,
    /// Repairs on demand.
    pub(crate) repairs: Vec<Repair>,
    /// What is kept for others.
    pub(crate) handoff: HintedHandoff,
    pub(crate) counters: Counters,
    /// Neighbours that this node has not compared itself with yet; empty when it is ready.
    pub(crate) catching_up_from: BTreeSet<NodeId>,
}

impl Replica {
    /// Takes one input; the caller carries out the output.
    pub fn handle(&mut self, now: Now, input: Input) -> Output {
        self.take_input(now, input);
        core::mem::take(&mut self.output)
    }

    /// The same into an empty output of the caller, who drains it and so uses its memory for every input.
    pub fn handle_into(&mut self, now: Now, input: Input, output: &mut Box<Output>) {
        core::mem::swap(&mut self.output, output);
        self.take_input(now, input);
        core::mem::swap(&mut self.output, output);
    }

    fn take_input(&mut self, now: Now, input: Input) {
        self.now = now;
        match input {
            Input::Peer { from, message } => self.on_peer(from, message),
            Input::Client { request_id, request } => self.on_client(request_id, request),
            Input::Deadline => self.on_deadline(),
            Input::Link { peer, state } => self.on_link(peer, state),
        }
        self.publish_ring();
        self.publish_failures();
        self.seal_output();
    }

    /// The bug planted in it.
    pub fn planted(&self) -> Planted {
        self.planted
    }

    /// When to call `handle` with [`Input::Deadline`] at the latest.
    pub fn next_deadline(&self) -> Option<Time> {
        let layers = Time::earlier(self.dissemination_deadline(), self.metadata_deadline());
        Time::earlier(Time::earlier(self.timers.next(), self.sync.next_deadline()), layers)
    }

    /// Whether this node answers replica reads.
    pub(crate) fn is_ready(&self) -> bool {
        self.catching_up_from.is_empty()
            && self.membership.is_sure()
            && self.topology.phase(self.identity) != Some(Phase::Joining)
    }

    fn on_client(&mut self, request_id: RequestId, request: ClientRequest) {
        let is_dcc = self.siblings.is_some();
        let is_admin = matches!(request, ClientRequest::Ring | ClientRequest::Leave | ClientRequest::Status);
        if self.topology.phase(self.identity) == Some(Phase::Left) && !is_admin {
            self.counters.requests_refused += 1;
            let message = format!("{} has left the cluster: ask another node", self.identity);
            let error = ClientError { kind: ClientErrorKind::Unavailable, message };
            return self.output.reply.push((request_id, ClientResponse::Failed(error)));
        }
        let requester = Requester::Client(request_id);
        let mut write = |key, value, options, context| {
            let write = ClientWrite { key, value, options, context };
            by_policy!(self, P => self.coordinate_write::<P>(requester, write))
        };
        let response = match request {
            ClientRequest::Put { key, value, level } => return write(key, Some(value), level.into(), Vec::new()),
            ClientRequest::Delete { key, level } => return write(key, None, level.into(), Vec::new()),
            ClientRequest::PutWith { key, value, options } => return write(key, value, options, Vec::new()),
            ClientRequest::Write { key, value, level, context } if is_dcc || context.is_empty() => {
                return write(key, value, level.into(), context);
            }
            ClientRequest::Write { .. } => {
                let message = "the cluster uses the conflict policy lww, which does not support causal contexts\n\
                     help: write without a context, or set conflict: dcc";
                ClientResponse::Failed(self.counters.refuse(CoverageProbe::ContextRefused, message.into()))
            }
            ClientRequest::Get { key, level } => {
                return by_policy!(self, P => self.coordinate_read::<P>(requester, key, level.into()));
            }
            ClientRequest::GetWith { key, options } => {
                return by_policy!(self, P => self.coordinate_read::<P>(requester, key, options));
            }
            ClientRequest::Scan { range, limit, level } => {
                return by_policy!(self, P => self.coordinate_scan::<P>(requester, range, limit, level));
            }
            ClientRequest::Repair => return self.begin_repair(request_id),
            ClientRequest::Publish { payload } => self.publish(payload),
            ClientRequest::Deliveries { after, limit } => self.deliveries(after, limit),
            ClientRequest::Members { after, limit } => self.known_members(after, limit),
            ClientRequest::Options { after, limit } => self.known_options(after.as_deref(), limit),
            ClientRequest::SetOption { name, value } => self.set_option(&name, &value),
            ClientRequest::Overlay => self.overlay(),
            ClientRequest::Ring => ClientResponse::Ring(self.ring_report()),
            ClientRequest::Leave => return self.leave(request_id),
            ClientRequest::Remove { node } => return self.remove_member(request_id, node),
            ClientRequest::Status => ClientResponse::Status(self.status()),
            ClientRequest::Locate { key } => ClientResponse::Replicas(self.ring.replicas(&key).to_vec()),
            ClientRequest::LocalScan { limit: 0, .. } => {
                self.counters.refusal("the limit of the scan is 0: ask for at least one entry")
            }
            ClientRequest::LocalScan { after, limit } => self.local_scan(after.as_ref(), limit as usize),
        };
        self.output.reply.push((request_id, response));
    }

    fn on_peer(&mut self, from: NodeId, message: PeerMessage) {
        let (view, message) = match message {
            PeerMessage::InView { view, message } => (view, *message),
            message => (View::INITIAL, message),
        };
        // Who joins is unknown here; who left may have missed it, and may still have requests in work.
        let may_speak = self.topology.phase(from).is_some() || matches!(message, PeerMessage::Ring(_));
        if !may_speak && self.membership.is_stranger(from) {
            return; // It is linked and has not said yet that it joins: that is on its way.
        }
        if from == self.identity || !may_speak {
            return self.counters.note_invalid();
        }
        let traffic = Traffic::of(&message);
        self.detector.on_heard(from, traffic, self.now.time, &mut self.counters, &mut self.output.events);
        let of_other_policy = match &message {
            PeerMessage::Heartbeat
            | PeerMessage::Dissemination(_)
            | PeerMessage::Metadata(_)
            | PeerMessage::Ring(_) => false,
            PeerMessage::InView { .. } => true,
            PeerMessage::Causal(_) => self.siblings.is_none(),
            _ => self.siblings.is_some(),
        };
        if of_other_policy {
            return self.counters.note_invalid();
        }
        if message.is_about_owners() && view != self.topology.view() {
            let served = planted!(self.planted, OtherViewServed) && !matches!(message, PeerMessage::Sync(_));
            if !served {
                return self.on_other_view(from);
            }
        }
        match message {
            PeerMessage::InView { .. } => {} // Refused above.
            PeerMessage::Ring(message) => self.on_ring(from, message),
            PeerMessage::Causal(message) => self.on_causal(from, message),
            PeerMessage::Heartbeat => {
                self.counters.heartbeats_received += 1;
                if self.detector.answers_heartbeat(from, self.now.time) {
                    self.counters.heartbeats_sent += 1;
                    self.send(from, Lane::Control, PeerMessage::Heartbeat);
                }
            }
            PeerMessage::Write { operation, key, version } => {
                self.serve_write::<Register>(from, operation, None, key, version);
            }
            PeerMessage::WriteAck { operation } => self.on_write_ack::<Register>(from, operation),
            PeerMessage::Read { operation, key, digest_only } => {
                self.serve_read::<Register>(from, operation, None, &key, digest_only);
            }
            PeerMessage::ReadReply { operation, answer } => self.on_read_reply::<Register>(from, operation, answer),
            PeerMessage::Sync(message) => self.on_sync(from, message),
            PeerMessage::StandInWrite { operation, owner, key, version } => {
                self.serve_write::<Register>(from, operation, Some(owner), key, version);
            }
            PeerMessage::StandInRead { operation, owner, key, digest_only } => {
                self.serve_read::<Register>(from, operation, Some(owner), &key, digest_only);
            }
            PeerMessage::Merge { operation, entries } => self.serve_merge::<Register>(from, operation, entries),
            PeerMessage::Dissemination(message) => self.on_dissemination(DisseminationInput::Peer { from, message }),
            PeerMessage::Metadata(message) => self.on_metadata_message(from, message),
            PeerMessage::MergeAck { operation, foreign } => self.on_merge_ack::<Register>(from, operation, &foreign),
            PeerMessage::Scan { operation, range, limit } => {
                self.serve_scan::<Register>(from, operation, &range, limit)
            }
            PeerMessage::ScanReply { operation, from: begin, answer } => {
                self.on_scan_reply::<Register>(from, operation, &begin, answer);
            }
        }
    }

    fn on_link(&mut self, peer: NodeId, state: Link) {
        if peer == self.identity {
            self.counters.messages_invalid += 1;
            return;
        }
        if !self.topology.is_member(peer) {
            self.on_strangers_link(peer, state);
            return;
        }
        self.detector.on_link(peer, state, self.now.time, &mut self.counters, &mut self.output.events);
        self.on_sync_link(peer, state);
        self.on_dissemination(DisseminationInput::Link { peer, state });
        if state == Link::Up {
            self.on_ring_link(peer);
            self.on_owner_linked(peer);
        }
    }

    fn on_deadline(&mut self) {
        while let Some(timer) = self.timers.take_due(self.now.time) {
            match timer {
                Timer::Heartbeat => {
                    self.send_heartbeats();
                    self.on_ring_tick();
                    self.timers.set(self.now.time.plus_ms(self.config.heartbeats_ms().0), Timer::Heartbeat);
                }
                Timer::Sweep => {
                    self.store.sweep(self.now.wall, &mut self.output.durable, &mut self.counters);
                    self.sweep_hints();
                    self.drop_forgotten();
                    self.timers.set(self.now.time.plus_ms(SWEEP_INTERVAL_MS), Timer::Sweep);
                }
                Timer::HandOff(owner) => self.on_handoff_turn(owner),
                Timer::Unacknowledged(id) => by_policy!(self, P => self.on_unacknowledged::<P>(id)),
                Timer::Retry(id) => by_policy!(self, P => self.on_retry::<P>(id)),
                Timer::RequestTimeout(id) => by_policy!(self, P => self.on_request_timeout::<P>(id)),
                Timer::Suspicion(peer) => self.on_suspicion(peer),
                Timer::Repair => self.answer_repairs(),
                Timer::Exchange => self.on_exchange_timer(),
            }
        }
        if self.sync.next_deadline().is_some_and(|at| at <= self.now.time) {
            self.on_sync_deadline();
        }
        if self.dissemination_deadline().is_some_and(|at| at <= self.now.time) {
            self.on_dissemination(DisseminationInput::Deadline);
        }
        if self.metadata_deadline().is_some_and(|at| at <= self.now.time) {
            self.on_metadata_deadline();
        }
    }

    fn send_heartbeats(&mut self) {
        // The overlay's links stay, however seldom there is news.
        let overlay = self.broadcast.as_ref().map(|host| host.layer().peers());
        let is_needed = |peer| overlay.is_some_and(|peers| peers.contains(peer));
        let Round { heartbeats, hang_up } =
            self.detector.tick(self.now.time, is_needed, &mut self.counters, &mut self.output.events);
        for peer in hang_up {
            self.counters.links_given_up += 1;
            self.output.hang_up.push(peer);
        }
        for peer in heartbeats {
            self.counters.heartbeats_sent += 1;
            self.send(peer, Lane::Control, PeerMessage::Heartbeat);
        }
    }

    pub(crate) fn send(&mut self, to: NodeId, lane: Lane, message: PeerMessage) {
        assert!(to != self.identity, "a message to itself");
        self.detector.on_sent(to, Traffic::of(&message), self.now.time);
        self.output.send.push(Send { to, lane, message });
    }

    /// Merges a version of an owned key into the store; whether it was newer.
    pub(crate) fn apply(&mut self, key: Key, version: Version) -> bool {
        self.store.merge(self.now.wall, key, version, &mut self.output.durable, &mut self.counters)
    }

    /// Writes the mark that this node is ready.
    pub(crate) fn note_caught_up(&mut self) {
        self.note_mark();
        self.output.events.push(Event::CaughtUp);
    }

    /// The same, without a word.
    pub(crate) fn note_mark(&mut self) {
        self.output.durable.puts.push(disk_format::caught_up_entry(self.ring_fingerprint));
    }
}
