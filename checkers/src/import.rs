//! Reads the histories of other systems into a [`Recording`].
//!
//! ```
//! use hearsay_checkers::import::{Format, ImportOptions, read_recording};
//!
//! let file = "{:process 0, :type :invoke, :f :add, :value 1}\n{:process 0, :type :ok, :f :add, :value 1}\n";
//! let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
//! assert_eq!(recording.format, Some(Format::Edn));
//! assert_eq!(recording.operations().unwrap().all.len(), 1);
//! ```
//!
//! CSV, JSON and EDN files go through the same steps. A reader turns each record into a row of named cells. A mapping gives
//! each field a role, such as the process, the key or the start time. A decoder turns rows into records. An audit then
//! refuses the history if a role is empty while an ignored field could fill it. [`Settings`] overrides the mapping and
//! reads histories that consist of several files.
//!
//! Files are read in pieces ([`stream_records`]), so a history can be larger than memory. A last record that is cut off is
//! skipped with a warning. No input causes a panic: nesting, record length and the number of records are limited.

mod arrange;
mod audit;
mod cell;
mod clock;
mod decode;
mod edn;
mod guess;
mod habits;
mod hints;
mod importer;
mod intervals;
mod jepsen_edn;
mod json;
mod last_line;
mod log;
mod mapping;
mod merge;
mod nesting;
mod numbers;
mod outcome;
mod profile;
mod roles;
mod row;
mod rows;
mod scan;
mod slots;
mod source;
mod spelling;
mod table;
mod time;
mod transactions;

use std::fmt;
use std::io::{self, Read};

use thiserror::Error;

use crate::record::{Record, Recording};
use crate::transactions::{HistoryTooLarge, TransactionHistory};
pub use arrange::Numbered;
pub(crate) use arrange::{Apart, Order};
pub(crate) use edn::is_delimiter;
pub(crate) use hints::Hints;
pub(crate) use importer::record_bytes;
pub use importer::{Description, Imported, LoadError, Settings};
pub(crate) use log::EXTRAS_TAG;
pub(crate) use mapping::HINTS_FIELD;
pub use roles::{FieldMap, FieldMapError};
pub(crate) use scan::cut_off_warning;
use source::Source;
pub use time::TimeUnit;

/// A format of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Format {
    /// One JSON object per line (this program's own `history.jsonl` among them), or one array of them.
    Json,
    /// Jepsen's operations as EDN: one map per line, or one vector or list of maps. Maps with a `:key` too.
    Edn,
    /// Jepsen's log lines: process, type, function, value.
    Log,
    /// `w(key,value,session,transaction)` per line, as AWDIT and Plume read them.
    Plume,
    /// `w key value` per line, `---` between transactions, `===` between sessions: AWDIT's own.
    Awdit,
    /// DBCop's JSON.
    Dbcop,
    /// A table with a header line: an event a row, or an operation with its start and end.
    Csv,
}

impl Format {
    /// All of them.
    pub const ALL: [Format; 7] =
        [Format::Json, Format::Edn, Format::Log, Format::Plume, Format::Awdit, Format::Dbcop, Format::Csv];

