//! Streams an imported history as register events. The events match what
//! [`Registers::from_recording`] would produce, and times are positions in the recording.
//!
//! [`survey`] first determines the properties that depend on the complete file: whether values are
//! key-value pairs, whether they are all integers, whether registers start at 0, and whether the
//! operations are on registers at all. Only the texts of non-integer values grow with the history,
//! and they have a limit.
//!
//! Records that are out of order, records without a process number and completions without an
//! invocation cannot be streamed. They require the complete history in memory.
//!
//! [`Registers::from_recording`]: crate::registers::Registers::from_recording

use std::collections::BTreeMap;
use std::io::{self, Read};

use crate::checker::shape::is_composite;
use crate::formats::import::error::ImportError;
use crate::formats::import::options::Settings;
use crate::formats::import::ordered::{Declined, FileSummary, Place, read_records};
use crate::history::event::{EventType, Function, ProcessId};
use crate::history::nil_reads;
use crate::history::recording::Record;
use crate::history::recording::clients::ByProcess;
use crate::history::recording::conditions::is_conditional;
use crate::history::recording::datum::Datum;
use crate::history::recording::interpretation::NilReads;
use crate::history::recording::pairing::{ClientState, Step, reused_note};
use crate::history::registers::Clock;
use crate::history::registers::events::{Events, RegisterEvent};
use crate::history::registers::from_recording::register_function;
use crate::selection::promised::has_lin_kv_error;
use crate::util::hash::Interner;
use crate::util::text::capitalized;

/// The key of a register that has none.
const NO_KEY: &str = "register";

/// The properties of a file that require reading all of it.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) records: u64,
    pub(crate) notes: Vec<String>,
    is_keyed: bool,
    /// Whether all values are non-negative integers.
    is_plain: bool,
    /// The meaning of successful nil reads, or `None` if there are none.
    pub(crate) nil_reads: Option<NilReads>,
    /// The number of reads that returned a value.
    pub(crate) observations: u64,
    may_read_initial_zero: bool,
    /// The earliest position at which 0 may have been written to each key.
    written_zeros: BTreeMap<Box<str>, u32>,
}

/// Reads a file to determine its [`Survey`].
pub(crate) fn survey(
    file: io::Result<impl Read>,
    settings: &Settings,
    is_keyed: bool,
    nil_reads: Option<NilReads>,
) -> Result<Survey, Declined> {
    let mut survey = Survey { is_keyed, is_plain: true, ..Survey::default() };
    let mut has_nil_read = false;
    let mut is_bare = true;
    let mut writes_collections = false;
    let mut collection_read = None;
    let (summary, unfinished) = read_operations(file, settings, is_keyed, &mut |record, _, open| {
        is_bare &= nil_reads::is_bare(record);
        writes_collections |= is_composite(&open.invocation.value);
        if record.kind == EventType::Ok && open.f == Function::Read {
            has_nil_read |= record.value.is_nil();
            survey.observations += u64::from(!record.value.is_nil());
            collection_read = collection_read.or(is_composite(&record.value).then_some(record.line));
            survey.may_read_initial_zero |= record.value == Datum::Int(0) && !settings.starts_empty;
        }
        if matches!(record.kind, EventType::Invoke | EventType::Ok) {
            survey.is_plain &= matches!(record.value, Datum::Nil | Datum::Int(0..));
        }
        if matches!(record.kind, EventType::Ok | EventType::Info) {
            survey.note_zero(open);
        }
        Ok(())
    })?;

    // The models were selected from a sample, which may end before the first read.
    if !writes_collections && let Some(line) = collection_read {
        let why = format!("Line {line}: this read returns a collection, so the writes may add elements to a set.");
        return Err(Declined::NeedsMemory(why));
    }
    for open in &unfinished {
        survey.note_zero(open);
    }

    let by_format = || nil_reads::default_for_format(summary.format, summary.has_indices, is_bare);
    let nil_reads = has_nil_read.then(|| nil_reads.unwrap_or_else(by_format));
    Ok(Survey { records: summary.records, notes: summary.notes, nil_reads, ..survey })
}

