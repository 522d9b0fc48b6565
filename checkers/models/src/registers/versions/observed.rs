//! Orders the writes of a system that does not order them by real time, such as a store with
//! Lamport timestamps.
//!
//! An observation alone does not prove an order, because it may be the very anomaly that the check
//! looks for. Real time alone does not prove it either, because the earlier of two concurrent writes
//! may win. So one write counts as older than another only if both agree.

use std::collections::BTreeMap;

use crate::checker::guarantee::SessionGuarantee;
use crate::checker::semantics::Semantics;
use hearsay_history::by_key::{KeyHistory, Origin};
use hearsay_history::event::{Function, ProcessId};

/// The observation that confirms the order of two writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Confirmation {
    /// One session read or wrote both versions, with the operations at these positions.
    Session { first: u32, second: u32 },
    /// A replica replaced the older value with the newer value.
    Replica,
    /// All final reads returned the newer value.
    FinalValue,
}

/// A successful operation and the write or delete that made its version, as positions.
#[derive(Clone, Copy)]
struct Access {
    operation: u32,
    change: u32,
}

/// The accesses of a session that its next operation directly follows.
#[derive(Default)]
struct Recent {
    read: Option<Access>,
    write: Option<Access>,
    reads_since_write: Vec<Access>,
}

/// Returns the positions of the older and the newer change of each pair whose order is confirmed.
pub(crate) fn confirmed_pairs(
    key: &KeyHistory<'_>,
    checked: SessionGuarantee,
    semantics: &Semantics,
) -> BTreeMap<(u32, u32), Confirmation> {
    let mut pairs = BTreeMap::new();
    if let Some(last) = semantics.final_values.get(key.key).and_then(|value| write_of(key, *value)) {
        pairs.extend(key.writes.iter().chain(&key.deletes).map(|older| ((*older, last), Confirmation::FinalValue)));
    }
    for (older, newer) in semantics.replacements.get(key.key).into_iter().flatten() {
        pairs.extend(write_of(key, *older).zip(write_of(key, *newer)).map(|pair| (pair, Confirmation::Replica)));
    }
    for (first, second) in session_pairs(key, checked, semantics) {
        let confirmation = Confirmation::Session { first: first.operation, second: second.operation };
        pairs.insert((first.change, second.change), confirmation);
    }

    let visible: BTreeMap<_, _> = key.writes.iter().zip(key.write_visibility_times()).collect();
    pairs.retain(|(older, newer), _| {
        let visible_at = visible.get(older).map(|(time, _)| *time).or(key.operation(*older).acknowledged());
        visible_at.is_some_and(|time| {
            let newer = key.operation(*newer);
            semantics.latest(time) < semantics.earliest(newer.invoked, newer.acknowledged())
        })
    });
    pairs
}

fn write_of(key: &KeyHistory<'_>, value: u64) -> Option<u32> {
    match key.origin(value, u64::MAX) {
        Origin::Written(at) => Some(key.writes[at as usize]),
        _ => None,
    }
}

/// Returns the successive accesses of each session that the system's promises order.
fn session_pairs(key: &KeyHistory<'_>, checked: SessionGuarantee, semantics: &Semantics) -> Vec<(Access, Access)> {
    let promises = |model: &str| semantics.promised.iter().any(|promised| promised == model);
    // A client has not read its own write if the read returns the version that it meant to replace.
    let own_writes = checked == SessionGuarantee::OwnWrites || promises("read-your-writes");
    let read_after_read = promises("monotonic-reads");
    let write_after_read = own_writes || promises("writes-follow-reads");
    let write_after_write = own_writes || promises("monotonic-writes");

    let mut positions = [&key.reads[..], &key.writes, &key.deletes].concat();
    positions.sort_unstable();
    let mut sessions = BTreeMap::<(ProcessId, u32), Recent>::new();
    let mut pairs = Vec::new();
    for position in positions {
        let operation = key.operation(position);
        let recent = sessions.entry(semantics.session_of(operation)).or_default();
        if operation.f == Function::Read {
            let Some(change) = operation.value().and_then(|value| write_of(key, value)) else { continue };
            let access = Access { operation: position, change };
            let read = if read_after_read { recent.read } else { None };
            let write = if own_writes { recent.write } else { None };
            let earlier = [read, write];
            pairs.extend(earlier.into_iter().flatten().map(|earlier| (earlier, access)));
            recent.read = Some(access);
            recent.reads_since_write.push(access);
            continue;
        }

        let access = Access { operation: position, change: position };
        if write_after_write {
            pairs.extend(recent.write.map(|earlier| (earlier, access)));
        }
        let reads = match operation.acknowledged() {
            Some(_) => {
                recent.write = Some(access);
                std::mem::take(&mut recent.reads_since_write)
            }
            None => recent.read.into_iter().collect(),
        };
        if write_after_read {
            pairs.extend(reads.into_iter().map(|earlier| (earlier, access)));
        }
    }
    pairs
}
