//! Sorts transactions topologically without building a graph. Each transaction must follow the
//! earlier transactions of its session, the transactions that it read from, and its predecessors in
//! a list of extra edges.
//!
//! A *session* is the sequence of transactions of one client. Each session runs until its next
//! transaction needs a predecessor that is not yet scheduled, and resumes when that predecessor is
//! scheduled. The algorithm visits each read once. Success proves that the edges are acyclic. On
//! failure, [`crate::transactions::graph`] is needed to identify a cycle.
//!
//! A transaction *participates* if it committed, or if it is indeterminate and one of its writes
//! was read. Only participating transactions are sorted.

use crate::transactions::graph::Edge;
use crate::transactions::inference::observations::{INITIAL, Observed};
use hearsay_history::transactions::TransactionHistory;

/// Marks the absence of a transaction or session.
const NONE: u32 = u32::MAX;

/// Orders the participating transactions so that each follows its writers, its session predecessors
/// and its predecessors in `extra_edges`. Returns `None` if there is no such order, which does not
/// prove a cycle (see `Sessions`).
pub(crate) fn schedule(history: &TransactionHistory, observed: &Observed, extra_edges: &[&[Edge]]) -> Option<Vec<u32>> {
    let count = history.transactions().len();
    let mut sessions = Sessions::new(history, observed);
    let before = Predecessors::new(count, extra_edges);
    let mut is_scheduled = vec![false; count];
    // Linked lists of blocked sessions: a head for each transaction, and a link for each session.
    let mut waiting = vec![NONE; count];
    let mut next_waiting = vec![NONE; sessions.current.len()];
    // For each session, how many predecessors of its current transaction have been examined.
    let mut examined = vec![0_u32; sessions.current.len()];
    let mut order = Vec::with_capacity(sessions.transactions);
    let mut ready: Vec<u32> = (0..sessions.current.len() as u32).rev().collect();

    while let Some(session) = ready.pop() {
        let at = session as usize;
        while sessions.current[at] != NONE {
            let transaction = sessions.current[at];
            let reads = observed.reads.of(transaction).iter().map(|read| read.from);
            let mut needed = reads.chain(before.of(transaction).iter().copied()).skip(examined[at] as usize);
            let missing = needed.find(|needed| {
                examined[at] += 1;
                *needed != INITIAL && !is_scheduled[*needed as usize]
            });
            if let Some(missing) = missing {
                next_waiting[at] = std::mem::replace(&mut waiting[missing as usize], session);
                break;
            }

            is_scheduled[transaction as usize] = true;
            order.push(transaction);
            examined[at] = 0;
            sessions.current[at] = sessions.next[transaction as usize];

            let mut woken = waiting[transaction as usize];
            while woken != NONE {
                ready.push(woken);
                woken = next_waiting[woken as usize];
            }
        }
    }
    (order.len() == sessions.transactions).then_some(order)
}

/// The participating transactions of each session. An indeterminate transaction is ordered before
/// the rest of its session, which is stricter than the levels require.
struct Sessions {
    /// The current transaction of each session.
    current: Vec<u32>,
    /// The successor of each transaction in its session.
    next: Vec<u32>,
    /// The total number of participating transactions.
    transactions: usize,
}

impl Sessions {
    fn new(history: &TransactionHistory, observed: &Observed) -> Sessions {
        let mut current = vec![NONE; history.session_count()];
        let mut next = vec![NONE; history.transactions().len()];
        let mut transactions = 0;
        for (at, transaction) in history.transactions().iter().enumerate().rev() {
            if observed.participates[at] {
                next[at] = std::mem::replace(&mut current[transaction.session as usize], at as u32);
                transactions += 1;
            }
        }
        Sessions { current, next, transactions }
    }
}

/// The source nodes of the edges, grouped by target.
struct Predecessors {
    /// The start of each target's range in `from`.
    offsets: Vec<u32>,
    from: Vec<u32>,
}

impl Predecessors {
    fn new(nodes: usize, parts: &[&[Edge]]) -> Predecessors {
        let all = || parts.iter().copied().flatten();
        if all().next().is_none() {
            return Predecessors { offsets: Vec::new(), from: Vec::new() };
        }
        let mut offsets = vec![0_u32; nodes + 1];
        all().for_each(|edge| offsets[edge.to as usize + 1] += 1);
        for at in 1..offsets.len() {
            offsets[at] += offsets[at - 1];
        }
        let mut next = offsets.clone();
        let mut from = vec![0; all().count()];
        for edge in all() {
            let at = &mut next[edge.to as usize];
            from[*at as usize] = edge.from;
            *at += 1;
        }
        Predecessors { offsets, from }
    }

    /// Returns the sources of the edges that lead to a node.
    fn of(&self, node: u32) -> &[u32] {
        if self.from.is_empty() {
            return &[];
        }
        &self.from[self.offsets[node as usize] as usize..self.offsets[node as usize + 1] as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::schedule;
    use crate::transactions::graph::{Edge, WW};
    use crate::transactions::inference::findings::Findings;
    use crate::transactions::inference::observations::{observe, resolve_participants};
    use crate::verdict::allowed_anomalies::Allowed;
    use hearsay_history::event::{OpIndex, Outcome, ProcessId};
    use hearsay_history::transactions::{MicroOp, TransactionHistory, TransactionHistoryBuilder};

    const COUNT: u64 = 60;

    fn session(position: u64) -> u64 {
        (position * position + position / 3) % 4
    }

    /// Builds a history that is sorted by session, and returns the intended position of each
    /// transaction. A transaction selected by `reads` reads the write of the previous position.
    fn history(reads: impl Fn(u64) -> bool) -> (TransactionHistory, Vec<u64>) {
        let mut positions: Vec<u64> = (0..COUNT).collect();
        positions.sort_by_cached_key(|position| session(*position));
        let mut builder = TransactionHistoryBuilder::default();
        let key = builder.key("x");
        for position in &positions {
            builder.begin(OpIndex(*position), ProcessId(session(*position)), 0);
            if *position > 0 && reads(*position) {
                let before = builder.integer(*position as i64);
                builder.push(MicroOp::Read(key, Some(before)));
            }
            let own = builder.integer(*position as i64 + 1);
            builder.push(MicroOp::Write(key, own));
            builder.end(Outcome::Ok, None);
        }
        (builder.finish().unwrap(), positions)
    }

    #[test]
    fn order_respects_reads_and_extra_edges() {
        for read_one_in in [1, 2, 5] {
            let (history, positions) = history(|position| position % read_one_in == 0);
            let mut observed = observe(&history, &Allowed::default(), &mut Findings::default());
            resolve_participants(&history, &mut observed);
            let at = |position: u64| positions.iter().position(|other| *other == position).unwrap() as u32;
            let edge = |from: u64, to: u64| Edge { from: at(from), to: at(to), kind: WW, origin: 0 };
            // Link the transactions without a read by an edge, so that only one order is valid.
            let edges: Vec<Edge> = (1..COUNT).filter(|to| to % read_one_in != 0).map(|to| edge(to - 1, to)).collect();
            let order = schedule(&history, &observed, &[&edges]).unwrap();
            assert_eq!(
                order.iter().map(|id| positions[*id as usize]).collect::<Vec<_>>(),
                (0..COUNT).collect::<Vec<_>>()
            );
            let back = [edge(COUNT - 1, 0)];
            assert_eq!(schedule(&history, &observed, &[&edges, &back]), None);
        }
    }
}
