//! Checks that every dequeued element was enqueued (Jepsen's `checker/queue` with an unordered
//! queue).
//!
//! The recording is replayed in order. An enqueue that did not fail takes effect at its start, and
//! a successful dequeue at its end, when its element must be in the queue. A `drain` dequeues all
//! its elements. Remaining elements are allowed; [`crate::datatypes::queues::total_queue`] checks
//! those. The verdict is unknown if nothing was dequeued.
//!
//! A dequeue may return a list of elements, which is called a *batch*.

use std::collections::{BTreeMap, BTreeSet};

use crate::checker::context::Context;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Conflict, Operations, Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `queue` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "queue",
    meaning: "Every dequeue returns an element that was enqueued and has not been dequeued yet.",
    source: "Kingsbury, Jepsen: checker/queue",
    domain: Domain::Data(applies, &OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties::SAFETY,
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary { conflicts, ..Vocabulary::of(SIGNATURES) };

const SIGNATURES: &[Signature] = &[
    Signature { matches: |op| op.f() == "enqueue", argument: Shape::Value, result: Shape::Acknowledgement },
    Signature { matches: |op| op.f() == "dequeue", argument: Shape::Nothing, result: Shape::Any },
    Signature {
        matches: |op| op.f() == "drain",
        argument: Shape::Nothing,
        result: Shape::Custom("a list of elements", |value, _| is_empty(value) || value.items().is_some()),
    },
];

/// Whether the result of a dequeue says that the queue was empty.
fn is_empty(result: &Datum) -> bool {
    result.is_nil() || matches!(result.as_name(), Some("exhausted" | "empty"))
}

pub(crate) fn applies(workload: &Workload<'_>) -> bool {
    workload.has("enqueue") || workload.has("dequeue")
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    per_key::check_each_short_lived_key(CHECKER.name, history, context, |_| true, check_key)
}

/// Distinguishes batches from elements that are lists themselves.
pub(crate) struct Batches<'r> {
    enqueued_lists: BTreeSet<&'r Datum>,
}

impl<'r> Batches<'r> {
    pub(crate) fn of(operations: &[PairedOperation<'r>]) -> Batches<'r> {
        let enqueued = operations.iter().filter(|op| op.f() == "enqueue").map(PairedOperation::argument);
        Batches { enqueued_lists: enqueued.filter(|value| value.items().is_some()).collect() }
    }

    /// Returns the batch that a dequeue returned, if it returned one.
    pub(super) fn batch(&self, operation: &PairedOperation<'r>) -> Option<&'r [Datum]> {
        let lists = &self.enqueued_lists;
        let items = operation.result().filter(|value| operation.f() == "dequeue" && !lists.contains(value))?.items()?;
        (lists.is_empty() || items.is_empty() || items.iter().any(|item| lists.contains(item))).then_some(items)
    }

    /// Returns the elements that an operation dequeued.
    pub(crate) fn dequeued(&self, operation: &PairedOperation<'r>) -> &'r [Datum] {
        match operation.f() {
            "dequeue" if is_empty(operation.value()) => &[],
            "dequeue" if operation.is_ok() => self.batch(operation).unwrap_or(std::slice::from_ref(operation.value())),
            "drain" if operation.is_ok() => operation.value().items().unwrap_or_default(),
            _ => &[],
        }
    }
}

/// Finds dequeues that return parts of enqueued lists, which suggests that those lists are batches.
fn conflicts(operations: Operations<'_>) -> Vec<Conflict> {
    let operations = &Vec::from_iter(operations.iter());
    let batches = Batches::of(operations);
    let mut parts: BTreeSet<&Datum> = batches.enqueued_lists.iter().filter_map(|list| list.items()).flatten().collect();
    for enqueue in operations.iter().filter(|op| op.f() == "enqueue") {
        parts.remove(enqueue.argument());
    }

    let is_part = |element: &Datum| {
        let items = element.items().unwrap_or(std::slice::from_ref(element));
        !parts.is_empty() && !batches.enqueued_lists.contains(element) && items.iter().all(|item| parts.contains(item))
    };
    let partial = operations.iter().enumerate().filter(|(_, op)| batches.dequeued(op).iter().any(is_part));
    partial.map(|(at, _)| (at, "the model takes an enqueued list for one element")).collect()
}

/// Replays the enqueues and dequeues of one queue and checks each dequeued element.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let batches = Batches::of(operations);
    // Each entry has the position at which an operation takes effect, and whether it dequeues.
    let mut events: Vec<(u32, bool, &PairedOperation<'_>)> = Vec::new();
    for operation in operations {
        match operation.f() {
            "enqueue" if operation.outcome != Outcome::Fail => events.push((operation.began, false, operation)),
            _ if !batches.dequeued(operation).is_empty() => {
                events.push((operation.ended.expect("a successful operation has ended"), true, operation));
            }
            _ => {}
        }
    }
    events.sort_by_cached_key(|(position, is_dequeue, _)| 2 * u64::from(*position) + u64::from(*is_dequeue));

    let mut queued: BTreeMap<&Datum, u64> = BTreeMap::new();
    let mut last_dequeues: BTreeMap<&Datum, &PairedOperation<'_>> = BTreeMap::new();
    let mut enqueues = 0_u64;
    let mut dequeues = 0_u64;
    // Each entry has an element, its invalid dequeue, and its previous dequeue if there was one.
    let mut violations: Vec<(&Datum, &PairedOperation<'_>, Option<&PairedOperation<'_>>)> = Vec::new();
    for (_, is_dequeue, operation) in &events {
        if !is_dequeue {
            enqueues += 1;
            *queued.entry(operation.argument()).or_default() += 1;
            continue;
        }
        for element in batches.dequeued(operation) {
            dequeues += 1;
            match queued.get_mut(element) {
                Some(count @ 1..) => *count -= 1,
                _ => violations.push((element, operation, last_dequeues.get(element).copied())),
            }
            last_dequeues.insert(element, operation);
        }
    }

    verdict.count("enqueues", enqueues);
    verdict.count("dequeues", dequeues);
    verdict.count("left", queued.values().sum());
    verdict.violations = violations.len() as u64;
    let Some((element, operation, previous_dequeue)) = violations.first() else {
        if dequeues == 0 {
            return verdict.unknown(Reason::NothingToJudge, "Nothing was dequeued.");
        }
        let dequeues = counted(dequeues, "dequeue");
        return verdict.because(
            Judgement::Holds,
            format!("Checked {dequeues}: each returned an element that had been enqueued."),
        );
    };

    let twice = violations.iter().filter(|(_, _, previous_dequeue)| previous_dequeue.is_some()).count() as u64;
    let mut kinds = [(Kind::Duplicated, twice), (Kind::Unexpected, violations.len() as u64 - twice)];
    if previous_dequeue.is_none() {
        kinds.reverse();
    }
    for (kind, count) in kinds.into_iter().filter(|(_, count)| *count > 0) {
        verdict.found(kind, count);
    }

    if let Some(previous_dequeue) = previous_dequeue {
        verdict.involve(previous_dequeue.index());
        verdict
            .explanation
            .push(format!("{} dequeued {element}.", capitalized(&per_key::operation_label(previous_dequeue))));
    }
    verdict.involve(operation.index());
    verdict.explanation.push(format!("{} dequeued {element}.", capitalized(&per_key::operation_label(operation))));
    let message = match previous_dequeue {
        Some(_) => "The element was dequeued more often than it was enqueued.",
        None => "No client had started to enqueue the element, except in operations that failed.",
    };
    verdict.because(Judgement::Violated, message)
}
