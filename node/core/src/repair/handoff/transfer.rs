//! A node leaves while a member is out of reach that it keeps something for. It waits for nobody then: what it keeps goes on to members that
//! stay, who take it as fallback replicas take a write, and hand it over when its owner is back.
//!
//! Invariants:
//! - A record is removed here only when another member has acknowledged *that* content as durable. Whoever was asked and is silent
//!   may have it, too; the same content twice does no harm.
//! - A node that gave something away says nothing of what it keeps until the ring has changed again ([`RingMessage::NothingKept`]): who
//!   took it may have said already that it keeps nothing older than this view, and only marks it as older with the next one.
//!
//! Left out:
//! - Who takes a record counts its time to live with the grace of tombstones as it is then, so a grace that was raised since it was kept
//!   first applies to it, too.
//! - There is no end while clients have the node coordinate so many writes for the absent that one is always on its way.
//!
//! Source: Cassandra, whose nodes stream their hints to a live peer when they are decommissioned.
//!
//! [`RingMessage::NothingKept`]: crate::api::peer::RingMessage::NothingKept

use alloc::vec::Vec;

use super::delivery::HintedHandoff;
use crate::api::io::Lane;
use crate::api::peer::OperationId;
use crate::common::types::{Key, NodeId};
use crate::coordination::policy::{Data, Policy};
use crate::replica::Replica;
use crate::ring::topology::Phase;
use crate::storage::hints::content::Content;

/// Nodes looked at on the ring for one that can keep a record, for each replica of its key.
const WALK_PER_REPLICA: usize = 8;

/// A record on its way to another member.
#[derive(Debug)]
pub(super) struct Transfer {
    owner: NodeId,
    to: NodeId,
    key: Key,
    content: Content,
}

impl HintedHandoff {
    /// Gives up what is on its way to others and was kept for `owner`; whether there was anything.
    pub(super) fn give_up_transfers(&mut self, owner: NodeId) -> bool {
        let before = self.transfers.len();
        self.transfers.retain(|_, transfer| transfer.owner != owner);
        self.transfers.len() < before
    }
}

impl Replica {
    /// Sends what is kept for `owner`, which is out of reach, to members that stay. `attempt`: the others did not take it.
    pub(super) fn transfer_hints<P: Policy>(&mut self, owner: NodeId, entries: Vec<(Key, Content)>, attempt: usize) {
        let updates = P::kept_updates(self, &entries);
        assert!(updates.len() == entries.len(), "a cluster has one conflict policy");
        for ((key, content), (_, update)) in entries.into_iter().zip(updates) {
            let Some(to) = self.other_keeper(owner, &key, attempt) else { continue };
            let operation = self.coordinator.next_operation();
            self.send(to, Lane::Bulk, P::message(operation, Data::Write(Some(owner), key.clone(), update)));
            self.handoff.transfers.insert(operation, Transfer { owner, to, key, content });
        }
    }

    /// Who can keep a record in the place of this node: first those behind the replicas of its key, where coordinators look for
    /// fallbacks, then the replicas.
    fn other_keeper(&self, owner: NodeId, key: &Key, attempt: usize) -> Option<NodeId> {
        let replicas = self.ring.replicas(key).len();
        let mut near: Vec<NodeId> = self.ring.walk(key).take((1 + WALK_PER_REPLICA) * replicas).collect();
        near.rotate_left(replicas);
        let stays = |node: &NodeId| matches!(self.topology.phase(*node), Some(Phase::Entering | Phase::Normal));
        near.retain(|node| ![owner, self.identity].contains(node) && stays(node) && self.is_usable(*node));
        near.get(attempt % near.len().max(1)).copied()
    }

    /// A member has acknowledged a write; whether it was something that it keeps from now on in the place of this node.
    pub(crate) fn on_transferred(&mut self, from: NodeId, operation: OperationId) -> bool {
        let transfers = &mut self.handoff.transfers;
        if transfers.get(&operation).is_none_or(|transfer| transfer.to != from) {
            return false;
        }
        let Some(Transfer { owner, key, content, .. }) = transfers.remove(&operation) else { return false };
        let is_last = transfers.values().all(|transfer| transfer.owner != owner);
        self.handoff.has_transferred = true;
        if self.handoff.queues.remove(owner, &key, &content, &mut self.output.durable).is_some() {
            self.counters.hints_rerouted += 1;
        }
        if let Some(siblings) = &mut self.siblings {
            // What it wrote for the owner is no longer at hand.
            siblings.proxy_actors.end(owner);
        }
        if is_last {
            let (handoff, mut context) = self.handoff();
            handoff.next_turn_in(&mut context, owner, 0);
        }
        true
    }
}
