//! Produces a serial order of the transactions as a witness of serializability.
//!
//! The order comes from [`crate::transactions::isolation::search`], which needs no backtracking if
//! the version orders are known. It is validated by executing the transactions before it is
//! returned. Weaker levels have no such witness. Neither do histories that contain allowed
//! anomalies ([`crate::verdict::allowed_anomalies::Allowed`]), because no order explains all of
//! their reads.
//!
//! A *witness* is an order that a user can replay to confirm the verdict. The *scope* of a level is
//! the order that it guarantees in addition: none, the order within each session (the transactions
//! of one client), or real time.

use super::checker::transactions;
use super::isolation::check::LevelChecker;
use super::isolation::duplicate_writes::{self, Searched};
use super::isolation::search::Outcome::Order;
use super::level::{Cycles, Level};
use crate::verdict::anomaly::Scope;
use crate::verdict::options::CheckOptions;
use hearsay_history::History;
use hearsay_history::event::{OpIndex, Outcome};
use hearsay_history::transactions::{MicroOp, TransactionHistory, TransactionId, Value};

/// Returns true if the level requires a serial order.
pub(crate) fn is_serial(level: Level) -> bool {
    level.cycles() == Cycles::Any
}

/// Returns a serial order that satisfies the level, or `None` if there is none or the budget runs
/// out.
pub(crate) fn order(history: &History<'_>, level: Level, options: &CheckOptions) -> Option<Vec<OpIndex>> {
    let history = transactions(history).ok()?;
    let level_checker = LevelChecker::new(history, &options.transactions);
    let order = if level_checker.observed.ambiguous.is_some() {
        let Searched::Order(order) = duplicate_writes::order(history, level.scope(), options) else { return None };
        order
    } else {
        let Order(order) = level_checker.serial(level.scope(), options).run(options) else { return None };
        order
    };
    let index = |id: &u32| history.transaction(TransactionId(*id)).index;
    is_valid_order(history, &order, level.scope()).then(|| order.iter().map(index).collect())
}

/// Executes the transactions in order. Returns true if every read matches and the order respects
/// `scope`.
fn is_valid_order(history: &TransactionHistory, order: &[u32], scope: Scope) -> bool {
    let mut state: Vec<Vec<Value>> = vec![Vec::new(); history.key_count()];
    // The latest invocation time so far, and the highest transaction ID so far in each session.
    let mut invoked = 0;
    let mut last_of_session = vec![0; history.session_count()];
    order.iter().all(|id| {
        let transaction = history.transaction(TransactionId(*id));
        let is_ok = transaction.outcome == Outcome::Ok;
        let last = &mut last_of_session[transaction.session as usize];
        let keeps_session = scope == Scope::Plain || !is_ok || *last <= *id;
        let keeps_time = scope != Scope::RealTime || !is_ok || transaction.completed.is_none_or(|end| end >= invoked);
        *last = (*last).max(*id);
        invoked = invoked.max(transaction.invoked);
        let execute = |operation: &MicroOp| {
            let state = &mut state[operation.key().0 as usize];
            match *operation {
                MicroOp::Append(_, value) => state.push(value),
                MicroOp::Write(_, value) => *state = vec![value],
                MicroOp::ReadList(_, list) => return *state == history.list(list),
                MicroOp::Read(_, value) => return state.iter().eq(&value),
                MicroOp::Unread(_) => {}
            }
            true
        };
        keeps_session && keeps_time && history.operations(TransactionId(*id)).iter().all(execute)
    })
}
