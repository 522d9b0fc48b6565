//! Sets of tokens, which are positions on the consistent-hash ring. A set is stored as inclusive
//! intervals that do not wrap around zero.
//!
//! Invariant: the intervals are sorted, nonempty and separated by at least one token. Equal sets
//! therefore have equal representations.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Token, TokenRange};
use crate::common::collect::heapsort;

/// A set of tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(u64, u64)>")]
pub struct TokenSet(Vec<(u64, u64)>);

impl TokenSet {
    /// Returns whether the set contains `token`.
    pub fn contains(&self, token: Token) -> bool {
        let next = self.0.partition_point(|(first, _)| *first <= token.0);
        next > 0 && token.0 <= self.0[next - 1].1
    }

    /// Returns the first token of each interval and the token after its end.
    pub(crate) fn edges(&self) -> impl Iterator<Item = u64> {
        self.0.iter().flat_map(|(first, last)| [*first, last.wrapping_add(1)])
    }

    /// Returns the tokens that are in both sets.
    pub fn intersection(&self, other: &TokenSet) -> TokenSet {
        let mut mine = self.0.iter().peekable();
        let mut theirs = other.0.iter().peekable();
        let mut intervals = Vec::new();
        while let (Some(&&(first, last)), Some(&&(other_first, other_last))) = (mine.peek(), theirs.peek()) {
            let interval = (first.max(other_first), last.min(other_last));
            if interval.0 <= interval.1 {
                intervals.push(interval);
            }
            if last <= other_last {
                mine.next()
            } else {
                theirs.next()
            };
        }
        TokenSet::from(intervals)
    }
}

impl From<Vec<(u64, u64)>> for TokenSet {
    /// Builds a normalized set from inclusive intervals in any order.
    fn from(mut intervals: Vec<(u64, u64)>) -> TokenSet {
        intervals.retain(|(first, last)| first <= last);
        heapsort(&mut intervals);
        let mut set: Vec<(u64, u64)> = Vec::new();
        for (first, last) in intervals {
            match set.last_mut() {
                Some((_, until)) if first <= until.saturating_add(1) => *until = last.max(*until),
                _ => set.push((first, last)),
            }
        }
        TokenSet(set)
    }
}

impl FromIterator<TokenRange> for TokenSet {
    fn from_iter<I: IntoIterator<Item = TokenRange>>(ranges: I) -> TokenSet {
        let mut intervals = Vec::new();
        for TokenRange { after, until } in ranges {
            let first = after.wrapping_add(1);
            if first <= until {
                intervals.push((first, until));
            } else {
                // The range wraps around zero, so it becomes two intervals.
                intervals.extend([(first, u64::MAX), (0, until)]);
            }
        }
        TokenSet::from(intervals)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ranges() -> impl Strategy<Value = Vec<TokenRange>> {
        // The tokens are close to zero, where a range wraps around and is split in two.
        let token = (0_u64..40).prop_map(|token| token.wrapping_sub(20));
        prop::collection::vec((token.clone(), token), 0..5)
            .prop_map(|ends| ends.into_iter().map(|(after, until)| TokenRange { after, until }).collect())
    }

    proptest! {
        #[test]
        fn membership_and_intersection_match_the_source_ranges(a in ranges(), b in ranges()) {
            let in_a: TokenSet = a.iter().copied().collect();
            let in_b: TokenSet = b.iter().copied().collect();
            let both = in_a.intersection(&in_b);
            for token in (0_u64..60).map(|token| Token(token.wrapping_sub(30))) {
                let held = |ranges: &[TokenRange]| ranges.iter().any(|range| range.contains(token));
                prop_assert_eq!(in_a.contains(token), held(&a));
                prop_assert_eq!(both.contains(token), held(&a) && held(&b));
            }
            prop_assert_eq!(both.clone(), in_b.intersection(&in_a));
            let bytes = postcard::to_vec(&both).unwrap();
            prop_assert_eq!(postcard::from_bytes::<TokenSet>(&bytes).unwrap(), both);
        }
    }
}
