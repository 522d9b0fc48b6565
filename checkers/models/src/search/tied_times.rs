//! Enforces session order between calls with tied times, where one call starts at the instant at
//! which the previous call of its session ended.
//!
//! The search treats tied calls as concurrent, which is correct only across sessions. So the check
//! has three stages:
//!
//! 1. Search with the recorded times. This allows too many orders, so a failure proves a violation.
//! 2. Search with times that separate each tied pair. This allows too few orders, because a third
//!    call may overlap both, so a success proves linearizability.
//! 3. Enumerate all orders with the exact constraints. If there are too many calls, the result is
//!    unknown.
//!
//! A *call* is an operation with its time interval, and a *session* is the sequence of calls of one
//! client.

use std::collections::{BTreeMap, BTreeSet};

use super::counterexample::Core;
use super::frontier::{Called, Effect, Ended, Limits, SearchHints, SequentialModel, explore};
use super::shortcuts::two_atomic::Access;
use crate::verdict::budget::{Budget, time_limit_reached};
use crate::verdict::reason::{Inconclusive, Reason};

/// The maximum number of calls for which all orders are enumerated.
const CALLS_MAX: usize = 128;
/// The maximum number of search nodes in one enumeration.
const NODES_MAX: usize = 100_000;
/// The number of search nodes between deadline checks.
const NODES_PER_BUDGET_CHECK: usize = 16;

/// The session order of calls with tied times.
#[derive(Clone, Debug, Default)]
pub(crate) struct TiedCalls {
    /// For each call, the previous call of its session if that call ended when this one began.
    before: Vec<Option<u32>>,
    /// For each call, an adjusted interval in which tied calls do not overlap.
    separated: Vec<(u64, Option<u64>)>,
}

impl TiedCalls {
    /// Takes the session, invocation time and completion time of each call, in history order.
    /// Returns `None` if no session has tied calls.
    pub(crate) fn new(calls: &[(u64, u64, Option<u64>)]) -> Option<TiedCalls> {
        // For each session, its last completed call: the index, the completion time, and the rank
        // of that completion within its instant.
        let mut last = BTreeMap::<u64, (u32, u64, u64)>::new();
        let mut before = Vec::with_capacity(calls.len());
        let mut sort_keys = Vec::with_capacity(calls.len());
        for (at, (session, began, ended)) in (0_u32..).zip(calls) {
            let tied_predecessor = last.get(session).filter(|(_, end, _)| end == began);
            before.push(tied_predecessor.map(|(call, ..)| *call));
            // Within one instant, order untied invocations first, then completions, then the
            // invocations that follow those completions, and so on.
            let rank = tied_predecessor.map_or(0, |(.., rank)| rank + 1);
            let end_rank = if *ended == Some(*began) { rank } else { 0 };
            sort_keys.push(((*began, 2 * rank), ended.map(|ended| (ended, 2 * end_rank + 1))));
            if let Some(ended) = ended {
                last.insert(*session, (at, *ended, end_rank));
            } else {
                last.remove(session);
            }
        }

        if before.iter().all(Option::is_none) {
            return None;
        }
        let mut all: Vec<(u64, u64)> =
            sort_keys.iter().flat_map(|(began, ended)| [Some(*began), *ended]).flatten().collect();
        all.sort_unstable();
        all.dedup();
        let position_of = |moment: (u64, u64)| all.binary_search(&moment).expect("every time was collected") as u64;
        let separated = sort_keys.iter().map(|(began, ended)| (position_of(*began), ended.map(position_of))).collect();
        Some(TiedCalls { before, separated })
    }

    /// Returns the calls with adjusted times that separate tied pairs.
    pub(crate) fn separated_calls<C: Clone>(&self, calls: &[Called<C>]) -> Vec<Called<C>> {
        let separated = |(call, (began, ended)): (&Called<C>, &(u64, Option<u64>))| Called {
            began: *began,
            ended: *ended,
            ..call.clone()
        };
        calls.iter().zip(&self.separated).map(separated).collect()
    }

    /// Returns the accesses with adjusted times that separate tied pairs.
    pub(crate) fn separate_accesses(&self, accesses: &[Access]) -> Vec<Access> {
        let separated = |(access, (began, ended)): (&Access, &(u64, Option<u64>))| Access {
            began: *began,
            ended: *ended,
            ..*access
        };
        accesses.iter().zip(&self.separated).map(separated).collect()
    }
}

/// The result of a search that respects session order.
pub(crate) enum TiedResult {
    /// The result of the frontier search or of the enumeration.
    Ended(Ended<Inconclusive>),
    /// A violation that exists only because of session order.
    Impossible { failed: usize, core: Core },
}

