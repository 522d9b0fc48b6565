//! A summary of a recording, from which each model decides whether it applies.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::read_results::{self, is_read, is_write, results};
use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::intern::ValueInterner;
use hearsay_history::transactions::micro_operations;
use hearsay_history::util::hash::PairInterner;

/// The facts from which a model decides whether it applies to a recording. Facts that require a
/// scan of all records are cached.
pub(crate) struct Workload<'r> {
    pub(crate) history: &'r History<'r>,
    /// The names of the functions that clients call.
    functions: Vec<&'r str>,
    adds_numbers: OnceCell<bool>,
    collects_writes: OnceCell<bool>,
    has_transactions: OnceCell<bool>,
}

impl<'r> Workload<'r> {
    pub(crate) fn of(history: &'r History<'r>) -> Workload<'r> {
        let functions = history.function_names();
        let (adds_numbers, collects_writes, has_transactions) = Default::default();
        Workload { history, functions, adds_numbers, collects_writes, has_transactions }
    }

    /// Whether clients call the function `f`.
    pub(crate) fn has(&self, f: &str) -> bool {
        self.functions.contains(&f)
    }

    /// Whether clients call any function that matches the predicate.
    pub(crate) fn has_any(&self, predicate: impl Fn(&str) -> bool) -> bool {
        self.functions.iter().any(|f| predicate(f))
    }

    /// Whether clients call at least one function, and all of them match the predicate.
    pub(crate) fn has_only(&self, predicate: impl Fn(&str) -> bool) -> bool {
        !self.functions.is_empty() && self.functions.iter().all(|f| predicate(f))
    }

    /// Whether `add` increments a counter instead of inserting into a set. It does if reads return
    /// numbers, or if no read returned a value and some `add` is repeated.
    pub(crate) fn adds_numbers(&self) -> bool {
        *self.adds_numbers.get_or_init(|| {
            let mut results = results(self.history).peekable();
            !read_results::any_collection(self.history)
                && if results.peek().is_none() {
                    has_repeated_operation(self.history, "add")
                } else {
                    results.any(|value| value.as_int().is_some())
                }
        })
    }

    /// Whether clients only write single values and read collections of them.
    pub(crate) fn collects_writes(&self) -> bool {
        *self.collects_writes.get_or_init(|| {
            self.has_only(|f| is_write(f) || is_read(f))
                && !is_long_fork(self)
                && !self.has_transactions()
                && read_results::collects_writes(self.history)
        })
    }

    /// Whether the history has transactions and is not a long-fork workload.
    pub(crate) fn has_transactions(&self) -> bool {
        *self.has_transactions.get_or_init(|| {
            !is_long_fork(self)
                && self.history.has_value(micro_operations::has_micro_operations)
                && self.history.client_events().any(is_transaction)
        })
    }
}

fn is_transaction(record: EventView<'_>) -> bool {
    micro_operations::has_micro_operations(record.value())
}

/// Whether two invocations of `f` have the same key and value.
pub fn has_repeated_operation(history: &History<'_>, f: &str) -> bool {
    let mut values = ValueInterner::expecting(2 * history.len());
    // Most values occur once, so each keeps its first key outside the hash table.
    let mut first_keys = Vec::new();
    let mut further_keys = PairInterner::default();
    for event in history.client_events().filter(|event| event.kind() == EventType::Invoke && event.f() == f) {
        let key = event.key_number().unwrap_or(u32::MAX);
        let value = values.number(event.value());
        match first_keys.get(value as usize) {
            None => first_keys.push(key),
            Some(first) if *first != key && further_keys.number(key.into(), value.into()).1 => {}
            Some(_) => return true,
        }
    }
    false
}

/// Whether the history is Jepsen's long-fork workload: each key is set to 1 by a single write, and
/// the reads divide the keys into disjoint groups. Any other history of register transactions is
/// checked against the isolation levels, and so is a history in which a read returns a value that
/// no write can have stored.
pub(crate) fn is_long_fork(workload: &Workload<'_>) -> bool {
    *workload.history.cache.is_long_fork.get_or_init(|| has_long_fork_shape(workload))
}

fn has_long_fork_shape(workload: &Workload<'_>) -> bool {
    // Each group is stored under its smallest key.
    let mut groups: BTreeMap<(Option<&Datum>, &Datum), Vec<&Datum>> = BTreeMap::new();
    let mut grouped = BTreeSet::new();
    let mut invoked = BTreeSet::new();
    let mut acknowledged = BTreeSet::new();
    let mut failed = BTreeSet::new();
    let mut read = BTreeSet::new();
    let one = Datum::Int(1);

    for record in workload.history.client_events() {
        let Some(all) = micro_operations(record.value()).filter(|all| !all.is_empty()) else {
            if matches!(record.kind(), EventType::Fail | EventType::Info) {
                continue;
            }
            return false;
        };

        if let [("w", key, value)] = all[..] {
            let key = (record.key(), key);
            let is_first = match record.kind() {
                EventType::Invoke => invoked.insert(key),
                EventType::Ok => acknowledged.insert(key),
                EventType::Fail => failed.insert(key),
                EventType::Info => true,
            };
            if !is_first || *value != one {
                return false;
            }
            continue;
        }

        let mut group = Vec::from_iter(all.iter().map(|(_, key, _)| *key));
        group.sort_unstable();
        group.dedup();
        let known = groups.entry((record.key(), group[0])).or_default();
        if known.is_empty() && group.iter().all(|key| grouped.insert((record.key(), *key))) {
            *known = group;
        } else if *known != group {
            return false;
        }
        for (f, key, value) in all {
            if f != "r" || !(value.is_nil() || *value == one) {
                return false;
            }
            read.extend((!value.is_nil()).then_some((record.key(), key)));
        }
    }

    let is_written = |key| !failed.contains(key) && (invoked.is_empty() || invoked.contains(key));
    groups.values().any(|group| group.len() > 1) && read.iter().all(is_written)
}

/// Parses a value as a list of micro-operations.
pub(crate) fn micro_operations(value: &Datum) -> Option<Vec<(&str, &Datum, &Datum)>> {
    let mut all = Vec::new();
    for item in value.as_list()? {
        let [f, key, value] = item.as_list()? else { return None };
        all.push((f.as_name()?, key, value));
    }
    Some(all)
}
