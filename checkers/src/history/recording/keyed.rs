//! Whether the values of a history are pairs `[key value]`, as Jepsen's independent tests write them, and such pairs taken apart.
//!
//! | shape | is a pair |
//! |---|---|
//! | `[3 7]`, `(3 7)` | of key 3 and value 7; `[3 nil]` where something is asked for by key |
//! | `#jepsen.independent.Tuple[3 7]`, `#clojure.lang.MapEntry[3 7]` | the same, beyond doubt |
//! | `{:key 3, :value 7}`, `{:k 3, :v 7}`, `{3 7}` | the same |
//!
//! Pairs alone are no proof: compare-and-set has them too, and registers may hold lists. So what is asked for and what is
//! returned decide: a compare-and-set of a keyed history is `[3 [7 8]]`, its read asks for `[3 nil]`. Where every write is a pair
//! and reads return pairs without having named a key, the register holds pairs. What failed or is open returned nothing, so
//! its completion says nothing here; nor does an invocation without a value.

use super::datum::Datum;
use super::{Record, Recording};
use crate::history::event::EventType;

/// What the client records of a history say about that, one after the other.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KeyedDetector {
    /// Something can't be of a keyed history.
    others: bool,
    /// There was an invocation.
    begun: bool,
    /// Something names its key: it asks for `[key nil]`, compares and sets `[key [old new]]`, or is written as a tuple.
    names_key: bool,
    /// Something is changed to a pair.
    changes: bool,
    /// Something was returned that names no key.
    bare: bool,
    /// A pair was returned.
    returns: bool,
}

/// Whether it only returns what it was given, so that its completion says nothing new.
fn is_change(f: &str) -> bool {
    matches!(f, "write" | "w" | "put" | "add" | "append" | "remove" | "delete" | "d" | "enqueue") || is_cas(f)
}

fn is_cas(f: &str) -> bool {
    matches!(f, "cas" | "compare-and-set")
}

impl KeyedDetector {
    /// Takes the next record of a client; false: whatever follows, the history is not keyed.
    pub(crate) fn see(&mut self, record: &Record) -> bool {
        self.others |= record.key.is_some();
        match record.kind {
            EventType::Invoke => {
                self.begun = true;
                self.asked(record);
            }
            // A file may leave out the invocations.
            EventType::Ok if is_change(&record.f) && !self.begun => self.asked(record),
            EventType::Ok if !is_change(&record.f) => self.returned(&record.value),
            EventType::Ok | EventType::Fail | EventType::Info => {}
        }
        !self.others
    }

    fn asked(&mut self, record: &Record) {
        let Some((key, value)) = pair_of(&record.value) else {
            self.others |= !record.value.is_nil();
            return;
        };
        let is_tuple = matches!(record.value, Datum::Tagged(..));
        if !is_tuple && matches!(key, Datum::List(_) | Datum::Map(_) | Datum::Nil) {
            // Micro-operations of a transaction, or a register of lists.
            self.others = true;
        } else if is_cas(&record.f) {
            let is_of_key = value.as_list().is_some_and(|both| both.len() == 2);
            self.names_key |= is_of_key;
            self.others |= !is_of_key;
        } else {
            self.names_key |= is_tuple || asks_for_all(value) || is_transaction(value);
            self.changes |= is_change(&record.f);
        }
    }

    fn returned(&mut self, value: &Datum) {
        match value {
            Datum::Nil => self.bare = true,
            value if pair_of(value).is_some() => self.returns = true,
            // A client may answer a question that named the key with the value alone; a collection is its own answer.
            Datum::List(_) | Datum::Set(_) | Datum::Map(_) | Datum::Tagged(..) => self.others = true,
            _ => self.bare = true,
        }
    }

    /// Whether the history is keyed, after all of its records.
    pub(crate) fn are_keyed(self) -> bool {
        !self.others && (self.names_key || (self.changes && !self.returns && !self.bare))
    }

    /// What to say of a history whose values may be pairs of a key and a value, and are taken as they are.
    pub(crate) fn doubt(self) -> Option<String> {
        let may_be = !self.others && !self.are_keyed() && self.changes && self.returns;
        may_be.then(|| {
            "Writes and reads have pairs as values, but no read names a key in its invocation, so the pairs count as values \
             of one register. `--keyed yes` treats them as [key value] pairs."
                .to_owned()
        })
    }
}

/// Whether it is a list of micro-operations such as `[:r 1 nil]`.
fn is_transaction(value: &Datum) -> bool {
    let is_micro = |item: &Datum| matches!(item.as_list(), Some([f, _, _]) if f.as_name().is_some());
    value.as_list().is_some_and(|items| !items.is_empty() && items.iter().all(is_micro))
}

/// Key and value, if it is a pair in one of the shapes above.
fn pair_of(value: &Datum) -> Option<(&Datum, &Datum)> {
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
        Datum::Tagged(tag, value) if is_tuple(tag) => pair_of(value),
        _ => None,
    }
}

fn is_tuple(tag: &str) -> bool {
    tag.rsplit(['.', '/']).next().is_some_and(|name| matches!(name, "Tuple" | "MapEntry" | "tuple"))
}

/// Takes a pair of a key and a value apart; what is none comes back.
pub(super) fn take_apart(value: Datum) -> Result<(Datum, Datum), Datum> {
    match value {
        Datum::List(mut items) if items.len() == 2 => {
            let value = items.pop().unwrap_or(Datum::Nil);
            Ok((items.pop().unwrap_or(Datum::Nil), value))
        }
        other => match pair_of(&other) {
            Some((key, value)) => Ok((key.clone(), value.clone())),
            None => Err(other),
        },
    }
}

impl Recording {
    /// Takes pairs of a key and a value apart if `keyed` says so, or, where it says nothing, if they look like it. Notes say what
    /// was done.
    pub fn take_keys(&mut self, keyed: Option<bool>) {
        let mut pairs = KeyedDetector::default();
        let keyed = keyed.unwrap_or_else(|| {
            // Most histories that are not keyed say so in their first records.
            let all = self.client_records().all(|record| pairs.see(record));
            all && pairs.are_keyed()
        });
        if keyed {
            self.split_keys();
        } else {
            self.notes.extend(pairs.doubt());
        }
    }
}

/// Whether it is the argument of a read: nothing, or `[nil nil]` where a version and a value are asked for.
fn asks_for_all(value: &Datum) -> bool {
    value.is_nil() || *value == Datum::List(vec![Datum::Nil, Datum::Nil])
}
