//! The rounds that precede the removal of expired tombstones.
//!
//! ```text
//! set the expired tombstones aside -> compare with each neighbor -> each stores a receipt -> release the tombstones
//! ```
//!
//! A guarded node also runs rounds before its tombstones expire. They renew the receipts, so that a backup of a
//! neighbor stays valid for almost the entire grace period.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use super::{Expiry, grace_ns, is_alive, is_guarded, send};
use crate::api::io::Event;
use crate::api::peer::ExpiryMessage;
use crate::common::types::{NodeId, WallTime};
use crate::repair::Context;

/// The maximum number of rounds in one grace period.
const ROUNDS_PER_GRACE: u64 = 256;
/// The shortest time between the starts of two rounds.
const ROUND_INTERVAL_NS_MIN: u64 = 500_000_000;

/// A round in progress.
#[derive(Debug)]
pub(super) struct Round {
    /// The time on the receipts.
    receipt: WallTime,
    /// Whether an earlier receipt is ahead of the clock, so that it would cover tombstones which its holder lacks.
    follows_future_receipt: bool,
    /// The neighbors that have not finished.
    waiting: BTreeMap<NodeId, Stage>,
    /// The neighbors that have stored the receipt.
    confirmed: Vec<NodeId>,
    /// The peers that agree that the last waiting neighbor is absent.
    witnesses: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Comparing,
    StoringReceipt,
}

impl Expiry {
    /// Repeats the unanswered messages, and begins a round if one is due. Returns the peers to compare with.
    pub(in crate::repair) fn on_sweep(&mut self, cx: &mut Context<'_>) -> Vec<NodeId> {
        self.repeat_checks(cx);
        if cx.membership.serves_all_ranges() && !self.receipts.sources.is_empty() {
            self.receipts.sources.clear();
            self.receipts.store(&mut cx.node.output.durable);
        }
        let absent = self.sole_absent_neighbor(cx);
        let neighbors = if absent.is_none() && self.is_round_due(cx) { self.begin_round(cx) } else { Vec::new() };

        if let Some(round) = &mut self.round {
            for (peer, stage) in &round.waiting {
                if *stage == Stage::StoringReceipt && is_alive(cx, *peer) {
                    send(cx, *peer, ExpiryMessage::Receipt(round.receipt));
                }
            }
            round.witnesses.clear();
        }
        if let Some(absent) = absent {
            for peer in Vec::from_iter(cx.membership.topology().present()) {
                if peer != cx.node.identity && is_alive(cx, peer) {
                    send(cx, peer, ExpiryMessage::AskAbsent(absent));
                }
            }
        }
        self.finish_round(cx);
        neighbors
    }

    /// Ends the round, whose neighbors may have changed.
    pub(in crate::repair) fn on_view_change(&mut self) {
        if self.round.take().is_some() {
            self.last_round = None;
        }
    }

    /// Handles a comparison that began after its latest request.
    pub(in crate::repair) fn on_compared(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        let Some(round) = self.round.as_mut().filter(|round| round.waiting.get(&peer) == Some(&Stage::Comparing))
        else {
            return;
        };
        if is_guarded(cx.node) && cx.membership.has_version_3(peer) {
            round.waiting.insert(peer, Stage::StoringReceipt);
            send(cx, peer, ExpiryMessage::Receipt(round.receipt));
        } else {
            round.waiting.remove(&peer);
            self.finish_round(cx);
        }
    }

    pub(super) fn on_receipt_stored(&mut self, cx: &mut Context<'_>, from: NodeId, receipt: WallTime) {
        if let Some(round) = &mut self.round
            && round.receipt == receipt
            && round.waiting.get(&from) == Some(&Stage::StoringReceipt)
        {
            round.waiting.remove(&from);
            round.confirmed.push(from);
            self.finish_round(cx);
        }
    }

