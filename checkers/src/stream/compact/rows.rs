//! Reads an application's log of registers, in which each row is a complete operation.
//!
//! Such rows can be in any order, so they are kept in a small form and sorted. The log is declined if it has
//! anything that the importer would interpret: another function, an ignored field, a condition, or a number
//! that can be spelled in several ways.

use std::io::Read;

use super::CompactCheck;
use super::collectors::{Checked, Collector, RegisterCollector, Request};
use crate::checker::workload::has_repeated_operation;
use crate::formats::import::assembly::intervals::{Interval, schedule};
use crate::formats::import::assembly::sort::origin_note;
use crate::formats::import::options::Settings;
use crate::history::event::EventType;
use crate::history::recording::clients::{ProcessNumbers, is_nemesis};
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::{RecordedOperation, reused_note};
use crate::history::recording::{Process, Record, Recording};
use crate::registers::atomicity::linearizable;
use crate::stream::imported::has_further_meaning;
use crate::util::text::UNIX_TIME_MIN;

/// The peak memory for an operation without its texts: its row, its events and its check.
const OPERATION_BYTES: u64 = 320;

struct Row {
    key: Option<Datum>,
    value: Datum,
    is_read: bool,
}

/// The operations in the order of the file.
#[derive(Default)]
struct Rows {
    all: Vec<Row>,
    intervals: Vec<Interval>,
    processes: ProcessNumbers,
    /// Whether a function is `get` or `put`, whose only default model is `linearizable`.
    has_other_names: bool,
    bytes: u64,
}

/// Checks a log that starts with `sample`. Returns `None` if the log needs all its records.
pub(super) fn check(
    reader: &mut dyn Read,
    sample: &Recording,
    operations: usize,
    settings: &Settings,
    request: Request<'_>,
) -> Option<CompactCheck> {
    let options = (request.options)();
    let has_options =
        options.clock_error > 0 || !options.ignored_functions.is_empty() || settings.options.keyed.is_some();
    let repeats = ["write", "put"].into_iter().any(|f| has_repeated_operation(sample, f));
    if has_options || repeats || !request.asks_only_for(&[linearizable::CHECKER.name]) {
        return None;
    }
    let mut collector = Box::new(RegisterCollector::new(sample, &options)?);

    let mut rows =
        Rows { all: Vec::with_capacity(operations), intervals: Vec::with_capacity(operations), ..Rows::default() };
    let mut is_accepted = true;
    let read = settings.stream(reader, &mut |record, _| {
        is_accepted = is_accepted && rows.add(record).is_some() && rows.bytes <= settings.memory_bytes_max;
        is_accepted
    });
    let (streamed, facts) = read.ok().filter(|(_, facts)| is_accepted && facts.has_plain_rows())?;

    let only_linearizable = [linearizable::CHECKER.name.to_owned()];
    let models = if rows.has_other_names && request.models.is_empty() { &only_linearizable } else { request.models };
    let records = 2 * rows.all.len() as u64;
    let start = rows.intervals.iter().map(|interval| interval.start).min();
    let mut notes = streamed.notes;
    notes.extend(start.filter(|start| *start >= UNIX_TIME_MIN).and_then(origin_note));
    notes.extend(reused_note(rows.collect(&mut collector)?));

    let Checked { verdicts, lattice, case, is_unkeyed_register } = collector.check(Request { models, ..request })?;
    Some(CompactCheck {
        format: streamed.format,
        records,
        description: facts.description,
        notes,
        verdicts,
        lattice,
        case,
        is_unkeyed_register,
    })
}

impl Rows {
    /// Adds an invocation, or the completion that follows it. Returns `None` to decline the log.
    #[inline]
    fn add(&mut self, record: Record) -> Option<()> {
        let is_plain = |value: &Datum| matches!(value, Datum::Nil | Datum::Int(_) | Datum::Str(_));
        if has_further_meaning(&record) || record.version.is_some() || !is_plain(&record.value) {
            return None;
        }
        self.bytes += OPERATION_BYTES / 2 + record.heap_bytes();

        if record.kind != EventType::Invoke {
            let interval = self.intervals.last_mut()?;
            interval.end = record.time?;
            interval.kind = record.kind;
            let row = self.all.last_mut().filter(|row| row.is_read || row.value == record.value)?;
            row.value = record.value;
            return Some(());
        }

        let is_read = matches!(&*record.f, "read" | "get");
        let is_known = if is_read {
            record.value.is_nil()
        } else {
            matches!(&*record.f, "write" | "put") && !record.value.is_nil()
        };
        let is_fault = matches!(&record.process, Process::Named(name) if is_nemesis(name));
        if !is_known || is_fault || !record.key.as_ref().is_none_or(is_plain) {
            return None;
        }
        self.has_other_names |= matches!(&*record.f, "get" | "put");
        self.intervals.push(Interval::new(&record, &record, Some(self.processes.of(&record.process)?)));
        self.all.push(Row { key: record.key, value: record.value, is_read });
        Some(())
    }

    /// Passes the operations to the collector in invocation order. Returns how often a process continued
    /// after an indeterminate operation.
    fn collect(mut self, collector: &mut RegisterCollector) -> Option<u64> {
        let (events, _) = schedule(&mut self.intervals);
        let mut ends = vec![0; self.all.len()];
        for (position, event) in (0..).zip(&events) {
            ends[*event as usize / 2] = position;
        }
        collector.reserve(self.all.len());

        let blank = |f: &str| Record::new(EventType::Invoke, Process::Unnamed, f, Datum::Nil);
        let mut records = ["write", "read"].map(|f| [blank(f), blank(f)]);
        let mut last_rows: Vec<Option<usize>> = vec![None; self.processes.count as usize];
        let mut reused = 0;
        for (position, event) in (0_u32..).zip(events).filter(|(_, event)| event % 2 == 0) {
            let at = event as usize / 2;
            let process = self.intervals[at].process?;
            match last_rows[process as usize].replace(at) {
                Some(last) if ends[last] > position => return None,
                last => reused += u64::from(last.is_some_and(|last| self.intervals[last].kind == EventType::Info)),
            }

            let row = &mut self.all[at];
            let [invocation, completion] = &mut records[usize::from(row.is_read)];
            invocation.index = position.into();
            invocation.process = Process::Client(process.into());
            invocation.key = row.key.take();
            completion.kind = self.intervals[at].kind;
            std::mem::swap(if row.is_read { &mut completion.value } else { &mut invocation.value }, &mut row.value);

            let mut operation = RecordedOperation::begun(invocation, position, 0);
            operation.complete(completion, ends[at]);
            if !collector.add(&operation) {
                return None;
            }
        }
        Some(reused)
    }
}
