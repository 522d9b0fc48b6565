//! The few operations that a violation rests on.
//!
//! Two relaxations, both sound (what is impossible with them is impossible without): the state before some moment may have
//! been any, and what was under way then may have happened or not; and any operation may be made optional within its own
//! time. The latest such moment is looked for, then as many operations as possible are made optional.
//!
//! The violation is certain before this begins. So it ends with the caller's budget, or with its own bound of steps, and
//! gives what it has until then ([`Core::is_cut_short`]).

use std::marker::PhantomData;

use super::frontier::{Called, Effect, Ended, Limits, SearchHints, SequentialModel, explore};
use crate::verdict::budget::Budget;

/// Searches for one core.
const RUNS_MAX: usize = 300;
/// Steps of each of them, and of all together.
const STEPS_MAX: u64 = 2_000_000;
const ALL_STEPS_MAX: u64 = 20_000_000;

/// What a violation rests on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Core {
    /// Positions of the calls that are needed.
    pub(crate) needed: Vec<usize>,
    /// Positions of the calls that may have happened or not, beside the needed ones.
    pub(crate) others: Vec<usize>,
    /// Whether the state before the first of them may have been any.
    pub(crate) from_any_state: bool,
    /// Whether the budget ended before it was known that no fewer calls will do.
    pub(crate) is_cut_short: bool,
    /// Why they contradict each other, where that is known without a search.
    pub(crate) why: Option<Why>,
}

/// A contradiction that can be said in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Why {
    /// The kind of violation, such as `lost-append`.
    pub(crate) kind: &'static str,
    /// One sentence, after those that name the operations.
    pub(crate) sentence: String,
}

/// The calls of a model by reference, since every search needs a list of its own.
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

/// A call with its position.
type Placed<'c, C> = (usize, Called<&'c C>);

/// Makes the violation small that ends with the end of the call at `failed`. `any`: all states there can be, if they are few.
pub(crate) fn core<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    any: Option<&[M::State]>,
    calls: &[Called<M::Call>],
    failed: usize,
    budget: &Budget,
) -> Core {
    let steps_left = ALL_STEPS_MAX.min(budget.steps_max);
    let model = Borrowed::new(model);
    let mut shrinking = Shrinking { model: &model, runs: 0, steps_left, budget, is_cut_short: false };
    let end = calls[failed].ended.expect("what is impossible has ended");
    // What had not ended by then is indeterminate.
    let with_end = |call: &Called<M::Call>| call.ended.filter(|ended| *ended <= end);
    let mut prefix: Vec<Placed<'_, M::Call>> = calls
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
    if let Some(any) = any {
        let mut ends: Vec<u64> = prefix.iter().filter_map(|(_, call)| call.ended).collect();
        ends.sort_unstable();
        ends.dedup();
        let since = |moment: u64| -> Vec<Placed<'_, M::Call>> {
            let left = prefix.iter().filter(|(_, call)| call.ended.is_none_or(|ended| ended >= moment));
            let mut calls: Vec<Placed<'_, M::Call>> = left.cloned().collect();
            calls.iter_mut().for_each(|(_, call)| call.optional |= call.began < moment);
            calls
        };
        // More of the past can only add contradictions: double the window, then halve the step.
        let mut back = 1;
        while back <= ends.len() && !shrinking.is_impossible(any, &since(ends[ends.len() - back])) {
            back *= 2;
        }
        let (mut too_late, mut early) = (back / 2, back.min(ends.len()));
        if shrinking.is_impossible(any, &since(ends[ends.len() - early])) {
            while early - too_late > 1 {
                let middle = usize::midpoint(too_late, early);
                if shrinking.is_impossible(any, &since(ends[ends.len() - middle])) {
                    early = middle;
                } else {
                    too_late = middle;
                }
            }
            prefix = since(ends[ends.len() - early]);
            (start, from_any_state) = (any, true);
        }
    }
    shrinking.make_optional(start, &mut prefix);
    let (others, needed): (Vec<_>, Vec<_>) = prefix.iter().partition(|(_, call)| call.optional || call.ended.is_none());
    let positions = |calls: Vec<&Placed<'_, M::Call>>| calls.into_iter().map(|(at, _)| *at).collect();
    let is_cut_short = shrinking.is_cut_short;
    Core { needed: positions(needed), others: positions(others), from_any_state, is_cut_short, why: None }
}

struct Shrinking<'m, 'c, M: SequentialModel> {
    model: &'m Borrowed<'c, M>,
    runs: usize,
    steps_left: u64,
    budget: &'m Budget,
    is_cut_short: bool,
}

impl<'c, M: SequentialModel> Shrinking<'_, 'c, M> {
    /// Whether the calls are known to have no order.
    fn is_impossible(&mut self, initial: &[M::State], calls: &[Placed<'c, M::Call>]) -> bool {
        self.runs += 1;
        self.is_cut_short |= self.steps_left == 0 || self.budget.is_over();
        if self.is_cut_short {
            return false;
        }
        let calls: Vec<Called<&M::Call>> = calls.iter().map(|(_, call)| call.clone()).collect();
        let budget = Budget { steps_max: STEPS_MAX.min(self.steps_left), ..self.budget.clone() };
        // The search also goes through calls that take no step.
        let explored = explore(self.model, initial, &calls, Limits { budget: &budget }, SearchHints::default());
        self.steps_left = self.steps_left.saturating_sub(explored.steps + calls.len() as u64);
        matches!(explored.ended, Ended::Impossible(_))
    }

    /// Makes calls optional, in runs that get shorter, as long as the rest stays impossible.
    fn make_optional(&mut self, initial: &[M::State], calls: &mut Vec<Placed<'c, M::Call>>) {
        let needed = |calls: &[Placed<'c, M::Call>]| -> Vec<usize> {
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
                tried.iter().for_each(|at| relaxed[*at].1.optional = true);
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
