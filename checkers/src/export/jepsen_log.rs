//! Writes Jepsen's log lines: process, type, function, value and error, separated by tabs.
//!
//! Other fields that a verdict depends on follow in a tagged map at the end of the line.

use std::io::Write as _;

use super::Layout;
use super::edn::{Edn, is_keyword};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::{Process, Record};
use hearsay_import::metadata::HINTS_FIELD;
use hearsay_import::syntax::jepsen_log::EXTRAS_TAG;

pub(super) fn write(record: &Record, hints: Option<Datum>, layout: Layout, line: &mut Vec<u8>) {
    let mut extras: Vec<(Datum, Datum)> = Vec::new();
    let mut extra = |name: &str, value: Datum| extras.push((Datum::keyword(name), value));
    let written = (|| {
        match &record.process {
            Process::Client(number) => line.extend_from_slice(itoa::Buffer::new().format(*number).as_bytes()),
            Process::Named(name) if is_keyword(name) => write!(line, ":{name}")?,
            other => {
                extra("process", if let Process::Named(name) = other { Datum::Str(name.clone()) } else { Datum::Nil });
                write!(line, ":client")?;
            }
        }

        let f = if is_keyword(&record.f) { &record.f } else { "operation" };
        if f != &*record.f {
            extra("f", Datum::Str(record.f.clone()));
        }
        for part in ["\t:", record.kind.as_str(), "\t:", f, "\t"] {
            line.extend_from_slice(part.as_bytes());
        }

        match &record.key {
            Some(key) if layout.keys_in_pairs => write!(line, "[{} {}]", Edn(key), Edn(&record.value))?,
            key => {
                if let Some(key) = &key {
                    extra("key", key.clone());
                }
                write!(line, "{}", Edn(&record.value))?;
            }
        }
        if let Some(error) = &record.error {
            write!(line, "\t{}", Edn(error))?;
        }
        Ok::<(), std::io::Error>(())
    })();
    written.expect("writing to memory cannot fail");

    let numbers = [
        ("index", layout.needs_indices.then_some(record.index)),
        ("time", if layout.needs_times { record.time } else { None }),
        ("version", record.version),
    ];
    for (name, number) in numbers {
        if let Some(number) = number {
            extra(name, Datum::Int(number.cast_signed()));
        }
    }
    if let Some(hints) = hints {
        extra(HINTS_FIELD, hints);
    }
    extras.extend(record.details.iter().filter_map(|details| details.entries()).flatten().cloned());
    if !extras.is_empty() {
        write!(line, "\t{EXTRAS_TAG} {}", Edn(&Datum::Map(extras))).expect("writing to memory cannot fail");
    }
}
