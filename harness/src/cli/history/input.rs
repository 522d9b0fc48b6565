//! Opens and reads the history files that `check`, `inspect` and `convert` are given.

use std::path::{Path, PathBuf};

use clap::Args;
use hearsay_checkers::CheckOptions;
use hearsay_checkers::import::{Description, FieldMap, Format, ImportOptions, LoadError, Settings, TimeUnit};
use hearsay_checkers::jepsen_store::TestSettings;
use hearsay_checkers::record::{Known, Record, Recording};
use hearsay_checkers::stream::{Reader, Request, RouteError, Routed};
use hearsay_engine::store::plain_or_compressed;
use hearsay_inputs::history_file::{HistoryFile, ReadProgress};
use hearsay_yaml::read_text;

use super::jepsen_store::{HISTORY_NAMES, StoredTest};
use super::reading;
use crate::cli::paths;

/// The maximum size of the file given with `--known`.
const KNOWN_BYTES_MAX: u64 = 256 << 20;

/// How to read a history.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct HistoryArgs {
    /// Format of the history: json, edn, csv, log, logfmt, plume, awdit or dbcop [default: detected]
    #[arg(long, value_name = "FORMAT", value_parser = format)]
    pub(crate) format: Option<Format>,
    /// Assign fields to roles, such as process=client,start=t0,result=body. The roles are process, function, outcome,
    /// error, key, value, input, expected, result, time, start, end, duration, index, node, version,
    /// expected-version, if-absent, offset, limit, ttl and applied. `key=bucket+name` joins fields, and `key=` leaves a
    /// role empty [default: inferred from the field names]
    #[arg(long, value_name = "ROLE=FIELD,...")]
    map: Vec<String>,
    /// Unit of numeric times: s, ms, us or ns [default: detected for Unix times, seconds for decimals, otherwise ns]
    #[arg(long, value_name = "UNIT", value_parser = time_unit)]
    time_unit: Option<TimeUnit>,
    /// Whether each value is a pair of a key and a value, so that each key is checked separately [default: detected]
    #[arg(long, value_name = "yes|no", num_args = 0..=1, require_equals = true, default_missing_value = "yes", value_parser = yes_or_no)]
    pub(crate) keyed: Option<bool>,
    /// YAML file with the meaning of fields, functions, errors, versions and initial values, as `inspect --save-reading`
    /// writes it. Other options override its entries [default: inferred]
    #[arg(long, value_name = "FILE")]
    pub(super) reading: Option<PathBuf>,
    /// Set one entry of the reading, such as functions.stash=put, 'errors.peer not found=failed' or initial=preloaded.
    /// Can be repeated
    #[arg(long, value_name = "ENTRY=MEANING")]
    assume: Vec<String>,
}

impl HistoryArgs {
    /// Whether any flag is given.
    pub(crate) fn has_flags(&self) -> bool {
        self.format.is_some()
            || self.keyed.is_some()
            || !self.map.is_empty()
            || self.time_unit.is_some()
            || self.reading.is_some()
            || !self.assume.is_empty()
    }

    fn settings(&self, memory_bytes_max: u64) -> Result<Settings, String> {
        let mut settings = Settings::from(ImportOptions { format: self.format, keyed: self.keyed });
        if !self.map.is_empty() {
            settings.map = self.map.join(",").parse::<FieldMap>().map_err(|error| format!("invalid --map: {error}"))?;
        }
        settings.time_unit = self.time_unit;
        settings.memory_bytes_max = memory_bytes_max;
        settings.use_reading(reading::load(self.reading.as_deref(), &self.assume).map_err(|error| error.to_string())?);
        settings.threads = crate::cli::cores() as u64;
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
        let names = std::iter::once("history.jsonl").chain(HISTORY_NAMES);
        names.map(|name| directory.join(name)).find(|file| plain_or_compressed(file).is_file())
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

    if path.ends_with("results.edn")
        && let Some(history) = path.parent().and_then(find)
    {
        return Err(format!(
            "{}: this file has Jepsen's verdict, not a history\nhelp: check {} instead",
            path.display(),
            history.display()
        ));
    }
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
    /// The test of Jepsen or Maelstrom whose directory has the history.
    pub(super) test: Option<StoredTest>,
    pub(super) test_settings: TestSettings,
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
            let file =
                HistoryFile::open(&path, memory_bytes_max / paths.len() as u64).map_err(|error| error.to_string())?;
            files.push((path.display().to_string(), file));
        }

        let test = StoredTest::of(paths);
        let test_settings = test.as_ref().map(StoredTest::settings).unwrap_or_default();
        Ok(Input { files, settings, test, test_settings })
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

    /// Returns the text of each file.
    pub(super) fn texts(&self) -> impl Iterator<Item = impl std::io::BufRead> {
        self.files.iter().map(|(_, file)| std::io::BufReader::new(file.reader()))
    }

    fn reader(&self) -> Reader<'_> {
        let empty = Reader::new(&self.settings);
        self.files.iter().fold(empty, |reader, (name, file)| reader.file(name, file.bytes(), || file.reader()))
    }

    fn load_error(&self, error: LoadError) -> String {
        match error {
            LoadError::File { file, error } => format!("{}: {error}", self.files[file].0),
            other => self.error(&other),
        }
    }

    /// Reads all records. The description is available even if reading fails.
    pub(crate) fn read(&self) -> (Description, Result<Recording, String>) {
        let imported = self.reader().records();
        (imported.description, imported.recording.map_err(|error| self.load_error(error)))
    }

    /// Calls [`Reader::check_or_load`], and adds the notes about the files, their format and their
    /// fields. `known_file` has the outcomes of failed and indeterminate operations.
    pub(crate) fn check_or_load(
        &self,
        request: &Request<'_>,
        known_file: Option<&Path>,
        options: &dyn Fn() -> CheckOptions,
    ) -> Result<Routed, String> {
        let known = known_file.map(read_known).transpose()?;
        let mut request = request.clone();
        request.known = known.as_ref();

        let mut routed = self.reader().check_or_load(&request, options).map_err(|error| match (error, known_file) {
            (RouteError::Load(error), _) => self.load_error(error),
            (RouteError::Known(error), Some(path)) => format!("{}: {error}", path.display()),
            (other, _) => self.error(&other),
        })?;
        if let Some(recording) = &routed.case.recording {
            self.require_clients(recording)?;
        }

        let mut notes = self.notes();
        notes.extend(routed.format.map(|format| self.format_note(format, routed.records)));
        if !routed.description.is_standard {
            notes.push(format!("Fields: {}.", roles(&routed.description)));
        }
        routed.notes.splice(0..0, notes);
        Ok(routed)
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

    /// A sentence about the format and the size of the history. `records` is 0 if they were not
    /// counted.
    fn format_note(&self, format: Format, records: u64) -> String {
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

fn read_known(path: &Path) -> Result<Known, String> {
    let in_file = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
    let text = read_text(path, KNOWN_BYTES_MAX).map_err(|error| in_file(&error))?;
    Known::parse(&text).map_err(|error| in_file(&error))
}
