//! The errors of an import.

use std::io;

use hearsay_support::sizes::format_size;
use thiserror::Error;

use hearsay_history::recording::format::Format;
use hearsay_history::transactions::HistoryTooLarge;

/// The reason why a file cannot be imported.
#[derive(Debug, Error)]
pub enum ImportError {
    /// The file cannot be read.
    #[error("line {line}: {source}")]
    Io {
        /// The line number, starting at 1.
        line: u64,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The file has a syntax error or an invalid record.
    #[error("line {line}, column {column}: {problem}")]
    Malformed {
        /// The line number, starting at 1.
        line: u64,
        /// The column in bytes, starting at 1.
        column: usize,
        /// The problem and what was expected, as a sentence without a final period.
        problem: String,
    },
    /// The format was not recognized.
    #[error(
        "the format of the file was not recognized\nhelp: name it with --format; the formats are {known}",
        known = Format::ALL.map(Format::name).join(", ")
    )]
    UnknownFormat,
    /// The history has too many operations.
    #[error(transparent)]
    TooLarge(HistoryTooLarge),
}

/// Why a history cannot be read.
#[derive(Debug, Error)]
pub enum LoadError {
    /// One file is unreadable or malformed.
    #[error("{error}")]
    File {
        /// The position of the file among those given.
        file: usize,
        /// The problem and its place.
        error: ImportError,
    },
    /// The fields cannot be mapped to roles without guessing. The message says how to settle it.
    #[error("{0}")]
    Mapping(String),
    /// The history does not fit into
    /// [`Settings::memory_bytes_max`](crate::options::Settings::memory_bytes_max).
    #[error(
        "the history needs more than the {} of memory that are available; reading stopped after {records} records\n\
         help: raise --memory if the machine has more, or check a shorter history",
        format_size(*bytes_max)
    )]
    Memory {
        /// The limit.
        bytes_max: u64,
        /// The number of records that were read.
        records: usize,
    },
}

impl LoadError {
    /// Attributes an error to the file with this number.
    pub fn in_file(file: usize, error: ImportError) -> LoadError {
        LoadError::File { file, error }
    }
}

impl From<LoadError> for ImportError {
    fn from(error: LoadError) -> ImportError {
        match error {
            LoadError::File { error, .. } => error,
            other => ImportError::Malformed { line: 1, column: 1, problem: other.to_string() },
        }
    }
}
