//! Recognizes native histories: the histories of registers that Hearsay itself writes. Their verdicts
//! are reported like those of a run.

use std::io::Read;

use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::format::Format;
use hearsay_history::recording::{Process, Record};
use hearsay_import::options::Settings;

/// The number of bytes from which a native history is recognized.
const BEGINNING_BYTES: u64 = 128 << 10;

/// Whether a file starts like a native history.
pub(super) fn starts(file: impl Read) -> bool {
    let mut beginning = Vec::new();
    let read = file.take(BEGINNING_BYTES).read_to_end(&mut beginning);
    if read.is_err() || hearsay_import::guess_format(&beginning) != Some(Format::Json) {
        return false;
    }

    let end = memchr::memrchr(b'\n', &beginning).map_or(beginning.len(), |end| end + 1);
    let imported = Settings::default().read(&mut [("", &mut &beginning[..end])]);
    imported.description.is_standard
        && imported.description.roles.iter().any(|(role, _)| *role == "index")
        && imported.recording.is_ok_and(|recording| recording.records.iter().all(is_native))
}

/// Whether Hearsay could have written the record: a read, write or delete of a named register of
/// numbers, with a time.
fn is_native(record: &Record) -> bool {
    matches!(record.process, Process::Client(_))
        && record.time.is_some()
        && matches!(record.key, Some(Datum::Str(_)))
        && matches!(record.f.as_ref(), "read" | "write" | "delete")
        && matches!(record.value, Datum::Nil | Datum::Int(0..) | Datum::Exact(_))
}
