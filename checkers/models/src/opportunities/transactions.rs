//! Counts the transactions that could have shown each anomaly that an isolation level forbids.
//!
//! Each count looks for the smallest pattern of its anomaly, usually two concurrent transactions. It
//! uses the requests and not the values that were read, because a correct system prevents the anomaly
//! by blocking or aborting one of the two.
//!
//! Session order and real-time order are never essential. One client can test them, but a level that
//! guarantees them also guarantees isolation, which one client cannot test.

use std::collections::BTreeMap;

use super::Opportunity;
use super::spans::{Span, Spans, concurrent, concurrent_or_following, following};
use crate::transactions::level::{Cycles, Level};
use crate::verdict::anomaly::Anomaly;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::transactions::micro_operations::{Function, list_items, parse_micro_operation};

/// The number of keys per transaction from which pairs are formed. The limit keeps the cost linear.
const PAIRED_KEYS_MAX: usize = 12;

const MORE_CONFLICTS: &str = "raise `clients` or `txn_length`, lower `keys`, or put both reads and writes in `mix`";
const MORE_PAIRS: &str =
    "raise `clients` or `txn_length`, set `keys` to a small number above 1, or put both reads and writes in `mix`";
const LONGER: &str = "raise `txn_length`, lower `keys`, or put both reads and writes in `mix`";
const MORE_REUSE: &str = "lower `keys`, raise `writes_per_key`, or put both reads and writes in `mix`";

/// The use of one key by one transaction.
#[derive(Clone, Copy, Default)]
struct Access {
    /// The number of reads before the first write. Only these must return another transaction's data.
    reads: u32,
    writes: u32,
    reads_own_write: bool,
}

struct Transaction {
    span: Span,
    client: u64,
    is_aborted: bool,
    /// The accesses, sorted by the number of the key.
    accesses: Vec<(u64, Access)>,
}

struct Transactions {
    all: Vec<Transaction>,
    has_registers: bool,
}

/// Two keys, or a key and a client. A single key is paired with itself.
type Target = (u64, u64);

fn reads(access: Access) -> bool {
    access.reads > 0
}

fn writes(access: Access) -> bool {
    access.writes > 0
}

fn updates(access: Access) -> bool {
    reads(access) && writes(access)
}

