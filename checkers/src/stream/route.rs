//! Chooses how the files of a history are read. This is the only place that makes that choice.
//!
//! The reference is [`Route::Records`], which holds every record in memory. The other routes save
//! time or memory, and each one declines a history on which it could disagree with the reference.
//! The next route then reads the file again.

use std::fmt;
use std::io::Read;

use hearsay_support::sizes::format_size;
use thiserror::Error;

use super::compact::{expected_operations, sample};
use super::{JudgeFileError, JudgedFile, check_compact, check_stream, history, native, whole_bytes};
use hearsay_history::event::Function;
use hearsay_history::recording::format::Format;
use hearsay_history::recording::{Known, KnownError};
use hearsay_import::error::LoadError;
use hearsay_import::importer::{Description, Imported};
use hearsay_import::options::Settings;
use hearsay_import::{format_of, read_transactions};
use hearsay_models::checker::case::Case;
use hearsay_models::selection::lattice::Lattice;
use hearsay_models::verdict::options::CheckOptions;
use hearsay_models::verdict::witness::Linearization;
use hearsay_models::verdict::{Judgement, Verdict};

/// Imported histories of at least this size are read into a compact form, if there is one.
const COMPACT_BYTES_MIN: u64 = 4 << 20;

/// How a history was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// Every record is in memory.
    Records,
    /// The history, or the index that its models need, was built while the file was read.
    Compact,
    /// The registers were checked in passes over the file.
    Streamed,
}

/// The check for which a history is read.
#[derive(Clone, Debug, Default)]
pub struct Request<'a> {
    /// The names of the models. If there are none, the default models are checked.
    pub models: &'a [String],
    /// The outcomes of failed and indeterminate operations.
    pub known: Option<&'a Known>,
    /// Whether the caller needs [`Routed::case`], for example to draw the history.
    pub needs_case: bool,
    /// Whether the caller wants [`Checked::linearizations`].
    pub wants_linearizations: bool,
    /// Whether a history beyond the memory limit gets `unknown` verdicts instead of an error.
    pub accepts_unknown: bool,
}

/// A history that was read.
#[derive(Debug)]
pub struct Routed {
    /// How the history was read.
    pub route: Route,
    /// The format, or `None` for a native history, which is one that Hearsay wrote.
    pub format: Option<Format>,
    /// The number of records, or 0 if they were not counted.
    pub records: u64,
    /// How the fields of the files were understood.
    pub description: Description,
    /// Remarks to show with the verdicts.
    pub notes: Vec<String>,
    /// The verdicts, if the history was checked while it was read.
    pub checked: Option<Checked>,
    /// The history for the caller to check. It is empty if `checked` is set.
    pub case: Case,
}

/// The verdicts on a history that was checked while it was read.
#[derive(Debug, Default)]
pub struct Checked {
    /// The verdicts, in the order of the requested models or of the default models.
    pub verdicts: Vec<Verdict>,
    /// The relations between the verdicts, if they are known.
    pub lattice: Option<Lattice>,
    /// The linearizations of each verdict. A streamed history has none.
    pub linearizations: Vec<Vec<Linearization>>,
}

/// The reason why no route can read a history.
#[derive(Debug, Error)]
pub enum RouteError {
    /// The records cannot be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// A pass over the file failed.
    #[error(transparent)]
    Pass(#[from] JudgeFileError),
    /// [`Request::known`] does not match the history.
    #[error(transparent)]
    Known(#[from] KnownError),
    /// The history was not read, because the size of its file shows that it cannot fit.
    #[error(
        "the complete history has to be in memory and needs about {}, but the limit is {}\nhelp: raise --memory; a \
         history of registers needs less memory without --strongest, --svg, --html, --known and --model-program",
        format_size(*bytes),
        format_size(*bytes_max)
    )]
    TooLarge {
        /// The estimated memory.
        bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
}

/// Returns the options for the next model, so that each model can have its own deadline.
type Options<'a> = &'a dyn Fn() -> CheckOptions;

/// A file that can be read several times.
struct File<'a> {
    name: &'a str,
    bytes: u64,
    open: Box<dyn Fn() -> Box<dyn Read + 'a> + 'a>,
}

impl fmt::Debug for File<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Reads the files of one history by the cheapest route, as `hearsay check` does.
///
/// ```
/// use hearsay_checkers::stream::{Reader, Request};
/// use hearsay_checkers::{CheckOptions, Judgement, import::Settings, strongest};
///
/// let file = "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value 7}\n";
/// let settings = Settings::default();
/// let reader = Reader::new(&settings).file("history.edn", file.len() as u64, || file.as_bytes());
/// let routed = reader.check_or_load(&Request::default(), &CheckOptions::default)?;
/// let verdicts = match routed.checked {
///     Some(checked) => checked.verdicts,
///     None => strongest(&routed.case, &CheckOptions::default()).verdicts(),
/// };
/// assert_eq!(verdicts[0].judgement, Judgement::Violated);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Reader<'a> {
    files: Vec<File<'a>>,
    settings: &'a Settings,
}

