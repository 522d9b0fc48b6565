//! The dot log, which maps each dot to its key while some replica of the key may lack the dot.
//! A *dot* identifies a write by its creator, the *actor*, and a counter. A *clock* lists the dots
//! that a node has seen, and an actor's *base* is the counter up to which that list has no gaps.
//!
//! The log is bounded. When it is full, it drops the lowest dots and records the drop. A node that
//! lacks a dropped dot needs a full comparison by Merkle trees.

use alloc::collections::BTreeMap;
use core::ops::Bound;

use super::{ActorId, Dot, NodeClock, VersionVector};
use crate::common::types::Key;

/// A dot log.
#[derive(Clone, Debug, Default)]
pub struct DotLog {
    entries: BTreeMap<Dot, Key>,
    /// Per actor, the highest dot that was dropped.
    dropped: VersionVector,
    /// Grows with every dropped dot. A node that did a full comparison after the last drop needs none
    /// of them.
    mark: u64,
    /// The value of `mark` when this process started. The dots dropped before then are unknown.
    mark_recovered: u64,
    /// The number of marks that the first drop of this process skips.
    gap: u64,
}

impl DotLog {
    /// Returns an empty log that continues the drop count of an earlier process.
    pub fn after_mark(mark: u64) -> DotLog {
        DotLog { mark, mark_recovered: mark, ..DotLog::default() }
    }

    /// Makes the first drop skip `gap` marks. A random gap keeps a restored log from repeating a mark that a peer
    /// remembers, which would make that peer claim dropped dots without their values.
    pub(super) fn set_gap(&mut self, gap: u32) {
        if self.mark == self.mark_recovered {
            self.gap = gap.into();
        }
    }

    /// Returns the number of dots in the log.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether no dot is logged.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the log's mark, which grows with every dropped dot.
    pub fn mark(&self) -> u64 {
        self.mark
    }

    /// Records that `dot` belongs to `key`.
    pub fn insert(&mut self, dot: Dot, key: Key) {
        self.entries.insert(dot, key);
    }

    /// Removes a dot that no replica needs anymore, and returns its key.
    pub fn remove(&mut self, dot: Dot) -> Option<Key> {
        self.entries.remove(&dot)
    }

    /// Drops the lowest dot, even though a replica may lack it.
    pub fn drop_first(&mut self) -> Option<Dot> {
        let (dot, _) = self.entries.pop_first()?;
        self.dropped.raise(dot.actor, dot.counter);
        self.mark = self.mark.max(self.mark_recovered + self.gap) + 1;
        Some(dot)
    }

    /// Forgets the retired actors among the dropped dots. Only a clock with this floor covers them.
    pub(super) fn raise_floor(&mut self, floor: u64) {
        if self.dropped.iter().any(|(actor, _)| actor.is_below(floor)) {
            self.dropped.raise(ActorId::FLOOR, floor);
        }
    }

    /// Returns whether a node with `clock` lacks none of the dropped dots. `compared` is the mark
    /// at its last full comparison.
    pub fn can_serve(&self, clock: &NodeClock, compared: Option<u64>) -> bool {
        compared.is_some_and(|mark| {
            let of_this_process =
                mark == self.mark_recovered || (self.mark_recovered + self.gap..=self.mark).contains(&mark);
            let covers = |(actor, counter)| clock.base(actor) >= counter;
            mark == self.mark || (of_this_process && self.dropped.iter().all(covers))
        })
    }

    /// Returns the dots after `after` that `clock` lacks, in ascending order and with their keys.
    /// Dots below the clock's bases are skipped without being visited.
    pub fn missing<'a>(
        &'a self,
        clock: &'a NodeClock,
        after: Option<Dot>,
    ) -> impl Iterator<Item = (Dot, &'a Key)> + use<'a> {
        let mut begin = after.map_or(Bound::Unbounded, Bound::Excluded);
        core::iter::from_fn(move || {
            loop {
                let (&dot, key) = self.entries.range((begin, Bound::Unbounded)).next()?;
                let base = clock.base(dot.actor);
                if dot.counter <= base {
                    begin = Bound::Excluded(Dot { counter: base, ..dot });
                    continue;
                }
                begin = Bound::Excluded(dot);
                if !clock.contains(dot) {
                    return Some((dot, key));
                }
            }
        })
    }

    /// Returns the dots after `after`, in ascending order and with their keys.
    pub fn iter_after(&self, after: Option<Dot>) -> impl Iterator<Item = (Dot, &Key)> {
        let begin = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.entries.range((begin, Bound::Unbounded)).map(|(dot, key)| (*dot, key))
    }
}
