//! The true anomalies of the session guarantees. Each model defines the writes that a read must
//! reflect, and two models also define the writes that a write must follow.

use std::collections::BTreeMap;

use hearsay_core::{Value, WallTime};

use super::truth::{Anomaly, Call, Outcome, Truth, Writes};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Guarantee {
    MonotonicReads,
    MonotonicQuorumReads,
    ReadYourWrites,
    MonotonicWrites,
    WritesFollowReads,
}

/// Returns the position of a write in the version order of its key under `lww`.
pub(super) type Order = fn(&Call) -> (WallTime, &Option<Value>);

/// Returns the anomalies in the order of the timestamps. A faulty coordinator can assign a timestamp
/// that is behind its own clock. That excuses nothing, so the correct timestamps are tried as well.
pub(super) fn in_true_order(anomalies: impl Fn(Order) -> Vec<Anomaly>) -> Vec<Anomaly> {
    let found = anomalies(|write| (write.stamp, &write.value));
    if found.is_empty() { anomalies(|write| (write.stamp.max(write.clock), &write.value)) } else { found }
}

#[derive(Default)]
struct Session {
    acknowledged: Writes,
    seen: Writes,
}

/// Describes each operation that violates the guarantee.
pub(super) fn anomalies(truth: &Truth, guarantee: Guarantee, order: Order) -> Vec<Anomaly> {
    let mut found = Vec::new();
    let mut sessions: BTreeMap<u32, Session> = BTreeMap::new();
    let mut follows = vec![Writes::new(); truth.calls.len()];
    let mut reads: Vec<(&Call, Writes)> = Vec::new();

    for call in truth.timeline.iter().map(|&id| &truth.calls[id]) {
        let session = sessions.entry(call.client).or_default();
        if call.is_write {
            match guarantee {
                Guarantee::MonotonicWrites => follows[call.id].clone_from(&session.acknowledged),
                Guarantee::WritesFollowReads => follows[call.id].clone_from(&session.seen),
                _ => {}
            }
            session.acknowledged.extend((call.outcome == Outcome::Ok).then_some(call.id));
            continue;
        }

        if guarantee == Guarantee::MonotonicQuorumReads {
            let earlier = reads.iter().filter(|(read, _)| read.key == call.key && read.completed < call.invoked);
            session.seen.extend(earlier.flat_map(|(_, observed)| observed));
        }
        session.seen.extend(call.state.current.iter().flat_map(|&write| &follows[write]));
        let required = if guarantee == Guarantee::ReadYourWrites { &session.acknowledged } else { &session.seen };
        let required: Vec<&Call> = truth.get(required).filter(|write| write.key == call.key).collect();
        let (observed, missed) = if truth.has_siblings {
            read_siblings(truth, call, &required)
        } else {
            read(truth, call, &required, order)
        };

        if let Some(missed) = missed {
            let description =
                format!("stale read: {call} returned {} and missed {missed}", truth.describe(&call.state));
            found.push(Anomaly::new(truth.looks_deleted(missed, &call.state, call.completed), description));
        } else if let Some(failed) = truth.get(&call.state.current).find(|write| write.outcome == Outcome::Failed) {
            found.push(Anomaly::Visible(format!("failed write: {call} returned {failed}")));
        }
        session.seen.extend(observed.iter().flat_map(|write| follows[*write].iter().chain([write])));
        reads.push((call, observed));
    }

    if !truth.has_siblings && follows.iter().any(|earlier| !earlier.is_empty()) {
        found.extend(misordered_writes(truth, &follows, order));
    }
    found
}

/// Returns the write that a read observed under `lww`, and a required write that it missed.
fn read<'a>(truth: &Truth, read: &Call, required: &[&'a Call], order: Order) -> (Writes, Option<&'a Call>) {
    let Some(newest) = required.iter().copied().max_by_key(|write| order(write)) else {
        return (read.state.current.clone(), None);
    };
    // An absent key stands for the oldest collected tombstone that explains it.
    let collected = truth.get(&read.state.expired).filter(|delete| order(delete) >= order(newest));
    let observed = truth.get(&read.state.current).next().or_else(|| collected.min_by_key(|write| order(write)));

    let are_both_null = newest.value.is_none() && observed.is_none_or(|write| write.value.is_none());
    let is_stale = observed.map(order) < Some(order(newest)) && !are_both_null;
    (observed.iter().map(|write| write.id).collect(), is_stale.then_some(newest))
}

/// Returns the latest writes that a read observed under `dcc`, and a required write that it missed.
fn read_siblings<'a>(truth: &Truth, read: &Call, required: &[&'a Call]) -> (Writes, Option<&'a Call>) {
    let state = &read.state;
    let missed = required.iter().copied().filter(|write| {
        let is_live = write.value.is_some() && !required.iter().any(|other| other.state.past.contains(&write.id));
        let replaces = |other: &Call| other.outcome != Outcome::Failed && other.state.current.contains(&write.id);
        let is_reflected = state.current.contains(&write.id) || truth.get(&state.past).any(replaces);
        (is_live && !is_reflected) || !write.state.past.is_disjoint(&state.current)
    });
    let missed = missed.min_by_key(|write| truth.looks_deleted(write, state, read.completed));

    let is_latest = |write: &usize| !truth.get(&state.past).any(|other| other.state.past.contains(write));
    (state.past.iter().copied().filter(is_latest).chain(state.current.iter().copied()).collect(), missed)
}

/// Describes the writes that are older than a write of their key that they must follow. If there is
/// none, looks for a cycle through several keys.
fn misordered_writes(truth: &Truth, follows: &[Writes], order: Order) -> Vec<Anomaly> {
    let are_alike = |a: &Call, b: &Call| a.key == b.key && a.value == b.value;
    let is_older = |a: &Call, b: &Call| a.key == b.key && order(a) < order(b) && !are_alike(a, b);
    let mut writes: Vec<&Call> = truth.calls.iter().filter(|call| call.took_effect).collect();

    let inversion = |write: &&Call| {
        let earlier = truth.get(&follows[write.id]).find(|earlier| is_older(write, earlier))?;
        Some(Anomaly::new(write.known_at.is_none(), format!("misordered write: {write} is older than {earlier}")))
    };
    let found: Vec<Anomaly> = writes.iter().filter_map(inversion).collect();
    if !found.is_empty() {
        return found;
    }

    let precedes = |a: &Call, b: &Call| is_older(a, b) || follows[b.id].contains(&a.id);
    while let Some(first) = writes.iter().position(|b| !writes.iter().any(|a| precedes(a, b))) {
        writes.remove(first);
    }
    while let Some(last) = writes.iter().rposition(|a| !writes.iter().any(|b| precedes(a, b))) {
        writes.remove(last);
    }
    let cycle: String = writes.iter().map(ToString::to_string).collect();
    Vec::from_iter((!cycle.is_empty()).then(|| Anomaly::Visible(format!("cycle of writes: {cycle}"))))
}
