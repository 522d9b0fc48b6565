//! A transaction history in a form that uses little memory.
//!
//! A transaction consists of *micro-operations*: reads, writes and appends of single keys. The
//! micro-operations of all transactions share one vector. Keys and non-integer values are
//! *interned*: each distinct text is stored once and referred to by number.
//!
//! Transactions are in invocation order. `invoked` and `completed` use one scale for all processes:
//! either positions in the recording or nanoseconds.

pub mod converter;
mod list_store;
pub mod micro_operations;
pub mod notation;

use std::collections::BTreeMap;

use thiserror::Error;

use super::event::{OpIndex, Outcome, ProcessId};
use super::recording::Process;
use crate::util::hash::{Interner, PairInterner};
use list_store::SharedPrefix;

pub use converter::TransactionsError;

/// An interned key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub u32);

/// Position of a transaction in its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransactionId(pub u32);

/// A recorded integer, or an interned value of any other type
/// ([`TransactionHistoryBuilder::value`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Value(pub i64);

/// Integers below this limit represent interned values.
const INTERNED_LIMIT: i64 = i64::MIN + (1 << 32);

/// A handle to the elements that a list read returned ([`TransactionHistory::list`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct List {
    from: u32,
    len: u32,
}

/// One operation of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MicroOp {
    /// Appends an element to a list.
    Append(Key, Value),
    /// Writes a register.
    Write(Key, Value),
    /// A read that returned this list.
    ReadList(Key, List),
    /// A read that returned this register value. `None` is an absent key or an empty list.
    Read(Key, Option<Value>),
    /// A read whose result is unknown because the transaction did not succeed.
    Unread(Key),
}

impl List {
    /// The empty list.
    pub const EMPTY: List = List { from: 0, len: 0 };

    /// Returns the prefix with at most `len` elements.
    pub fn first(self, len: u32) -> List {
        List { len: len.min(self.len), ..self }
    }

    /// Returns the number of elements.
    #[expect(clippy::len_without_is_empty, reason = "no model asks whether a list is empty")]
    pub fn len(self) -> u32 {
        self.len
    }
}

impl MicroOp {
    /// Returns the key that the operation acts on.
    pub fn key(self) -> Key {
        match self {
            MicroOp::Append(key, _)
            | MicroOp::Write(key, _)
            | MicroOp::ReadList(key, _)
            | MicroOp::Read(key, _)
            | MicroOp::Unread(key) => key,
        }
    }
}

/// A transaction without its operations ([`TransactionHistory::operations`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The index of the invocation in the recording.
    pub index: OpIndex,
    /// The process, which identifies the session.
    pub process: ProcessId,
    /// The session as a number from 0, in order of appearance.
    pub session: u32,
    /// The invocation time.
    pub invoked: u64,
    /// The completion time, if it is known.
    pub completed: Option<u64>,
    /// The outcome.
    pub outcome: Outcome,
    /// The index of the transaction's first operation in `TransactionHistory::operations`.
    first_operation: u32,
}

/// The first synthetic process number. Each transaction without a process gets its own.
const UNNAMED: u64 = 1 << 63;

impl Transaction {
    /// Whether the transaction has no recorded process, and therefore shares a session with no
    /// other.
    pub fn is_unnamed(&self) -> bool {
        self.process.0 >= UNNAMED
    }
}

/// A history of transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionHistory {
    transactions: Vec<Transaction>,
    operations: Vec<MicroOp>,
    /// The elements of all lists that were read. A `List` is a range of this vector, and the ranges
    /// of one key may overlap.
    elements: Vec<Value>,
    keys: Interner,
    /// The texts of the values that are not stored as plain integers.
    values: Interner,
    sessions: u32,
    /// The processes that explanations do not name by their number.
    process_names: BTreeMap<ProcessId, Process>,
    untimed: bool,
    /// The commit number of each transaction. Empty if there are none.
    versions: Vec<Option<u64>>,
    /// A sentence that names the first operation that was skipped although it may affect the
    /// verdict.
    pub skipped: Option<String>,
    /// Remarks about the recording to show with the verdict.
    pub notes: Vec<String>,
}

impl TransactionHistory {
    /// Returns all transactions in invocation order.
    pub fn transactions(&self) -> &[Transaction] {
        &self.transactions
    }

    /// Returns the transaction with the given ID.
    pub fn transaction(&self, id: TransactionId) -> &Transaction {
        &self.transactions[id.0 as usize]
    }

    /// Returns the operations of a transaction in program order.
    pub fn operations(&self, id: TransactionId) -> &[MicroOp] {
        let from = self.transactions[id.0 as usize].first_operation as usize;
        let to = self
            .transactions
            .get(id.0 as usize + 1)
            .map_or(self.operations.len(), |next| next.first_operation as usize);
        &self.operations[from..to]
    }

    /// Iterates over the transactions and their IDs.
    pub fn iter(&self) -> impl Iterator<Item = (TransactionId, &Transaction)> {
        self.transactions.iter().enumerate().map(|(at, transaction)| (TransactionId(at as u32), transaction))
    }

