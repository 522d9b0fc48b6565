//! Detects and splits `[key value]` pairs, which Jepsen's independent tests use as values.
//!
//! | Shape | Meaning |
//! |---|---|
//! | `[3 7]`, `(3 7)` | key 3 and value 7; a read is invoked with `[3 nil]` |
//! | `#jepsen.independent.Tuple[3 7]`, `#clojure.lang.MapEntry[3 7]` | unambiguously a pair |
//! | `{:key 3, :value 7}`, `{:k 3, :v 7}`, `{3 7}` | key 3 and value 7 |
//!
//! A history is *keyed* if its values are such pairs. Pairs alone do not prove this, because
//! compare-and-set (`[old new]`) also uses pairs and a register may hold lists. So the arguments
//! and results are examined together. In a keyed history, a compare-and-set is `[3 [7 8]]` and a
//! read is invoked with `[3 nil]`. If writes and read results are pairs but no read is invoked with
//! a key, the history has one register whose values are pairs.
//!
//! Failed and indeterminate completions are ignored, as are invocations without a value.

use super::datum::Datum;
use super::{Record, Recording};
use crate::event::EventType;

/// Decides from a sequence of client records whether a history is keyed.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyedDetector {
    /// Some record cannot belong to a keyed history.
    ruled_out: bool,
    /// There was an invocation.
    saw_invocation: bool,
    /// Some record names its key: it is `[key nil]`, a compare-and-set `[key [old new]]`, or a
    /// tuple.
    names_key: bool,
    /// Some update has a pair as its argument.
    updates_have_pairs: bool,
    /// Some result has no key.
    has_bare_result: bool,
    /// A pair was returned.
    returns_pairs: bool,
}

/// Whether the function is an update, whose completion only repeats its argument.
fn is_update(f: &str) -> bool {
    matches!(f, "write" | "w" | "put" | "add" | "append" | "remove" | "delete" | "d" | "enqueue") || is_cas(f)
}

fn is_cas(f: &str) -> bool {
    matches!(f, "cas" | "compare-and-set")
}

impl KeyedDetector {
    /// Examines the next client record. Returns false once the history cannot be keyed.
    pub fn see(&mut self, record: &Record) -> bool {
        self.ruled_out |= record.key.is_some();
        match record.kind {
            EventType::Invoke => {
                self.saw_invocation = true;
                self.examine_argument(record);
            }
            // A file may omit the invocations.
            EventType::Ok if is_update(&record.f) && !self.saw_invocation => self.examine_argument(record),
            EventType::Ok if !is_update(&record.f) => self.examine_result(&record.value),
            EventType::Ok | EventType::Fail | EventType::Info => {}
        }
        !self.ruled_out
    }

    /// Updates the evidence with the argument of an operation.
    fn examine_argument(&mut self, record: &Record) {
        let Some((key, value)) = as_key_value(&record.value) else {
            self.ruled_out |= !record.value.is_nil();
            return;
        };
        let is_tuple = matches!(record.value, Datum::Tagged(..));
        if !is_tuple && matches!(key, Datum::List(_) | Datum::Map(_) | Datum::Nil) {
            // Micro-operations of a transaction, or a register of lists.
            self.ruled_out = true;
        } else if is_cas(&record.f) {
            let is_keyed_cas = value.as_list().is_some_and(|both| both.len() == 2);
            self.names_key |= is_keyed_cas;
            self.ruled_out |= !is_keyed_cas;
        } else {
            self.names_key |= is_tuple || is_read_argument(value) || is_transaction(value);
            self.updates_have_pairs |= is_update(&record.f);
        }
    }

    /// Updates the evidence with the result of a read.
    fn examine_result(&mut self, value: &Datum) {
        match value {
            Datum::Nil => self.has_bare_result = true,
            value if as_key_value(value).is_some() => self.returns_pairs = true,
            // A read that names its key may return a bare scalar, but a collection rules out keys.
            Datum::List(_) | Datum::Set(_) | Datum::Map(_) | Datum::Tagged(..) => self.ruled_out = true,
            _ => self.has_bare_result = true,
        }
    }

    /// Whether the history is keyed. Call this after all records have been examined.
    pub fn are_keyed(self) -> bool {
        !self.ruled_out && (self.names_key || (self.updates_have_pairs && !self.returns_pairs && !self.has_bare_result))
    }

    /// Returns a note if the values might be key-value pairs but are not treated as such.
    pub fn doubt(self) -> Option<String> {
        let is_possible = !self.ruled_out && !self.are_keyed() && self.updates_have_pairs && self.returns_pairs;
        is_possible.then(|| {
            "Writes and reads have pairs as values, but no read names a key in its invocation, so the pairs count as values \
             of one register. `--keyed yes` treats them as [key value] pairs."
                .to_owned()
        })
    }
}

/// Whether the value is a list of micro-operations such as `[:r 1 nil]`.
fn is_transaction(value: &Datum) -> bool {
    let is_micro = |item: &Datum| matches!(item.as_list(), Some([f, _, _]) if f.as_name().is_some());
    value.as_list().is_some_and(|items| !items.is_empty() && items.iter().all(is_micro))
}

/// Returns the key and value of a pair in one of the shapes in the module documentation.
fn as_key_value(value: &Datum) -> Option<(&Datum, &Datum)> {
    match value {
        Datum::List(items) => match items.as_slice() {
            [key, value] => Some((key, value)),
            _ => None,
        },
        Datum::Map(entries) => match entries.as_slice() {
            [(name, key)] if matches!(name.as_name(), Some("key" | "k")) => Some((key, &Datum::Nil)),
            [(key, value)] => Some((key, value)),
            // Entries are sorted by their names.
            [(key_name, key), (value_name, value)] => {
                let names = (key_name.as_name()?, value_name.as_name()?);
                matches!(names, ("key", "value") | ("k", "v")).then_some((key, value))
            }
            _ => None,
        },
        Datum::Tagged(tag, value) if is_tuple(tag) => as_key_value(value),
        _ => None,
    }
}

/// Returns true if an EDN tag names a type that Jepsen uses for key-value pairs.
fn is_tuple(tag: &str) -> bool {
    tag.rsplit(['.', '/']).next().is_some_and(|name| matches!(name, "Tuple" | "MapEntry" | "tuple"))
}

/// Splits a key-value pair, or the `[key old new]` of a compare-and-set. Returns any other value
/// unchanged as the error.
pub(super) fn split_pair(f: &str, value: Datum) -> Result<(Datum, Datum), Datum> {
    match value {
        Datum::List(mut items) if items.len() == 3 && is_cas(f) => Ok((items.remove(0), Datum::List(items))),
        other => match as_key_value(&other) {
            Some((key, value)) => Ok((key.clone(), value.clone())),
            None => Err(other),
        },
    }
}

impl Recording {
    /// Splits key-value pairs if `keyed` is true, or if it is `None` and the history looks keyed.
    /// Adds a note about the decision.
    pub fn take_keys(&mut self, keyed: Option<bool>) {
        let mut detector = KeyedDetector::default();
        let keyed = keyed.unwrap_or_else(|| {
            // Most histories that are not keyed stop this scan within a few records.
            let all = self.client_records().all(|record| detector.see(record));
            all && detector.are_keyed()
        });
        if keyed {
            self.split_keys();
        } else {
            self.notes.extend(detector.doubt());
        }
    }
}

/// Whether the value is the argument of a read: nil, or `[nil nil]` for a version and a value.
fn is_read_argument(value: &Datum) -> bool {
    value.is_nil() || *value == Datum::List(vec![Datum::Nil, Datum::Nil])
}
