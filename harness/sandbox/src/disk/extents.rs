//! A set of page numbers, stored as ranges so that a large `fallocate` needs little memory.

use std::ops::Range;

use rangemap::RangeSet;

/// A set of page numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Extents {
    ranges: RangeSet<u64>,
    count: u64,
}

impl Extents {
    /// Returns the number of pages in the set.
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Returns the number of pages in `range` that are not in the set.
    pub(super) fn missing(&self, range: Range<u64>) -> u64 {
        if range.is_empty() { 0 } else { self.ranges.gaps(&range).map(|gap| gap.end - gap.start).sum() }
    }

    pub(super) fn insert(&mut self, range: Range<u64>) {
        let added = self.missing(range.clone());
        if added > 0 {
            self.count += added;
            self.ranges.insert(range);
        }
    }

    pub(super) fn remove(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            self.count -= range.end - range.start - self.missing(range.clone());
            self.ranges.remove(range);
        }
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
            let mut extents = Extents::default();
            let mut set = BTreeSet::new();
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
            }
        }
    }
}
