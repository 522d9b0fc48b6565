//! Builds the session and real-time edges of the dependency graph.
//!
//! A transaction follows the earlier committed transactions of its session. It does not follow an
//! indeterminate transaction, which may still take effect later. Real time is encoded as a chain of
//! time nodes (see [`crate::transactions::graph`]). Equal times are concurrent.
//!
//! A *session* is the sequence of transactions of one client. A *time node* stands for the
//! completion of one committed transaction. It leads to the next time node, and to the transactions
//! that start between the two. `participates` says for each transaction whether it committed or had
//! a write that was read. Other transactions get no edges.

use super::{Edge, PASS, SESSION, TIME};
use hearsay_history::event::Outcome;
use hearsay_history::transactions::TransactionHistory;

/// Returns an edge to each transaction from the previous committed transaction of its session.
pub(crate) fn session_edges(history: &TransactionHistory, participates: &[bool]) -> Vec<Edge> {
    let mut last: Vec<Option<u32>> = vec![None; history.session_count()];
    let mut edges = Vec::with_capacity(history.transactions().len());
    for (id, transaction) in history.iter().filter(|(id, _)| participates[id.0 as usize]) {
        let last = &mut last[transaction.session as usize];
        edges.extend(last.map(|from| Edge { from, to: id.0, kind: SESSION, origin: 0 }));
        if transaction.outcome == Outcome::Ok {
            *last = Some(id.0);
        }
    }
    edges
}

/// Returns the real-time edges, and the number of nodes including the time nodes.
pub(crate) fn time_edges(history: &TransactionHistory, participates: &[bool]) -> (Vec<Edge>, u32) {
    let transactions = history.transactions().len() as u32;
    let ended = history.iter().filter(|(_, transaction)| transaction.outcome == Outcome::Ok);
    let mut completions: Vec<(u64, u32)> = ended.filter_map(|(id, t)| Some((t.completed?, id.0))).collect();
    completions.sort_unstable();

    // Callers append the session edges, of which there is at most one for each transaction.
    let mut edges = Vec::with_capacity(2 * completions.len() + 2 * transactions as usize);
    for (at, (_, id)) in completions.iter().enumerate() {
        let moment = transactions + at as u32;
        edges.push(Edge { from: *id, to: moment, kind: TIME, origin: 0 });
        if at > 0 {
            edges.push(Edge { from: moment - 1, to: moment, kind: PASS, origin: 0 });
        }
    }
    // Transactions are sorted by invocation time, so one merge pass is enough.
    let mut completed_count = 0;
    for (id, transaction) in history.iter().filter(|(id, _)| participates[id.0 as usize]) {
        while completions.get(completed_count).is_some_and(|(completed, _)| *completed < transaction.invoked) {
            completed_count += 1;
        }
        if let Some(last) = completed_count.checked_sub(1) {
            edges.push(Edge { from: transactions + last as u32, to: id.0, kind: PASS, origin: 0 });
        }
    }
    (edges, transactions + completions.len() as u32)
}