    /// Counts a witness, and gives up on the absent neighbor once most members agree.
    pub(super) fn on_absent(&mut self, cx: &mut Context<'_>, from: NodeId, node: NodeId) {
        if self.sole_absent_neighbor(cx) != Some(node) {
            return;
        }
        let Some(round) = &mut self.round else { return };
        round.witnesses.insert(from);
        if 2 * (round.witnesses.len() + 1) <= cx.membership.topology().present().count() {
            return;
        }
        round.waiting.clear();

        // Its last receipt is a grace period old, and a rebuilt store will be new. The middle tolerates the most skew.
        let middle = WallTime(cx.node.now.wall.0.saturating_sub(grace_ns(cx) / 2));
        let previous = self.receipts.required.get(&node).copied().unwrap_or_default().since;
        let has_future_receipts = self.receipts.issued > cx.node.now.wall;
        let previous = if has_future_receipts { previous.max(self.receipts.issued) } else { previous };
        self.give_up(cx, node, middle.max(WallTime(previous.0.saturating_add(1))));
        cx.node.output.events.push(Event::Warning(format!(
            "{node} has been away for longer than tombstone_grace_ms, so tombstones expire without it\n\
             help: rebuild {node} with an empty data directory, or remove it with `hearsay ring`"
        )));
        self.finish_round(cx);
    }

    fn is_round_due(&self, cx: &Context<'_>) -> bool {
        let store = cx.storage.lww();
        if !store.has_tombstones_to_release() {
            return false;
        }
        let wall = cx.node.now.wall;
        let has_expired = store.has_expired(wall);
        let interval_ns = (grace_ns(cx) / ROUNDS_PER_GRACE).max(ROUND_INTERVAL_NS_MIN);
        let is_time = wall.0.abs_diff(self.last_round.unwrap_or(self.started).0) >= interval_ns
            || (has_expired && self.last_round.is_none());
        // A round that waits only for unreachable neighbors makes way for the next.
        let is_busy = self.round.iter().flat_map(|round| round.waiting.keys()).any(|peer| is_alive(cx, *peer));
        is_time && !is_busy && (has_expired || is_guarded(cx.node))
    }

    fn begin_round(&mut self, cx: &mut Context<'_>) -> Vec<NodeId> {
        let wall = cx.node.now.wall;
        cx.storage.lww_mut().set_expired_aside(wall);
        let mut neighbors = cx.membership.topology().held().neighbours(cx.node.identity);
        neighbors.retain(|peer| !self.is_given_up(*peer));

        // A receipt replaces the previous one, so it must meet the requirement even if the clock was set back.
        let required = neighbors.iter().filter_map(|peer| self.receipts.required.get(peer));
        let receipt = required.map(|requirement| requirement.since).fold(wall, WallTime::max);
        let newest = cx.storage.lww().newest_set_aside().unwrap_or_default();
        let follows_future_receipt = self.receipts.issued >= wall;
        let receipt = receipt.max(newest).max(WallTime(self.receipts.issued.0.saturating_add(1)));
        if is_guarded(cx.node) {
            self.receipts.issued = receipt;
            self.receipts.store(&mut cx.node.output.durable);
        }
        self.round = Some(Round {
            receipt,
            follows_future_receipt,
            waiting: neighbors.iter().map(|peer| (*peer, Stage::Comparing)).collect(),
            confirmed: Vec::new(),
            witnesses: BTreeSet::new(),
        });
        self.last_round = Some(wall);
        neighbors
    }

    /// Releases the tombstones if no neighbor is left. The requirements become durable before their removal does.
    fn finish_round(&mut self, cx: &mut Context<'_>) {
        let Some(round) = self.round.take_if(|round| round.waiting.is_empty()) else { return };
        let Some(newest) = cx.storage.lww().newest_set_aside() else { return };
        let since = if round.follows_future_receipt { round.receipt } else { newest };
        for peer in &round.confirmed {
            let requirement = self.receipts.required.entry(*peer).or_default();
            requirement.since = requirement.since.max(since);
        }
        if !round.confirmed.is_empty() {
            self.receipts.store(&mut cx.node.output.durable);
        }
        cx.storage.lww_mut().release();
    }

    /// Returns the neighbor on which this node may give up, because it alone holds up expired tombstones.
    fn sole_absent_neighbor(&self, cx: &Context<'_>) -> Option<NodeId> {
        let round = self.round.as_ref().filter(|round| round.waiting.len() == 1)?;
        let node = *round.waiting.keys().next()?;
        let is_needed = cx.storage.lww().newest_set_aside().is_some() && self.is_absent(cx, node);
        (is_needed && !cx.membership.topology().present().any(|member| self.is_given_up(member))).then_some(node)
    }

    fn is_given_up(&self, node: NodeId) -> bool {
        self.receipts.required.get(&node).is_some_and(|requirement| requirement.is_given_up)
    }
}
