//! The times at which the latest versions arrived in the `lww` store.
//!
//! They let a coordinator distinguish a concurrent write from an earlier write with a wrong timestamp (see
//! `coordination::write::order`). A version that is missing here counts as an earlier write, which is always safe.

use alloc::collections::VecDeque;

use crate::common::types::WallTime;

/// The maximum number of arrivals in memory.
const ARRIVALS_MAX: usize = 1 << 16;

/// The arrivals within a window of time, oldest first.
#[derive(Debug)]
pub(super) struct Arrivals {
    window_ns: u64,
    recent: VecDeque<Arrival>,
}

#[derive(Debug)]
struct Arrival {
    stamp: WallTime,
    at: WallTime,
}

impl Arrivals {
    pub(super) fn new(window_ms: u64) -> Arrivals {
        Arrivals { window_ns: window_ms.saturating_mul(1_000_000), recent: VecDeque::new() }
    }

    /// Records a version that arrives at `wall`, unless its timestamp is in the future or before the window.
    pub(super) fn record(&mut self, stamp: WallTime, wall: WallTime) {
        if stamp.is_ahead_of(wall) || wall.0.saturating_sub(stamp.0) > self.window_ns {
            return;
        }
        while let Some(oldest) = self.recent.front()
            && (oldest.at.0.abs_diff(wall.0) > self.window_ns || self.recent.len() == ARRIVALS_MAX)
        {
            self.recent.pop_front();
        }
        self.recent.push_back(Arrival { stamp, at: wall });
    }

    /// Returns the nanoseconds since the version with this timestamp arrived.
    pub(super) fn age_ns(&self, stamp: WallTime, wall: WallTime) -> Option<u64> {
        let arrival = self.recent.iter().rfind(|arrival| arrival.stamp == stamp)?;
        wall.0.checked_sub(arrival.at.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn only_recent_versions_with_a_plausible_timestamp_have_an_age() {
        let mut arrivals = Arrivals::new(10);
        for stamp in [80, 99, 101] {
            arrivals.record(WallTime(stamp * MS), WallTime(100 * MS));
        }
        let ages = [80, 99, 101].map(|stamp| arrivals.age_ns(WallTime(stamp * MS), WallTime(103 * MS)));
        assert_eq!(ages, [None, Some(3 * MS), None]);

        arrivals.record(WallTime(111 * MS), WallTime(111 * MS));
        assert_eq!(arrivals.age_ns(WallTime(99 * MS), WallTime(111 * MS)), None);
    }

    #[test]
    fn the_number_of_arrivals_is_bounded() {
        let mut arrivals = Arrivals::new(10);
        for stamp in 0..=ARRIVALS_MAX as u64 {
            arrivals.record(WallTime(stamp), WallTime(MS));
        }
        assert_eq!(arrivals.recent.len(), ARRIVALS_MAX);
    }
}
