//! Checks a counter that starts at zero (Jepsen's `checker/counter`).
//!
//! A read must return at least the sum of the adds that were acknowledged before it began, and at
//! most the sum of the adds that had begun when it ended. Failed adds are ignored, and
//! indeterminate adds may count from their start. A decrement reduces the lower bound as soon as it
//! begins, and the upper bound only if it ended before the read began.
//!
//! As in Jepsen, a history without reads holds. The verdict is unknown if no operation was
//! acknowledged, or if a value is not an integer.
//!
//! If the increments return values, [`crate::datatypes::counters::increments`] checks the history
//! instead.

use super::increments;
use crate::checker::case::Case;
use crate::checker::read_results::is_read;
use crate::checker::shape::{Shape, is_acknowledgement};
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder, per_key};
use crate::datatypes::sets::removals;
use crate::history::event::Outcome;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text::{capitalized, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The `counter` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "counter",
    meaning: "Each read of a counter lies between the sum of the acknowledged adds and the sum of all attempted adds.",
    source: "Kingsbury, Jepsen: checker/counter",
    domain: Domain::Data(applies),
    order: TimeOrder::Needed,
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary::of(&[
    Signature { matches: |op| is_read(op.f()), argument: Shape::Nothing, result: INTEGER },
    Signature {
        matches: |op| sign(op.f()).is_some(),
        argument: INTEGER,
        result: Shape::Custom("an acknowledgment or the value of the counter", |value, operation| {
            value.as_int().is_some() || is_acknowledgement(value, operation)
        }),
    },
]);

const INTEGER: Shape = Shape::Custom("an integer", |value, _| matches!(value, Datum::Nil | Datum::Int(_)));

fn applies(workload: &Workload<'_>) -> bool {
    if workload.has("add") || workload.has("broadcast") {
        return !removals::applies(workload) && workload.adds_numbers();
    }
    workload.has_any(|f| sign(f).is_some())
}

/// Checks the results of increments if they return any, and otherwise the bounds of each read.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let check_bounds = || per_key::check_each_key(CHECKER.name, case, check_key);
    let Some(Ok(operations)) = case.recording.as_ref().map(|recording| recording.operations()) else {
        return check_bounds();
    };
    let results = increments::results(&operations.all);
    if results.is_empty() {
        return check_bounds();
    }
    let is_constant = results.len() > 1 && results.iter().all(|result| *result == results[0]);
    let verdict = increments::check(case, &operations.all, &results, options);
    if verdict.judgement != Judgement::Violated || !is_constant {
        return verdict;
    }
    // A result that never varies may be a status code or a row count.
    match check_bounds() {
        bounds if bounds.judgement == Judgement::Violated => bounds,
        _ => increments::downgrade_to_ambiguous(verdict, "The result is a status code."),
    }
}

/// The start or end of an add (with its amount) or of a read (with its index among the reads).
enum Event {
    AddBegins(i64),
    AddEnds(i64),
    ReadBegins(usize),
    ReadEnds(usize),
}

/// Running totals of the increments and decrements that have started and that were acknowledged.
/// The totals of decrements are negative.
#[derive(Clone, Copy, Default)]
struct Sums {
    started_increments: i128,
    started_decrements: i128,
    acknowledged_increments: i128,
    acknowledged_decrements: i128,
}

/// Returns 1 for a function that increments the counter and -1 for one that decrements it.
fn sign(f: &str) -> Option<i64> {
    match f {
        "add" | "increment" | "inc" | "incr" => Some(1),
        "decrement" | "dec" | "decr" => Some(-1),
        _ => None,
    }
}

/// Returns the amount by which a call changes the counter. A call without an argument changes it by
/// one.
pub(crate) fn change(f: &str, argument: &Datum) -> Option<i64> {
    sign(f)?.checked_mul(argument.as_int().or(argument.is_nil().then_some(1))?)
}

