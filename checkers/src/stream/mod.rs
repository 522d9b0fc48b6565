//! Reads the files of a history by the cheapest route ([`Reader`]), and checks histories that are
//! larger than memory by reading them in one or more passes.
//!
//! The first pass (`single_pass`) determines whether every register is linearizable. Its memory
//! depends on the operations in flight, not on the length of the history. If every register is
//! linearizable, every register model holds. Otherwise, a per-key model is checked on as many keys
//! at a time as fit in the memory limit. A model that spans keys needs the complete history, and is
//! unknown if that does not fit. A violation of linearizability gets a counterexample even if its
//! key alone does not fit (`counterexample`).
//!
//! This works for register histories in any record format ([`check_stream`]). Other histories,
//! including transactions, are `unknown` here because their models need the complete history.
//! [`check_compact`] holds such a history in a fraction of the memory that its records take.
//!
//! ```
//! use hearsay_checkers::{CheckOptions, Judgement, import::Settings, stream::check_stream};
//!
//! let text = "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value 7}\n";
//! let open = &mut || Ok(Box::new(text.as_bytes()) as Box<dyn std::io::Read>);
//! let models = ["linearizable".to_owned()];
//! let checked = check_stream(open, text.len() as u64, &Settings::default(), &models, &CheckOptions::default())?;
//! assert_eq!(checked.judged.verdicts[0].judgement, Judgement::Violated);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod compact;
mod counterexample;
mod events;
mod history;
mod imported;
mod native;
mod passes;
mod route;
mod single_pass;
mod versions;

use std::io::{self, Read};

use hearsay_models::verdict::kind::Kind;
use hearsay_support::sizes::format_size;
use thiserror::Error;

pub use compact::{CompactCheck, check_compact};
use hearsay_history::recording::format::Format;
use hearsay_import::error::ImportError;
use hearsay_import::options::{ImportOptions, Settings};
use hearsay_import::ordered::{Declined, read_sample};
use hearsay_models::selection::applicable::{applicable, isolation_levels};
use hearsay_models::selection::register_models::find_register_model;
use hearsay_models::selection::registry::{UnknownChecker, find};
use hearsay_models::verdict::Verdict;
use hearsay_models::verdict::options::CheckOptions;
use hearsay_models::verdict::reason::Reason;
use imported::{ImportedEvents, survey};
pub use route::{Checked, Reader, Request, Route, RouteError, Routed};

/// The bytes needed to check one operation in memory, including the data structures of the most
/// demanding per-key model. Measured with `cargo bench -p hearsay-checkers --bench cpu_time`.
pub const OPERATION_BYTES: u64 = 700;
/// The number of initial records from which the models of a streamed history are selected.
const SAMPLE_RECORDS: usize = 10_000;

/// The result of checking a file.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgedFile {
    /// One verdict per requested model, in the requested order.
    pub verdicts: Vec<Verdict>,
    /// Remarks about the recording to show with the verdicts.
    pub notes: Vec<String>,
    /// The number of operations.
    pub operations: u64,
    /// The number of times that the file was read.
    pub passes: u64,
    /// The peak number of versions of one key that the first pass stored, at 48 bytes each.
    pub versions_max: usize,
}

/// The reason why a file could not be checked.
#[derive(Debug, Error)]
pub enum JudgeFileError {
    /// A requested model does not exist.
    #[error(transparent)]
    Unknown(#[from] UnknownChecker),
    /// The file cannot be opened.
    #[error("cannot read the file: {0}")]
    Open(io::Error),
    /// The file cannot be imported.
    #[error(transparent)]
    Import(ImportError),
}

/// Whether a model can be checked in passes over a file.
pub fn can_judge(model: &str) -> bool {
    find_register_model(model).is_some()
}

fn names(models: &[&str]) -> Vec<String> {
    models.iter().map(|model| (*model).to_owned()).collect()
}

/// The result of checking a history file from another system.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgedForeign {
    /// The format.
    pub format: Format,
    /// The number of records, or 0 if the file was not read to its end.
    pub records: u64,
    /// Whether the check was skipped because it needs the complete history in memory.
    pub needs_whole: bool,
    /// The verdicts and statistics.
    pub judged: JudgedFile,
}

/// Estimates the memory needed to check an imported file without streaming.
///
/// The factors are based on the peak memory of `hearsay check` on 40 MB files (EDN 5, EDN
/// transactions 11, JSON 6, log 8, Plume 7), plus a margin for violations. The factors for AWDIT
/// and DBCop are guesses.
pub fn whole_bytes(file_bytes: u64, format: Format) -> u64 {
    file_bytes.saturating_mul(match format {
        Format::Json | Format::Edn => 12,
        Format::Log | Format::Csv => 16,
        Format::Plume | Format::Awdit => 10,
        Format::Dbcop => 20,
    })
}

