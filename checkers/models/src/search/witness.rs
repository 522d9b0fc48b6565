//! Builds and validates the *witness* that a linearizability search reports: an order of the calls
//! on one object that explains their results. If no such order exists, the witness omits some
//! calls.
//!
//! A *call* is an operation with its time interval, and a *change* is a call that may modify the
//! object's state. A call is *impossible* if the search finds no order that explains its result.

use super::frontier::{Called, Effect, Ended, Explored, Limits, SearchHints, SequentialModel, explore};
use super::objects::Object;
use crate::verdict::budget::Budget;
use crate::verdict::witness::{Linearization, Orders};

/// The maximum number of changes to try omitting in place of one impossible call.
const TRIED_MAX: usize = 8;
/// The maximum total number of calls that those attempts may process.
const TRIED_CALLS_MAX: usize = 500_000;

/// A linearization and the calls that it omits, as call indices.
pub(crate) struct Order {
    pub(crate) order: Vec<u32>,
    pub(crate) omitted: Vec<u32>,
}

impl Order {
    /// Converts the order to its public form, whose `left_out` field lists the omitted calls.
    pub(crate) fn of<C>(mut self, object: &Object<C>) -> Linearization {
        self.omitted.sort_unstable();
        let index = |calls: Vec<u32>| calls.into_iter().map(|at| object.operations[at as usize].index).collect();
        Linearization { key: object.key.clone(), order: index(self.order), left_out: index(self.omitted) }
    }

    /// Validates the order by replaying it on the model.
    ///
    /// # Panics
    /// Panics if the order is not a valid linearization.
    pub(crate) fn confirm<M: SequentialModel>(&self, model: &M, initial: &M::State, calls: &[Called<M::Call>]) {
        let mut state = initial.clone();
        let mut latest = 0;
        let mut is_included = vec![false; calls.len()];
        for at in &self.order {
            let Called { call, began, ended, .. } = &calls[*at as usize];
            state = model.step(&state, call).expect("the order found explains each result");
            assert!(ended.is_none_or(|ended| ended >= latest), "the order found respects real time");
            latest = latest.max(*began);
            assert!(
                !std::mem::replace(&mut is_included[*at as usize], true),
                "the order found has each operation once"
            );
        }
        for at in &self.omitted {
            is_included[*at as usize] = true;
        }
        let is_missing =
            |(call, is_included): (&Called<M::Call>, &bool)| !is_included && call.ended.is_some() && !call.optional;
        assert!(!calls.iter().zip(&is_included).any(is_missing), "the order found lacks a completed operation");
    }
}

/// Finds a large linearizable subset of the calls. The search is greedy, so the subset may not be
/// the largest.
pub(crate) fn longest<M: SequentialModel>(
    model: &M,
    initial: &M::State,
    calls: &[Called<M::Call>],
    budget: &Budget,
) -> Option<Order>
where
    M::Call: Clone,
{
    // Searches without the `excluded` calls, and also skips calls that turn out to be impossible.
    let search_without = |excluded: &[u32]| -> Option<Order> {
        let is_in = |at: &u32| !excluded.contains(at);
        let positions: Vec<u32> = (0..calls.len() as u32).filter(is_in).collect();
        let chosen: Vec<Called<M::Call>> = positions.iter().map(|at| calls[*at as usize].clone()).collect();
        let hints =
            SearchHints { width: FRONTIER_WIDTH, records_order: true, skips_misfits: true, ..SearchHints::default() };
        let found = explore(model, std::slice::from_ref(initial), &chosen, Limits { budget }, hints);
        let original_index = |at: &u32| positions[*at as usize];
        let omitted = found.omitted.iter().map(original_index).chain(excluded.iter().copied()).collect();
        (found.ended == Ended::Linearizable)
            .then(|| Order { order: found.order.iter().map(original_index).collect(), omitted })
    };

    let mut excluded: Vec<u32> = Vec::new();
    let mut best = search_without(&excluded)?;
    let mut tried_calls = 0;
    // If several calls were skipped, one bad change may have caused all of them to fail. Take the
    // first skipped call, and try excluding each of the last few changes that began before it
    // ended. Keep the exclusion that omits the fewest calls, and repeat while this helps.
    while best.omitted.len() > excluded.len() + 1
        && let Some(first) =
            best.omitted.iter().copied().filter(|at| !excluded.contains(at)).min_by_key(|at| calls[*at as usize].ended)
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
        for change in
            (0..calls.len() as u32).rev().filter(is_change).filter(|at| !excluded.contains(at)).take(TRIED_MAX)
        {
            tried_calls += calls.len();
            if tried_calls > TRIED_CALLS_MAX || budget.is_over() {
                break;
            }
            let tried: Vec<u32> = excluded.iter().copied().chain([change]).collect();
            let fewest = better.as_ref().map_or(best.omitted.len(), |(_, order): &(_, Order)| order.omitted.len());
            if let Some(order) = search_without(&tried).filter(|order| order.omitted.len() < fewest) {
                better = Some((tried, order));
            }
        }

        let Some(found) = better else { break };
        (excluded, best) = found;
    }
    Some(best)
}

/// The maximum number of partial orders that the search for a linearizable subset tracks at once.
/// The limit is acceptable because the subset need not be the largest.
const FRONTIER_WIDTH: usize = 1_024;

impl Orders {
    /// Validates and records the linearization of an object.
    pub(crate) fn add<M: SequentialModel>(
        &self,
        model: &M,
        initial: &M::State,
        object: &Object<Vec<Called<M::Call>>>,
        found: &Explored,
    ) {
        let order = Order { order: found.order.clone(), omitted: found.omitted.clone() };
        order.confirm(model, initial, &object.calls);
        self.push(order.of(object));
    }

    /// Records a large linearizable subset of an object that is not linearizable.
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
