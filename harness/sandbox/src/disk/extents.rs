//! A set of page numbers, stored as ranges so that a large `fallocate` needs little memory.

use std::collections::BTreeMap;
use std::ops::Range;

/// A set of page numbers. The stored ranges are not empty, and neither overlap nor touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Extents {
    /// Maps the start of each range to its exclusive end.
    ranges: BTreeMap<u64, u64>,
    count: u64,
}

impl Extents {
    /// Returns the number of pages in the set.
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Returns the number of pages in `range` that are not in the set.
    pub(super) fn missing(&self, range: Range<u64>) -> u64 {
        let present: u64 =
            self.overlapping(&range).map(|(start, end)| end.min(range.end) - start.max(range.start)).sum();
        range.end.saturating_sub(range.start) - present
    }

    pub(super) fn insert(&mut self, range: Range<u64>) {
        if self.missing(range.clone()) == 0 {
            return;
        }
        self.remove(range.clone());
        self.count += range.end - range.start;
        let end = self.ranges.remove(&range.end).unwrap_or(range.end);
        let adjacent = self.ranges.range(..range.start).next_back().filter(|(_, end)| **end == range.start);
        let start = adjacent.map_or(range.start, |(start, _)| *start);
        self.ranges.insert(start, end);
    }

    pub(super) fn remove(&mut self, range: Range<u64>) {
        let overlapping: Vec<(u64, u64)> = self.overlapping(&range).collect();
        for (start, end) in overlapping {
            self.ranges.remove(&start);
            self.count -= end.min(range.end) - start.max(range.start);
            if start < range.start {
                self.ranges.insert(start, range.start);
            }
            if range.end < end {
                self.ranges.insert(range.end, end);
            }
        }
    }

    fn overlapping(&self, range: &Range<u64>) -> impl Iterator<Item = (u64, u64)> {
        let Range { start: from, end: to } = *range;
        let candidates = self.ranges.range(..to).rev().map(|(&start, &end)| (start, end));
        candidates.take_while(move |&(_, end)| from < to && from < end)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn extents_behave_like_a_set(steps in prop::collection::vec((any::<bool>(), 0..30u64, 0..8u64), 1..30)) {
            let (mut extents, mut set) = (Extents::default(), BTreeSet::new());
            for (is_insert, start, length) in steps {
                let range = start..start + length;
                prop_assert_eq!(extents.missing(range.clone()), length - set.range(range.clone()).count() as u64);
                if is_insert {
                    extents.insert(range.clone());
                    set.extend(range);
                } else {
                    extents.remove(range.clone());
                    set.retain(|page| !range.contains(page));
                }
                prop_assert_eq!(extents.count(), set.len() as u64);
                prop_assert!(extents.ranges.values().all(|end| !extents.ranges.contains_key(end)));
            }
        }
    }
}
