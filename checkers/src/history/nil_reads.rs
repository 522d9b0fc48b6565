//! Finds reads that returned nil, and decides from the file format what such a read means.

use super::event::{EventType, Function};
use super::recording::format::Format;
use super::recording::interpretation::NilReads;
use super::recording::{Record, Recording};
use super::registers::from_recording::register_function;

/// Whether a read returned nil.
pub(crate) fn is_nil_read(record: &Record) -> bool {
    record.kind == EventType::Ok
        && record.value.is_nil()
        && record.process.is_client()
        && register_function(&record.f) == Some(Function::Read)
}

/// What the tool whose format it is takes an ok read of nil for: Knossos' own files have neither times nor indices, and no key
/// beside the value.
pub(crate) fn default_for_recording(recording: &Recording) -> NilReads {
    let is_of_knossos =
        |format| default_for_format(format, recording.reading.numbered, recording.client_records().all(is_bare));
    recording.reading.nil_reads.unwrap_or_else(|| recording.format.map_or(NilReads::Absent, is_of_knossos))
}

/// The same by what is known of the file: whether it has indices, and whether its records are bare.
pub(crate) fn default_for_format(format: Format, indexed: bool, is_bare: bool) -> NilReads {
    if format == Format::Edn && !indexed && is_bare { NilReads::Unknown } else { NilReads::Absent }
}

/// Whether a record has no time, and a function that Knossos' registers know.
pub(crate) fn is_bare(record: &Record) -> bool {
    record.time.is_none() && &*record.f != "get"
}

/// The recording with what its reads of nil returned taken as not known.
pub(crate) fn as_unknown(recording: &Recording) -> Recording {
    let mut recording = recording.clone();
    recording.records.iter_mut().filter(|record| is_nil_read(record)).for_each(|record| record.kind = EventType::Fail);
    recording
}
