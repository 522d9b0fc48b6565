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

use super::JudgeFileError;
use crate::formats::import::assembly::sort::{ClientGrouping, OrderTracker};
use crate::formats::import::importer::record_bytes;
use crate::formats::import::options::Settings;
use crate::history::event::{EventType, Function, ProcessId};
use crate::history::nil_reads;
use crate::history::recording::datum::{Datum, Text};
use crate::history::recording::interpretation::NilReads;
use crate::history::recording::keyed::KeyedDetector;
use crate::history::recording::pairing::reused_note;
use crate::history::recording::{Process, Record, Recording, split_notes};
use crate::history::registers::Clock;
use crate::history::registers::events::{Events, RegisterEvent};
use crate::history::registers::from_recording::register_function;
use crate::util::hash::Interner;

/// The number of initial records from which models are selected.
const SAMPLE_MAX: usize = 10_000;
/// The overhead of an interned value in bytes, in addition to its text.
const TEXT_BYTES: u64 = 40;
/// The key of a register that has none.
const NO_KEY: &str = "register";

/// The reason why a file cannot be streamed: it needs to be in memory, or it is invalid.
#[derive(Debug)]
pub(crate) enum StreamError {
    NeedsMemory(String),
    Invalid(JudgeFileError),
}

impl From<JudgeFileError> for StreamError {
    fn from(error: JudgeFileError) -> StreamError {
        StreamError::Invalid(error)
    }
}

/// The properties of a file that require reading all of it.
#[derive(Debug)]
pub(crate) struct Survey {
    /// The first records, with key-value pairs split.
    pub(crate) sample: Recording,
    pub(crate) records: u64,
    pub(crate) notes: Vec<String>,
    pub(crate) keyed: bool,
    /// Whether all values are non-negative integers.
    plain: bool,
    /// If registers start at 0, the earliest position at which 0 may have been written to each key.
    pub(crate) zeros: Option<BTreeMap<Box<str>, u64>>,
    /// The meaning of successful nil reads, or `None` if there are none.
    pub(crate) nil_reads: Option<NilReads>,
    /// Whether some read returned 0.
    zero: bool,
    written_zeros: BTreeMap<Box<str>, u64>,
    /// The reason why the file cannot be streamed as registers, if there is one.
    pub(crate) unfit: Option<String>,
}

