//! Connects the dissemination layer, which implements the broadcast protocols, to the node. The
//! layer's messages are sent on the control lane, which is the stream with the highest priority.
//! Delivered broadcasts wait in an inbox until a client fetches them.
//!
//! The inbox is a bounded window over all deliveries, which are numbered from 1 in each process. A
//! client that falls behind is told how many it missed. The inbox is not durable.
//!
//! Metadata changes are also broadcast. A tag byte in front of each payload gives its kind.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::dissemination::{Dissemination, DisseminationInput, Effects, INBOX_MAX, Peers};
use super::{Context, Gossip};
use crate::api::client::{ClientResponse, Delivered};
use crate::api::io::{Lane, Link};
use crate::api::overlay::{BROADCASTS_MAX, OverlayBroadcast, OverlayPeer, OverlayReport};
use crate::api::peer::PeerMessage;
use crate::api::peer::dissemination::Payload;
use crate::common::codec::FRAME_LENGTH_MAX;
use crate::common::types::{NodeId, Now, Time, Value};
use crate::config::ClusterConfig;
use crate::context::NodeContext;
use crate::planted::Planted;
use crate::ring::Ring;
use crate::storage::metadata::map::{Name, Record};

/// The maximum number of payload bytes in the inbox.
const INBOX_BYTES_MAX: usize = 4 << 20;
/// The maximum number of payload bytes in one response.
const PAGE_BYTES_MAX: usize = 256 << 10;
/// The maximum encoded size of the deliveries in one response, which must fit into a frame.
const PAGE_ENCODED_MAX: usize = FRAME_LENGTH_MAX - 1_024;

/// The tag of an application payload.
const APPLICATION: u8 = 0;
/// The tag of a list of metadata records.
const METADATA: u8 = 1;

/// The dissemination layer and its inbox.
#[derive(Debug)]
pub(super) struct BroadcastService {
    layer: Dissemination,
    inbox: VecDeque<Delivered>,
    /// The total size of the payloads in `inbox`.
    bytes: usize,
    /// The number of application broadcasts delivered so far.
    count: u64,
    /// Delivered metadata changes, which are applied at the end of the current input.
    announced: Vec<Vec<(Name, Record)>>,
    /// The number of payloads with an unknown tag or undecodable records.
    malformed: u64,
}

impl BroadcastService {
    /// Starts the layer, if it is configured, and returns it with its initial effects.
    pub(super) fn start(
        config: &ClusterConfig,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        ring: &Ring,
        seed: &[u8; 32],
        now: Now,
    ) -> Option<(Box<BroadcastService>, Effects)> {
        let dissemination = config.dissemination.as_ref()?;
        let mut members = config.members.clone();
        if !members.contains(&identity) {
            // The configuration lists only founding members, so a joining node adds itself.
            members.push(identity);
        }
        members.sort_unstable();
        let members = Arc::from(members);

        // Configured contacts show that the operator wants the nodes to join through them.
        let prefers_linked = config.is_large() && dissemination.hyparview.contacts.is_empty();
        let linked = if prefers_linked { ring.neighbours(identity) } else { Vec::new() };
        let (mut layer, effects) =
            Dissemination::unstarted(dissemination, planted, identity, incarnation, members, seed, now.time)
                .start(linked, now.time);
        layer.set_transient_tag(METADATA);
        let inbox = VecDeque::new();
        let announced = Vec::new();
        Some((Box::new(BroadcastService { layer, inbox, bytes: 0, count: 0, announced, malformed: 0 }), effects))
    }

    pub(super) fn layer(&self) -> &Dissemination {
        &self.layer
    }

    pub(super) fn set_near_neighbors(&mut self, count: u8, seed: &[u8; 32], now: Time) {
        self.layer.set_near_neighbors(count, seed, now);
    }

    pub(super) fn set_retention(&mut self, kib: usize) {
        self.layer.set_retention(kib);
    }

    /// Moves the delivered broadcasts from `effects` to the inbox or to `announced`, depending on
    /// their tag. Drops the oldest broadcasts if the inbox exceeds its limits.
    fn deliver(&mut self, effects: &mut Effects) {
        for delivery in effects.delivered.drain(..) {
            let payload = match delivery.message.payload.0.split_first() {
                Some((&APPLICATION, payload)) => Value(payload.to_vec()),
                Some((&METADATA, records)) => {
                    match postcard::from_bytes(records) {
                        Ok(records) => self.announced.push(records),
                        Err(_) => self.malformed += 1,
                    }
                    continue;
                }
                _ => {
                    self.malformed += 1;
                    continue;
                }
            };

            self.count += 1;
            self.bytes += payload.0.len();
            self.inbox.push_back(Delivered { number: self.count, id: delivery.message.id, payload });
        }

        while self.inbox.len() > INBOX_MAX || self.bytes > INBOX_BYTES_MAX {
            let oldest = self.inbox.pop_front().expect("an overfull inbox is nonempty");
            self.bytes -= oldest.payload.0.len();
        }
    }

    /// Returns up to `limit` broadcasts from the inbox whose numbers are greater than `after`.
    fn fetch(&self, after: u64, limit: usize) -> ClientResponse {
        let first = self.count + 1 - self.inbox.len() as u64;
        let begin = (after.saturating_add(1)).clamp(first, self.count + 1);
        let mut bytes = 0;
        let mut encoded = 0;
        let deliveries: Vec<Delivered> = self
            .inbox
            .iter()
            .skip((begin - first) as usize)
            .take(limit)
            .take_while(|delivered| {
                bytes += delivered.payload.0.len();
                encoded += postcard::serialized_size(delivered).expect("messages of this crate always serialize");
                bytes <= PAGE_BYTES_MAX && encoded <= PAGE_ENCODED_MAX
            })
            .cloned()
            .collect();
        let next = deliveries.last().map_or(begin - 1, |last| last.number);
        let missed = begin.saturating_sub(after.saturating_add(1));
        ClientResponse::Deliveries { deliveries, next, missed, incarnation: self.layer.incarnation() }
    }
}

