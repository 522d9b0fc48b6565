//! Minimizes a linearizability violation to a small set of calls.
//!
//! Minimization applies two relaxations. Each only allows more orders, so a relaxed history without
//! a linearization proves that the original has none.
//!
//! 1. Drop the history before some time, allow any state at that time, and make the calls that were
//!    then in flight optional. A binary search finds the latest such time.
//! 2. Make a call optional within its interval. Delta debugging makes as many calls optional as
//!    possible.
//!
//! The violation is already proven when minimization starts. If the caller's budget or the step
//! limit runs out, the best result so far is returned ([`Core::is_cut_short`]).
//!
//! A *call* is an operation with its time interval. An *optional* call may take effect but need
//! not. *Delta debugging* tries to relax large groups of calls first, and then ever smaller groups.

use std::marker::PhantomData;

use super::frontier::{Called, Effect, Ended, Limits, SearchHints, SequentialModel, explore};
use crate::verdict::budget::Budget;
use crate::verdict::kind::Kind;

/// The maximum number of searches for one counterexample.
const RUNS_MAX: usize = 300;
/// The step limit of each search.
const STEPS_MAX: u64 = 2_000_000;
/// The step limit of all searches together.
const ALL_STEPS_MAX: u64 = 20_000_000;

/// A counterexample: the calls that together have no linearization.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Core {
    /// The indices of the calls that the violation requires.
    pub(crate) needed: Vec<usize>,
    /// The indices of the calls that may or may not have taken effect.
    pub(crate) others: Vec<usize>,
    /// Whether the violation holds for any state before the first of these calls.
    pub(crate) from_any_state: bool,
    /// Whether minimization ran out of budget, so a smaller counterexample may exist.
    pub(crate) is_cut_short: bool,
    /// The reason for the contradiction, if a shortcut found it.
    pub(crate) why: Option<Why>,
}

/// A contradiction that one sentence can explain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Why {
    /// The kind of violation, such as `lost-append`.
    pub(crate) kind: Kind,
    /// The sentence, which is printed after the list of operations.
    pub(crate) sentence: String,
}

/// Adapts a model to calls by reference, so that each search can build its own list of calls
/// without cloning them.
pub(crate) struct Borrowed<'c, M: SequentialModel>(&'c M, PhantomData<&'c M::Call>);

impl<'c, M: SequentialModel> Borrowed<'c, M> {
    pub(crate) fn new(model: &'c M) -> Borrowed<'c, M> {
        Borrowed(model, PhantomData)
    }
}

impl<'c, M: SequentialModel> SequentialModel for Borrowed<'c, M> {
    type State = M::State;
    type Call = &'c M::Call;

    fn step(&self, state: &M::State, call: &&'c M::Call) -> Option<M::State> {
        self.0.step(state, call)
    }

    fn effect(&self, call: &&'c M::Call) -> Effect {
        self.0.effect(call)
    }

    fn is_same(&self, a: &&'c M::Call, b: &&'c M::Call) -> bool {
        self.0.is_same(a, b)
    }

    fn may_still_fit(&self, state: &M::State, call: &&'c M::Call) -> bool {
        self.0.may_still_fit(state, call)
    }
}

/// A call with its index in the original history.
type IndexedCall<'c, C> = (usize, Called<&'c C>);

