//! Checks a known order of operations against real time, in O(n log n).
//!
//! Some histories reveal their order: append-only values ([`crate::search::shortcuts::appends`])
//! and registers with versions ([`crate::search::shortcuts::versioned`]). Such an order contradicts
//! real time if it puts `a` before `b` although `b` completed before `a` started. If there is no
//! such pair, each operation can take effect at an instant between its start and its end, in the
//! given order. The history is then linearizable.

use crate::search::counterexample::{Core, Why};
use crate::verdict::kind::Kind;

/// The result of a shortcut for one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Decided {
    /// A linearization exists.
    Holds,
    /// No linearization exists. `core` lists the calls that contradict each other, and `failed` is
    /// the last of them.
    Violated { failed: usize, core: Core },
    /// The shortcut is inconclusive, so the search must decide.
    Open,
    /// The versions contradict most values. They may count something else, so they prove no violation.
    Contradictory,
}

impl Decided {
    /// Creates a violation whose explanation lists `calls` in the given order, without duplicates.
    pub(crate) fn violated(kind: Kind, mut calls: Vec<usize>, sentence: impl Into<String>) -> Decided {
        let mut distinct = Vec::with_capacity(calls.len());
        for call in calls.drain(..) {
            if !distinct.contains(&call) {
                distinct.push(call);
            }
        }
        let failed = *distinct.last().expect("the conflict is nonempty");
        let why = Some(Why { kind, sentence: sentence.into() });
        Decided::Violated { failed, core: Core { needed: distinct, why, ..Core::default() } }
    }
}

/// A call with its position in the known order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Placed {
    /// The position. Calls with equal positions are unordered.
    pub(crate) place: u64,
    pub(crate) is_read: bool,
    pub(crate) began: u64,
    /// The completion time, or `u64::MAX` if the call may take effect at any time after its
    /// invocation.
    pub(crate) ended: u64,
    /// The index of the call.
    pub(crate) call: usize,
}

/// Finds a pair `(early, late)` in which `late` is ordered after `early` but completed before
/// `early` started. Returns the pair that is easiest to explain. Sorts `all` by position.
pub(crate) fn contradiction(all: &mut [Placed]) -> Option<(Placed, Placed)> {
    all.sort_by_key(|call| (call.place, call.began, call.call));
    // The loop visits the positions from last to first. Among the positions visited so far, entry 0
    // is the change (any call but a read) that completed first, and entry 1 is the read that
    // completed first.
    let mut first: [Option<Placed>; 2] = [None; 2];
    let mut found: Option<(Placed, Placed)> = None;
    let explanation_cost = |(early, late): &(Placed, Placed)| {
        let changes = u8::from(!early.is_read) + u8::from(!late.is_read);
        // A change and a read are clearest. Two changes need a third operation to show their order.
        (changes == 2, changes == 0, early.ended, early.call)
    };
    for group in all.chunk_by(|a, b| a.place == b.place).rev() {
        for early in group {
            let pairs = first.iter().flatten().filter(|late| late.ended < early.began).map(|late| (*early, *late));
            found = pairs.chain(found).min_by_key(explanation_cost);
        }
        for call in group {
            let first = &mut first[usize::from(call.is_read)];
            if first.is_none_or(|first| call.ended < first.ended) {
                *first = Some(*call);
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(place: u64, began: u64, ended: u64) -> Placed {
        Placed { place, is_read: place % 2 == 1, began, ended, call: began as usize }
    }

    #[test]
    fn order_must_respect_real_time() {
        let fits = [call(0, 0, 10), call(1, 5, 7), call(2, 7, 9), call(2, 1, 6), call(4, 9, u64::MAX)];
        assert_eq!(contradiction(&mut fits.to_vec()), None);
        // Calls with tied times are concurrent.
        assert_eq!(contradiction(&mut [call(2, 10, 20), call(4, 0, 10)]), None);
        let (early, late) = contradiction(&mut [call(2, 11, 20), call(4, 0, 10)]).unwrap();
        assert_eq!((early.place, late.place), (2, 4));
    }
}
