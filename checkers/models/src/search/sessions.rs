//! Searches for an order of the calls on a register that respects sessions but not real time.
//!
//! This decides sequential consistency with compare-and-set or repeated values, which is
//! NP-complete (Gibbons and Korach, *Testing shared memories*, 1997). A linearization is such an
//! order and is much quicker to find, so it is tried first. Otherwise a depth-first search executes
//! the next call of some session, and remembers the states that it has visited.
//!
//! An indeterminate call may take effect at any point after the earlier calls of its client, or never.

use std::collections::{BTreeMap, BTreeSet};

use super::check::{ObjectResult, PriorCounts, check_objects, count_observations};
use super::counterexample::{Core, Why};
use super::frontier::{Called, Ended, Limits, SequentialModel, linearize};
use super::objects::{Calls, Object, describer, objects};
use super::specs::append::AppendModel;
use super::specs::register::{CasRegister, RegisterCall};
use crate::verdict::Verdict;
use crate::verdict::budget::{Budget, step_limit_reached, time_limit_reached};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::History;
use hearsay_history::empty_reads::INITIAL_ZERO_ASSUMPTION;
use hearsay_history::event::ProcessId;

/// The kind of violation.
const KIND: Kind = Kind::NotSequential;
/// Keys are searched in parallel, so each gets this fraction of the memory. The fraction is
/// fixed, because the verdict must not depend on the number of threads.
const BUDGET_SHARES: u64 = 8;
/// The cost of a state in steps, and an upper estimate of its bytes, without its chains.
const STATE_COST: u64 = 128;
/// The cost that each chain adds to a state.
const CHAIN_COST: u64 = 12;

/// Checks each key of a history. Returns `None` if it has operations of another data type.
pub(crate) fn check_history(checker: &str, history: &History<'_>, options: &CheckOptions) -> Option<Verdict> {
    let objects = objects(history, options.threads).ok()?;
    let check = |object: &Object| {
        let sessions: Vec<_> = object.operations.iter().map(|cited| history.operation(cited.number).client()).collect();
        match &object.calls {
            Calls::Register { calls, values, zero, .. } => {
                let zero = zero.map(|zero| zero as usize);
                let (result, initial) = check_register(calls, &sessions, *values as usize, zero, &options.budget);
                let is_changed = calls.iter().any(|call| stored(call.call).is_some());
                let observations =
                    calls.iter().filter(|call| is_changed && call.ended.is_some() && expected(call.call).is_some());
                (result, observations.count() as u64, (initial > 0).then_some(INITIAL_ZERO_ASSUMPTION))
            }
            Calls::Text { calls, .. }
                if is_linearizable(&AppendModel, "".into(), calls, &sessions, &options.budget) =>
            {
                (ObjectResult::Holds, count_observations(&AppendModel, calls), None)
            }
            Calls::Text { .. } => {
                let reason = "This model can confirm appends only by a linearization, and none was found.";
                (ObjectResult::Unknown(Inconclusive::new(Reason::Undecided, reason)), 0, None)
            }
        }
    };
    Some(check_objects(
        &objects,
        &describer(history),
        Verdict::new(checker),
        options,
        KIND,
        PriorCounts::default(),
        check,
    ))
}

/// Whether the calls have a linearization, and their times imply the order of each session.
fn is_linearizable<M: SequentialModel>(
    model: &M,
    initial: M::State,
    calls: &[Called<M::Call>],
    sessions: &[ProcessId],
    budget: &Budget,
) -> bool {
    let mut ends = BTreeMap::new();
    for (call, session) in calls.iter().zip(sessions) {
        let end: &mut Option<u64> = ends.entry(session).or_default();
        if *end >= Some(call.began) {
            return false;
        }
        *end = call.ended.or(*end);
    }

    let budget = Budget { memory_bytes_max: budget.memory_bytes_max / BUDGET_SHARES, ..budget.clone() };
    linearize(model, &[initial], calls, Limits { budget: &budget }) == Ended::Linearizable
}

/// Checks a register that starts as nil or with the value numbered `zero`. Returns the result with
/// the number of the initial value.
fn check_register(
    calls: &[Called<RegisterCall>],
    sessions: &[ProcessId],
    values: usize,
    zero: Option<usize>,
    budget: &Budget,
) -> (ObjectResult, usize) {
    let mut initial_values = std::iter::once(0).chain(zero);
    if let Some(initial) =
        initial_values.find(|initial| is_linearizable(&CasRegister, *initial as u32, calls, sessions, budget))
    {
        return (ObjectResult::Holds, initial);
    }

    let search = |initial| (Search::new(calls, sessions, values, initial).run(budget), initial);
    let from_nil = search(0);
    let from_zero = if from_nil.0 != ObjectResult::Holds { zero.map(search) } else { None };
    match from_zero {
        Some(from_zero)
            if from_zero.0 == ObjectResult::Holds || matches!(from_nil.0, ObjectResult::Violated { .. }) =>
        {
            from_zero
        }
        _ => from_nil,
    }
}

