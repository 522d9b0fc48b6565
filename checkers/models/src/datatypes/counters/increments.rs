//! Checks a counter whose increments return a value. Such a counter must be linearizable.
//!
//! Most systems return the new value, but some return the previous value, and some create the
//! counter with the value 0 on the first increment. A history is violated only if it is violated
//! under all of these conventions.
//!
//! If every increment adds 1, each result identifies the operation's *position* in the order of
//! increments: the result 5 belongs to the fifth increment, or to a read between the fifth and the
//! sixth. That check takes O(n log n) time. Other amounts use the linearizability search.

use std::collections::BTreeMap;

use super::counter::{CHECKER, change, has_assignments};
use super::linearizable;
use crate::checker::{final_reads, per_key};
use crate::search::model::{Call, Model, check_as_recorded};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// A convention for the results of increments.
#[derive(Clone, Copy)]
pub(super) struct Convention {
    /// The value of the counter before the first increment.
    pub(super) initial: i128,
    /// Whether an increment returns the value before it instead of the value after it.
    pub(super) returns_previous: bool,
    /// A sentence that states the convention in a verdict.
    pub(super) description: &'static str,
    /// The argument of `--assume` that selects the convention.
    pub(super) assumption: &'static str,
}

impl Convention {
    /// Returns the value that a result shows. A read that finds no counter shows the initial state.
    fn value(self, result: &Datum, is_read: bool) -> Option<i128> {
        result.as_int().map(i128::from).or((is_read && result.is_nil()).then_some(self.initial))
    }
}

const RETURNS_NEW_VALUE: Convention = Convention {
    initial: 0,
    returns_previous: false,
    description: "Each increment returns the new value.",
    assumption: "totals=new",
};
const RETURNS_PREVIOUS_VALUE: Convention = Convention {
    initial: 0,
    returns_previous: true,
    description: "Each increment returns the previous value.",
    assumption: "totals=previous",
};
const FIRST_INCREMENT_CREATES: Convention = Convention {
    initial: -1,
    returns_previous: false,
    description: "The first increment creates the counter with the value 0.",
    assumption: "initial=value:-1",
};

/// Returns the results of the increments and decrements. The list is empty if every result merely
/// echoes its argument, unless the user stated that the results are totals.
pub(crate) fn results(history: &History<'_>, operations: &[PairedOperation<'_>]) -> Vec<i64> {
    let changes = || operations.iter().filter(|operation| change(operation.f(), operation.argument()).is_some());
    let is_informative = |operation: &PairedOperation<'_>| {
        operation.value().as_int().is_some() && operation.value() != operation.argument()
    };
    if !are_totals_stated(history) && !changes().any(is_informative) {
        return Vec::new();
    }
    changes().filter_map(|operation| operation.result()?.as_int()).collect()
}

/// Checks a history in which the increments returned `results`. The usual convention is tried
/// first, and the other two only if the history violates it.
pub(crate) fn check(
    history: &History<'_>,
    operations: &[PairedOperation<'_>],
    results: &[i64],
    options: &CheckOptions,
) -> Verdict {
    let check_with_convention = |convention: Convention| {
        let mut verdict = if has_assignments(operations) {
            linearizable::check(history, Some(convention), options)
        } else if all_add_one(operations) {
            per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
                final_reads::require_success(operations, check_by_position(operations, verdict, convention))
            })
        } else {
            check_as_recorded(CHECKER.name, &convention, history, options)
        };
        verdict.assume(convention.description);
        verdict
    };

    let verdict = check_with_convention(RETURNS_NEW_VALUE);
    if verdict.judgement != Judgement::Violated || are_totals_stated(history) {
        return verdict;
    }

    let previous = check_with_convention(RETURNS_PREVIOUS_VALUE);
    let creates = check_with_convention(FIRST_INCREMENT_CREATES);
    // A result of 0 cannot be a new value if the counter only grows, or if it is the first result.
    let changes = || operations.iter().filter_map(|it| Some((it, change(it.f(), it.argument())?)));
    let starts_at_zero = match changes().find(|(it, _)| it.is_ok()) {
        Some((first, _)) if changes().any(|(_, amount)| amount <= 0) => first.result() == Some(&Datum::Int(0)),
        _ => results.contains(&0),
    };
    if previous.judgement == Judgement::Holds && starts_at_zero {
        return previous;
    }

    let others = [(RETURNS_PREVIOUS_VALUE, &previous), (FIRST_INCREMENT_CREATES, &creates)];
    let possible = others.into_iter().find(|(_, other)| other.judgement != Judgement::Violated);
    match possible {
        Some((convention, _)) => downgrade_to_ambiguous(verdict, convention.description, convention.assumption),
        None if starts_at_zero && previous.violations < verdict.violations => previous,
        None => verdict,
    }
}

/// Whether the user stated the meaning of the results, which are then new values.
pub(super) fn are_totals_stated(history: &History<'_>) -> bool {
    history.source.reading.has_new_totals
}