/// Reads a file to determine its [`Survey`].
pub(crate) fn survey<R: Read>(
    mut open: impl FnMut() -> io::Result<R>,
    settings: &Settings,
    nil_reads: Option<NilReads>,
) -> Result<Survey, JudgeFileError> {
    let mut read = |sink: &mut dyn FnMut(Record, bool) -> bool| {
        let mut reader = open().map_err(JudgeFileError::Open)?;
        settings.stream(&mut reader, sink).map_err(JudgeFileError::Import)
    };
    let mut detector = KeyedDetector::default();
    let keyed = match settings.options.keyed {
        Some(keyed) => keyed,
        None => {
            read(&mut |record, is_in_order| is_in_order && (!record.process.is_client() || detector.see(&record)))?;
            detector.are_keyed()
        }
    };
    let mut sample = Recording::default();
    let mut pairing = Pairing::new(keyed);
    let (mut zero, mut nil, mut plain) = (false, false, true);
    let mut is_bare = true;
    let mut zeros: BTreeMap<Box<str>, u64> = BTreeMap::new();
    let mut unfit = None;
    let is_plain = |value: &Datum| value.is_nil() || value.as_int().is_some_and(|value| value >= 0);
    let (mut order, mut grouping) = (OrderTracker::default(), ClientGrouping::default());
    let (mut has_integers, mut has_floats, mut is_complete) = (false, false, true);
    let mut sample_bytes = 0;
    let (streamed, facts) = read(&mut |mut record, is_in_order| {
        if !is_in_order && unfit.is_none() {
            unfit = Some("A history with one record per operation has to be sorted by time in memory.".to_owned());
        }
        has_integers |= matches!(record.value, Datum::Int(_));
        has_floats |= matches!(record.value, Datum::Float(_));
        if record.process.is_client() {
            order.see(&record);
            grouping.see(&record.process);
        }
        let is_sampling = sample.records.len() < SAMPLE_MAX && sample_bytes < settings.memory_bytes_max / 4;
        if is_sampling {
            sample_bytes += record_bytes(&record);
            sample.records.push(record.clone());
        }
        if unfit.is_some() {
            pairing.position += 1;
            is_complete = is_sampling;
            return is_sampling;
        }
        pairing.split(&mut record);
        is_bare &= !record.process.is_client() || nil_reads::is_bare(&record);
        if record.process.is_client()
            && record.kind == EventType::Ok
            && register_function(&record.f) == Some(Function::Read)
        {
            nil |= record.value.is_nil();
            zero |= record.value == Datum::Int(0);
        }
        match pairing.next(&record) {
            Ok(Some(Step::Ends(open))) => {
                let happened = record.kind == EventType::Ok;
                plain &= is_plain(if happened { &record.value } else { &open.argument });
                // A write stores its argument, which its result need not repeat.
                plain &= open.f != Function::Write || is_plain(&open.argument);
                if record.kind != EventType::Fail {
                    note_zero(&mut zeros, &open);
                }
            }
            Ok(_) => {}
            Err(reason) => unfit = Some(reason),
        }
        true
    })?;
    for open in pairing.processes.values().filter_map(|process| process.open.as_ref()) {
        plain &= is_plain(&open.argument);
        note_zero(&mut zeros, open);
    }
    if keyed {
        sample.split_keys();
        sample.notes.clear();
    }
    if unfit.is_none() {
        unfit = match order.falls(streamed.numbered.is_all() && !facts.is_textual) {
            Some(line) => Some(format!("Line {line}: the records are out of order and have to be sorted in memory.")),
            None if facts.has_unterminated_line => Some(
                "The last line has no line end and may be cut off. Add a line end if it is complete, or else delete it."
                    .to_owned(),
            ),
            None if facts.has_hints || (facts.is_textual && has_integers && has_floats) => {
                Some("The meaning of some records depends on the rest of the history.".to_owned())
            }
            None => None,
        };
    }
    let (format, records) = (streamed.format, if is_complete { pairing.position } else { 0 });
    sample.format = Some(format);
    let by_format = || nil_reads::default_for_format(format, !streamed.numbered.is_empty(), is_bare);
    let survey = Survey {
        sample,
        records,
        notes: [grouping.note().filter(|_| !order.is_timed() && streamed.numbered.is_empty())]
            .into_iter()
            .flatten()
            .chain(split_notes(pairing.split, pairing.others))
            .chain(detector.doubt().filter(|_| !keyed))
            .collect(),
        keyed,
        plain,
        zeros: None,
        nil_reads: None,
        zero,
        written_zeros: zeros,
        unfit,
    };
    Ok(survey.with_nil_reads(nil.then(|| nil_reads.unwrap_or_else(by_format))))
}

impl Survey {
    /// Sets the meaning of nil reads, which also determines whether registers start at 0.
    pub(crate) fn with_nil_reads(mut self, nil_reads: Option<NilReads>) -> Survey {
        self.nil_reads = nil_reads;
        let begins_as_zero = self.zero && nil_reads != Some(NilReads::Absent);
        self.zeros = begins_as_zero.then(|| self.written_zeros.clone());
        self
    }
}

/// Records the position of a write of 0 that may have taken effect.
fn note_zero(zeros: &mut BTreeMap<Box<str>, u64>, open: &Open) {
    if open.f == Function::Write && open.argument == Datum::Int(0) {
        let first = zeros.entry(open.key.as_str().into()).or_insert(u64::MAX);
        *first = (*first).min(open.began);
    }
}

/// An operation in flight.
#[derive(Debug)]
struct Open {
    f: Function,
    name: Text,
    key: String,
    /// Whether the invocation has a key.
    keyed: bool,
    argument: Datum,
    began: u64,
    line: u32,
}

