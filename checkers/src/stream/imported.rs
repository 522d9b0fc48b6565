//! Reads an imported history of registers in passes. Times are positions in the history.
//!
//! [`survey`] first determines the properties that depend on the complete file: whether values are
//! key-value pairs, whether they are all integers, whether registers start at 0, and whether the
//! operations are on registers at all. Only the texts of non-integer values grow with the history,
//! and they have a limit.
//!
//! Records that are out of order, records without a process number and completions without an
//! invocation cannot be streamed. They require the complete history in memory.

use std::collections::BTreeMap;
use std::io::{self, Read};

use super::events::{Events, RegisterEvent};
use hearsay_history::History;
use hearsay_history::empty_reads::{ReadEvidence, is_nil_read};
use hearsay_history::event::{EventType, Function, ProcessId};
use hearsay_history::paired::Source;
use hearsay_history::recording::Record;
use hearsay_history::recording::clients::ByProcess;
use hearsay_history::recording::conditions::is_conditional;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::{
    ClientState, Step, in_flight_note, overlap_error, require_same_function, reused_note,
};
use hearsay_history::registers::NO_KEY;
use hearsay_history::siblings::SIBLINGS_MARKER;
use hearsay_history::sources::StreamBuilder;
use hearsay_history::util::hash::Interner;
use hearsay_history::util::text::capitalized;
use hearsay_history::versions::ReportedVersions;
use hearsay_import::error::ImportError;
use hearsay_import::options::Settings;
use hearsay_import::ordered::{Declined, FileSummary, read_records};
use hearsay_models::checker::shape::is_composite;
use hearsay_models::selection::promised::has_lin_kv_error;

/// The properties of a file that require reading all of it.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) records: u64,
    pub(crate) notes: Vec<String>,
    is_keyed: bool,
    /// Whether all values are non-negative integers.
    is_plain: bool,
    pub(crate) source: Source,
    pub(crate) reads: ReadEvidence,
    /// The earliest position at which 0 may have been written to each key.
    written_zeros: BTreeMap<Box<str>, u32>,
}

