//! Determines the writer that each read observed, and reports the anomalies that need no dependency
//! graph.
//!
//! A read is *external* if its transaction had not yet written the key, or if it returned another
//! value in place of that write. Weak levels allow the latter, but the value still needs a valid
//! writer. A transaction *participates* if it committed, or if it is indeterminate and one of its
//! writes was observed. Other indeterminate transactions can be assumed to have aborted.
//!
//! An allowed anomaly ([`Allowed`]) must not reappear as a different anomaly, so the reads that
//! show it are removed ([`Observed::exempt`]). There is one exception: a read that misses its own
//! transaction's writes counts as an external read.
//!
//! Invariants: reads and writes are stored in transaction order, and all readers committed. A
//! writer that was read from either participates or aborted, and the latter is an anomaly.

use std::collections::BTreeSet;

use super::findings::{Findings, key_text, transaction_name};
use super::write_index::{ValueRanges, WriteIndex};
use crate::verdict::allowed_anomalies::Allowed;
use crate::verdict::anomaly::Anomaly;
use hearsay_history::event::Outcome;
use hearsay_history::transactions::notation::list_text;
use hearsay_history::transactions::{Key, List, MicroOp, TransactionHistory, TransactionId, Value};

/// The writer ID of the initial state.
pub(crate) const INITIAL: u32 = u32::MAX;

/// An external read of a register or a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExternalRead {
    pub(crate) key: u32,
    /// The transaction that wrote the value, or [`INITIAL`].
    pub(crate) from: u32,
}

/// The external part of a list read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListRead {
    pub(crate) key: u32,
    pub(crate) reader: u32,
    /// The elements that were read, without the reader's own appends at the end.
    pub(crate) list: List,
}

/// One write of a value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Writer {
    pub(crate) transaction: u32,
    pub(crate) key: u32,
    /// The index of this transaction's previous write to the key, or [`INITIAL`] if there is none.
    pub(crate) previous: u32,
    /// Whether this is the transaction's last write to the key.
    pub(crate) is_final: bool,
    /// Whether a committed transaction observed the value.
    pub(crate) is_seen: bool,
}

/// All writes, numbered in history order and indexed by key and value.
#[derive(Debug, Default)]
pub(crate) struct Writers {
    places: WriteIndex,
    pub(crate) by_number: Vec<Writer>,
}

impl Writers {
    /// Allocates capacity for all writes of a history.
    fn new(history: &TransactionHistory) -> Writers {
        let mut written = ValueRanges::new(history.key_count());
        for operation in history.iter().flat_map(|(id, _)| history.operations(id)) {
            if let MicroOp::Append(key, value) | MicroOp::Write(key, value) = operation {
                written.add(key.0, value.0);
            }
        }
        let by_number = Vec::with_capacity(written.count());
        Writers { places: WriteIndex::new(written), by_number }
    }

    /// Returns the index in `by_number` of the write of `value` to `key`.
    pub(crate) fn number(&self, key: u32, value: Value) -> Option<u32> {
        self.places.find(key, value.0, |number| self.by_number[number as usize].key)
    }

    /// Adds a write and returns its index. If the value was already written to the key, the error
    /// is the index of that write.
    fn add(&mut self, writer: Writer, value: Value) -> Result<u32, u32> {
        let number = self.by_number.len() as u32;
        let Writers { places, by_number } = self;
        places.add(writer.key, value.0, number, |number| by_number[number as usize].key)?;
        by_number.push(writer);
        Ok(number)
    }
}

/// One slice per transaction, stored in a single vector.
#[derive(Debug)]
pub(crate) struct ByTransaction<T> {
    items: Vec<T>,
    /// The index in `items` at which each transaction's slice starts, followed by the total length.
    offsets: Vec<u32>,
}

impl<T> ByTransaction<T> {
    fn new() -> ByTransaction<T> {
        ByTransaction { items: Vec::new(), offsets: vec![0] }
    }

    /// Ends the slice of the current transaction, which consists of the items added since the last
    /// call.
    fn end_transaction(&mut self) {
        self.offsets.push(self.items.len() as u32);
    }

    /// Returns the items of one transaction.
    pub(crate) fn of(&self, transaction: u32) -> &[T] {
        let at = transaction as usize;
        &self.items[self.offsets[at] as usize..self.offsets[at + 1] as usize]
    }

