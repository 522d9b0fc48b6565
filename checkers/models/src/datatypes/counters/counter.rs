//! Checks a counter that starts at zero (Jepsen's `checker/counter`).
//!
//! A read must return at least the sum of the adds that were acknowledged before it began, and at
//! most the sum of the adds that had begun when it ended. Failed adds are ignored, and
//! indeterminate adds may count from their start. A decrement reduces the lower bound as soon as it
//! begins, and the upper bound only if it ended before the read began.
//!
//! Unlike in Jepsen, a value between the bounds must also be possible: it is the sum of the adds
//! that must count and of some adds that may count. A counter that was not found has the value 0.
//!
//! As in Jepsen, a history without reads holds. The verdict is unknown if no operation was
//! acknowledged, or if a value is not an integer.
//!
//! If the increments return values, `datatypes::counters::increments` checks the history
//! instead. A counter that clients also set, reset or delete must be `linearizable`.

use super::sums::{self, BOUNDS_ONLY, RANGES_MAX, Sums};
use super::{increments, linearizable};
use crate::checker::read_results::is_read;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Conflict, Operations, Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Needs, Properties, TimeOrder, final_reads, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::{Function, Outcome};
use hearsay_history::ignorable::is_acknowledgement;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `counter` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "counter",
    meaning: "Each read of a counter is the sum of all adds that were acknowledged before it and of some concurrent or indeterminate adds.",
    source: "Kingsbury, Jepsen: checker/counter",
    domain: Domain::Data(applies, &OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties {
        reads_nil_as_empty: true,
        needs: Needs::FinalState,
        counts: &[("reads", "wrong-sum")],
        ..Properties::SAFETY
    },
    check: |history, context| check(history, context.options, false),
};

/// The substitute for `linearizable` on a history of counters.
pub(crate) const LINEARIZABLE: Checker =
    Checker { check: |history, context| check(history, context.options, true), ..CHECKER };

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary {
    conflicts,
    ..Vocabulary::of(&[
        Signature { matches: |op| is_read(op.f()), argument: Shape::Nothing, result: INTEGER },
        CHANGE,
        Signature { matches: |op| is_delete(op.f()), argument: Shape::Nothing, result: Shape::Acknowledgement },
        Signature { matches: |op| is_assignment(op.f()), argument: INTEGER, result: Shape::Acknowledgement },
    ])
};

/// An increment or a decrement.
pub(crate) const CHANGE: Signature = Signature {
    matches: |op| sign(op.f()).is_some(),
    argument: INTEGER,
    result: Shape::Custom("an acknowledgment or the value of the counter", |value, operation| {
        value.as_int().is_some() || is_acknowledgement(value, operation)
    }),
};

const INTEGER: Shape = Shape::Custom("an integer", |value, _| matches!(value, Datum::Nil | Datum::Int(_)));

/// Finds the assignments of a history without increments, which is a history of registers.
fn conflicts(operations: Operations<'_>) -> Vec<Conflict> {
    if operations.iter().any(|op| sign(op.f()).is_some()) {
        return Vec::new();
    }
    let assignments = operations.iter().enumerate().filter(|(_, op)| is_assignment(op.f()));
    assignments.map(|(at, _)| (at, "no client increments a counter")).collect()
}

fn is_delete(f: &str) -> bool {
    Function::of_register(f) == Some(Function::Delete)
}

/// Whether the function sets, resets or deletes the counter.
pub(super) fn is_assignment(f: &str) -> bool {
    f == "reset" || matches!(Function::of_register(f), Some(Function::Write | Function::Delete))
}

/// Returns the value of an assignment. Nil restores the initial state.
pub(super) fn assigned<'r>(assignment: &PairedOperation<'r>) -> &'r Datum {
    if is_delete(assignment.f()) { &Datum::Nil } else { assignment.argument() }
}

