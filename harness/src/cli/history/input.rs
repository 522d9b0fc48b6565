//! Opens and reads the history files that `check`, `inspect` and `convert` are given.

use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use hearsay_checkers::import::{
    Description, FieldMap, Format, ImportOptions, LoadError, Settings, TimeUnit, read_transactions,
};
use hearsay_checkers::record::{Datum, Known, Process, Record, Recording};
use hearsay_checkers::{Case, Function, History, Outcome, ReadError, read_jsonl};
use hearsay_engine::store::{needs_recording, plain_or_compressed};
use hearsay_inputs::history_file::{HistoryFile, HistoryReader, ReadProgress};
use hearsay_yaml::read_text;

use crate::cli::paths;

/// The size of the read buffer.
const READ_BUFFER_BYTES: usize = 1 << 18;
/// Smaller histories use the general importer. They may have too few operations for a verdict, and
/// its explanations say what is missing.
const SMALL_HISTORY_OPERATIONS: usize = 1_000;
/// The maximum size of the file given with `--known`.
const KNOWN_BYTES_MAX: u64 = 256 << 20;

/// How to read a history.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct HistoryArgs {
    /// Format of the history: json, edn, csv, log, plume, awdit or dbcop [default: detected]
    #[arg(long, value_name = "FORMAT", value_parser = format)]
    pub(crate) format: Option<Format>,
    /// Assign fields to roles, such as process=client,start=t0,result=body. The roles are process, function, outcome,
    /// error, key, value, input, expected, result, time, start, end, duration, index, node and version. `key=` leaves a
    /// role empty [default: inferred from the field names]
    #[arg(long, value_name = "ROLE=FIELD,...")]
    map: Vec<String>,
    /// Unit of numeric times: s, ms, us or ns [default: detected for Unix times, seconds for decimals, otherwise ns]
    #[arg(long, value_name = "UNIT", value_parser = time_unit)]
    time_unit: Option<TimeUnit>,
    /// Whether each value is a pair of a key and a value, so that each key is checked separately [default: detected]
    #[arg(long, value_name = "yes|no", num_args = 0..=1, require_equals = true, default_missing_value = "yes", value_parser = yes_or_no)]
    pub(crate) keyed: Option<bool>,
}

impl HistoryArgs {
    /// Whether any flag is given. The fast reader for Hearsay's own histories supports none of
    /// them.
    pub(crate) fn has_flags(&self) -> bool {
        self.format.is_some() || self.keyed.is_some() || !self.map.is_empty() || self.time_unit.is_some()
    }

    fn settings(&self, memory_bytes_max: u64) -> Result<Settings, String> {
        let mut settings = Settings::from(ImportOptions { format: self.format, keyed: self.keyed });
        if !self.map.is_empty() {
            settings.map = self.map.join(",").parse::<FieldMap>().map_err(|error| format!("invalid --map: {error}"))?;
        }
        (settings.time_unit, settings.memory_bytes_max) = (self.time_unit, memory_bytes_max);
        Ok(settings)
    }
}

fn format(name: &str) -> Result<Format, String> {
    Format::find(name).ok_or_else(|| {
        let known = Format::ALL.map(Format::name);
        let suggestion = hearsay_checkers::nearest(name, known).map_or_else(
            || format!("the formats are {}", known.join(", ")),
            |meant| format!("did you mean `{meant}`?"),
        );
        format!("unknown format `{name}`; {suggestion}")
    })
}

fn time_unit(symbol: &str) -> Result<TimeUnit, String> {
    TimeUnit::find(symbol).ok_or_else(|| "expected s, ms, us or ns".to_owned())
}

fn yes_or_no(word: &str) -> Result<bool, String> {
    match word {
        "yes" => Ok(true),
        "no" => Ok(false),
        _ => Err("expected yes or no".to_owned()),
    }
}

/// The file that a path stands for. A directory of Jepsen's store or of a run stands for its
/// history.
fn resolve_history_file(path: &Path) -> Result<PathBuf, String> {
    let find = |directory: &Path| {
        let names = ["history.jsonl", "history.edn", "history.edn.gz", "history.edn.zst", "history.txt"];
        names.into_iter().map(|name| directory.join(name)).find(|file| plain_or_compressed(file).is_file())
    };
    let is_binary = |path: &Path| path.extension().is_some_and(|ending| ending == "jepsen" || ending == "fressian");
    let binary_error = |binary: &Path| {
        let help = match binary.parent().and_then(find) {
            Some(history) => format!("check {} instead", history.display()),
            None => {
                "check the history.edn that Jepsen writes next to it; `lein run analyze` writes it again".to_owned()
            }
        };
        format!("{}: Hearsay does not read Jepsen's binary format\nhelp: {help}", binary.display())
    };
    if !path.is_dir() {
        return if is_binary(path) && path.exists() { Err(binary_error(path)) } else { Ok(path.to_owned()) };
    }
    find(path).ok_or_else(|| {
        let binary =
            ["test.jepsen", "test.fressian"].map(|name| path.join(name)).into_iter().find(|file| file.exists());
        match (binary, find(&path.join("latest"))) {
            (Some(binary), _) => binary_error(&binary),
            (_, Some(latest)) if !latest.ends_with("history.jsonl") => format!(
                "{}: this directory holds several Jepsen tests\nhelp: name one of them, such as {}",
                path.display(),
                path.join("latest").display()
            ),
            _ => format!("{}: {}", path.display(), paths::not_a_run_error(path)),
        }
    })
}

