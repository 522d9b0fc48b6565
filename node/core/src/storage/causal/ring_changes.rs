//! Keeps the causal store correct when the ring changes.
//! A *dot* identifies a write by its creator, the *actor*, and a counter. The node's *clock* lists
//! the dots that it has seen. A key's *container* holds its values and a *vector* of the dots seen
//! for the key. Stored containers are *stripped* of the dots that the clock covers, and are
//! *filled*
//! with them when read. A *join* merges two containers. To *claim* dots is to add them to the clock
//! in bulk. A *token* is a key's position on the ring, and a *view* is one version of the member
//! list. A *hint* is a write stored for an unreachable replica, and `keepers` are hint holders.
//!
//! A clock contains a dot if the node has accounted for it *or did not replicate its key*. When a
//! node gains a range, its clock therefore covers dots whose values it never had. An empty
//! container filled with that clock would claim to have seen them, and the next join would delete
//! them everywhere. Also, a neighbor may have given away the key of a dot that it created, so its
//! updates no longer account for all of its own dots.
//!
//! The node keeps its clock, because nothing else records deletes. Instead, it tracks the tokens
//! that the clock *speaks for*, meaning those for which it is valid:
//!
//! ```text
//! view change:    the clock speaks for the tokens that it spoke for and that are still held;
//!                 all earlier comparisons with neighbors are discarded
//! until settled:  containers of other tokens are neither stripped nor filled;
//!                 peers' bases are not claimed, but individual dots still enter the clock;
//!                 the node creates no dots for other tokens, because it may have forgotten
//!                 dots that it created before it lost them
//! settled:        every member has delivered its older hints for this node's keys, and the node
//!                 has then done a full comparison with every neighbor in this view;
//!                 the clock speaks for all held tokens and grows by claims again
//! ```
//!
//! # Why this is sound
//!
//! Consider a settled node and a dot from before the view, for a key that the node holds. Every
//! other holder of the key entered the view with all of its data and was fully compared afterward.
//! If any holder has the dot's value or knows that it was overwritten, then so does this node.
//! Otherwise, the value cannot reappear, because only holders send values and no node executes
//! messages from another view. Every older dot may therefore be claimed, whichever actor created
//! it. A dot from this view was created by a node that remains a holder throughout the view, so the
//! rules for a static ring apply.
//!
//! Hints, fallback copies and writes of proxy actors may exist on no holder. A node that has such a
//! value when the members change stores it for some current holder of the key. The same applies to
//! a write that its coordinator can no longer store. Each member reports in this view when it has
//! no older values for the node's keys. Only comparisons after the last report count, because they
//! bring the values delivered to other holders and show whether late values were deleted. The node
//! waits for an absent member until it is removed, because that member may have the only copy of an
//! acknowledged write. The status names the member (`causal_awaits_n3`). Meanwhile, other nodes
//! create the dots for gained ranges, and `range_clocks` lets deletes be forgotten. A node that has
//! all reports does not ask again after a restart.
//!
//! A node that holds none of this node's ranges creates no dots for them in this view. A settled
//! node therefore claims every dot of such an actor that a vector or a neighbor's clock mentions.
//! This strips the entries of departed nodes, so their deletes take no space. A node that lost and
//! regained a range while it was unresponsive cannot resurrect a deleted value, because other nodes
//! have the dot in their clocks. If all of those nodes were replaced, it drops the range and gains
//! it again.
//!
//! Invariants: a view change is in the same write batch as the new members, so a crash preserves
//! both or neither. The tokens that the clock speaks for and the comparisons of this view are
//! durable.
//!
//! Limitations:
//! - If all holders of a key are lost when they are replaced, the hints of an absent
//!   member may contain values that were deleted on those holders (see `repair::deletes`).
//! - After a ring change, any node may have created dots for a key. Vectors are then filled with
//!   every actor of the clock, which costs a few bytes per node.
//! - A view change deletes the keys that are no longer held all at once.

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

/// The membership information that a causal store needs.
#[derive(Clone, Debug)]
pub struct Members {
    /// Every node that has ever been a member, in ascending order.
    pub ever: Vec<NodeId>,
    /// The members that may hold hints for this node.
    pub keepers: BTreeSet<NodeId>,
    /// The ID of this version of the member list.
    pub view: View,
}

/// The additional state of a store whose ring differs from the configured ring.
#[derive(Debug)]
pub(super) struct ChangedRing {
    /// The members. `keepers` lists only those that may still hold hints from an earlier view.
    members: Members,
    /// The nodes that share a range with this node in this view.
    neighbours: BTreeSet<NodeId>,
    /// The tokens for which the clock is valid. `None` means all held tokens.
    spoken_for: Option<TokenSet>,
    /// Whether all older hints have arrived and all neighbors were compared afterward.
    settled: bool,
}

impl CausalStore {
    /// Adapts a newly opened store to a ring that differs from the configured ring.
    pub fn in_changed_ring(mut self, mut members: Members, spoken_for: Option<TokenSet>) -> CausalStore {
        if self.compared.contains_key(&self.actor) {
            members.keepers.clear();
        }
        let neighbours = self.ring.neighbours(self.actor.node).into_iter().collect();
        self.changed = Some(ChangedRing { members, neighbours, spoken_for, settled: false });
        self.changed_mut().settled = self.has_compared_all();
        self
    }

