//! Version vectors, which cover each actor's dots up to a counter.
//!
//! A *dot* is the unique ID of a write.
//!
//! Invariant: entries are sorted by actor, no actor appears twice, and no counter is 0. Decoding
//! checks this.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{ActorId, Dot};

/// A version vector. The derived equality is that of the dots covered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<(ActorId, u64)>")]
pub struct VersionVector(Vec<(ActorId, u64)>);

impl VersionVector {
    /// Whether it covers nothing.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the number of actors with an entry.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// The counter up to which the actor's dots are covered, 0 for none. It is `u64::MAX` for a
    /// retired actor.
    pub fn get(&self, actor: ActorId) -> u64 {
        if actor.is_below(self.floor()) { u64::MAX } else { self.index(actor).map_or(0, |index| self.0[index].1) }
    }

    /// Returns the epoch below which all actors are retired.
    pub(super) fn floor(&self) -> u64 {
        if let Some((ActorId::FLOOR, floor)) = self.0.first() { *floor } else { 0 }
    }

    /// Whether it covers the dot.
    pub fn contains(&self, dot: Dot) -> bool {
        dot.counter <= self.get(dot.actor)
    }

    /// Raises the actor's counter to at least `counter`.
    pub fn raise(&mut self, actor: ActorId, counter: u64) {
        match self.index(actor) {
            Ok(index) => self.0[index].1 = self.0[index].1.max(counter),
            Err(index) if counter > 0 && !actor.is_below(self.floor()) => self.0.insert(index, (actor, counter)),
            Err(_) => {}
        }
        if actor == ActorId::FLOOR {
            self.0.retain(|(actor, _)| !actor.is_below(counter));
        }
    }

    /// Raises every counter to at least its value in `other`.
    pub fn join(&mut self, other: &VersionVector) {
        for (actor, counter) in other.iter() {
            self.raise(actor, counter);
        }
    }

    /// Retains the entries for which `keep` returns `true`.
    pub fn retain(&mut self, mut keep: impl FnMut(ActorId, u64) -> bool) {
        self.0.retain(|(actor, counter)| keep(*actor, *counter));
    }

    /// The entries, ascending by actor.
    pub fn iter(&self) -> impl Iterator<Item = (ActorId, u64)> + '_ {
        self.0.iter().copied()
    }

    fn index(&self, actor: ActorId) -> Result<usize, usize> {
        self.0.binary_search_by_key(&actor, |(actor, _)| *actor)
    }
}

impl TryFrom<Vec<(ActorId, u64)>> for VersionVector {
    type Error = &'static str;
    fn try_from(entries: Vec<(ActorId, u64)>) -> Result<VersionVector, Self::Error> {
        if !entries.is_sorted_by(|a, b| a.0 < b.0) || entries.iter().any(|(_, counter)| *counter == 0) {
            return Err("the version vector's entries are not sorted or have a counter of 0");
        }
        Ok(VersionVector(entries))
    }
}

impl FromIterator<(ActorId, u64)> for VersionVector {
    fn from_iter<I: IntoIterator<Item = (ActorId, u64)>>(entries: I) -> VersionVector {
        let mut vector = VersionVector::default();
        for (actor, counter) in entries {
            vector.raise(actor, counter);
        }
        vector
    }
}
