//! The order found: of a linearizable history an order of the operations of each key that explains all of them, of another
//! one a long part that has an order, and the operations that do not fit it (Porcupine's partial linearizations).
//!
//! *Long*, not the longest: the history is gone through by time, a call that can't have ended as it did is left out, and the
//! search goes on without it. Then a few of the changes before the first such call are left out in its place, and what
//! leaves out the fewest is kept. So one lost write does not cost all reads after it.
//!
//! Registers whose values are unique are ordered by version, which is O(n log n) (`versions`); all else comes from the
//! search that judges ([`crate::search`]), and ends with its budget. Every order is gone through once more with the model
//! before it is returned.
//!
//! Transactions have one order for all keys (`transactions::serial`).

mod versions;

use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

use crate::record::Datum;
use crate::search::{
    AppendModel, Called, Calls, CasRegister, Effect, Ended, Explored, Guide, Limits, Object, RegisterCall,
    SequentialModel, explore, objects, objects_of_history,
};
use crate::taken::{Taken, as_registers};
use crate::transactions::{Level, serial};
use crate::{Budget, Case, CheckOptions, Judgement, OpIndex, find, parallel};

/// Changes that are tried in place of a call that does not fit.
const TRIED_MAX: usize = 8;
/// Calls gone through for that, in all.
const TRIED_CALLS_MAX: usize = 500_000;

/// An order of the operations on one key, or of transactions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Linearization {
    /// The key; `None` where the history has none, and for transactions.
    pub key: Option<String>,
    /// The operations, each of which explains its result by those before it. What failed is not there, and neither is an
    /// indeterminate operation that need not have happened. Empty for transactions that have no order.
    pub order: Vec<OpIndex>,
    /// Completed operations that do not fit. Empty: the order explains everything. Of transactions those that contradict each
    /// other: the ones that the verdict names.
    pub left_out: Vec<OpIndex>,
}

/// The orders that a checker finds. Key by key for `linearizable`, and for the models that are written as
/// [`crate::model::Model`]; one for all transactions for `serializable`, `strong-session-serializable` and
/// `strict-serializable`. Where the budget ended there is none, and neither is there for other checkers.
pub fn linearizations(case: &Case, checker: &str, options: &CheckOptions) -> Vec<Linearization> {
    let mut found = if checker == crate::models::linearizable::CHECKER.name {
        registers(case, options)
    } else if let Some(level) = Level::find(checker) {
        transactions(case, level, options).into_iter().collect()
    } else if let Some(checker) = find(checker) {
        let orders = Orders::default();
        (checker.check)(case, &CheckOptions { orders: Some(orders.clone()), ..options.clone() });
        orders.take()
    } else {
        Vec::new()
    };
    found.sort_by(|a, b| a.key.cmp(&b.key));
    found
}

/// Where models put the orders that they find.
#[derive(Clone, Debug, Default)]
pub struct Orders(Arc<Mutex<Vec<Linearization>>>);

/// It says where results go, and nothing about what is judged.
impl PartialEq for Orders {
    fn eq(&self, _: &Orders) -> bool {
        true
    }
}

impl Orders {
    /// All that were put in, in no order of the keys.
    pub fn take(&self) -> Vec<Linearization> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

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
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(order.of(object));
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
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push(order.of(object));
        }
    }
}

/// Positions of calls.
struct Order {
    order: Vec<u32>,
    left_out: Vec<u32>,
}

impl Order {
    fn of<C>(mut self, object: &Object<C>) -> Linearization {
        self.left_out.sort_unstable();
        let index = |calls: Vec<u32>| calls.into_iter().map(|at| object.told[at as usize].index).collect();
        Linearization { key: object.key.clone(), order: index(self.order), left_out: index(self.left_out) }
    }

