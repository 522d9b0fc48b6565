//! Protects the cluster from a store that is older than the messages that its node has sent, as after a
//! restored backup. A *dot* identifies a write by its creator, the *actor*, and a counter.
//!
//! Such a store would create dots a second time, and its peers would discard those writes. It therefore
//! becomes a new actor if the driver suspects a copy, or if a peer knows a dot that the store has forgotten.
//!
//! The store also lacks dots that its peers have pruned from their logs. `exchange` therefore claims a
//! peer's dots only after a full comparison by the current process.

use super::{ActorId, CausalStore, codec};
use crate::common::hash::hash_of;
use crate::planted;
use crate::storage::batch::WriteBatch;

impl WriteBatch {
    /// Adds the change that a store needs before a boot if it may be an old copy. The node then gives its
    /// writes IDs that it has never used.
    pub fn retire_actor(&mut self) {
        self.deletes.push(codec::LIFE.into());
    }
}

impl CausalStore {
    /// Becomes a new actor if `counter`, which a peer knows of the current actor, proves a rollback.
    pub(super) fn note_own_counter(&mut self, counter: u64, durable: &mut WriteBatch) {
        if counter <= self.clock.base(self.actor) || planted!(self.planted, CounterReused) {
            return;
        }
        let life = hash_of(&[&self.incarnation.to_be_bytes(), &self.actor.life.to_be_bytes()]);
        self.actor = ActorId::of_store(self.actor.node, u64::from_be_bytes(life));
        durable.put(codec::LIFE.into(), self.actor.life.to_be_bytes().into());
        self.note_contact();
    }
}