impl Survey {
    /// If registers start at 0, returns the earliest position at which 0 may have been written to
    /// each key.
    pub(crate) fn zeros(&self) -> Option<&BTreeMap<Box<str>, u32>> {
        (self.may_read_initial_zero && self.nil_reads != Some(NilReads::Absent)).then_some(&self.written_zeros)
    }

    /// Records the position of an operation that may have taken effect, if it writes 0.
    fn note_zero(&mut self, open: &Open) {
        if open.f == Function::Write && open.invocation.value == Datum::Int(0) {
            let first = self.written_zeros.entry(open.key.as_str().into()).or_insert(u32::MAX);
            *first = (*first).min(open.began);
        }
    }
}

/// Whether a record of a register says more than its function, key and value do. Only the check of
/// all records takes that into account.
pub(super) fn has_further_meaning(record: &Record) -> bool {
    record.details.is_some()
        || is_conditional(record)
        || (record.kind == EventType::Ok && record.error.is_some())
        || has_lin_kv_error(record)
}

/// A register operation in flight.
#[derive(Debug)]
struct Open {
    f: Function,
    key: String,
    invocation: Record,
    began: u32,
}

impl Open {
    /// An error explains why the history cannot be streamed as registers.
    fn new(invocation: Record, began: u32) -> Result<Open, String> {
        let Record { line, f: name, key, value, .. } = &invocation;
        let f = match register_function(name) {
            None => {
                return Err(format!(
                    "Line {line}: `{name}` is not a register operation: expected read, write or delete."
                ));
            }
            Some(Function::Write) if value.is_nil() => Function::Delete,
            Some(f) if f == Function::Write || value.is_nil() => f,
            Some(_) => {
                return Err(format!("Line {line}: this {name} has an argument, which no register model expects."));
            }
        };

        let key = key.as_ref().map_or_else(|| NO_KEY.to_owned(), ToString::to_string);
        Ok(Open { f, key, invocation, began })
    }

    /// Requires that a completion adds nothing to the invocation but the result of a read.
    fn require_plain(&self, completion: &Record) -> Result<(), String> {
        let Record { line, kind, f, key, value, .. } = completion;
        if key.is_some() && self.invocation.key.is_none() {
            return Err(format!("Line {line}: the completion has a key, but the invocation has none."));
        }
        if *kind == EventType::Ok && self.f != Function::Read && !value.is_nil() && *value != self.invocation.value {
            return Err(format!("Line {line}: this {f} returns a value other than its argument."));
        }
        Ok(())
    }
}

/// Takes a record with its place and its operation.
type OperationSink<'s> = &'s mut dyn FnMut(&Record, Place, &Open) -> Result<(), String>;

/// Passes each client record of a file to `sink`, and returns the operations that never completed.
fn read_operations(
    file: io::Result<impl Read>,
    settings: &Settings,
    is_keyed: bool,
    sink: OperationSink<'_>,
) -> Result<(FileSummary, Vec<Open>), Declined> {
    let mut reader = file.map_err(|source| Declined::Invalid(ImportError::Io { line: 1, source }))?;
    let mut clients = ByProcess::<ClientState>::default();
    // The key is the position of the invocation. Boxes are cheap for the tree to move.
    let mut in_flight = BTreeMap::<usize, Box<Open>>::new();
    let mut reused = 0;

    let mut summary = read_records(&mut reader, settings, is_keyed, &mut |record, place| {
        let client = clients.of_number(place.client);
        let line = record.line;
        if has_further_meaning(&record) {
            return Err(format!("Line {line}: this record has fields that one pass cannot take into account."));
        }

        let step = client.step(&record, |began| &in_flight[&began].invocation, &mut reused);
        match step.map_err(|error| capitalized(&format!("{error}.")))? {
            Step::Begins => {
                let began = *client.open.insert(place.position as usize);
                let open = in_flight.entry(began).or_insert(Box::new(Open::new(record, place.position)?));
                sink(&open.invocation, place, open)
            }
            Step::Ends(began) => {
                let open = in_flight.remove(&began).expect("the operation is in flight");
                open.require_plain(&record)?;
                sink(&record, place, &open)
            }
            Step::EndsWithoutInvocation => {
                Err(format!("Line {line}: {} completes {}, which it never started.", record.process, record.f))
            }
        }
    })?;

    summary.notes.extend(reused_note(reused));
    Ok((summary, in_flight.into_values().map(|open| *open).collect()))
}