    /// Switches to a new ring and its members. Keys that are no longer held are deleted from the
    /// disk, unless `has_left` says that this node has left permanently.
    pub fn move_to(&mut self, ring: Arc<Ring>, members: Members, has_left: bool, durable: &mut WriteBatch) {
        let owned = ring.owned_token_ranges(self.actor.node);
        let held: TokenSet = owned.iter().copied().collect();
        let spoken_for = self.spoken_for().intersection(&held);
        // An empty clock is valid for every key.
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
        let dot_if_unowned = |(dot, key): (Dot, &Key)| (!self.owns(key)).then_some(dot);
        let dots: Vec<Dot> = self.log.iter_after(None).filter_map(dot_if_unowned).collect();
        self.remove_from_log(&dots, durable);
        if !has_left {
            durable.deletes.extend(dropped.iter().map(disk_format::data_key));
        }

        self.forget_comparisons(durable);
        self.watermarks.forget_clocks();
        self.strip_after = None;
        self.prune_after = None;
        self.ring = ring;
        let neighbours = self.ring.neighbours(self.actor.node).into_iter().collect();
        self.changed = Some(ChangedRing { members, neighbours, spoken_for, settled: false });
        self.check_settled(durable);
    }

    /// Returns whether the clock is valid for `key`, meaning that the store has seen every dot of
    /// the key that the clock covers.
    pub fn speaks_for(&self, key: &Key) -> bool {
        self.speaks_for_all() || self.speaks_at(Token::of_key(key))
    }

    pub(super) fn speaks_at(&self, token: Token) -> bool {
        let spoken_for = self.changed.as_ref().and_then(|changed| changed.spoken_for.as_ref());
        spoken_for.is_none_or(|tokens| tokens.contains(token))
    }

    /// Returns the tokens for which the clock is valid.
    pub(super) fn spoken_for(&self) -> TokenSet {
        let restricted = self.changed.as_ref().and_then(|changed| changed.spoken_for.clone());
        restricted.unwrap_or_else(|| self.table.ranges().collect())
    }

    /// Returns whether the clock is valid for every held key.
    pub(super) fn speaks_for_all(&self) -> bool {
        self.changed.as_ref().is_none_or(|changed| changed.spoken_for.is_none())
    }

    /// Returns whether this store was fully compared with every neighbor since the ring last
    /// changed.
    pub fn is_settled(&self) -> bool {
        self.changed.as_ref().is_none_or(|changed| changed.settled)
    }

    /// Returns the nodes that may have created dots for `key`.
    pub fn authors(&self, key: &Key) -> &[NodeId] {
        self.authors_at(Token::of_key(key))
    }

    pub(super) fn authors_at(&self, token: Token) -> &[NodeId] {
        // A higher replication factor keeps all former replicas of a key.
        let changed = self.changed.as_ref().filter(|changed| changed.members.view != View::INITIAL);
        changed.map_or_else(|| self.ring.replicas_at(token), |changed| &changed.members.ever)
    }

    /// Returns the members that have not yet confirmed that they hold no hints for this node from
    /// an earlier view.
    pub fn keepers(&self) -> Vec<NodeId> {
        self.changed.iter().flat_map(|changed| changed.members.keepers.iter().copied()).collect()
    }

    /// Records that `hint_holder` holds no hints for this node from an earlier view. The last such
    /// report restarts the comparisons.
    pub fn on_nothing_kept(&mut self, hint_holder: NodeId, durable: &mut WriteBatch) {
        let Some(ChangedRing { members: Members { keepers, .. }, .. }) = &mut self.changed else { return };
        if keepers.remove(&hint_holder) && keepers.is_empty() {
            if !planted!(self.planted, KeptNewsNotCompared) {
                self.forget_comparisons(durable);
            }
            // The fact is stored with the comparisons, because it stays valid as long as they do.
            self.record_comparison(self.actor, 0, durable);
        }
    }

    pub(crate) fn forget_comparisons(&mut self, durable: &mut WriteBatch) {
        for actor in core::mem::take(&mut self.compared).into_keys() {
            durable.deletes.push(codec::compared_key(actor));
        }
    }

    /// Marks the store as settled if all comparisons have finished.
    pub(super) fn check_settled(&mut self, durable: &mut WriteBatch) {
        if !self.is_settled() && self.has_compared_all() {
            let changed = self.changed_mut();
            changed.settled = true;
            changed.spoken_for = None;
            codec::put_spoken_for(durable, None);
        }
    }

    /// In a settled store, claims the dots in `mentioned` whose actors create no dots for this
    /// node's ranges.
    pub(super) fn claim_non_replica_dots(&mut self, mentioned: &VersionVector, durable: &mut WriteBatch) {
        for (actor, counter) in mentioned.iter() {
            if self.claims_dots_of(actor) {
                self.claim(actor, counter, durable);
            }
        }
    }

    /// Returns whether the store is settled in a changed ring in which `actor` creates no dots for it.
    pub(super) fn claims_dots_of(&self, actor: ActorId) -> bool {
        let Some(changed) = self.changed.as_ref().filter(|changed| changed.settled) else { return false };
        let shares_a_range = actor.node == self.actor.node || changed.neighbours.contains(&actor.node);
        (!shares_a_range && actor != ActorId::FLOOR) || actor.is_proxy_of_the_past(changed.members.view)
    }

    /// Returns whether no hints are awaited and every neighbor was fully compared in this view.
    fn has_compared_all(&self) -> bool {
        let compared = |node: &NodeId| self.compared.keys().any(|actor| actor.node == *node);
        let has_all = |changed: &ChangedRing| {
            let waits = !changed.members.keepers.is_empty() && !planted!(self.planted, KeptNotAwaited);
            !waits && changed.neighbours.iter().all(compared)
        };
        self.changed.as_ref().is_none_or(has_all)
    }

    fn changed_mut(&mut self) -> &mut ChangedRing {
        self.changed.as_mut().expect("only called in a changed ring")
    }
}