/// Returns the counts for the anomalies that the level forbids, the most characteristic first.
pub(super) fn count(level: Level, operations: &[PairedOperation<'_>]) -> Vec<Opportunity> {
    let history = Transactions::of(operations);
    let cycles = level.cycles();
    let mut counts = Vec::new();

    if cycles == Cycles::Any {
        counts.push(history.write_skew());
    }
    if level.forbids(Anomaly::LostUpdate) {
        counts.push(history.lost_update());
    }
    if cycles >= Cycles::Prefix {
        counts.push(history.long_fork().essential_if(cycles == Cycles::Prefix));
    }
    if cycles >= Cycles::Causal {
        counts.push(history.causality_violation().essential_if(cycles == Cycles::Causal));
    }

    match cycles {
        Cycles::Writes | Cycles::Deps => {}
        Cycles::CommittedReads => counts.push(history.partial_view("non-monotonic-read")),
        Cycles::AtomicReads | Cycles::Causal => counts.push(history.partial_view("fractured-read")),
        _ => counts.push(history.partial_view("read-skew")),
    }
    if level.forbids(Anomaly::UnrepeatableRead) {
        counts.push(history.non_repeatable_read().essential_if(cycles <= Cycles::Causal));
    }
    if level.forbids(Anomaly::Internal) {
        counts.push(history.internal().essential_if(false));
    }

    let is_weak = cycles <= Cycles::CommittedReads;
    if level.forbids(Anomaly::G1a) {
        let dirty_reads = [history.intermediate_read(), history.circular_information_flow(), history.aborted_read()];
        counts.extend(dirty_reads.map(|opportunity| opportunity.essential_if(is_weak)));
    }
    if history.has_registers && cycles == Cycles::Writes {
        // At this level, the reads of a register imply nothing about the order of its writes.
        let needs = "lists, whose reads show the order of writes";
        let dirty_write = Opportunity::essential("dirty-write", 0, needs, "use the `list-append` workload");
        counts.extend([history.garbage_read(), dirty_write.essential_if(false)]);
    } else {
        counts.push(history.dirty_write().essential_if(is_weak && !history.has_registers));
    }

    if level.keeps_sessions() {
        counts.push(history.session_order().essential_if(false));
    }
    if level.is_real_time() {
        counts.push(history.stale_read().essential_if(false));
    }
    counts
}

/// Swaps the two keys of each target.
fn mirrored(spans: &[(Target, Span)]) -> Spans<Target> {
    spans.iter().map(|((first, second), span)| ((*second, *first), *span)).collect()
}

impl Transaction {
    fn keys(&self, includes: fn(Access) -> bool) -> impl Iterator<Item = u64> {
        self.accesses.iter().filter(move |(_, access)| includes(*access)).map(|(key, _)| *key)
    }

    fn spans(&self, includes: fn(Access) -> bool) -> impl Iterator<Item = (Target, Span)> {
        self.keys(includes).map(|key| ((key, key), self.span))
    }
}

impl Transactions {
    fn of(operations: &[PairedOperation<'_>]) -> Transactions {
        let mut history = Transactions { all: Vec::new(), has_registers: false };
        let mut numbers = BTreeMap::new();
        for operation in operations {
            let mut accesses: BTreeMap<u64, Access> = BTreeMap::new();
            for (function, key, _) in list_items(operation.value()).iter().filter_map(parse_micro_operation) {
                let next = numbers.len() as u64;
                let access = accesses.entry(*numbers.entry((operation.key(), key)).or_insert(next)).or_default();
                match function {
                    Function::Read if access.writes == 0 => access.reads += 1,
                    Function::Read => access.reads_own_write = true,
                    Function::Append | Function::Write => access.writes += 1,
                }
                history.has_registers |= matches!(function, Function::Write);
            }

            history.all.push(Transaction {
                span: Span::of(operation),
                client: operation.client().0,
                is_aborted: operation.outcome == Outcome::Fail,
                accesses: accesses.into_iter().collect(),
            });
        }
        history
    }

    /// Lists each transaction under every key that it accesses in the given way.
    fn by_key(&self, includes: fn(Access) -> bool) -> Spans<Target> {
        self.all.iter().flat_map(|transaction| transaction.spans(includes)).collect()
    }

    /// Lists each transaction under every pair of different keys that it accesses in the given ways.
    fn by_pair(&self, first: fn(Access) -> bool, second: fn(Access) -> bool) -> Spans<Target> {
        let mut spans = Vec::new();
        for transaction in &self.all {
            for one in transaction.keys(first).take(PAIRED_KEYS_MAX) {
                let others = transaction.keys(second).take(PAIRED_KEYS_MAX).filter(|other| *other != one);
                spans.extend(others.map(|other| ((one, other), transaction.span)));
            }
        }
        spans
    }

    fn write_skew(&self) -> Opportunity {
        let crossing = self.by_pair(|access| reads(access) && !writes(access), writes);
        let needs = "concurrent transactions that each read a key that only the other writes";
        Opportunity::essential("write-skew", concurrent(&crossing, &mirrored(&crossing)), needs, MORE_PAIRS)
    }

    fn lost_update(&self) -> Opportunity {
        let updaters = self.by_key(updates);
        let needs = "concurrent transactions that read and then write one key";
        Opportunity::essential("lost-update", concurrent(&updaters, &updaters), needs, MORE_CONFLICTS)
    }

    fn long_fork(&self) -> Opportunity {
        let mut first_writes = BTreeMap::new();
        for ((key, _), span) in self.by_key(writes).into_iter().filter(|(_, span)| span.is_ok) {
            first_writes.entry(key).or_insert(span.began);
        }

        let is_written = |key, span: &Span| first_writes.get(&key).is_some_and(|began| *began < span.ended);
        let mut readers = self.by_pair(reads, reads);
        readers.retain(|((one, other), span)| is_written(*one, span) && is_written(*other, span));

        let needs = "concurrent transactions that read the same two written keys";
        Opportunity::essential("long-fork", concurrent(&readers, &readers), needs, MORE_PAIRS)
    }

    fn causality_violation(&self) -> Opportunity {
        let count = concurrent(&self.by_pair(reads, reads), &self.by_pair(reads, writes));
        let needs = "transactions that read two keys while another reads one of them and writes the other";
        Opportunity::essential("causality-violation", count, needs, MORE_PAIRS)
    }

    /// Counts the readers that could have seen only part of a transaction. The name depends on the level.
    fn partial_view(&self, anomaly: &'static str) -> Opportunity {
        let count = concurrent(&self.by_pair(reads, reads), &self.by_pair(writes, writes));
        Opportunity::essential(anomaly, count, "transactions that read two keys while another writes both", MORE_PAIRS)
    }

    fn non_repeatable_read(&self) -> Opportunity {
        let count = concurrent(&self.by_key(|access| access.reads > 1), &self.by_key(writes));
        let needs = "transactions that read a key twice while another writes it";
        Opportunity::essential("non-repeatable-read", count, needs, MORE_CONFLICTS)
    }

    fn internal(&self) -> Opportunity {
        let committed = self.all.iter().filter(|transaction| transaction.span.is_ok);
        let count =
            committed.filter(|transaction| transaction.keys(|access| access.reads_own_write).next().is_some()).count();
        Opportunity::essential(
            "unseen-own-write",
            count as u64,
            "transactions that write and then read one key",
            LONGER,
        )
    }

    fn intermediate_read(&self) -> Opportunity {
        let count = concurrent(&self.by_key(reads), &self.by_key(|access| access.writes > 1));
        let needs = "transactions that read a key while another writes it twice";
        Opportunity::essential("intermediate-read", count, needs, MORE_CONFLICTS)
    }

    fn circular_information_flow(&self) -> Opportunity {
        let crossing = self.by_pair(reads, writes);
        let needs = "concurrent transactions that each read a key that the other writes";
        Opportunity::essential(
            "circular-information-flow",
            concurrent(&crossing, &mirrored(&crossing)),
            needs,
            MORE_PAIRS,
        )
    }

    fn aborted_read(&self) -> Opportunity {
        let aborted = self.all.iter().filter(|transaction| transaction.is_aborted);
        let aborted: Spans<Target> = aborted.flat_map(|transaction| transaction.spans(writes)).collect();

        let count = concurrent_or_following(&self.by_key(reads), &aborted);
        let help = "raise `clients` or lower `keys`, so that the system aborts transactions";
        Opportunity::essential("aborted-read", count, "reads of a key that an aborted transaction wrote", help)
    }

    fn dirty_write(&self) -> Opportunity {
        let pairs = self.by_pair(writes, writes);
        let interrupted = [pairs.clone(), self.by_key(|access| access.writes > 1)].concat();
        let interrupting = [pairs, self.by_key(writes)].concat();

        let needs = "transactions with two writes that both conflict with one concurrent transaction";
        Opportunity::essential("dirty-write", concurrent(&interrupted, &interrupting), needs, MORE_CONFLICTS)
    }

    fn garbage_read(&self) -> Opportunity {
        let count = concurrent_or_following(&self.by_key(reads), &self.by_key(writes));
        Opportunity::essential("garbage-read", count, "reads of a key that another transaction wrote", MORE_REUSE)
    }

    fn session_order(&self) -> Opportunity {
        let by_client = |includes| -> Spans<Target> {
            let spans = self.all.iter().flat_map(|transaction| {
                transaction.keys(includes).map(|key| ((key, transaction.client), transaction.span))
            });
            spans.collect()
        };

        let count = following(&by_client(reads), &by_client(writes));
        let needs = "reads of a key that the same client wrote in an earlier transaction";
        Opportunity::essential("session-order", count, needs, MORE_REUSE)
    }

    fn stale_read(&self) -> Opportunity {
        let count = following(&self.by_key(reads), &self.by_key(writes));
        Opportunity::essential("stale-read", count, "reads of a key after a write to it committed", MORE_REUSE)
    }
}