/// Whether every increment adds 1 and, if it succeeded, returned a number.
pub(super) fn all_add_one(operations: &[PairedOperation<'_>]) -> bool {
    operations.iter().all(|operation| {
        change(operation.f(), operation.argument())
            .is_none_or(|amount| amount == 1 && operation.result().is_none_or(|result| result.as_int().is_some()))
    })
}

/// Turns a violation into an unknown verdict, because the sentence `alternative` might explain it.
pub(crate) fn downgrade_to_ambiguous(violated: Verdict, alternative: &str, assumption: &str) -> Verdict {
    let message = format!(
        "The verdict depends on what the result of an increment means. One possibility is `--assume {assumption}`: \
         {alternative} With `--assume totals=new`, the model is violated:"
    );
    let mut verdict = Verdict::new(&violated.checker).unknown(Reason::Ambiguous, message);
    verdict.explanation.extend(violated.explanation);
    verdict
}

// The sequential specification for the linearizability search. The state is the counter's value.
impl Model for Convention {
    type State = i128;

    fn initial(&self) -> i128 {
        self.initial
    }

    /// Returns the value after the call, or `None` if the call's result is impossible.
    fn step(&self, before: &i128, call: &Call) -> Option<i128> {
        let after = before + i128::from(change(&call.f, &call.argument).unwrap_or(0));
        let expected = if self.returns_previous { *before } else { after };
        let result = call.result.as_ref().and_then(|result| self.value(result, self.only_reads(call)));
        result.is_none_or(|result| result == expected).then_some(after)
    }

    fn only_reads(&self, call: &Call) -> bool {
        change(&call.f, &call.argument).is_none()
    }
}

/// An operation that returned a value.
#[derive(Clone, Copy)]
struct Observation<'o, 'r> {
    /// The number of increments up to and including the operation.
    count: i128,
    /// Whether the operation is a read. A read is ordered after the increment with the same count.
    is_read: bool,
    operation: &'o PairedOperation<'r>,
}

impl Observation<'_, '_> {
    fn position(&self) -> (i128, bool) {
        (self.count, self.is_read)
    }

    fn describe(&self) -> String {
        let verb = if self.is_read { "read" } else { "incremented the counter and received" };
        format!("{} {verb} {}.", capitalized(&per_key::operation_label(self.operation)), self.operation.value())
    }
}

/// Checks the operations on one key, all of whose increments add 1.
///
/// The history is linearizable if no two increments have the same position, positions follow real
/// time, and enough indeterminate increments (those with an unknown outcome) started early enough
/// to fill the positions that no acknowledged increment returned.
pub(super) fn check_by_position(
    operations: &[PairedOperation<'_>],
    mut verdict: Verdict,
    convention: Convention,
) -> Verdict {
    let is_increment = |operation: &PairedOperation<'_>| change(operation.f(), operation.argument()).is_some();
    let observations = operations.iter().filter_map(|operation| {
        let is_read = !is_increment(operation);
        let result = convention.value(operation.result()?, is_read)?;
        let count = result - convention.initial + i128::from(!is_read && convention.returns_previous);
        Some(Observation { count, is_read, operation })
    });
    let observations: Vec<Observation<'_, '_>> = observations.collect();

    let indeterminate =
        operations.iter().filter(|operation| is_increment(operation) && operation.outcome == Outcome::Info);
    let mut indeterminate: Vec<u32> = indeterminate.map(|operation| operation.began).collect();
    indeterminate.sort_by(Ord::cmp);

    let below_start = format!("The value is too low for a counter that starts at {}.", convention.initial);
    let mut increments: BTreeMap<i128, Observation<'_, '_>> = BTreeMap::new();
    // Each entry has the kind of violation, the operations involved, and an explanation.
    let mut violations: Vec<(Kind, Vec<Observation<'_, '_>>, &str)> = Vec::new();
    for increment in observations.iter().filter(|observation| !observation.is_read) {
        if let Some(other) = increments.insert(increment.count, *increment) {
            violations.push((
                Kind::LostUpdate,
                vec![other, *increment],
                "Two increments cannot return the same value.",
            ));
        }
    }

    let counts: Vec<i128> = increments.into_keys().collect();
    let mut by_end = observations.clone();
    by_end.sort_by_key(|observation| observation.operation.ended);
    let mut by_end = by_end.into_iter().peekable();
    // The highest position among the operations that completed before the current one began.
    let mut highest: Option<Observation<'_, '_>> = None;
    for observation in &observations {
        let PairedOperation { began, ended, .. } = *observation.operation;
        while let Some(completed) = by_end.next_if(|other| other.operation.ended < Some(began)) {
            highest = highest.into_iter().chain([completed]).max_by_key(Observation::position);
        }

        let unfilled_positions =
            observation.count - counts.partition_point(|count| *count <= observation.count) as i128;
        if observation.count < i128::from(!observation.is_read) {
            violations.push((Kind::TooLow, vec![*observation], &below_start));
        } else if let Some(earlier) = highest.filter(|earlier| earlier.position() > observation.position()) {
            let explanation =
                "The first operation completed before the second started, so the second value is too low.";
            violations.push((Kind::TooLow, vec![earlier, *observation], explanation));
        } else if unfilled_positions > indeterminate.partition_point(|start| Some(*start) <= ended) as i128 {
            let explanation = "The value is too high: the other increments do not account for all the values below it.";
            violations.push((Kind::TooHigh, vec![*observation], explanation));
        }
    }

    verdict.count("adds", (counts.len() + indeterminate.len()) as u64);
    verdict.count("reads", observations.iter().filter(|observation| observation.is_read).count() as u64);
    verdict.violations = violations.len() as u64;
    for (kind, ..) in &violations {
        verdict.found(*kind, 1);
    }
    if let Some((_, involved, explanation)) = violations.first() {
        for observation in involved {
            verdict.involve(observation.operation.index());
            verdict.explanation.push(observation.describe());
        }
        return verdict.because(Judgement::Violated, *explanation);
    }

    if observations.is_empty() {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::NothingToJudge, "No increment or read of the counter succeeded.");
    }
    let results = counted(observations.len() as u64, "result");
    verdict.because(Judgement::Holds, format!("Checked {results}: one order of the increments explains every value."))
}
