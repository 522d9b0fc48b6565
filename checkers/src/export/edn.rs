//! Writes Jepsen's EDN: index, time, type, process, f and value in that order, with an explicit
//! `:value nil`.

use std::fmt;
use std::io::Write as _;

use super::Layout;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::{Process, Record};
use hearsay_import::metadata::HINTS_FIELD;
use hearsay_import::syntax::edn;

pub(super) fn write(record: &Record, hints: Option<&Datum>, layout: Layout, line: &mut Vec<u8>) {
    let written = (|| {
        write!(line, "{{:index {}", record.index)?;
        if let Some(time) = record.time {
            write!(line, ", :time {time}")?;
        }
        for part in [", :type :", record.kind.as_str(), ", :process "] {
            line.extend_from_slice(part.as_bytes());
        }
        match &record.process {
            Process::Client(number) => line.extend_from_slice(itoa::Buffer::new().format(*number).as_bytes()),
            Process::Named(process) => name(process, line),
            Process::Unnamed => write!(line, "nil")?,
        }
        match record.f.as_ref() {
            "" => write!(line, ", :f nil")?,
            f => {
                line.extend_from_slice(b", :f ");
                name(f, line);
            }
        }

        let value = Edn(&record.value);
        match &record.key {
            Some(key) if layout.keys_in_pairs => write!(line, ", :value [{} {value}]", Edn(key))?,
            Some(key) => write!(line, ", :key {}, :value {value}", Edn(key))?,
            None => write!(line, ", :value {value}")?,
        }

        if let Some(node) = &record.node {
            write!(line, ", :node {}", Datum::Str(node.clone()))?;
        }
        if let Some(error) = &record.error {
            write!(line, ", :error {}", Edn(error))?;
        }
        if let Some(version) = record.version {
            write!(line, ", :version {version}")?;
        }
        for (name, value) in record.details.iter().filter_map(|details| details.entries()).flatten() {
            write!(line, ", {name} {}", Edn(value))?;
        }
        if let Some(hints) = hints {
            write!(line, ", :{HINTS_FIELD} {hints}")?;
        }
        write!(line, "}}")
    })();
    written.expect("writing to memory cannot fail");
}

/// Whether `:name` reads back as the same name.
pub(super) fn is_keyword(name: &str) -> bool {
    let is_allowed =
        |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'?' | b'!' | b'.' | b'/');
    name.as_bytes().first().is_some_and(|first| !first.is_ascii_digit()) && name.as_bytes().iter().all(is_allowed)
}

/// Writes a name as a keyword if possible, and otherwise as a string.
fn name(name: &str, line: &mut Vec<u8>) {
    if is_keyword(name) {
        line.push(b':');
        line.extend_from_slice(name.as_bytes());
    } else {
        line.extend_from_slice(Datum::text(name).to_string().as_bytes());
    }
}

/// Displays a value so that an EDN reader keeps it distinct from all other values.
pub(super) struct Edn<'d>(pub(super) &'d Datum);

impl fmt::Display for Edn<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut list = |open: &str, items: &[Datum], close: &str| {
            f.write_str(open)?;
            for (position, item) in items.iter().enumerate() {
                write!(f, "{}{}", if position == 0 { "" } else { " " }, Edn(item))?;
            }
            f.write_str(close)
        };
        match self.0 {
            // EDN would read `007` as 7, and `1.10` as 1.1.
            Datum::Exact(text) if !(text.ends_with(['N', 'M']) || text.contains('/') || is_long_integer(text)) => {
                Datum::Str(text.clone()).fmt(f)
            }
            Datum::Keyword(name) if name.is_empty() || name.bytes().any(edn::is_delimiter) => {
                Datum::Str(name.clone()).fmt(f)
            }
            Datum::List(items) => list("[", items, "]"),
            Datum::Set(items) => list("#{", items, "}"),
            Datum::Map(entries) => {
                f.write_str("{")?;
                for (position, (key, value)) in entries.iter().enumerate() {
                    write!(f, "{}{} {}", if position == 0 { "" } else { ", " }, Edn(key), Edn(value))?;
                }
                f.write_str("}")
            }
            other => other.fmt(f),
        }
    }
}

/// Whether the text is an integer that does not fit into 64 bits, in its usual spelling.
pub(super) fn is_long_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    digits.bytes().all(|byte| byte.is_ascii_digit()) && digits.len() > 1 && !digits.starts_with('0')
}
