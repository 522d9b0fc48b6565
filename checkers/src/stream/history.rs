//! Builds a [`History`] while a file is read, without holding its records in memory.
//!
//! The history is the one that [`Settings::read`] would lead to. A file that needs any of the
//! importer's steps on all records is declined.

use std::io::Read;

use hearsay_history::History;
use hearsay_history::event::EventType;
use hearsay_history::ignorable::IGNORABLE;
use hearsay_history::paired::Source;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::{Reading, Record};
use hearsay_history::sources::StreamBuilder;
use hearsay_import::fields::functions::is_cas;
use hearsay_import::options::Settings;
use hearsay_import::ordered::{FileSummary, Sample, read_records};
use hearsay_models::selection::applicable::select;
use hearsay_models::selection::promised::has_lin_kv_error;

/// The peak memory of a check as a multiple of its history. `cargo bench -p hearsay-checkers --bench
/// large -- --limits` compares the resulting limits with the measured peaks.
const CHECKING_FACTOR: u64 = 3;

/// Reads a file that starts with `sample`. `operations` estimates its length, and `ignored` has the
/// functions that the check skips.
pub(super) fn read(
    reader: &mut dyn Read,
    sample: &Sample,
    operations: usize,
    settings: &Settings,
    ignored: &[String],
) -> Option<(History<'static>, FileSummary)> {
    let has_versioned_value =
        |record: &Record| record.kind == EventType::Invoke && matches!(record.value.as_list(), Some([Datum::Nil, _]));
    if settings.starts_empty || sample.recording.client_records().next().is_none_or(has_versioned_value) {
        return None;
    }

    let mut builder = StreamBuilder::expecting(operations);
    let summary = read_records(reader, settings, sample.is_keyed, &mut |record, place| {
        let has_reply = record.error.is_some() && (is_cas(&record.f) || has_lin_kv_error(record));
        let is_added = place.is_plain && !has_reply && builder.push(record, place.client);
        let fits = !place.position.is_multiple_of(64) || builder.bytes() * CHECKING_FACTOR <= settings.memory_bytes_max;
        // The user never sees the reason, because another route reads the file next.
        if is_added && fits { Ok(()) } else { Err(String::new()) }
    });
    let mut summary = summary.ok().filter(|summary| summary.is_plain)?;
    let (history, notes) = builder.finish(source(&summary, settings));
    summary.notes.extend(notes);

    // The importer translates or skips some functions if no model knows them.
    let has_ignorable = history.function_names().iter().any(|f| IGNORABLE.contains(f));
    (!has_ignorable && !select(&history, ignored).is_empty()).then_some((history, summary))
}

/// Returns the facts about the history in a well-ordered file.
pub(super) fn source(summary: &FileSummary, settings: &Settings) -> Source {
    let reading = Reading { numbered: summary.has_indices, starts_empty: settings.starts_empty, ..Reading::default() };
    Source { format: Some(summary.format), reading, ..Source::default() }
}
