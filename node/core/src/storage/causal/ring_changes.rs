//! The causal store when the ring changes: what its clock says about keys that it did not always hold.
//!
//! A clock holds a dot if the node has accounted for it *or the dot's key was not its own*. So when a node gains a range, its clock
//! covers dots of that range whose values it never had. Filled with it, an empty container would claim to have seen them, and
//! the next join would delete them everywhere. And a dot that a neighbour made may be of a key that this neighbour has given
//! away since: what it can tell no longer accounts for all of its own dots.
//!
//! The node keeps its clock, for nothing else remembers what was deleted. Instead it knows what the clock speaks for:
//!
//! ```text
//! a move to another view:   the clock speaks for those tokens that it spoke for and that are still held
//!                           every comparison with a neighbour counts for nothing any more
//! until it is settled:      containers of other tokens are neither stripped nor filled: their vectors are whole
//!                           what others claim to have made is not claimed, single dots still enter the clock
//!                           it makes no dots for other tokens: it may have made some before it lost them, and not know them
//! settled:                  every member has handed over what it kept of this node's keys from before, and then everything was
//!                           compared, in this view, with everybody who holds any of its ranges in it:
//!                           the clock speaks for all that is held, and grows by claims again
//! ```
//!
//! # Why that is sound
//!
//! Let a node be settled in a view, and take a dot that is older than the view, of a key that it holds. Whoever else holds the key has
//! come to the view with all it knew, and was compared from begin to end after that. So if any holder has the dot's value, or
//! knows that it is overwritten, then this node does, too. If none does, the value can't come back: only holders send values, and
//! nobody carries out what was sent in another view. So every older dot may be claimed, whoever made it. A dot of this view was made by
//! a holder that stays one as long as the view, so what holds without changes holds for it.
//!
//! Hints, what fallback replicas took, and what proxy actors wrote are values that no holder may have. So whoever keeps such a thing when the
//! members change keeps it for *somebody* who holds its key from then on (a write that its coordinator can't store any more is kept the same
//! way). Every member says, in this view, when nothing older is left of the node's keys. Only comparisons after the last such word count:
//! they bring what was handed to other holders, and tell whether what came late was deleted. A member that is away is waited for, until
//! it is removed, for it may keep the only copy of an acknowledged write; the status names it (`causal_awaits_n3`). Meanwhile others make
//! the dots of ranges that were gained, and deletes are forgotten by `range_clocks`. Who has heard them all asks no more after a restart.
//!
//! Who holds none of this node's ranges makes no dot for them in this view. Once settled, whatever a vector or a neighbour's clock names
//! of such an actor is claimed. So what is left of nodes that are out for good is stripped, and their deletes take no room, as everybody's.
//! And who slept while it lost a range and got it back brings back no value that was deleted meanwhile: others have its dot in their
//! clocks. Where all of those were exchanged, it drops the range as it would have awake, and gains it anew.
//!
//! Invariants: all of a move is in one write batch, that of the new members: a crash finds both or neither. What the clock speaks for
//! and the comparisons of this view are on the disk.
//!
//! Left out:
//! - What a member keeps while it is away and *all* holders of the key are exchanged may have been deleted at the former ones.
//! - Once the ring has changed anybody may have made dots of a key, so vectors are filled with every actor of the clock, not with the
//!   key's replicas alone: some bytes more for each node.
//! - A move deletes what is no longer held at once, not in steps.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::store::CausalStore;
use super::{ActorId, Dot, RangeClocks, VersionVector, codec};
use crate::common::types::{Key, NodeId};
use crate::planted;
use crate::ring::topology::View;
use crate::ring::{Ring, Token, TokenSet};
use crate::storage::batch::WriteBatch;
use crate::storage::disk_format;

/// Of the members, what a store has to know.
#[derive(Clone, Debug)]
pub struct Members {
    /// Everybody who was ever one, ascending.
    pub ever: Vec<NodeId>,
    /// Who may keep something for this node.
    pub keepers: BTreeSet<NodeId>,
    /// Names the view.
    pub view: View,
}

/// What a store knows about a ring that is not that of the configuration.
#[derive(Debug)]
pub(super) struct Changed {
    /// Keepers are those that have not said yet that nothing older than the view is left.
    members: Members,
    /// Who holds ranges of this node in this view.
    neighbours: BTreeSet<NodeId>,
    /// What the clock speaks for; `None`: all that is held.
    spoken_for: Option<TokenSet>,
    settled: bool,
}

impl CausalStore {
    /// The same store, opened in a ring that has changed since the configuration was written.
    pub fn in_changed_ring(mut self, mut members: Members, spoken_for: Option<TokenSet>) -> CausalStore {
        if self.compared.contains_key(&self.actor) {
            members.keepers.clear();
        }
        let neighbours = self.ring.neighbours(self.actor.node).into_iter().collect();
        self.changed = Some(Changed { members, neighbours, spoken_for, settled: false });
        self.changed_mut().settled = self.has_compared_all();
        self
    }

