//! Operations whose order is known, against real time: none may be over before one begins that has its place before it.
//!
//! Used where a history says itself in which order its operations took effect: lists and texts built by appends
//! ([`crate::search::shortcuts::appends`]), registers with versions ([`crate::search::shortcuts::versioned`]). If no two operations contradict each other, moments
//! that rise with the places can be chosen, each within its operation. O(n log n).

use crate::search::counterexample::{Core, Why};

/// What a known order says of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Decided {
    /// There is an order of all operations.
    Holds,
    /// These operations contradict each other.
    Violated { failed: usize, core: Core },
    /// Not known: the search has to find out.
    Open,
}

impl Decided {
    /// A contradiction of a few calls, told in this order.
    pub(crate) fn violated(kind: &'static str, mut calls: Vec<usize>, sentence: impl Into<String>) -> Decided {
        let mut told = Vec::with_capacity(calls.len());
        calls.drain(..).for_each(|call| {
            if !told.contains(&call) {
                told.push(call);
            }
        });
        let failed = *told.last().expect("a contradiction is one of something");
        let why = Some(Why { kind, sentence: sentence.into() });
        Decided::Violated { failed, core: Core { needed: told, why, ..Core::default() } }
    }
}

/// A call with its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Placed {
    /// Equal places are in no order.
    pub(crate) place: u64,
    pub(crate) is_read: bool,
    pub(crate) began: u64,
    /// `u64::MAX`: it may take effect at any time from its beginning on.
    pub(crate) ended: u64,
    /// Position of the call.
    pub(crate) call: usize,
}

/// A call, and one with a later place that was over before it began: the clearest such pair, reads first, then those that
/// were over first. Sorts the calls by place.
pub(crate) fn contradiction(all: &mut [Placed]) -> Option<(Placed, Placed)> {
    all.sort_unstable_by_key(|call| (call.place, call.began, call.call));
    // Of the later places: the read and the change that were over first.
    let mut first: [Option<Placed>; 2] = [None; 2];
    let mut found: Option<(Placed, Placed)> = None;
    let clearness = |(early, late): &(Placed, Placed)| {
        let changes = u8::from(!early.is_read) + u8::from(!late.is_read);
        // Two changes need a third operation that shows their order; a change and a read say most.
        (changes == 2, changes == 0, early.ended, early.call)
    };
    for group in all.chunk_by(|a, b| a.place == b.place).rev() {
        for early in group {
            let pairs = first.iter().flatten().filter(|late| late.ended < early.began).map(|late| (*early, *late));
            found = pairs.chain(found).min_by_key(clearness);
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
    fn what_was_over_before_it_comes_before_it() {
        let fits = [call(0, 0, 10), call(1, 5, 7), call(2, 7, 9), call(2, 1, 6), call(4, 9, u64::MAX)];
        assert_eq!(contradiction(&mut fits.to_vec()), None);
        // Touching is overlapping.
        assert_eq!(contradiction(&mut [call(2, 10, 20), call(4, 0, 10)]), None);
        let (early, late) = contradiction(&mut [call(2, 11, 20), call(4, 0, 10)]).unwrap();
        assert_eq!((early.place, late.place), (2, 4));
    }
}
