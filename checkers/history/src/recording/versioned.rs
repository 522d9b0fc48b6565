//! Detects and splits `[version value]` pairs, which Jepsen's etcd register workload uses.
//!
//! In that workload, a write is invoked with `[nil value]` and a read with `[nil nil]`. The
//! completion contains the version that the system assigned, or nil. These pairs can be
//! distinguished from `[key value]` pairs, because a key is already known at invocation and a
//! version is not.
//!
//! The values of a recording (an imported history) are split only if all of these conditions hold:
//!
//! - Every invocation has the form described above.
//! - Some operation is a read or returns a version.
//! - Every successful update returns the value with which it was invoked.

use std::collections::BTreeMap;

use super::datum::Datum;
use super::{Process, Record, Recording};
use crate::event::EventType;

/// Splits `[version value]` into its two parts. Returns `None` unless the datum is a pair whose
/// first element is nil or a nonnegative integer.
fn split_version_and_value(value: &Datum) -> Option<(Option<u64>, &Datum)> {
    match value.as_list()? {
        [Datum::Nil, value] => Some((None, value)),
        [Datum::Int(version), value] if *version >= 0 => Some((Some(version.cast_unsigned()), value)),
        _ => None,
    }
}

fn is_read(record: &Record) -> bool {
    matches!(&*record.f, "read" | "r" | "get")
}

/// Whether the recording meets the conditions for splitting that the module documentation lists.
fn has_versioned_values(recording: &Recording) -> bool {
    // The value with which each process invoked its pending operation.
    let mut pending_arguments: BTreeMap<&Process, &Datum> = BTreeMap::new();
    let mut has_version_evidence = false;

    for record in recording.client_records() {
        let is_register_operation =
            is_read(record) || matches!(&*record.f, "write" | "w" | "put" | "cas" | "compare-and-set");
        let pair = split_version_and_value(&record.value);
        match record.kind {
            _ if !is_register_operation || record.version.is_some() => return false,
            EventType::Invoke => match pair {
                Some((None, value)) if !is_read(record) || value.is_nil() => {
                    // A read invoked with `[nil nil]` is evidence of versions, because an
                    // unversioned read would be invoked with a single nil.
                    has_version_evidence |= is_read(record);
                    pending_arguments.insert(&record.process, value)
                }
                _ => return false,
            },
            EventType::Ok => {
                let Some((version, value)) = pair else { return false };
                let Some(argument) = pending_arguments.remove(&record.process) else { return false };
                if !is_read(record) && argument != value {
                    return false;
                }
                has_version_evidence |= version.is_some();
                None
            }
            EventType::Fail | EventType::Info => pending_arguments.remove(&record.process),
        };
    }
    has_version_evidence
}

impl Recording {
    /// Splits the values if they are definitely `[version value]` pairs, moves each version to
    /// [`Record::version`] and adds a note. Returns whether they were split.
    pub fn split_versions(&mut self) -> bool {
        if !has_versioned_values(self) {
            return false;
        }
        for record in self.records.iter_mut().filter(|record| record.process.is_client()) {
            let Some((version, _)) = split_version_and_value(&record.value) else { continue };
            record.version = version;
            if let Datum::List(pair) = &mut record.value {
                record.value = pair.pop().unwrap_or(Datum::Nil);
            }
        }
        self.notes.push("The values are [version value] pairs. The versions give the order of the writes.".to_owned());
        true
    }
}