/// The open files of one history.
#[derive(Debug)]
pub(crate) struct Input {
    files: Vec<(String, HistoryFile)>,
    pub(crate) settings: Settings,
    has_flags: bool,
}

/// A history that is ready to be checked.
#[derive(Debug)]
pub(crate) struct Loaded {
    pub(crate) case: Case,
    /// `None` for one of Hearsay's own histories.
    pub(crate) format: Option<Format>,
    /// Facts about the files that the reader of the verdicts should know.
    pub(crate) notes: Vec<String>,
    pub(crate) description: Description,
}

impl Input {
    /// Opens the files at `paths`, which together form one history.
    pub(crate) fn open(paths: &[PathBuf], args: &HistoryArgs, memory_bytes_max: u64) -> Result<Input, String> {
        let settings = args.settings(memory_bytes_max)?;
        let mut files: Vec<(String, HistoryFile)> = Vec::new();
        let mut identities = std::collections::BTreeSet::new();
        for path in paths {
            let path = resolve_history_file(path)?;
            if !identities.insert(path.canonicalize().unwrap_or_else(|_| path.clone())) {
                return Err(format!("{} is given twice\nhelp: name each file once", path.display()));
            }
            let file = HistoryFile::open(&path, memory_bytes_max / paths.len() as u64)?;
            files.push((path.display().to_string(), file));
        }
        Ok(Input { files, settings, has_flags: args.has_flags() })
    }

    /// The file, if there is only one.
    pub(crate) fn single(&self) -> Option<&HistoryFile> {
        if let [(_, file)] = self.files.as_slice() { Some(file) } else { None }
    }

    /// The read position of each file.
    pub(crate) fn progress(&self) -> Vec<ReadProgress> {
        self.files.iter().map(|(_, file)| file.progress()).collect()
    }

    /// The name of the history in titles and errors.
    pub(crate) fn name(&self) -> String {
        match self.files.as_slice() {
            [(first, _), rest @ ..] if rest.len() > 2 => format!("{first} and {} more files", rest.len()),
            files => files.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(" "),
        }
    }

    pub(crate) fn error(&self, problem: &dyn std::fmt::Display) -> String {
        format!("{}: {problem}", self.name())
    }

    /// Warnings about compressed data.
    pub(crate) fn notes(&self) -> Vec<String> {
        self.files.iter().flat_map(|(_, file)| file.notes()).cloned().collect()
    }

    /// Reads all records. The description is available even if reading fails.
    pub(crate) fn read(&self) -> (Description, Result<Recording, String>) {
        let mut readers: Vec<HistoryReader<'_>> = self.files.iter().map(|(_, file)| file.reader()).collect();
        let named =
            self.files.iter().zip(&mut readers).map(|((name, _), reader)| (name.as_str(), reader as &mut dyn Read));
        let imported = self.settings.read(&mut named.collect::<Vec<_>>());
        let recording = imported.recording.map_err(|error| match error {
            LoadError::File { file, error } => format!("{}: {error}", self.files[file].0),
            other => self.error(&other),
        });
        (imported.description, recording)
    }

    /// Reads the history into the form that is cheapest to check.
    ///
    /// `known` names a file with the outcomes of failed and indeterminate operations.
    pub(crate) fn load(&self, known: Option<&Path>) -> Result<Loaded, String> {
        let mut notes = self.notes();
        if known.is_none()
            && let Some(file) = self.own_file()
            && let Some(history) = read_own_history(lines(file)).map_err(|error| self.error(&error))?
        {
            notes.extend(history.notes.iter().cloned());
            let case = match history.operations.len() {
                // A few operations get the same explanations as those of any other file.
                0..SMALL_HISTORY_OPERATIONS => Case { recording: Some(self.read().1?), ..Case::default() },
                _ => Case { history, ..Case::default() },
            };
            return Ok(Loaded { case, format: None, notes, description: Description::default() });
        }
        let Settings { options, map, time_unit, .. } = &self.settings;
        if let Some(file) = self.single()
            && (options.keyed.is_none() && known.is_none() && map.is_empty() && time_unit.is_none())
            && let Some((format, transactions)) =
                read_transactions(file.reader(), options.format).map_err(|error| self.error(&error))?
        {
            notes.push(self.format_note(format, transactions.transactions().len() as u64));
            notes.extend(transactions.notes.iter().cloned());
            let case = Case { transactions: Some(transactions), ..Case::default() };
            return Ok(Loaded { case, format: Some(format), notes, description: Description::default() });
        }
        let (description, recording) = self.read();
        let mut recording = recording?;
        self.require_clients(&recording)?;
        if let Some(known) = known {
            let known_file_error = |error: &dyn std::fmt::Display| format!("{}: {error}", known.display());
            let text = read_text(known, KNOWN_BYTES_MAX).map_err(|error| known_file_error(&error))?;
            let known = Known::parse(&text).map_err(|error| known_file_error(&error))?;
            recording.know(&known).map_err(|error| known_file_error(&error))?;
        }
        let format = recording.format.expect("a recording from a file has a format");
        let mut notes = self.import_notes(format, recording.records.len() as u64, &description);
        notes.extend(recording.notes.iter().cloned());
        if let Ok(operations) = recording.operations() {
            notes.extend(operations.notes);
        }
        let case = Case { recording: Some(recording), ..Case::default() };
        Ok(Loaded { case, format: Some(format), notes, description })
    }

