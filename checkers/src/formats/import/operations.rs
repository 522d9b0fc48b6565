//! Pairs the records of a file into operations while it is read, and frees them afterwards.
//!
//! [`Settings::read`] holds all records, because it may have to sort them or to reinterpret them in
//! the light of later records. A *well-ordered* file needs none of that. It meets these conditions:
//!
//! - It has one record per event, with typed values, as Jepsen's histories do.
//! - Its records are in the order of their indices and times.
//! - Every process is a number or the nemesis.
//! - Every completion follows its invocation.
//! - Its times are not Unix times, and it has no hints from `hearsay convert`.
//! - It does not end in a line that may be incomplete.
//!
//! For a well-ordered file, this module yields exactly the operations and notes that
//! [`Settings::read`] and [`Recording::operations`] produce. It gives up on any other file, and the
//! caller then uses those functions.

use std::collections::{BTreeMap, VecDeque};
use std::io::Read;

use super::assembly::sort::{ClientGrouping, OrderTracker};
use super::importer::{Description, record_bytes};
use super::options::Settings;
use crate::history::event::EventType;
use crate::history::recording::clients::{SYNTHETIC_PROCESS_BASE, is_nemesis};
use crate::history::recording::format::Format;
use crate::history::recording::keyed::KeyedDetector;
use crate::history::recording::pairing::{RecordedOperation, in_flight_note, reused_note};
use crate::history::recording::{Process, Record, Recording, split_notes};
use crate::util::text::UNIX_TIME_MIN;

/// The maximum number of records in a sample.
const SAMPLE_RECORDS: usize = 500;
/// The maximum memory that the records of a sample take.
const SAMPLE_BYTES: u64 = 16 << 20;

/// Takes an operation, and returns whether it wants more.
pub(crate) type OperationSink<'s> = &'s mut dyn FnMut(&RecordedOperation<'_>) -> bool;

/// The first records of a file.
#[derive(Debug)]
pub(crate) struct Sample {
    /// The records, with their keys split off if `is_keyed` is set.
    pub(crate) recording: Recording,
    /// Whether the values of these records are pairs of a key and a value.
    pub(crate) is_keyed: bool,
}

/// Everything that a well-ordered file contains besides its operations.
#[derive(Debug)]
pub(crate) struct FileSummary {
    pub(crate) format: Format,
    pub(crate) records: u64,
    pub(crate) description: Description,
    /// The notes of the recording, followed by the notes of its operations.
    pub(crate) notes: Vec<String>,
}

/// Reads the first records of a file. Returns `None` if they are not well-ordered.
///
/// The formats of transaction checkers are parsed completely before their first record is
/// available, so the caller should rule them out first.
pub(crate) fn read_sample(reader: &mut dyn Read, settings: &Settings) -> Option<Sample> {
    let (mut records, mut bytes) = (Vec::new(), 0);
    let (streamed, facts) = settings
        .stream(reader, &mut |record, _| {
            bytes += record_bytes(&record);
            records.push(record);
            records.len() < SAMPLE_RECORDS && bytes < SAMPLE_BYTES
        })
        .ok()?;
    if facts.is_textual || facts.description.has_one_record_per_operation || streamed.no_real_time {
        return None;
    }
    let mut recording = Recording { records, format: Some(streamed.format), ..Recording::default() };
    recording.reading.numbered = !streamed.numbered.is_empty();
    let is_keyed = settings.options.keyed.unwrap_or_else(|| recording.looks_keyed());
    recording.take_keys(Some(is_keyed));
    Some(Sample { recording, is_keyed })
}

/// Passes the client operations of a file to `sink`, in invocation order. `sample` must come from
/// the same file.
///
/// Returns `None` if the file is invalid, is not well-ordered, or exceeds the memory limit, or if
/// `sink` returns `false`. The operations that `sink` received are then meaningless.
pub(crate) fn read_operations(
    reader: &mut dyn Read,
    settings: &Settings,
    sample: &Sample,
    sink: OperationSink<'_>,
) -> Option<FileSummary> {
    let mut pass = Pass { is_keyed: sample.is_keyed, bytes_left: settings.memory_bytes_max, ..Pass::default() };
    let mut is_well_ordered = true;
    let (streamed, facts) = settings
        .stream(reader, &mut |record, _| {
            is_well_ordered = pass.add(record).is_some() && pass.window.flush_completed(sink);
            is_well_ordered
        })
        .ok()?;
    let keyed = settings.options.keyed;
    let was_sample_right = keyed.is_some() || pass.detector.are_keyed() == sample.is_keyed;
    if !is_well_ordered || !was_sample_right || facts.has_hints || facts.has_unterminated_line {
        return None;
    }
    let in_flight = pass.window.flush_all(sink)?;
    let mut notes = streamed.notes;
    notes.extend(pass.grouping.note().filter(|_| !pass.order.is_timed() && streamed.numbered.is_empty()));
    notes.extend(split_notes(pass.pairs, pass.results_without_pair));
    notes.extend(pass.detector.doubt().filter(|_| keyed.is_none()));
    notes.extend(in_flight_note(in_flight).into_iter().chain(reused_note(pass.window.reused)));
    let records = u64::from(pass.position);
    Some(FileSummary { format: streamed.format, records, description: facts.description, notes })
}

/// The state of one pass over a file.
#[derive(Debug, Default)]
struct Pass {
    is_keyed: bool,
    /// The position of the next record.
    position: u32,
    /// The memory limit minus the size of all records so far. The records are freed, but their
    /// total size estimates the memory that the caller needs to store and check the operations.
    bytes_left: u64,
    order: OrderTracker,
    grouping: ClientGrouping,
    detector: KeyedDetector,
    /// The number of values that were split into a key and a value.
    pairs: u64,
    results_without_pair: u64,
    window: Window,
}

impl Pass {
    /// Takes the next record. Returns `None` if the file is not well-ordered or is too large.
    fn add(&mut self, mut record: Record) -> Option<()> {
        let position = self.position;
        self.position += 1;
        let window_bytes = (self.window.pending.capacity() * size_of::<Pending>()) as u64;
        self.bytes_left = self.bytes_left.checked_sub(record_bytes(&record)).filter(|left| *left >= window_bytes)?;
        if record.time.is_some_and(|time| time >= UNIX_TIME_MIN) {
            return None;
        }
        let process = match &record.process {
            Process::Client(number) if *number < SYNTHETIC_PROCESS_BASE => *number,
            Process::Named(name) if is_nemesis(name) => return Some(()),
            _ => return None,
        };
        self.order.see(&record);
        if self.order.falls(false).is_some() {
            return None;
        }
        self.grouping.see(&record.process);
        self.detector.see(&record);
        if self.is_keyed && record.key.is_none() {
            let was_pair = record.split_key();
            self.pairs += u64::from(was_pair);
            self.results_without_pair += u64::from(!was_pair && record.kind == EventType::Ok);
        }
        self.window.add(process, record, position)
    }
}

/// An operation that has not been passed on. Each record comes with its position.
#[derive(Debug)]
struct Pending {
    invocation: (Record, u32),
    completion: Option<(Record, u32)>,
}

impl Pending {
    fn operation(&self) -> RecordedOperation<'_> {
        let mut operation = RecordedOperation::begun(&self.invocation.0, self.invocation.1, 0);
        if let Some((completion, position)) = &self.completion {
            operation.complete(completion, *position);
        }
        operation
    }
}

