//! Decides whether element lifetimes can nest as they do in a stack, exactly and in near-linear
//! time.
//!
//! Each element has one push and at most one pop. It is *definitely inside* the stack from the end
//! of its push to the start of its pop. A stack history stays valid if all operations on some
//! elements are removed, which gives two rules:
//!
//! - At a moment when no element is definitely inside, the stack can be empty, so the parts before
//!   and after it are checked separately.
//! - In a part without such a moment, one element must be at the bottom: pushed before all others
//!   and popped after them. If some element can be, it is removed and the rest is checked.
//!   Otherwise there is no valid order.

use super::lifetimes::NEVER;
use super::range_trees::{CountTree, MinTree};

/// The times at which an element's push and pop may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(super) struct PushPopTimes {
    /// The start of the push.
    pub(super) first: u64,
    /// The interval in which the element is definitely inside.
    pub(super) inside: (u64, u64),
    /// The end of the pop.
    pub(super) last: u64,
}

/// A count that marks an element as removed. It exceeds any real count.
const REMOVED: i64 = 1 << 40;

/// Whether a valid order exists. The caller omits elements that are never definitely inside,
/// because they fit anywhere.
pub(super) fn is_nested(elements: &[PushPopTimes]) -> bool {
    elements.len() < 2 || split_into_parts(elements, &mut |_| {})
}

/// Passes each part to `visit`, as the times of its bottom with the interval of the entire part. Returns `false` at the
/// first part that has no bottom.
pub(super) fn split_into_parts(elements: &[PushPopTimes], visit: &mut dyn FnMut(PushPopTimes)) -> bool {
    if elements.is_empty() {
        return true;
    }

    let mut elements = elements.to_vec();
    elements.sort_by_key(|element| element.inside.0);
    let count = elements.len();
    // The range of elements whose interval starts within this element's interval.
    let within = |at: usize| (at + 1, elements.partition_point(|other| other.inside.0 < elements[at].inside.1));

    // For each element, the number of others that are definitely inside when its interval starts.
    let mut inside = CountTree::new(count);
    for at in 0..count {
        let (first, end) = within(at);
        if first < end {
            inside.add(first, end - 1, 1);
        }
    }

    let mut remaining = MinTree::new((0..count).map(|at| at as u64));
    let mut latest_inside = MinTree::new(elements.iter().map(|element| u64::MAX - element.inside.1));
    // `cannot_be_first` has the elements that cannot be pushed first yet, keyed by the start of
    // their push. `bottom_candidates` has the elements that can, keyed by the end of their pop.
    // Subtracting a key from `u64::MAX` turns a minimum query into a maximum query.
    let mut cannot_be_first = MinTree::new(elements.iter().map(|element| element.first));
    let mut bottom_candidates = MinTree::new(elements.iter().map(|_| u64::MAX));

    let mut parts = vec![(0, count - 1)];
    while let Some((first, last)) = parts.pop() {
        let (smallest_index, first) = remaining.range_minimum(first, last);
        if smallest_index == u64::MAX {
            continue;
        }
        if let Some(empty) = inside.find_zero(first + 1, last) {
            parts.push((first, empty - 1));
            parts.push((empty, last));
            continue;
        }

        let begins = elements[first].inside.0;
        while let (began, at) = cannot_be_first.range_minimum(first, last)
            && began < begins
        {
            cannot_be_first.set(at, u64::MAX);
            bottom_candidates.set(at, u64::MAX - elements[at].last);
        }

        let ends = u64::MAX - latest_inside.range_minimum(first, last).0;
        let (from_end, bottom) = bottom_candidates.range_minimum(first, last);
        let is_last = |element: &PushPopTimes| element.last == NEVER || element.last > ends;
        if from_end == u64::MAX || !is_last(&elements[bottom]) {
            return false;
        }

        visit(PushPopTimes { inside: (begins, ends), ..elements[bottom] });
        let (next, end) = within(bottom);
        if next < end {
            inside.add(next, end - 1, -1);
        }
        inside.add(bottom, bottom, REMOVED);
        remaining.set(bottom, u64::MAX);
        latest_inside.set(bottom, u64::MAX);
        bottom_candidates.set(bottom, u64::MAX);
        parts.push((first, last));
    }
    true
}
