//! Builds and validates the operation order that a search reports.

use super::frontier::{Called, Effect, Ended, Explored, Limits, SearchHints, SequentialModel, explore};
use super::objects::Object;
use crate::verdict::budget::Budget;
use crate::verdict::witness::{Linearization, Orders};

/// Changes that are tried in place of a call that does not fit.
const TRIED_MAX: usize = 8;
/// Calls gone through for that, in all.
const TRIED_CALLS_MAX: usize = 500_000;

/// Positions of calls.
pub(crate) struct Order {
    pub(crate) order: Vec<u32>,
    pub(crate) left_out: Vec<u32>,
}

impl Order {
    pub(crate) fn of<C>(mut self, object: &Object<C>) -> Linearization {
        self.left_out.sort_unstable();
        let index = |calls: Vec<u32>| calls.into_iter().map(|at| object.labels[at as usize].index).collect();
        Linearization { key: object.key.clone(), order: index(self.order), left_out: index(self.left_out) }
    }

    /// Goes through it with the model.
    ///
    /// # Panics
    /// It is no such order.
    pub(crate) fn confirm<M: SequentialModel>(&self, model: &M, initial: &M::State, calls: &[Called<M::Call>]) {
        let mut state = initial.clone();
        let mut latest = 0;
        let mut is_there = vec![false; calls.len()];
        for at in &self.order {
            let Called { call, began, ended, .. } = &calls[*at as usize];
            state = model.step(&state, call).expect("the order found explains each result");
            assert!(ended.is_none_or(|ended| ended >= latest), "the order found respects real time");
            latest = latest.max(*began);
            assert!(!std::mem::replace(&mut is_there[*at as usize], true), "the order found has each operation once");
        }
        self.left_out.iter().for_each(|at| is_there[*at as usize] = true);
        let is_missing =
            |(call, is_there): (&Called<M::Call>, &bool)| !is_there && call.ended.is_some() && !call.optional;
        assert!(!calls.iter().zip(&is_there).any(is_missing), "the order found lacks a completed operation");
    }
}

/// A long part that has an order.
pub(crate) fn longest<M: SequentialModel>(
    model: &M,
    initial: &M::State,
    calls: &[Called<M::Call>],
    budget: &Budget,
) -> Option<Order>
where
    M::Call: Clone,
{
    // Calls that are left out from the beginning, beside those that turn out not to fit.
    let without = |out: &[u32]| -> Option<Order> {
        let is_in = |at: &u32| !out.contains(at);
        let positions: Vec<u32> = (0..calls.len() as u32).filter(is_in).collect();
        let chosen: Vec<Called<M::Call>> = positions.iter().map(|at| calls[*at as usize].clone()).collect();
        let guide = SearchHints { width: WIDTH, records_order: true, skips_misfits: true, ..SearchHints::default() };
        let found = explore(model, std::slice::from_ref(initial), &chosen, Limits { budget }, guide);
        let of = |at: &u32| positions[*at as usize];
        let left_out = found.left_out.iter().map(of).chain(out.iter().copied()).collect();
        (found.ended == Ended::Linearizable).then(|| Order { order: found.order.iter().map(of).collect(), left_out })
    };
    let mut out: Vec<u32> = Vec::new();
    let mut best = without(&out)?;
    let mut tried_calls = 0;
    // Of those that turned out not to fit, the first one; the others may follow from the same mistake.
    while best.left_out.len() > out.len() + 1
        && let Some(first) =
            best.left_out.iter().copied().filter(|at| !out.contains(at)).min_by_key(|at| calls[*at as usize].ended)
    {
        let end = calls[first as usize].ended;
        let is_change = |at: &u32| {
            let call = &calls[*at as usize];
            call.ended.is_some()
                && Some(call.began) <= end
                && *at != first
                && model.effect(&call.call) != Effect::Observes
        };
        let mut better = None;
        for change in (0..calls.len() as u32).rev().filter(is_change).filter(|at| !out.contains(at)).take(TRIED_MAX) {
            tried_calls += calls.len();
            if tried_calls > TRIED_CALLS_MAX || budget.is_over() {
                break;
            }
            let tried: Vec<u32> = out.iter().copied().chain([change]).collect();
            let fewest = better.as_ref().map_or(best.left_out.len(), |(_, order): &(_, Order)| order.left_out.len());
            if let Some(order) = without(&tried).filter(|order| order.left_out.len() < fewest) {
                better = Some((tried, order));
            }
        }
        let Some(found) = better else { break };
        (out, best) = found;
    }
    Some(best)
}

/// Ways kept while a long part is looked for: what is left out is a matter of luck already.
const WIDTH: usize = 1_024;

impl Orders {
    /// Adds what the search found of an object.
    pub(crate) fn add<M: SequentialModel>(
        &self,
        model: &M,
        initial: &M::State,
        object: &Object<Vec<Called<M::Call>>>,
        found: &Explored,
    ) {
        let order = Order { order: found.order.clone(), left_out: found.left_out.clone() };
        order.confirm(model, initial, &object.calls);
        self.push(order.of(object));
    }

    /// Adds a long part of an object that has no order.
    pub(crate) fn add_longest<M: SequentialModel>(
        &self,
        model: &M,
        initial: &M::State,
        object: &Object<Vec<Called<M::Call>>>,
        budget: &Budget,
    ) where
        M::Call: Clone,
    {
        if let Some(order) = longest(model, initial, &object.calls, budget) {
            order.confirm(model, initial, &object.calls);
            self.push(order.of(object));
        }
    }
}
