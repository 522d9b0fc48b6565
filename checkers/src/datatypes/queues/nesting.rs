//! Decides whether element lifetimes can nest as they do in a stack, exactly and in near-linear
//! time.
//!
//! Each element has one push and at most one pop. A stack history stays valid if all operations on
//! some elements are removed, which gives two rules:
//!
//! - At a moment when no element is definitely inside, the stack can be empty, so the parts before
//!   and after it are checked separately.
//! - In a part without such a moment, one element must be at the bottom: pushed before all others
//!   and popped after them. If some element can be, it is removed and the rest is checked.
//!   Otherwise there is no valid order.

use super::lifetimes::NEVER;
use super::range_trees::{Counts, Smallest};

/// The times at which an element's push and pop may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(super) struct Nested {
    /// The start of the push.
    pub(super) first: u64,
    /// The interval in which the element is definitely inside.
    pub(super) inside: (u64, u64),
    /// The end of the pop.
    pub(super) last: u64,
}

/// A count that marks an element as removed. It exceeds any real count.
const GONE: i64 = 1 << 40;

/// Whether a valid order exists. The caller omits elements that are never definitely inside,
/// because they fit anywhere.
pub(super) fn is_nested(elements: &[Nested]) -> bool {
    if elements.len() < 2 {
        return true;
    }
    let mut elements = elements.to_vec();
    elements.sort_by_cached_key(|element| element.inside.0);
    let count = elements.len();
    // The range of elements whose interval starts within this element's interval.
    let within = |at: usize| (at + 1, elements.partition_point(|other| other.inside.0 < elements[at].inside.1));
    // For each element, the number of others that are definitely inside when its interval starts.
    let mut inside = Counts::new(count);
    for at in 0..count {
        let (first, end) = within(at);
        if first < end {
            inside.add(first, end - 1, 1);
        }
    }
    let mut remaining = Smallest::new((0..count).map(|at| at as u64));
    let mut latest_inside = Smallest::new(elements.iter().map(|element| u64::MAX - element.inside.1));
    // `late` has the elements that cannot be pushed first yet, keyed by start. `early` has those
    // that can, keyed by end.
    let mut late = Smallest::new(elements.iter().map(|element| element.first));
    let mut early = Smallest::new(elements.iter().map(|_| u64::MAX));
    let mut parts = vec![(0, count - 1)];
    while let Some((first, last)) = parts.pop() {
        let (smallest_index, first) = remaining.of(first, last);
        if smallest_index == u64::MAX {
            continue;
        }
        if let Some(empty) = inside.zero(first + 1, last) {
            parts.push((first, empty - 1));
            parts.push((empty, last));
            continue;
        }
        let begins = elements[first].inside.0;
        while let (began, at) = late.of(first, last)
            && began < begins
        {
            late.set(at, u64::MAX);
            early.set(at, u64::MAX - elements[at].last);
        }
        let ends = u64::MAX - latest_inside.of(first, last).0;
        let (from_end, bottom) = early.of(first, last);
        let is_last = |element: &Nested| element.last == NEVER || element.last > ends;
        if from_end == u64::MAX || !is_last(&elements[bottom]) {
            return false;
        }
        let (next, end) = within(bottom);
        if next < end {
            inside.add(next, end - 1, -1);
        }
        inside.add(bottom, bottom, GONE);
        remaining.set(bottom, u64::MAX);
        latest_inside.set(bottom, u64::MAX);
        early.set(bottom, u64::MAX);
        parts.push((first, last));
    }
    true
}
