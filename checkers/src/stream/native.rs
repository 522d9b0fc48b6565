//! Recognizes native histories: the histories of registers that Hearsay itself writes.
//!
//! Their reader is several times faster than the importer, but it assumes that registers start
//! empty. Other programs can write the same fields, so that assumption has to be tested.

use std::collections::BTreeSet;
use std::io::{BufRead, Read};

use crate::formats::import::options::Settings;
use crate::history::event::{EventType, Function, History, Outcome};
use crate::history::jsonl::{ReadError, read_jsonl};
use crate::history::recording::datum::Datum;
use crate::history::recording::format::Format;
use crate::history::recording::{Process, Record};
use crate::history::registers::events::read_events;
use crate::verdict::{Judgement, Verdict};

/// The number of bytes from which a native history is recognized.
const BEGINNING_BYTES: u64 = 128 << 10;

/// Whether a file starts like a native history.
pub(super) fn starts(file: impl Read) -> bool {
    let mut beginning = Vec::new();
    let read = file.take(BEGINNING_BYTES).read_to_end(&mut beginning);
    if read.is_err() || Format::guess(&beginning) != Some(Format::Json) {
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

/// Reads a native history. Returns `None` if the file needs the importer, because it has other data
/// types or because another program wrote or edited it.
pub(super) fn read(lines: impl BufRead) -> Result<Option<History>, ReadError> {
    let history = match read_jsonl(lines) {
        Err(ReadError::History { .. } | ReadError::Malformed { .. }) => return Ok(None),
        read => read?,
    };

    let operations = &history.operations;
    let reads = || operations.iter().filter(|it| it.f == Function::Read && it.outcome == Outcome::Ok);
    let may_start_as_zero = reads().any(|read| read.value == Some(0)) && reads().all(|read| read.value.is_some());
    let has_only_registers = !history.has_collections && operations.iter().all(|it| it.f.is_of_register());
    Ok((!operations.is_empty() && has_only_registers && !may_start_as_zero).then_some(history))
}

/// Whether a violation in a streamed history could be due to registers that start at 0. That is so
/// if no read found a key absent, and a read returned 0 before a write of 0 was acknowledged.
pub(super) fn may_blame_initial_zero(verdicts: &[Verdict], lines: impl BufRead) -> bool {
    if verdicts.iter().all(|verdict| verdict.judgement != Judgement::Violated) {
        return false;
    }

    let mut zeroed_keys = BTreeSet::new();
    let mut has_early_zero = false;
    let read = read_events(lines, |event| {
        match (event.kind, event.f, event.value) {
            // The error ends the pass, usually within its first lines.
            (EventType::Ok, Function::Read, None) => return Err("the registers start empty".to_owned()),
            (EventType::Ok, Function::Read, Some(0)) => has_early_zero |= !zeroed_keys.contains(event.key),
            (EventType::Ok, Function::Write, Some(0)) => zeroed_keys.extend([event.key.to_owned()]),
            _ => {}
        }
        Ok(())
    });
    read.is_ok() && has_early_zero
}
