//! Accounts for keys that expire.
//!
//! A key may vanish once its time to live has passed since the write began, unless the write was
//! certainly overwritten. Some systems expire keys lazily, so a read long after that time has two readings.

use std::collections::{BTreeMap, BTreeSet};

use super::absence::{RunningMax, observed, register_name, stored};
use super::edits::{Edits, by_key};
use crate::fields::marks::Lifetime;
use crate::fields::reading::Expiry;
use hearsay_history::History;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::ignorable::is_ignorable;
use hearsay_history::recording::conditions::{Condition, Refusal};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_history::recording::{Process, Record};
use hearsay_models::checker::read_results::collects_writes;

/// The nanoseconds by which a prompt expiry may be late. Some systems count in whole seconds.
const GRACE: u64 = 2_000_000_000;
/// The name of the process that deletes a key whose time to live has passed.
const EXPIRY: &str = "the time to live";

/// Rewrites the operations that may have found a key expired.
pub(super) fn delete_expired<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note("A read of nil after the key's time to live is checked as the delete of that key.");
    let is_modeled = edits.recording.has_times() && !collects_writes(&History::of(edits.recording));

    for mut operations in by_key(operations) {
        operations.retain(|operation| {
            (operation.outcome != Outcome::Fail || Refusal::of(operation).is_some()) && !is_ignorable(operation)
        });
        if is_modeled && operations.iter().all(|operation| register_name(operation).is_some()) {
            expire_register(&operations, edits);
            delete_before_late_read(&operations, edits);
        } else {
            doubt_after_expiry(&operations, edits);
        }
    }
}

/// Makes violations uncertain if anything may have expired before the last of the operations.
pub(super) fn doubt_after_expiry(operations: &[RecordedOperation<'_>], edits: &mut Edits<'_>) {
    let end = operations.iter().filter_map(RecordedOperation::ended_at).max().unwrap_or(u64::MAX);
    let expires = |operation: &&RecordedOperation<'_>| {
        Lifetime::of(operation).is_some_and(|lifetime| lifetime.deadlines(operation)[0] <= end)
    };

    if let Some(operation) = operations.iter().find(expires) {
        edits.changes.caveat.get_or_insert(format!(
            "The time to live or lease on line {} may have ended, and expiry is not modeled for these operations. \
             Record a history in which nothing expires, or state that with `--map ttl=`.",
            operation.invocation.line
        ));
    }
}

/// Returns the caveat for an operation that follows an expiry under only one choice of units.
pub(super) fn unit_caveat(line: u32) -> String {
    format!(
        "A time to live or lease may have ended before line {line}, but the log does not state its length in a known \
         unit. Log that length, and put the units into the field names, as in `ttl_ms` and `start_ms`. If nothing \
         expired, add `--map ttl=`."
    )
}

/// If keys expire promptly, inserts a delete before the first read of a value that must have expired.
fn delete_before_late_read<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let mut deadlines: BTreeMap<&Datum, u64> = BTreeMap::new();
    for write in operations.iter().filter(|write| write.outcome != Outcome::Fail) {
        let Some(value) = stored(write) else { continue };
        let ended = if write.is_ok() { write.ended_at() } else { None };
        let latest = Lifetime::of(write).zip(ended).map(|(lifetime, ended)| {
            lifetime
                .longest
                .saturating_add(if lifetime.is_absolute { 0 } else { ended })
                .max(ended)
                .saturating_add(GRACE)
        });
        let deadline = deadlines.entry(value).or_default();
        *deadline = latest.unwrap_or(u64::MAX).max(*deadline);
    }
    let is_late = |read: &&RecordedOperation<'r>| {
        let deadline = observed(read).filter(|value| !value.is_nil()).and_then(|value| deadlines.get(&value));
        deadline.is_some_and(|deadline| read.invoked_at() > Some(*deadline))
    };
    let Some(read) = operations.iter().find(is_late) else { return };
    let plausible = [Expiry::Lazy, Expiry::Prompt];
    if edits.choices.settle("expiry", |all| &mut all.expiry, &plausible, read.invocation.line) == Expiry::Prompt {
        let records = [EventType::Invoke, EventType::Ok].map(|kind| Record {
            key: read.key().cloned(),
            time: read.invoked_at().map(|time| time - GRACE),
            ..Record::new(kind, Process::Named(EXPIRY.into()), "delete", Datum::Nil)
        });
        let position = edits.recording.records.partition_point(|record| record.time <= records[0].time);
        edits.changes.inserted.entry(position).or_default().extend(records);
    }
}

fn expire_register<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let (refused, operations): (Vec<_>, Vec<_>) =
        operations.iter().copied().partition(|it| it.outcome == Outcome::Fail);
    let operations = operations.as_slice();
    let writes = || operations.iter().filter(|operation| stored(operation).is_some());
    let expiring = || writes().filter_map(|write| Some((write, Lifetime::of(write)?)));
    let expiring_values: BTreeSet<&Datum> = expiring().filter_map(|(write, _)| stored(write)).collect();

    // Each entry is the first position by which this operation or a later one shows an overwrite.
    let mut overwritten = vec![u32::MAX; operations.len() + 1];
    for (at, operation) in operations.iter().enumerate().rev() {
        let reads_other = observed(operation).is_some_and(|value| !value.is_nil() && !expiring_values.contains(value));
        let end = if reads_other || stored(operation).is_some() { operation.ended } else { None };
        overwritten[at] = overwritten[at + 1].min(end.unwrap_or(u32::MAX));
    }
    let current_until = |write: &RecordedOperation<'_>| {
        overwritten[operations.partition_point(|other| other.began <= write.ended.unwrap_or(u32::MAX))]
    };
    let [possible, certain] = [0, 1].map(|bound| {
        RunningMax::new(expiring().map(|(write, lifetime)| (lifetime.deadlines(write)[bound], current_until(write))))
    });
    let acknowledged = RunningMax::new(writes().filter_map(|write| Some((write.began.into(), write.ended?))));

    // An expiry explains any refusal but that of a write which needs an absent key.
    for write in refused.iter().filter(|write| Condition::of(write) != Some(Condition::Value(&Datum::Nil))) {
        if let Some(completion) = write.completion.filter(|it| possible.up_to(it.time.unwrap_or(0)) > Some(write.began))
        {
            edits.record(completion).error = None;
        }
    }

    for operation in operations {
        let expects_nil = stored(operation).is_some()
            && matches!(Condition::of(operation), Some(Condition::Value(Datum::Nil) | Condition::Version(0)));
        if !expects_nil && observed(operation) != Some(&Datum::Nil) {
            continue;
        }

        let end = operation.ended_at().unwrap_or(u64::MAX - 1);
        if certain.up_to(end) <= Some(operation.began) {
            if possible.up_to(end) > Some(operation.began) {
                edits.changes.caveat.get_or_insert_with(|| unit_caveat(operation.invocation.line));
            }
        } else if let Some(value) = stored(operation) {
            // Only one client may win a race for an expired key. The compare-and-set that finishes
            // first therefore becomes an unconditional write.
            if operation.ended.is_none_or(|ended| certain.up_to(end) >= Some(ended)) {
                edits.replace(operation, "write", value);
            } else if edits.changes.caveat.is_none() {
                doubt_after_expiry(operations, edits);
            }
        } else if acknowledged.up_to(operation.ended.map_or(u64::MAX, u64::from)) > Some(operation.began) {
            // A delete could also explain the loss of the concurrent write.
            edits.set_outcome(operation, EventType::Fail);
        } else {
            edits.replace(operation, "delete", &Datum::Nil);
        }
    }
}
