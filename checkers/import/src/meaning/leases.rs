//! Accounts for locks that are held under a lease.
//!
//! A lease begins no earlier than the acquire or renewal that requested it. If its owner has not
//! begun to release the lock when the lease ends, a release is inserted at that time.

use std::collections::BTreeMap;

use super::edits::Edits;
use super::expiry::{doubt_after_expiry, unit_caveat};
use crate::fields::marks::Lifetime;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_history::recording::{Process, Record};
use hearsay_models::datatypes::locks;

/// The time from an acquire to its release.
struct Hold<'r> {
    acquire: RecordedOperation<'r>,
    /// The end of the lease in its shortest and its longest possible unit.
    deadlines: [u64; 2],
    release: Option<RecordedOperation<'r>>,
}

pub(super) fn release_expired<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note("A lock counts as released when its lease ends.");
    let recording = edits.recording;
    let records = &edits.recording.records;
    let is_ordered = recording.has_times() && records.is_sorted_by_key(|record| record.time);
    let holds = if is_ordered && recording.has_sessions() { holds(operations) } else { None };
    let Some(holds) = holds else {
        return doubt_after_expiry(operations, edits);
    };
    let mut sessions: BTreeMap<&Process, Vec<usize>> = BTreeMap::new();
    for (position, record) in records.iter().enumerate() {
        sessions.entry(&record.process).or_default().push(position);
    }

    for Hold { acquire, deadlines, release } in holds {
        if !acquire.is_ok() {
            continue;
        }
        let Some(granted) = acquire.completion else { continue };
        let until = release.map_or(records.len() - 1, |release| edits.position(release.invocation));
        let [earliest, mut at] = deadlines.map(|end| records.partition_point(|record| record.time < Some(end)));
        if earliest < at && earliest <= until {
            edits.changes.caveat.get_or_insert_with(|| unit_caveat(records[earliest].line));
        }
        if at > until {
            continue;
        }

        if let Some(release) = release {
            edits.set_outcome(&release, EventType::Fail);
        }
        if at <= edits.position(granted) {
            // The lease may have ended before its owner learned of it, so no hold is certain.
            edits.set_outcome(&acquire, EventType::Info);
            continue;
        }

        // A process runs one operation at a time, so the release precedes an operation in flight.
        let session = &sessions[acquire.process()];
        let mut time = Some(deadlines[1]);
        let previous = session[session.partition_point(|position| *position < at) - 1];
        if records[previous].kind == EventType::Invoke {
            at = previous;
            time = records[previous].time;
        }
        let record = |kind| Record { kind, time, f: "release".into(), ..acquire.invocation.clone() };
        edits.changes.inserted.entry(at).or_default().extend([record(EventType::Invoke), record(EventType::Ok)]);
    }
    for records in edits.changes.inserted.values_mut() {
        records.sort_by_key(|record| record.time);
    }
}

/// Makes violations uncertain if a lock was held for longer than a timeout that may be its lease.
pub(super) fn doubt_after_timeout<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let end = operations.iter().filter_map(RecordedOperation::ended_at).max();
    let outlasts = |hold: &Hold<'_>| {
        let until = hold.release.map_or(end, |release| release.invoked_at());
        hold.acquire.is_ok() && until.is_none_or(|until| until >= hold.deadlines[0])
    };

    if holds(operations).is_none_or(|holds| holds.iter().any(outlasts)) {
        let caveat = "A lock may have been held for longer than its timeout. If that field is a lease, name it with \
                      `--map ttl=FIELD`. If it only limits the wait for the lock, add `--map ttl=`.";
        edits.changes.caveat = Some(caveat.to_owned());
    }
}

/// Matches releases and renewals to acquires. Returns `None` if a lock is acquired reentrantly, or if
/// an owner may act through several processes.
fn holds<'r>(operations: &[RecordedOperation<'r>]) -> Option<Vec<Hold<'r>>> {
    let mut open: BTreeMap<(&Process, Option<&Datum>), Hold<'r>> = BTreeMap::new();
    let mut holds = Vec::new();

    for operation in operations.iter().filter(|operation| operation.outcome != Outcome::Fail) {
        let holder = (operation.process(), operation.key().or_else(|| locks::named_lock(operation.argument())));
        let end = operation.completion.and_then(|record| record.time).unwrap_or(u64::MAX - 1);
        let is_held = |hold: &Hold<'_>| hold.acquire.is_ok() && hold.deadlines[1] > end;

        match locks::acquires(operation.f()) {
            _ if locks::is_refused(operation) => {}
            // A result of 0 may be a refusal or a token.
            Some(_) if operation.result() == Some(&Datum::Int(0)) && *operation.argument() != Datum::Int(0) => {
                return None;
            }
            Some(true) if !operation.is_ok() && open.get(&holder).is_some_and(is_held) => {}
            Some(true) => {
                let deadlines = Lifetime::of(operation).map_or([u64::MAX; 2], |lease| lease.deadlines(operation));
                let previous = open.insert(holder, Hold { acquire: *operation, deadlines, release: None });
                if previous.as_ref().is_some_and(is_held) {
                    return None;
                }
                holds.extend(previous);
            }
            Some(false) => match open.remove(&holder) {
                Some(hold) => holds.push(Hold { release: Some(*operation), ..hold }),
                None if !operation.argument().is_nil() => return None,
                None => {}
            },
            None if locks::renews(operation.f()) => {
                if let Some(hold) = open.get_mut(&holder)
                    && let Some(lease) = Lifetime::of(operation).or_else(|| Lifetime::of(&hold.acquire))
                {
                    // An indeterminate renewal cannot be relied on, but it may have shortened the lease.
                    let limits = if operation.is_ok() { [u64::MAX; 2] } else { hold.deadlines };
                    hold.deadlines = [0, 1].map(|bound| lease.deadlines(operation)[bound].min(limits[bound]));
                }
            }
            None => {}
        }
    }
    holds.extend(open.into_values());
    Some(holds)
}
