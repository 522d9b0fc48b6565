//! Recognizes a field with the values that reads returned. The field `value` then has what the test expected.

use super::log::{Cell, Cells, FEW, Log};
use crate::fields::marks::Mark;
use crate::fields::{numbers, outcome};
use crate::meaning::edits::Edits;
use crate::schema::expectations::is_filled;
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;
use hearsay_models::checker::shape::is_composite;

/// A value is recent if at most this many changes of its key separate its write from a read.
const RECENT_CHANGES: u32 = 4;

/// Returns the line of a read whose result the field would change, if the field could hold results.
pub(super) fn find(log: &Log<'_, '_>, cells: &Cells<'_, '_>) -> Option<u32> {
    let has_result = |cell: &&Cell<'_, '_>| {
        cell.entry.is_read && (cell.entry.operation.is_ok() || is_written(log, cell)) && !is_absent(log, cell)
    };
    let reads: Vec<&Cell<'_, '_>> = cells.all.iter().filter(has_result).collect();
    // A field of mismatches can hold values that nobody wrote, in the form of the expected values.
    let is_rare = reads.len() == cells.all.len() && reads.len() * FEW < log.entries.len();
    let is_corrupt = |read: &Cell<'_, '_>| {
        let texts = read.value.as_name().zip(read.entry.value.as_name());
        let stem = |text: &str| text.replace(|letter: char| letter.is_ascii_digit(), "");
        is_rare && texts.is_some_and(|(own, expected)| stem(own) == stem(expected))
    };
    let is_large_number = |read: &&Cell<'_, '_>| read.value.as_int() > Some(999) && read.entry.value.as_int().is_some();
    let has_corrupt_numbers =
        is_rare && reads.iter().all(is_large_number) && !cells.describes_requests() && !cells.are_durations();
    let is_plausible = if has_corrupt_numbers {
        true
    } else if cells.are_common() {
        exceeds_chance(log, cells, &reads)
    } else {
        reads.iter().filter(|read| read.value == read.entry.value || is_written(log, read) || is_corrupt(read)).count()
            * 2
            >= reads.len()
            && reads.iter().any(|read| read.value.items() != Some(&[]))
    };
    if reads.is_empty() || !is_plausible {
        return None;
    }

    let is_partial = is_partial(cells);
    let differs = |at: &usize| {
        let entry = &log.entries[*at];
        result(log, cells, is_partial, *at).is_some_and(|result| result != entry.value || !entry.operation.is_ok())
    };
    (0..log.entries.len()).find(differs).map(|at| log.operations[at].invocation.line)
}

pub(super) fn apply(log: &Log<'_, '_>, cells: &Cells<'_, '_>, edits: &mut Edits<'_>) {
    let is_partial = is_partial(cells);
    for (at, operation) in log.operations.iter().enumerate() {
        let result = result(log, cells, is_partial, at).filter(|result| Some(*result) != operation.result());
        if let Some((result, completion)) = result.zip(operation.completion) {
            let record = edits.record(completion);
            Mark::remove_all(record);
            record.kind = EventType::Ok;
            record.value = result.clone();
            record.error = None;
        }
    }
}

/// Whether an empty cell says nothing, because the field has only the mismatches or describes some requests.
fn is_partial(cells: &Cells<'_, '_>) -> bool {
    cells.describes_requests() || !cells.all.iter().any(|cell| cell.entry.is_read && cell.value == cell.entry.value)
}

/// Returns the result that the field gives an operation. A read that did not succeed needs a written value.
fn result<'l>(log: &'l Log<'_, '_>, cells: &Cells<'l, '_>, is_partial: bool, at: usize) -> Option<&'l Datum> {
    let entry = Some(&log.entries[at]).filter(|entry| entry.is_read)?;
    match cells.get(at) {
        Some(cell) if !entry.operation.is_ok() && !is_filled(cell.value) => None,
        Some(cell) if let Some(writer) = log.writer(entry.key, cell.value) => Some(writer.value),
        _ if !entry.operation.is_ok() => None,
        Some(cell) if !is_absent(log, cell) => Some(cell.value),
        None if is_partial => None,
        _ => Some(&Datum::Nil),
    }
}

