//! Writes recordings in formats that other tools read.
//!
//! | Format | Readers |
//! |---|---|
//! | JSON lines | Hearsay, and any tool that reads JSON |
//! | EDN (one map per line) | Jepsen, Knossos, Elle |
//! | text (tab-separated process, type, function, value) | people, Porcupine's tests |
//!
//! A written history reads back with the same verdict. Facts that the target format cannot express
//! go into extra fields, which other tools ignore. Only details that no verdict depends on are
//! lost: JSON has no keywords, sets or tags, and text has no nodes, and no times unless they decide
//! the order.

mod edn;
mod jepsen_log;
mod jsonl;

use std::io::{self, Write};

use hearsay_history::History;
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::interpretation::NilReads;
use hearsay_history::recording::keyed::KeyedDetector;
use hearsay_history::recording::{Record, Recording};
use hearsay_import::metadata::Hints;
use hearsay_models::checker::case::Case;
use hearsay_models::selection::applicable::applicable;
use hearsay_models::selection::check::judge;
use hearsay_models::verdict::Judgement;
use hearsay_models::verdict::options::CheckOptions;
use hearsay_models::verdict::reason::Reason;

/// An output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExportFormat {
    /// JSON lines.
    Jsonl,
    /// Jepsen's EDN.
    Edn,
    /// Jepsen's log lines.
    Text,
}

impl ExportFormat {
    /// All output formats.
    pub const ALL: [ExportFormat; 3] = [ExportFormat::Jsonl, ExportFormat::Edn, ExportFormat::Text];

    /// Returns the name that `--to` accepts.
    pub fn name(self) -> &'static str {
        match self {
            ExportFormat::Jsonl => "jsonl",
            ExportFormat::Edn => "edn",
            ExportFormat::Text => "text",
        }
    }

    /// Returns the format with the given name.
    pub fn find(name: &str) -> Option<ExportFormat> {
        ExportFormat::ALL.into_iter().find(|format| format.name() == name)
    }
}

/// Formats a value as JSON, as the JSON lines format does.
pub fn json(value: &Datum) -> String {
    let mut text = Vec::new();
    jsonl::datum(value, &mut text);
    String::from_utf8(text).expect("JSON is valid UTF-8")
}

/// Appends a record as a line of `history.jsonl`.
pub fn append_json_line(record: &Record, lines: &mut Vec<u8>) {
    jsonl::write(record, None, lines);
    lines.push(b'\n');
}

/// Writes all records, one per line.
///
/// # Errors
/// Returns any I/O error from the writer.
pub fn write_recording(recording: &Recording, format: ExportFormat, mut writer: impl Write) -> io::Result<()> {
    write_records(recording, format, &mut writer)
}

/// Takes a trait object, so that it is compiled with this crate's optimization level.
fn write_records(recording: &Recording, format: ExportFormat, writer: &mut dyn Write) -> io::Result<()> {
    let mut line = Vec::with_capacity(256);
    let mut hints = hints(recording).to_datum();
    let layout = Layout {
        keys_in_pairs: format != ExportFormat::Jsonl && can_pair_keys(recording),
        needs_times: recording.reading.tied || recording.reading.rounding_error > 0,
        needs_indices: recording.reading.paired_by_index && !recording.has_sessions(),
    };
    for record in &recording.records {
        let hints = hints.take();
        line.clear();
        match format {
            ExportFormat::Jsonl => jsonl::write(record, hints.as_ref(), &mut line),
            ExportFormat::Edn => edn::write(record, hints.as_ref(), layout, &mut line),
            ExportFormat::Text => jepsen_log::write(record, hints, layout, &mut line),
        }
        line.push(b'\n');
        writer.write_all(&line)?;
    }
    writer.flush()
}

/// Choices that apply to all records of a written history.
#[derive(Clone, Copy, Debug)]
struct Layout {
    /// Whether a key and its value are written as the pair `[key value]`, as in Jepsen's tests of
    /// independent keys.
    keys_in_pairs: bool,
    needs_times: bool,
    needs_indices: bool,
}

fn hints(recording: &Recording) -> Hints {
    let history = History::of(recording);
    Hints {
        ambiguous: recording.reading.caveat.is_some(),
        undecided: recording.reading.is_undecided || readings_disagree(recording) || hides_weak_violation(recording),
        sessions_only: recording.no_real_time,
        tied: recording.reading.tied,
        rounding_error: recording.reading.rounding_error,
        unkeyed: recording.looks_keyed(),
        nil_reads_unknown: history.has_nil_reads() && history.nil_reads(None) == NilReads::Unknown,
    }
}

/// Whether the verdict of a default model depends on a reading other than the one that is written.
fn readings_disagree(recording: &Recording) -> bool {
    recording.reading.alternatives.is_some() && {
        let case = Case { recording: Some(recording.clone()), ..Case::default() };
        let verdicts = judge(&case, &applicable(recording), &CheckOptions::default()).unwrap_or_default();
        verdicts.iter().any(|verdict| verdict.reason() == Some(Reason::Ambiguous))
            && verdicts.iter().all(|verdict| verdict.judgement != Judgement::Violated)
    }
}

/// Whether the written reading would pass a weak model only because the ignored fields are lost.
fn hides_weak_violation(recording: &Recording) -> bool {
    const WEAK_MODELS: [&str; 7] = [
        "read-your-writes",
        "monotonic-reads",
        "monotonic-writes",
        "writes-follow-reads",
        "causal",
        "eventual",
        "acknowledged-writes",
    ];
    let mut questions = recording.reading.alternatives.iter().flat_map(|others| &others.questions);
    if !questions.any(|question| question.name.starts_with("contents.") || question.name == "final_reads") {
        return false;
    }

    let passes = |recording: Recording| {
        let case = Case { recording: Some(recording), ..Case::default() };
        let verdicts = judge(&case, &WEAK_MODELS, &CheckOptions::default()).unwrap_or_default();
        verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Holds).count()
    };
    let mut written = recording.clone();
    written.reading.alternatives = None;
    passes(written) > passes(recording.clone())
}

/// Whether a reader would recognize the pairs and split them back into the same keys and values.
fn can_pair_keys(recording: &Recording) -> bool {
    let mut pairs = KeyedDetector::default();
    let is_pair = |record: &Record| match &record.key {
        Some(key) => {
            let value = Datum::List(vec![key.clone(), record.value.clone()]);
            pairs.see(&Record { key: None, value, ..record.clone() })
        }
        // An error in place of the pair stays as it is.
        None => record.kind != EventType::Invoke && record.value.items().is_none() && record.value.entries().is_none(),
    };
    recording.client_records().all(is_pair) && pairs.are_keyed()
}