/// Builds a payload from a tag byte and its content.
fn tagged(tag: u8, content: &[u8]) -> Payload {
    assert!(content.len() < Payload::TAGGED_MAX, "a payload of {} bytes was made", content.len());
    Payload(core::iter::once(tag).chain(content.iter().copied()).collect())
}

/// The error message for requests to a cluster without dissemination.
const SWITCHED_OFF: &str =
    "this cluster has no dissemination: add `dissemination: {protocol: plumtree}` to its settings";

impl Gossip {
    /// Passes an input to the dissemination layer. Without a layer, peer messages count as invalid.
    pub(crate) fn on_dissemination(&mut self, cx: &mut Context<'_>, input: DisseminationInput) {
        let Some(mut service) = self.broadcast.take() else {
            cx.node.counters.messages_invalid += u64::from(matches!(input, DisseminationInput::Peer { .. }));
            return;
        };
        let effects = service.layer.step(cx.node.now.time, input);
        self.apply_dissemination_effects(cx, &mut service, effects);
        let announced = core::mem::take(&mut service.announced);
        cx.node.counters.messages_invalid += core::mem::take(&mut service.malformed);
        self.broadcast = Some(service);
        for records in announced {
            self.on_announced(cx, records);
        }
    }

    /// Broadcasts metadata records, which must fit into one payload.
    pub(super) fn announce(&mut self, cx: &mut Context<'_>, records: &[(Name, Record)]) {
        self.on_dissemination(
            cx,
            DisseminationInput::Publish(tagged(
                METADATA,
                &postcard::to_vec(records).expect("messages of this crate always serialize"),
            )),
        );
    }

    /// Sends messages and delivers broadcasts. A recipient that is not a member is reported to the
    /// layer as a failed link.
    pub(super) fn apply_dissemination_effects(
        &mut self,
        cx: &mut Context<'_>,
        service: &mut BroadcastService,
        mut effects: Effects,
    ) {
        let mut unknown: Vec<NodeId> = Vec::new();
        loop {
            service.deliver(&mut effects);
            for (to, message) in effects.send {
                if cx.membership.ring().is_member(to) {
                    cx.membership.send(cx.node, to, Lane::Control, PeerMessage::Dissemination(message));
                } else {
                    cx.node.counters.messages_invalid += 1;
                    unknown.push(to);
                }
            }
            let Some(peer) = unknown.pop() else { return };
            effects = service.layer.step(cx.node.now.time, DisseminationInput::Link { peer, state: Link::Down });
        }
    }

    pub(crate) fn dissemination_deadline(&self) -> Option<Time> {
        self.broadcast.as_ref().and_then(|service| service.layer.next_deadline())
    }

    /// Handles a client's request to broadcast `payload`.
    pub(crate) fn publish(&mut self, cx: &mut Context<'_>, payload: Value) -> ClientResponse {
        let Some(service) = &self.broadcast else { return cx.node.counters.refusal(SWITCHED_OFF) };
        if payload.0.len() > Payload::LENGTH_MAX {
            let length = payload.0.len();
            let limit = Payload::LENGTH_MAX;
            return cx.node.counters.refusal(format!("the payload has {length} bytes, the limit is {limit}: split it"));
        }
        let id = service.layer.next_id();
        self.on_dissemination(cx, DisseminationInput::Publish(tagged(APPLICATION, &payload.0)));
        ClientResponse::Published { id }
    }

    /// Handles a client's request for the broadcasts delivered after number `after`.
    pub(crate) fn deliveries(&mut self, cx: &mut Context<'_>, after: u64, limit: u32) -> ClientResponse {
        match &self.broadcast {
            None => cx.node.counters.refusal(SWITCHED_OFF),
            Some(_) if limit == 0 => cx.node.counters.refusal("the limit is 0: ask for at least one broadcast"),
            Some(service) => service.fetch(after, limit as usize),
        }
    }

    /// Reports this node's neighbors and how the newest broadcasts arrived.
    pub(crate) fn overlay(&mut self, cx: &mut Context<'_>) -> ClientResponse {
        match self.overlay_report(cx.node, BROADCASTS_MAX) {
            Some(report) => ClientResponse::Overlay(report),
            None => cx.node.counters.refusal(SWITCHED_OFF),
        }
    }

    /// Builds an overlay report with at most `broadcasts_max` broadcasts. Returns `None` if
    /// dissemination is disabled.
    pub(crate) fn overlay_report(&self, node: &NodeContext, broadcasts_max: usize) -> Option<OverlayReport> {
        let layer = &self.broadcast.as_ref()?.layer;
        let eager = layer.links().map_or(&[][..], |(eager, _)| eager);
        let active = layer.peers().iter().map(|peer| OverlayPeer { peer, eager: eager.contains(&peer) }).collect();
        let broadcasts = layer.log().ids().rev().take(broadcasts_max).filter_map(|id| {
            let held = layer.log().held(id)?;
            let age_us = node.now.time.0.saturating_sub(held.at.0) / 1_000;
            Some(OverlayBroadcast { id, from: held.from, hops: held.round, age_us })
        });
        Some(OverlayReport {
            node: node.identity,
            incarnation: node.incarnation,
            is_full: matches!(layer.peers(), Peers::All { .. }),
            active,
            passive: layer.passive_view().to_vec(),
            broadcasts: broadcasts.collect(),
        })
    }
}
