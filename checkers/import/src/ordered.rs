//! Iterates over the records of a file without holding them in memory.
//!
//! [`Settings::read`] holds all records, because it may have to sort them or to reinterpret them in
//! the light of later records. A *well-ordered* file needs none of that. It meets these conditions:
//!
//! - It has one record per event.
//! - Its records are in the order of their indices, or else of their times.
//! - Every client has a number.
//! - It has no hints from `hearsay convert`.
//! - It has no ignored field whose contents may affect the verdict.
//! - It does not end in a line that may be incomplete.
//!
//! For a well-ordered file, this module yields exactly the records of [`Settings::read`]. It
//! declines any other file. Both the compact forms and the streamed checks read through it, so a new
//! step of the importer that needs all records has to be ruled out only here.

use std::io::Read;

use super::assembly::sort::{ClientGrouping, OrderTracker};
use super::error::ImportError;
use super::importer::{Description, StreamFacts};
use super::options::Settings;
use hearsay_history::event::EventType;
use hearsay_history::recording::clients::{SYNTHETIC_PROCESS_BASE, is_nemesis};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::format::Format;
use hearsay_history::recording::keyed::KeyedDetector;
use hearsay_history::recording::{Process, Record, Recording, split_notes};
use hearsay_history::util::text::{UNIX_TIME_MIN, shell_quoted};

/// The maximum memory that the records of a sample take.
const SAMPLE_BYTES: u64 = 16 << 20;

/// The place of a record in its history.
#[derive(Clone, Copy, Debug)]
pub struct Place {
    /// The number of the client, or `None` for a record of the nemesis or of another named process.
    pub client: Option<u64>,
    /// The position among all records, including those of the nemesis.
    pub position: u32,
    /// Whether no record so far has a Unix time, an earlier time than its predecessor, or a named
    /// process other than the nemesis. Such records change notes and the choice of models.
    pub is_plain: bool,
}

/// Takes a record. An error is a sentence that explains why the file is declined.
pub(crate) type RecordSink<'s> = &'s mut dyn FnMut(&mut Record, Place) -> Result<(), String>;

/// The reason why a file was not read to its end.
#[derive(Debug)]
pub enum Declined {
    /// The file has to be in memory, as the sentence explains.
    NeedsMemory(String),
    /// The complete file contradicts the sample on whether the values have keys.
    WrongKeys,
    /// The file has an error.
    Invalid(ImportError),
}

/// The first records of a file.
#[derive(Debug)]
pub struct Sample {
    /// The records, with their keys split off if `is_keyed` is set.
    pub recording: Recording,
    /// Whether the values of these records are pairs of a key and a value.
    pub is_keyed: bool,
    /// Whether the file is an application log, whose values have no fixed types.
    pub is_textual: bool,
    /// See [`StreamFacts::has_plain_rows`].
    pub has_plain_rows: bool,
}

/// Everything that a well-ordered file contains besides its records.
#[derive(Debug)]
pub struct FileSummary {
    /// The format of the file.
    pub format: Format,
    /// The number of records.
    pub records: u64,
    /// Whether the file numbers its records.
    pub has_indices: bool,
    /// See [`Place::is_plain`].
    pub is_plain: bool,
    /// How the file was understood.
    pub description: Description,
    /// Remarks to show with the verdicts.
    pub notes: Vec<String>,
}

/// Reads the first records of a file.
///
/// The formats of transaction checkers are parsed completely before their first record is
/// available, so the caller should rule them out first.
pub fn read_sample(reader: &mut dyn Read, settings: &Settings, records_max: usize) -> Result<Sample, ImportError> {
    let mut records = Vec::new();
    let mut bytes = 0;
    let bytes_max = SAMPLE_BYTES.min(settings.memory_bytes_max / 4);
    let (streamed, facts) = settings.stream(reader, &mut |record, _| {
        bytes += record.bytes();
        records.push(record.take());
        records.len() < records_max && bytes < bytes_max
    })?;

    let mut recording = Recording { records, format: Some(streamed.format), ..Recording::default() };
    recording.reading.numbered = !streamed.numbered.is_empty();
    let is_keyed = settings.options.keyed.unwrap_or_else(|| recording.looks_keyed());
    recording.take_keys(Some(is_keyed));
    Ok(Sample { recording, is_keyed, is_textual: facts.is_textual, has_plain_rows: facts.has_plain_rows() })
}