/// Returns the value that the register must have before the call.
fn expected(call: RegisterCall) -> Option<usize> {
    match call {
        RegisterCall::Read(value) | RegisterCall::CompareAndSet(value, _) => Some(value as usize),
        RegisterCall::Write(_) => None,
    }
}

/// Returns the value to which the call changes the register.
fn stored(call: RegisterCall) -> Option<usize> {
    match call {
        RegisterCall::Write(value) => Some(value as usize),
        RegisterCall::CompareAndSet(from, to) => (from != to).then_some(to as usize),
        RegisterCall::Read(_) => None,
    }
}

/// The completed calls of one session, or a single indeterminate call.
#[derive(Default)]
struct Chain {
    calls: Vec<usize>,
    /// For an indeterminate call: the chain of its session, and how many calls there precede it.
    after: Option<(usize, u32)>,
}

/// The numbers of unexecuted calls that involve one value.
#[derive(Clone, Copy, Default)]
struct Uses {
    storing: i32,
    expecting: i32,
    /// The number of expecting calls that completed, and therefore must be executed.
    requiring: i32,
}

struct Search<'c> {
    calls: &'c [Called<RegisterCall>],
    chains: Vec<Chain>,
    /// The number of executed calls in each chain.
    cursors: Vec<u32>,
    value: usize,
    uses: Vec<Uses>,
    /// The number of completed calls that have not been executed.
    remaining: i32,
}