fn is_absent(log: &Log<'_, '_>, cell: &Cell<'_, '_>) -> bool {
    let is_not_found =
        || cell.value.as_name().is_some_and(|text| outcome::of_word(text) == Some(outcome::Signal::NotFound));
    (numbers::may_mean_absent(cell.value) || is_not_found()) && cell.value != cell.entry.value && !is_written(log, cell)
}

/// Whether the cell has a value that was written to its key, or a collection of such values.
fn is_written(log: &Log<'_, '_>, cell: &Cell<'_, '_>) -> bool {
    let is_known = |value: &Datum| log.writer(cell.entry.key, value).is_some();
    match (cell.value.items(), cell.entry.value.items()) {
        (Some(items), Some(_)) => {
            is_known(cell.value) || items.iter().filter(|item| is_known(item)).count() * 2 >= items.len()
        }
        (None, Some(_)) => false,
        _ => is_known(cell.value),
    }
}

/// Whether numbers follow the data more closely than counts and measurements would.
fn exceeds_chance(log: &Log<'_, '_>, cells: &Cells<'_, '_>, reads: &[&Cell<'_, '_>]) -> bool {
    let mut frequencies = vec![0; cells.distinct()];
    for read in reads {
        frequencies[read.number as usize] += 1;
    }
    let distinct = frequencies.iter().filter(|count| **count > 0).count();
    let scalars = reads.iter().map(|read| read.entry.value).filter(|value| !is_composite(value));
    let by_chance =
        scalars.filter_map(|value| cells.values.find(value)).map(|number| frequencies[number as usize]).sum::<usize>()
            / reads.len().max(1);
    let equal = reads.iter().filter(|read| read.value == read.entry.value).count();

    // Next to a change, a result is empty, an acknowledgment or a copy of the argument.
    let changes = || {
        cells.all.iter().filter(|cell| !cell.entry.is_read && cell.value.as_int().is_some() && is_filled(cell.value))
    };
    let is_of_reads = changes().all(|cell| cell.value == cell.entry.value);
    if equal > FEW && equal > by_chance && equal * 2 > reads.len() + by_chance && (is_of_reads || distinct > FEW) {
        return true;
    }

    let is_recent = |read: &Cell<'_, '_>| match log.writer(read.entry.key, read.value) {
        _ if read.value == read.entry.value => true,
        Some(writer) => {
            is_written(log, read)
                && (writer.changes.abs_diff(read.entry.changes) <= RECENT_CHANGES || read.value.as_int() > Some(999))
        }
        None => false,
    };
    let recent = reads.iter().filter(|read| is_recent(read)).count();
    if reads.len() > 2 * FEW {
        return is_of_reads && distinct > FEW && (recent * 4 > reads.len() * 3 || equal > FEW * (by_chance + 1));
    }

    // The total of a counter is not a written value.
    let is_total = |read: &&Cell<'_, '_>| {
        let is_sum = log.writer(read.entry.key, read.entry.value).is_none();
        is_sum
            && read
                .value
                .as_int()
                .zip(read.entry.value.as_int())
                .is_some_and(|(own, other)| own.abs_diff(other) <= other.unsigned_abs() / 2)
    };
    let is_early = |read: &&Cell<'_, '_>| {
        read.value != read.entry.value
            && (read.entry.changes == 0
                || log
                    .writer(read.entry.key, read.value)
                    .is_some_and(|it| Some(it.operation.began) > read.entry.operation.ended))
    };
    let is_serial_number = cells.distinct() == log.entries.len();
    if is_serial_number || reads.iter().any(is_early) {
        return false;
    }
    let fits = recent == reads.len()
        || equal * 3 >= reads.len() * 2
        || reads.iter().all(|read| read.value == read.entry.value || is_total(read));
    let is_constant = distinct == 1 && (reads.len() > FEW || (cells.distinct() == 1 && changes().count() > 0));
    is_of_reads
        && fits
        && !is_constant
        && (equal > 2 && distinct > 2 && recent == reads.len() || !cells.describes_requests())
        && !cells.are_durations()
}