impl<'a> Reader<'a> {
    /// Creates a reader without files.
    pub fn new(settings: &'a Settings) -> Reader<'a> {
        Reader { files: Vec::new(), settings }
    }

    /// Adds a file of `bytes` bytes. Each call of `open` returns the file from its start.
    #[must_use]
    pub fn file<R: Read + 'a>(mut self, name: &'a str, bytes: u64, open: impl Fn() -> R + 'a) -> Reader<'a> {
        self.files.push(File { name, bytes, open: Box::new(move || Box::new(open())) });
        self
    }

    /// Reads all records.
    pub fn records(&self) -> Imported {
        let mut readers: Vec<_> = self.files.iter().map(|file| (file.name, (file.open)())).collect();
        let named = readers.iter_mut().map(|(name, reader)| (*name, reader as &mut dyn Read));
        self.settings.read(&mut named.collect::<Vec<_>>())
    }

    /// Checks a large history while it is read if that is possible, and otherwise loads it.
    /// `options` is called before each model, so that each can have its own deadline.
    ///
    /// # Errors
    /// Returns an error if a file is invalid, or if no route stays within the memory limit.
    pub fn check_or_load(&self, request: &Request<'_>, options: Options<'_>) -> Result<Routed, RouteError> {
        let ([file], None) = (self.files.as_slice(), request.known) else { return self.load_records(request) };
        let mut routed = self.route(file, request, options)?;
        let is_register = |f: &&str| Function::of_register(f).is_some();
        let has_only_registers = match (&routed.case.recording, &routed.case.streamed) {
            (Some(recording), _) => recording.function_names().iter().all(is_register),
            (_, Some(history)) => history.function_names().iter().all(is_register),
            _ => true,
        };
        let has_options = self.reinterprets_fields() || self.settings.options.format.is_some();
        if routed.format == Some(Format::Json) && has_only_registers && !has_options && native::starts((file.open)()) {
            routed.format = None;
        }
        Ok(routed)
    }

    fn route(&self, file: &File<'_>, request: &Request<'_>, options: Options<'_>) -> Result<Routed, RouteError> {
        if request.needs_case {
            return self.load(file, request);
        }
        if let Some(routed) = self.check_compact(file, request, options) {
            return Ok(routed);
        }

        // The size of the file decides only which route is tried first.
        let mut streamed = None;
        if whole_bytes(file.bytes, self.format(file)) > options().budget.memory_bytes_max {
            match self.stream(file, request, options)? {
                (routed, true) if routed.holds() || !self.settings.may_hold(routed.records) => return Ok(routed),
                // The records decide more models, and they explain a violation better.
                other => streamed = Some(other),
            }
        }

        match self.load(file, request) {
            Err(error @ (RouteError::Load(LoadError::Memory { .. }) | RouteError::TooLarge { .. })) => {
                let (routed, was_checked) = streamed.map_or_else(|| self.stream(file, request, options), Ok)?;
                let is_answer = was_checked || (request.accepts_unknown && !routed.verdicts().is_empty());
                if is_answer { Ok(routed) } else { Err(error) }
            }
            loaded => loaded,
        }
    }

    /// Returns the format for estimates. Loading reports a format that is not recognized.
    fn format(&self, file: &File<'_>) -> Format {
        format_of(&mut (file.open)(), self.settings).unwrap_or(Format::Csv)
    }

    /// Whether the settings change the meaning of fields, which only the importer supports.
    fn reinterprets_fields(&self) -> bool {
        let Settings { options, map, time_unit, .. } = self.settings;
        options.keyed.is_some()
            || !map.is_empty()
            || time_unit.is_some()
            || self.settings.synonyms.stated.has_meanings()
    }

    fn require_memory(&self, bytes: u64) -> Result<(), RouteError> {
        let bytes_max = self.settings.memory_bytes_max;
        if bytes <= bytes_max { Ok(()) } else { Err(RouteError::TooLarge { bytes, bytes_max }) }
    }

    fn check_compact(&self, file: &File<'_>, request: &Request<'_>, options: Options<'_>) -> Option<Routed> {
        let surely_fits = whole_bytes(file.bytes, Format::Log) <= self.settings.memory_bytes_max;
        if file.bytes < COMPACT_BYTES_MIN && surely_fits {
            return None;
        }

        let mut settings = self.settings.clone();
        if request.wants_linearizations {
            // The linearizations need about as much memory as the check.
            settings.memory_bytes_max /= 2;
        }
        let Some(compact) = check_compact(&mut || Ok((file.open)()), file.bytes, &settings, request.models, options)
        else {
            return read_history(file, &settings, &options());
        };

        let explained = if request.wants_linearizations { &compact.verdicts[..] } else { &[] };
        let linearizations =
            explained.iter().map(|verdict| compact.linearizations(&verdict.checker, &options())).collect();
        Some(Routed {
            records: compact.records,
            description: compact.description,
            checked: Some(Checked { verdicts: compact.verdicts, lattice: compact.lattice, linearizations }),
            ..Routed::new(Route::Compact, Some(compact.format), compact.notes)
        })
    }

    /// Streams an imported history, and also returns whether that was possible. If it was not,
    /// every verdict is `unknown` and gives the reason.
    fn stream(
        &self,
        file: &File<'_>,
        request: &Request<'_>,
        options: Options<'_>,
    ) -> Result<(Routed, bool), RouteError> {
        let streamed = check_stream(&mut || Ok((file.open)()), file.bytes, self.settings, request.models, &options())?;
        let was_checked = !streamed.needs_whole;
        let routed = Routed::streamed(Some(streamed.format), streamed.judged, was_checked);
        Ok((Routed { records: streamed.records, ..routed }, was_checked))
    }

    /// Loads one imported file.
    fn load(&self, file: &File<'_>, request: &Request<'_>) -> Result<Routed, RouteError> {
        if self.reinterprets_fields() {
            return self.load_records(request);
        }

        self.require_memory_for_transactions(file)?;
        let read = read_transactions((file.open)(), Some(self.format(file)));
        let Some((format, transactions)) = read.map_err(|error| LoadError::in_file(0, error))? else {
            return self.load_records(request);
        };

        let records = transactions.transactions().len() as u64;
        let notes = transactions.notes.clone();
        let case = Case { transactions: Some(transactions), ..Case::default() };
        Ok(Routed { records, case, ..Routed::new(Route::Compact, Some(format), notes) })
    }

    /// The importer measures records while it reads them. The formats of transaction checkers are
    /// parsed completely before their first record exists, so an estimate has to decide.
    fn require_memory_for_transactions(&self, file: &File<'_>) -> Result<(), RouteError> {
        match self.format(file) {
            format @ (Format::Plume | Format::Awdit | Format::Dbcop) => {
                self.require_memory(whole_bytes(file.bytes, format))
            }
            _ => Ok(()),
        }
    }

    fn load_records(&self, request: &Request<'_>) -> Result<Routed, RouteError> {
        if let [file] = self.files.as_slice() {
            self.require_memory_for_transactions(file)?;
        }
        let Imported { description, recording } = self.records();
        let mut recording = recording?;
        if let Some(known) = request.known {
            recording.know(known)?;
        }

        // If the records cannot be paired, the models report that error.
        let notes = [recording.notes.clone(), recording.operations().unwrap_or_default().notes].concat();
        let format = recording.format;
        let records = recording.records.len() as u64;
        let case = Case { recording: Some(recording), ..Case::default() };
        Ok(Routed { records, description, case, ..Routed::new(Route::Records, format, notes) })
    }
}

/// Builds the history while the file is read, if the file allows that.
fn read_history(file: &File<'_>, settings: &Settings, options: &CheckOptions) -> Option<Routed> {
    let sample = sample(&mut || Ok((file.open)()), settings).filter(|sample| !sample.is_textual)?;
    let operations = expected_operations(file.bytes, settings);
    let (history, summary) =
        history::read(&mut (file.open)(), &sample, operations, settings, &options.ignored_functions)?;
    Some(Routed {
        records: summary.records,
        description: summary.description,
        case: Case { streamed: Some(history), ..Case::default() },
        ..Routed::new(Route::Compact, Some(summary.format), summary.notes)
    })
}

impl Routed {
    fn new(route: Route, format: Option<Format>, notes: Vec<String>) -> Routed {
        let description = Description { is_standard: true, ..Description::default() };
        Routed { route, format, records: 0, description, notes, checked: None, case: Case::default() }
    }

    fn streamed(format: Option<Format>, judged: JudgedFile, was_checked: bool) -> Routed {
        let JudgedFile { verdicts, mut notes, operations, passes, .. } = judged;
        if was_checked {
            let passes = if passes == 1 { "1 pass".to_owned() } else { format!("{passes} passes") };
            notes.insert(0, format!("Checked {operations} operations while reading, in {passes} over the file."));
        }
        let checked = Some(Checked { verdicts, ..Checked::default() });
        Routed { checked, ..Routed::new(Route::Streamed, format, notes) }
    }

    fn verdicts(&self) -> &[Verdict] {
        self.checked.as_ref().map_or(&[], |checked| &checked.verdicts)
    }

    fn holds(&self) -> bool {
        self.verdicts().iter().all(|verdict| verdict.judgement == Judgement::Holds)
    }
}
