//! An order of the transactions that shows that a history is serializable: executed one after the other in it, each reads
//! what it returned.
//!
//! It comes from the search that judges registers ([`crate::transactions::isolation::search`]), which goes straight on where the order of versions is
//! known. Every order is executed once more before it is returned. Left out: weaker levels, which need no such order, and
//! histories with anomalies that are allowed ([`crate::verdict::allowed_anomalies::Allowed`]), where no order explains all reads.

use super::checker::transactions;
use super::isolation::check::LevelChecker;
use super::isolation::duplicate_writes::{self, Searched};
use super::isolation::search::Outcome::Order;
use super::level::{Cycles, Level};
use crate::checker::case::Case;
use crate::history::event::{OpIndex, Outcome};
use crate::history::transactions::{MicroOp, TransactionHistory, TransactionId, Value};
use crate::verdict::anomaly::Scope;
use crate::verdict::options::CheckOptions;

/// Whether the level holds by one order of all transactions.
pub(crate) fn is_serial(level: Level) -> bool {
    level.cycles() == Cycles::Any
}

/// The order by which such a level holds; `None`: there is none, or the budget ended.
pub(crate) fn order(case: &Case, level: Level, options: &CheckOptions) -> Option<Vec<OpIndex>> {
    let history = transactions(case).ok()?;
    let study = LevelChecker::new(&history, &options.transactions);
    let order = if study.observed.ambiguous.is_some() {
        let Searched::Order(order) = duplicate_writes::order(&history, level.scope(), options) else { return None };
        order
    } else {
        let Order(order) = study.serial(level.scope(), options).run(options) else { return None };
        order
    };
    let index = |id: &u32| history.transaction(TransactionId(*id)).index;
    explains(&history, &order, level.scope()).then(|| order.iter().map(index).collect())
}

/// Executes the transactions in this order: whether each reads what it returned, and the order is one of the scope.
fn explains(history: &TransactionHistory, order: &[u32], scope: Scope) -> bool {
    let mut state: Vec<Vec<Value>> = vec![Vec::new(); history.key_count()];
    let (mut invoked, mut last_of_session) = (0, vec![0; history.session_count()]);
    order.iter().all(|id| {
        let transaction = history.transaction(TransactionId(*id));
        let is_ok = transaction.outcome == Outcome::Ok;
        let last = &mut last_of_session[transaction.session as usize];
        let keeps_session = scope == Scope::Plain || !is_ok || *last <= *id;
        let keeps_time = scope != Scope::RealTime || !is_ok || transaction.completed.is_none_or(|end| end >= invoked);
        (*last, invoked) = ((*last).max(*id), invoked.max(transaction.invoked));
        let does = |operation: &MicroOp| {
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
        keeps_session && keeps_time && history.operations(TransactionId(*id)).iter().all(does)
    })
}
