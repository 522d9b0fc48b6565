//! Checks a large imported history without holding its records in memory.
//!
//! A [`Record`] is general and therefore large. The values of transactions, sets and logs are long
//! lists, which their models keep in indexes of their own. This module builds such an index while
//! the file is read, which saves most of the memory and much of the time.
//!
//! The result is either identical to that of [`Settings::read`] followed by [`judge`] or
//! [`strongest_by`], or there is no result and the caller must use those functions. Three steps
//! ensure this:
//!
//! 1. The usual model selection runs on the first records, and chooses the compact form.
//! 2. The importer gives up if the file needs sorting or any other repair. Only the plain rows of an
//!    application's log are sorted (`rows`).
//! 3. Each later operation must have a shape that cannot change the selection (`collectors`).
//!
//! [`Record`]: crate::record::Record
//! [`judge`]: crate::judge
//! [`strongest_by`]: crate::strongest_by

mod collectors;
mod rows;
mod window;

use std::io::{self, Read};

use collectors::{Checked, Request};
use hearsay_history::recording::format::Format;
use hearsay_import::format_of;
use hearsay_import::importer::Description;
use hearsay_import::options::Settings;
use hearsay_import::ordered::{FileSummary, Sample, read_records, read_sample};
use hearsay_models::checker::case::Case;
use hearsay_models::selection::lattice::Lattice;
use hearsay_models::selection::linearization::{Linearization, linearizations};
use hearsay_models::verdict::Verdict;
use hearsay_models::verdict::options::CheckOptions;
use window::Window;

/// A low estimate of the bytes that the two records of an operation take in a file.
const OPERATION_FILE_BYTES: u64 = 64;
/// The number of initial records from which the compact form is selected.
const SAMPLE_RECORDS: usize = 500;
/// The bytes of the memory limit for which one operation may be reserved.
const LIMIT_BYTES_PER_RESERVATION: u64 = 512;
/// The maximum number of operations that are reserved.
const RESERVATIONS_MAX: u64 = 1 << 23;

/// The result of [`check_compact`].
#[derive(Debug)]
pub struct CompactCheck {
    /// The format of the file.
    pub format: Format,
    /// The number of records in the file.
    pub records: u64,
    /// How the fields of the file were understood.
    pub description: Description,
    /// Remarks about the records and the operations to show with the verdicts.
    pub notes: Vec<String>,
    /// The verdicts, in the order of the requested models or of the default models.
    pub verdicts: Vec<Verdict>,
    /// The relations between the verdicts, if the default models are ordered by strength.
    pub lattice: Option<Lattice>,
    /// The transactions or registers. Empty for sets and logs, which have no linearizations.
    case: Case,
}

impl CompactCheck {
    /// Returns the result of [`linearizations`] for this history.
    pub fn linearizations(&self, model: &str, options: &CheckOptions) -> Vec<Linearization> {
        linearizations(&self.case, model, options)
    }
}

/// Checks a Jepsen-style history of transactions, a set or a log in little memory. An
/// application's log is supported if it has one row for each read or write of a register.
///
/// `open` is called several times and returns the file from its start. `bytes` is the size of the
/// file. If `models` is empty, the default models are checked. `options` is called before each
/// model, so that each can have its own deadline.
///
/// Returns `None` if the history has to be read with [`Settings::read`], which also reports any
/// error in the file. An application's log has a result only if it is linearizable.
///
/// ```
/// use hearsay_checkers::stream::check_compact;
/// use hearsay_checkers::{CheckOptions, Judgement, import::Settings};
///
/// let file = "{:process 0, :type :invoke, :f :add, :value 1}
///             {:process 0, :type :ok, :f :add, :value 1}
///             {:process 0, :type :invoke, :f :read, :value nil}
///             {:process 0, :type :ok, :f :read, :value []}\n";
/// let open = &mut || Ok(Box::new(file.as_bytes()) as Box<dyn std::io::Read>);
/// let checked = check_compact(open, file.len() as u64, &Settings::default(), &[], &CheckOptions::default);
/// assert_eq!(checked.unwrap().verdicts[0].judgement, Judgement::Violated);
/// ```
pub fn check_compact<'r>(
    open: &mut dyn FnMut() -> io::Result<Box<dyn Read + 'r>>,
    bytes: u64,
    settings: &Settings,
    models: &[String],
    options: &dyn Fn() -> CheckOptions,
) -> Option<CompactCheck> {
    let sample = sample(open, settings)?;
    let request = Request { models, options };
    let bytes_max = settings.memory_bytes_max;
    let operations = bytes / OPERATION_FILE_BYTES;
    let reserved = expected_operations(bytes, settings);
    if sample.is_textual {
        let mut reader = open().ok()?;
        if !sample.has_plain_rows {
            return None;
        }
        return rows::check(&mut reader, &sample.recording, reserved, settings, request);
    }
    let mut collector = collectors::select(&sample.recording, usize::try_from(operations).ok()?, request)?;
    collector.reserve(reserved);

    let mut window = Window::default();
    let summary = read_records(&mut open().ok()?, settings, sample.is_keyed, &mut |record, place| {
        let is_added = place.is_plain && window.add(record.take(), place, &mut *collector).is_some();
        // The user never sees the reason, because another route reads the file next.
        if is_added && window.bytes() + collector.bytes() <= bytes_max { Ok(()) } else { Err(String::new()) }
    });
    let FileSummary { format, records, description, mut notes, .. } = summary.ok().filter(|it| it.is_plain)?;
    notes.extend(window.finish(&mut *collector, bytes_max)?);

    let Checked { verdicts, lattice, case } = collector.check(request)?;
    Some(CompactCheck { format, records, description, notes, verdicts, lattice, case })
}

/// Reads the first records of a file that has records.
pub(super) fn sample<'r>(
    open: &mut dyn FnMut() -> io::Result<Box<dyn Read + 'r>>,
    settings: &Settings,
) -> Option<Sample> {
    let format = format_of(&mut open().ok()?, settings).ok()?;
    let has_records = matches!(format, Format::Edn | Format::Json | Format::Log | Format::Csv);
    if has_records { read_sample(&mut open().ok()?, settings, SAMPLE_RECORDS).ok() } else { None }
}

/// Returns the number of operations to reserve for a file of `bytes` bytes. Unused capacity takes only
/// address space, whereas a vector that grows leaves copies behind.
pub(super) fn expected_operations(bytes: u64, settings: &Settings) -> usize {
    let allowed = settings.memory_bytes_max / LIMIT_BYTES_PER_RESERVATION;
    (bytes / OPERATION_FILE_BYTES).min(allowed).min(RESERVATIONS_MAX) as usize
}