/// Decides whether the calls have a linearization that also respects session order.
pub(crate) fn linearize_with_ties<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    calls: &[Called<M::Call>],
    tied_calls: Option<&TiedCalls>,
    limits: Limits<'_>,
) -> TiedResult
where
    M::Call: Clone,
{
    let linearize = |calls: &[Called<M::Call>]| explore(model, initial, calls, limits, SearchHints::default()).ended;
    let ended = linearize(calls);
    let tied_calls = if ended == Ended::Linearizable { tied_calls } else { None };
    let Some(tied_calls) = tied_calls else { return TiedResult::Ended(ended) };
    match linearize(&tied_calls.separated_calls(calls)) {
        Ended::Impossible(_) => {}
        ended => return TiedResult::Ended(ended),
    }

    let orders = ExhaustiveSearch { model, initial, calls, before: &tied_calls.before, budget: limits.budget };
    let everything = vec![true; calls.len()];
    match orders.has_valid_order(&everything) {
        Some(true) => TiedResult::Ended(Ended::Linearizable),
        Some(false) => {
            let (failed, needed) = orders.minimize(everything);
            let is_cut_short = limits.budget.is_over();
            TiedResult::Impossible { failed, core: Core { needed, is_cut_short, ..Core::default() } }
        }
        None if limits.budget.is_over() => TiedResult::Ended(Ended::Unknown(time_limit_reached())),
        None => TiedResult::Ended(Ended::Unknown(Inconclusive::new(
            Reason::Undecided,
            "Some operations start at the same moment as the previous operation of their session completes. \
             The search for an order that respects these sessions exceeded its limits.",
        ))),
    }
}

/// An exhaustive search over the orders of a subset of the calls (Wing and Gong 1993).
struct ExhaustiveSearch<'o, M: SequentialModel> {
    model: &'o M,
    initial: &'o [M::State],
    calls: &'o [Called<M::Call>],
    /// For each call, the tied call of the same session that must precede it.
    before: &'o [Option<u32>],
    budget: &'o Budget,
}

impl<M: SequentialModel> ExhaustiveSearch<'_, M> {
    /// Returns whether the chosen calls have a valid order, or `None` if the search exceeds its
    /// limits.
    fn has_valid_order(&self, chosen: &[bool]) -> Option<bool> {
        if self.calls.len() > CALLS_MAX || self.budget.is_over() {
            return None;
        }

        let bit = |at: usize| 1_u128 << at;
        let mask_where = |wanted: &dyn Fn(usize) -> bool| {
            (0..self.calls.len()).filter(|at| wanted(*at)).map(bit).fold(0, |all, bit| all | bit)
        };
        let excluded = mask_where(&|at| !chosen[at]);
        let required = mask_where(&|at| chosen[at] && self.calls[at].ended.is_some());

        // For each call, the mask of the calls that must precede it.
        let earlier: Vec<u128> = (0..self.calls.len())
            .map(|at| {
                mask_where(&|other| {
                    let precedes = self.calls[other].ended.is_some_and(|ended| ended < self.calls[at].began);
                    other != at && (precedes || self.before[at] == Some(other as u32))
                })
            })
            .collect();

        let mut states: Vec<M::State> = Vec::new();
        let mut number = |state: M::State| {
            let existing = states.iter().position(|existing| *existing == state);
            existing.unwrap_or_else(|| {
                states.push(state.clone());
                states.len() - 1
            })
        };
        // A search node is the mask of the calls that are done, with the number of the resulting
        // state. Excluded calls count as done from the start.
        let mut seen: BTreeSet<(u128, usize)> = BTreeSet::new();
        let mut open: Vec<(u128, usize, M::State)> = Vec::new();
        for state in self.initial {
            let node = (excluded, number(state.clone()));
            if seen.insert(node) {
                open.push((node.0, node.1, state.clone()));
            }
        }

        let mut visited = 0_usize;
        while let Some((done, _, state)) = open.pop() {
            if required & !done == 0 {
                return Some(true);
            }
            visited += 1;
            if seen.len() > NODES_MAX || (visited.is_multiple_of(NODES_PER_BUDGET_CHECK) && self.budget.is_over()) {
                return None;
            }

            for at in (0..self.calls.len()).filter(|at| done & bit(*at) == 0 && earlier[*at] & !done == 0) {
                let Some(after) = self.model.step(&state, &self.calls[at].call) else { continue };
                let node = (done | bit(at), number(after.clone()));
                if seen.insert(node) {
                    open.push((node.0, node.1, after));
                }
            }
        }
        Some(false)
    }

    /// Minimizes a set of calls that has no valid order. Returns the last remaining call to
    /// complete, and the completed calls that remain.
    fn minimize(&self, mut chosen: Vec<bool>) -> (usize, Vec<usize>) {
        let has_no_order = |chosen: &[bool]| self.has_valid_order(chosen) == Some(false);
        let mut by_end: Vec<usize> = (0..self.calls.len()).filter(|at| self.calls[*at].ended.is_some()).collect();
        by_end.sort_by_key(|at| self.calls[*at].ended);
        // Observations can be removed freely. A change must stay if a remaining call may have
        // observed it.
        let observes = |at: usize| self.model.effect(&self.calls[at].call) == Effect::Observes;
        for at in by_end.iter().rev().copied().filter(|at| observes(*at)) {
            chosen[at] = false;
            chosen[at] = !has_no_order(&chosen);
        }
        for at in (0..self.calls.len()).filter(|at| !observes(*at)).rev() {
            let follows =
                self.before.iter().zip(&chosen).any(|(before, is_chosen)| *is_chosen && *before == Some(at as u32));
            // Remove a change only if all remaining calls completed before it started.
            let may_observe = |other: usize| {
                chosen[other] && other != at && self.calls[at].began <= self.calls[other].ended.unwrap_or(u64::MAX)
            };
            if !follows && !(0..self.calls.len()).any(may_observe) {
                chosen[at] = false;
                chosen[at] = !has_no_order(&chosen);
            }
        }
        let last =
            by_end.iter().rev().copied().find(|at| chosen[*at]).expect("a call that cannot be ordered has completed");
        (last, (0..self.calls.len()).filter(|at| chosen[*at] && self.calls[*at].ended.is_some()).collect())
    }
}