    /// The notes about the files, their format and their fields, which precede all other notes.
    pub(crate) fn import_notes(&self, format: Format, records: u64, description: &Description) -> Vec<String> {
        let mut notes = self.notes();
        notes.push(self.format_note(format, records));
        if !description.is_standard {
            notes.push(format!("Fields: {}.", roles(description)));
        }
        notes
    }

    /// Refuses a history without client operations.
    pub(crate) fn require_clients(&self, recording: &Recording) -> Result<(), String> {
        if recording.client_records().next().is_some() {
            return Ok(());
        }
        Err(self.error(&match recording.records.first() {
            None => "the history has no records".to_owned(),
            Some(Record { line, process, .. }) => format!(
                "the history has no client operations, only records of other processes, such as {process} on line \
                 {line}\nhelp: give each operation the number of its client as its process"
            ),
        }))
    }

    /// The file, if it starts like one of Hearsay's own histories, which have a reader that is
    /// several times faster.
    pub(crate) fn own_file(&self) -> Option<&HistoryFile> {
        let file =
            self.single().filter(|file| !self.has_flags && Format::guess(file.beginning()) == Some(Format::Json))?;
        let beginning = file.beginning();
        let end = beginning.iter().rposition(|byte| *byte == b'\n').map_or(beginning.len(), |end| end + 1);
        let imported = Settings::default().read(&mut [("", &mut &beginning[..end])]);
        let has_indices = imported.description.roles.iter().any(|(role, _)| *role == "index");
        let is_own = imported.description.is_standard
            && has_indices
            && imported.recording.ok()?.records.iter().all(is_own_record);
        is_own.then_some(file)
    }

    /// A sentence about the format and the size of the history. `records` is 0 if they were not
    /// counted.
    pub(crate) fn format_note(&self, format: Format, records: u64) -> String {
        let detected = if self.settings.options.format.is_none() { " (detected)" } else { "" };
        let records = match records {
            0 => String::new(),
            1 => ", 1 event".to_owned(),
            _ => format!(", {records} events"),
        };
        format!("Format: {format}{detected}{records}.")
    }
}

/// The mapping in the form of `--map`.
pub(crate) fn roles(description: &Description) -> String {
    description.roles.iter().map(|(role, field)| format!("{role}={field}")).collect::<Vec<_>>().join(", ")
}

/// A reader of a history in lines.
pub(crate) fn lines(file: &HistoryFile) -> BufReader<HistoryReader<'_>> {
    BufReader::with_capacity(READ_BUFFER_BYTES, file.reader())
}

/// Reads one of Hearsay's own histories of registers.
///
/// Returns `None` if the file needs the general importer: it has other data types, or another
/// program wrote or edited it.
fn read_own_history(lines: impl BufRead) -> Result<Option<History>, ReadError> {
    // Hearsay's registers start empty. The general importer also recognizes registers that start as
    // 0.
    let may_start_as_zero = |history: &History| {
        let reads = || history.operations.iter().filter(|it| it.f == Function::Read && it.outcome == Outcome::Ok);
        reads().any(|read| read.value == Some(0)) && reads().all(|read| read.value.is_some())
    };
    match read_jsonl(lines) {
        Ok(history) => {
            Ok(Some(history).filter(|it| !it.operations.is_empty() && !needs_recording(it) && !may_start_as_zero(it)))
        }
        Err(ReadError::History { .. } | ReadError::Malformed { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether Hearsay could have written the record: a read, write or delete of a named register of
/// numbers, with a time.
fn is_own_record(record: &Record) -> bool {
    matches!(record.process, Process::Client(_))
        && record.time.is_some()
        && matches!(record.key, Some(Datum::Str(_)))
        && matches!(record.f.as_ref(), "read" | "write" | "delete")
        && matches!(record.value, Datum::Nil | Datum::Int(0..) | Datum::Exact(_))
}
