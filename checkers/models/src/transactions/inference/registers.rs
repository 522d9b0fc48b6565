//! Derives partial version orders for registers, whose reads reveal a writer but not the order of
//! versions.
//!
//! The *version order* of a key is the order in which its writes took effect. Suppose that
//! transactions T' and T both write key x. The version of T' is the earlier one in two cases:
//!
//! - T' precedes T in the order that the isolation level guarantees. That order consists of the
//!   edges from writers to their readers and of the level's *scope*: session order, real time or
//!   neither.
//! - A transaction that follows T' in that order reads x from T.
//!
//! Every reader of the earlier version then precedes T. These rules are sound for the level
//! consistent view and for stronger levels. The remaining orders are left to
//! [`crate::transactions::isolation::search`].
//!
//! An edge between two transactions is *ww* if the second wrote a later version of a key, *wr* if
//! the second read a write of the first, and *rw* if the first read a version that the second
//! overwrote.
//!
//! Sources: Kingsbury and Alvaro, Elle, 2020, section 5 (registers); Biswas and Enea 2019.

use super::axioms::{self, Extent, Inferred};
use super::findings::{Findings, key_text, transaction_name};
use super::observations::{INITIAL, Observed};
use crate::transactions::budget::StepBudget;
use crate::transactions::graph::{Edge, Graph, INFERRED, RW, WR, WW};
use crate::verdict::anomaly::{Anomaly, Scope};
use crate::verdict::budget::Budget;
use hearsay_history::event::Outcome;
use hearsay_history::transactions::{Key, TransactionHistory, TransactionId};

/// The maximum number of version orders and of edges to derive. The search handles the rest.
const DERIVED_MAX: usize = 4_000_000;

/// Returns the wr edges of all registers.
pub(crate) fn reads_from(history: &TransactionHistory, observed: &Observed) -> Vec<Edge> {
    let mut edges = Vec::with_capacity(observed.reads.all().len());
    for (id, _) in history.iter() {
        for read in observed.reads.of(id.0).iter().filter(|read| !observed.is_list[read.key as usize]) {
            if read.from != INITIAL {
                edges.push(Edge { from: read.from, to: id.0, kind: WR, origin: read.key });
            }
        }
    }
    edges
}

/// The derived version orders, and the edges that they imply.
#[derive(Debug, Default)]
pub(crate) struct Derived {
    pub(crate) inferred: Vec<Inferred>,
    pub(crate) edges: Vec<Edge>,
}

/// Derives version orders and their edges. `before` contains the reads-from and scope edges, which
/// must be acyclic.
pub(crate) fn derive(
    history: &TransactionHistory,
    observed: &Observed,
    scope: Scope,
    before: &Graph,
    mask: u8,
    budget: &Budget,
) -> Derived {
    let max = DERIVED_MAX.min(budget.memory_bytes_max as usize / (2 * size_of::<Edge>()));
    let mut step_budget = StepBudget::new(budget, u64::MAX);
    let mut inferred: Vec<Inferred> = Vec::new();
    if scope == Scope::Plain {
        axioms::direct(history, observed, false, &mut inferred);
        writes_follow_reads(history, observed, &mut inferred);
    } else {
        let extent = Extent::Writers;
        axioms::closure(history, observed, before, mask, extent, max, &mut inferred, &mut step_budget);
    }
    inferred.retain(|order| !observed.is_ordered[order.key as usize]);

    // A read may imply an order of two writers that contradicts session order or real time. Reverse
    // such an order, so that the reported cycle goes through the faulty read. Transaction IDs
    // follow invocation order, so only an order with `later < earlier` can be affected.
    for order in inferred.iter_mut().filter(|order| order.later < order.earlier && order.reader != order.later) {
        if is_before(history, scope, order.later, order.earlier) {
            *order = Inferred { key: order.key, earlier: order.later, later: order.earlier, reader: order.earlier };
        }
    }

    // Prefer orders that need no third transaction, because they are easier to explain.
    inferred.sort_unstable_by_key(|order| {
        (order.key, order.earlier, order.later, order.reader != order.later, order.reader)
    });
    inferred.dedup_by_key(|order| (order.key, order.earlier, order.later));

    // An order is *direct* if it needs no third transaction as its reader. Drop any other order
    // that contradicts a direct one, because its reader is then on a shorter cycle.
    let direct_orders: Vec<(u32, u32, u32)> = inferred
        .iter()
        .filter(|order| order.reader == order.later)
        .map(|order| (order.key, order.earlier, order.later))
        .collect();
    inferred.retain(|order| {
        order.reader == order.later || direct_orders.binary_search(&(order.key, order.later, order.earlier)).is_err()
    });

    // The key, writer and reader of each read of a register without a known order.
    let mut readers: Vec<(u32, u32, u32)> = Vec::new();
    for (id, _) in history.iter() {
        let reads = observed.reads.of(id.0).iter().filter(|read| !observed.is_ordered[read.key as usize]);
        readers.extend(reads.map(|read| (read.key, read.from, id.0)));
    }
    readers.sort_unstable();
    readers.dedup();

    let mut edges = Vec::new();
    // Adds an edge, unless it is a loop or a limit has been reached.
    let mut link = |edge: Edge| {
        if edge.from != edge.to && edges.len() < max && step_budget.spend(1) {
            edges.push(edge);
        }
    };
    for (at, order) in (0_u32..).zip(&inferred) {
        if order.later == INITIAL {
            link(Edge { from: order.reader, to: order.earlier, kind: RW, origin: order.key });
            continue;
        }
        link(Edge { from: order.earlier, to: order.later, kind: WW | INFERRED, origin: at });
        let from = readers.partition_point(|reader| (reader.0, reader.1) < (order.key, order.earlier));
        let readers = readers[from..].iter().take_while(|reader| (reader.0, reader.1) == (order.key, order.earlier));
        for (_, _, reader) in readers {
            link(Edge { from: *reader, to: order.later, kind: RW | INFERRED, origin: at });
        }
    }

    // A reader of the initial version precedes the first writers of the key.
    let mut is_later = vec![false; observed.writes.all().len()];
    let mut writers: Vec<(u32, u32)> = Vec::with_capacity(is_later.len());
    for (id, _) in history.iter() {
        writers.extend(observed.writes.of(id.0).iter().map(|key| (*key, id.0)));
    }
    writers.sort_unstable();
    for order in inferred.iter().filter(|order| order.later != INITIAL) {
        if let Ok(at) = writers.binary_search(&(order.key, order.later)) {
            is_later[at] = true;
        }
    }

    for (key, _, reader) in readers.iter().filter(|(_, from, _)| *from == INITIAL) {
        let from = writers.partition_point(|writer| writer.0 < *key);
        for (at, (_, writer)) in writers.iter().enumerate().skip(from).take_while(|(_, writer)| writer.0 == *key) {
            if !is_later[at] {
                link(Edge { from: *reader, to: *writer, kind: RW, origin: *key });
            }
        }
    }
    Derived { inferred, edges }
}

