//! Unions of time intervals, and minimal chains of intervals that cover a range.
//!
//! Times are positions in a recorded history, and a *span* is an interval from a start to an end. A
//! *gap* is a moment between two positions that no span covers. The queue and stack models use gaps
//! to find the moments at which a container may have been empty.

use std::collections::BTreeMap;

/// The union of spans.
#[derive(Clone, Debug, Default)]
pub(super) struct Cover {
    /// The disjoint spans, as a map from start to end.
    spans: BTreeMap<u64, u64>,
}

impl Cover {
    /// Adds the span from one time to another.
    pub(super) fn add(&mut self, interval: (u64, u64)) {
        let (mut from, mut to) = interval;
        if let Some((start, end)) = self.spans.range(..=from).next_back().filter(|(_, end)| **end >= from) {
            from = *start;
            to = to.max(*end);
        }
        while let Some((start, end)) = self.spans.range(from..=to).next() {
            to = to.max(*end);
            let start = *start;
            self.spans.remove(&start);
        }
        self.spans.insert(from, to);
    }

    /// Returns the time that precedes the first gap between `after` and `before`.
    pub(super) fn first_gap(&self, after: u64, before: u64) -> Option<u64> {
        let covering = self.spans.range(..=after).next_back().filter(|(_, end)| **end > after);
        Some(covering.map_or(after, |(_, end)| *end)).filter(|gap| *gap < before)
    }

    /// Returns the time that follows the last gap between `after` and `before`.
    pub(super) fn last_gap(&self, after: u64, before: u64) -> Option<u64> {
        let covering = self.spans.range(..before).next_back().filter(|(_, end)| **end >= before);
        Some(covering.map_or(before, |(start, _)| *start)).filter(|gap| *gap > after)
    }
}

/// Returns the indices of the fewest spans that cover the range, or an empty list if it has a gap.
pub(super) fn chain(spans: &[(u64, u64)], after: u64, before: u64) -> Vec<usize> {
    let mut chosen = Vec::new();
    let mut reached = after;
    while reached < before {
        let overlapping = spans.iter().enumerate().filter(|(_, (from, to))| *from <= reached && *to > reached);
        let Some((at, (_, to))) = overlapping.max_by_key(|(_, (_, to))| *to) else { return Vec::new() };
        chosen.push(at);
        reached = *to;
    }
    chosen
}