    /// What `--format` calls it.
    pub fn name(self) -> &'static str {
        match self {
            Format::Json => "json",
            Format::Edn => "edn",
            Format::Log => "log",
            Format::Plume => "plume",
            Format::Awdit => "awdit",
            Format::Dbcop => "dbcop",
            Format::Csv => "csv",
        }
    }

    /// The format of that name.
    pub fn find(name: &str) -> Option<Format> {
        Format::ALL.into_iter().find(|format| format.name() == name)
    }

    /// The format that these first bytes of a file look like; `None`: none that is known.
    pub fn guess(beginning: &[u8]) -> Option<Format> {
        guess::guess(beginning, &FieldMap::default())
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// How to read a file.
#[derive(Clone, Copy, Debug, Default)]
pub struct ImportOptions {
    /// The format; `None`: guessed from the file.
    pub format: Option<Format>,
    /// Whether values are pairs `[key value]` (see [`Recording::split_keys`]); `None`: if they look like it.
    pub keyed: Option<bool>,
}

/// Why a file can't be read.
#[derive(Debug, Error)]
pub enum ImportError {
    /// The file cannot be read.
    #[error("line {line}: {source}")]
    Io {
        /// From 1.
        line: u64,
        /// What the system says.
        source: io::Error,
    },
    /// Something in the file is wrong.
    #[error("line {line}, column {column}: {problem}")]
    Malformed {
        /// From 1.
        line: u64,
        /// From 1, in bytes.
        column: usize,
        /// What is wrong and what was expected, as a sentence without its end.
        problem: String,
    },
    /// No format fits.
    #[error(
        "the format of the file was not recognized\nhelp: name it with --format; the formats are {known}",
        known = Format::ALL.map(Format::name).join(", ")
    )]
    UnknownFormat,
    /// More operations than can be numbered.
    #[error(transparent)]
    TooLarge(HistoryTooLarge),
}

/// What a stream of records had to say at its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Streamed {
    /// The format of the file.
    pub format: Format,
    /// Sentences for [`Recording::notes`].
    pub notes: Vec<String>,
    /// As [`Recording::no_real_time`].
    pub no_real_time: bool,
    /// Which records have an index of their own; that of others is their position.
    pub numbered: Numbered,
}

/// Reads a complete file.
///
/// # Errors
/// Returns the first problem in the file with its line and column, or an error if the format is not recognized.
pub fn read_recording(mut reader: impl Read, options: &ImportOptions) -> Result<Recording, ImportError> {
    Ok(Settings::from(*options).read(&mut [("", &mut reader)]).recording?)
}

/// Reads a file record by record, without splitting pairs of a key and a value.
///
/// Two kinds of file are held in memory, because their records are not in order: those with one record per operation, and
/// those in the formats of transaction checkers.
///
/// # Errors
/// As [`read_recording`].
pub fn stream_records(
    mut reader: impl Read,
    format: Option<Format>,
    mut sink: impl FnMut(Record),
) -> Result<Streamed, ImportError> {
    stream_in_order(&mut reader, format, &mut sink)
}

/// Not generic, so that the parsers are compiled once.
fn stream_in_order(
    reader: &mut dyn Read,
    format: Option<Format>,
    sink: &mut dyn FnMut(Record),
) -> Result<Streamed, ImportError> {
    let mut held = Vec::new();
    let (streamed, _) =
        Settings::from(ImportOptions { format, keyed: None }).stream(reader, &mut |record, is_in_order| {
            if is_in_order {
                sink(record)
            } else {
                held.push(record)
            }
            true
        })?;
    intervals::order(&mut held);
    held.into_iter().for_each(sink);
    Ok(streamed)
}

/// The format that the settings name, or else the format that the start of the file looks like.
pub(crate) fn format_of(reader: &mut dyn Read, settings: &Settings) -> Result<Format, ImportError> {
    scan::detect_format(&mut Source::new(reader, u64::MAX), settings)
}

/// Reads a file in the format of a transaction checker directly into transactions. This is several times faster than
/// [`read_recording`] and needs a fraction of its memory. Returns `None` for any other format.
///
/// # Errors
/// As [`read_recording`].
pub fn read_transactions(
    mut reader: impl Read,
    format: Option<Format>,
) -> Result<Option<(Format, TransactionHistory)>, ImportError> {
    let mut source = Source::new(&mut reader, u64::MAX);
    let format = scan::detect_format(&mut source, &ImportOptions { format, keyed: None }.into())?;
    if !matches!(format, Format::Plume | Format::Awdit | Format::Dbcop) {
        return Ok(None);
    }
    let mut notes = Vec::new();
    let transactions = scan::transactions(&mut source, format, &mut notes)?;
    let history = transactions.into_history(format != Format::Awdit, &notes).map_err(ImportError::TooLarge)?;
    Ok(Some((format, history)))
}
