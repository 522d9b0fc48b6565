//! The errors of an import.

use std::io;

use thiserror::Error;

use crate::history::recording::format::Format;
use crate::history::transactions::HistoryTooLarge;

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

/// Why a history cannot be read.
#[derive(Debug, Error)]
#[non_exhaustive]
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
    /// The history does not fit into [`Settings::memory_bytes_max`](crate::formats::import::options::Settings::memory_bytes_max).
    #[error(
        "the history needs more than the {} MB of memory that are available; reading stopped after {records} records\n\
         help: raise --memory if the machine has more, or check a shorter history",
        bytes_max / 1_000_000
    )]
    Memory {
        /// The limit.
        bytes_max: u64,
        /// The number of records that were read.
        records: usize,
    },
}

impl LoadError {
    pub(crate) fn in_file(file: usize, error: ImportError) -> LoadError {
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