/// Passes the records of a well-ordered file to `sink`, with their keys split off if
/// `is_keyed` is set. After an error, the records that `sink` received are meaningless.
pub fn read_records(
    reader: &mut dyn Read,
    settings: &Settings,
    is_keyed: bool,
    sink: RecordSink<'_>,
) -> Result<FileSummary, Declined> {
    let mut pass = Pass { is_keyed, is_plain: true, ..Pass::default() };
    let mut result = Ok(());
    let read = settings.stream(reader, &mut |record, is_event| {
        let Err(why) = pass.admit(record, is_event).and_then(|place| sink(record, place)) else { return true };
        result = Err(why);
        false
    });
    result.map_err(Declined::NeedsMemory)?;
    let (streamed, facts) = read.map_err(Declined::Invalid)?;

    pass.require_order(streamed.numbered.is_all() && !facts.is_textual).map_err(Declined::NeedsMemory)?;
    if let Some(why) = pass.reinterpretation(&facts) {
        return Err(Declined::NeedsMemory(why.to_owned()));
    }
    if !facts.suspected_fields.is_empty() {
        let describe = |field: &String| {
            let option = shell_quoted(&format!("contents.{field}=ignored"));
            format!("The field `{field}` may affect the verdict. If it does not, add `--assume {option}`.")
        };
        return Err(Declined::NeedsMemory(facts.suspected_fields.iter().map(describe).collect::<Vec<_>>().join(" ")));
    }
    let detects_keys = settings.options.keyed.is_none();
    if detects_keys && pass.detector.are_keyed() != is_keyed {
        return Err(Declined::WrongKeys);
    }

    let has_indices = !streamed.numbered.is_empty();
    let mut notes = streamed.notes;
    if !pass.order.is_timed() && !has_indices {
        notes.extend(pass.grouping.note());
    }
    notes.extend(split_notes(pass.pairs, pass.results_without_pair));
    if detects_keys {
        notes.extend(pass.detector.doubt());
    }
    let format = streamed.format;
    let records = u64::from(pass.position);
    let is_plain = pass.is_plain;
    Ok(FileSummary { format, records, has_indices, is_plain, description: facts.description, notes })
}

/// The state of one pass over a file.
#[derive(Debug, Default)]
struct Pass {
    is_keyed: bool,
    is_plain: bool,
    /// The position of the next record.
    position: u32,
    order: OrderTracker,
    grouping: ClientGrouping,
    detector: KeyedDetector,
    /// The number of values that were split into a key and a value.
    pairs: u64,
    results_without_pair: u64,
    has_integers: bool,
    has_floats: bool,
}

impl Pass {
    /// Examines the next record and splits off its key.
    fn admit(&mut self, record: &mut Record, is_event: bool) -> Result<Place, String> {
        if !is_event {
            return Err("A history with one record per operation has to be sorted by time in memory.".to_owned());
        }
        let position = self.position;
        let line = record.line;
        self.position += 1;
        self.is_plain &= record.time.is_none_or(|time| time < UNIX_TIME_MIN);

        let client = match &record.process {
            Process::Client(number) if *number < SYNTHETIC_PROCESS_BASE => *number,
            Process::Client(number) => return Err(format!("Line {line}: the process number {number} is too large.")),
            Process::Named(name) if is_nemesis(name) || record.kind == EventType::Info => {
                self.is_plain &= is_nemesis(name);
                return Ok(Place { client: None, position, is_plain: self.is_plain });
            }
            Process::Named(name) => return Err(format!("Line {line}: the process is the name {name}, not a number.")),
            Process::Unnamed => return Err(format!("Line {line}: the record has no process.")),
        };

        self.order.see(record);
        self.require_order(true)?;
        self.is_plain &= self.order.falls(false).is_none();
        self.grouping.see(&record.process);
        self.detector.see(record);

        if self.is_keyed && record.key.is_none() {
            let was_pair = record.split_key();
            self.pairs += u64::from(was_pair);
            self.results_without_pair += u64::from(!was_pair && record.kind == EventType::Ok);
        }
        self.has_integers |= matches!(record.value, Datum::Int(_));
        self.has_floats |= matches!(record.value, Datum::Float(_));
        Ok(Place { client: Some(client), position, is_plain: self.is_plain })
    }

    /// Requires increasing indices, and also increasing times unless `trusts_indices` is set.
    fn require_order(&self, trusts_indices: bool) -> Result<(), String> {
        match self.order.falls(trusts_indices) {
            Some(line) => Err(format!("Line {line}: the records are out of order and have to be sorted in memory.")),
            None => Ok(()),
        }
    }

    /// Explains why the importer might have changed some records after it had seen them all.
    fn reinterpretation(&self, facts: &StreamFacts) -> Option<&'static str> {
        if facts.has_unterminated_line {
            Some(
                "The last line has no line end and may be cut off. Add a line end if it is complete, or else delete it.",
            )
        } else if facts.has_hints || (facts.is_textual && self.has_integers && self.has_floats) {
            Some("The meaning of some records depends on the rest of the history.")
        } else {
            None
        }
    }
}
