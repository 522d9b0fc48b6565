//! Dotted causal containers, which a replica stores for each key under the conflict policy `dcc`.
//!
//! A *dot* identifies a write by its creator, the *actor*, and a counter. A container holds the
//! key's current values with their dots, and a version *vector*. The *node clock* lists all dots
//! that a node has seen, and an actor's *base* is the counter up to which that list has no gaps.
//!
//! The vector covers every dot of the key that the container has seen. A covered dot without a
//! value has been overwritten. Joining therefore needs no tombstones: a value survives if both
//! containers hold it, or if one holds it and the other has not seen it.
//!
//! *Stripping* removes the vector entries that the bases of the node clock cover, before the
//! container is stored. *Filling* restores them before it is read or sent. A stripped container
//! without values or vector entries is removed.
//!
//! Invariants: values are sorted by dot, and the filled vector covers every dot. Filling with the
//! clock used for stripping, or a later clock of the same node, loses nothing.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{ActorId, Dot, NodeClock, VersionVector};
use crate::common::types::{NodeId, Value};

/// A dotted causal container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "RawContainer")]
pub struct Container {
    values: Vec<(Dot, Value)>,
    vector: VersionVector,
}

/// A deserialized container that has not been validated yet.
#[derive(Deserialize)]
struct RawContainer {
    values: Vec<(Dot, Value)>,
    vector: VersionVector,
}

impl TryFrom<RawContainer> for Container {
    type Error = &'static str;
    fn try_from(RawContainer { values, vector }: RawContainer) -> Result<Container, Self::Error> {
        if !values.is_sorted_by(|a, b| a.0 < b.0) || values.iter().any(|(dot, _)| dot.counter == 0) {
            return Err("the container's entries are not sorted or have a counter of 0");
        }
        Ok(Container { values, vector })
    }
}

impl Container {
    /// Values that no write has overwritten yet, ascending by dot: more than one are *siblings*.
    pub fn values(&self) -> &[(Dot, Value)] {
        &self.values
    }

