//! Recognizes a field with sessions that continue from one process to another.
//!
//! A session has one operation at a time. In a concurrent log, few other fields have that property. In a
//! sequential log all fields have it, so the form of the values and finally the name decide.

use std::collections::BTreeSet;

use super::log::{Cell, Cells, Log};
use crate::assembly::intervals;
use crate::fields::reply::text_of;
use crate::fields::roles::Role;
use crate::meaning::edits::Edits;
use crate::schema::audit::is_location;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::{Process, Record};
use hearsay_history::util::hash::{PairInterner, PairMap};

/// If unrelated values would overlap this often, the lack of overlaps is no accident.
const OVERLAPS_MIN: f64 = 5.0;

/// Whether the field is at least as likely to hold the sessions as the processes are.
pub(super) fn rivals_processes(log: &Log<'_, '_>, cells: &Cells<'_, '_>) -> bool {
    log.ignored.has_threads && cells.suggests(Role::Process) && !cells.field.is_thread()
}

/// Returns the line on which a session would move to another process, if the field could hold sessions.
pub(super) fn find(log: &Log<'_, '_>, cells: &Cells<'_, '_>) -> Option<u32> {
    let mut owners = vec![None; cells.distinct()];
    let moves =
        |cell: &&Cell<'_, '_>| *owners[cell.number as usize].get_or_insert(cell.entry.process) != cell.entry.process;
    let follows_process = || cells.depend_on(&|entry| entry.process);
    let divides = || {
        let first = cells.all.first()?;
        if rivals_processes(log, cells) && !follows_process() { Some(first) } else { None }
    };
    let moved: Vec<_> = cells.all.iter().filter(moves).collect();
    let line = moved.first().copied().or_else(divides)?.entry.operation.invocation.line;
    if cells.field.is_thread() || !cells.are_names() {
        return None;
    }

    let overlaps = find_overlaps(log, cells).into_iter().filter(|overlaps| *overlaps).count();
    if cells.suggests(Role::Process) {
        return (overlaps * 4 <= cells.all.len()).then_some(line);
    }
    let by_chance = expected_overlaps(log, cells);
    if by_chance >= OVERLAPS_MIN || overlaps > 0 {
        return (overlaps as f64 * 20.0 <= by_chance).then_some(line);
    }

    let is_rare = cells.all.len() * 2 < log.entries.len() || cells.distinct() * 3 > cells.all.len() * 2;
    if is_rare || cells.are_counts() || is_location(cells.field) || cells.suggests(Role::Node) || is_derived(cells) {
        return None;
    }
    let has_threads = log.ignored.has_threads;
    let is_constant = cells.distinct() == 1;
    let are_small = cells.are_all(|value| matches!(value, Datum::Int(..10)));
    let is_property = cells.describes_requests() && !cells.are_all(is_identifier);

    let is_plausible = if is_property && (is_constant || are_small) {
        false
    } else if follows_process() {
        // A session leaves a process behind, whereas the clients of one host or one test take turns.
        let handovers = BTreeSet::from_iter(moved.iter().map(|cell| cell.entry.process)).len();
        let turns = returns(cells, &|cell| cell.number.into(), &|cell| cell.entry.process);
        match (has_threads, is_constant) {
            (false, true) => turns == 0,
            (false, false) if are_small => false,
            _ => 2 * turns <= handovers,
        }
    } else if !are_small && moved.len().max(switches(cells)) * 4 <= cells.all.len() {
        true
    } else if is_property {
        false
    } else if has_threads {
        !cells.are_common() || cells.are_all(|value| value.as_int() > Some(0))
    } else {
        // Phases follow each other, and shards follow the keys.
        !cells.are_common()
            && returns(cells, &|_| 0, &|cell| cell.number.into()) > 0
            && !cells.depend_on(&|entry| entry.key)
    };
    is_plausible.then_some(line)
}

/// Whether a value looks generated, like `s1` or a UUID, unlike a word, a number, a release or an address.
fn is_identifier(value: &Datum) -> bool {
    value.as_name().is_some_and(|text| text.contains(|letter: char| letter.is_ascii_digit()) && !text.contains('.'))
}

/// Whether the field follows from the function, measures the value, or repeats the key.
fn is_derived(cells: &Cells<'_, '_>) -> bool {
    let has_key = |cell: &Cell<'_, '_>| {
        cell.entry.operation.key().is_some_and(|key| text_of(cell.value).contains(&format!("/{}", text_of(key))))
    };
    let is_size = || {
        cells.are_common()
            && cells.depend_on(&|entry| if entry.value.is_nil() { 0 } else { text_of(entry.value).len() as u64 })
    };
    cells.all.iter().all(has_key)
        || (cells.distinct() > 1 && (cells.depend_on(&|entry| entry.is_read.into()) || is_size()))
}