/// The state of one client.
#[derive(Debug, Default)]
struct Client {
    /// The number of the client's operation in flight, counted from the start of the file.
    in_flight: Option<usize>,
    /// Whether the client's last operation was indeterminate.
    is_retired: bool,
}

/// The operations from the oldest one in flight to the newest one.
#[derive(Debug, Default)]
struct Window {
    pending: VecDeque<Pending>,
    /// The number of operations that have left the window.
    flushed: usize,
    clients: BTreeMap<u64, Client>,
    /// The number of times that a client continued after an indeterminate operation.
    reused: u64,
}

impl Window {
    /// Starts or completes an operation. Returns `None` if the record does not fit the state of
    /// its client.
    fn add(&mut self, process: u64, record: Record, position: u32) -> Option<()> {
        let client = self.clients.entry(process).or_default();
        match (client.in_flight.take(), record.kind) {
            (None, EventType::Invoke) => {
                self.reused += u64::from(std::mem::take(&mut client.is_retired));
                client.in_flight = Some(self.flushed + self.pending.len());
                self.pending.push_back(Pending { invocation: (record, position), completion: None });
            }
            (Some(number), EventType::Ok | EventType::Fail | EventType::Info) => {
                let pending = &mut self.pending[number - self.flushed];
                if pending.invocation.0.f != record.f {
                    return None;
                }
                client.is_retired = record.kind == EventType::Info;
                pending.completion = Some((record, position));
            }
            _ => return None,
        }
        Some(())
    }

    /// Passes on the operations that precede the oldest one in flight. Returns whether `sink`
    /// wants more.
    fn flush_completed(&mut self, sink: OperationSink<'_>) -> bool {
        while let Some(oldest) = self.pending.front().filter(|oldest| oldest.completion.is_some()) {
            if !sink(&oldest.operation()) {
                return false;
            }
            self.pending.pop_front();
            self.flushed += 1;
        }
        true
    }

    /// Passes on all operations, and returns how many were still in flight. Returns `None` if
    /// `sink` refuses an operation.
    fn flush_all(&mut self, sink: OperationSink<'_>) -> Option<u64> {
        let in_flight = self.pending.iter().filter(|pending| pending.completion.is_none()).count() as u64;
        self.pending.drain(..).all(|pending| sink(&pending.operation())).then_some(in_flight)
    }
}