pub(super) fn has_assignments(operations: &[PairedOperation<'_>]) -> bool {
    operations.iter().any(|op| op.outcome != Outcome::Fail && is_assignment(op.f()))
}

pub(crate) fn applies(workload: &Workload<'_>) -> bool {
    if workload.has("add") || workload.has("broadcast") {
        return !workload.has("remove") && workload.adds_numbers();
    }
    workload.has_any(|f| sign(f).is_some())
}

/// Checks the results of increments if they return any, and otherwise the reads.
fn check(history: &History<'_>, options: &CheckOptions, must_be_linearizable: bool) -> Verdict {
    // If the records cannot be paired, the check of the reads reports that error.
    let operations = per_key::all_operations(history).unwrap_or_default();
    let check_reads = || {
        if must_be_linearizable || has_assignments(&operations) {
            return linearizable::check(history, None, options);
        }
        per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
            final_reads::require_success(operations, check_key(operations, 0, verdict))
        })
    };

    let results = increments::results(history, &operations);
    if results.is_empty() {
        return check_reads();
    }
    let is_constant = results.len() > 1 && results.iter().all(|result| *result == results[0]);
    let verdict = increments::check(history, &operations, &results, options);
    if verdict.judgement != Judgement::Violated || !is_constant || increments::are_totals_stated(history) {
        return verdict;
    }
    // A result that never varies may be a status code or a row count.
    match check_reads() {
        reads if reads.judgement == Judgement::Violated => reads,
        _ => increments::downgrade_to_ambiguous(verdict, "The result is a status code.", "totals=ignored"),
    }
}

/// The start or end of an add (with its amount) or of a read (with its index among the reads).
enum Event {
    AddBegins(i64, Outcome),
    AddEnds(i64),
    ReadBegins(usize),
    ReadEnds(usize),
}

/// Running totals of the increments and decrements that have started and that were acknowledged.
/// The totals of decrements are negative.
#[derive(Clone, Copy, Default)]
struct Totals {
    started_increments: i128,
    started_decrements: i128,
    acknowledged_increments: i128,
    acknowledged_decrements: i128,
}

/// Returns 1 for a function that increments the counter and -1 for one that decrements it.
pub fn sign(f: &str) -> Option<i64> {
    match f {
        "add" | "increment" | "inc" | "incr" => Some(1),
        "decrement" | "dec" | "decr" => Some(-1),
        _ => None,
    }
}

/// Returns the amount by which a call changes the counter. A call without an argument changes it by
/// one.
pub fn change(f: &str, argument: &Datum) -> Option<i64> {
    sign(f)?.checked_mul(argument.as_int().or(argument.is_nil().then_some(1))?)
}

/// Returns the total that a read's result represents. A counter that was not found is 0.
pub fn total(result: &Datum) -> Option<i64> {
    result.as_int().or(result.is_nil().then_some(0))
}

/// The maximum number of concurrent adds whose combinations are listed for one read.
const CONCURRENT_ADDS_MAX: usize = 256;
/// The maximum number of ranges that those combinations may form.
const CONCURRENT_RANGES_MAX: usize = 512;

/// A read whose value is impossible: its index among the reads, its lower bound and its upper bound.
type WrongRead = (usize, i128, i128);

