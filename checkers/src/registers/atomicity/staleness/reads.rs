//! Classifies each read as fresh, stale or unclassified, in O(n log n) time.
//!
//! A *change* is a write or delete that did not fail. The *sources* of a read are the changes that
//! stored its value and began before the read ended. The initial state is a source of `null`. A change
//! *overwrites* a source if it began after the source had ended and was acknowledged before the read
//! began. A read is stale if all of its sources were overwritten, so a linearizable history has no
//! stale read.
//!
//! An indeterminate change has no known end. If it is the only source of its value, it ended with the
//! first read of that value. Otherwise, a read that is fresh only if such a change took effect late is
//! unclassified.

use hearsay_support::internal::{OrderBy, SortedMap};

use crate::history::event::OpIndex;
use crate::history::registers::{OPEN, RegisterOp, Registers};

/// The values of each read that returned several siblings.
pub(super) type Siblings = SortedMap<OpIndex, Vec<u64>>;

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
pub(super) fn classify<'h>(registers: &'h Registers, siblings: Option<&Siblings>) -> Reads<'h> {
    let mut ops: Vec<&RegisterOp> = registers.ops.iter().filter(|op| op.is_read() || op.is_change()).collect();
    ops.order_by_pair(|op| (op.key.into(), op.invoked));

    let mut reads = Reads::default();
    for ops in ops.chunk_by(|one, next| one.key == next.key) {
        classify_key(ops, siblings, &mut reads);
    }
    reads
}

/// Classifies the reads among the operations of one key, which are sorted by their start.
fn classify_key<'h>(ops: &[&'h RegisterOp], siblings: Option<&Siblings>, found: &mut Reads<'h>) {
    let (reads, changes): (Vec<&RegisterOp>, Vec<_>) = ops.iter().partition(|op| op.is_read());
    let sources = Sources::new(&changes, &reads, siblings);

    // The changes that began after some time are a suffix of `changes`.
    let begun_after = |end: Option<u64>| changes.partition_point(|change| Some(change.invoked) <= end);
    let mut first_end = vec![OPEN; changes.len() + 1];
    for (at, change) in changes.iter().enumerate().rev() {
        first_end[at] = first_end[at + 1].min(change.completed);
    }

    let mut by_end: Vec<usize> = (0..changes.len()).collect();
    by_end.order_by_number(|at| changes[*at].completed);
    let mut by_end = by_end.into_iter().peekable();
    let (mut acknowledged, mut latest) = (FenwickTree::new(changes.len()), None);

    for read in reads {
        while let Some(at) = by_end.next_if(|at| changes[*at].completed < read.invoked) {
            acknowledged.add(at);
            latest = Some(changes[at]);
        }

        let end = sources.end_for(read, siblings).unwrap_or_else(|| {
            found.impossible.push(read);
            End { early: None, late: Some(OPEN) }
        });
        let Some(latest) = latest else { continue };

        let age_since = |suffix: usize| read.invoked.saturating_sub(first_end[suffix]);
        let overwrites = begun_after(end.late);
        let (age, age_max) = (age_since(overwrites), age_since(begun_after(end.early)));
        let versions = acknowledged.count_from(overwrites);
        found.samples.push(Sample { read, latest, age, age_max, age_observable: age_since(0), versions });
    }
}

/// Returns the values of a read. An absent key has the single value `None`.
fn values<'s>(read: &RegisterOp, siblings: Option<&'s Siblings>) -> impl Iterator<Item = Option<u64>> + use<'s> {
    let listed = siblings.and_then(|siblings| siblings.get(&read.index));
    listed.into_iter().flatten().copied().map(Some).chain(listed.is_none().then_some(read.value()))
}

/// The bounds on the end of the newest of some sources. `None` stands for the initial state.
#[derive(Clone, Copy, Default)]
struct End {
    early: Option<u64>,
    late: Option<u64>,
}

impl End {
    fn newer(self, other: End) -> End {
        End { early: self.early.max(other.early), late: self.late.max(other.late) }
    }
}

struct Source {
    value: Option<u64>,
    invoked: u64,
    /// The end of the newest among this source and the earlier sources of its value.
    end: End,
}

/// The changes of one key, sorted by value and start.
struct Sources(Vec<Source>);

impl Sources {
    fn new(changes: &[&RegisterOp], reads: &[&RegisterOp], siblings: Option<&Siblings>) -> Sources {
        let indeterminate = changes.iter().filter(|change| change.completed == OPEN);
        let mut first_reads: SortedMap<u64, u64> = indeterminate.filter_map(|it| Some((it.value()?, OPEN))).collect();
        for read in reads {
            for value in values(read, siblings).flatten() {
                first_reads.entry(value).and_modify(|first| *first = read.completed.min(*first));
            }
        }

        let mut by_value = changes.to_vec();
        by_value.order_by_key(|change| change.value());
        let mut sources = Vec::with_capacity(changes.len());
        for equal in by_value.chunk_by(|one, next| one.value() == next.value()) {
            let mut end = End::default();
            for change in equal {
                let (early, late) = match (change.completed, change.value()) {
                    (OPEN, Some(value)) if equal.len() == 1 => (first_reads[&value], first_reads[&value]),
                    (OPEN, _) => (change.invoked, OPEN),
                    (completed, _) => (completed, completed),
                };
                end = end.newer(End { early: Some(early), late: Some(late) });
                sources.push(Source { value: change.value(), invoked: change.invoked, end });
            }
        }
        Sources(sources)
    }

    /// Returns the end of a read's newest source, or `None` if one of its values has no source.
    fn end_for(&self, read: &RegisterOp, siblings: Option<&Siblings>) -> Option<End> {
        let end_of = |value: Option<u64>| {
            let begun = self.0.partition_point(|source| (source.value, source.invoked) <= (value, read.completed));
            let last = self.0[..begun].last().filter(|source| source.value == value);
            last.map(|source| source.end).or(value.is_none().then(End::default))
        };

        let mut end = values(read, siblings).try_fold(End::default(), |end, value| Some(end.newer(end_of(value)?)))?;
        if siblings.is_some() {
            // A delete removes only the siblings that it has seen, so it may leave an older one.
            end.late = end.late.max(end_of(None)?.late);
        }
        Some(end)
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
            at += at & at.wrapping_neg();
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
