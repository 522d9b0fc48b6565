//! Gives a node that catches up or gains a range the deletes of that range under `dcc`.
//!
//! A delete soon leaves no trace except in the clocks, which a Merkle session does not transfer. A node with only
//! the values would accept a deleted value from a restored backup or an old hint. Its comparison with a *source*,
//! a peer from which it fetches a range, therefore counts only when it has also adopted that peer's clocks (see
//! `storage::causal::range_clocks`). The former owners keep the range until then.

use alloc::collections::BTreeSet;

use super::{Context, Repair};
use crate::common::types::NodeId;
use crate::membership::failure_detector::Liveness;
use crate::planted;

/// Returns whether this node waits for the clocks of its sources.
fn learns_deletes(cx: &Context<'_>) -> bool {
    cx.storage.is_dcc() && !cx.storage.causal().omits_comparisons() && !planted!(cx.node.planted, DeletesNotLearned)
}

/// Returns whether this node may hold values that one of its finished sources has deleted.
pub(super) fn may_lack_deletes(cx: &Context<'_>) -> bool {
    cx.storage.is_dcc() && !cx.storage.causal().table_ref().is_empty() && !learns_deletes(cx)
}

impl Repair {
    /// Returns whether `peer` is a source whose deletes this node still lacks.
    pub(super) fn awaits_deletes(&self, cx: &Context<'_>, peer: NodeId) -> bool {
        learns_deletes(cx)
            && self.vector.as_ref().is_some_and(|vector| !vector.exchanges.has_learned_from(peer))
            && cx.membership.sources().any(|source| source == peer)
    }

    /// Discards the results of earlier views, which did not cover the ranges that this node has just gained.
    pub(crate) fn forget_learned_deletes(&mut self, cx: &mut Context<'_>) {
        if !learns_deletes(cx) {
            return;
        }
        let Some(vector) = self.vector.as_mut() else { return };
        for peer in cx.membership.sources() {
            vector.exchanges.learn_again(peer);
        }
    }

    /// Restarts the interrupted exchanges with the sources, because the schedule may be slow or off.
    pub(crate) fn fetch_deletes(&mut self, cx: &mut Context<'_>) {
        for peer in BTreeSet::from_iter(cx.membership.sources()) {
            if self.awaits_deletes(cx, peer)
                && cx.membership.liveness(peer, cx.node.now.time) == Liveness::Alive
                && let Some(vector) = self.vector.as_mut().filter(|vector| !vector.exchanges.awaits_comparison(peer))
            {
                vector.start(cx, peer);
            }
        }
    }

    /// Counts the comparison with a source whose clocks this node has just adopted.
    pub(super) fn on_deletes_learned(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        let again = cx.membership.on_compared(peer, true, may_lack_deletes(cx));
        if cx.membership.is_ready() {
            cx.membership.record_caught_up(cx.node);
        }
        for peer in again {
            self.request_fresh_session(cx, peer);
        }
    }
}