    pub(crate) fn all(&self) -> &[T] {
        &self.items
    }
}

/// The reads and writes of a history, before any version order is inferred.
#[derive(Debug)]
pub(crate) struct Observed {
    pub(crate) writers: Writers,
    /// The external reads of each transaction.
    pub(crate) reads: ByTransaction<ExternalRead>,
    /// The sorted, distinct keys that each participating transaction wrote. Valid after
    /// [`resolve_participants`].
    pub(crate) writes: ByTransaction<u32>,
    pub(crate) list_reads: Vec<ListRead>,
    /// Whether each transaction participates. Valid after [`resolve_participants`].
    pub(crate) participates: Vec<bool>,
    /// Whether each key holds a list.
    pub(crate) is_list: Vec<bool>,
    /// Whether each key has a known version order, as lists and registers with commit numbers do.
    pub(crate) is_ordered: Vec<bool>,
    /// The reason why no dependency graph can be built, such as a value that was written twice.
    pub(crate) ambiguous: Option<String>,
    /// Whether a key is used both as a list and as a register, which no search can interpret.
    pub(crate) mixes_types: bool,
    /// The anomaly, reader and key of each read that is removed if its anomaly is allowed.
    pub(crate) anomalous_reads: Vec<(Anomaly, u32, u32)>,
}

impl Observed {
    /// Removes the reads with the given (reader, key) pairs. Version orders that were already
    /// inferred from them remain.
    pub(crate) fn exempt(&mut self, mut reads: Vec<(u32, u32)>) {
        if reads.is_empty() {
            return;
        }
        reads.sort_unstable();
        let is_exempt = |reader: u32, key: u32| reads.binary_search(&(reader, key)).is_ok();
        self.list_reads.retain(|read| !is_exempt(read.reader, read.key));
        let mut remaining = ByTransaction::new();
        for reader in 0..self.participates.len() as u32 {
            remaining.items.extend(self.reads.of(reader).iter().filter(|read| !is_exempt(reader, read.key)));
            remaining.end_transaction();
        }
        self.reads = remaining;
    }
}

/// A map from keys to values that is valid for one transaction and needs no clearing.
struct Scratch<T> {
    /// For each key, the transaction that last set a value, and that value.
    slots: Vec<(u32, T)>,
}

impl<T: Copy> Scratch<T> {
    fn new(keys: usize, empty: T) -> Scratch<T> {
        Scratch { slots: vec![(u32::MAX, empty); keys] }
    }

    fn get(&self, transaction: u32, key: u32) -> Option<T> {
        let (owner, value) = self.slots[key as usize];
        (owner == transaction).then_some(value)
    }

    fn set(&mut self, transaction: u32, key: u32, value: T) {
        self.slots[key as usize] = (transaction, value);
    }
}

/// Collects all reads and writes in linear time. The caller must then order the lists and call
/// [`resolve_participants`].
pub(crate) fn observe(history: &TransactionHistory, allowed: &Allowed, findings: &mut Findings) -> Observed {
    let mut observed = Observed {
        writers: Writers::new(history),
        reads: ByTransaction::new(),
        writes: ByTransaction::new(),
        list_reads: Vec::new(),
        participates: history.transactions().iter().map(|transaction| transaction.outcome == Outcome::Ok).collect(),
        is_list: vec![false; history.key_count()],
        is_ordered: Vec::new(),
        ambiguous: None,
        mixes_types: false,
        anomalous_reads: Vec::new(),
    };
    collect_writes(history, &mut observed);
    observed.is_ordered = observed.is_list.clone();
    collect_reads(history, &mut observed, allowed, findings);
    observed
}

/// Determines the participating transactions and their writes, after all reads have been processed.
pub(crate) fn resolve_participants(history: &TransactionHistory, observed: &mut Observed) {
    for writer in &observed.writers.by_number {
        let outcome = history.transaction(TransactionId(writer.transaction)).outcome;
        observed.participates[writer.transaction as usize] |= writer.is_seen && outcome == Outcome::Info;
    }
    // Writes are numbered in history order, so those of one transaction are contiguous.
    let mut written = observed.writers.by_number.iter().peekable();
    for (id, _) in history.iter() {
        let from = observed.writes.items.len();
        while let Some(writer) = written.next_if(|writer| writer.transaction == id.0) {
            if observed.participates[id.0 as usize] && writer.is_final {
                observed.writes.items.push(writer.key);
            }
        }
        observed.writes.items[from..].sort_unstable();
        observed.writes.end_transaction();
    }
}

