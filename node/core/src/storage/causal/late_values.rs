//! Recovers the values that only an *evicted* node has. Such a node was replaced or removed, and it
//! acknowledged writes before it learned so.
//!
//! A settled store claims every dot of a departed actor up to the highest that it hears of (see
//! `ring_changes`). One late dot would therefore make all earlier late values look overwritten. Late dots
//! never enter a settled store: one replica writes each late value again with a dot of its own, and a
//! client's context loses the late dots that it mentions.
//!
//! A context can still carry late dots to a store that has not settled. The evicted node therefore moves
//! the values that it wrote while it was isolated to an actor that no member has heard of.
//!
//! Limitations:
//! - A value that was written in isolation and overwritten through a member returns as a sibling.
//! - A value from before the isolation or the last restart is not recovered if the members have heard of a
//!   later dot of its actor.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{ActorId, CausalStore, Container, Dot, VersionVector};
use crate::common::types::{Key, Value};
use crate::storage::batch::WriteBatch;

impl CausalStore {
    /// Records that the members may have heard of every dot that this store has created so far.
    pub(crate) fn note_contact(&mut self) {
        self.counter_at_contact = self.clock.base(self.actor);
    }

    /// Returns the filled containers that an evicted node hands over. The dot log names the deleted keys.
    pub(crate) fn containers_to_hand_over(&self) -> impl Iterator<Item = (&Key, Container)> {
        let logged = self.log.iter_after(None).map(|(_, key)| key);
        let keys: BTreeSet<&Key> =
            self.table.scan(None).map(|(key, _)| key).chain(self.bare.keys()).chain(logged).collect();

        let last_shared = Dot { actor: self.actor, counter: self.counter_at_contact };
        let alias = ActorId::of_store(self.actor.node, !self.actor.life);
        keys.into_iter().map(move |key| (key, self.get(key).rename_dots_after(last_shared, alias)))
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
            credible.retain(|actor, _| actor != self.actor);
            credible.raise(self.actor, context.get(self.actor).min(self.counter_at_contact));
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
        let (known, late_values) = late.split(self.without_late_dots(late.vector(), &own));
        self.apply(super::Update { key: key.clone(), container: known, dots: Vec::new() }, durable);

        // An equal value is present if an acknowledgment was lost and the container arrives again.
        let merged = self.get(key);
        let is_new = |value: &Value| merged.values().iter().all(|(_, present)| present != value);
        let nothing = VersionVector::default();
        for value in late_values.into_iter().filter(is_new) {
            self.write(key, Some(value), &nothing, durable);
        }

        // A delete also needs a dot, through which the other replicas learn of it.
        if merged.values() != own.values() {
            self.write(key, None, &nothing, durable);
        }
    }
}
