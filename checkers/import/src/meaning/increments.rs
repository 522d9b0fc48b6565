//! Interprets the values of increments, which can be amounts or totals.

use std::collections::BTreeSet;

use super::edits::{Edits, by_key};
use crate::fields::functions::{counter_step, is_read};
use crate::fields::marks::Mark;
use crate::fields::reading::Totals;
use hearsay_history::event::Outcome;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_models::datatypes::counters::counter::change;

/// Fewer values than this can look like totals by chance.
const COUNTED_MIN: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Values {
    Amounts,
    Totals,
    Either,
    /// As totals, the values would need increments by unknown amounts.
    EitherWithSteps,
}

/// Classifies the values by their form. Totals vary, rise with the increments, and include the
/// results of the reads.
pub(super) fn classify(operations: &[RecordedOperation<'_>]) -> Values {
    let is_step = |operation: &&RecordedOperation<'_>| counter_step(operation.f()).is_some();
    let steps = || operations.iter().filter(is_step);
    // An operation without a reply has no total to log, except for a default of 0.
    if steps().any(|step| !step.is_ok() && step.argument().as_int().is_some_and(|value| value != 0)) {
        return Values::Amounts;
    }

    let mut counts = true;
    let mut rises = true;
    let mut varies = false;
    for operations in by_key(operations) {
        let result = |operation: &RecordedOperation<'_>| operation.result()?.as_int();
        let values: Vec<i64> = operations.iter().filter(is_step).filter_map(result).collect();
        let distinct: BTreeSet<i64> = values.iter().copied().collect();
        let (Some(&lowest), Some(&highest)) = (distinct.first(), distinct.last()) else { continue };

        let count = |step: i64| operations.iter().filter(|other| counter_step(other.f()) == Some(step)).count() as i64;
        let start = operations.first().filter(|first| !is_step(first)).and_then(result).unwrap_or(0);
        let reachable = start.saturating_sub(count(-1))..=start.saturating_add(count(1));
        let unanswered = operations.iter().filter(|it| is_step(it) && it.outcome == Outcome::Info).count() as i64;
        let logged = lowest.min(start).saturating_sub(unanswered)..=highest.max(start).saturating_add(unanswered);
        let reads = || operations.iter().filter(|operation| is_read(operation.f())).filter_map(result);

        let are_distinct = count(-1) > 0 || distinct.len() * 2 >= values.len();
        counts &=
            are_distinct && values.iter().all(|it| reachable.contains(it)) && reads().all(|it| logged.contains(&it));
        rises &= are_distinct
            && (values.is_sorted() || count(-1) > 0 || values.len() > 2 * COUNTED_MIN)
            && reads().all(|read| read == start || distinct.contains(&read));
        varies |= distinct.len() > 1 || (start != 0 && lowest != 1);
    }

    // In Redis, these commands take no amount.
    let is_redis = steps().all(|step| matches!(step.f(), "incr" | "decr"));
    let omits_values = steps().any(|step| !step.is_ok());
    let is_possible = varies && (omits_values || ((counts || rises) && (is_redis || steps().count() >= COUNTED_MIN)));
    match (is_possible, counts) {
        (false, _) => Values::Amounts,
        (true, true) if is_redis || omits_values => Values::Totals,
        (true, false) if is_redis && omits_values => Values::Totals,
        (true, false) if !is_redis => Values::EitherWithSteps,
        (true, _) => Values::Either,
    }
}

/// Converts the result of each increment from its meaning to the new total.
pub(super) fn apply_totals<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let steps =
        || operations.iter().filter_map(|it| Some((it, change(it.f(), it.argument())?, it.result()?.as_int()?)));
    let Some((first, ..)) = steps().next() else { return };
    // A few results that equal their amounts may be an echo, or the totals of lost updates.
    let is_open = (2..=COUNTED_MIN).contains(&steps().count()) && steps().all(|(it, ..)| Mark::Echo.of(it).is_some());
    if !is_open && !edits.source.is_total_guessed && edits.source.synonyms.stated.totals.is_empty() {
        return;
    }
    let plausible = [Totals::Ignored, Totals::New];
    let meaning = edits.choices.settle("totals", |all| &mut all.totals, &plausible, first.invocation.line);

    edits.changes.has_new_totals = meaning != Totals::Ignored;
    for (step, amount, result) in steps() {
        let value = match meaning {
            Totals::New => return,
            Totals::Previous => Datum::Int(result.saturating_add(amount)),
            Totals::Ignored => step.argument().clone(),
        };
        edits.record(step.completion.unwrap_or(step.invocation)).value = value;
    }
}
