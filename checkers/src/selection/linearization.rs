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

use hearsay_support::parallel;

use super::preparation::{PreparedCase, as_registers};
use super::registry::find;
use crate::checker::case::Case;
use crate::history::recording::datum::Datum;
use crate::registers::atomicity::linearizable;
use crate::registers::versions::witness;
use crate::search::frontier::{Called, Ended, Limits, SearchHints, SequentialModel, explore};
use crate::search::objects::{Calls, Object, objects, objects_of_history};
use crate::search::specs::append::{AppendCall, AppendModel};
use crate::search::specs::register::{CasRegister, RegisterCall};
use crate::search::witness::{Order, longest};
use crate::transactions::level::Level;
use crate::transactions::serial_order;
use crate::verdict::Judgement;
use crate::verdict::budget::Budget;
use crate::verdict::options::CheckOptions;

pub use crate::verdict::witness::{Linearization, Orders};

/// The orders that a checker finds. Key by key for `linearizable`, and for the models that are written as
/// [`crate::search::model::Model`]; one for all transactions for `serializable`, `strong-session-serializable` and
/// `strict-serializable`. Where the budget ended there is none, and neither is there for other checkers.
pub fn linearizations(case: &Case, checker: &str, options: &CheckOptions) -> Vec<Linearization> {
    let mut found = if checker == linearizable::CHECKER.name {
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

/// The order of transactions, or those that have none.
fn transactions(case: &Case, level: Level, options: &CheckOptions) -> Option<Linearization> {
    if !serial_order::is_serial(level) {
        return None;
    }
    let taken = PreparedCase::of(case);
    let verdict = taken.check(find(level.name())?, options);
    let (order, left_out) = match verdict.judgement {
        Judgement::Holds => (serial_order::order(taken.case(), level, options)?, Vec::new()),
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

fn text(calls: &[Called<AppendCall>], budget: &Budget) -> Option<Order> {
    let order = any_order(&AppendModel, &"".into(), calls, budget)?;
    order.confirm(&AppendModel, &"".into(), calls);
    Some(order)
}

fn register(calls: &[Called<RegisterCall>], zero: Option<u32>, budget: &Budget) -> Option<Order> {
    let (mut initial, mut order) = match witness::order(calls) {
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
    let guide = SearchHints { records_order: true, ..SearchHints::default() };
    let found = explore(model, std::slice::from_ref(initial), calls, Limits { budget }, guide);
    match found.ended {
        Ended::Linearizable => Some(Order { order: found.order, left_out: Vec::new() }),
        Ended::Impossible(_) => longest(model, initial, calls, budget),
        Ended::Unknown(_) => None,
    }
}
