//! Values that are pairs `[version value]`, as the register workload of Jepsen's tests of etcd writes them.
//!
//! Operations begin with `[nil value]`, reads with `[nil nil]`, and come back with the version that the system gave to what
//! was written or read, nil where it did not say. That is no pair of a key and a value, whose key is known from the beginning.
//! Taken only where it is beyond doubt: every operation begins so, some read or come back with a version, and what was asked
//! for comes back unchanged beside it.

use std::collections::BTreeMap;

use super::datum::Datum;
use super::{Process, Record, Recording};
use crate::history::event::EventType;

/// The two halves of a value, if the first can be a version.
fn halves(value: &Datum) -> Option<(Option<u64>, &Datum)> {
    match value.as_list()? {
        [Datum::Nil, value] => Some((None, value)),
        [Datum::Int(version), value] if *version >= 0 => Some((Some(version.cast_unsigned()), value)),
        _ => None,
    }
}

fn is_read(record: &Record) -> bool {
    matches!(&*record.f, "read" | "r" | "get")
}

/// Whether the values are such pairs.
fn are_versioned(recording: &Recording) -> bool {
    let mut asked: BTreeMap<&Process, &Datum> = BTreeMap::new();
    let mut any = false;
    for record in recording.client_records() {
        let is_known = is_read(record) || matches!(&*record.f, "write" | "w" | "put" | "cas" | "compare-and-set");
        let halves = halves(&record.value);
        match record.kind {
            _ if !is_known || record.version.is_some() => return false,
            EventType::Invoke => match halves {
                Some((None, value)) if !is_read(record) || value.is_nil() => {
                    // Who reads one value asks with one nil.
                    any |= is_read(record);
                    asked.insert(&record.process, value)
                }
                _ => return false,
            },
            EventType::Ok => {
                let Some((version, value)) = halves else { return false };
                let Some(asked) = asked.remove(&record.process) else { return false };
                if !is_read(record) && asked != value {
                    return false;
                }
                any |= version.is_some();
                None
            }
            EventType::Fail | EventType::Info => asked.remove(&record.process),
        };
    }
    any
}

impl Recording {
    /// Takes values `[version value]` apart, if that is beyond doubt what they are: the version goes to [`Record::version`].
    /// A note says so. True if it was done.
    pub fn split_versions(&mut self) -> bool {
        if !are_versioned(self) {
            return false;
        }
        for record in self.records.iter_mut().filter(|record| record.process.is_client()) {
            let Some((version, _)) = halves(&record.value) else { continue };
            record.version = version;
            if let Datum::List(pair) = &mut record.value {
                record.value = pair.pop().unwrap_or(Datum::Nil);
            }
        }
        self.notes.push("The values are [version value] pairs. The versions give the order of the writes.".to_owned());
        true
    }
}
