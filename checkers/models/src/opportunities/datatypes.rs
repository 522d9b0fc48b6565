//! Counts the opportunities for the models of data types other than transactions.
//!
//! Most ways in which such a model can fail are essential. `bank` and compare-and-set promise atomicity,
//! which only concurrent operations test. For `watch`, replaying old events does not show that a
//! system delivers new ones.

use std::collections::{BTreeMap, BTreeSet};

use super::Opportunity;
use super::spans::{Span, Spans, concurrent, concurrent_or_following, concurrent_or_preceding, following, succeeded};
use crate::checker::read_results::{is_read, is_write};
use crate::datatypes::bank::parties;
use crate::datatypes::key_value::watch::{events, is_watch};
use crate::datatypes::locks::acquires;
use crate::datatypes::logs::messages::polled_per_key;
use crate::datatypes::queues::queue::Batches;
use crate::datatypes::sets::elements::removed;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;

const MORE_OPERATIONS: &str = "raise `rate`, lower `keys`, or put every operation in `mix`";
const MORE_CONCURRENCY: &str = "raise `clients`, `rate` or `bursts`, use a few `keys`, or put every operation in `mix`";

/// A key, and optionally a value such as an account.
type Target<'r> = (Option<&'r Datum>, Option<&'r Datum>);

/// Returns the counts for a model, or `None` if it has none.
pub(super) fn count(model: &str, operations: &[PairedOperation<'_>]) -> Option<Vec<Opportunity>> {
    Some(match model {
        "bank" => bank(operations),
        "set" => vec![lost_add(operations)],
        "set-full" => vec![lost_add(operations), vanished_element(operations)],
        "eventual" if operations.iter().all(|operation| operation.f() != "remove") => vec![lost_add(operations)],
        "eventual" | "removals" => vec![resurrected_element(operations), lost_add(operations)],
        "counter" => vec![wrong_sum(operations)],
        "queue" => vec![dequeued_elements("duplicate-delivery", operations)],
        "total-queue" => vec![lost_element(operations), dequeued_elements("unexpected-element", operations)],
        "mutex" => vec![two_holders(operations)],
        "fenced-lock" => fenced_lock(operations),
        "watch" => watch(operations),
        "monotonic-revisions" => vec![decreasing_revision(operations)],
        "log" => log(&polled_per_key(operations)?),
        "unique-ids" => unique_ids(operations),
        "linearizable" if operations.iter().any(is_cas) => compare_and_set(operations),
        _ => return None,
    })
}

/// Lists the matching operations under their keys.
fn by_key<'r>(
    operations: &[PairedOperation<'r>],
    includes: impl Fn(&PairedOperation<'r>) -> bool,
) -> Spans<Target<'r>> {
    let included = operations.iter().filter(|operation| includes(operation));
    included.map(|operation| ((operation.key(), None), Span::of(operation))).collect()
}

fn successful_reads<'r>(operations: &[PairedOperation<'r>]) -> Spans<Target<'r>> {
    by_key(operations, |operation| is_read(operation.f()) && operation.is_ok())
}

fn bank<'r>(operations: &[PairedOperation<'r>]) -> Vec<Opportunity> {
    let moves_money = |operation: &PairedOperation<'_>| {
        operation.f() == "transfer" && parties(operation.argument()).is_none_or(|[from, to]| from != to)
    };
    let reads = successful_reads(operations);
    let transfers = by_key(operations, moves_money);

    let mut by_account: Spans<Target<'r>> = Vec::new();
    for transfer in operations.iter().filter(|operation| moves_money(operation)) {
        let accounts = parties(transfer.argument()).into_iter().flatten();
        by_account.extend(accounts.map(|account| ((transfer.key(), Some(account)), Span::of(transfer))));
    }

    let unrefused = by_key(operations, |operation| moves_money(operation) && operation.outcome != Outcome::Fail);
    vec![
        Opportunity::essential(
            "partial-transfer",
            concurrent_or_following(&reads, &unrefused),
            "reads after a transfer between two accounts",
            "put both reads and transfers in `mix`, and set `keys` to 2 or more",
        )
        .essential_if(false),
        Opportunity::essential(
            "read-skew",
            concurrent(&reads, &transfers),
            "reads during a transfer",
            MORE_CONCURRENCY,
        ),
        Opportunity::essential(
            "lost-update",
            concurrent(&by_account, &by_account),
            "concurrent transfers that share an account",
            MORE_CONCURRENCY,
        ),
    ]
}

