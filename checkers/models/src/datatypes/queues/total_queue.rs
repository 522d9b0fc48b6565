//! Checks that every enqueued element is eventually dequeued, for queues that are drained at the
//! end (Jepsen's `checker/total-queue`). Elements are counted as multisets:
//!
//! - *Lost* elements were acknowledged and never dequeued. They are violations.
//! - *Unexpected* elements were dequeued and never enqueued. They are violations.
//! - *Recovered* elements were dequeued although their enqueue was not acknowledged.
//! - *Duplicated* elements were dequeued more often than they were enqueued.
//!
//! Unlike Jepsen, this model allows each indeterminate dequeue to have taken one element, and an
//! indeterminate drain to have taken any number. Losses that they can explain give an unknown
//! verdict. So does a history without an acknowledged enqueue or without a dequeue. If dequeues
//! return batches, an indeterminate one may also have taken any number.

use std::collections::BTreeMap;

use super::queue::{self, Batches};
use crate::checker::context::Context;
use crate::checker::vocabulary::Vocabulary;
use crate::checker::{Checker, Domain, Needs, Properties, TimeOrder, Timing, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `total-queue` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "total-queue",
    meaning: "Every element whose enqueue was acknowledged is eventually dequeued.",
    source: "Kingsbury, Jepsen: checker/total-queue",
    domain: Domain::Data(|workload| queue::applies(workload) && is_drained(workload.history), &OPERATIONS),
    order: TimeOrder::Known { in_sessions: None },
    properties: Properties { needs: Needs::FinalState, timing: Timing::Deadline(&[Kind::Lost]), ..Properties::DEFAULT },
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = queue::OPERATIONS.depending_on_end();

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    // If the history never shows an empty queue, the user who chose this model vouches that it was
    // drained.
    let shows_draining = is_drained(history);
    let has_batches = per_key::all_operations(history).is_ok_and(|operations| {
        let batches = Batches::of(&operations);
        operations.iter().any(|operation| batches.batch(operation).is_some())
    });

    per_key::check_each_short_lived_key(
        CHECKER.name,
        history,
        context,
        |_| true,
        |operations, verdict| check_key(operations, verdict, shows_draining, has_batches),
    )
}

/// Whether the history drains a queue, or finds one empty after its last acknowledged enqueue.
fn is_drained(history: &History<'_>) -> bool {
    let mut queues: BTreeMap<Option<&Datum>, Vec<PairedOperation<'_>>> = BTreeMap::new();
    for operation in history.operations() {
        queues.entry(operation.key()).or_default().push(operation);
    }
    queues.values().any(|operations| {
        let enqueues = operations.iter().filter(|operation| operation.f() == "enqueue" && operation.is_ok());
        operations.iter().any(|operation| operation.f() == "drain" && operation.is_ok())
            || last_found_empty(operations) > enqueues.filter_map(|enqueue| enqueue.ended).max()
    })
}

/// Returns the start of the last operation that emptied the queue or found it empty.
fn last_found_empty(operations: &[PairedOperation<'_>]) -> Option<u32> {
    let batches = Batches::of(operations);
    let means_empty = |value: &Datum| {
        let text = value.to_string().to_lowercase();
        ["empty", "exhausted", "not-found", "none"].iter().any(|word| text.contains(word))
    };
    let found_empty =
        |operation: &&PairedOperation<'_>| match (operation.f(), operation.outcome, operation.completion()) {
            ("drain", Outcome::Ok, _) => true,
            ("dequeue", Outcome::Ok, _) => batches.dequeued(operation).is_empty(),
            ("dequeue" | "drain", Outcome::Fail, Some(record)) => match record.error() {
                Some(error) => means_empty(error) || means_empty(record.value()),
                None => (record.value().is_nil() && operation.f() == "dequeue") || means_empty(record.value()),
            },
            _ => false,
        };
    operations.iter().filter(found_empty).map(|operation| operation.began).max()
}

/// The numbers of enqueues and dequeues of one value.
#[derive(Default)]
struct Element<'o, 'r> {
    attempts: u64,
    acknowledged: u64,
    /// Acknowledged enqueues that completed early enough for the element to be dequeued.
    must_be_dequeued: u64,
    dequeued: u64,
    /// The operation that an explanation cites: an acknowledged enqueue, or an unexpected dequeue.
    first: Option<&'o PairedOperation<'r>>,
}