/// Checks the reads of one key against their bounds, in one pass over the events in time order.
fn check_key(operations: &[RecordedOperation<'_>], mut verdict: Verdict) -> Verdict {
    // Each entry has a position in the history, a tie-breaking rank, and the event.
    let mut events: Vec<(u32, u8, Event)> = Vec::new();
    let mut reads: Vec<(&RecordedOperation<'_>, i128)> = Vec::new();
    let (mut adds, mut acknowledged) = (0_u64, 0_u64);
    for operation in operations {
        let delta = match operation.f() {
            f if sign(f).is_some() => change(f, operation.argument()),
            // A read of nil constrains nothing.
            f if is_read(f) && operation.is_ok() && !operation.value().is_nil() => {
                let Some(value) = operation.value().as_int() else {
                    let value = operation.value();
                    let reason = format!(
                        "{} read {value}, which is not an integer.",
                        capitalized(&per_key::operation_label(operation))
                    );
                    return verdict.unknown(Reason::Malformed, reason);
                };
                acknowledged += 1;
                let ended = operation.ended.expect("an operation that is ok has ended");
                events.push((operation.began, 1, Event::ReadBegins(reads.len())));
                events.push((ended, 1, Event::ReadEnds(reads.len())));
                reads.push((operation, i128::from(value)));
                continue;
            }
            _ => continue,
        };
        let Some(amount) = delta else {
            let value = operation.argument();
            let reason = format!(
                "{} added {value}, which is not an integer.",
                capitalized(&per_key::operation_label(operation))
            );
            return verdict.unknown(Reason::Malformed, reason);
        };
        if operation.outcome == Outcome::Fail {
            continue;
        }
        adds += 1;
        // At equal positions, order the events so that the read's bounds are widest.
        events.push((operation.began, 0, Event::AddBegins(amount)));
        if operation.is_ok() {
            acknowledged += 1;
            events.push((operation.ended.expect("an operation that is ok has ended"), 2, Event::AddEnds(amount)));
        }
    }
    events.sort_by_cached_key(|(position, order, _)| (u64::from(*position), u64::from(*order)));
    let mut sums = Sums::default();
    let mut sums_at_start = vec![Sums::default(); reads.len()];
    // Each entry has the index of a read, its lower bound and its upper bound.
    let mut out_of_bounds: Vec<(usize, i128, i128)> = Vec::new();
    let mut widest = 0;
    for (_, _, event) in events {
        match event {
            Event::AddBegins(amount) if amount >= 0 => sums.started_increments += i128::from(amount),
            Event::AddBegins(amount) => sums.started_decrements += i128::from(amount),
            Event::AddEnds(amount) if amount >= 0 => sums.acknowledged_increments += i128::from(amount),
            Event::AddEnds(amount) => sums.acknowledged_decrements += i128::from(amount),
            Event::ReadBegins(at) => sums_at_start[at] = sums,
            Event::ReadEnds(at) => {
                let value = reads[at].1;
                let lowest = sums_at_start[at].acknowledged_increments + sums.started_decrements;
                let highest = sums.started_increments + sums_at_start[at].acknowledged_decrements;
                widest = widest.max(highest - lowest);
                if value < lowest || value > highest {
                    out_of_bounds.push((at, lowest, highest));
                }
            }
        }
    }
    verdict.count("adds", adds);
    verdict.count("reads", reads.len() as u64);
    verdict.count("reads_out_of_bounds", out_of_bounds.len() as u64);
    verdict.measure("bounds_width_max", widest as f64);
    verdict.violations = out_of_bounds.len() as u64;
    if let Some((at, lowest, highest)) = out_of_bounds.first() {
        let (read, value) = reads[*at];
        let low = out_of_bounds.iter().filter(|(at, lowest, _)| reads[*at].1 < *lowest).count() as u64;
        let high = out_of_bounds.len() as u64 - low;
        let mut kinds = [("too-low", low), ("too-high", high)];
        if value > *highest {
            kinds.reverse();
        }
        kinds.into_iter().filter(|(_, count)| *count > 0).for_each(|(kind, count)| verdict.found(kind, count));
        verdict.involve(read.index());
        let reader = capitalized(&per_key::operation_label(read));
        verdict.explanation.push(format!("{reader} read {value}."));
        return verdict.because(
            Judgement::Violated,
            if value < *lowest {
                format!(
                    "The value must be at least {lowest}, given the adds that were acknowledged before the read started."
                )
            } else {
                format!("The value must be at most {highest}, given the adds that had started when the read completed.")
            },
        );
    }
    if acknowledged == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::NothingToJudge, "No add or read of the counter succeeded.");
    }
    if reads.is_empty() {
        let adds = counted(adds, "add");
        return verdict.because(
            Judgement::Holds,
            format!("The history has {adds} and no reads, so nothing contradicts the model."),
        );
    }
    let reads = counted(reads.len() as u64, "read");
    verdict.because(
        Judgement::Holds,
        format!("Checked {reads} against {}: every value is within the bounds.", counted(adds, "add")),
    )
}