    /// Goes through it with the model.
    ///
    /// # Panics
    /// It is no such order.
    fn confirm<M: SequentialModel>(&self, model: &M, initial: &M::State, calls: &[Called<M::Call>]) {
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

/// The order of transactions, or those that have none.
fn transactions(case: &Case, level: Level, options: &CheckOptions) -> Option<Linearization> {
    if !serial::is_serial(level) {
        return None;
    }
    let taken = Taken::of(case);
    let verdict = taken.judge(find(level.name())?, options);
    let (order, left_out) = match verdict.judgement {
        Judgement::Holds => (serial::order(taken.case(), level, options)?, Vec::new()),
        Judgement::Violated if !verdict.operations.is_empty() => (Vec::new(), verdict.operations),
        _ => return None,
    };
    Some(Linearization { key: None, order, left_out })
}

/// The orders of registers and texts.
fn registers(case: &Case, options: &CheckOptions) -> Vec<Linearization> {
    let objects = match &case.recording {
        Some(recording) if case.history.operations.is_empty() && case.registers.is_none() => {
            match objects(&as_registers(recording, options)) {
                Ok(objects) if !recording.no_real_time => objects,
                _ => return Vec::new(),
            }
        }
        _ => match case.named_history() {
            Ok(history) => objects_of_history(&history),
            Err(_) => return Vec::new(),
        },
    };
    let saw_nil = |object: &Object| match &object.calls {
        Calls::Register { calls, .. } => calls.iter().any(|call| call.call == RegisterCall::Read(0)),
        Calls::Text { .. } => false,
    };
    let any_nil = objects.iter().any(saw_nil);
    let budget = &options.budget;
    let found = parallel::map(&objects, options.threads, |object| {
        let order = match &object.calls {
            Calls::Text { calls, .. } => text(calls, budget)?,
            Calls::Register { calls, values, touching, .. } => {
                let apart = touching.as_ref().map(|touching| touching.calls_apart(calls));
                // A register that nobody saw empty may have begun as 0.
                let zero = values.iter().position(|value| *value == Datum::Int(0)).filter(|_| !any_nil);
                register(apart.as_ref().unwrap_or(calls), zero.map(|zero| zero as u32), budget)?
            }
        };
        Some(order.of(object))
    });
    found.into_iter().flatten().collect()
}

fn text(calls: &[Called<crate::search::AppendCall>], budget: &Budget) -> Option<Order> {
    let order = any_order(&AppendModel, &"".into(), calls, budget)?;
    order.confirm(&AppendModel, &"".into(), calls);
    Some(order)
}

fn register(calls: &[Called<RegisterCall>], zero: Option<u32>, budget: &Budget) -> Option<Order> {
    let (mut initial, mut order) = match versions::order(calls) {
        Some(order) => (0, Order { order, left_out: Vec::new() }),
        None => (0, any_order(&CasRegister, &0, calls, budget)?),
    };
    if let Some(zero) = zero.filter(|_| !order.left_out.is_empty())
        && let Some(other) = any_order(&CasRegister, &zero, calls, budget)
        && other.left_out.len() < order.left_out.len()
    {
        (initial, order) = (zero, other);
    }
    order.confirm(&CasRegister, &initial, calls);
    Some(order)
}

/// An order of all calls, else a long one; `None`: the budget ended.
fn any_order<M: SequentialModel>(
    model: &M,
    initial: &M::State,
    calls: &[Called<M::Call>],
    budget: &Budget,
) -> Option<Order>
where
    M::Call: Clone,
{
    let guide = Guide { remembers: true, ..Guide::default() };
    let found = explore(model, std::slice::from_ref(initial), calls, Limits { budget }, guide);
    match found.ended {
        Ended::Linearizable => Some(Order { order: found.order, left_out: Vec::new() }),
        Ended::Impossible(_) => longest(model, initial, calls, budget),
        Ended::Unknown(_) => None,
    }
}

/// A long part that has an order.
fn longest<M: SequentialModel>(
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
        let guide = Guide { width: WIDTH, remembers: true, leaves_out: true, ..Guide::default() };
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