    /// The elements of a list.
    pub fn list(&self, list: List) -> &[Value] {
        &self.elements[list.from as usize..list.from as usize + list.len as usize]
    }

    /// The commit number that the recording gives a transaction
    /// ([`crate::recording::Record::version`]).
    pub fn version(&self, id: TransactionId) -> Option<u64> {
        self.versions.get(id.0 as usize).copied().flatten()
    }

    /// Whether any transaction has a commit number.
    pub fn has_versions(&self) -> bool {
        !self.versions.is_empty()
    }

    /// Whether no transaction has a process, so that there are no sessions.
    pub fn has_no_sessions(&self) -> bool {
        !self.transactions.is_empty() && self.transactions.iter().all(Transaction::is_unnamed)
    }

    /// Returns the process of a transaction, as the history names it.
    pub fn process(&self, transaction: &Transaction) -> Process {
        let unnamed = if transaction.is_unnamed() { Process::Unnamed } else { Process::Client(transaction.process.0) };
        self.process_names.get(&transaction.process).cloned().unwrap_or(unnamed)
    }

    /// The name of a key.
    pub fn key_name(&self, key: Key) -> &str {
        &self.keys.texts()[key.0 as usize]
    }

    /// Returns the number of keys.
    pub fn key_count(&self) -> usize {
        self.keys.texts().len()
    }

    /// Returns the number of sessions.
    pub fn session_count(&self) -> usize {
        self.sessions as usize
    }

    /// Returns the total number of micro-operations.
    pub fn operation_count(&self) -> usize {
        self.operations.len()
    }

    /// Returns a value's recorded text.
    pub fn value_text(&self, value: Value) -> String {
        if value.0 >= INTERNED_LIMIT {
            return value.0.to_string();
        }
        self.values.texts()[(value.0 - i64::MIN) as usize].to_string()
    }

    /// Whether `invoked` and `completed` give a real-time order. Some formats record only the order
    /// within sessions.
    pub fn is_timed(&self) -> bool {
        !self.untimed
    }
}

/// The error for a history with more operations or list elements than a `u32` can index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the history has more than {max} operations or list elements\nhelp: split the history and check each part", max = u32::MAX - 1)]
pub struct HistoryTooLarge;

/// Builds a [`TransactionHistory`], transaction by transaction, in any order of invocations.
#[derive(Clone, Debug, Default)]
pub struct TransactionHistoryBuilder {
    history: TransactionHistory,
    /// Assigns a session number to each process.
    sessions: PairInterner,
    /// Whether some transaction was added after one that was invoked later.
    is_unsorted: bool,
    is_too_large: bool,
    /// For each key, the stored list that its next read is likely to share elements with.
    prefixes: Vec<SharedPrefix>,
}

impl TransactionHistoryBuilder {
    /// Interns a key.
    pub fn key(&mut self, name: &str) -> Key {
        Key(self.history.keys.number(name))
    }

    /// Parses a value as an integer, or interns it if it is not one.
    pub fn value(&mut self, text: &str) -> Value {
        match text.parse::<i64>() {
            // Only the canonical form is an integer: `+7` and `007` differ from `7`.
            Ok(number) if number >= INTERNED_LIMIT && (number.to_string() == text) => Value(number),
            _ => Value(i64::MIN + i64::from(self.history.values.number(text))),
        }
    }

    /// Returns the value for an integer.
    #[inline]
    pub fn integer(&mut self, number: i64) -> Value {
        if number >= INTERNED_LIMIT {
            Value(number)
        } else {
            Value(i64::MIN + i64::from(self.history.values.number(&number.to_string())))
        }
    }

    /// Begins a transaction; its operations follow.
    pub fn begin(&mut self, index: OpIndex, process: ProcessId, invoked: u64) {
        let (session, _) = self.sessions.number(process.0, 0);
        self.history.sessions = self.history.sessions.max(session + 1);
        self.is_unsorted |= self.history.transactions.last().is_some_and(|last| last.invoked > invoked);
        self.history.transactions.push(Transaction {
            index,
            process,
            session,
            invoked,
            completed: None,
            outcome: Outcome::Info,
            first_operation: self.history.operations.len() as u32,
        });
    }

    /// Sets the name under which explanations show the process of the current transaction.
    pub(super) fn name_process(&mut self, name: &Process) {
        let process = self.history.transactions.last().expect("a transaction was begun").process;
        if *name != Process::Client(process.0) {
            self.history.process_names.entry(process).or_insert_with(|| name.clone());
        }
    }

    /// Begins a transaction that has no process. It forms its own session.
    pub fn begin_unnamed(&mut self, index: OpIndex, invoked: u64) {
        let number = self.history.transactions.len() as u64;
        self.begin(index, ProcessId(UNNAMED + number), invoked);
    }

    /// Sets the commit number of the current transaction. Later commits have greater numbers.
    pub fn version(&mut self, version: u64) {
        let at =
            self.history.transactions.len().checked_sub(1).expect("a transaction was begun before it has a version");
        self.history.versions.resize(at, None);
        self.history.versions.push(Some(version));
    }