/// Numbers every write in history order.
fn collect_writes(history: &TransactionHistory, observed: &mut Observed) {
    let mut last: Scratch<u32> = Scratch::new(history.key_count(), 0);
    let mut is_register = vec![false; history.key_count()];
    for (id, _) in history.iter() {
        for operation in history.operations(id) {
            let (key, value) = match *operation {
                MicroOp::Append(key, value) | MicroOp::Write(key, value) => (key, value),
                MicroOp::ReadList(key, _) => {
                    observed.is_list[key.0 as usize] = true;
                    continue;
                }
                MicroOp::Read(key, value) => {
                    is_register[key.0 as usize] |= value.is_some();
                    continue;
                }
                MicroOp::Unread(_) => continue,
            };
            match operation {
                MicroOp::Append(..) => observed.is_list[key.0 as usize] = true,
                _ => is_register[key.0 as usize] = true,
            }

            let previous = last.get(id.0, key.0).unwrap_or(INITIAL);
            let writer = Writer { transaction: id.0, key: key.0, previous, is_final: true, is_seen: false };
            let number = match observed.writers.add(writer, value) {
                Ok(number) => number,
                Err(number) => {
                    let is_list = observed.is_list[key.0 as usize];
                    let value = history.value_text(value);
                    let key = key_text(history, key);
                    let subject = if is_list {
                        format!("The value {value} is appended to {key}")
                    } else {
                        format!("The value {value} is written to {key}")
                    };
                    let first = TransactionId(observed.writers.by_number[number as usize].transaction);
                    let first = transaction_name(history, first);
                    let second = transaction_name(history, id);
                    observed.ambiguous.get_or_insert_with(|| {
                        format!("{subject} twice, by {first} and by {second}, so a read does not identify its writer.")
                    });
                    continue;
                }
            };

            if let Some(earlier) = observed.writers.by_number.get_mut(previous as usize) {
                earlier.is_final = false;
            }
            last.set(id.0, key.0, number);
        }
    }

    let both = (0..history.key_count()).find(|key| observed.is_list[*key] && is_register[*key]);
    if let Some(key) = both {
        let key = key_text(history, Key(key as u32));
        observed.ambiguous = Some(format!("The history uses {key} both as a list and as a register."));
        observed.mixes_types = true;
    }
}

/// Records the external reads of each committed transaction, and reports the anomalies that they
/// show.
fn collect_reads(history: &TransactionHistory, observed: &mut Observed, allowed: &Allowed, findings: &mut Findings) {
    let keys = history.key_count();
    let mut scratch = ReadScratch {
        own: Scratch::new(keys, None),
        seen: Scratch::new(keys, Seen::Nothing),
        may_miss_own: allowed.covers(Anomaly::Internal),
    };
    for (id, transaction) in history.iter() {
        if transaction.outcome == Outcome::Ok && observed.ambiguous.is_none() {
            for (at, operation) in history.operations(id).iter().enumerate() {
                match *operation {
                    MicroOp::Append(key, _) => scratch.own.set(id.0, key.0, None),
                    MicroOp::Write(key, value) => scratch.own.set(id.0, key.0, Some(value)),
                    MicroOp::ReadList(key, list) => {
                        read_list(history, observed, findings, &mut scratch, (id, at), key, Some(list));
                    }
                    MicroOp::Read(key, None) if observed.is_list[key.0 as usize] => {
                        read_list(history, observed, findings, &mut scratch, (id, at), key, None);
                    }
                    MicroOp::Read(key, value) => {
                        read_register(history, observed, findings, &mut scratch, id, key, value);
                    }
                    MicroOp::Unread(_) => {}
                }
            }
        }
        observed.reads.end_transaction();
    }
}

/// The result of a transaction's previous external read of a key.
#[derive(Clone, Copy)]
enum Seen {
    Nothing,
    Value(Option<Value>),
    /// The list that was read, and its length without the transaction's own appends.
    List(Option<List>, u32),
}

/// The state that is tracked while the reads of one transaction are processed.
struct ReadScratch {
    /// The transaction's own last write to each key. The value is `None` for an append.
    own: Scratch<Option<Value>>,
    /// The transaction's previous external read of each key.
    seen: Scratch<Seen>,
    /// Whether the user allows a read to miss its own transaction's writes. Otherwise, only the
    /// values that such a read returned count, and not those that it lacks.
    may_miss_own: bool,
}

