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
use crate::api::peer::OperationId;
use crate::common::types::{Key, NodeId};
use crate::context::NodeContext;
use crate::membership::Membership;
use crate::ring::topology::Phase;
use crate::storage::hints::content::HintContent;

/// Nodes looked at on the ring for one that can keep a record, for each replica of its key.
const WALK_PER_REPLICA: usize = 8;

/// A record on its way to another member.
#[derive(Debug)]
pub(crate) struct Transfer {
    pub(crate) owner: NodeId,
    pub(crate) to: NodeId,
    pub(crate) key: Key,
    pub(crate) content: HintContent,
}

impl HintedHandoff {
    /// Gives up what is on its way to others and was kept for `owner`; whether there was anything.
    pub(super) fn give_up_transfers(&mut self, owner: NodeId) -> bool {
        let before = self.transfers.len();
        self.transfers.retain(|_, transfer| transfer.owner != owner);
        self.transfers.len() < before
    }

    /// Records a transfer that was sent as `operation`.
    pub(crate) fn on_transfer_sent(&mut self, operation: OperationId, transfer: Transfer) {
        self.transfers.insert(operation, transfer);
    }

    /// Handles the acknowledgment of a write. If that write was a transfer, this removes the hint
    /// and returns its owner.
    pub(crate) fn on_transfer_ack(
        &mut self,
        cx: &mut NodeContext,
        from: NodeId,
        operation: OperationId,
    ) -> Option<NodeId> {
        let transfers = &mut self.transfers;
        if transfers.get(&operation).is_none_or(|transfer| transfer.to != from) {
            return None;
        }
        let Transfer { owner, key, content, .. } = transfers.remove(&operation)?;
        let is_last = transfers.values().all(|transfer| transfer.owner != owner);
        self.has_transferred = true;
        if self.queues.remove(owner, &key, &content, &mut cx.output.durable).is_some() {
            cx.counters.hints_rerouted += 1;
        }
        if is_last {
            self.next_turn_in(cx, owner, 0);
        }
        Some(owner)
    }
}

/// Who can keep a record in the place of this node: first those behind the replicas of its key, where coordinators look for
/// fallbacks, then the replicas.
pub(crate) fn choose_hint_holder(
    cx: &NodeContext,
    membership: &Membership,
    owner: NodeId,
    key: &Key,
    attempt: usize,
) -> Option<NodeId> {
    let replicas = membership.ring().replicas(key).len();
    let mut near: Vec<NodeId> = membership.ring().walk(key).take((1 + WALK_PER_REPLICA) * replicas).collect();
    near.rotate_left(replicas);
    let stays = |node: &NodeId| matches!(membership.topology().phase(*node), Some(Phase::Entering | Phase::Normal));
    near.retain(|node| ![owner, cx.identity].contains(node) && stays(node) && membership.is_usable(*node, cx.now.time));
    near.get(attempt % near.len().max(1)).copied()
}