/// A file as a stream of events.
pub(crate) struct ImportedEvents<F> {
    open: F,
    settings: Settings,
    pub(crate) survey: Survey,
    /// The interned non-integer values, whose numbers stay the same across passes.
    texts: Interner,
    text_bytes_max: u64,
    /// Whether a write of 0 becomes a delete, and every read of 0 a read of an absent key.
    pub(crate) deletes_zeros: bool,
}

impl<R: Read, F: FnMut() -> io::Result<R>> ImportedEvents<F> {
    pub(crate) fn new(open: F, settings: Settings, survey: Survey, text_bytes_max: u64) -> ImportedEvents<F> {
        ImportedEvents { open, settings, survey, texts: Interner::default(), text_bytes_max, deletes_zeros: false }
    }
}

/// Returns the number for a value, or `None` for nil. `bytes_max` limits the interned text.
fn number(value: &Datum, is_plain: bool, texts: &mut Interner, bytes_max: u64) -> Result<Option<u64>, String> {
    match value {
        Datum::Nil => Ok(None),
        Datum::Int(number @ 0..) if is_plain => Ok(Some(number.cast_unsigned())),
        _ if is_plain => Err(format!("The value {value} is not a natural number.")),
        _ if texts.bytes() as u64 > bytes_max => {
            let count = texts.texts().len();
            Err(format!("The values are not integers, and {count} different values do not fit into memory."))
        }
        _ => Ok(Some(u64::from(texts.number(&value.to_string())))),
    }
}

impl<R: Read, F: FnMut() -> io::Result<R>> Events for ImportedEvents<F> {
    type Error = Declined;

    fn read(
        &mut self,
        mut sink: impl FnMut(&RegisterEvent<'_>) -> Result<(), String>,
    ) -> Result<Vec<String>, Declined> {
        let ImportedEvents { open, settings, survey, texts, text_bytes_max, deletes_zeros } = self;
        read_operations(open(), settings, survey.is_keyed, &mut |record, place, Open { f, key, invocation, .. }| {
            let is_deleted = |value: &Datum| *deletes_zeros && *value == Datum::Int(0);
            let f = if is_deleted(&invocation.value) { Function::Delete } else { *f };
            let is_unknown = survey.nil_reads == Some(NilReads::Unknown) && nil_reads::is_nil_read(record);
            let kind = if is_unknown { EventType::Fail } else { record.kind };

            let has_value = match (f, kind) {
                (Function::Write, EventType::Invoke) => true,
                (Function::Read, EventType::Ok) if is_deleted(&record.value) => false,
                (Function::Read, EventType::Ok) => {
                    // A read of the initial 0 becomes a read of an absent key.
                    let zeros = if record.value == Datum::Int(0) { survey.zeros() } else { None };
                    zeros.is_none_or(|zeros| zeros.get(key.as_str()).is_some_and(|written| *written <= place.position))
                }
                _ => false,
            };
            let value = if has_value { number(&record.value, survey.is_plain, texts, *text_bytes_max)? } else { None };

            let time = u64::from(place.position);
            let process = ProcessId(place.client);
            sink(&RegisterEvent { index: record.index, time, kind, process, f, key, value })
        })?;

        // The survey already has the notes.
        Ok(Vec::new())
    }

    fn clock(&self) -> Clock {
        Clock::Positions
    }

    fn values(&self) -> Option<Vec<Box<str>>> {
        (!self.survey.is_plain).then(|| self.texts.texts().to_vec())
    }
}
