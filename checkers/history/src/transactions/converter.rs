//! Converts operations to transactions.
//!
//! An operation is a transaction if its value is a list of micro-operations, as in Jepsen's
//! `[[:append 5 1] [:r 5 [1]] [:w 6 2]]`. A micro-operation has a function, a key and a value,
//! either as a list or as a map (`{:f :append, :key 1, :value 2}`). The function is `append`, `r`,
//! `w`, `read` or `write`, in any letter case.
//!
//! A committed transaction is taken from its completion, and the writes of other transactions from
//! their invocation. If operations have their own key, as in Jepsen's independent tests, each such
//! key has a separate key space. Times are positions in the history.

use thiserror::Error;

use crate::event::Outcome;
use crate::operation::PairedOperation;
use crate::recording::Process;
use crate::recording::datum::Datum;
use crate::recording::pairing::PairingError;
use crate::transactions::micro_operations::{Function, has_micro_operations, list_items, parse_micro_operation};
use crate::transactions::{HistoryTooLarge, Key, MicroOp, TransactionHistoryBuilder, Value};

/// The reason why a recording is not a valid transaction history.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TransactionsError {
    /// The invocations and completions do not match.
    #[error(transparent)]
    Pairing(#[from] PairingError),
    /// A transaction contains an item that is not a micro-operation.
    #[error(
        "line {line}: unknown micro-operation `{found}`; expected [:append key value], [:w key value] or [:r key value]"
    )]
    NotUnderstood {
        /// The one-based line of the record, or 0 if there is no file.
        line: u32,
        /// The unrecognized item.
        found: String,
    },
    /// The history has too many operations.
    #[error(transparent)]
    TooLarge(#[from] HistoryTooLarge),
}

/// Returns the micro-operations of the result, or those of the invocation if the result has none.
pub fn micro_operations<'r>(operation: &PairedOperation<'r>) -> &'r [Datum] {
    match list_items(operation.value()) {
        [] => list_items(operation.argument()),
        all => all,
    }
}

/// Whether the operation is a transaction, even if some of its micro-operations are unknown.
pub fn is_transaction(operation: &PairedOperation<'_>) -> bool {
    let is_named = |value: &Datum| operation.f() == "txn" && value.untagged().as_list().is_some();
    [operation.argument(), operation.value()].into_iter().any(|value| is_named(value) || has_micro_operations(value))
}

/// Integer keys below this limit are cached in an array.
const SMALL_KEYS: i64 = 1 << 20;

/// Builds a transaction history from `Datum` keys and values.
#[derive(Default)]
pub struct Converter {
    /// The transactions so far.
    pub builder: TransactionHistoryBuilder,
    /// The interned key for each integer below `SMALL_KEYS`, once it has been used.
    small_keys: Vec<Option<Key>>,
    /// A buffer for the elements of one list read.
    elements: Vec<Value>,
}

impl Converter {
    /// Adds one recorded operation to the history as a transaction.
    pub fn add(&mut self, operation: &PairedOperation<'_>) -> Result<(), TransactionsError> {
        let began = u64::from(operation.began);
        match operation.process() {
            Process::Unnamed => self.builder.begin_unnamed(operation.index(), began),
            process => {
                self.builder.begin(operation.index(), operation.client(), began);
                self.builder.name_process(process);
            }
        }
        let version = operation.completion().and_then(|record| record.version()).or(operation.invocation().version());
        if let Some(version) = version {
            self.builder.version(version);
        }

        let is_ok = operation.outcome == Outcome::Ok;
        let line = operation.completion().unwrap_or(operation.invocation()).line();
        let has_results = is_ok && !list_items(operation.value()).is_empty();
        for micro in micro_operations(operation) {
            let Some((f, key, value)) = parse_micro_operation(micro) else {
                return Err(TransactionsError::NotUnderstood { line, found: format!("{micro}") });
            };
            let key = match operation.key() {
                Some(outer) => self.builder.key(&format!("{}/{}", text(outer), text(key))),
                None => self.key(key),
            };

            match (f, value.untagged()) {
                (Function::Append, value) => {
                    let value = self.value(value);
                    self.builder.push(MicroOp::Append(key, value));
                }
                (Function::Write, value) => {
                    let value = self.value(value);
                    self.builder.push(MicroOp::Write(key, value));
                }
                (Function::Read, _) if !has_results => self.builder.push(MicroOp::Unread(key)),
                (Function::Read, Datum::Nil) => self.builder.push(MicroOp::Read(key, None)),
                (Function::Read, Datum::List(elements)) => {
                    for element in elements {
                        let value = self.value(element);
                        self.elements.push(value);
                    }
                    self.builder.read_list(key, self.elements.drain(..));
                }
                (Function::Read, value) => {
                    let value = self.value(value);
                    self.builder.push(MicroOp::Read(key, Some(value)));
                }
            }
        }

        let completed = if operation.outcome == Outcome::Info { None } else { operation.ended.map(u64::from) };
        self.builder.end(operation.outcome, completed);
        Ok(())
    }

    /// Adds a register write or read to the current transaction.
    pub fn register(&mut self, write: bool, key: &Datum, value: &Datum, is_ok: bool) {
        let key = self.key(key);
        let operation = match value {
            value if write => MicroOp::Write(key, self.value(value)),
            _ if !is_ok => MicroOp::Unread(key),
            Datum::Nil => MicroOp::Read(key, None),
            value => MicroOp::Read(key, Some(self.value(value))),
        };
        self.builder.push(operation);
    }

    /// Interns a key. Small integers use the cache, which avoids formatting them.
    fn key(&mut self, key: &Datum) -> Key {
        let small = key.as_int().filter(|number| (0..SMALL_KEYS).contains(number));
        let Some(small) = small else { return self.builder.key(&text(key)) };
        let small = small as usize;
        if self.small_keys.len() <= small {
            self.small_keys.resize(small + 1, None);
        }
        let builder = &mut self.builder;
        *self.small_keys[small].get_or_insert_with(|| builder.key(&small.to_string()))
    }

    #[inline]
    fn value(&mut self, value: &Datum) -> Value {
        match value {
            Datum::Int(number) => self.builder.integer(*number),
            other => self.builder.value(&text(other)),
        }
    }
}

/// Returns the bare text of a name or non-numeric string, and the notation of any other value.
fn text(datum: &Datum) -> String {
    match datum {
        Datum::Keyword(name) | Datum::Symbol(name) => name.to_string(),
        Datum::Str(text) if text.parse::<i64>().is_err() => text.to_string(),
        other => format!("{other}"),
    }
}
