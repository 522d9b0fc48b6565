//! Whether the lives of elements can be nested as a stack nests them: exact, and near-linear.
//!
//! Each element has one push and at most one pop. Two facts decide (both follow from this: a stack of which some elements are taken out
//! everywhere is still a stack):
//!
//! - where no element is surely inside, the stack can be empty: what lies before that moment and after it is judged apart;
//! - of elements without such a moment one is at the bottom, pushed before all others and popped after them. If one can be that, it can be
//!   taken away, and the rest is judged without it. If none can, there is no order.

use super::lifetimes::NEVER;
use super::range_trees::{Counts, Smallest};

/// An element: when its push and its pop may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(super) struct Nested {
    /// When the push began.
    pub(super) first: u64,
    /// From when to when it is surely inside.
    pub(super) inside: (u64, u64),
    /// When the pop had ended.
    pub(super) last: u64,
}

/// A count that no number of spans reaches.
const GONE: i64 = 1 << 40;

/// Whether there is an order. Elements that need not be inside at any time are left out by the caller: they fit everywhere.
pub(super) fn is_nested(elements: &[Nested]) -> bool {
    if elements.len() < 2 {
        return true;
    }
    let mut elements = elements.to_vec();
    elements.sort_by_cached_key(|element| element.inside.0);
    let count = elements.len();
    // Elements that begin to be inside while this one surely is.
    let within = |at: usize| (at + 1, elements.partition_point(|other| other.inside.0 < elements[at].inside.1));
    // How many are surely inside when each begins to be.
    let mut inside = Counts::new(count);
    for at in 0..count {
        let (first, end) = within(at);
        if first < end {
            inside.add(first, end - 1, 1);
        }
    }
    let mut left = Smallest::new((0..count).map(|at| at as u64));
    let mut latest_inside = Smallest::new(elements.iter().map(|element| u64::MAX - element.inside.1));
    // Those that can't be pushed first yet, by their beginning; and those that can, by their end.
    let mut late = Smallest::new(elements.iter().map(|element| element.first));
    let mut early = Smallest::new(elements.iter().map(|_| u64::MAX));
    let mut parts = vec![(0, count - 1)];
    while let Some((first, last)) = parts.pop() {
        let (is_left, first) = left.of(first, last);
        if is_left == u64::MAX {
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
        left.set(bottom, u64::MAX);
        latest_inside.set(bottom, u64::MAX);
        early.set(bottom, u64::MAX);
        parts.push((first, last));
    }
    true
}
