//! `hearsay inspect`: shows how a history is read, without checking it.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use comfy_table::Table;
use hearsay_checkers::import::{Description, Reading};
use hearsay_checkers::record::{Datum, RecordedOperation, Recording};
use hearsay_checkers::{Case, CheckOptions, Outcome, closest_model};
use hearsay_inputs::default_memory_bytes;
use serde::Serialize;

use super::input::{HistoryArgs, Input};
use super::reading;
use crate::cli::output::{print, print_json, report_usage_error};

/// The most characters of a key or value in the table of operations.
const CELL_CHARS_MAX: usize = 24;
/// The most functions in the table of counts.
const FUNCTIONS_MAX: usize = 30;

#[derive(Clone, Debug, Args)]
pub(crate) struct InspectArgs {
    /// The history: a file, several files (one per client), a Jepsen store directory, or - for standard input
    #[arg(value_name = "PATH", required = true, value_parser = crate::cli::paths::resolve_run)]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    history: HistoryArgs,
    /// Functions to skip because they neither read nor change the data
    #[arg(long, value_name = "FUNCTION", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Number of operations to show
    #[arg(long, value_name = "N", default_value_t = 10)]
    first: usize,
    /// Write the reading to this new YAML file, which you can edit and pass to --reading
    #[arg(long, value_name = "FILE")]
    save_reading: Option<PathBuf>,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
}

/// The result, as `--json` prints it.
#[derive(Debug, Default, Serialize)]
struct Inspection {
    format: String,
    /// `operations` or `events`.
    records_are: &'static str,
    mapping: Vec<FieldMapping>,
    ignored_fields: Vec<String>,
    times: Option<String>,
    reading: Reading,
    counts: BTreeMap<String, Counts>,
    operations: Vec<Operation>,
    models: Vec<String>,
    notes: Vec<String>,
}

/// A field of the file and the role, such as `process`, that it was assigned.
#[derive(Debug, Serialize)]
struct FieldMapping {
    role: &'static str,
    field: String,
}

/// The number of operations of one function, by outcome. `info` means indeterminate.
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Counts {
    ok: u64,
    fail: u64,
    info: u64,
}

/// An operation as the models see it. Keys and values are in EDN notation.
#[derive(Debug, Serialize)]
struct Operation {
    line: u32,
    process: String,
    function: String,
    key: Option<String>,
    argument: Option<String>,
    outcome: Outcome,
    result: Option<String>,
    /// Nanoseconds since the first time in the history.
    start: Option<u64>,
    end: Option<u64>,
}

pub(crate) fn run(args: &InspectArgs) -> ExitCode {
    let mut input = match Input::open(&args.paths, &args.history, default_memory_bytes()) {
        Ok(input) => input,
        Err(error) => return report_usage_error(&error),
    };
    input.settings.interpret_for_built_in_models(&args.ignore);
    let (description, recording) = input.read();
    let mut inspection = Inspection::new(&description, &input);
    let result = recording.and_then(|mut recording| {
        input.require_clients(&recording)?;
        inspection.notes.extend(input.test_settings.interpret(&mut recording));
        inspection.add_operations(recording, &input, args).map_err(|error| input.error(&error))
    });
    // A partial reading is the starting point for correcting an error.
    if let Some(path) = args.save_reading.as_deref()
        && !description.formats.is_empty()
        && let Err(error) = reading::save(&description.reading, path)
    {
        return report_usage_error(&error);
    }
    // The mapping helps to understand an error, so it is shown even then.
    if !args.json && !description.formats.is_empty() {
        print(&inspection.render(result.is_ok()));
    } else if result.is_ok() {
        print_json(&inspection);
    }
    result.map_or_else(|error| report_usage_error(&error), |()| ExitCode::SUCCESS)
}

impl Inspection {
    fn new(description: &Description, input: &Input) -> Inspection {
        let mut formats: Vec<&str> = description.formats.iter().map(|format| format.name()).collect();
        formats.sort_unstable();
        formats.dedup();
        Inspection {
            format: formats.join(", "),
            records_are: if description.has_one_record_per_operation { "operations" } else { "events" },
            mapping: description
                .roles
                .iter()
                .map(|(role, field)| FieldMapping { role, field: field.clone() })
                .collect(),
            ignored_fields: description.ignored.clone(),
            reading: description.reading.clone(),
            times: description.times.clone(),
            notes: input.notes().into_iter().chain(description.doubt.clone()).collect(),
            ..Inspection::default()
        }
    }