/// Counts the operations that have another value than the previous operation of their process.
fn switches(cells: &Cells<'_, '_>) -> usize {
    let mut last = PairMap::default();
    cells
        .all
        .iter()
        .filter(|cell| {
            std::mem::replace(last.get_or_insert(cell.entry.process, 0, cell.number), cell.number) != cell.number
        })
        .count()
}

/// Makes each session a process. An operation that overlaps another of its session keeps its process.
pub(super) fn apply(log: &Log<'_, '_>, cells: &Cells<'_, '_>, edits: &mut Edits<'_>) {
    let name = |value| Process::Named(format!("{} {}", cells.field.name, text_of(value)).into());
    let names: Vec<Process> = cells.values.values().iter().map(name).collect();
    let mut records: Vec<Record> = edits.recording.records.iter().map(|record| edits.edited(record)).collect();
    for (cell, _) in cells.all.iter().zip(find_overlaps(log, cells)).filter(|(_, overlaps)| !overlaps) {
        let operation = cell.entry.operation;
        for record in operation.completion.into_iter().flat_map(|completion| [operation.invocation, completion]) {
            records[edits.position(record)].process = names[cell.number as usize].clone();
        }
    }

    // The processes decide the order of records with equal times.
    if log.ignored.has_intervals {
        let pairs = log.operations.iter().filter_map(|it| Some([it.invocation, it.completion?]));
        records = pairs.flatten().map(|record| records[edits.position(record)].clone()).collect();
        edits.changes.is_tied = intervals::order(&mut records);
    }
    edits.changes.regrouped = Some(records);
}

/// Returns the start and the end of the period in which an operation occupies its session.
fn period(log: &Log<'_, '_>, cell: &Cell<'_, '_>) -> [u64; 2] {
    let operation = cell.entry.operation;
    if log.ignored.has_intervals {
        let start = operation.invoked_at().unwrap_or(0);
        return [start, operation.ended_at().unwrap_or(start)];
    }
    // The records are in one vector, so their addresses are in the order of the events.
    [operation.invocation, operation.completion.unwrap_or(operation.invocation)]
        .map(|record| std::ptr::from_ref(record).addr() as u64)
}

/// Returns for each cell whether its operation began during another operation with the same value.
fn find_overlaps(log: &Log<'_, '_>, cells: &Cells<'_, '_>) -> Vec<bool> {
    let mut ends = vec![0; cells.distinct()];
    let overlaps = |cell: &Cell<'_, '_>| {
        let [start, end] = period(log, cell);
        let overlaps = start < ends[cell.number as usize];
        if !overlaps {
            ends[cell.number as usize] = end;
        }
        overlaps
    };
    cells.all.iter().map(overlaps).collect()
}

/// Estimates the number of overlaps if the values had nothing to do with the times.
fn expected_overlaps(log: &Log<'_, '_>, cells: &Cells<'_, '_>) -> f64 {
    let mut frequencies = vec![0.0; cells.distinct()];
    for cell in &cells.all {
        frequencies[cell.number as usize] += 1.0;
    }
    let equal_pairs: f64 = frequencies.iter().map(|count| count * (count - 1.0)).sum();

    let periods: Vec<[u64; 2]> = cells.all.iter().map(|cell| period(log, cell)).collect();
    let later = |(at, [_, end]): (usize, &[u64; 2])| {
        periods[at + 1..].iter().take(16).take_while(|[start, _]| start < end).count()
    };
    let concurrent_pairs: usize = periods.iter().enumerate().map(later).sum();
    concurrent_pairs as f64 * equal_pairs / (periods.len() as f64).powi(2)
}

/// Counts how often, within each `group`, an `attribute` returns to a value that it has left.
fn returns(
    cells: &Cells<'_, '_>,
    group: &dyn Fn(&Cell<'_, '_>) -> u64,
    attribute: &dyn Fn(&Cell<'_, '_>) -> u64,
) -> usize {
    let mut seen = PairInterner::default();
    let mut last = PairMap::default();
    let is_return = |cell: &&Cell<'_, '_>| {
        let (number, is_new) = seen.number(group(cell), attribute(cell));
        std::mem::replace(last.get_or_insert(group(cell), 0, number), number) != number && !is_new
    };
    cells.all.iter().filter(is_return).count()
}
