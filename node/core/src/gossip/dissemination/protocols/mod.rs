//! The broadcast protocols and the [`Broadcast`] trait that they implement.
//!
//! The message log detects duplicates and has an *archive* of recent broadcasts for forwarding. The
//! *digest exchange* runs alongside every protocol and recovers missed broadcasts. A broadcast's
//! `round` is the number of hops that it has traveled.

pub(crate) mod digest_exchange;
mod direct;
mod periodic;
mod plumtree;
mod rumor;
mod spanning_tree;

use alloc::boxed::Box;
use core::fmt::Debug;

use rand_chacha::ChaCha8Rng;

use self::direct::Direct;
use self::periodic::Periodic;
use self::plumtree::Plumtree;
use self::rumor::Rumor;
use self::spanning_tree::Tree;
use super::counters::DisseminationCounters;
use super::effects::{Delivery, Effects};
use super::log::MessageLog;
use super::peer_sampling::Peers;
use crate::api::peer::dissemination::{DisseminationMessage, Message, MessageId};
use crate::common::types::{NodeId, Time};
use crate::config::dissemination::{BroadcastKind, DisseminationConfig};
use crate::planted;
use crate::planted::Planted;

/// The state that a protocol borrows while it handles one input.
pub(super) struct Context<'a> {
    pub(super) now: Time,
    pub(super) identity: NodeId,
    /// The peers that the protocol may send to.
    pub(super) peers: Peers<'a>,
    pub(super) log: &'a mut MessageLog,
    pub(super) counters: &'a mut DisseminationCounters,
    pub(super) effects: &'a mut Effects,
    /// The bug that is enabled on purpose for testing, if any.
    pub(super) planted: Planted,
}

impl Context<'_> {
    pub(super) fn send(&mut self, to: NodeId, message: DisseminationMessage) {
        assert!(to != self.identity, "a node sent a message to itself");
        self.effects.send.push((to, message));
    }

    /// Forwards an archived broadcast. Returns `false` if it is not in the archive.
    pub(super) fn send_gossip(&mut self, to: NodeId, id: MessageId) -> bool {
        let Some((round, message)) = self.log.to_send(id) else { return false };
        self.send(to, DisseminationMessage::Gossip { round, message });
        true
    }

    /// Records a received broadcast and delivers it if it is new. Returns whether it was new.
    pub(super) fn receive(&mut self, from: NodeId, round: u16, message: Message) -> bool {
        self.counters.payloads_received += 1;
        if !self.log.take(self.now, &message, round, Some(from)) {
            self.counters.payloads_duplicate += 1;
            if planted!(self.planted, BroadcastDeliveredTwice) {
                self.effects.delivered.push(Delivery { message, round });
            }
            return false;
        }
        self.counters.delivered += 1;
        self.effects.delivered.push(Delivery { message, round });
        true
    }
}

/// A protocol that spreads broadcasts.
pub(super) trait Broadcast: Debug + Send {
    /// Spreads a broadcast that this node published. It is already in the log.
    fn publish(&mut self, context: &mut Context<'_>, id: MessageId);

    /// Handles a broadcast that arrived through the digest exchange and is already delivered.
    fn learned(&mut self, context: &mut Context<'_>, from: NodeId, id: MessageId);

    /// Handles a peer's message. Returns `false` if it does not belong to this protocol.
    fn on_message(&mut self, context: &mut Context<'_>, from: NodeId, message: DisseminationMessage) -> bool;

    /// Handles a new neighbor. `spare` means that it replaces a neighbor outside the broadcast
    /// tree.
    fn neighbor_up(&mut self, _context: &mut Context<'_>, _peer: NodeId, _spare: bool) {}

    /// Handles the loss of a neighbor.
    fn neighbor_down(&mut self, _context: &mut Context<'_>, _peer: NodeId) {}

    /// Runs the work that is due.
    fn on_deadline(&mut self, _context: &mut Context<'_>) {}

    /// Returns the time at which `on_deadline` is due.
    fn next_deadline(&self) -> Option<Time> {
        None
    }

    /// Returns the eager neighbors, which receive complete broadcasts, and the lazy neighbors,
    /// which receive only IDs. Returns `None` if the protocol does not distinguish them.
    fn links(&self) -> Option<(&[NodeId], &[NodeId])> {
        None
    }

    /// Returns the number of entries in the tables that must stay bounded.
    fn state_size(&self) -> usize {
        0
    }

    /// Describes a violated invariant, if there is one. Tests and simulations use this.
    fn flaw(&self, _peers: Peers<'_>) -> Option<alloc::string::String> {
        None
    }
}

/// Creates the configured protocol.
pub(super) fn make(config: &DisseminationConfig, rng: ChaCha8Rng, now: Time) -> Box<dyn Broadcast> {
    match config.protocol {
        BroadcastKind::Direct => Box::new(Direct),
        BroadcastKind::Periodic => Box::new(Periodic),
        BroadcastKind::Rumor => Box::new(Rumor::new(config.rumor.clone(), rng, now)),
        BroadcastKind::Tree => Box::new(Tree::new(config.tree.fan_out)),
        BroadcastKind::Plumtree => Box::new(Plumtree::new(config.plumtree.clone())),
    }
}
