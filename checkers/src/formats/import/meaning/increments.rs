//! Decides whether the only value of an increment is its amount or the counter's new total.
//!
//! The values are amounts if that explains the reads. Otherwise they are totals if they count the
//! increments, as the replies to Redis's `INCR` do.

use std::collections::BTreeSet;

use super::edits::{Edits, apply, by_key};
use crate::checker::case::Case;
use crate::datatypes::counters::counter;
use crate::formats::import::fields::functions::{counter_step, is_read};
use crate::history::event::EventType;
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::verdict::Judgement;
use crate::verdict::options::CheckOptions;

/// Fewer values than this can count the increments by chance.
const COUNTED_MIN: usize = 3;

pub(super) fn recognize_totals(recording: &mut Recording) {
    // An invocation that was logged separately cannot contain a result.
    if !recording.reading.paired_by_index || !recording.records.iter().any(|record| counter_step(&record.f).is_some()) {
        return;
    }

    let has_reads = recording.records.iter().any(|record| record.kind == EventType::Ok && is_read(&record.f));
    let case = Case { recording: Some(std::mem::take(recording)), ..Case::default() };
    let are_amounts =
        has_reads && (counter::CHECKER.check)(&case, &CheckOptions::default()).judgement == Judgement::Holds;
    *recording = case.recording.unwrap_or_default();

    if !are_amounts {
        apply(recording, read_as_totals);
    }
}

fn read_as_totals<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note = "The value of an increment is read as the new total. If it is the amount, put it in a field `amount`.";
    let is_step = |operation: &&RecordedOperation<'_>| counter_step(operation.f()).is_some();
    let steps = || operations.iter().filter(is_step);
    // An operation without a reply has no total to log, except for a default of 0.
    if steps().any(|step| !step.is_ok() && step.argument().as_int().is_some_and(|value| value != 0)) {
        return;
    }

    let (mut counts, mut rises, mut varies, mut has_reads) = (true, true, false, false);
    for operations in by_key(operations) {
        let result = |operation: &RecordedOperation<'_>| operation.result()?.as_int();
        let values: Vec<i64> = operations.iter().filter(is_step).filter_map(result).collect();
        let distinct: BTreeSet<i64> = values.iter().copied().collect();
        let count = |step: i64| operations.iter().filter(|other| counter_step(other.f()) == Some(step)).count() as i64;
        let (reachable, has_decrements) = (-count(-1)..=count(1), count(-1) > 0);
        let last_read = operations.iter().rev().filter(|operation| is_read(operation.f())).find_map(result);

        counts &= operations.iter().filter_map(result).all(|value| reachable.contains(&value))
            && (has_decrements || distinct.len() * 2 >= values.len());
        rises &= distinct.len() == values.len()
            && (values.is_sorted() || values.len() > 2 * COUNTED_MIN)
            && last_read.is_none_or(|read| values.is_empty() || distinct.last() == Some(&read));
        varies |= distinct.len() > 1;
        has_reads |= last_read.is_some();
    }

    // In Redis, these commands take no amount.
    let is_redis = steps().all(|step| matches!(step.f(), "incr" | "decr"));
    let is_enough = is_redis || steps().count() >= COUNTED_MIN;
    let are_totals = varies && counts && is_enough;
    if are_totals {
        steps().for_each(|step| edits.record(step.invocation).value = Datum::Nil);
    }
    let is_ambiguous = if are_totals { !has_reads && !is_redis } else { varies && rises && is_enough };
    if is_ambiguous {
        edits.caveat = Some(
            "The value of an increment could be its amount or the new total. Log them in the fields `amount` and \
             `result`."
                .to_owned(),
        );
    }
}