/// Processes one read of a register. Compares it with the transaction's own writes and earlier
/// reads, and records its writer if the read is external.
fn read_register(
    history: &TransactionHistory,
    observed: &mut Observed,
    findings: &mut Findings,
    scratch: &mut ReadScratch,
    id: TransactionId,
    key: Key,
    value: Option<Value>,
) {
    let text = |value: Option<Value>| value.map_or_else(|| "null".to_owned(), |value| history.value_text(value));
    let key_name = || key_text(history, key);

    let own = scratch.own.get(id.0, key.0);
    if let Some(own) = own {
        if own == value {
            return;
        }
        findings.add(Anomaly::Internal, &[id], || {
            format!(
                "{} wrote {} = {} and then read {}.",
                transaction_name(history, id),
                key_name(),
                text(own),
                text(value)
            )
        });

        // A read of a value that this transaction wrote and then overwrote says nothing about other
        // transactions.
        let number = |value: Option<Value>| value.and_then(|value| observed.writers.number(key.0, value));
        let is_own = number(value).is_some_and(|number_read| {
            observed.writers.by_number[number_read as usize].transaction == id.0 && Some(number_read) < number(own)
        });
        if is_own || (value.is_none() && !scratch.may_miss_own) {
            return;
        }
    }

    if let Some(Seen::Value(before)) = scratch.seen.get(id.0, key.0)
        && before != value
        && (own.is_none() || scratch.may_miss_own)
    {
        observed.anomalous_reads.push((Anomaly::UnrepeatableRead, id.0, key.0));
        findings.add(Anomaly::UnrepeatableRead, &[id], || {
            format!(
                "{} read {} = {} and then {}.",
                transaction_name(history, id),
                key_name(),
                text(before),
                text(value)
            )
        });
    }
    scratch.seen.set(id.0, key.0, Seen::Value(value));

    let Some(value) = value else {
        observed.reads.items.push(ExternalRead { key: key.0, from: INITIAL });
        return;
    };
    let shown = || format!("{} = {}", key_name(), history.value_text(value));
    if let Some(from) = source(history, observed, findings, id, key, value, true, &shown) {
        observed.reads.items.push(ExternalRead { key: key.0, from });
    }
}

/// Returns the transaction that wrote a value that was read. If the value has no valid writer,
/// reports an anomaly and returns `None`.
///
/// `is_last` is true for a register value or the last element of a list. Such a value must be its
/// writer's final write to the key. `shown` formats the read for an explanation.
#[expect(clippy::too_many_arguments, reason = "two callers; a struct of them would be named once")]
pub(crate) fn source(
    history: &TransactionHistory,
    observed: &mut Observed,
    findings: &mut Findings,
    reader: TransactionId,
    key: Key,
    value: Value,
    is_last: bool,
    shown: &dyn Fn() -> String,
) -> Option<u32> {
    let is_list = observed.is_list[key.0 as usize];
    let wrote = if is_list { "appended" } else { "wrote" };
    let Some(number) = observed.writers.number(key.0, value) else {
        findings.add(Anomaly::GarbageRead, &[reader], || {
            let value = history.value_text(value);
            let key = key_text(history, key);
            format!(
                "{} read {}, but no transaction {wrote} {value} to {key}.",
                transaction_name(history, reader),
                shown()
            )
        });
        return None;
    };

    let writer = &mut observed.writers.by_number[number as usize];
    writer.is_seen = true;
    let writer = *writer;
    let from = TransactionId(writer.transaction);
    if from == reader {
        findings.add(Anomaly::FutureRead, &[reader], || {
            let value = history.value_text(value);
            format!("{} read {} before it {wrote} {value} itself.", transaction_name(history, reader), shown())
        });
        return None;
    }

    if history.transaction(from).outcome == Outcome::Fail {
        findings.add(Anomaly::G1a, &[from, reader], || {
            let value = history.value_text(value);
            let from = transaction_name(history, from);
            format!(
                "{} read {}, but {from}, which {wrote} {value}, aborted.",
                transaction_name(history, reader),
                shown()
            )
        });
        return None;
    }

    if is_last && !writer.is_final {
        observed.anomalous_reads.push((Anomaly::G1b, reader.0, key.0));
        findings.add(Anomaly::G1b, &[from, reader], || {
            let value = history.value_text(value);
            let from = transaction_name(history, from);
            let next = observed.writers.by_number.iter().position(|next| next.previous == number);
            let next = next.and_then(|next| value_of(history, observed, next));
            let next = next.map_or_else(|| "more".to_owned(), |next| history.value_text(next));
            let reader = transaction_name(history, reader);
            let key = key_text(history, key);
            let later_write = if is_list {
                format!("{from} appended {next} to {key} after {value}")
            } else {
                format!("{from} wrote {next} to {key} after {value}")
            };
            format!(
                "{reader} read {}, but {later_write} in the same transaction, so that state was never committed.",
                shown()
            )
        });
    }
    Some(from.0)
}

