//! Finds witness orders: sequences of operations that explain a history. For a linearizable
//! history, this is an order of all operations on each key. Otherwise it is an order of most
//! operations, with a list of those that do not fit (Porcupine's partial linearizations). The
//! public field `left_out` holds that list.
//!
//! A partial order is long but not necessarily the longest. The search proceeds in time order and
//! omits each call whose result is impossible. It then tries omitting a few of the changes before
//! the first such call instead, and keeps the order that omits the fewest calls. This way, one lost
//! write does not exclude all later reads.
//!
//! Registers with unique values are ordered by version in O(n log n). Other objects use the
//! linearizability search ([`crate::search`]) and its budget. Each of these orders is replayed
//! against the model before it is returned.
//!
//! Transactions have a single order for all keys (`transactions::serial_order`).

use std::collections::BTreeSet;

use hearsay_support::parallel;

use super::preparation::PreparedCase;
use super::registry::find;
use crate::checker::case::Case;
use crate::checker::context::Context;
use crate::registers::atomicity::linearizable;
use crate::registers::versions::witness;
use crate::search::conditional::{self, Register};
use crate::search::frontier::{Called, Ended, Limits, SearchHints, SequentialModel, explore};
use crate::search::objects::{Calls, objects};
use crate::search::specs::append::{AppendCall, AppendModel};
use crate::search::specs::register::{CasRegister, RegisterCall};
use crate::search::witness::{Order, longest};
use crate::transactions::level::Level;
use crate::transactions::serial_order;
use crate::verdict::Judgement;
use crate::verdict::budget::Budget;
use crate::verdict::options::CheckOptions;
use hearsay_history::History;

pub use crate::verdict::witness::{Linearization, Orders};

/// Returns the witness orders that a checker finds.
///
/// `linearizable` and implementations of [`crate::search::model::Model`] return one order per key.
/// `serializable`, `strong-session-serializable` and `strict-serializable` return one order of all
/// transactions. Other checkers, and searches that exhaust their budget, return none.
pub fn linearizations(case: &Case, checker: &str, options: &CheckOptions) -> Vec<Linearization> {
    let prepared = PreparedCase::of(case);
    let mut found = if checker == linearizable::CHECKER.name {
        registers(&prepared.as_seen_by(&linearizable::CHECKER, options), options)
    } else if let Some(level) = Level::find(checker) {
        transactions(&prepared, level, options).into_iter().collect()
    } else if let Some(checker) = find(checker).filter(|checker| checker.register_properties().is_none()) {
        let orders = Orders::default();
        let options = CheckOptions { orders: Some(orders.clone()), ..options.clone() };
        (checker.check)(prepared.history_for(checker), &Context::new(case, &options));
        orders.take()
    } else {
        Vec::new()
    };
    found.sort_by(|a, b| a.key.cmp(&b.key));
    found
}

/// Returns a serial order of the transactions, or the transactions that prevent one.
fn transactions(prepared: &PreparedCase<'_>, level: Level, options: &CheckOptions) -> Option<Linearization> {
    if !serial_order::is_serial(level) {
        return None;
    }
    let checker = find(level.name())?;
    let verdict = prepared.check(checker, options);
    let (order, left_out) = match verdict.judgement {
        Judgement::Holds => (serial_order::order(&prepared.as_seen_by(checker, options), level, options)?, Vec::new()),
        Judgement::Violated if !verdict.operations.is_empty() => (Vec::new(), verdict.operations),
        _ => return None,
    };
    Some(Linearization { key: None, order, left_out })
}

/// Returns the order for each register or append-only string.
fn registers(history: &History<'_>, options: &CheckOptions) -> Vec<Linearization> {
    let mut objects = match objects(history, options.threads) {
        Ok(objects) if history.has_real_time() => objects,
        _ => return Vec::new(),
    };
    let conditional = conditional::registers(history);

    let budget = &options.budget;
    let conditional_keys: BTreeSet<_> = conditional.iter().map(|object| &object.key).collect();
    objects.retain(|object| !conditional_keys.contains(&object.key));
    let with_conditions = parallel::map(&conditional, options.threads, |object| {
        let Register { model, initial, calls, .. } = &object.calls;
        let orders = initial.iter().filter_map(|initial| search_order(model, initial, calls, budget));
        Some(orders.min_by_key(|order| order.omitted.len())?.of(object))
    });

    let found = parallel::map(&objects, options.threads, |object| {
        let order = match &object.calls {
            Calls::Text { calls, .. } => append_order(calls, budget)?,
            Calls::Register { calls, zero, tied_calls, .. } => {
                let separated = tied_calls.as_ref().map(|tied_calls| tied_calls.separated_calls(calls));
                register_order(separated.as_ref().unwrap_or(calls), *zero, budget)?
            }
        };
        Some(order.of(object))
    });
    found.into_iter().chain(with_conditions).flatten().collect()
}

/// Returns an order of the calls on an append-only string.
fn append_order(calls: &[Called<AppendCall>], budget: &Budget) -> Option<Order> {
    let order = search_order(&AppendModel, &"".into(), calls, budget)?;
    order.confirm(&AppendModel, &"".into(), calls);
    Some(order)
}

/// Returns an order of the calls on a register. Values are interned, and the number 0 stands for
/// nil. `zero` is the number of the integer 0, if the register may have started with that value.
fn register_order(calls: &[Called<RegisterCall>], zero: Option<u32>, budget: &Budget) -> Option<Order> {
    let (mut initial, mut order) = match witness::order(calls) {
        Some(order) => (0, Order { order, omitted: Vec::new() }),
        None => (0, search_order(&CasRegister, &0, calls, budget)?),
    };
    if !order.omitted.is_empty()
        && let Some(zero) = zero
        && let Some(other) = search_order(&CasRegister, &zero, calls, budget)
        && other.omitted.len() < order.omitted.len()
    {
        initial = zero;
        order = other;
    }
    order.confirm(&CasRegister, &initial, calls);
    Some(order)
}

/// Returns an order of all calls, or else a long partial one. Returns `None` if the budget runs
/// out.
fn search_order<M: SequentialModel>(
    model: &M,
    initial: &M::State,
    calls: &[Called<M::Call>],
    budget: &Budget,
) -> Option<Order>
where
    M::Call: Clone,
{
    let hints = SearchHints { records_order: true, ..SearchHints::default() };
    let found = explore(model, std::slice::from_ref(initial), calls, Limits { budget }, hints);
    match found.ended {
        Ended::Linearizable => Some(Order { order: found.order, omitted: Vec::new() }),
        Ended::Impossible(_) => longest(model, initial, calls, budget),
        Ended::Unknown(_) => None,
    }
}
