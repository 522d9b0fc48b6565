//! Counts the operations that overlap or follow another operation on the same target, in
//! O(n log n). A *target* is whatever two operations must share, such as a key or a pair of keys.

use hearsay_history::operation::PairedOperation;

/// The positions in the history between which an operation ran.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    /// The index of the operation.
    id: u64,
    pub(super) began: u32,
    pub(super) ended: u32,
    pub(super) is_ok: bool,
}

impl Span {
    /// An indeterminate operation counts only at its start. Otherwise one timeout would make a single
    /// client look concurrent for the rest of the history.
    pub(super) fn of(operation: &PairedOperation<'_>) -> Span {
        let began = operation.began;
        let is_ok = operation.is_ok();
        Span { id: operation.index().0, began, ended: operation.ended.unwrap_or(began), is_ok }
    }
}

/// Operations with their targets. An operation appears at most once per target.
pub(super) type Spans<T> = Vec<(T, Span)>;

/// Counts the operations of `counted` that overlap another operation of `others`. One of the two must
/// have succeeded: a system may prevent an anomaly by refusing the other.
pub(super) fn concurrent<T: Copy + Ord>(counted: &[(T, Span)], others: &[(T, Span)]) -> u64 {
    let all = Index::of(others.to_vec());
    let successful = Index::of(succeeded(others));
    count_distinct(counted, |target, span| if span.is_ok { &all } else { &successful }.has_overlap(target, span))
}

/// Counts the successful operations of `counted` that began after an operation of `others` succeeded.
pub(super) fn following<T: Copy + Ord>(counted: &[(T, Span)], others: &[(T, Span)]) -> u64 {
    let successful = Index::of(succeeded(others));
    count_distinct(counted, |target, span| {
        span.is_ok && successful.ended_before(target, span.began) > successful.ended_before(target, 0)
    })
}

/// Counts the successful operations of `counted` that ended after another operation of `others` began.
pub(super) fn concurrent_or_following<T: Copy + Ord>(counted: &[(T, Span)], others: &[(T, Span)]) -> u64 {
    let all = Index::of(others.to_vec());
    count_distinct(counted, |target, span| span.is_ok && all.has_overlap(target, Span { began: 0, ..span }))
}

/// Counts the successful operations of `counted` that began before an operation of `others` succeeded.
pub(super) fn concurrent_or_preceding<T: Copy + Ord>(counted: &[(T, Span)], others: &[(T, Span)]) -> u64 {
    let successful = Index::of(succeeded(others));
    count_distinct(counted, |target, span| {
        span.is_ok && successful.has_overlap(target, Span { ended: u32::MAX, ..span })
    })
}

pub(super) fn succeeded<T: Copy>(spans: &[(T, Span)]) -> Spans<T> {
    spans.iter().copied().filter(|(_, span)| span.is_ok).collect()
}

fn count_distinct<T: Copy>(spans: &[(T, Span)], includes: impl Fn(T, Span) -> bool) -> u64 {
    let mut ids: Vec<u64> =
        spans.iter().filter(|(target, span)| includes(*target, *span)).map(|(_, span)| span.id).collect();
    ids.sort_unstable();
    ids.dedup();
    ids.len() as u64
}

/// The starts, ends and indices of operations, each sorted by target first.
struct Index<T> {
    starts: Vec<(T, u64)>,
    ends: Vec<(T, u64)>,
    ids: Vec<(T, u64)>,
}

impl<T: Copy + Ord> Index<T> {
    fn of(spans: Spans<T>) -> Index<T> {
        let sorted = |field: fn(&Span) -> u64| {
            let mut entries: Vec<_> = spans.iter().map(|(target, span)| (*target, field(span))).collect();
            entries.sort_by(Ord::cmp);
            entries
        };
        Index {
            starts: sorted(|span| span.began.into()),
            ends: sorted(|span| span.ended.into()),
            ids: sorted(|span| span.id),
        }
    }

    /// Counts the operations that ended before the position, plus all operations on lower targets.
    fn ended_before(&self, target: T, position: u32) -> usize {
        self.ends.partition_point(|end| *end < (target, position.into()))
    }

    /// Whether another operation on the target overlaps the span.
    fn has_overlap(&self, target: T, span: Span) -> bool {
        let begun = self.starts.partition_point(|start| *start <= (target, span.ended.into()));
        let itself = usize::from(self.ids.binary_search(&(target, span.id)).is_ok());
        begun > self.ended_before(target, span.began) + itself
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn counts_match_a_comparison_of_all_pairs(
            parts in prop::collection::vec((0..2_u8, 0..6_u32, 0..3_u32, any::<bool>()), 0..10),
        ) {
            let span = |(id, (target, began, length, is_ok))| (target, Span { id, began, ended: began + length, is_ok });
            let all: Spans<u8> = (0..).zip(parts).map(span).collect();
            let counted = &all[all.len() / 3..];
            let others = &all[..all.len() * 2 / 3];
            let count = |relates: fn(&Span, &Span) -> bool| {
                let has_partner = |(target, a): &&(u8, Span)| {
                    others.iter().any(|(other, b)| other == target && a.id != b.id && relates(a, b))
                };
                counted.iter().filter(has_partner).count() as u64
            };

            let overlapping = count(|a, b| (a.is_ok || b.is_ok) && a.began <= b.ended && b.began <= a.ended);
            prop_assert_eq!(concurrent(counted, others), overlapping);
            prop_assert_eq!(following(counted, others), count(|a, b| a.is_ok && b.is_ok && b.ended < a.began));
            prop_assert_eq!(concurrent_or_following(counted, others), count(|a, b| a.is_ok && b.began <= a.ended));
            let preceding = count(|a, b| a.is_ok && b.is_ok && a.began <= b.ended);
            prop_assert_eq!(concurrent_or_preceding(counted, others), preceding);
        }
    }
}