/// Returns the value of the write with this index, for use in explanations.
pub(crate) fn value_of(history: &TransactionHistory, observed: &Observed, number: usize) -> Option<Value> {
    let writer = observed.writers.by_number[number];
    history.operations(TransactionId(writer.transaction)).iter().find_map(|operation| match *operation {
        MicroOp::Append(key, value) | MicroOp::Write(key, value) => {
            (observed.writers.number(key.0, value) == Some(number as u32)).then_some(value)
        }
        _ => None,
    })
}

/// Processes the read of a list at position `at` of transaction `id`. The list must end with the
/// transaction's own appends. The elements before them are the external part of the read.
fn read_list(
    history: &TransactionHistory,
    observed: &mut Observed,
    findings: &mut Findings,
    scratch: &mut ReadScratch,
    position: (TransactionId, usize),
    key: Key,
    list: Option<List>,
) {
    let (id, at) = position;
    let elements = list.map_or(&[][..], |list| history.list(list));
    let mut external = elements.len();
    let mut is_missed = false;
    if scratch.own.get(id.0, key.0).is_some() {
        for operation in history.operations(id)[..at].iter().rev() {
            let MicroOp::Append(appended_key, value) = *operation else { continue };
            if appended_key != key {
                continue;
            }
            if external > 0 && elements[external - 1] == value {
                external -= 1;
                continue;
            }
            if !std::mem::replace(&mut is_missed, true) {
                findings.add(Anomaly::Internal, &[id], || {
                    let key = key_text(history, key);
                    let value = history.value_text(value);
                    let read = list_text(history, elements);
                    format!("{} appended {value} to {key} and then read {key} = {read}.", transaction_name(history, id))
                });
            }
        }
    }

    let is_forbidden_miss = is_missed && !scratch.may_miss_own;
    if is_forbidden_miss {
        // Own appends in the wrong order say nothing about other transactions. A repeated one stays.
        let mut own: BTreeSet<i64> = history.operations(id)[..at]
            .iter()
            .filter_map(|operation| match *operation {
                MicroOp::Append(appended_key, value) if appended_key == key => Some(value.0),
                _ => None,
            })
            .collect();
        external = elements.len() - elements.iter().rev().take_while(|value| own.remove(&value.0)).count();
        if external == 0 {
            return;
        }
    }

    if !is_forbidden_miss && let Some(Seen::List(before, len)) = scratch.seen.get(id.0, key.0) {
        let before = before.map_or(&[][..], |list| &history.list(list)[..len as usize]);
        if *before != elements[..external] {
            observed.anomalous_reads.push((Anomaly::UnrepeatableRead, id.0, key.0));
            findings.add(Anomaly::UnrepeatableRead, &[id], || {
                let before = list_text(history, before);
                let now = list_text(history, &elements[..external]);
                format!("{} read {} = {before} and then {now}.", transaction_name(history, id), key_text(history, key))
            });
        }
    }
    scratch.seen.set(id.0, key.0, Seen::List(list, external as u32));
    let list = list.unwrap_or(List::EMPTY).first(external as u32);
    observed.list_reads.push(ListRead { key: key.0, reader: id.0, list });
    // Resolve only the last element here. The others are checked once per key when the list is
    // ordered.
    let Some(last) = external.checked_sub(1).map(|last| elements[last]) else {
        observed.reads.items.push(ExternalRead { key: key.0, from: INITIAL });
        return;
    };
    let shown = || format!("{} = {}", key_text(history, key), list_text(history, &elements[..external]));
    if let Some(from) = source(history, observed, findings, id, key, last, true, &shown) {
        observed.reads.items.push(ExternalRead { key: key.0, from });
    }
}
