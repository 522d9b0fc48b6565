//! Decides the state of registers and counters at the start of a history. An initial value becomes
//! a write that precedes every operation, so that all models take it into account.

use std::collections::{BTreeMap, BTreeSet};

use super::absence::{observed, register_name, stored};
use super::edits::{Edits, by_key};
use crate::fields::reading::Initial;
use crate::fields::{functions, numbers};
use hearsay_history::History;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::recording::conditions::{Condition, Refusal};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_history::recording::{Process, Record};
use hearsay_models::checker::read_results::collects_writes;
use hearsay_models::datatypes::counters::counter;

/// The name of the process that writes the initial values, and of a value that no read reveals.
const INITIAL: &str = "the initial state";
/// With fewer writes than this, the values of a key can all differ by chance.
const UNIQUE_WRITES_MIN: usize = 4;

/// A sign that a key had a value before the history began.
struct Sign {
    value: Datum,
    line: u32,
    /// Whether a client writes the value again after it was overwritten.
    is_restored: bool,
    /// Whether a bug is the likely cause, so that the value counts only if keys were preloaded.
    is_weak: bool,
}

impl Sign {
    fn new(value: Datum, seen_by: &RecordedOperation<'_>) -> Sign {
        Sign { value, line: seen_by.invocation.line, is_restored: false, is_weak: false }
    }
}

pub(super) fn resolve<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let is_step = |it: &RecordedOperation<'_>| counter::sign(it.f()).is_some();
    let is_counter = operations.iter().any(is_step);
    let is_other_type = |it: &RecordedOperation<'_>| match observed(it) {
        Some(value) => is_counter && counter::total(value).is_none(),
        None => !is_step(it) && register_name(it).is_none() && functions::is_function(it.f()),
    };
    let has_data = is_counter || operations.iter().any(|it| register_name(it).is_some());
    if !has_data
        || operations.iter().any(is_other_type)
        || (!is_counter && collects_writes(&History::of(edits.recording)))
    {
        return;
    }

    let find = if is_counter { counter_sign } else { register_sign };
    let keys: Vec<_> = by_key(operations).map(|operations| (operations[0].key(), find(&operations))).collect();
    let signs = || keys.iter().filter_map(|(_, sign)| sign.as_ref());
    // The register models themselves allow 0 in a system that never returns nil.
    let is_zero = |value: &Datum| *value == Datum::Int(0);
    let starts_at_zero = !is_counter
        && !operations.iter().filter_map(observed).any(Datum::is_nil)
        && (operations.iter().filter_map(observed).any(is_zero) || signs().any(|sign| is_zero(&sign.value)));

    // If one key shows a value that exactly one write has, that write is its likely source.
    let mut seen: Vec<&Datum> = signs().map(|sign| &sign.value).collect();
    seen.sort_by(Ord::cmp);
    let mut written: Vec<&Datum> = signs().take(1).flat_map(|_| operations.iter().filter_map(stored)).collect();
    written.sort_by(Ord::cmp);
    let is_unique =
        |all: &[&Datum], value| all.partition_point(|it| *it <= value) - all.partition_point(|it| *it < value) == 1;
    let sign = signs().find(|sign| {
        let is_read_too_early = !sign.is_restored && is_unique(&written, &sign.value) && is_unique(&seen, &sign.value);
        !(sign.is_weak || is_read_too_early || (starts_at_zero && is_zero(&sign.value)))
    });

    let usual = if starts_at_zero { Initial::Value("0".to_owned()) } else { Initial::Empty };
    let plausible = [usual.clone(), Initial::Preloaded];
    let line = sign.map_or(operations[0].invocation.line, |sign| sign.line);
    let plausible = &plausible[..=usize::from(sign.is_some())];
    let meaning = edits.choices.settle("initial", |all| &mut all.initial, plausible, line);
    if meaning == usual {
        return;
    }

    edits.changes.starts_empty = true;
    let write = operations.iter().map(RecordedOperation::f).find(|f| functions::is_write(f)).unwrap_or("write");
    let time = edits.recording.records.iter().filter_map(|record| record.time).min();
    for ((key, sign), operations) in keys.into_iter().zip(by_key(operations)) {
        let value = match (&meaning, sign) {
            (Initial::Value(text), _) => numbers::number(text).unwrap_or_else(|| Datum::text(text)),
            (Initial::Preloaded, Some(sign)) if sign.value.as_name() != Some(INITIAL) => sign.value,
            (Initial::Preloaded, _) if !is_counter && let Some(value) = unwritten_result(&operations) => value.clone(),
            (Initial::Preloaded, Some(sign)) => sign.value,
            _ => continue,
        };
        let f = if is_counter { "increment" } else { write };
        for kind in [EventType::Invoke, EventType::Ok] {
            let record = Record::new(kind, Process::Named(INITIAL.into()), f, value.clone());
            edits.changes.prepended.push(Record { key: key.cloned(), time, ..record });
        }
    }
}

/// Finds the first result that no client wrote. A replica that lags may show an initial value at any time.
fn unwritten_result<'r>(operations: &[RecordedOperation<'r>]) -> Option<&'r Datum> {
    let written: BTreeSet<&Datum> = operations.iter().filter_map(stored).collect();
    operations.iter().filter_map(observed).find(|value| !value.is_nil() && !written.contains(value))
}

