//! In which order calls under way are likely to have taken effect, found out from the step function.
//!
//! What is put into a queue by several at once may lie there in any order until it is taken out, and each such pair doubles
//! the states that the search has to keep. The history says later which order it was. So: a value that one call is given and
//! another returns is *put in* and *taken out*. The model is asked once whether what was put in first comes out first, or
//! last. Then an order of what was put in follows from the order in which it came out.
//!
//! It is advice only: the search prefers it where it can't keep all ways, and an order that is found is one.

use std::collections::{BTreeMap, VecDeque};

use super::Call;
use crate::history::recording::datum::Datum;
use crate::search::frontier::{Called, SequentialModel, Turn};
use crate::util::partial_order::{Member, NEVER_ENTERS, some_order};

/// A value that was put in, and taken out if it ever was: positions of the calls.
type Put = (usize, Option<usize>);

/// Of each call its turn; empty if the model does not care, or nothing is put in and taken out.
pub(super) fn turns<M: SequentialModel<Call = Call>>(
    model: &M,
    initial: &M::State,
    calls: &[Called<Call>],
) -> Vec<Option<Turn>> {
    let puts = puts(calls);
    let mut both = puts.iter().filter_map(|(put, taken)| Some((*put, (*taken)?)));
    let (Some(one), Some(other)) = (both.next(), both.next()) else { return Vec::new() };
    let is_possible = |order: [usize; 4]| {
        let step = |state: M::State, at: &usize| model.step(&state, &calls[*at].call);
        order.iter().try_fold(initial.clone(), step).is_some()
    };
    let (order, is_stack) =
        match (is_possible([one.0, other.0, one.1, other.1]), is_possible([other.0, one.0, one.1, other.1])) {
            (true, false) => (first_out_first(calls, &puts), false),
            (false, true) => (first_out_last(calls, &puts), true),
            _ => return Vec::new(),
        };
    let mut turns = vec![None; calls.len()];
    for (place, put) in (1..).zip(order) {
        let (call, taken) = puts[put as usize];
        // Of a stack only those count for each other that lie in it together.
        let since = taken.filter(|_| is_stack).map_or(u64::MAX, |taken| calls[taken].began);
        turns[call] = Some(Turn { place, since, until: 0 });
        if let Some(taken) = taken.filter(|_| is_stack) {
            // What is taken out is not buried before by what stays longer.
            turns[taken] = Some(Turn { place: 0, since: 0, until: calls[call].ended.unwrap_or(u64::MAX) });
        }
    }
    turns
}

/// Equal values are taken out in the order in which they were put in.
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

/// An order in which the values can have been put in and taken out alike.
fn first_out_first(calls: &[Called<Call>], puts: &[Put]) -> Vec<u32> {
    let member = |node: usize, call: Option<usize>| Member {
        node: node as u32,
        enter: call.and_then(|call| calls[call].ended).map_or(NEVER_ENTERS, |ended| ended + 1),
        exit: call.map_or(u64::MAX, |call| calls[call].began + 1),
    };
    let by = |of: &dyn Fn(&Put) -> Option<usize>| -> Vec<Member> {
        puts.iter().enumerate().map(|(node, put)| member(node, of(put))).collect()
    };
    let first: Vec<u64> = puts.iter().map(|(_, taken)| end_of(calls, *taken)).collect();
    let order = some_order(puts.len(), &[by(&|(put, _)| Some(*put)), by(&|(_, taken)| *taken)], &first);
    order.unwrap_or_else(|| sorted(puts, |at| first[at]))
}

/// What is taken out last was put in first.
fn first_out_last(calls: &[Called<Call>], puts: &[Put]) -> Vec<u32> {
    sorted(puts, |at| u64::MAX - end_of(calls, puts[at].1))
}

fn end_of(calls: &[Called<Call>], taken: Option<usize>) -> u64 {
    taken.and_then(|taken| calls[taken].ended).unwrap_or(u64::MAX)
}

fn sorted(puts: &[Put], first: impl Fn(usize) -> u64) -> Vec<u32> {
    let mut order: Vec<u32> = (0..puts.len() as u32).collect();
    order.sort_by_cached_key(|at| (first(*at as usize), *at));
    order
}
