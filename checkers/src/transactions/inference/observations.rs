//! What transactions saw of each other: whom they read from, what they wrote, and what is wrong by itself.
//!
//! A read is *external* if the transaction had not written the key before; other reads say only whether a transaction sees
//! its own writes. A transaction *took part* if it is ok, or if it is indeterminate and somebody saw a write of it; what
//! nobody saw of an indeterminate one may as well not have happened.
//!
//! What is allowed ([`Allowed`]) is an anomaly no more, and must not come back as another one. So the read that shows it says
//! nothing of others any more ([`Observed::excuse`]), with one exception: a transaction that does not see its own writes has
//! read the state before itself, which is evidence like that of any other read.
//!
//! Invariants: reads and writes lie in the order of transactions; readers are ok; writers that are read from took part or
//! failed (and the latter is an anomaly).

use super::findings::{Findings, key_text, transaction_name};
use super::write_index::{Places, Written};
use crate::history::event::Outcome;
use crate::history::transactions::notation::list_text;
use crate::history::transactions::{Key, List, MicroOp, TransactionHistory, TransactionId, Value};
use crate::verdict::allowed_anomalies::Allowed;
use crate::verdict::anomaly::Anomaly;

/// In place of a writer: the state before all transactions.
pub(crate) const INITIAL: u32 = u32::MAX;

/// An external read of a register or a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExternalRead {
    pub(crate) key: u32,
    /// Who wrote what was read: a transaction, or [`INITIAL`].
    pub(crate) from: u32,
}

/// An external part of a list that was read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListRead {
    pub(crate) key: u32,
    pub(crate) reader: u32,
    /// What was read, without own elements at the end: those show what the transaction sees, not what others will.
    pub(crate) list: List,
}

/// Who wrote a value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Writer {
    pub(crate) transaction: u32,
    pub(crate) key: u32,
    /// Number of what its transaction wrote to the key before; [`INITIAL`]: nothing.
    pub(crate) previous: u32,
    /// Whether its transaction wrote the key no more.
    pub(crate) is_final: bool,
    /// Whether an ok transaction saw it.
    pub(crate) is_seen: bool,
}

/// Values by number, and their writers.
#[derive(Debug, Default)]
pub(crate) struct Writers {
    places: Places,
    pub(crate) by_number: Vec<Writer>,
}

impl Writers {
    /// Room for all values that the transactions of a history write.
    fn new(history: &TransactionHistory) -> Writers {
        let mut written = Written::new(history.key_count());
        for operation in history.iter().flat_map(|(id, _)| history.operations(id)) {
            if let MicroOp::Append(key, value) | MicroOp::Write(key, value) = operation {
                written.add(key.0, value.0);
            }
        }
        let by_number = Vec::with_capacity(written.count());
        Writers { places: Places::new(written), by_number }
    }

    pub(crate) fn number(&self, key: u32, value: Value) -> Option<u32> {
        self.places.find(key, value.0, |number| self.by_number[number as usize].key)
    }

    /// Numbers a value, unless it was written before: then the number that it has.
    fn add(&mut self, writer: Writer, value: Value) -> Result<u32, u32> {
        let number = self.by_number.len() as u32;
        let Writers { places, by_number } = self;
        places.add(writer.key, value.0, number, |number| by_number[number as usize].key)?;
        by_number.push(writer);
        Ok(number)
    }
}

/// Slices of one vector, one per transaction.
#[derive(Debug)]
pub(crate) struct ByTransaction<T> {
    items: Vec<T>,
    offsets: Vec<u32>,
}

impl<T> ByTransaction<T> {
    fn new() -> ByTransaction<T> {
        ByTransaction { items: Vec::new(), offsets: vec![0] }
    }

    fn end_transaction(&mut self) {
        self.offsets.push(self.items.len() as u32);
    }

    pub(crate) fn of(&self, transaction: u32) -> &[T] {
        let at = transaction as usize;
        &self.items[self.offsets[at] as usize..self.offsets[at + 1] as usize]
    }

    pub(crate) fn all(&self) -> &[T] {
        &self.items
    }
}

