//! Finds reads that returned nil, and decides from the file format what such a read means.
//!
//! In most formats, nil means that the key was absent. In the register tests of Knossos, Jepsen's
//! linearizability checker, nil means that the result of the read is unknown.

use super::event::{EventType, Function};
use super::recording::clients::is_nemesis;
use super::recording::format::Format;
use super::recording::interpretation::NilReads;
use super::recording::{Process, Record, Recording};
use super::registers::from_recording::register_function;

/// Whether a read returned nil.
#[inline]
pub(crate) fn is_nil_read(record: &Record) -> bool {
    record.kind == EventType::Ok
        && record.value.is_nil()
        && !matches!(&record.process, Process::Named(name) if is_nemesis(name))
        && register_function(&record.f) == Some(Function::Read)
}

/// Returns the meaning of a successful nil read in the tool that wrote the recording. Knossos files
/// are recognized by having no times, no indices and no separate keys.
pub(crate) fn default_for_recording(recording: &Recording) -> NilReads {
    let format_default =
        |format| default_for_format(format, recording.reading.numbered, recording.client_records().all(is_bare));
    recording.reading.nil_reads.unwrap_or_else(|| recording.format.map_or(NilReads::Absent, format_default))
}

/// Like [`default_for_recording`], given whether the file has indices and whether all its records
/// satisfy [`is_bare`].
pub(crate) fn default_for_format(format: Format, indexed: bool, is_bare: bool) -> NilReads {
    if format == Format::Edn && !indexed && is_bare { NilReads::Unknown } else { NilReads::Absent }
}

/// Whether a record could come from a Knossos register test: it has no time, its process has no
/// name, and it is not a `get`.
pub(crate) fn is_bare(record: &Record) -> bool {
    record.time.is_none() && record.process.is_client() && &*record.f != "get"
}

/// Returns a copy of the recording in which nil reads are marked as failed, so that they constrain
/// nothing.
pub(crate) fn as_unknown(recording: &Recording) -> Recording {
    let mut recording = recording.clone();
    for record in recording.records.iter_mut().filter(|record| is_nil_read(record)) {
        record.kind = EventType::Fail;
    }
    recording
}