impl<'c> Search<'c> {
    fn new(calls: &'c [Called<RegisterCall>], sessions: &[ProcessId], values: usize, initial: usize) -> Search<'c> {
        let mut chains = Vec::new();
        let mut numbers = BTreeMap::new();
        for (at, (call, session)) in calls.iter().zip(sessions).enumerate() {
            let own = *numbers.entry(session).or_insert_with(|| {
                chains.push(Chain::default());
                chains.len() - 1
            });
            match call.ended {
                Some(_) => chains[own].calls.push(at),
                None => chains.push(Chain { calls: vec![at], after: Some((own, chains[own].calls.len() as u32)) }),
            }
        }

        let cursors = vec![0; chains.len()];
        let uses = vec![Uses::default(); values];
        let mut search = Search { calls, chains, cursors, value: initial, uses, remaining: 0 };
        for at in 0..calls.len() {
            search.count(at, 1);
        }
        search
    }

    /// Adds a call to the counts of unexecuted calls, or subtracts it.
    fn count(&mut self, at: usize, change: i32) {
        let Called { call, ended, .. } = self.calls[at];
        let required = if ended.is_some() { change } else { 0 };

        self.remaining += required;
        if let Some(value) = stored(call) {
            self.uses[value].storing += change;
        }
        if let Some(value) = expected(call) {
            self.uses[value].expecting += change;
            self.uses[value].requiring += required;
        }
    }

    /// Whether some call still requires a value that the register can never have again.
    fn is_unreachable(&self, value: usize) -> bool {
        value != self.value && self.uses[value].requiring > 0 && self.uses[value].storing == 0
    }

    /// Returns the call that is next in a chain, unless it must wait for its session.
    fn next(&self, chain: usize) -> Option<usize> {
        let Chain { calls, after } = &self.chains[chain];
        let is_ready = after.is_none_or(|(session, count)| self.cursors[session] >= count);
        if is_ready { calls.get(self.cursors[chain] as usize).copied() } else { None }
    }

    /// Returns the chains whose next call is worth executing, the most promising one last.
    fn candidates(&self) -> Vec<usize> {
        let is_expected = |value: usize| self.uses[value].expecting > 0;
        let mut candidates = Vec::new();
        for (chain, at) in (0..self.chains.len()).filter_map(|chain| Some((chain, self.next(chain)?))) {
            let Called { call, ended, .. } = self.calls[at];
            if expected(call).is_some_and(|value| value != self.value) {
                continue;
            }

            // Executing a call that no other call can notice never rules out an order.
            let is_unnoticed = stored(call).is_none_or(|value| !is_expected(value) && !is_expected(self.value));
            if ended.is_some() && is_unnoticed {
                return vec![chain];
            }
            if ended.is_some() || stored(call).is_some_and(|value| value != self.value && is_expected(value)) {
                candidates.push(chain);
            }
        }

        candidates.sort_by_key(|chain| std::cmp::Reverse((self.chains[*chain].after.is_some(), self.next(*chain))));
        candidates
    }

    /// Returns the first unexecuted call that requires the value.
    fn first_requiring(&self, value: usize) -> Option<usize> {
        let waiting =
            self.chains.iter().zip(&self.cursors).flat_map(|(chain, cursor)| &chain.calls[*cursor as usize..]);
        waiting
            .copied()
            .filter(|at| self.calls[*at].ended.is_some() && expected(self.calls[*at].call) == Some(value))
            .min()
    }

    fn run(mut self, budget: &Budget) -> ObjectResult {
        if let Some(failed) =
            (0..self.uses.len()).find(|value| self.is_unreachable(*value)).and_then(|value| self.first_requiring(value))
        {
            return ObjectResult::Violated { failed, core: Core { needed: vec![failed], ..Core::default() } };
        }

        let state_cost = STATE_COST + CHAIN_COST * self.chains.len() as u64;
        let mut visited = BTreeSet::new();
        // Each entry has a chain that advanced, the value before that, and the untried alternatives.
        let mut path: Vec<(usize, usize, Vec<usize>)> = Vec::new();
        let mut candidates = self.candidates();
        let mut longest = DeadEnd { remaining: self.remaining, cursors: self.cursors.clone(), lost: None };
        let mut attempts = 0_u64;

        while self.remaining > 0 {
            let Some(chain) = candidates.pop() else {
                let Some((chain, value, alternatives)) = path.pop() else { return self.explain(longest) };
                self.cursors[chain] -= 1;
                self.count(self.chains[chain].calls[self.cursors[chain] as usize], 1);
                self.value = value;
                candidates = alternatives;
                continue;
            };

            if attempts * state_cost > budget.steps_max {
                return ObjectResult::Unknown(step_limit_reached(budget));
            }
            if visited.len() as u64 * state_cost > budget.memory_bytes_max / BUDGET_SHARES {
                let reason = "The search for an order reached its memory limit. Allow more with `--memory`.";
                return ObjectResult::Unknown(Inconclusive::new(Reason::Memory, reason));
            }
            if attempts.is_multiple_of(1024) && budget.is_over() {
                return ObjectResult::Unknown(time_limit_reached());
            }
            attempts += 1;

            let at = self.next(chain).expect("a candidate has a next call");
            let before = self.value;
            self.cursors[chain] += 1;
            self.count(at, -1);
            self.value = stored(self.calls[at].call).unwrap_or(before);

            let lost = self.is_unreachable(before).then_some((at, before));
            if self.remaining < longest.remaining {
                longest = DeadEnd { remaining: self.remaining, cursors: self.cursors.clone(), lost };
            }

            let is_open = lost.is_none() && visited.insert((self.value, self.cursors.clone()));
            let following = if is_open { self.candidates() } else { Vec::new() };
            path.push((chain, before, std::mem::replace(&mut candidates, following)));
        }
        ObjectResult::Holds
    }

    /// Describes the point at which the longest attempt ended.
    fn explain(mut self, longest: DeadEnd) -> ObjectResult {
        self.cursors = longest.cursors;
        let (needed, ending): (Vec<usize>, _) = match longest.lost {
            Some((change, value)) => (
                [change].into_iter().chain(self.first_requiring(value)).collect(),
                "the first of these operations replaces the value that the second one needs, and none restores it",
            ),
            None => (
                (0..self.chains.len())
                    .filter(|chain| self.chains[*chain].after.is_none())
                    .filter_map(|chain| self.next(chain))
                    .collect(),
                "each listed operation is next in its session, and none leads to a complete order",
            ),
        };

        let sentence =
            format!("No order that respects the sessions explains every result. In the longest attempt, {ending}.");
        let failed = *needed.last().expect("an incomplete order leaves a call");
        ObjectResult::Violated {
            failed,
            core: Core { needed, why: Some(Why { kind: KIND, sentence }), ..Core::default() },
        }
    }
}

/// The state in which an attempt ended.
struct DeadEnd {
    remaining: i32,
    cursors: Vec<u32>,
    /// The last call and the value that it replaced, if that value became unreachable.
    lost: Option<(usize, usize)>,
}
