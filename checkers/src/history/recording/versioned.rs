//! Detects and splits `[version value]` pairs, which Jepsen's etcd register workload uses.
//!
//! A write is invoked with `[nil value]` and a read with `[nil nil]`. The completion has the
//! version that the system assigned, or nil. A key-value pair differs because its key is known at
//! invocation. Values are split only if every invocation has this form, some operation is a read or
//! returns a version, and every update returns its argument unchanged.

use std::collections::BTreeMap;

use super::datum::Datum;
use super::{Process, Record, Recording};
use crate::history::event::EventType;

/// Splits a pair whose first element can be a version.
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

/// Whether all values are `[version value]` pairs.
fn are_versioned(recording: &Recording) -> bool {
    let mut arguments: BTreeMap<&Process, &Datum> = BTreeMap::new();
    let mut any = false;
    for record in recording.client_records() {
        let is_known = is_read(record) || matches!(&*record.f, "write" | "w" | "put" | "cas" | "compare-and-set");
        let halves = halves(&record.value);
        match record.kind {
            _ if !is_known || record.version.is_some() => return false,
            EventType::Invoke => match halves {
                Some((None, value)) if !is_read(record) || value.is_nil() => {
                    // An unversioned read would be invoked with a single nil.
                    any |= is_read(record);
                    arguments.insert(&record.process, value)
                }
                _ => return false,
            },
            EventType::Ok => {
                let Some((version, value)) = halves else { return false };
                let Some(argument) = arguments.remove(&record.process) else { return false };
                if !is_read(record) && argument != value {
                    return false;
                }
                any |= version.is_some();
                None
            }
            EventType::Fail | EventType::Info => arguments.remove(&record.process),
        };
    }
    any
}

impl Recording {
    /// Splits the values if they are definitely `[version value]` pairs, moves each version to
    /// [`Record::version`] and adds a note. Returns whether they were split.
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