    /// Adds the operation counts, the first operations, and the models that fit the history.
    fn add_operations(&mut self, recording: Recording, input: &Input, args: &InspectArgs) -> Result<(), String> {
        let operations = recording.operations().map_err(|error| error.to_string())?;
        for operation in &operations.all {
            let counts = self.counts.entry(operation.f().to_owned()).or_default();
            *match operation.outcome {
                Outcome::Ok => &mut counts.ok,
                Outcome::Fail => &mut counts.fail,
                Outcome::Info => &mut counts.info,
            } += 1;
        }
        let origin = recording.records.iter().filter_map(|record| record.time).min().unwrap_or(0);
        self.operations = operations.all.iter().take(args.first).map(|it| Operation::new(it, origin)).collect();
        // These two notes repeat the lines `times` and `ignored`.
        let is_repeated = |note: &&String| {
            note.starts_with("Ignored fields") || self.times.as_ref().is_some_and(|times| note.contains(times.as_str()))
        };
        let notes: Vec<String> = recording.notes.iter().filter(|note| !is_repeated(note)).cloned().collect();
        self.notes.extend(notes.into_iter().chain(operations.notes));
        let case = Case { recording: Some(recording), ..Case::default() };
        let options = CheckOptions { ignored_functions: args.ignore.clone(), ..CheckOptions::default() };
        let models = input.test_settings.default_models(&case, &options);
        self.models = models.required;
        self.notes.extend(models.note);
        if self.models.is_empty() {
            self.notes.extend(case.recording.as_ref().and_then(closest_model).map(|misfit| misfit.to_string()));
        }
        Ok(())
    }

    /// Renders the result as text. Unless `is_complete`, only the format and mapping are shown.
    fn render(&self, is_complete: bool) -> String {
        let or_none = |text: String| if text.is_empty() { "none".to_owned() } else { text };
        let records = match self.records_are {
            "operations" => "one record per operation",
            _ => "one record per invocation or completion",
        };

        let mut text = format!("format:  {}, {records}\n", self.format);
        let mut line = |line: String| writeln!(text, "{line}").expect("writing to a string cannot fail");
        if !self.mapping.is_empty() || !self.ignored_fields.is_empty() {
            let mapping: Vec<String> = self.mapping.iter().map(|it| format!("{}={}", it.role, it.field)).collect();
            line(format!("mapping: {}", or_none(mapping.join(","))));
            line(format!("ignored: {}", or_none(self.ignored_fields.join(", "))));
        }
        line(format!("times:   {}", or_none(self.times.clone().unwrap_or_default())));
        if !is_complete {
            return text;
        }

        let counts =
            self.counts.iter().take(FUNCTIONS_MAX).map(|(f, Counts { ok, fail, info })| {
                vec![shorten(f), ok.to_string(), fail.to_string(), info.to_string()]
            });
        line(format!("\n{}", table(&["function", "ok", "fail", "info"], counts)));
        if self.counts.len() > FUNCTIONS_MAX {
            line(format!("and {} more functions", self.counts.len() - FUNCTIONS_MAX));
        }

        if !self.operations.is_empty() {
            let header = ["line", "process", "function", "key", "argument", "outcome", "result", "start", "end"];
            line(format!("\n{}", table(&header, self.operations.iter().map(Operation::cells))));
        }

        let reading = self.reading.to_string();
        if !reading.is_empty() {
            line("\nreading:".to_owned());
            for entry in reading.lines() {
                line(format!("  {entry}"));
            }
        }

        line(format!("\nmodels:  {}", or_none(self.models.join(", "))));
        for note in self.notes.iter().cloned() {
            line(note);
        }
        text
    }
}

impl Operation {
    fn new(operation: &RecordedOperation<'_>, origin: u64) -> Operation {
        let process = operation.process().to_string();
        Operation {
            line: operation.invocation.line,
            process: process.strip_prefix("process ").unwrap_or(&process).to_owned(),
            function: operation.f().to_owned(),
            key: operation.key().map(Datum::to_string),
            argument: Some(operation.argument()).filter(|value| !value.is_nil()).map(Datum::to_string),
            outcome: operation.outcome,
            result: operation.result().filter(|it| it.is_nil() || *it != operation.argument()).map(Datum::to_string),
            start: operation.invoked_at().map(|time| time - origin),
            end: operation.ended_at().map(|time| time - origin),
        }
    }

    fn cells(&self) -> Vec<String> {
        let text = |text: &Option<String>| text.as_deref().map(shorten).unwrap_or_default();
        let time = |time: Option<u64>| time.map(|time| format!("{:?}", std::time::Duration::from_nanos(time)));
        vec![
            self.line.to_string(),
            shorten(&self.process),
            shorten(&self.function),
            text(&self.key),
            text(&self.argument),
            format!("{:?}", self.outcome).to_lowercase(),
            text(&self.result),
            time(self.start).unwrap_or_default(),
            time(self.end).unwrap_or_default(),
        ]
    }
}

/// The start of a text, on one line.
fn shorten(text: &str) -> String {
    let mut short: String = text.chars().take(CELL_CHARS_MAX).collect();
    if short.len() < text.len() {
        short.push_str("...");
    }
    short.replace('\n', "\\n")
}

fn table(header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(comfy_table::presets::NOTHING).set_header(header).add_rows(rows);
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.trim_fmt()
}