/// What was found in a history before anything is ordered.
#[derive(Debug)]
pub(crate) struct Observed {
    pub(crate) writers: Writers,
    pub(crate) reads: ByTransaction<ExternalRead>,
    /// Keys that each transaction that took part wrote, each once, sorted; valid after [`resolve_participants`].
    pub(crate) writes: ByTransaction<u32>,
    pub(crate) list_reads: Vec<ListRead>,
    /// Whether the transaction took part; valid after [`resolve_participants`].
    pub(crate) participates: Vec<bool>,
    /// Which keys hold lists.
    pub(crate) is_list: Vec<bool>,
    /// Keys of which the order of versions is known: lists, and registers with commit numbers.
    pub(crate) is_ordered: Vec<bool>,
    /// Why the history can't be judged at all: a value that was written twice.
    pub(crate) ambiguous: Option<String>,
    /// Whether a key is used both as a list and as a register, which no search can interpret.
    pub(crate) mixes_types: bool,
    /// Readers and keys whose reads say nothing of others if that anomaly is allowed.
    pub(crate) anomalous_reads: Vec<(Anomaly, u32, u32)>,
}

impl Observed {
    /// Takes out the reads of transactions, each with a key. The lists that they returned keep showing the order of versions,
    /// where that was settled before.
    pub(crate) fn exempt(&mut self, mut reads: Vec<(u32, u32)>) {
        if reads.is_empty() {
            return;
        }
        reads.sort_unstable();
        let is_excused = |reader: u32, key: u32| reads.binary_search(&(reader, key)).is_ok();
        self.list_reads.retain(|read| !is_excused(read.reader, read.key));
        let mut left = ByTransaction::new();
        for reader in 0..self.participates.len() as u32 {
            left.items.extend(self.reads.of(reader).iter().filter(|read| !is_excused(reader, read.key)));
            left.end_transaction();
        }
        self.reads = left;
    }
}

/// Per key, valid for one transaction only.
struct Scratch<T> {
    slots: Vec<(u32, T)>,
}

impl<T: Copy> Scratch<T> {
    fn new(keys: usize, empty: T) -> Scratch<T> {
        Scratch { slots: vec![(u32::MAX, empty); keys] }
    }

    fn get(&self, transaction: u32, key: u32) -> Option<T> {
        let (of, value) = self.slots[key as usize];
        (of == transaction).then_some(value)
    }

    fn set(&mut self, transaction: u32, key: u32, value: T) {
        self.slots[key as usize] = (transaction, value);
    }
}

/// Looks at every operation once or twice. The order of lists comes next, then [`resolve_participants`].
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

/// Decides who took part, once all reads have been looked at.
pub(crate) fn resolve_participants(history: &TransactionHistory, observed: &mut Observed) {
    for writer in &observed.writers.by_number {
        let outcome = history.transaction(TransactionId(writer.transaction)).outcome;
        observed.participates[writer.transaction as usize] |= writer.is_seen && outcome == Outcome::Info;
    }
    // Values are numbered in the order of the history, so each transaction's are a range.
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

/// Numbers every written value, in the order of the history.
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
                    let (is_list, value) = (observed.is_list[key.0 as usize], history.value_text(value));
                    let key = key_text(history, key);
                    let what = if is_list {
                        format!("The value {value} is appended to {key}")
                    } else {
                        format!("The value {value} is written to {key}")
                    };
                    let first = TransactionId(observed.writers.by_number[number as usize].transaction);
                    let (first, second) = (transaction_name(history, first), transaction_name(history, id));
                    observed.ambiguous.get_or_insert_with(|| {
                        format!("{what} twice, by {first} and by {second}, so a read does not identify its writer.")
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

/// What an external read of the transaction has returned before.
#[derive(Clone, Copy)]
enum Seen {
    Nothing,
    Value(Option<Value>),
    List(Option<List>, u32),
}

struct ReadScratch {
    /// What the transaction itself wrote last; `None` for a list.
    own: Scratch<Option<Value>>,
    seen: Scratch<Seen>,
    /// Whether a transaction that misses its own writes has read the state before itself.
    may_miss_own: bool,
}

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
    if let Some(own) = scratch.own.get(id.0, key.0) {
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
        // An own write that it had overwritten itself says nothing of others.
        let number = |value: Option<Value>| value.and_then(|value| observed.writers.number(key.0, value));
        let is_own = number(value).is_some_and(|number_read| {
            observed.writers.by_number[number_read as usize].transaction == id.0 && Some(number_read) < number(own)
        });
        if !scratch.may_miss_own || is_own {
            return;
        }
    }
    if let Some(Seen::Value(before)) = scratch.seen.get(id.0, key.0)
        && before != value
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

/// Who wrote a value that was read; `None`, with a finding, if it can't be read from anybody.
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
            let (value, key) = (history.value_text(value), key_text(history, key));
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
            let (value, from) = (history.value_text(value), transaction_name(history, from));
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
            let (value, from) = (history.value_text(value), transaction_name(history, from));
            let next = observed.writers.by_number.iter().position(|next| next.previous == number);
            let next = next.and_then(|next| value_of(history, observed, next));
            let next = next.map_or_else(|| "more".to_owned(), |next| history.value_text(next));
            let (reader, key) = (transaction_name(history, reader), key_text(history, key));
            let went_on = if is_list {
                format!("{from} appended {next} to {key} after {value}")
            } else {
                format!("{from} wrote {next} to {key} after {value}")
            };
            format!(
                "{reader} read {}, but {went_on} in the same transaction, so that state was never committed.",
                shown()
            )
        });
    }
    Some(from.0)
}