/// Finds an operation that saw a value before any write of its key was acknowledged, and that no
/// write explains.
fn register_sign(operations: &[RecordedOperation<'_>]) -> Option<Sign> {
    let mut first_change = u32::MAX;
    for operation in operations {
        if operation.began < first_change && operation.is_ok() && register_name(operation).is_some_and(|f| f != "get") {
            first_change = first_change.min(operation.ended.unwrap_or(u32::MAX));
        }
    }
    let early = || operations.iter().take_while(|operation| operation.began < first_change);
    let horizon = early().filter_map(|operation| operation.ended).max()?;
    let writes = || operations.iter().take_while(|it| it.began < horizon).filter(|it| stored(it).is_some());
    let mut first_writes = BTreeMap::new();
    for write in writes() {
        first_writes.entry(stored(write)).or_insert(write.began);
    }

    let by_value = early().filter(|operation| operation.is_ok()).find_map(|operation| {
        let expected = if let Some(Condition::Value(value)) = Condition::of(operation) { Some(value) } else { None };
        let value = observed(operation).or(expected).filter(|value| !value.is_nil())?;
        let is_written = first_writes.get(&Some(value)).is_some_and(|began| Some(*began) < operation.ended);
        let is_written_again = || operations.iter().any(|it| it.began > first_change && stored(it) == Some(value));
        let is_restored = || is_written_again() && !is_among_unique_values(value, operations);
        (!is_written).then(|| Sign { is_restored: is_restored(), ..Sign::new(value.clone(), operation) })
    });

    let needs_key = |it: &RecordedOperation<'_>| match Condition::of(it) {
        Some(Condition::Value(value)) => value.is_nil() && Refusal::of(it) == Some(Refusal::Mismatch),
        Some(Condition::Present | Condition::Version(1..)) => it.outcome != Outcome::Fail,
        _ => false,
    };
    let created = writes().find(|it| it.outcome != Outcome::Fail && !needs_key(it)).map_or(u32::MAX, |it| it.began);
    let by_presence = early().find(|it| needs_key(it) && it.ended.is_some_and(|ended| ended < created));
    by_value.or(by_presence.map(|it| Sign::new(Datum::text(INITIAL), it)))
}

/// Whether clients write a new value each time, and go on after `value`. Such clients restore nothing.
fn is_among_unique_values(value: &Datum, operations: &[RecordedOperation<'_>]) -> bool {
    let written: Vec<&Datum> = operations.iter().filter_map(stored).collect();
    written.len() >= UNIQUE_WRITES_MIN
        && written.last() != Some(&value)
        && written.iter().collect::<BTreeSet<_>>().len() == written.len()
}

/// Finds a read before the first change of a counter, or else a lowest total that the earlier
/// changes cannot have reached.
fn counter_sign(operations: &[RecordedOperation<'_>]) -> Option<Sign> {
    let changes = || operations.iter().filter(|it| !functions::is_read(it.f()) && it.outcome != Outcome::Fail);
    let first_change = changes().next().map_or(u32::MAX, |change| change.began);
    let sign = |value: i64, seen: &RecordedOperation<'_>| (value != 0).then_some(Sign::new(Datum::Int(value), seen));
    if let Some(read) = operations.iter().find(|it| observed(it).is_some() && it.ended < Some(first_change)) {
        return sign(counter::total(read.value())?, read);
    }

    let amount = |it: &RecordedOperation<'_>| counter::change(it.f(), it.argument());
    let first_end = changes().filter_map(|change| change.ended).min()?;
    let early = || changes().take_while(|change| change.began < first_end);
    let reach = early().map(amount).try_fold(0_u64, |sum, amount| sum.checked_add(amount?.unsigned_abs()))?;
    let before = |it: &RecordedOperation<'_>| {
        it.result().filter(|total| *total != it.argument())?.as_int()?.checked_sub(amount(it)?)
    };
    let totals = early().filter_map(|change| Some((before(change)?, change)));
    match totals.min_by_key(|(value, it)| if amount(it) > Some(0) { *value } else { !*value }) {
        Some((value, first)) => sign(value, first).map(|it| Sign { is_weak: value.unsigned_abs() <= reach, ..it }),
        None => excess_of_reads(operations),
    }
}

/// Finds the lowest initial value with which no read exceeds the changes of a counter.
fn excess_of_reads(operations: &[RecordedOperation<'_>]) -> Option<Sign> {
    // An increment may count from its start, and a decrement must count from its acknowledgment.
    let mut increments = Vec::new();
    let mut decrements = Vec::new();
    for change in operations.iter().filter(|it| !functions::is_read(it.f()) && it.outcome != Outcome::Fail) {
        match i128::from(counter::change(change.f(), change.argument())?) {
            amount @ 0.. => increments.push((change.began, amount)),
            amount if change.is_ok() => decrements.extend(change.ended.map(|ended| (ended, amount))),
            _ => {}
        }
    }
    for sums in [&mut increments, &mut decrements] {
        sums.sort_by(Ord::cmp);
        for at in 1..sums.len() {
            sums[at].1 += sums[at - 1].1;
        }
    }
    let before =
        |sums: &[(u32, i128)], at: u32| sums[..sums.partition_point(|it| it.0 < at)].last().map_or(0, |it| it.1);

    let mut excesses = operations.iter().filter_map(|read| {
        let added = before(&increments, read.ended?);
        let removed = before(&decrements, read.began);
        Some((i128::from(counter::total(observed(read)?)?) - added - removed, added - removed, read))
    });
    let value = excesses.clone().map(|(excess, ..)| excess).max().filter(|excess| *excess > 0)?;
    // Duplicated changes explain a small excess, and a single total may be corrupt.
    let (excess, reach, first) = excesses.next()?;
    let is_weak = excess <= reach || excesses.all(|(.., read)| read.value() == first.value());
    Some(Sign { is_weak, ..Sign::new(Datum::Int(value.try_into().ok()?), first) })
}
