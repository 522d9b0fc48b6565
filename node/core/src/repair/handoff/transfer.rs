//! Transfers the hints of a leaving node to other members. A *hint* is a write that is stored for
//! an unreachable replica, the hint's *owner*. Without a transfer, the leaving node would have to
//! wait for the owner to return. The new holder stores the hints as fallback copies and delivers
//! them when the owner returns.
//!
//! Invariants:
//! - A record is removed only when its new holders have acknowledged that exact content as durable. A
//!   member that did not respond may have it too, which is harmless.
//! - After a transfer, a node does not report that it holds no hints ([`RingMessage::NothingKept`])
//!   until the ring changes again. The new holder may already have reported that it has no hints
//!   from before the current view (version of the member list), and it marks the record as old only
//!   in the next view.
//!
//! Limitations:
//! - The new holder computes the time to live from the current tombstone grace period, even if that
//!   was raised after the hint was first stored.
//! - The node cannot finish leaving while clients send it so many writes for the absent member that
//!   a transfer is always in flight.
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
use crate::planted;
use crate::ring::topology::Phase;
use crate::storage::hints::content::HintContent;

/// The number of additional ring nodes to consider as hint holders, per replica of the key.
const WALK_PER_REPLICA: usize = 8;

/// A hint in flight to another member.
#[derive(Debug)]
pub(crate) struct Transfer {
    /// The unreachable replica that the hint is meant for.
    pub(crate) owner: NodeId,
    /// The member that takes over the hint.
    pub(crate) to: NodeId,
    pub(crate) key: Key,
    pub(crate) content: HintContent,
}

impl HintedHandoff {
    /// Abandons the transfers of hints for `owner`. Returns whether there were any.
    pub(super) fn give_up_transfers(&mut self, owner: NodeId) -> bool {
        let before = self.transfers.len();
        self.transfers.retain(|_, transfer| transfer.owner != owner);
        self.transfers.len() < before
    }

    /// Records a transfer that was sent as `operation`.
    pub(crate) fn on_transfer_sent(&mut self, operation: OperationId, transfer: Transfer) {
        self.transfers.insert(operation, transfer);
    }

    /// Handles the acknowledgment of a write. If that write was a transfer, this returns the hint's
    /// owner. The last acknowledgment removes the hint.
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
        let is_stored = transfers.values().all(|transfer| transfer.owner != owner || transfer.key != key);
        self.has_transferred = true;
        if is_stored && self.queues.remove(owner, &key, &content, &mut cx.output.durable).is_some() {
            cx.counters.hints_rerouted += 1;
        }
        if is_last {
            self.schedule_attempt(cx, owner, 0);
        }
        Some(owner)
    }
}

/// Chooses the members that take over a hint from this node. Successive attempts try the nodes
/// after the key's replicas, where coordinators look for fallbacks, and then the replicas.
pub(crate) fn choose_hint_holders(
    cx: &NodeContext,
    membership: &Membership,
    owner: NodeId,
    key: &Key,
    attempt: usize,
) -> Vec<NodeId> {
    let replicas = membership.ring().replicas(key).len();
    let mut candidates: Vec<NodeId> = membership.ring().walk(key).take((1 + WALK_PER_REPLICA) * replicas).collect();
    candidates.rotate_left(replicas);
    let stays = |node: &NodeId| matches!(membership.topology().phase(*node), Some(Phase::Entering | Phase::Normal));
    candidates
        .retain(|node| ![owner, cx.identity].contains(node) && stays(node) && membership.is_usable(*node, cx.now.time));

    // With a sloppy quorum, one of the holders may already have the only other copy of the write.
    let needs_two = cx.config.sloppy && replicas > 1 && !planted!(cx.planted, TransferMergesCopies);
    let count = if needs_two { 2 } else { 1 };
    if candidates.len() < count {
        return Vec::new();
    }
    (attempt..attempt + count).map(|index| candidates[index % candidates.len()]).collect()
}