    /// Adds an operation to the current transaction. Use [`Self::read_list`] for list reads.
    pub fn push(&mut self, operation: MicroOp) {
        self.is_too_large |= self.history.operations.len() >= u32::MAX as usize - 1;
        if !self.is_too_large {
            self.history.operations.push(operation);
        }
    }

    /// Adds the read of a list.
    pub fn read_list(&mut self, key: Key, elements: impl IntoIterator<Item = Value>) {
        let from = self.history.elements.len();
        self.history.elements.extend(elements);
        let list = List { from: from as u32, len: (self.history.elements.len() - from) as u32 };
        self.is_too_large |= self.history.elements.len() >= u32::MAX as usize - 1;
        if self.is_too_large {
            self.history.elements.truncate(from);
            return;
        }
        self.prefixes.resize(self.history.key_count(), SharedPrefix::NONE);
        let prefix = self.prefixes.get_mut(key.0 as usize);
        let list = prefix.map_or(list, |prefix| prefix.share(&mut self.history.elements, list));
        self.push(MicroOp::ReadList(key, list));
    }

    /// Ends the current transaction. If this is not called, its outcome is [`Outcome::Info`].
    pub fn end(&mut self, outcome: Outcome, completed: Option<u64>) {
        let last = self.history.transactions.last_mut().expect("a transaction was begun before it ends");
        last.outcome = outcome;
        last.completed = completed;
    }

    /// Marks the history as having no real-time order between processes.
    pub fn untimed(&mut self) {
        self.history.untimed = true;
    }

    /// Records that the history lacks an operation that may affect the verdict.
    pub(crate) fn skip(&mut self, sentence: impl FnOnce() -> String) {
        self.history.skipped.get_or_insert_with(sentence);
    }

    /// Adds a note for the reader of the verdict.
    pub fn note(&mut self, sentence: String) {
        self.history.notes.push(sentence);
    }

    /// Returns the history, sorted by invocation time.
    ///
    /// # Errors
    /// Returns an error if there are too many operations or list elements.
    pub fn finish(self) -> Result<TransactionHistory, HistoryTooLarge> {
        if self.is_too_large {
            return Err(HistoryTooLarge);
        }
        Ok(if self.is_unsorted { sorted(self.history) } else { self.history })
    }

    /// Reserves space for this many micro-operations, in transactions of a typical length.
    pub fn reserve(&mut self, operations: usize) {
        self.history.transactions.reserve(operations / 4);
        self.history.operations.reserve(operations);
    }

    /// The memory in use.
    pub fn bytes(&self) -> usize {
        let TransactionHistory { transactions, operations, elements, keys, values, .. } = &self.history;
        let texts = keys.bytes() + values.bytes();
        size_of_val(&**transactions) + size_of_val(&**operations) + size_of_val(&**elements) + texts
    }
}

/// Sorts the transactions by invocation time. The sort is stable.
fn sorted(history: TransactionHistory) -> TransactionHistory {
    let mut order: Vec<u32> = (0..history.transactions.len() as u32).collect();
    order.sort_by_cached_key(|at| history.transactions[*at as usize].invoked);
    let mut transactions = Vec::with_capacity(order.len());
    let mut operations = Vec::with_capacity(history.operations.len());
    let mut versions = Vec::with_capacity(history.versions.len());
    for at in order {
        if history.has_versions() {
            versions.push(history.version(TransactionId(at)));
        }
        let first_operation = operations.len() as u32;
        transactions.push(Transaction { first_operation, ..history.transactions[at as usize] });
        operations.extend_from_slice(history.operations(TransactionId(at)));
    }
    TransactionHistory { transactions, operations, versions, ..history }
}

#[cfg(test)]
mod tests {
    use super::{MicroOp, TransactionHistoryBuilder, TransactionId, Value};
    use crate::event::{OpIndex, Outcome, ProcessId};

    #[test]
    fn transactions_are_sorted_with_their_operations_and_values_keep_their_text() {
        let mut builder = TransactionHistoryBuilder::default();
        let x = builder.key("x");
        let seven = builder.value("7");
        let text_value = builder.value("007");
        builder.begin(OpIndex(4), ProcessId(1), 20);
        builder.push(MicroOp::Append(x, text_value));
        builder.end(Outcome::Ok, Some(30));
        builder.begin(OpIndex(2), ProcessId(3), 10);
        builder.read_list(x, [seven, text_value]);
        builder.push(MicroOp::Unread(x));
        let history = builder.finish().unwrap();
        assert_eq!(history.transactions().iter().map(|t| t.index.0).collect::<Vec<_>>(), [2, 4]);
        assert_eq!(history.operations(TransactionId(1)), [MicroOp::Append(x, text_value)]);
        let MicroOp::ReadList(_, list) = history.operations(TransactionId(0))[0] else {
            panic!("expected a list read")
        };
        assert_eq!(history.list(list), [seven, text_value]);
        assert_eq!(
            (seven, history.value_text(seven), history.value_text(text_value)),
            (Value(7), "7".into(), "007".into())
        );
        assert_eq!((history.transaction(TransactionId(0)).outcome, history.session_count()), (Outcome::Info, 2));
    }
}