/// A client's operation in flight, and whether its last operation was indeterminate.
#[derive(Debug, Default)]
struct Client {
    open: Option<Open>,
    retired: bool,
}

/// The effect of a record on its process.
enum Step<'p> {
    Begins(&'p Open),
    Ends(Open),
}

/// Pairs records into operations incrementally, as [`Recording::operations`] does in memory.
#[derive(Debug)]
struct Pairing {
    keyed: bool,
    processes: BTreeMap<u64, Client>,
    position: u64,
    reused: u64,
    /// The number of key-value pairs that were split. `others` counts completions that were not
    /// pairs.
    split: u64,
    others: u64,
}

impl Pairing {
    fn new(keyed: bool) -> Pairing {
        Pairing { keyed, processes: BTreeMap::new(), position: 0, reused: 0, split: 0, others: 0 }
    }

    /// Splits the record's value if the history is keyed.
    fn split(&mut self, record: &mut Record) {
        if self.keyed && record.process.is_client() && record.key.is_none() {
            match record.split_key() {
                true => self.split += 1,
                false => self.others += u64::from(record.kind == EventType::Ok),
            }
        }
    }

    /// Pairs the next record. Returns `None` if it is not a client's. An error explains why the
    /// history cannot be streamed as registers.
    fn next(&mut self, record: &Record) -> Result<Option<Step<'_>>, String> {
        let position = self.position;
        self.position += 1;
        let number = match &record.process {
            Process::Named(name) if record.kind != EventType::Info && register_function(&record.f).is_some() => {
                return Err(format!("Line {}: the process is the name {name}, not a number.", record.line));
            }
            Process::Named(_) => return Ok(None),
            Process::Client(number) => *number,
            Process::Unnamed => return Err(format!("Line {}: the record has no process.", record.line)),
        };
        let line = record.line;
        let client = self.processes.entry(number).or_default();
        if record.kind == EventType::Invoke {
            let f = register_function(&record.f).ok_or_else(|| {
                format!("Line {line}: `{}` is not a register operation: expected read, write or delete.", record.f)
            })?;
            if f == Function::Read && !record.value.is_nil() {
                return Err(format!("Line {line}: this read has an argument, which no register model expects."));
            }
            if let Some(open) = &client.open {
                return Err(format!(
                    "Line {line}: process {number} starts {} while its {} from line {} is in flight.",
                    record.f, open.name, open.line
                ));
            }
            self.reused += u64::from(std::mem::take(&mut client.retired));
            let key = record.key.as_ref().map_or_else(|| NO_KEY.to_owned(), ToString::to_string);
            let (name, argument) = (Text::clone(&record.f), record.value.clone());
            let open =
                client.open.insert(Open { f, name, key, keyed: record.key.is_some(), argument, began: position, line });
            return Ok(Some(Step::Begins(open)));
        }
        let Some(open) = client.open.take() else {
            return Err(format!("Line {line}: process {number} completes {}, which it never started.", record.f));
        };
        if record.key.is_some() && !open.keyed {
            return Err(format!("Line {line}: the completion has a key, but the invocation has none."));
        }
        if open.name != record.f {
            return Err(format!(
                "Line {line}: process {number} completes {}, but its operation in flight is the {} from line {}.",
                record.f, open.name, open.line
            ));
        }
        let is_acknowledgment = record.value.is_nil() || record.value == open.argument;
        if record.kind == EventType::Ok && open.f != Function::Read && !is_acknowledgment {
            return Err(format!("Line {line}: this {} returns a value other than its argument.", record.f));
        }
        client.retired = record.kind == EventType::Info;
        Ok(Some(Step::Ends(open)))
    }
}

/// A file as a stream of events.
pub(crate) struct ImportedEvents<F> {
    open: F,
    settings: Settings,
    pub(crate) survey: Survey,
    /// The interned non-integer values, whose numbers stay the same across passes.
    texts: Interner,
    text_bytes: u64,
    text_bytes_max: u64,
}