    /// Returns the dots of the values in ascending order.
    pub fn dots(&self) -> impl Iterator<Item = Dot> + '_ {
        self.values.iter().map(|(dot, _)| *dot)
    }

    /// Returns the version vector. If the container is stripped, it omits the dots that the node
    /// clock covers.
    pub fn vector(&self) -> &VersionVector {
        &self.vector
    }

    /// Returns whether the container has no values and an empty vector.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty() && self.vector.is_empty()
    }

    /// Whether the dot is among the values, or known to be overwritten.
    pub fn accounts_for(&self, dot: Dot) -> bool {
        self.vector.contains(dot) || self.dots().any(|value_dot| value_dot == dot)
    }

    /// Returns the total size of the values in bytes.
    pub fn payload_bytes(&self) -> usize {
        self.values.iter().map(|(_, value)| value.0.len()).sum()
    }

    /// Applies a write that overwrites the values covered by `context`. A delete has no value, but
    /// it has a dot so that it can be replicated. The container must be filled.
    pub fn write(&mut self, context: &VersionVector, dot: Dot, value: Option<Value>) {
        self.values.retain(|(value_dot, _)| !context.contains(*value_dot));
        self.vector.join(context);
        self.vector.raise(dot.actor, dot.counter);
        if let Some(value) = value {
            self.insert(dot, value);
        }
    }

    /// Merges another container of the same key. Both must be filled.
    pub fn join(&mut self, other: &Container) {
        let unseen =
            |(dot, _): &&(Dot, Value)| !self.vector.contains(*dot) && !self.dots().any(|value_dot| value_dot == *dot);
        let unseen: Vec<(Dot, Value)> = other.values.iter().filter(unseen).cloned().collect();
        self.values.retain(|(dot, _)| !other.vector.contains(*dot) || other.dots().any(|value_dot| value_dot == *dot));
        for (dot, value) in unseen {
            self.insert(dot, value);
        }
        self.vector.join(&other.vector);
    }

    /// Returns the result of [`Container::join`]. It copies no value if this container has none, as in a transfer.
    pub(super) fn joined_with(&self, mut other: Container) -> Container {
        if self.values.is_empty() {
            other.join(self);
            return other;
        }
        let mut joined = self.clone();
        joined.join(&other);
        joined
    }

    /// Moves the values whose dots are selected to the actor `alias`.
    pub(super) fn rename_dots(mut self, is_selected: impl Fn(Dot) -> bool, alias: ActorId) -> Container {
        for (dot, _) in self.values.iter_mut().filter(|(dot, _)| is_selected(*dot)) {
            dot.actor = alias;
            self.vector.raise(alias, dot.counter);
        }
        self.values.sort_by_key(|(dot, _)| *dot);
        self
    }

    /// Returns the part of the container that `vector` covers, and the remaining values.
    pub(super) fn split(&self, vector: VersionVector) -> (Container, Vec<(Dot, Value)>) {
        let (values, rest): (Vec<_>, Vec<_>) = self.values.iter().cloned().partition(|(dot, _)| vector.contains(*dot));
        (Container { values, vector }, rest)
    }

    /// Adds the values of the filled container `other`, even those that this container has overwritten.
    pub(super) fn keep_values_of(&mut self, other: &Container) {
        for (dot, value) in &other.values {
            self.vector.raise(dot.actor, dot.counter);
            self.insert(*dot, value.clone());
        }
    }

    /// Removes the vector entries that the bases of the node clock cover.
    pub fn strip(&mut self, clock: &NodeClock) {
        self.strip_by(|actor| clock.base(actor));
    }

    pub(super) fn strip_by(&mut self, base: impl Fn(ActorId) -> u64) {
        self.vector.retain(|actor, counter| counter > base(actor));
        if self.vector.is_empty() {
            // Most stored containers have an empty vector, which must not keep its allocation.
            self.vector = VersionVector::default();
        }
    }

    /// Restores the vector from the bases of the node clock. It uses only the actors of `replicas`,
    /// because no other node creates dots for this key.
    pub fn fill(&mut self, clock: &NodeClock, replicas: &[NodeId]) {
        self.fill_by(clock.actors().map(|actor| (actor, clock.base(actor))), replicas);
    }

    pub(super) fn fill_by(&mut self, bases: impl Iterator<Item = (ActorId, u64)>, replicas: &[NodeId]) {
        for (actor, base) in bases.filter(|(actor, _)| *actor == ActorId::FLOOR || replicas.contains(&actor.node)) {
            self.vector.raise(actor, base);
        }
    }

    fn insert(&mut self, dot: Dot, value: Value) {
        if let Err(index) = self.values.binary_search_by_key(&dot, |(value_dot, _)| *value_dot) {
            // Most keys have one value, and a vector would reserve space for four.
            self.values.reserve_exact(1);
            self.values.insert(index, (dot, value));
        }
    }

    /// Returns whether the container is valid in a message: its vector covers every dot, and all of
    /// its actors belong to `replicas`.
    pub fn is_whole(&self, replicas: &[NodeId]) -> bool {
        let is_replica_actor = |actor: ActorId| replicas.contains(&actor.node);
        self.dots().all(|dot| self.vector.contains(dot) && is_replica_actor(dot.actor))
            && self.vector.iter().all(|(actor, _)| actor == ActorId::FLOOR || is_replica_actor(actor))
    }
}

impl crate::storage::table::Record for Container {
    /// Hashes the dots and values but not the vector, which can differ between replicas that agree.
    fn hash_canonical(&self, hasher: &mut blake3::Hasher) {
        hasher.update(&[3]);
        hasher.update(&(self.values.len() as u64).to_be_bytes());
        for (Dot { actor, counter }, value) in &self.values {
            hasher.update(&actor.node.0.to_be_bytes());
            hasher.update(&actor.life.to_be_bytes());
            hasher.update(&counter.to_be_bytes());
            hasher.update(&(value.0.len() as u64).to_be_bytes());
            hasher.update(&value.0);
        }
    }
    fn stamp(&self) -> u64 {
        0
    }
    fn payload_bytes(&self) -> usize {
        // A dot and a vector entry take at most 23 bytes, a length 5.
        self.payload_bytes() + 28 * self.values.len() + 23 * self.vector.len()
    }
    fn is_storable(&self) -> bool {
        self.values.iter().all(|(_, value)| value.0.len() <= Value::LENGTH_MAX)
    }
    fn has_siblings(&self) -> bool {
        self.values.len() > 1
    }

    fn is_absent(&self) -> bool {
        self.values.is_empty()
    }
}
