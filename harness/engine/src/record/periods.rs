//! An index of the periods in which a run lost time. A long run on a busy machine has thousands of them.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// A period in which the run could not use all of the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Period {
    pub(super) from: u64,
    pub(super) to: u64,
    /// The unusable part of the period. A stall loses all of it.
    pub(super) lost: u64,
}

impl Period {
    pub(super) fn lost_in(&self, window: &Range<u64>) -> u64 {
        let overlap = self.to.min(window.end).saturating_sub(self.from.max(window.start));
        let length = self.to.saturating_sub(self.from).max(1);
        (u128::from(overlap) * u128::from(self.lost.min(length)) / u128::from(length)) as u64
    }
}

/// Periods that may overlap, in the order of their starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Period>", into = "Vec<Period>")]
pub(super) struct Periods {
    sorted: Vec<Period>,
    /// For each period, the latest end and the total lost time of that period and the earlier ones.
    summaries: Vec<(u64, u128)>,
}

impl Periods {
    pub(super) fn first(&self) -> Option<&Period> {
        self.sorted.first()
    }

    pub(super) fn insert(&mut self, period: Period) {
        let at = self.sorted.partition_point(|other| other.from <= period.from);
        self.sorted.insert(at, period);
        self.summaries.truncate(at);
        for period in &self.sorted[at..] {
            let (end, total) = self.summaries.last().copied().unwrap_or_default();
            self.summaries.push((end.max(period.to), total + u128::from(period.lost_in(&(0..u64::MAX)))));
        }
    }

    /// Returns a slice that includes every period which overlaps or touches the window.
    pub(super) fn near(&self, window: &Range<u64>) -> &[Period] {
        &self.sorted[self.indices_near(window)]
    }

    fn indices_near(&self, window: &Range<u64>) -> Range<usize> {
        let end = self.sorted.partition_point(|period| period.from <= window.end);
        self.summaries[..end].partition_point(|(latest, _)| *latest < window.start)..end
    }

    /// Returns the lost time in a window, which is at most the length of the window.
    pub(super) fn lost_in(&self, window: &Range<u64>) -> u64 {
        let Range { start, end } = self.indices_near(window);
        let first_inside = self.sorted.partition_point(|period| period.from < window.start).clamp(start, end);
        let after_inside = self.summaries.partition_point(|(latest, _)| *latest <= window.end).clamp(first_inside, end);
        let total_before = |at: usize| self.summaries[..at].last().map_or(0, |(_, total)| *total);

        let mut lost = total_before(after_inside) - total_before(first_inside);
        for period in self.sorted[start..first_inside].iter().chain(&self.sorted[after_inside..end]) {
            lost += u128::from(period.lost_in(window));
        }
        lost.min(window.end.saturating_sub(window.start).into()) as u64
    }
}

impl From<Vec<Period>> for Periods {
    fn from(mut all: Vec<Period>) -> Periods {
        all.sort_by_key(|period| period.from);
        let mut periods = Periods::default();
        for period in all {
            periods.insert(period);
        }
        periods
    }
}

impl From<Periods> for Vec<Period> {
    fn from(periods: Periods) -> Vec<Period> {
        periods.sorted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_window_loses_the_sum_of_its_overlaps() {
        let all = [(20, 26, 3), (2, 6, 1), (4, 30, 2), (8, 8, 5), (8, 12, 4), (31, 35, 9), (10, 14, 2), (37, 36, 1)];
        let all = all.map(|(from, to, lost)| Period { from, to, lost });
        let mut periods = Periods::default();
        for (at, period) in all.into_iter().enumerate() {
            periods.insert(period);
            for window in (0..40).flat_map(|start| (0..40).map(move |end| start..end)) {
                let sum: u64 = all[..=at].iter().map(|period| period.lost_in(&window)).sum();
                assert_eq!(periods.lost_in(&window), sum.min(window.end.saturating_sub(window.start)), "{window:?}");
            }
        }
        assert_eq!(Periods::from(all.to_vec()), periods);
    }
}