impl<R: Read, F: FnMut() -> io::Result<R>> ImportedEvents<F> {
    pub(crate) fn new(open: F, settings: Settings, survey: Survey, text_bytes_max: u64) -> ImportedEvents<F> {
        ImportedEvents { open, settings, survey, texts: Interner::default(), text_bytes: 0, text_bytes_max }
    }
}

/// Returns the number for a value, or `None` for nil. `bytes_left` limits the interned text.
fn number(value: &Datum, plain: bool, texts: &mut Interner, bytes_left: &mut u64) -> Result<Option<u64>, String> {
    match value {
        Datum::Nil => Ok(None),
        value if plain => match value.as_int().map(u64::try_from) {
            Some(Ok(number)) => Ok(Some(number)),
            _ => Err(format!("The value {value} is not a natural number.")),
        },
        value => {
            let text = value.to_string();
            let interned = texts.texts().len();
            let number = texts.number(&text);
            if texts.texts().len() > interned {
                *bytes_left = bytes_left.checked_sub(text.len() as u64 + TEXT_BYTES).ok_or_else(|| {
                    format!("The values are not integers, and {interned} different values do not fit into memory.")
                })?;
            }
            Ok(Some(u64::from(number)))
        }
    }
}

impl<R: Read, F: FnMut() -> io::Result<R>> Events for ImportedEvents<F> {
    type Error = StreamError;

    fn read(
        &mut self,
        mut sink: impl FnMut(&RegisterEvent<'_>) -> Result<(), String>,
    ) -> Result<Vec<String>, StreamError> {
        let ImportedEvents { open, settings, survey, texts, text_bytes, text_bytes_max } = self;
        let mut pairing = Pairing::new(survey.keyed);
        let mut unfit = None;
        let mut bytes_left = *text_bytes_max - *text_bytes;
        let mut take = |record: &mut Record| -> Result<(), String> {
            pairing.split(record);
            if survey.nil_reads == Some(NilReads::Unknown) && nil_reads::is_nil_read(record) {
                record.kind = EventType::Fail;
            }
            let time = pairing.position;
            let mut number = |value: &Datum| number(value, survey.plain, texts, &mut bytes_left);
            let (index, kind, process) = (record.index, record.kind, &record.process);
            let process = ProcessId(if let Process::Client(number) = process { *number } else { 0 });
            match pairing.next(record)? {
                None => Ok(()),
                Some(Step::Begins(Open { f, key, argument, .. })) => {
                    let value = if *f == Function::Write { number(argument)? } else { None };
                    let f = if *f == Function::Write && value.is_none() { Function::Delete } else { *f };
                    sink(&RegisterEvent { index, time, kind, process, f, key, value })
                }
                Some(Step::Ends(open)) => {
                    let is_read = open.f == Function::Read;
                    let was_initial = |value: &Datum| {
                        let zeros = survey.zeros.as_ref().filter(|_| *value == Datum::Int(0));
                        zeros.is_some_and(|zeros| zeros.get(open.key.as_str()).is_none_or(|written| time < *written))
                    };
                    let value = if is_read && kind == EventType::Ok && !was_initial(&record.value) {
                        number(&record.value)?
                    } else {
                        None
                    };
                    let f = if open.f == Function::Write && open.argument.is_nil() { Function::Delete } else { open.f };
                    sink(&RegisterEvent { index, time, kind, process, f, key: &open.key, value })
                }
            }
        };
        let mut reader = open().map_err(JudgeFileError::Open)?;
        let streamed = settings.stream(&mut reader, &mut |mut record, _| {
            unfit = take(&mut record).err();
            unfit.is_none()
        });
        *text_bytes = *text_bytes_max - bytes_left;
        match unfit {
            Some(reason) => Err(StreamError::NeedsMemory(reason)),
            None => {
                let mut notes = streamed.map_err(JudgeFileError::Import)?.0.notes;
                notes.extend(reused_note(pairing.reused));
                Ok(notes)
            }
        }
    }

    fn clock(&self) -> Clock {
        Clock::Positions
    }

    fn values(&self) -> Option<Vec<Box<str>>> {
        (!self.survey.plain).then(|| self.texts.texts().to_vec())
    }
}
