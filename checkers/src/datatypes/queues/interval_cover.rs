//! Times that are covered by others: a set of spans that never touch, and chains of spans that leave no gap.
//!
//! Times are positions in a recording. A *gap* is a moment between two of them that lies in no span.

use std::collections::BTreeMap;

/// The union of spans.
#[derive(Clone, Debug, Default)]
pub(super) struct Cover {
    /// Ends by beginnings.
    spans: BTreeMap<u64, u64>,
}

impl Cover {
    /// Adds the span from one time to another.
    pub(super) fn add(&mut self, (mut from, mut to): (u64, u64)) {
        if let Some((start, end)) = self.spans.range(..=from).next_back().filter(|(_, end)| **end >= from) {
            (from, to) = (*start, to.max(*end));
        }
        while let Some((start, end)) = self.spans.range(from..=to).next() {
            to = to.max(*end);
            let start = *start;
            self.spans.remove(&start);
        }
        self.spans.insert(from, to);
    }

    /// The first gap after a time, and before another: the time that it follows.
    pub(super) fn first_gap(&self, after: u64, before: u64) -> Option<u64> {
        let covering = self.spans.range(..=after).next_back().filter(|(_, end)| **end > after);
        Some(covering.map_or(after, |(_, end)| *end)).filter(|gap| *gap < before)
    }

    /// The last such gap: the time that it precedes.
    pub(super) fn last_gap(&self, after: u64, before: u64) -> Option<u64> {
        let covering = self.spans.range(..before).next_back().filter(|(_, end)| **end >= before);
        Some(covering.map_or(before, |(start, _)| *start)).filter(|gap| *gap > after)
    }
}

/// The fewest of these spans that leave no gap between two times; positions in `spans`. Empty: there is a gap.
pub(super) fn chain(spans: &[(u64, u64)], after: u64, before: u64) -> Vec<usize> {
    let mut chosen = Vec::new();
    let mut reached = after;
    while reached < before {
        let touching = spans.iter().enumerate().filter(|(_, (from, to))| *from <= reached && *to > reached);
        let Some((at, (_, to))) = touching.max_by_key(|(_, (_, to))| *to) else { return Vec::new() };
        chosen.push(at);
        reached = *to;
    }
    chosen
}