/// Finds the impossible reads in one pass over the events, which must be in time order.
fn find_wrong_reads(
    events: &[(u32, u8, Event)],
    reads: &[(&PairedOperation<'_>, i128)],
    verdict: &mut Verdict,
) -> Vec<WrongRead> {
    let amounts = || {
        events
            .iter()
            .filter_map(|(.., event)| if let Event::AddBegins(amount, _) = event { Some(*amount) } else { None })
    };
    let unit = sums::common_unit(amounts());
    let is_uniform = amounts().all(|amount| i128::from(amount).abs() <= unit);

    let mut totals = Totals::default();
    let mut indeterminate = Sums::of(Vec::new(), unit, RANGES_MAX);
    // These hold the amounts of the successful adds, before and after their acknowledgment.
    let mut in_flight = Vec::new();
    let mut acknowledged = Vec::new();
    let mut at_start = vec![(totals, 0); reads.len()];
    let mut wrong = Vec::new();
    let mut widest = 0;

    for (.., event) in events {
        match *event {
            Event::AddBegins(amount, outcome) => {
                totals.started_increments += i128::from(amount.max(0));
                totals.started_decrements += i128::from(amount.min(0));
                match outcome {
                    _ if is_uniform => {}
                    Outcome::Ok => in_flight.push(amount),
                    _ => indeterminate.include(amount),
                }
            }
            Event::AddEnds(amount) => {
                totals.acknowledged_increments += i128::from(amount.max(0));
                totals.acknowledged_decrements += i128::from(amount.min(0));
                if let Some(at) = in_flight.iter().position(|other| *other == amount) {
                    acknowledged.push(in_flight.swap_remove(at));
                }
            }
            Event::ReadBegins(at) => at_start[at] = (totals, acknowledged.len()),
            Event::ReadEnds(at) => {
                let value = reads[at].1;
                let (before, count) = at_start[at];
                let lowest = before.acknowledged_increments + totals.started_decrements;
                let highest = totals.started_increments + before.acknowledged_decrements;
                widest = widest.max(highest - lowest);

                let rest = value - before.acknowledged_increments - before.acknowledged_decrements;
                let is_possible = if !(lowest..=highest).contains(&value) || value % unit != 0 {
                    false
                } else if is_uniform || value == lowest || value == highest {
                    true
                } else if in_flight.len() + acknowledged.len() - count > CONCURRENT_ADDS_MAX {
                    verdict.assume(BOUNDS_ONLY);
                    true
                } else {
                    let concurrent =
                        Sums::of([&in_flight[..], &acknowledged[count..]].concat(), unit, CONCURRENT_RANGES_MAX);
                    if !(indeterminate.is_exact && concurrent.is_exact) {
                        verdict.assume(BOUNDS_ONLY);
                    }
                    indeterminate.contains_with(&concurrent, rest)
                };
                wrong.extend((!is_possible).then_some((at, lowest, highest)));
            }
        }
    }

    verdict.measure("bounds_width_max", widest as f64);
    wrong
}

/// Checks the reads of one key against the adds, for a counter that starts at `initial`.
pub(super) fn check_key(operations: &[PairedOperation<'_>], initial: i128, mut verdict: Verdict) -> Verdict {
    // Each entry has a position in the history, a tie-breaking rank, and the event.
    let mut events: Vec<(u32, u8, Event)> = Vec::new();
    let mut reads: Vec<(&PairedOperation<'_>, i128)> = Vec::new();
    let mut adds = 0_u64;
    let mut acknowledged = 0_u64;
    for operation in operations {
        let delta = match operation.f() {
            f if sign(f).is_some() => change(f, operation.argument()),
            f if is_read(f) && operation.is_ok() => {
                let Some(value) = total(operation.value()) else {
                    let value = operation.value();
                    let reason = format!(
                        "{} read {value}, which is not an integer.",
                        capitalized(&per_key::operation_label(operation))
                    );
                    return verdict.unknown(Reason::Malformed, reason);
                };
                acknowledged += 1;
                let ended = operation.ended.expect("a successful operation has ended");
                events.push((operation.began, 1, Event::ReadBegins(reads.len())));
                events.push((ended, 1, Event::ReadEnds(reads.len())));
                reads.push((operation, i128::from(value) - initial));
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
        events.push((operation.began, 0, Event::AddBegins(amount, operation.outcome)));
        if operation.is_ok() {
            acknowledged += 1;
            events.push((operation.ended.expect("a successful operation has ended"), 2, Event::AddEnds(amount)));
        }
    }
    events.sort_by_key(|(position, order, _)| (u64::from(*position), u64::from(*order)));

    let wrong = find_wrong_reads(&events, &reads, &mut verdict);
    let kind = |&(at, lowest, highest): &WrongRead| match reads[at].1 {
        value if value < lowest => Kind::TooLow,
        value if value > highest => Kind::TooHigh,
        _ => Kind::ImpossibleSum,
    };
    verdict.count("adds", adds);
    verdict.count("reads", reads.len() as u64);
    verdict.count("reads_out_of_bounds", wrong.iter().filter(|read| kind(read) != Kind::ImpossibleSum).count() as u64);
    verdict.violations = wrong.len() as u64;
    for read in &wrong {
        verdict.found(kind(read), 1);
    }

    if let Some(&(at, lowest, highest)) = wrong.first() {
        let (read, value) = reads[at];
        let [value, lowest, highest] = [value, lowest, highest].map(|sum| initial + sum);
        verdict.involve(read.index());
        let reader = capitalized(&per_key::operation_label(read));
        verdict.explanation.push(if read.value().is_nil() {
            format!("{reader} did not find the counter, which counts as a read of 0.")
        } else {
            format!("{reader} read {value}.")
        });

        let reason = if value < lowest {
            format!(
                "The value must be at least {lowest}, given the adds that were acknowledged before the read started."
            )
        } else if value > highest {
            format!("The value must be at most {highest}, given the adds that had started when the read completed.")
        } else {
            format!("The value lies between {lowest} and {highest}, but no combination of the adds produces it.")
        };
        return verdict.because(Judgement::Violated, reason);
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