    /// The ring is another: `ring` says who holds what, `members` who ever was one. What is no longer held is taken from the disk, unless
    /// this node is out for good.
    pub fn move_to(&mut self, ring: Arc<Ring>, members: Members, is_out: bool, durable: &mut WriteBatch) {
        let owned = ring.owned_token_ranges(self.actor.node);
        let held: TokenSet = owned.iter().copied().collect();
        let spoken_for = self.spoken_for().intersection(&held);
        // A clock without a dot says nothing wrong about anything.
        let speaks_for_all = spoken_for == held || self.clock.actors().next().is_none();
        let spoken_for = (!speaks_for_all && !planted!(self.planted, ClockKeptForGained)).then_some(spoken_for);
        codec::put_spoken_for(durable, spoken_for.as_ref());

        let mut dropped = self.table.hold(&owned);
        self.adopt(&RangeClocks::default(), durable);
        let bare: Vec<Key> = self.bare.keys().filter(|key| !self.owns(key)).cloned().collect();
        dropped.extend(bare);
        for key in &dropped {
            self.bare.remove(key);
            self.unstripped.remove(key);
        }
        let foreign = |(dot, key): (Dot, &Key)| (!self.owns(key)).then_some(dot);
        let dots: Vec<Dot> = self.log.iter_after(None).filter_map(foreign).collect();
        self.forget(&dots, durable);
        if !is_out {
            durable.deletes.extend(dropped.iter().map(disk_format::data_key));
        }

        self.forget_comparisons(durable);
        self.watermarks.forget_clocks();
        (self.strip_after, self.prune_after) = (None, None);
        self.ring = ring;
        let neighbours = self.ring.neighbours(self.actor.node).into_iter().collect();
        self.changed = Some(Changed { members, neighbours, spoken_for, settled: false });
        self.check_settled(durable);
    }

    /// Whether the clock says something about this key: what it covers was seen of it.
    pub fn speaks_for(&self, key: &Key) -> bool {
        let spoken_for = self.changed.as_ref().and_then(|changed| changed.spoken_for.as_ref());
        spoken_for.is_none_or(|tokens| tokens.contains(Token::of_key(key)))
    }

    /// The tokens that it does so about.
    pub(super) fn spoken_for(&self) -> TokenSet {
        let some = self.changed.as_ref().and_then(|changed| changed.spoken_for.clone());
        some.unwrap_or_else(|| self.table.ranges().collect())
    }

    /// Whether it does so about every key held.
    pub(super) fn speaks_for_all(&self) -> bool {
        self.changed.as_ref().is_none_or(|changed| changed.spoken_for.is_none())
    }

    /// Whether everything was compared with every neighbour since the ring last changed.
    pub fn is_settled(&self) -> bool {
        self.changed.as_ref().is_none_or(|changed| changed.settled)
    }

    /// Who may have made dots of the key.
    pub fn authors(&self, key: &Key) -> &[NodeId] {
        self.changed.as_ref().map_or_else(|| self.ring.replicas(key), |changed| &changed.members.ever)
    }

    /// Who has not said yet that nothing is kept for this node from before this view.
    pub fn keepers(&self) -> Vec<NodeId> {
        self.changed.iter().flat_map(|changed| changed.members.keepers.iter().copied()).collect()
    }

    /// A member keeps nothing of this node's keys from before this view. With the last one's word the comparisons begin again.
    pub fn on_nothing_kept(&mut self, keeper: NodeId, durable: &mut WriteBatch) {
        let Some(Changed { members: Members { keepers, .. }, .. }) = &mut self.changed else { return };
        if keepers.remove(&keeper) && keepers.is_empty() {
            if !planted!(self.planted, KeptNewsNotCompared) {
                self.forget_comparisons(durable);
            }
            // Noted among the comparisons, since it holds as long as they do.
            self.note_compared(self.actor, 0, durable);
        }
    }

    /// Something that was kept for this node was news. Whether comparisons count for nothing any more: whoever was compared before may know
    /// that it is deleted.
    #[deprecated(note = "use `on_nothing_kept`, which restarts the comparisons")]
    pub fn on_kept_news(&mut self, durable: &mut WriteBatch) -> bool {
        let waits = !self.keepers().is_empty();
        if waits {
            self.forget_comparisons(durable);
        }
        waits
    }

    fn forget_comparisons(&mut self, durable: &mut WriteBatch) {
        for actor in core::mem::take(&mut self.compared).into_keys() {
            durable.deletes.push(codec::compared_key(actor));
        }
    }

    /// A comparison was noted: perhaps it was the last one.
    pub(super) fn check_settled(&mut self, durable: &mut WriteBatch) {
        if !self.is_settled() && self.has_compared_all() {
            let changed = self.changed_mut();
            changed.settled = true;
            changed.spoken_for = None;
            codec::put_spoken_for(durable, None);
        }
    }

    /// Once settled, claims all that is named of actors that make no dots for this node's ranges.
    pub(super) fn claim_non_replica_dots(&mut self, named: &VersionVector, durable: &mut WriteBatch) {
        let Some(changed) = self.changed.as_ref().filter(|changed| changed.settled) else { return };
        let can_create_dots = |actor: ActorId| {
            let is_near = actor.node == self.actor.node || changed.neighbours.contains(&actor.node);
            is_near && !actor.is_proxy_of_the_past(changed.members.view)
        };
        let strangers: Vec<(ActorId, u64)> = named.iter().filter(|(actor, _)| !can_create_dots(*actor)).collect();
        for (actor, counter) in strangers {
            self.claim(actor, counter, durable);
        }
    }

    fn has_compared_all(&self) -> bool {
        let compared = |node: &NodeId| self.compared.keys().any(|actor| actor.node == *node);
        let has_all = |changed: &Changed| {
            let waits = !changed.members.keepers.is_empty() && !planted!(self.planted, KeptNotAwaited);
            !waits && changed.neighbours.iter().all(compared)
        };
        self.changed.as_ref().is_none_or(has_all)
    }

    fn changed_mut(&mut self) -> &mut Changed {
        self.changed.as_mut().expect("only called in a changed ring")
    }
}
