//! Admits a peer only if its store is more recent than the tombstones that this node has removed.
//!
//! Each new link is checked, because its peer may have been restored. The peer's messages wait for one round trip. An
//! outdated peer never passes, so its data reaches no read, repair, hint or transfer of this node.

use alloc::format;
use alloc::vec::Vec;

use super::{Expiry, grace_ns, is_guarded, send};
use crate::api::io::Event;
use crate::api::peer::{ExpiryMessage, PeerMessage};
use crate::common::types::{NodeId, WallTime};
use crate::repair::Context;
use crate::storage::receipts::Requirement;

/// The maximum number of messages that wait for the admission of one peer. Further messages are lost.
const HELD_MAX: usize = 256;

/// The reason why a node refuses to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{node} refuses to serve, because its data could bring deleted keys back: {peer} has removed tombstones that \
     expired while {node} or the node that it copied from was away, or after its backup was made\n\
     help: rebuild {node}: move its data directory away and start it again, so that it copies the data from the other \
     replicas"
)]
pub struct Outdated {
    node: NodeId,
    peer: NodeId,
}

impl Expiry {
    /// Returns the reason why this node must not serve, if there is one.
    pub(crate) fn outdated(&self, node: NodeId) -> Option<Outdated> {
        self.receipts.outdated_by.map(|peer| Outdated { node, peer })
    }

    /// Requires a check of the peer at the other end of a new link.
    pub(crate) fn on_hello(&mut self, peer: NodeId) {
        if self.receipts.required.contains_key(&peer) {
            self.unchecked.insert(peer, Vec::new());
        }
    }

    /// Returns whether the messages of `peer` must wait for its admission.
    pub(crate) fn is_unchecked(&self, peer: NodeId) -> bool {
        self.unchecked.contains_key(&peer)
    }

    /// Keeps a message until its sender is admitted.
    pub(crate) fn hold(&mut self, from: NodeId, message: PeerMessage) {
        if let Some(held) = self.unchecked.get_mut(&from).filter(|held| held.len() < HELD_MAX) {
            held.push(message);
        }
    }

    /// Checks a newly linked peer, and warns it of the other nodes that are outdated.
    pub(super) fn greet(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        for (node, requirement) in &self.receipts.required {
            if requirement.is_given_up && *node != peer {
                send(cx, peer, ExpiryMessage::GivenUp(*node, requirement.since));
            }
        }

        let Some(requirement) = self.receipts.required.get(&peer) else { return };
        if cx.membership.has_version_3(peer) {
            send(cx, peer, ExpiryMessage::Check(requirement.since));
        } else if requirement.is_given_up {
            cx.node.output.events.push(Event::Warning(format!(
                "{peer} is ignored, because it was away while tombstones expired and could bring deleted keys back\n\
                 help: upgrade {peer}, move its data directory away and start it again"
            )));
        } else {
            self.unchecked.remove(&peer);
        }
    }

    /// Repeats the checks that have no answer yet.
    pub(super) fn repeat_checks(&mut self, cx: &mut Context<'_>) {
        for peer in self.unchecked.keys() {
            if self.is_linked(cx, *peer) {
                send(cx, *peer, ExpiryMessage::Check(self.receipts.required[peer].since));
            }
        }
    }

    /// Answers a peer's check, or records that this node is outdated.
    pub(super) fn on_check(&mut self, cx: &mut Context<'_>, from: NodeId, since: WallTime) {
        if self.receipts.outdated_by.is_some() {
            return;
        }
        let receipt = self.receipts.received.get(&from).copied().unwrap_or(self.receipts.created);
        if receipt < since {
            // A store that was empty a moment ago is recent, whatever the peer's clock says.
            let is_young = self.is_new && cx.node.now.wall.0.abs_diff(self.started.0) < grace_ns(cx) / 2;
            let is_harmless = is_young || cx.storage.lww().table.is_empty();
            if is_guarded(cx.node) && !is_harmless {
                self.receipts.outdated_by = Some(from);
                return self.receipts.store(&mut cx.node.output.durable);
            }
            self.receipts.received.insert(from, since);
            self.receipts.store(&mut cx.node.output.durable);
        }
        send(cx, from, ExpiryMessage::Current(since));
    }

    /// Admits a peer that has passed the check, and returns the messages that it has sent so far.
    pub(super) fn on_current(&mut self, cx: &mut Context<'_>, from: NodeId, since: WallTime) -> Vec<PeerMessage> {
        let Some(requirement) = self.receipts.required.get_mut(&from) else { return Vec::new() };
        if since < requirement.since {
            return Vec::new();
        }
        if core::mem::take(&mut requirement.is_given_up) {
            self.receipts.store(&mut cx.node.output.durable);
        }
        self.unchecked.remove(&from).unwrap_or_default()
    }

    /// Records that a new store may copy data from `peer`, which no node may have called outdated so far.
    pub(super) fn note_source(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        let is_filling = (self.is_new || !self.receipts.sources.is_empty()) && !cx.membership.serves_all_ranges();
        if is_filling && self.receipts.sources.insert(peer) {
            self.receipts.store(&mut cx.node.output.durable);
        }
    }

    /// Adopts a peer's requirement while this node fetches its data, so that it copies nothing from an outdated node.
    /// If the warning comes too late for that, this node is outdated too.
    pub(super) fn on_given_up(&mut self, cx: &mut Context<'_>, from: NodeId, node: NodeId, since: WallTime) {
        let is_known = self.receipts.required.get(&node).is_some_and(|requirement| requirement.since >= since);
        let is_peer = node != cx.node.identity && cx.membership.topology().is_member(node);
        if !is_guarded(cx.node) || is_known || !is_peer || cx.membership.serves_all_ranges() {
            return;
        }
        let was_warned = self.receipts.required.get(&node).is_some_and(|requirement| requirement.is_given_up);
        if !was_warned && self.receipts.sources.contains(&node) && !cx.storage.lww().table.is_empty() {
            self.receipts.outdated_by = Some(from);
        }
        self.give_up(cx, node, since);
    }

    /// Stops waiting for `node`, and admits it again only with a store that is at least as recent as `since`.
    pub(super) fn give_up(&mut self, cx: &mut Context<'_>, node: NodeId, since: WallTime) {
        self.receipts.required.insert(node, Requirement { since, is_given_up: true });
        self.receipts.store(&mut cx.node.output.durable);
        self.unchecked.entry(node).or_default();
        if self.is_linked(cx, node) {
            self.greet(cx, node);
        }
    }
}
