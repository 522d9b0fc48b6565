//! Classifies each read as fresh, stale or unclassified, in O(n log n) time.
//!
//! A *change* is a write or delete that did not fail. The *sources* of a read are the changes that
//! stored its value and that the read does not [precede](super::order). The initial state is a source of
//! `null`. A change *overwrites* a source if the source precedes it and it was acknowledged before the
//! read began. A read is stale if all of its sources were overwritten, so a linearizable history has no
//! stale read.
//!
//! An indeterminate change has no known end. If it is the only source of its value, it ended with the
//! first read of that value. Otherwise, a read that is fresh only if such a change took effect late is
//! unclassified.

use std::collections::BTreeMap;

use super::order::Key;
use hearsay_history::event::OpIndex;
use hearsay_history::registers::{OPEN, RegisterOp, Registers};

/// The values of each read that returned several siblings.
pub(super) type Siblings = BTreeMap<OpIndex, Vec<u64>>;

/// A successful read that began after a change of its key had been acknowledged.
pub(super) struct Sample<'h> {
    pub(super) read: &'h RegisterOp,
    /// The change that was acknowledged last before the read began.
    pub(super) latest: &'h RegisterOp,
    /// The nanoseconds from the first overwrite to the read, or 0 if the read may be fresh.
    pub(super) age: u64,
    /// The age if every doubt is resolved against the read. It is 0 if the read is fresh.
    pub(super) age_max: u64,
    /// The largest age that the read could have had.
    pub(super) age_observable: u64,
    /// The number of overwrites.
    pub(super) versions: u64,
}

/// The classified reads of a history.
#[derive(Default)]
pub(super) struct Reads<'h> {
    pub(super) samples: Vec<Sample<'h>>,
    /// The reads without a source.
    pub(super) impossible: Vec<&'h RegisterOp>,
}

/// Classifies the reads. `siblings` is set if the registers keep concurrent values.
pub(super) fn classify<'h>(registers: &Registers, keys: &[Key<'h>], siblings: Option<&Siblings>) -> Reads<'h> {
    let mut reads = Reads::default();
    let mut overwrites = vec![OPEN; registers.ops.len()];
    for key in keys {
        key.find_first_successors(&|at| key.ops[at].completed, &mut overwrites);
        classify_key(key, &Sources::new(key, &overwrites, siblings), &mut reads);
    }
    reads
}

fn classify_key<'h>(key: &Key<'h>, sources: &Sources<'_>, found: &mut Reads<'h>) {
    let ops = key.ops;
    let change = |place: usize| &ops[key.changes[place]];
    let mut reads: Vec<usize> = key.positions.iter().copied().filter(|at| ops[*at].is_read()).collect();
    reads.sort_by_cached_key(|at| ops[*at].invoked);

    let mut by_end: Vec<usize> = (0..key.changes.len()).collect();
    by_end.sort_by_cached_key(|place| change(*place).completed);
    let mut by_end = by_end.into_iter().peekable();
    let mut acknowledged = FenwickTree::new(key.changes.len());
    let mut latest = None;

    for at in reads {
        let read = &ops[at];
        while let Some(place) = by_end.next_if(|place| change(*place).completed < read.invoked) {
            acknowledged.add(place);
            latest = Some(change(place));
        }

        let overwrite = sources.overwrite_for(at).unwrap_or_else(|| {
            found.impossible.push(read);
            Overwrite { late: OPEN, suffix: key.changes.len(), ..sources.initial }
        });
        let Some(latest) = latest else { continue };

        let age = read.invoked.saturating_sub(overwrite.late);
        let age_max = read.invoked.saturating_sub(overwrite.early);
        let age_observable = read.invoked.saturating_sub(sources.initial.late);
        // Only its session orders the first overwrite if that is not in the suffix.
        let is_tied = age > 0 && overwrite.late < sources.first_ends[overwrite.suffix];
        let versions = acknowledged.count_from(overwrite.suffix) + u64::from(is_tied);
        found.samples.push(Sample { read, latest, age, age_max, age_observable, versions });
    }
}

/// Returns the values of a read. An absent key has the single value `None`.
fn values<'s>(read: &RegisterOp, siblings: Option<&'s Siblings>) -> impl Iterator<Item = Option<u64>> + use<'s> {
    let listed = siblings.and_then(|siblings| siblings.get(&read.index));
    listed.into_iter().flatten().copied().map(Some).chain(listed.is_none().then_some(read.value()))
}

/// The bounds on the time at which some sources had all been overwritten.
#[derive(Clone, Copy)]
struct Overwrite {
    early: u64,
    late: u64,
    /// The place in [`Key::changes`] from which all changes began after the sources had ended.
    suffix: usize,
}

