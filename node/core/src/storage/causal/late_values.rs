//! Recovers the values that only an *evicted* node has. Such a node was replaced or removed, and it
//! acknowledged writes before it learned so.
//!
//! A settled store claims every dot of a departed actor up to the highest that it hears of (see
//! `ring_changes`). One late dot would therefore make all earlier late values look overwritten. Late dots
//! never enter a settled store: one replica writes each late value again with a dot of its own, and a
//! client's context loses the late dots that it mentions.
//!
//! A context can still carry late dots to a store that has not settled. The evicted node therefore moves
//! the values that it acknowledged alone to an actor that no member has heard of. Its other values keep their
//! dots, because a member may have stored them without an answer reaching this node.
//!
//! Limitations:
//! - A late value that a client has read and overwritten through a member returns as a sibling.
//! - A value from before the isolation or the last restart is not recovered if the members have heard of a
//!   later dot of its actor, or have retired that actor.
//! - A value is written twice if its acknowledgment is lost, and its recipient then loses the key or its disk.
//! - A hint from a proxy actor is lost if the members retire its epoch before the evicted node delivers it.

use alloc::vec::Vec;

use super::{ActorId, CausalStore, Container, Dot, NodeClock, VersionVector, codec};
use crate::common::collect::sorted_distinct;
use crate::common::types::{Key, NodeId, Value};
use crate::planted;
use crate::storage::batch::WriteBatch;
use crate::storage::disk_format;

impl CausalStore {
    /// Records that the members may have heard of every dot that this store has created so far.
    pub(crate) fn note_contact(&mut self) {
        self.counter_at_contact = self.clock.base(self.writer);
        self.unacknowledged.clear();
    }

    /// Records that the latest write succeeds only if a peer acknowledges it.
    pub(crate) fn await_acknowledgment(&mut self) {
        if !planted!(self.planted, SharedValueRenamed) {
            self.unacknowledged.push(self.clock.base(self.writer));
        }
    }

    /// Returns whether this process has acknowledged the write of `dot` alone, and has heard from no peer since.
    fn is_isolated(&self, dot: Dot) -> bool {
        dot.actor == self.writer
            && dot.counter > self.counter_at_contact
            && self.unacknowledged.binary_search(&dot.counter).is_err()
    }

    /// Returns the filled containers that an evicted node hands over. The dot log names the deleted keys.
    pub(crate) fn containers_to_hand_over(&self) -> impl Iterator<Item = (&Key, Container)> {
        let logged = self.log.iter_after(None).map(|(_, key)| key);
        let keys = sorted_distinct(self.table.scan(None).map(|(key, _)| key).chain(self.bare.keys()).chain(logged));

        let is_isolated = |dot: Dot| self.is_isolated(dot);
        let alias = ActorId::in_epoch(self.writer.node, u64::MAX, !self.writer.life);
        keys.into_iter().map(move |key| (key, self.get(key).rename_dots(is_isolated, alias)))
    }

    /// Returns the keys with a change by the current actor that some replica may lack. With `only_isolated`, it
    /// omits the changes that a peer may have.
    pub(crate) fn keys_written_here(&self, only_isolated: bool) -> Vec<&Key> {
        let is_own = |dot: Dot| if only_isolated { self.is_isolated(dot) } else { dot.actor == self.writer };
        let logged = self.log.iter_after(None).filter(|(dot, _)| is_own(*dot)).map(|(_, key)| key);
        let stored = self.table.scan(None).filter(|(_, container)| container.dots().any(is_own));
        sorted_distinct(logged.chain(stored.map(|(key, _)| key)))
    }

    /// Restores the stored list of the late values that this store has written again.
    pub(crate) fn set_late_dots(&mut self, dots: NodeClock) {
        self.late_dots = dots;
    }

    /// Handles a new link to a member.
    pub(crate) fn on_linked(&mut self, peer: NodeId) {
        self.was_linked = true;
        self.watermarks.forget(peer);
    }

    /// Records whether this process has had a link to any member.
    pub(crate) fn set_linked(&mut self, was_linked: bool) {
        self.was_linked = was_linked;
    }

    /// Returns the part of a client's context that may overwrite the values of the filled container `own`.
    ///
    /// A context from another node can cover dots that never left this process, if the members have evicted
    /// this node and claimed those dots.
    pub(super) fn credible_context(&self, context: &VersionVector, own: &Container) -> VersionVector {
        let mut credible = self.without_late_dots(context, own);
        if !self.was_linked && context.iter().any(|(actor, counter)| counter > own.vector().get(actor)) {
            credible.retain(|actor, _| actor != self.writer);
            credible.raise(self.writer, context.get(self.writer).min(self.counter_at_contact));
        }
        credible
    }

    /// Returns `vector` without the dots of departed actors that the filled container `own` has not seen.
    fn without_late_dots(&self, vector: &VersionVector, own: &Container) -> VersionVector {
        let limit = |actor| if self.claims_dots_of(actor) { own.vector().get(actor) } else { u64::MAX };
        vector.iter().map(|(actor, counter)| (actor, counter.min(limit(actor)))).collect()
    }

    /// Merges the valid container of an evicted node. The store must be settled and replicate `key`.
    pub(crate) fn merge_late(&mut self, key: &Key, late: &Container, durable: &mut WriteBatch) {
        let own = self.get(key);
        let (mut known, mut late_values) = late.split(self.without_late_dots(late.vector(), &own));

        // A value whose dot was only claimed is discarded although no client overwrote it. The values that it
        // replaced must then stay, or an acknowledged write would vanish together with its replacement.
        let may_be_claimed = |dot: Dot| self.claims_dots_of(dot.actor) || dot.actor.is_below(self.clock.floor());
        if known.dots().any(|dot| may_be_claimed(dot) && own.dots().all(|present| present != dot)) {
            known.keep_values_of(&own);
        }
        self.apply(super::Update { key: key.clone(), container: known, dots: Vec::new() }, durable);

        // The container arrives again if an acknowledgment was lost, even after a client has deleted the value.
        late_values.retain(|(dot, _)| self.late_dots.add(*dot));
        if !late_values.is_empty() {
            codec::put(durable, disk_format::LATE_DOTS.into(), &self.late_dots);
        }

        // An equal value is present if it reached a member before it moved to another actor.
        let merged = self.get(key);
        let is_new = |value: &Value| merged.values().iter().all(|(_, present)| present != value);
        let nothing = VersionVector::default();
        for value in late_values.into_iter().map(|(_, value)| value).filter(is_new) {
            self.write(key, Some(value), &nothing, durable);
        }

        // A delete also needs a dot, through which the other replicas learn of it.
        if merged.values() != own.values() {
            self.write(key, None, &nothing, durable);
        }
    }
}
