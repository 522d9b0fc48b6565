//! Finds acknowledged log messages and watched writes that the final reads lack.
//!
//! The `log` and `watch` models are satisfied once a client has seen a change. A system that loses
//! the change afterwards shows that only to the final readers, which start from the beginning.

use std::collections::{BTreeMap, BTreeSet};

use super::{Loss, final_read_label, is_acknowledged_before};
use crate::checker::per_key::operation_label;
use crate::datatypes::key_value::watch::{events, is_watch};
use crate::verdict::kind::Kind;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::capitalized;

/// A final consumer stops after this many polls without a message.
const EMPTY_POLLS_MAX: usize = 3;

type Operation<'a> = &'a PairedOperation<'a>;

/// Returns the keys and messages in the result of a poll, `[["poll", {key: [[offset, message]]}]]`.
fn polled(poll: Operation<'_>) -> impl Iterator<Item = (&Datum, &Datum)> {
    let logs = || poll.result()?.items()?.first()?.items()?.get(1)?.entries();
    logs().unwrap_or_default().iter().flat_map(|(key, pairs)| {
        pairs.items().unwrap_or_default().iter().filter_map(move |pair| Some((key, pair.items()?.get(1)?)))
    })
}

/// Returns the polls from the time `from` on, for each node whose consumer reached the end of the logs.
/// A consumer has reached the end unless one of its last polls failed after its last message.
pub(super) fn complete_polls<'a>(operations: &'a [PairedOperation<'a>], from: u64) -> Vec<Vec<Operation<'a>>> {
    let mut polls_by_node: BTreeMap<_, Vec<Operation<'_>>> = BTreeMap::new();
    for poll in operations.iter().filter(|operation| operation.f() == "poll" && operation.invoked_at() >= Some(from)) {
        polls_by_node.entry(poll.invocation().node().map(|node| &**node)).or_default().push(poll);
    }

    let is_complete = |polls: &Vec<Operation<'_>>| {
        let mut last_polls = polls.iter().rev().take(EMPTY_POLLS_MAX);
        last_polls.find(|poll| !poll.is_ok() || polled(poll).next().is_some()).is_none_or(|poll| poll.is_ok())
    };
    polls_by_node.into_values().filter(is_complete).collect()
}

/// Returns a loss for each log that lacks a message at a node whose final polls, from the time `from`
/// on, reached the end.
pub(super) fn find_lost_messages(operations: &[PairedOperation<'_>], from: u64) -> Vec<Loss> {
    let mut consumers = Vec::new();
    for polls in complete_polls(operations, from) {
        let messages = polls.iter().flat_map(|poll| polled(poll)).map(|(key, message)| (key.as_name(), message));
        consumers.push((polls[polls.len() - 1], messages.collect::<BTreeSet<_>>()));
    }

    let mut losses: BTreeMap<&Datum, Loss> = BTreeMap::new();
    for send in operations.iter().filter(|operation| operation.f() == "send" && operation.is_ok()) {
        let Some([_, key, message]) = send.argument().items().and_then(|steps| steps.first()?.items()) else {
            continue;
        };
        let lacking: Vec<_> = consumers.iter().filter(|(_, seen)| !seen.contains(&(key.as_name(), message))).collect();
        let Some((poll, _)) = lacking.first() else { continue };

        let loss = losses.entry(key).or_insert_with(|| Loss {
            kind: Kind::Lost,
            count: 0,
            is_recoverable: true,
            explanation: vec![
                format!(
                    "{} sent {message} to key {key}, and the send was acknowledged.",
                    capitalized(&operation_label(send))
                ),
                format!("The polls from the start of the log up to the {} lack that message.", final_read_label(poll)),
            ],
            operations: vec![send.index(), poll.index()],
        });
        loss.count += 1;
        loss.is_recoverable &= lacking.len() < consumers.len();
    }
    losses.into_values().collect()
}

/// Returns a loss for each key that must have a value, but whose final watch saw no event.
pub(super) fn find_lost_events(operations: &[PairedOperation<'_>], final_reads: &[Operation<'_>]) -> Vec<Loss> {
    let mut watches: BTreeMap<_, BTreeMap<_, Operation<'_>>> = BTreeMap::new();
    for watch in final_reads.iter().filter(|operation| is_watch(operation.f())) {
        watches.entry(watch.key()).or_default().insert(watch.invocation().node().map(|node| &**node), watch);
    }
    if watches.is_empty() || !replays_earlier_writes(operations) {
        return Vec::new();
    }

    // For each key, the acknowledged write that began last, and the latest end of a delete.
    let mut last_writes = BTreeMap::new();
    let mut deleted_until = BTreeMap::new();
    for operation in operations {
        if operation.f() == "write" && operation.is_ok() {
            last_writes.insert(operation.key(), operation);
        } else if operation.f() == "delete" && operation.outcome != Outcome::Fail {
            let until = deleted_until.entry(operation.key()).or_insert(0);
            let ended = if operation.is_ok() { operation.ended } else { None };
            *until = ended.unwrap_or(u32::MAX).max(*until);
        }
    }

    let losses = watches.iter().filter_map(|(key, by_node)| {
        let write = last_writes.get(key).filter(|write| deleted_until.get(key) < Some(&write.began))?;
        let empty: Vec<_> = by_node.values().filter(|watch| events(watch).is_some_and(<[Datum]>::is_empty)).collect();
        let watch = empty.first()?;
        let writer = capitalized(&operation_label(write));
        Some(Loss {
            kind: Kind::Lost,
            count: 1,
            is_recoverable: empty.len() < by_node.len(),
            explanation: vec![
                format!("{writer} wrote {}, and no delete can have followed that write.", write.argument()),
                format!("The {} watched the key from the start and saw no event.", final_read_label(watch)),
            ],
            operations: vec![write.index(), watch.index()],
        })
    });
    losses.collect()
}

/// Whether a first watch returned a write that preceded it. Otherwise the client may start its watches
/// at the present, and an empty final watch shows nothing.
fn replays_earlier_writes(operations: &[PairedOperation<'_>]) -> bool {
    let mut writes = BTreeMap::new();
    let mut watchers = BTreeSet::new();
    for operation in operations {
        if operation.f() == "write" {
            writes.insert(operation.argument(), operation);
        } else if is_watch(operation.f()) {
            // The client of an indeterminate watch resumes under a new process, which looks like a first watch.
            if operation.outcome == Outcome::Info {
                return false;
            }
            let first_write = events(operation).and_then(|events| writes.get(events.first()?));
            if watchers.insert((operation.key(), operation.client()))
                && first_write.is_some_and(|write| is_acknowledged_before(write, operation))
            {
                return true;
            }
        }
    }
    false
}