/// The value of a number, for texts.
pub(crate) fn value_of(history: &TransactionHistory, observed: &Observed, number: usize) -> Option<Value> {
    let writer = observed.writers.by_number[number];
    history.operations(TransactionId(writer.transaction)).iter().find_map(|operation| match *operation {
        MicroOp::Append(key, value) | MicroOp::Write(key, value) => {
            (observed.writers.number(key.0, value) == Some(number as u32)).then_some(value)
        }
        _ => None,
    })
}

fn read_list(
    history: &TransactionHistory,
    observed: &mut Observed,
    findings: &mut Findings,
    scratch: &mut ReadScratch,
    (id, at): (TransactionId, usize),
    key: Key,
    list: Option<List>,
) {
    let elements = list.map_or(&[][..], |list| history.list(list));
    let mut external = elements.len();
    if scratch.own.get(id.0, key.0).is_some() {
        let mut is_missed = false;
        for operation in history.operations(id)[..at].iter().rev() {
            let MicroOp::Append(of, value) = *operation else { continue };
            if of != key {
                continue;
            }
            if external > 0 && elements[external - 1] == value {
                external -= 1;
                continue;
            }
            if !std::mem::replace(&mut is_missed, true) {
                findings.add(Anomaly::Internal, &[id], || {
                    let (key, value) = (key_text(history, key), history.value_text(value));
                    let read = list_text(history, elements);
                    format!("{} appended {value} to {key} and then read {key} = {read}.", transaction_name(history, id))
                });
            }
            if !scratch.may_miss_own {
                return;
            }
        }
    }
    if let Some(Seen::List(before, len)) = scratch.seen.get(id.0, key.0) {
        let before = before.map_or(&[][..], |list| &history.list(list)[..len as usize]);
        if *before != elements[..external] {
            observed.anomalous_reads.push((Anomaly::UnrepeatableRead, id.0, key.0));
            findings.add(Anomaly::UnrepeatableRead, &[id], || {
                let (before, now) = (list_text(history, before), list_text(history, &elements[..external]));
                format!("{} read {} = {before} and then {now}.", transaction_name(history, id), key_text(history, key))
            });
        }
    }
    scratch.seen.set(id.0, key.0, Seen::List(list, external as u32));
    let list = list.unwrap_or(List::EMPTY).first(external as u32);
    observed.list_reads.push(ListRead { key: key.0, reader: id.0, list });
    // Whom the last element is from; the others are looked at once per key, in the order of versions.
    let Some(last) = external.checked_sub(1).map(|last| elements[last]) else {
        observed.reads.items.push(ExternalRead { key: key.0, from: INITIAL });
        return;
    };
    let shown = || format!("{} = {}", key_text(history, key), list_text(history, &elements[..external]));
    if let Some(from) = source(history, observed, findings, id, key, last, true, &shown) {
        observed.reads.items.push(ExternalRead { key: key.0, from });
    }
}