/// Returns true if session or real-time order alone puts `first` before `other`. `first` must have
/// the smaller ID.
fn is_before(history: &TransactionHistory, scope: Scope, first: u32, other: u32) -> bool {
    let first = history.transaction(TransactionId(first));
    let other = history.transaction(TransactionId(other));
    let ended = if first.outcome == Outcome::Ok { first.completed } else { None };
    match scope {
        Scope::Plain => false,
        _ if ended.is_some() && first.session == other.session => true,
        Scope::Session => false,
        Scope::RealTime => ended.is_some_and(|ended| ended < other.invoked),
    }
}

/// Orders a transaction after each transaction that it read from, on every key that both wrote.
fn writes_follow_reads(history: &TransactionHistory, observed: &Observed, out: &mut Vec<Inferred>) {
    for (id, _) in history.iter() {
        let writes = observed.writes.of(id.0);
        for read in observed.reads.of(id.0).iter().filter(|read| read.from != INITIAL) {
            let both = writes.iter().filter(|key| observed.writes.of(read.from).binary_search(key).is_ok());
            out.extend(both.map(|key| Inferred { key: *key, earlier: read.from, later: id.0, reader: id.0 }));
        }
    }
}

/// Reports each version that several committed transactions read before they wrote its key. Returns
/// those reads as (reader, key) pairs.
pub(crate) fn lost_updates(
    history: &TransactionHistory,
    observed: &Observed,
    findings: &mut Findings,
) -> Vec<(u32, u32)> {
    let mut lost = Vec::new();
    // The key, writer and reader of each read whose transaction also wrote the key.
    let mut updates: Vec<(u32, u32, u32)> = Vec::new();
    for (id, _) in history.iter() {
        let writes = observed.writes.of(id.0);
        let reads = observed.reads.of(id.0).iter().filter(|read| writes.binary_search(&read.key).is_ok());
        updates.extend(reads.map(|read| (read.key, read.from, id.0)));
    }
    updates.sort_unstable();
    updates.dedup();
    for group in updates.chunk_by(|one, other| (one.0, one.1) == (other.0, other.1)).filter(|group| group.len() > 1) {
        lost.extend(group.iter().map(|(key, _, reader)| (*reader, *key)));
        let first = TransactionId(group[0].2);
        let second = TransactionId(group[1].2);
        findings.add(Anomaly::LostUpdate, &[first, second], || {
            let key = key_text(history, Key(group[0].0));
            let first = transaction_name(history, first);
            let second = transaction_name(history, second);
            format!("{first} and {second} read the same version of {key}, and both wrote {key}, so one update is lost.")
        });
    }
    lost
}
