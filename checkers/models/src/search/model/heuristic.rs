//! Guesses the order of concurrent insertions into a queue or stack.
//!
//! Concurrently inserted elements can be in any order until they are removed, and each such pair
//! doubles the number of states in the search. Later removals reveal the order. A value that is the
//! argument of one call and the result of another counts as *put* and *taken*. The model's step
//! function is probed once to learn whether it is FIFO or LIFO. The order of the puts then follows
//! from the order of the takes.
//!
//! The guess is expressed as a *turn* for each call, which is its rank in the likely order. It
//! cannot cause a wrong verdict. A search with a size limit uses it only to choose which partial
//! orders to keep, and any complete order that the search finds is valid.

use std::collections::{BTreeMap, VecDeque};

use super::Call;
use crate::search::frontier::{Called, SequentialModel, Turn};
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::partial_order::{Member, NEVER_ENTERS, some_order};

/// The index of the call that inserted a value, and of the call that removed it, if any.
type Put = (usize, Option<usize>);

/// Returns the likely turn of each call. The result is empty if the model is neither FIFO nor LIFO,
/// or if fewer than two values were put and taken.
pub(super) fn turns<M: SequentialModel<Call = Call>>(
    model: &M,
    initial: &M::State,
    calls: &[Called<Call>],
) -> Vec<Option<Turn>> {
    let puts = puts(calls);
    let mut both = puts.iter().filter_map(|(put, taken)| Some((*put, (*taken)?)));
    let (Some(first), Some(other)) = (both.next(), both.next()) else { return Vec::new() };

    // Run two puts and their takes in both orders. A queue accepts only takes in the order of the
    // puts, and a stack accepts only the reverse.
    let is_possible = |order: [usize; 4]| {
        let step = |state: M::State, at: &usize| model.step(&state, &calls[*at].call);
        order.iter().try_fold(initial.clone(), step).is_some()
    };
    let (order, is_stack) =
        match (is_possible([first.0, other.0, first.1, other.1]), is_possible([other.0, first.0, first.1, other.1])) {
            (true, false) => (fifo_order(calls, &puts), false),
            (false, true) => (lifo_order(calls, &puts), true),
            _ => return Vec::new(),
        };

    let mut turns = vec![None; calls.len()];
    for (place, put) in (1..).zip(order) {
        let (call, taken) = puts[put as usize];
        // In a stack, only elements that are present at the same time constrain each other.
        let since = match taken {
            Some(taken) if is_stack => calls[taken].began,
            _ => u64::MAX,
        };
        turns[call] = Some(Turn { place, since, until: 0 });
        if is_stack && let Some(taken) = taken {
            // Expect the pop before a later push that would bury its element.
            turns[taken] = Some(Turn { place: 0, since: 0, until: calls[call].ended.unwrap_or(u64::MAX) });
        }
    }
    turns
}

/// Pairs each put with its take. Equal values are paired in order of invocation.
fn puts(calls: &[Called<Call>]) -> Vec<Put> {
    let mut taken: BTreeMap<&Datum, VecDeque<usize>> = BTreeMap::new();
    for (at, called) in calls.iter().enumerate() {
        let result = called.call.result.as_ref();
        if let Some(result) = result.filter(|result| !result.is_nil() && **result != called.call.argument) {
            taken.entry(result).or_default().push_back(at);
        }
    }
    let is_put = |call: &Call| {
        !call.argument.is_nil() && call.result.as_ref().is_none_or(|result| *result == call.argument || result.is_nil())
    };
    let puts = calls.iter().enumerate().filter(|(_, called)| is_put(&called.call));
    puts.map(|(at, called)| (at, taken.get_mut(&called.call.argument).and_then(VecDeque::pop_front))).collect()
}

/// Returns an order of the values that is consistent with the timing of both puts and takes. If
/// there is none, sorts the values by the completion of their takes.
fn fifo_order(calls: &[Called<Call>], puts: &[Put]) -> Vec<u32> {
    // `some_order` puts `a` before `b` whenever `a.enter < b.exit`, so a call that completed before
    // another began is ordered first.
    let member = |node: usize, call: Option<usize>| Member {
        node: node as u32,
        enter: call.and_then(|call| calls[call].ended).map_or(NEVER_ENTERS, |ended| ended + 1),
        exit: call.map_or(u64::MAX, |call| calls[call].began + 1),
    };
    let by = |select_call: &dyn Fn(&Put) -> Option<usize>| -> Vec<Member> {
        puts.iter().enumerate().map(|(node, put)| member(node, select_call(put))).collect()
    };
    let first: Vec<u64> = puts.iter().map(|(_, taken)| end_of(calls, *taken)).collect();
    let order = some_order(puts.len(), &[by(&|(put, _)| Some(*put)), by(&|(_, taken)| *taken)], &first);
    order.unwrap_or_else(|| sorted(puts, |at| first[at]))
}

/// Returns the values in reverse order of their takes.
fn lifo_order(calls: &[Called<Call>], puts: &[Put]) -> Vec<u32> {
    sorted(puts, |at| u64::MAX - end_of(calls, puts[at].1))
}

/// Returns the completion time of a take, or `u64::MAX` if there is none.
fn end_of(calls: &[Called<Call>], taken: Option<usize>) -> u64 {
    taken.and_then(|taken| calls[taken].ended).unwrap_or(u64::MAX)
}

/// Returns the indices of `puts`, sorted by the key that `first` gives each index.
fn sorted(puts: &[Put], first: impl Fn(usize) -> u64) -> Vec<u32> {
    let mut order: Vec<u32> = (0..puts.len() as u32).collect();
    order.sort_by_cached_key(|at| (first(*at as usize), u64::from(*at)));
    order
}
