//! Reads and writes `history.jsonl`. The file has one event per line and is written during the run,
//! so it is readable after a crash.
//!
//! Lines that match the output of [`Event::write_json_line`] take a fast path that is several times
//! faster than a general parser. All other lines, including invalid ones, go to serde_json, so the
//! accepted syntax is the same and errors have a column.
//!
//! The fast path is not a general JSON parser: it matches only the exact bytes that the writer
//! produces. The rows `json-parsers/own format` of `benches/import.rs` compare it with serde_json.

use std::io::{self, BufRead};

use thiserror::Error;

use super::builder::{HistoryBuilder, HistoryError};
use super::event::{Event, EventType, Function, ProcessId, RunHistory};

/// The maximum line length in bytes. It prevents a file that is not a history from exhausting
/// memory.
pub(crate) const LINE_BYTES_MAX: usize = 1 << 20;

/// Why a history cannot be read.
#[derive(Debug, Error)]
pub enum ReadError {
    /// The file cannot be read.
    #[error("line {line}: {source}")]
    Io {
        /// The line number, starting at 1.
        line: u64,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A line is not a valid event.
    #[error("line {line}, column {column}: {problem}")]
    Malformed {
        /// The line number, starting at 1.
        line: u64,
        /// The column in bytes, starting at 1.
        column: usize,
        /// The problem and what was expected.
        problem: String,
    },
    /// An event violates an invariant of histories.
    #[error("line {line}: {source}")]
    History {
        /// The line number, starting at 1.
        line: u64,
        /// The violated invariant.
        source: HistoryError,
    },
}

impl Event {
    /// Appends this event as a line of `history.jsonl`, including the newline. The output is
    /// identical to serde_json's, but faster to produce.
    pub fn write_json_line(&self, line: &mut Vec<u8>) {
        line.extend_from_slice(b"{\"index\":");
        write_number(line, self.index);
        line.extend_from_slice(b",\"time\":");
        write_number(line, self.time);
        line.extend_from_slice(b",\"type\":\"");
        line.extend_from_slice(self.kind.as_str().as_bytes());
        line.extend_from_slice(b"\",\"process\":");
        write_number(line, self.process.0);
        line.extend_from_slice(b",\"f\":\"");
        line.extend_from_slice(self.f.as_str().as_bytes());
        line.extend_from_slice(b"\",\"key\":");
        write_string(line, &self.key);
        line.extend_from_slice(b",\"value\":");
        match (&self.items, self.value) {
            (Some(items), _) => serde_json::to_writer(&mut *line, items).expect("a list is written to memory"),
            (None, Some(value)) => write_number(line, value),
            (None, None) => line.extend_from_slice(b"null"),
        }
        if let Some(node) = &self.node {
            line.extend_from_slice(b",\"node\":");
            write_string(line, node);
        }
        if let Some(error) = &self.error {
            line.extend_from_slice(b",\"error\":");
            write_string(line, error);
        }
        line.extend_from_slice(b"}\n");
    }
}

/// Reads a history and skips empty lines. An invalid last line without a newline indicates an
/// interrupted run. It is skipped and reported in [`RunHistory::notes`].
///
/// # Errors
/// Returns an error for the first line that is not an event or conflicts with earlier events.
pub fn read_jsonl(mut reader: impl BufRead) -> Result<RunHistory, ReadError> {
    read_history(&mut reader)
}

/// Implements [`read_jsonl`] without generics, so that the parser is compiled only once.
fn read_history(mut reader: &mut dyn BufRead) -> Result<RunHistory, ReadError> {
    let mut builder = HistoryBuilder::default();
    let mut buffer = Vec::with_capacity(256);
    let mut line = 0;
    let mut cut_off = None;

    loop {
        line += 1;
        if let Some(event) = read_in_place(reader).map_err(|source| ReadError::Io { line, source })? {
            builder.push(event).map_err(|source| ReadError::History { line, source })?;
            continue;
        }

        buffer.clear();
        let read = io::Read::take(&mut reader, LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut buffer);
        if read.map_err(|source| ReadError::Io { line, source })? == 0 {
            break;
        }

        let complete = buffer.last() == Some(&b'\n');
        if !complete && buffer.len() > LINE_BYTES_MAX {
            let problem = format!("the line is longer than {LINE_BYTES_MAX} bytes");
            return Err(ReadError::Malformed { line, column: LINE_BYTES_MAX, problem });
        }
        let text = buffer.trim_ascii_end();
        if text.trim_ascii_start().is_empty() {
            continue;
        }

        let event = match parse_fast(text) {
            Some(event) => event,
            None => match serde_json::from_slice(text) {
                Ok(event) => event,
                Err(_) if !complete => {
                    cut_off = Some(line);
                    break;
                }
                Err(error) => return Err(malformed(line, &error)),
            },
        };
        builder.push(event).map_err(|source| ReadError::History { line, source })?;
    }

    let mut history = builder.finish();
    if let Some(line) = cut_off {
        history.notes.insert(0, cut_off_warning(line));
    }
    Ok(history)
}

/// Parses the next line inside the reader's buffer, which saves a search for its end and a copy. Consumes
/// nothing unless the buffer has the complete line and the fast path accepts it.
fn read_in_place(reader: &mut dyn BufRead) -> io::Result<Option<Event>> {
    let buffered = match reader.fill_buf() {
        Ok(buffered) => &buffered[..buffered.len().min(LINE_BYTES_MAX)],
        Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(None),
        Err(error) => return Err(error),
    };
    let Some((line, [b'\n', rest @ ..])) = parse_line(buffered) else { return Ok(None) };

    let event = line.to_event();
    let line_bytes = buffered.len() - rest.len();
    reader.consume(line_bytes);
    Ok(Some(event))
}

/// Converts an error from serde_json to an error that names the line and shows a valid event.
pub(crate) fn malformed(line: u64, error: &serde_json::Error) -> ReadError {
    // serde_json sees one line at a time, so remove its misleading `at line 1 column 8`.
    let text = error.to_string();
    let message = text.rfind(" at line ").map_or(text.as_str(), |end| &text[..end]);
    let problem = format!(
        "{message}; expected an event such as {{\"index\":0,\"time\":12,\"type\":\"invoke\",\"process\":3,\"f\":\"write\",\
         \"key\":\"k1\",\"value\":7}}"
    );
    ReadError::Malformed { line, column: error.column(), problem }
}

fn write_number(line: &mut Vec<u8>, number: u64) {
    line.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

fn write_string(line: &mut Vec<u8>, text: &str) {
    if text.bytes().all(is_plain) {
        line.push(b'"');
        line.extend_from_slice(text.as_bytes());
        line.push(b'"');
    } else {
        serde_json::to_writer(line, text).expect("a string is written to memory");
    }
}

/// Whether this byte needs no escaping in a JSON string.
fn is_plain(byte: u8) -> bool {
    byte >= 0x20 && byte != b'"' && byte != b'\\'
}

/// An event that borrows its strings from the input.
#[derive(Debug)]
pub(crate) struct Line<'a> {
    pub(crate) index: u64,
    pub(crate) time: u64,
    pub(crate) kind: EventType,
    pub(crate) process: ProcessId,
    pub(crate) f: Function,
    pub(crate) key: &'a str,
    pub(crate) value: Option<u64>,
    node: Option<&'a str>,
    error: Option<&'a str>,
    pub(crate) version: Option<u64>,
}

impl Line<'_> {
    fn to_event(&self) -> Event {
        let Line { index, time, kind, process, f, key, value, .. } = *self;
        let node = self.node.map(str::to_owned);
        let error = self.error.map(str::to_owned);
        Event { index, time, kind, process, f, key: key.to_owned(), value, items: None, node, error }
    }
}