/// Minimizes the violation that occurs when call `failed` completes. `all_states` lists every
/// possible state if there are few.
pub(crate) fn core<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    all_states: Option<&[M::State]>,
    calls: &[Called<M::Call>],
    failed: usize,
    budget: &Budget,
) -> Core {
    let steps_left = ALL_STEPS_MAX.min(budget.steps_max);
    let model = Borrowed::new(model);
    let mut minimizer = Minimizer { model: &model, runs: 0, steps_left, budget, is_cut_short: false };

    let end = calls[failed].ended.expect("an impossible call has completed");
    // Calls that had not completed by then are indeterminate.
    let with_end = |call: &Called<M::Call>| call.ended.filter(|ended| *ended <= end);
    let mut prefix: Vec<IndexedCall<'_, M::Call>> = calls
        .iter()
        .enumerate()
        .filter(|(_, call)| call.began <= end)
        .filter(|(_, call)| with_end(call).is_some() || model.effect(&&call.call) != Effect::Observes)
        .map(|(at, call)| {
            let ended = with_end(call);
            (at, Called { call: &call.call, began: call.began, ended, optional: call.optional })
        })
        .collect();

    let mut start = initial;
    let mut from_any_state = false;
    if let Some(all_states) = all_states {
        let mut ends: Vec<u64> = prefix.iter().filter_map(|(_, call)| call.ended).collect();
        ends.sort_unstable();
        ends.dedup();

        // Returns the history from `moment` on. Calls that were in flight at that time become
        // optional.
        let since = |moment: u64| -> Vec<IndexedCall<'_, M::Call>> {
            let remaining = prefix.iter().filter(|(_, call)| call.ended.is_none_or(|ended| ended >= moment));
            let mut calls: Vec<IndexedCall<'_, M::Call>> = remaining.cloned().collect();
            for (_, call) in &mut calls {
                call.optional |= call.began < moment;
            }
            calls
        };

        // The *window* is the number of final completions that are kept. A longer window can only
        // add contradictions. So double it until it has no linearization, and then find the
        // shortest such window by binary search.
        let mut back = 1;
        while back <= ends.len() && !minimizer.is_impossible(all_states, &since(ends[ends.len() - back])) {
            back *= 2;
        }
        let mut too_late = back / 2;
        let mut early = back.min(ends.len());
        if minimizer.is_impossible(all_states, &since(ends[ends.len() - early])) {
            while early - too_late > 1 {
                let middle = usize::midpoint(too_late, early);
                if minimizer.is_impossible(all_states, &since(ends[ends.len() - middle])) {
                    early = middle;
                } else {
                    too_late = middle;
                }
            }
            prefix = since(ends[ends.len() - early]);
            start = all_states;
            from_any_state = true;
        }
    }

    minimizer.make_optional(start, &mut prefix);
    let (others, needed): (Vec<_>, Vec<_>) = prefix.iter().partition(|(_, call)| call.optional || call.ended.is_none());
    let positions = |calls: Vec<&IndexedCall<'_, M::Call>>| calls.into_iter().map(|(at, _)| *at).collect();
    let is_cut_short = minimizer.is_cut_short;
    Core { needed: positions(needed), others: positions(others), from_any_state, is_cut_short, why: None }
}

/// The remaining budget of one minimization.
struct Minimizer<'m, 'c, M: SequentialModel> {
    model: &'m Borrowed<'c, M>,
    /// The number of searches so far.
    runs: usize,
    steps_left: u64,
    budget: &'m Budget,
    is_cut_short: bool,
}

impl<'c, M: SequentialModel> Minimizer<'_, 'c, M> {
    /// Returns true if the search proves that the calls have no linearization.
    fn is_impossible(&mut self, initial: &[M::State], calls: &[IndexedCall<'c, M::Call>]) -> bool {
        self.runs += 1;
        self.is_cut_short |= self.steps_left == 0 || self.budget.is_over();
        if self.is_cut_short {
            return false;
        }
        let calls: Vec<Called<&M::Call>> = calls.iter().map(|(_, call)| call.clone()).collect();
        let budget = Budget { steps_max: STEPS_MAX.min(self.steps_left), ..self.budget.clone() };
        // Also charge for each call, because the search visits calls that cost no step.
        let explored = explore(self.model, initial, &calls, Limits { budget: &budget }, SearchHints::default());
        self.steps_left = self.steps_left.saturating_sub(explored.steps + calls.len() as u64);
        matches!(explored.ended, Ended::Impossible(_))
    }

    /// Makes ever smaller chunks of calls optional, as long as no linearization exists.
    fn make_optional(&mut self, initial: &[M::State], calls: &mut Vec<IndexedCall<'c, M::Call>>) {
        let needed = |calls: &[IndexedCall<'c, M::Call>]| -> Vec<usize> {
            (0..calls.len()).filter(|at| !calls[*at].1.optional && calls[*at].1.ended.is_some()).collect()
        };
        let mut chunk = needed(calls).len().div_ceil(2);
        while chunk > 0 {
            let mut from = 0;
            loop {
                let all = needed(calls);
                if from >= all.len() || self.is_cut_short {
                    break;
                }
                if self.runs >= RUNS_MAX {
                    self.is_cut_short = true;
                    break;
                }
                let tried = &all[from..all.len().min(from + chunk)];
                let mut relaxed = calls.clone();
                for at in tried {
                    relaxed[*at].1.optional = true;
                }
                if self.is_impossible(initial, &relaxed) {
                    *calls = relaxed;
                } else {
                    from += chunk;
                }
            }
            chunk = if chunk == 1 { 0 } else { chunk.div_ceil(2) };
        }
    }
}