impl Overwrite {
    const NEVER: Overwrite = Overwrite { early: OPEN, late: OPEN, suffix: usize::MAX };

    fn combine(self, other: Overwrite, pick: fn(u64, u64) -> u64) -> Overwrite {
        Overwrite {
            early: pick(self.early, other.early),
            late: pick(self.late, other.late),
            suffix: pick(self.suffix as u64, other.suffix as u64) as usize,
        }
    }
}

struct Source {
    value: Option<u64>,
    began: u64,
    position: usize,
    /// The overwrite of this source and of the earlier sources of its value.
    overwrite: Overwrite,
}

/// The sources of one key.
struct Sources<'k> {
    key: &'k Key<'k>,
    siblings: Option<&'k Siblings>,
    /// The changes, sorted by value and start.
    all: Vec<Source>,
    /// The overwrite of the initial state.
    initial: Overwrite,
    /// The first acknowledgment in each suffix of [`Key::changes`].
    first_ends: Vec<u64>,
}

impl<'k> Sources<'k> {
    /// `overwrites` has, for each operation, the first acknowledgment of a change that it precedes.
    fn new(key: &'k Key<'k>, overwrites: &[u64], siblings: Option<&'k Siblings>) -> Sources<'k> {
        let Key { ops, spans, .. } = key;
        let first_ends = key.suffix_minima(&|at| ops[at].completed);
        let initial = Overwrite { early: first_ends[0], late: first_ends[0], suffix: 0 };
        let after = |at: usize| Overwrite {
            early: overwrites[at],
            late: overwrites[at],
            suffix: key.begun_after(spans[at].ended),
        };

        let indeterminate = key.changes.iter().map(|at| &ops[*at]).filter(|change| change.completed == OPEN);
        let mut after_reads: BTreeMap<_, _> =
            indeterminate.filter_map(|it| Some((it.value()?, Overwrite::NEVER))).collect();
        for &at in key.positions.iter().filter(|at| ops[**at].is_read()) {
            for value in values(&ops[at], siblings).flatten() {
                after_reads.entry(value).and_modify(|first| *first = first.combine(after(at), u64::min));
            }
        }

        let mut by_value = key.changes.clone();
        by_value.sort_by_key(|at| ops[*at].value());
        let mut all = Vec::with_capacity(by_value.len());
        for equal in by_value.chunk_by(|one, next| ops[*one].value() == ops[*next].value()) {
            let mut overwrite = initial;
            for &position in equal {
                let value = ops[position].value();
                let began = spans[position].began;
                let own = match (ops[position].completed, value) {
                    (OPEN, Some(value)) if equal.len() == 1 => after_reads[&value],
                    (OPEN, _) => Overwrite { early: first_ends[key.begun_after(began)], ..after(position) },
                    _ => after(position),
                };
                overwrite = overwrite.combine(own, u64::max);
                all.push(Source { value, began, position, overwrite });
            }
        }
        Sources { key, siblings, all, initial, first_ends }
    }

    /// Returns the overwrite of a read's sources, or `None` if one of its values has no source.
    fn overwrite_for(&self, position: usize) -> Option<Overwrite> {
        let Key { ops, spans, .. } = self.key;
        let read = &ops[position];
        let of_value = |value: Option<u64>| {
            let begun =
                self.all.partition_point(|source| (source.value, source.began) <= (value, spans[position].ended));
            let mut sources = self.all[..begun].iter().rev().take_while(|source| source.value == value);
            let last =
                sources.find(|source| source.position < position || ops[source.position].session != read.session);
            last.map(|source| source.overwrite).or(value.is_none().then_some(self.initial))
        };

        let mut overwrite = self.initial;
        for value in values(read, self.siblings) {
            overwrite = overwrite.combine(of_value(value)?, u64::max);
        }
        if self.siblings.is_some() {
            // A delete removes only the siblings that it has seen, so it may leave an older one.
            overwrite = overwrite.combine(Overwrite { early: 0, ..of_value(None)? }, u64::max);
        }
        Some(overwrite)
    }
}

/// A Fenwick tree that counts the entries at or after a position.
struct FenwickTree(Vec<u64>);

impl FenwickTree {
    fn new(positions: usize) -> FenwickTree {
        FenwickTree(vec![0; positions + 1])
    }

    fn add(&mut self, position: usize) {
        let mut at = self.0.len() - 1 - position;
        while at < self.0.len() {
            self.0[at] += 1;
            at += at.isolate_lowest_one();
        }
    }

    fn count_from(&self, position: usize) -> u64 {
        let mut at = self.0.len() - 1 - position;
        let mut sum = 0;
        while at > 0 {
            sum += self.0[at];
            at &= at - 1;
        }
        sum
    }
}