/// Parses a line on the fast path. Returns `None` for any other line, whether valid or not.
fn parse_fast(line: &[u8]) -> Option<Event> {
    let (line, rest) = parse_line(line)?;
    rest.is_empty().then(|| line.to_event())
}

/// Parses an event at the start of `text` on the fast path. Returns it with the remaining text,
/// which includes the newline.
pub(crate) fn parse_line(text: &[u8]) -> Option<(Line<'_>, &[u8])> {
    let mut rest = Cursor(text);
    rest.literal(b"{\"index\":")?;
    let index = rest.number()?;
    rest.literal(b",\"time\":")?;
    let time = rest.number()?;
    rest.literal(b",\"type\":")?;
    let kind = match rest.quoted()? {
        b"invoke" => EventType::Invoke,
        b"ok" => EventType::Ok,
        b"fail" => EventType::Fail,
        b"info" => EventType::Info,
        _ => return None,
    };

    rest.literal(b",\"process\":")?;
    let process = ProcessId(rest.number()?);
    rest.literal(b",\"f\":")?;
    let f = Function::named(rest.string()?)?;
    rest.literal(b",\"key\":")?;
    let key = rest.string()?;
    rest.literal(b",\"value\":")?;
    let value = if rest.literal(b"null").is_some() { None } else { Some(rest.number()?) };

    let node = if rest.literal(b",\"node\":").is_some() { Some(rest.string()?) } else { None };
    let error = if rest.literal(b",\"error\":").is_some() { Some(rest.string()?) } else { None };
    let version = if rest.literal(b",\"reported_version\":").is_some() { Some(rest.number()?) } else { None };
    rest.literal(b"}")?;
    Some((Line { index, time, kind, process, f, key, value, node, error, version }, rest.0))
}

