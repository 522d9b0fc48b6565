//! The node clock, a bitmap version vector. For each actor, it has a base up to which every dot is
//! accounted for, and a bitmap of individual dots above the base.
//!
//! A *dot* is the unique ID of a write.
//!
//! The bitmap is a sparse map of aligned 64-bit words. A gap costs no memory, and a dot far ahead
//! of the base, which any peer may send, costs one word.
//!
//! Invariant (normal form): no bit is set for dots up to and including base + 1, and no word is
//! zero. Clocks with the same dots are therefore equal.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{ActorId, Dot, VersionVector};
use crate::common::collect::by_insertion;

const WORD: u64 = 64;

/// Dots of one actor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    base: u64,
    /// Bit `i` of word `w` is dot `64 w + i + 1`.
    words: BTreeMap<u64, u64>,
}

impl Entry {
    fn contains(&self, counter: u64) -> bool {
        counter <= self.base || self.words.get(&((counter - 1) / WORD)).is_some_and(|word| word & bit(counter) != 0)
    }

    fn set(&mut self, counter: u64) {
        if counter > self.base {
            *self.words.entry((counter - 1) / WORD).or_default() |= bit(counter);
            self.normalize();
        }
    }

    fn raise(&mut self, base: u64) {
        self.base = self.base.max(base);
        self.normalize();
    }

    fn normalize(&mut self) {
        loop {
            let first = self.base / WORD;
            while self.words.first_key_value().is_some_and(|(index, word)| *index < first || *word == 0) {
                self.words.pop_first();
            }
            let Some(word) = self.words.get_mut(&first) else { break };
            // Clear the bits that the base covers, and advance the base over the bits that directly
            // follow it.
            let covered = self.base % WORD;
            *word = *word >> covered << covered;
            let run = u64::from((*word >> covered).trailing_ones());
            if run == 0 {
                if *word == 0 {
                    self.words.remove(&first);
                }
                break;
            }
            self.base = self.base.saturating_add(run);
        }
    }
}

fn bit(counter: u64) -> u64 {
    1 << ((counter - 1) % WORD)
}

/// A node clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(ActorId, Entry)>", into = "Vec<(ActorId, Entry)>")]
pub struct NodeClock(BTreeMap<ActorId, Entry>);

impl NodeClock {
    /// Whether the dot is accounted for. No actor makes a dot 0.
    pub fn contains(&self, dot: Dot) -> bool {
        dot.counter > 0
            && self
                .0
                .get(&dot.actor)
                .map_or_else(|| dot.actor.is_below(self.floor()), |entry| entry.contains(dot.counter))
    }

    /// Returns the epoch below which all actors are retired. They have no entries.
    pub(crate) fn floor(&self) -> u64 {
        self.0.get(&ActorId::FLOOR).map_or(0, |entry| entry.base)
    }

    /// The counter up to which every dot of the actor is accounted for. It is `u64::MAX` for a
    /// retired actor.
    pub fn base(&self, actor: ActorId) -> u64 {
        if actor.is_below(self.floor()) { u64::MAX } else { self.0.get(&actor).map_or(0, |entry| entry.base) }
    }

    /// Returns the highest counter of the actor that is accounted for.
    pub(super) fn highest(&self, actor: ActorId) -> u64 {
        let last_word = self.0.get(&actor).and_then(|entry| entry.words.last_key_value());
        last_word.map_or(self.base(actor), |(index, word)| index * WORD + u64::from(word.ilog2()) + 1)
    }

    /// Adds a dot. Returns whether it was new.
    pub fn add(&mut self, dot: Dot) -> bool {
        let added = dot.counter > 0 && !self.contains(dot);
        if added {
            self.0.entry(dot.actor).or_default().set(dot.counter);
        }
        added
    }

    /// Accounts for every dot of the actor up to `base`.
    pub fn raise(&mut self, actor: ActorId, base: u64) {
        if base > self.base(actor) {
            self.0.entry(actor).or_default().raise(base);
            if actor == ActorId::FLOOR {
                self.0.retain(|actor, _| !actor.is_below(base));
            }
        }
    }

    /// Accounts for the dots of another clock's entry.
    pub fn join_entry(&mut self, actor: ActorId, other: &NodeClock) {
        if let Some(theirs) = other.0.get(&actor)
            && !actor.is_below(self.floor())
        {
            self.raise(actor, theirs.base);
            let mine = self.0.entry(actor).or_default();
            for (index, word) in &theirs.words {
                *mine.words.entry(*index).or_default() |= word;
            }
            mine.normalize();
        }
    }

    /// Accounts for the dots of another clock.
    pub fn join(&mut self, other: &NodeClock) {
        for actor in other.0.keys() {
            self.join_entry(*actor, other);
        }
    }

    /// Returns a clock with only the entry of `actor`.
    pub fn entry(&self, actor: ActorId) -> NodeClock {
        NodeClock(by_insertion(self.0.get(&actor).map(|entry| (actor, entry.clone()))))
    }

    /// Returns the bases as a version vector.
    pub fn bases(&self) -> VersionVector {
        self.actors().map(|actor| (actor, self.base(actor))).collect()
    }

    /// Every actor that made a dot of this clock, ascending.
    pub fn actors(&self) -> impl Iterator<Item = ActorId> + '_ {
        self.0.keys().copied()
    }

    /// Returns the total number of 64-bit words in the bitmaps.
    pub fn words(&self) -> usize {
        self.0.values().map(|entry| entry.words.len()).sum()
    }

    /// Returns a copy with at most `words_max` bitmap words. It omits the highest words and
    /// therefore claims fewer dots.
    pub fn with_words_max(&self, mut words_max: usize) -> NodeClock {
        let mut clock = self.clone();
        for entry in clock.0.values_mut() {
            while entry.words.len() > words_max {
                entry.words.pop_last();
            }
            words_max -= entry.words.len();
        }
        clock
    }
}

impl From<Vec<(ActorId, Entry)>> for NodeClock {
    /// Normalizes a deserialized clock.
    fn from(entries: Vec<(ActorId, Entry)>) -> NodeClock {
        let mut clock = NodeClock(by_insertion(entries));
        for entry in clock.0.values_mut() {
            // Drop words whose dot counters would overflow.
            entry.words.retain(|index, word| *word != 0 && *index < u64::MAX / WORD);
            entry.normalize();
        }
        let floor = clock.floor();
        clock.0.retain(|actor, entry| (entry.base > 0 || !entry.words.is_empty()) && !actor.is_below(floor));
        clock
    }
}

impl From<NodeClock> for Vec<(ActorId, Entry)> {
    fn from(clock: NodeClock) -> Vec<(ActorId, Entry)> {
        clock.0.into_iter().collect()
    }
}