/// Counts the lost, unexpected, recovered and duplicated elements of one queue. `shows_draining` is
/// true if the history shows when a queue was empty.
fn check_key(
    operations: &[PairedOperation<'_>],
    mut verdict: Verdict,
    shows_draining: bool,
    has_batches: bool,
) -> Verdict {
    let emptied = last_found_empty(operations);
    let batches = Batches::of(operations);
    let mut elements: BTreeMap<&Datum, Element<'_, '_>> = BTreeMap::new();
    let mut indeterminate_dequeues = 0_u64;
    let mut has_indeterminate_drain = false;
    for operation in operations {
        match (operation.f(), operation.outcome) {
            ("enqueue", outcome) => {
                let element = elements.entry(operation.argument()).or_default();
                element.attempts += 1;
                if outcome == Outcome::Ok {
                    element.acknowledged += 1;
                    element.must_be_dequeued += u64::from(!shows_draining || operation.ended < emptied);
                    element.first.get_or_insert(operation);
                }
            }
            ("dequeue", Outcome::Info) => indeterminate_dequeues += 1,
            ("drain", Outcome::Info) => has_indeterminate_drain = true,
            _ => {}
        }
        for value in batches.dequeued(operation) {
            let element = elements.entry(value).or_default();
            element.dequeued += 1;
            if element.attempts == 0 {
                element.first.get_or_insert(operation);
            }
        }
    }

    let sum = |count: fn(&Element<'_, '_>) -> u64| elements.values().map(count).sum::<u64>();
    let attempts = sum(|e| e.attempts);
    let acknowledged = sum(|e| e.acknowledged);
    let dequeue_count = sum(|e| e.dequeued);
    let lost = sum(|e| e.must_be_dequeued.saturating_sub(e.dequeued));
    let remaining = sum(|e| e.acknowledged.saturating_sub(e.dequeued)) - lost;
    let unexpected = sum(|e| if e.attempts == 0 { e.dequeued } else { 0 });
    let duplicated = sum(|e| if e.attempts == 0 { 0 } else { e.dequeued.saturating_sub(e.attempts) });
    let recovered = sum(|e| e.dequeued.min(e.attempts).saturating_sub(e.acknowledged));

    for (name, count) in [
        ("enqueues", attempts),
        ("acknowledged", acknowledged),
        ("dequeues", dequeue_count),
        ("lost", lost),
        ("unexpected", unexpected),
        ("duplicated", duplicated),
        ("recovered", recovered),
        ("indeterminate_dequeues", indeterminate_dequeues),
    ] {
        verdict.count(name, count);
    }

    let lost_elements = || elements.iter().filter(|(_, element)| element.must_be_dequeued > element.dequeued);
    let may_hide_any_loss = has_indeterminate_drain || (has_batches && indeterminate_dequeues > 0);
    let is_definitely_lost = !may_hide_any_loss && lost > indeterminate_dequeues;
    if is_definitely_lost && let Some((element, Element { first: Some(enqueue), .. })) = lost_elements().next() {
        verdict.found(Kind::Lost, lost);
        verdict.violations += lost;
        verdict.involve(enqueue.index());
        verdict.explanation.push(format!(
            "{} enqueued {element}, and the enqueue was acknowledged.",
            capitalized(&per_key::operation_label(enqueue))
        ));
        let others = per_key::abbreviated_list(lost_elements().map(|(element, _)| *element));
        verdict.explanation.push(format!("Enqueued and never dequeued: {others}."));
    }

    if unexpected > 0 {
        report_unexpected(&elements, unexpected, &mut verdict);
    }

    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        return verdict;
    }

    if lost > 0 {
        let lost = format!("Clients never dequeued {}", counted(lost, "acknowledged element"));
        let reason = if has_indeterminate_drain {
            format!("{lost}, but an indeterminate drain may account for the loss.")
        } else {
            format!(
                "{lost}, but {} may account for the loss.",
                counted(indeterminate_dequeues, "indeterminate dequeue")
            )
        };
        return verdict.unknown(Reason::Ambiguous, reason);
    }

    if remaining > 0 {
        let remaining = counted(remaining, "element");
        let reason = format!("{remaining} may still be in the queue, which was not drained after the last enqueue.");
        return verdict.unknown(Reason::NotObserved, reason);
    }
    if acknowledged == 0 || dequeue_count == 0 {
        return verdict
            .unknown(Reason::NothingToJudge, "The history has no acknowledged enqueue or no successful dequeue.");
    }

    let also = match (duplicated, recovered) {
        (0, 0) => String::new(),
        _ => format!(" ({duplicated} more than once, and {recovered} more whose enqueue was not acknowledged)"),
    };
    let all = counted(acknowledged, "acknowledged element");
    verdict.because(Judgement::Holds, format!("Checked {all}: all were dequeued{also}."))
}

/// Reports the dequeues of elements that no client enqueued.
fn report_unexpected(elements: &BTreeMap<&Datum, Element<'_, '_>>, unexpected: u64, verdict: &mut Verdict) {
    let mut never_enqueued = elements.iter().filter(|(_, element)| element.attempts == 0);
    verdict.found(Kind::Unexpected, unexpected);
    verdict.violations += unexpected;
    if let Some((element, Element { first: Some(dequeue), .. })) = never_enqueued.next() {
        verdict.involve(dequeue.index());
        let who = capitalized(&per_key::operation_label(dequeue));
        verdict.explanation.push(format!("{who} dequeued {element}, which no client enqueued."));
    }
}
