//! Reads the histories of other systems into a [`Recording`].
//!
//! ```
//! use hearsay_import::{Format, ImportOptions, read_recording};
//!
//! let file = "{:process 0, :type :invoke, :f :add, :value 1}\n{:process 0, :type :ok, :f :add, :value 1}\n";
//! let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
//! assert_eq!(recording.format, Some(Format::Edn));
//! assert_eq!(recording.operations().unwrap().all.len(), 1);
//! ```
//!
//! CSV, JSON, logfmt and EDN go through the same steps. A reader turns each record into a row of
//! named cells. A mapping gives each field a role, such as the process, the key or the start time.
//! A decoder turns rows into records. An audit then refuses the history if a role is empty while an
//! ignored field could fill it. [`Settings`] overrides the mapping and reads histories that consist
//! of several files. The steps in `meaning` then resolve the [`Reading`] of the history.
//!
//! Files are read in pieces ([`stream_records`]), so a history can be larger than memory. A last
//! record that is cut off is skipped with a warning. No input causes a panic: nesting, record
//! length and the number of records are limited.

pub mod assembly;
mod chunks;
pub mod error;
pub mod fields;
pub mod importer;
mod lookahead;
mod meaning;
pub mod metadata;
pub mod options;
pub mod ordered;
mod rows;
mod scan;
mod schema;
mod source;
mod standard;
pub mod syntax;

use std::io::Read;

use assembly::intervals;
use hearsay_history::recording::{Record, Recording};
use hearsay_history::transactions::TransactionHistory;
use source::Source;

pub use assembly::sort::Numbered;
pub use error::{ImportError, LoadError};
pub use fields::reading::{Reading, ReadingError};
pub use fields::roles::{FieldMap, FieldMapError};
pub use fields::time::TimeUnit;
pub use hearsay_history::recording::format::Format;
pub use importer::{Description, Imported, Streamed};
pub use options::{ImportOptions, Settings};

/// Reads a complete file.
///
/// # Errors
/// Returns the first problem in the file with its line and column, or an error if the format is not
/// recognized.
pub fn read_recording(mut reader: impl Read, options: &ImportOptions) -> Result<Recording, ImportError> {
    Ok(Settings::from(*options).read(&mut [("", &mut reader)]).recording?)
}

/// Reads a file record by record, without splitting pairs of a key and a value.
///
/// Two kinds of file are held in memory, because their records are not in order: those with one
/// record per operation, and those in the formats of transaction checkers.
///
/// # Errors
/// See [`read_recording`].
pub fn stream_records(
    mut reader: impl Read,
    format: Option<Format>,
    mut sink: impl FnMut(Record),
) -> Result<Streamed, ImportError> {
    stream_in_order(&mut reader, format, &mut sink)
}

/// Implements streaming without generics, so that the parsers are compiled only once.
fn stream_in_order(
    reader: &mut dyn Read,
    format: Option<Format>,
    sink: &mut dyn FnMut(Record),
) -> Result<Streamed, ImportError> {
    let mut held = Vec::new();
    let (streamed, _) =
        Settings::from(ImportOptions { format, keyed: None }).stream(reader, &mut |record, is_in_order| {
            if is_in_order {
                sink(record.take())
            } else {
                held.push(record.take())
            }
            true
        })?;
    intervals::order(&mut held);
    held.into_iter().for_each(sink);
    Ok(streamed)
}

/// The format that the settings name, or else the format that the start of the file looks like.
pub fn format_of(reader: &mut dyn Read, settings: &Settings) -> Result<Format, ImportError> {
    scan::detect_format(&mut Source::new(reader, u64::MAX), settings)
}

/// Reads a file in the format of a transaction checker directly into transactions. This is several
/// times faster than [`read_recording`] and needs a fraction of its memory. Returns `None` for any
/// other format.
///
/// # Errors
/// See [`read_recording`].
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

/// Returns the format that the first bytes of a file resemble, if any.
pub fn guess_format(beginning: &[u8]) -> Option<Format> {
    syntax::detect::guess(beginning, &FieldMap::default())
}