fn lost_add(operations: &[PairedOperation<'_>]) -> Opportunity {
    let adds = by_key(operations, |operation| matches!(operation.f(), "add" | "broadcast") || is_write(operation.f()));
    let count = following(&successful_reads(operations), &adds);
    Opportunity::essential("lost-add", count, "reads after an acknowledged add", MORE_OPERATIONS)
}

fn vanished_element(operations: &[PairedOperation<'_>]) -> Opportunity {
    let sightings = by_key(operations, |operation| {
        is_read(operation.f()) && operation.value().items().is_some_and(|elements| !elements.is_empty())
    });
    let count = following(&successful_reads(operations), &sightings);
    Opportunity::essential("vanished-element", count, "reads after a read that returned an element", MORE_OPERATIONS)
}

fn resurrected_element(operations: &[PairedOperation<'_>]) -> Opportunity {
    let removals = by_key(operations, |operation| !removed(operation).is_empty());
    let count = following(&successful_reads(operations), &removals);
    Opportunity::essential("resurrected-element", count, "reads after an acknowledged removal", MORE_OPERATIONS)
}

fn wrong_sum(operations: &[PairedOperation<'_>]) -> Opportunity {
    // An increment that returns the new total also reads the counter.
    let reads = by_key(operations, |operation| {
        is_read(operation.f()) || (operation.value().as_int().is_some() && operation.value() != operation.argument())
    });
    let adds = by_key(operations, |operation| !is_read(operation.f()) && operation.outcome != Outcome::Fail);

    let count = concurrent_or_following(&reads, &adds);
    Opportunity::essential("wrong-sum", count, "reads during or after an add", MORE_OPERATIONS)
}

fn dequeued_elements(anomaly: &'static str, operations: &[PairedOperation<'_>]) -> Opportunity {
    let batches = Batches::of(operations);
    let count = operations.iter().map(|operation| batches.dequeued(operation).len() as u64).sum();
    Opportunity::essential(anomaly, count, "dequeued elements", MORE_OPERATIONS)
}

fn lost_element(operations: &[PairedOperation<'_>]) -> Opportunity {
    let enqueues = by_key(operations, |operation| operation.f() == "enqueue");
    let dequeues = by_key(operations, |operation| matches!(operation.f(), "dequeue" | "drain"));

    let needs = "acknowledged enqueues before a dequeue or a drain";
    Opportunity::essential("lost-element", concurrent_or_preceding(&enqueues, &dequeues), needs, MORE_OPERATIONS)
}

fn is_acquire(operation: &PairedOperation<'_>) -> bool {
    acquires(operation.f()) == Some(true)
}

/// Counts the acquires, whatever their outcome, that overlap a hold. A hold lasts from the start of a
/// successful acquire to the end of its release.
fn two_holders(operations: &[PairedOperation<'_>]) -> Opportunity {
    let mut releases = BTreeMap::new();
    let mut holds = Vec::new();
    for operation in operations.iter().rev() {
        let holder = (operation.key(), operation.client());
        let mut span = Span::of(operation);
        if acquires(operation.f()) == Some(false) {
            releases.insert(holder, span.ended);
        } else if is_acquire(operation) && operation.is_ok() {
            span.ended = releases.get(&holder).copied().unwrap_or(u32::MAX);
            holds.push(((operation.key(), None), span));
        }
    }

    let count = concurrent(&by_key(operations, is_acquire), &holds);
    let needs = "attempts to acquire a lock that another client holds";
    Opportunity::essential("two-holders", count, needs, "raise `clients` or `hold`, or lower `keys`")
}

fn fenced_lock(operations: &[PairedOperation<'_>]) -> Vec<Opportunity> {
    let grants = succeeded(&by_key(operations, is_acquire));
    let help = "raise `rate` or `writes_per_key`, or lower `keys` or `hold`";
    vec![
        Opportunity::essential(
            "equal-token",
            concurrent_or_following(&grants, &grants),
            "repeated successful acquires of one lock",
            help,
        ),
        Opportunity::essential(
            "falling-token",
            following(&grants, &grants),
            "successful acquires that began after another had succeeded",
            help,
        ),
    ]
}

fn watch(operations: &[PairedOperation<'_>]) -> Vec<Opportunity> {
    // The node of each stream that has delivered events and has not been interrupted since.
    let mut open = BTreeMap::new();
    let mut started = BTreeSet::new();
    let mut live = 0;
    let mut timeouts = 0;
    let mut successors = 0;
    let mut deletes = 0;
    for watch in operations.iter().filter(|operation| is_watch(operation.f())) {
        let stream = (watch.key(), watch.client());
        let node = watch.invocation().node().map(|node| &**node);
        let was_open = open.remove(&stream) == Some(node);
        timeouts += u64::from(was_open && watch.outcome == Outcome::Info);
        let Some(events) = events(watch) else { continue };

        if was_open || !events.is_empty() {
            open.insert(stream, node);
        }
        if !events.is_empty() {
            live += u64::from(was_open);
            successors += events.len() as u64 - u64::from(started.insert(stream));
            deletes += events.iter().filter(|event| event.is_nil()).count() as u64;
        }
    }

    // A client may reconnect unnoticed and replay events. If open streams time out more often than they
    // deliver, such replays can explain the deliveries.
    if timeouts > live {
        live = 0;
    }

    vec![
        Opportunity::essential(
            "stalled-watch",
            live,
            "deliveries of new events by a watch that was already open",
            "set `sticky`, raise `rate`, `writes_per_key` or `client_timeout`, or lower `keys`",
        ),
        Opportunity::essential("missed-change", successors, "consecutive events at one watcher", MORE_OPERATIONS)
            .essential_if(false),
        Opportunity::essential("missed-delete", deletes, "deletes of a watched key", "put deletes in `mix`")
            .essential_if(false),
    ]
}

fn decreasing_revision(operations: &[PairedOperation<'_>]) -> Opportunity {
    let revision = |operation: &PairedOperation<'_>| {
        if operation.f() == "revision" { operation.result()?.as_int() } else { None }
    };
    let lowest = operations.iter().filter_map(revision).min();
    let requests = by_key(operations, |operation| revision(operation).is_some());
    let increases = by_key(operations, |operation| revision(operation) > lowest);

    let needs = "requests for the revision after an increase was observed";
    Opportunity::essential("revision-went-back", following(&requests, &increases), needs, MORE_OPERATIONS)
}

fn log(polled_per_key: &[u64]) -> Vec<Opportunity> {
    let successors = polled_per_key.iter().map(|polled| polled.saturating_sub(1)).sum();
    let needs = "polled messages that follow another message of their key";
    vec![
        Opportunity::essential("inconsistent-offsets", polled_per_key.iter().sum(), "polled messages", MORE_OPERATIONS),
        Opportunity::essential("lost-write", successors, needs, MORE_OPERATIONS),
        Opportunity::essential("reordered-messages", successors, needs, MORE_OPERATIONS),
    ]
}

fn unique_ids(operations: &[PairedOperation<'_>]) -> Vec<Opportunity> {
    let requests = by_key(operations, |operation| operation.f() == "generate");
    vec![
        Opportunity::essential(
            "reused-id",
            following(&requests, &requests),
            "IDs generated after another ID",
            "raise `rate`",
        ),
        Opportunity::essential(
            "concurrent-duplicate",
            concurrent(&requests, &requests),
            "concurrent requests for an ID",
            "raise `clients`, `rate` or `bursts`",
        ),
    ]
}

fn is_cas(operation: &PairedOperation<'_>) -> bool {
    matches!(operation.f(), "cas" | "compare-and-set")
}

fn compare_and_set(operations: &[PairedOperation<'_>]) -> Vec<Opportunity> {
    let changes = by_key(operations, |operation| is_cas(operation) || is_write(operation.f()));
    let observers = by_key(operations, |operation| is_cas(operation) || is_read(operation.f()));

    let comparisons = || operations.iter().filter(|operation| is_cas(operation));
    let by_expected_value: Spans<Target<'_>> = comparisons()
        .map(|cas| ((cas.key(), cas.argument().items().and_then(<[Datum]>::first)), Span::of(cas)))
        .collect();

    vec![
        Opportunity::essential(
            "stale-read",
            following(&observers, &changes),
            "reads or comparisons after an acknowledged write",
            MORE_OPERATIONS,
        )
        .essential_if(false),
        Opportunity::essential(
            "non-atomic-comparison",
            concurrent(&by_key(operations, is_cas), &changes),
            "compare-and-set operations during another change of their key",
            MORE_CONCURRENCY,
        ),
        Opportunity::essential(
            "lost-update",
            concurrent(&by_expected_value, &by_expected_value),
            "concurrent compare-and-set operations that expect the same value",
            MORE_CONCURRENCY,
        ),
        Opportunity::essential(
            "wrong-comparison",
            comparisons().filter(|cas| cas.is_ok()).count() as u64,
            "successful compare-and-set operations",
            MORE_OPERATIONS,
        )
        .essential_if(false),
    ]
}
