//! Detects the format of a file from its first bytes.

use super::csv::Header;
use super::{jepsen_log, logfmt};
use crate::fields::roles::FieldMap;
use hearsay_history::recording::format::Format;

/// The number of lines that are searched for an operation that follows a prefix.
const LINES_MAX: usize = 100;

/// Returns the format that the start of a file resembles, if any.
pub(crate) fn guess(window: &[u8], map: &FieldMap) -> Option<Format> {
    let start = beginning(window);
    match start {
        [b'{', ..] => Some(format_of_map(start)),
        [b'[' | b'(', rest @ ..] if beginning(rest).first() == Some(&b'{') => Some(format_of_map(beginning(rest))),
        // A title above the header can start with anything.
        _ if Header::by_names(window, map).is_some() => Some(Format::Csv),
        // A bare array of DBCop sessions.
        [b'[', rest @ ..] if beginning(rest).first() == Some(&b'[') && has(start, b"\"events\"") => Some(Format::Dbcop),
        _ if has_titled_json(window, map) => Some(Format::Json),
        _ if is_logfmt(window, map) => Some(Format::Log),
        [b'[' | b'(', ..] => Some(Format::Edn),
        [b'#', b'{' | b'_' | b':' | b'a'..=b'z', ..] => Some(Format::Edn),
        [b'w' | b'r', b'(', ..] => Some(Format::Plume),
        [b'w' | b'r', b' ' | b'\t', ..] => Some(Format::Awdit),
        _ if window.split(|byte| *byte == b'\n').any(jepsen_log::is_operation) => Some(Format::Log),
        _ if Header::by_shape(window).is_some() => Some(Format::Csv),
        [b'-', b'-', ..] | [b'=', b'=', ..] => Some(Format::Awdit),
        _ => None,
    }
}

fn lines(window: &[u8]) -> impl Iterator<Item = &[u8]> {
    window.split(|byte| *byte == b'\n')
}

/// Whether a log is in logfmt, as opposed to Jepsen's log lines.
pub(crate) fn is_logfmt(window: &[u8], map: &FieldMap) -> bool {
    !lines(window).any(jepsen_log::is_operation) && lines(window).any(|line| logfmt::is_operation(line, map))
}

/// Whether JSON records follow some other text.
fn has_titled_json(window: &[u8], map: &FieldMap) -> bool {
    let is_record = |line: &&[u8]| match line.trim_ascii() {
        [b'{', rest @ ..] | [b'[', b'{', rest @ ..] => rest.trim_ascii().starts_with(b"\"") && has(rest, b"\":"),
        _ => false,
    };
    let records = lines(window).filter(is_record).count();
    records > 0
        && !lines(window).any(jepsen_log::is_operation)
        && records > lines(window).filter(|line| logfmt::is_operation(line, map)).count()
}

/// Returns the offset in the window of an operation that follows a prefix on its line, such as the
/// timestamp that a log shipper adds.
pub(crate) fn find_prefixed_operation(window: &[u8]) -> Option<usize> {
    let mut start = 0;
    for line in window.split(|byte| *byte == b'\n').take(LINES_MAX) {
        if let Some(at) = line.iter().position(|byte| *byte == b'{')
            && has(&line[at..], b"type")
            && !line[..at].trim_ascii().is_empty()
        {
            return Some(start + at);
        }
        start += line.len() + 1;
    }
    None
}

/// Determines the format of a file that starts with a map. Quoted keys imply JSON, because EDN
/// operations use keywords.
fn format_of_map(window: &[u8]) -> Format {
    let first = beginning(&window[1..]);
    if first.first() != Some(&b'"') {
        return Format::Edn;
    }
    let names = |name: &[u8]| memchr::memmem::find(window, name);
    match (names(b"\"type\""), names(b"\"data\"").or_else(|| names(b"\"params\""))) {
        // Application logs have fields named `data`, too.
        (op, Some(data)) if op.is_none_or(|op| data < op) && has(window, b"\"events\"") => Format::Dbcop,
        _ => Format::Json,
    }
}

fn has(window: &[u8], name: &[u8]) -> bool {
    memchr::memmem::find(window, name).is_some()
}

/// Skips leading whitespace, commas, comments and a byte order mark.
fn beginning(mut window: &[u8]) -> &[u8] {
    window = window.strip_prefix(b"\xef\xbb\xbf").unwrap_or(window);
    loop {
        match window {
            [b' ' | b'\n' | b'\r' | b'\t' | b',', rest @ ..] => window = rest,
            // People add `#` and `//` comments to JSON files.
            [b';', ..] | [b'#', b' ' | b'#' | b'!', ..] | [b'/', b'/', ..] => {
                match window.iter().position(|byte| *byte == b'\n') {
                    Some(end) => window = &window[end + 1..],
                    None => return &[],
                }
            }
            _ => return window,
        }
    }
}
