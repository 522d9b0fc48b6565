//! Keeps deleted keys from returning after their tombstones have expired under `lww`.
//!
//! A node removes expired tombstones only after a *round*, in which it repairs every neighbor ([`rounds`]). An outage
//! or a wrong clock therefore delays the removal instead of undoing a delete.
//!
//! Two kinds of store can still lack a removed tombstone: an old backup, and the store of a node on which the cluster
//! has *given up* because it was absent for the grace period. With `tombstone_expiry: guarded`, a round ends with a
//! *receipt*, a time that the neighbor stores. A node that has removed tombstones handles no message of a neighbor
//! until that neighbor has shown a recent enough receipt ([`admission`]). A neighbor without one is *outdated*, and
//! stops.
//!
//! Invariants:
//! - A receipt and the requirement that it meets come from the same clock, and a requirement is only raised to a
//!   receipt that is durable. No clock can therefore make a store outdated that has taken part in every round.
//! - Only the time during which a node runs counts as the absence of its peers.
//! - A node gives up on at most one neighbor, and only if most members agree. Rebuilding that neighbor thus loses no
//!   write that is on two disks, and the sides of a partition never give up on each other.

mod admission;
mod rounds;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

pub use self::admission::Outdated;
use self::rounds::Round;
use super::Context;
use crate::api::io::{Lane, Link};
use crate::api::peer::{ExpiryMessage, PeerMessage};
use crate::common::types::{NodeId, WallTime};
use crate::config::{Conflict, TombstoneExpiry};
use crate::context::NodeContext;
use crate::membership::failure_detector::Liveness;
use crate::storage::receipts::Receipts;

/// The state of the removal of tombstones.
#[derive(Debug)]
pub(crate) struct Expiry {
    receipts: Receipts,
    /// The wall clock at the start of this process.
    started: WallTime,
    /// Whether this process started with an empty disk.
    is_new: bool,
    /// The peers that are not admitted yet, and the messages that they have sent in the meantime.
    unchecked: BTreeMap<NodeId, Vec<PeerMessage>>,
    /// The time at which each peer's link was lost, or `None` while it is up.
    link_lost: BTreeMap<NodeId, Option<WallTime>>,
    round: Option<Round>,
    /// The time at which the latest round began.
    last_round: Option<WallTime>,
}

impl Expiry {
    /// Creates the state at boot. `newest_stamp` is the latest timestamp in the store, or `None` if the disk is empty.
    pub(crate) fn new(cx: &mut NodeContext, stored: Option<Receipts>, newest_stamp: Option<WallTime>) -> Expiry {
        let wall = cx.now.wall;
        // A store that has kept no receipts so far was in use when its newest version was written.
        let created = newest_stamp.map_or(wall, |stamp| stamp.min(wall));
        let mut receipts = stored.clone().unwrap_or(Receipts { created, ..Receipts::default() });
        if !is_guarded(cx) {
            receipts.required.clear();
            receipts.outdated_by = None;
        }
        if stored.map_or(is_guarded(cx), |stored| stored != receipts) {
            receipts.store(&mut cx.output.durable);
        }
        Expiry {
            unchecked: BTreeMap::new(),
            receipts,
            started: wall,
            is_new: newest_stamp.is_none(),
            link_lost: BTreeMap::new(),
            round: None,
            last_round: None,
        }
    }

    /// Handles a link that came up or went down.
    pub(super) fn on_link(&mut self, cx: &mut Context<'_>, peer: NodeId, state: Link) {
        if !is_guarded(cx.node) {
            return;
        }
        if state == Link::Up {
            self.link_lost.insert(peer, None);
            self.note_source(cx, peer);
            self.greet(cx, peer);
        } else {
            self.link_lost.entry(peer).or_default().get_or_insert(cx.node.now.wall);
        }
    }

    /// Handles a peer's message. Returns the messages that have waited for that peer's admission.
    pub(super) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        message: ExpiryMessage,
    ) -> Vec<PeerMessage> {
        match message {
            ExpiryMessage::Check(since) => self.on_check(cx, from, since),
            ExpiryMessage::Current(since) => return self.on_current(cx, from, since),
            _ if self.unchecked.contains_key(&from) => self.hold(from, PeerMessage::Expiry(message)),
            ExpiryMessage::GivenUp(node, since) => self.on_given_up(cx, from, node, since),
            ExpiryMessage::Receipt(time) => {
                self.receipts.received.insert(from, time);
                self.receipts.store(&mut cx.node.output.durable);
                send(cx, from, ExpiryMessage::ReceiptStored(time));
            }
            ExpiryMessage::ReceiptStored(time) => self.on_receipt_stored(cx, from, time),
            ExpiryMessage::AskAbsent(node) => {
                if self.is_absent(cx, node) {
                    send(cx, from, ExpiryMessage::Absent(node));
                }
            }
            ExpiryMessage::Absent(node) => self.on_absent(cx, from, node),
        }
        Vec::new()
    }

    fn is_linked(&self, cx: &Context<'_>, peer: NodeId) -> bool {
        self.link_lost.get(&peer) == Some(&None) || is_alive(cx, peer)
    }

    /// Returns whether this process has had no link to `node` for the grace period, although it tries to keep one.
    fn is_absent(&self, cx: &Context<'_>, node: NodeId) -> bool {
        if self.is_linked(cx, node) {
            return false;
        }
        let lost = self.link_lost.get(&node).copied().flatten().unwrap_or(self.started);
        let topology = cx.membership.topology();
        let is_watched = cx.node.config.is_full_mesh(topology.members().len())
            || topology.held().neighbours(cx.node.identity).contains(&node);
        is_guarded(cx.node) && is_watched && cx.node.now.wall.0.saturating_sub(lost.0) > grace_ns(cx)
    }
}

fn is_guarded(cx: &NodeContext) -> bool {
    cx.config.conflict == Conflict::Lww && cx.config.tombstone_expiry == TombstoneExpiry::Guarded
}

fn grace_ns(cx: &Context<'_>) -> u64 {
    cx.node.config.tombstone_grace_ms.saturating_mul(1_000_000)
}

fn is_alive(cx: &Context<'_>, peer: NodeId) -> bool {
    cx.membership.liveness(peer, cx.node.now.time) == Liveness::Alive
}

/// Sends a message if the peer understands it.
fn send(cx: &mut Context<'_>, to: NodeId, message: ExpiryMessage) {
    if cx.membership.has_version_3(to) {
        cx.membership.send(cx.node, to, Lane::Control, PeerMessage::Expiry(message));
    }
}
