//! Reads Jepsen's text log lines: a process, a type, a function, a value and an optional error,
//! separated by tabs or spaces.
//!
//! ```text
//! INFO  jepsen.util - 3   :invoke   :cas   [1 2]
//! 3   :info   :cas   :timed-out
//! 4   :fail   :read   nil   :timed-out
//! ```
//!
//! Any prefix, such as a log level or a time, may precede the process. Lines without an operation
//! are counted and skipped. A line that starts as an operation but is malformed is an error.

use super::jepsen_edn;
use crate::fields::functions;
use crate::fields::outcome::event_type;
use crate::metadata::HINTS_FIELD;
use crate::source::{NOT_UTF8, Parsed, Stop, syntax_error};
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;
use hearsay_history::recording::{Process, Record};

/// The number of tokens in a line that are searched for the process.
const TOKENS_MAX: usize = 24;

/// The tag of the map in which `hearsay convert` writes fields that log lines cannot express.
pub const EXTRAS_TAG: &str = "#hearsay/fields";
/// The index of a record whose line gives none.
pub(crate) const NO_INDEX: u64 = u64::MAX;

/// Parses the operation on a line, if it has one.
pub(crate) fn line(line: &[u8], names: &mut Names, hints: &mut Option<Datum>) -> Parsed<Option<Record>> {
    // In concatenated files, a byte order mark may precede the process.
    if let Some(rest) = line.strip_prefix(b"\xef\xbb\xbf") {
        return self::line(rest, names, hints);
    }

    let (line, extras) = split_extras(line, names)?;
    let Some(Beginning { process_at, process, kind_at, kind_end, kind }) = beginning(line) else { return Ok(None) };
    let Some(kind) = kind else {
        let kind = String::from_utf8_lossy(&line[kind_at..kind_end]);
        return syntax_error(kind_at, format!("{kind} is not an event type\nhelp: write :invoke, :ok, :fail or :info"));
    };

    let process = match (process[0], std::str::from_utf8(process)) {
        (b':', Ok(name)) => Process::Named(names.get(&name[1..])),
        (b'0'..=b'9', Ok(number)) => match number.parse() {
            Ok(number) => Process::Client(number),
            Err(_) => return syntax_error(process_at, "the process number does not fit into 64 bits"),
        },
        (_, Ok(name)) => Process::Named(names.get(name)),
        (_, Err(_)) => return syntax_error(process_at, NOT_UTF8),
    };

    let f_at = skip(line, kind_end);
    let f_end = f_at + line[f_at..].iter().position(|byte| is_gap(*byte)).unwrap_or(line.len() - f_at);
    let f = match std::str::from_utf8(&line[f_at..f_end]) {
        Ok("") => return syntax_error(f_at, "expected a function such as :read after the type"),
        Ok(f) => {
            let f = f.strip_prefix(':').unwrap_or(f);
            names.get(functions::function(f).unwrap_or(f))
        }
        Err(_) => return syntax_error(f_at, NOT_UTF8),
    };

    let mut record = Record {
        index: NO_INDEX,
        time: None,
        line: 0,
        kind,
        process,
        f,
        key: None,
        value: Datum::Nil,
        node: None,
        error: None,
        version: None,
        details: None,
    };
    if let Some(extras) = extras {
        apply_extras(extras, &mut record, hints);
    }

    let value_at = skip(line, f_end);
    if value_at == line.len() {
        return Ok(Some(record));
    }

    // A failure may be described in free text. Arguments and results must be EDN.
    let allows_text = matches!(kind, EventType::Fail | EventType::Info);
    let (value, end) = match jepsen_edn::value(&line[value_at..], names) {
        Ok((value, end)) => (value, value_at + end),
        Err(_) if allows_text => (text(&line[value_at..]), line.len()),
        Err(Stop::Invalid { at, problem }) => return syntax_error(value_at + at, problem),
        Err(Stop::More) => unreachable!("the line is complete"),
    };

    let error_at = skip(line, end);
    if error_at < line.len() {
        let rest = &line[error_at..];
        record.error = Some(Box::new(match jepsen_edn::value(rest, names) {
            Ok((error, end)) if skip(rest, end) == rest.len() => error,
            _ => text(rest),
        }));
    }
    record.value = value;
    Ok(Some(record))
}

/// Separates the map of extra fields that `hearsay convert` may have appended to the line.
fn split_extras<'l>(line: &'l [u8], names: &mut Names) -> Parsed<(&'l [u8], Option<Datum>)> {
    let Some(tab) = memchr::memrchr(b'\t', line).filter(|tab| line[tab + 1..].starts_with(EXTRAS_TAG.as_bytes()))
    else {
        return Ok((line, None));
    };
    match jepsen_edn::value(&line[tab..], names) {
        Ok((extras, _)) => Ok((&line[..tab], Some(extras))),
        Err(Stop::Invalid { at, problem }) => syntax_error(tab + at, problem),
        Err(more) => Err(more),
    }
}

fn apply_extras(extras: Datum, record: &mut Record, hints: &mut Option<Datum>) {
    let mut details = Vec::new();
    let natural = |value: &Datum| value.as_int().and_then(|number| u64::try_from(number).ok());
    for (name, value) in extras.entries().unwrap_or_default() {
        match (name.as_name().unwrap_or_default(), value) {
            ("process", Datum::Str(name)) => record.process = Process::Named(name.clone()),
            ("process", Datum::Nil) => record.process = Process::Unnamed,
            ("f", Datum::Str(f)) => record.f = f.clone(),
            ("key", key) => record.key = Some(key.clone()),
            ("index", index) => record.index = natural(index).unwrap_or(NO_INDEX),
            ("time", time) => record.time = natural(time),
            ("version", version) => record.version = natural(version),
            (HINTS_FIELD, value) => *hints = Some(value.clone()),
            _ => details.push((name.clone(), value.clone())),
        }
    }
    record.details = (!details.is_empty()).then(|| Box::new(Datum::Map(details)));
}

/// Whether the line starts an operation, even a malformed one.
pub(crate) fn is_operation(line: &[u8]) -> bool {
    beginning(line).is_some()
}

/// The process and type of an operation, with their positions in the line.
struct Beginning<'l> {
    process_at: usize,
    process: &'l [u8],
    kind_at: usize,
    kind_end: usize,
    /// The event type, or `None` if it is not recognized.
    kind: Option<EventType>,
}

fn beginning(line: &[u8]) -> Option<Beginning<'_>> {
    let mut before: Option<(usize, &[u8])> = None;
    let mut at = 0;
    for _ in 0..TOKENS_MAX {
        at = skip(line, at);
        if at == line.len() {
            return None;
        }
        let end = at + line[at..].iter().position(|byte| is_gap(*byte)).unwrap_or(line.len() - at);
        let word = &line[at..end];
        if let Some((process_at, process)) = before
            && word[0] == b':'
            && word.len() > 1
        {
            let number = process.iter().all(u8::is_ascii_digit);
            let kind = std::str::from_utf8(&word[1..]).ok().and_then(event_type);
            let named = process[0] == b':' || process == b"nemesis";
            if (number && (kind.is_some() || line[process_at + process.len()] == b'\t')) || (named && kind.is_some()) {
                return Some(Beginning { process_at, process, kind_at: at, kind_end: end, kind });
            }
        }
        before = Some((at, word));
        at = end;
    }
    None
}

fn is_gap(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

fn skip(line: &[u8], at: usize) -> usize {
    at + line[at..].iter().take_while(|byte| is_gap(**byte)).count()
}

fn text(bytes: &[u8]) -> Datum {
    Datum::text(String::from_utf8_lossy(bytes).trim_end())
}
