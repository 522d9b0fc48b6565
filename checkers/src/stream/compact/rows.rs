//! Reads an application's log of registers, in which each row is a complete operation.
//!
//! Such rows can be in any order, so they are kept in a small form and sorted. The log is declined if it has
//! anything that the importer would interpret: another function, an ignored field, a condition, or a number
//! that can be spelled in several ways.

use std::io::Read;

use super::CompactCheck;
use super::collectors::Request;
use crate::stream::imported::has_further_meaning;
use hearsay_history::History;
use hearsay_history::event::EventType;
use hearsay_history::paired::Source;
use hearsay_history::recording::clients::{ProcessNumbers, is_nemesis};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::interpretation::NilReads;
use hearsay_history::recording::{Process, Record, Recording};
use hearsay_history::sources::StreamBuilder;
use hearsay_history::util::text::UNIX_TIME_MIN;
use hearsay_import::assembly::intervals::{Interval, schedule};
use hearsay_import::assembly::sort::origin_note;
use hearsay_import::options::Settings;
use hearsay_models::checker::case::Case;
use hearsay_models::checker::workload::has_repeated_operation;
use hearsay_models::registers::atomicity::linearizable;
use hearsay_models::selection::check::note_alias;
use hearsay_models::selection::lattice;
use hearsay_models::verdict::options::CheckOptions;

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
    let repeats = |history: &History<'_>| ["write", "put"].into_iter().any(|f| has_repeated_operation(history, f));
    let sample = History::of(sample);
    let has_empty_reads = sample.nil_reads(options.nil_reads) != NilReads::Absent || sample.starts_at_zero();
    if has_options || has_empty_reads || repeats(&sample) || !request.asks_only_for(&[linearizable::CHECKER.name]) {
        return None;
    }

    let mut rows =
        Rows { all: Vec::with_capacity(operations), intervals: Vec::with_capacity(operations), ..Rows::default() };
    let mut is_accepted = true;
    let read = settings.stream(reader, &mut |record, _| {
        is_accepted = is_accepted && rows.add(record.take()).is_some() && rows.bytes <= settings.memory_bytes_max;
        is_accepted
    });
    let (streamed, facts) = read.ok().filter(|(_, facts)| is_accepted && facts.has_plain_rows())?;

    let has_lattice = request.models.is_empty() && !rows.has_other_names;
    let records = 2 * rows.all.len() as u64;
    let start = rows.intervals.iter().map(|interval| interval.start).min();
    let mut notes = streamed.notes;
    notes.extend(start.filter(|start| *start >= UNIX_TIME_MIN).and_then(origin_note));
    let (history, pairing_notes) =
        rows.in_order()?.finish(Source { format: Some(streamed.format), ..Source::default() });
    notes.extend(pairing_notes);

    // Only the records can explain a violation, or doubt it because of an initial value.
    let real_time_writes = options.real_time_writes || request.models.is_empty();
    if history.starts_at_zero() || !real_time_writes || repeats(&history) {
        return None;
    }
    let options = CheckOptions { real_time_writes, ..options };
    let verdict = linearizable::prove_by_zones(history.registers().ok()?, false, &options)?;
    let lattice = has_lattice.then(|| lattice::of_linearizable(verdict.clone()));
    let verdicts = match (&lattice, request.models) {
        (Some(lattice), _) => lattice.verdicts(),
        (None, []) => vec![verdict],
        (None, names) => names.iter().map(|name| note_alias(verdict.clone(), name)).collect(),
    };
    let case = Case { streamed: Some(history), ..Case::default() };
    Some(CompactCheck {
        format: streamed.format,
        records,
        description: facts.description,
        notes,
        verdicts,
        lattice,
        case,
    })
}

impl Rows {
    /// Adds an invocation, or the completion that follows it. Returns `None` to decline the log.
    #[inline]
    fn add(&mut self, record: Record) -> Option<()> {
        let is_plain = |value: &Datum| matches!(value, Datum::Nil | Datum::Int(_) | Datum::Str(_));
        if has_further_meaning(&record) || !is_plain(&record.value) {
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

    /// Returns the events in the order of their times, or `None` if two operations of a process overlap.
    fn in_order(mut self) -> Option<StreamBuilder> {
        let (events, _) = schedule(&mut self.intervals);
        let mut builder = StreamBuilder::expecting(self.all.len());
        let names = ["write", "read"].map(|f| Record::new(EventType::Invoke, Process::Unnamed, f, Datum::Nil));
        for (index, event) in (0..).zip(events) {
            let interval = &self.intervals[event as usize / 2];
            let row = &mut self.all[event as usize / 2];
            let is_completion = event % 2 == 1;
            let process = u64::from(interval.process?);
            let mut record = Record {
                index,
                kind: if is_completion { interval.kind } else { EventType::Invoke },
                process: Process::Client(process),
                key: row.key.take(),
                value: if is_completion == row.is_read {
                    std::mem::replace(&mut row.value, Datum::Nil)
                } else {
                    Datum::Nil
                },
                ..names[usize::from(row.is_read)].clone()
            };
            if !builder.push(&mut record, Some(process)) {
                return None;
            }
        }
        Some(builder)
    }
}