/// Reads a file to determine its [`Survey`].
pub(crate) fn survey(file: io::Result<impl Read>, settings: &Settings, is_keyed: bool) -> Result<Survey, Declined> {
    let mut survey = Survey { is_keyed, is_plain: true, ..Survey::default() };
    let mut writes_collections = false;
    let mut collection_read = None;
    let (summary, unfinished) = read_operations(file, settings, is_keyed, &mut |record, _, open| {
        survey.reads.see(record.kind, &record.f, &record.value, &record.process, record.time.is_some());
        writes_collections |= is_composite(&open.invocation.value);
        if record.kind == EventType::Ok && open.f == Function::Read {
            collection_read = collection_read.or(is_composite(&record.value).then_some(record.line));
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

    let source = super::history::source(&summary, settings);
    Ok(Survey { records: summary.records, notes: summary.notes, source, ..survey })
}

impl Survey {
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
    // The versions and the siblings in the log of a run need its plan, so a file check ignores them.
    let is_reported_version = |(name, _): &(Datum, Datum)| name.as_name() == Some(ReportedVersions::FIELD);
    let has_details = |details: &Datum| !details.entries().is_some_and(|all| all.iter().all(is_reported_version));
    let is_remark = |error: &Datum| !error.as_name().is_some_and(|text| text.contains(SIBLINGS_MARKER));
    record.version.is_some()
        || record.details.as_deref().is_some_and(has_details)
        || is_conditional(record)
        || (record.kind == EventType::Ok && record.error.as_deref().is_some_and(is_remark))
        || has_lin_kv_error(record)
}

/// A register operation in flight.
#[derive(Debug)]
pub(super) struct Open {
    f: Function,
    pub(super) key: String,
    invocation: Record,
    client: u64,
    /// The position of the invocation.
    pub(super) began: u32,
}

impl Open {
    /// An error explains why the history cannot be streamed as registers.
    fn new(invocation: Record, client: u64, began: u32) -> Result<Open, String> {
        let Record { line, f: name, key, value, .. } = &invocation;
        let f = match Function::of_register(name) {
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
        Ok(Open { f, key, invocation, client, began })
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

/// Takes a record with its position and its operation.
type OperationSink<'s> = &'s mut dyn FnMut(&Record, u32, &Open) -> Result<(), String>;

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
        let Some(number) = place.client else { return Ok(()) };
        let client = clients.of_number(number);
        let line = record.line;
        if has_further_meaning(record) {
            return Err(format!("Line {line}: this record has fields that one pass cannot take into account."));
        }

        let sentence = |error| capitalized(&format!("{error}."));
        match client.step(record.kind, &mut reused) {
            Step::Overlaps(began) => Err(sentence(overlap_error(record, &in_flight[&began].invocation))),
            Step::Begins => {
                let began = *client.open.insert(place.position as usize);
                let open =
                    in_flight.entry(began).or_insert(Box::new(Open::new(record.take(), number, place.position)?));
                sink(&open.invocation, place.position, open)
            }
            Step::Ends(began) => {
                let open = in_flight.remove(&began).expect("the operation is in flight");
                require_same_function(record, &open.invocation).map_err(sentence)?;
                open.require_plain(record)?;
                sink(record, place.position, &open)
            }
            Step::EndsWithoutInvocation => {
                Err(format!("Line {line}: {} completes {}, which it never started.", record.process, record.f))
            }
        }
    })?;

    summary.notes.extend(in_flight_note(in_flight.len() as u64).into_iter().chain(reused_note(reused)));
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
    /// Whether the events show reads of nil as failed.
    pub(crate) skips_nil_reads: bool,
}

impl<R: Read, F: FnMut() -> io::Result<R>> ImportedEvents<F> {
    pub(crate) fn new(open: F, settings: Settings, survey: Survey, text_bytes_max: u64) -> ImportedEvents<F> {
        ImportedEvents { open, settings, survey, texts: Interner::default(), text_bytes_max, skips_nil_reads: false }
    }

    /// Reads the operations that `wanted` accepts. It must give the same answer for both of their records.
    pub(super) fn part(&mut self, mut wanted: impl FnMut(&Open) -> bool) -> Result<History<'static>, Declined> {
        let mut builder = StreamBuilder::default();
        read_operations((self.open)(), &self.settings, self.survey.is_keyed, &mut |record, _, open| {
            if wanted(open) {
                builder.push(&mut record.clone(), Some(open.client));
            }
            Ok(())
        })?;
        let (mut history, _) = builder.finish(self.survey.source.clone());
        history.whole = Some(self.survey.reads);
        Ok(history)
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

    fn read(&mut self, mut sink: impl FnMut(&RegisterEvent<'_>)) -> Result<(), Declined> {
        let ImportedEvents { open, settings, survey, texts, text_bytes_max, skips_nil_reads } = self;
        let reads = if *skips_nil_reads { survey.reads.without_nil_reads() } else { survey.reads };
        let starts_at_zero = reads.starts_at_zero(&survey.source.reading);
        read_operations(open(), settings, survey.is_keyed, &mut |record, position, Open { f, key, client, .. }| {
            let is_skipped = *skips_nil_reads && is_nil_read(record.kind, &record.f, &record.value);
            let kind = if is_skipped { EventType::Fail } else { record.kind };
            let has_value = match (f, kind) {
                (Function::Write, EventType::Invoke) => true,
                // A read of the initial 0 becomes a read of an absent key.
                (Function::Read, EventType::Ok) if starts_at_zero && record.value == Datum::Int(0) => {
                    survey.written_zeros.get(key.as_str()).is_some_and(|written| *written <= position)
                }
                (Function::Read, EventType::Ok) => true,
                _ => false,
            };
            let value = if has_value { number(&record.value, survey.is_plain, texts, *text_bytes_max)? } else { None };

            let process = ProcessId(*client);
            sink(&RegisterEvent { index: record.index, time: position.into(), kind, process, f: *f, key, value });
            Ok(())
        })?;
        Ok(())
    }
}
