//! The totals that subsets of some amounts can have.
//!
//! The totals are stored as ranges, which merge quickly if the amounts are small. The problem is
//! NP-complete, so a set with too many ranges becomes one range that includes impossible totals.

/// The assumption of a verdict that relied on an inexact set.
pub(crate) const BOUNDS_ONLY: &str =
    "The adds have too many combinations to list, so some reads were only compared with the lowest and highest total.";

/// The maximum number of ranges in a set that is built once per key.
pub(crate) const RANGES_MAX: usize = 1 << 14;

/// Returns the greatest common divisor of the amounts, or 1 if they are all 0.
pub(crate) fn common_unit(amounts: impl Iterator<Item = i64>) -> i128 {
    let mut unit = 0;
    for mut amount in amounts.map(i64::unsigned_abs) {
        while amount != 0 {
            (unit, amount) = (amount, unit % amount);
        }
    }
    i128::from(unit.max(1))
}

/// A set of totals.
pub(crate) struct Sums {
    /// A divisor of every amount. A range contains only its multiples.
    unit: i128,
    /// Disjoint, inclusive ranges in ascending order. There is at least one.
    ranges: Vec<(i128, i128)>,
    ranges_max: usize,
    /// Whether every total in the ranges is possible.
    pub(crate) is_exact: bool,
}

impl Sums {
    /// Returns the totals of the subsets of `amounts`, which must be multiples of `unit`.
    pub(crate) fn of(mut amounts: Vec<i64>, unit: i128, ranges_max: usize) -> Sums {
        // Small amounts fill the gaps that large amounts would leave.
        amounts.sort_unstable_by_key(|amount| amount.unsigned_abs());

        let mut sums = Sums { unit, ranges: vec![(0, 0)], ranges_max, is_exact: true };
        for amount in amounts {
            sums.include(amount);
        }
        sums
    }

    /// Includes an amount that may or may not count.
    pub(crate) fn include(&mut self, amount: i64) {
        let amount = i128::from(amount);
        let count = self.ranges.len();
        self.ranges.extend_from_within(..);
        for range in &mut self.ranges[count..] {
            *range = (range.0 + amount, range.1 + amount);
        }

        // The stable sort merges the two ascending halves in linear time.
        self.ranges.sort_by_key(|range| range.0);
        self.ranges.dedup_by(|next, range| {
            let touches = next.0 <= range.1 + self.unit;
            if touches {
                range.1 = range.1.max(next.1);
            }
            touches
        });

        if self.ranges.len() > self.ranges_max {
            self.ranges = vec![self.bounds()];
            self.is_exact = false;
        }
    }

    /// Returns the lowest and the highest total.
    pub(crate) fn bounds(&self) -> (i128, i128) {
        (self.ranges[0].0, self.ranges[self.ranges.len() - 1].1)
    }

    pub(crate) fn contains(&self, total: i128) -> bool {
        total % self.unit == 0 && self.overlaps(total, total)
    }

    /// Whether `total` is the sum of a member of this set and a member of `other`, which must have
    /// the same unit.
    pub(crate) fn contains_with(&self, other: &Sums, total: i128) -> bool {
        total % self.unit == 0 && other.ranges.iter().any(|(low, high)| self.overlaps(total - high, total - low))
    }

    fn overlaps(&self, low: i128, high: i128) -> bool {
        self.ranges.get(self.ranges.partition_point(|range| range.1 < low)).is_some_and(|range| range.0 <= high)
    }
}