/// The input that the fast path has not consumed yet.
struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    /// Consumes the given bytes, or returns `None` if the input does not start with them.
    #[inline]
    fn literal<const N: usize>(&mut self, literal: &[u8; N]) -> Option<()> {
        let (start, rest) = self.0.split_first_chunk::<N>()?;
        (start == literal).then(|| self.0 = rest)
    }

    /// Consumes an unsigned integer.
    #[inline]
    fn number(&mut self) -> Option<u64> {
        let end = self.0.iter().position(|byte| !byte.is_ascii_digit()).unwrap_or(self.0.len());
        let digits = &self.0[..end];
        // JSON forbids leading zeros. Let serde_json report the error.
        if digits.is_empty() || (digits[0] == b'0' && digits.len() > 1) {
            return None;
        }
        let mut number = 0_u64;
        for digit in digits {
            number = number.checked_mul(10)?.checked_add(u64::from(digit - b'0'))?;
        }
        self.0 = &self.0[end..];
        Some(number)
    }

    /// Consumes a quoted string. Returns `None` if the string contains an escape sequence.
    #[inline]
    fn string(&mut self) -> Option<&'a str> {
        std::str::from_utf8(self.quoted()?).ok()
    }

    /// Like [`Self::string`], but does not validate the encoding.
    #[inline]
    fn quoted(&mut self) -> Option<&'a [u8]> {
        let [b'"', text @ ..] = self.0 else { return None };
        let end = text.iter().position(|byte| !is_plain(*byte))?;
        if text[end] != b'"' {
            return None;
        }
        self.0 = &text[end + 1..];
        Some(&text[..end])
    }
}

impl ReadError {
    /// See [`HistoryError::is_out_of_order`].
    pub fn is_out_of_order(&self) -> bool {
        matches!(self, ReadError::History { source, .. } if source.is_out_of_order())
    }
}

/// Returns the warning about an incomplete last record.
pub fn cut_off_warning(line: u64) -> String {
    format!("warning: the last line (line {line}) is cut off and was skipped.")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::event::Items;

    fn event() -> impl Strategy<Value = Event> {
        let kind =
            prop_oneof![Just(EventType::Invoke), Just(EventType::Ok), Just(EventType::Fail), Just(EventType::Info)];
        let f = prop_oneof![
            Just(Function::Read),
            Just(Function::Write),
            Just(Function::Delete),
            Just(Function::Add),
            Just(Function::Remove),
            Just(Function::Scan)
        ];
        let text = || {
            prop_oneof![
                Just("n3".to_owned()),
                proptest::collection::vec(any::<char>(), 0..6).prop_map(|c| c.into_iter().collect())
            ]
        };

        (
            any::<(u64, u64)>(),
            kind,
            any::<u64>(),
            f,
            text(),
            value(),
            proptest::option::of(text()),
            proptest::option::of(text()),
        )
            .prop_map(|((index, time), kind, process, f, key, (value, items), node, error)| Event {
                index,
                time,
                kind,
                process: ProcessId(process),
                f,
                key,
                value,
                items,
                node,
                error,
            })
    }

    /// Generates a number, no value or a list. Rows are never empty, because an empty list parses
    /// as a list of numbers.
    fn value() -> impl Strategy<Value = (Option<u64>, Option<Items>)> {
        let numbers = proptest::collection::vec(any::<u64>(), 0..4);
        let rows = proptest::collection::vec((".{0,3}", any::<u64>()), 1..4);
        prop_oneof![
            any::<Option<u64>>().prop_map(|value| (value, None)),
            numbers.prop_map(|numbers| (None, Some(Items::Numbers(numbers)))),
            rows.prop_map(|rows| (None, Some(Items::Rows(rows)))),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn written_lines_match_serde_and_round_trip(event in event()) {
            let mut line = Vec::new();
            event.write_json_line(&mut line);
            let mut expected = serde_json::to_vec(&event).unwrap();
            expected.push(b'\n');
            prop_assert_eq!(std::str::from_utf8(&line).unwrap(), std::str::from_utf8(&expected).unwrap());
            prop_assert_eq!(serde_json::from_slice::<Event>(&line).unwrap(), event.clone());
            if let Some(parsed) = parse_fast(line.trim_ascii()) {
                prop_assert_eq!(parsed, event);
            }
        }

        #[test]
        fn fast_path_accepts_nothing_that_serde_rejects(event in event(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
            let mut line = Vec::new();
            event.write_json_line(&mut line);
            line.pop();
            let at = at.index(line.len());
            line[at] = byte;
            if let Some(parsed) = parse_fast(&line) {
                prop_assert_eq!(parsed, serde_json::from_slice::<Event>(&line).unwrap());
            }
        }
    }

    #[test]
    fn plain_lines_take_the_fast_path() {
        let line = br#"{"index":0,"time":12,"type":"invoke","process":3,"f":"write","key":"k1","value":7,"node":"n3"}"#;
        assert!(parse_fast(line).is_some());
    }
}