/// Returns `format` if it is given, and otherwise detects the format from the file's first bytes.
///
/// # Errors
/// Returns an error if the file cannot be read or matches no format.
pub fn format_of(mut reader: impl Read, format: Option<Format>) -> Result<Format, ImportError> {
    hearsay_import::format_of(&mut reader, &ImportOptions { format, keyed: None }.into())
}

/// Checks a file without holding it in memory. `open` returns the file from its start, and `bytes`
/// is its size. If `models` is empty, they are selected from the first records. Each verdict is
/// either the one that an in-memory check would give, or `unknown` with the memory that such a check
/// needs. [`crate::Budget::memory_bytes_max`] limits the memory.
///
/// # Errors
/// Returns an error if a model is unknown, or if the file cannot be read or has an invalid line.
pub fn check_stream<'r>(
    open: &mut dyn FnMut() -> io::Result<Box<dyn Read + 'r>>,
    bytes: u64,
    settings: &Settings,
    models: &[String],
    options: &CheckOptions,
) -> Result<JudgedForeign, JudgeFileError> {
    validate_models(models)?;
    let memory_max = options.budget.memory_bytes_max;
    let format = hearsay_import::format_of(&mut open().map_err(JudgeFileError::Open)?, settings)
        .map_err(JudgeFileError::Import)?;
    let unknown = |models: Vec<String>, why: &str, records: u64, notes: Vec<String>| {
        let verdict = |model: String| {
            let needed = whole_bytes(bytes, format);
            Verdict::new(&model).unknown(Reason::Memory, why.to_owned()).unknown(
                Reason::Memory,
                format!(
                    "Checking the complete history may need up to {} for this file of {}, but the limit is {}. Raise --memory.",
                    format_size(needed),
                    format_size(bytes),
                    format_size(memory_max)
                ),
            )
        };
        let verdicts = models.into_iter().map(verdict).collect();
        let judged = JudgedFile { verdicts, notes, operations: 0, passes: 1, versions_max: 0 };
        JudgedForeign { format, records, needs_whole: true, judged }
    };
    if matches!(format, Format::Plume | Format::Awdit | Format::Dbcop) {
        let why = "Transaction models need the complete history in memory.";
        let models = if models.is_empty() { names(&isolation_levels()) } else { models.to_vec() };
        return Ok(unknown(models, why, 0, Vec::new()));
    }

    let mut beginning = open().map_err(JudgeFileError::Open)?;
    let sample = read_sample(&mut beginning, settings, SAMPLE_RECORDS).map_err(JudgeFileError::Import)?;
    let defaults = applicable(&sample.recording);
    drop((beginning, sample.recording));
    let models = if models.is_empty() { names(&defaults) } else { models.to_vec() };
    if options.clock_error > 0 {
        return Ok(unknown(models, "With a clock error, the complete history has to be in memory.", 0, Vec::new()));
    }

    let surveyed = match survey(open(), settings, sample.is_keyed) {
        Err(Declined::WrongKeys) => survey(open(), settings, !sample.is_keyed),
        surveyed => surveyed,
    };
    let survey = match surveyed {
        Ok(survey) => survey,
        Err(declined) => return Ok(unknown(models, &explain(declined)?, 0, Vec::new())),
    };
    let records = survey.records;
    let notes = survey.notes.clone();
    if !defaults.iter().any(|model| can_judge(model)) {
        return Ok(unknown(models, "The operations are not plain reads and writes of registers.", records, notes));
    }

    let mut file = ImportedEvents::new(open, settings.clone(), survey, memory_max / 4);
    let mut judged = match passes::check(&mut file, &models, options) {
        Ok(judged) => judged,
        Err(declined) => return Ok(unknown(models, &explain(declined)?, records, notes)),
    };

    judged.notes = notes;
    judged.passes += 1;
    for verdict in &mut judged.verdicts {
        if sample.is_textual && !verdict.kinds.is_empty() && verdict.kinds.iter().all(|found| found.is(Kind::ThinAir)) {
            let why = "A read returned a value that no client wrote. It could be an initial value, which one pass cannot \
                       decide. Raise --memory.";
            *verdict = Verdict::new(&verdict.checker).unknown(Reason::Memory, why);
        }
    }
    Ok(JudgedForeign { format, records, needs_whole: false, judged })
}

/// Returns the reason why a file cannot be streamed, or the error if the file is invalid.
fn explain(declined: Declined) -> Result<String, JudgeFileError> {
    match declined {
        Declined::NeedsMemory(why) => Ok(why),
        Declined::WrongKeys => Ok("The file changed while it was read.".to_owned()),
        Declined::Invalid(error) => Err(JudgeFileError::Import(error)),
    }
}

fn validate_models<S: AsRef<str>>(models: &[S]) -> Result<(), UnknownChecker> {
    match models.iter().map(AsRef::as_ref).find(|model| find(model).is_none()) {
        Some(model) => Err(UnknownChecker { name: model.to_owned() }),
        None => Ok(()),
    }
}
