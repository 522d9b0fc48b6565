//! Reads a file through a sliding window. Parsers see the window's bytes, request more if a form
//! extends past it, and report positions within it.
//!
//! The window holds at least one form (a record), so a file may be larger than memory but a form
//! may not.

use std::io::{self, Read};

use hearsay_support::sizes::format_size;

use super::error::ImportError;
use super::lookahead::Lookahead;

/// The maximum length of a form or line in bytes. It prevents a file that is not a history from
/// exhausting memory.
const FORM_BYTES_MAX: usize = 256 << 20;
/// The number of bytes read at a time, unless a form is longer.
const CHUNK_BYTES: usize = 128 << 10;

/// Bytes of memory that one item of a list can take while the list grows.
const ITEM_BYTES: u64 = 64;

pub(crate) const NOT_UTF8: &str = "this text is not valid UTF-8\nhelp: save the file as UTF-8";

/// Why a parser stopped.
#[derive(Debug, PartialEq)]
pub enum Stop {
    /// The form extends past the window.
    More,
    /// The input is invalid.
    Invalid {
        /// The byte offset from the start of the window.
        at: usize,
        /// The problem and what was expected, as a sentence without a final period.
        problem: String,
    },
}

/// The result of a parser.
pub(crate) type Parsed<T> = Result<T, Stop>;

/// Returns a syntax error at an offset in the window.
pub(crate) fn syntax_error<T>(at: usize, problem: impl Into<String>) -> Parsed<T> {
    Err(Stop::Invalid { at, problem: problem.into() })
}

/// The result of reading the next form.
#[derive(Debug)]
pub(crate) enum Next<T> {
    /// The form was parsed.
    Form(T),
    /// The file ended inside the form.
    CutOff,
}

/// A window over a file. It is not generic over the reader, so the parsers are compiled only once.
pub(crate) struct Source<'r> {
    reader: Lookahead<'r>,
    buffer: Vec<u8>,
    /// Start of the window in the buffer.
    start: usize,
    /// The line on which the window starts, counted from 1.
    line: u64,
    /// Bytes between the beginning of that line and the start.
    column: usize,
    ended: bool,
    /// The number of bytes of the file that precede the buffer.
    drained: u64,
    /// The memory that one form may take.
    memory_bytes_max: u64,
    /// The number of NUL bytes that were dropped from the end of the file.
    padding: u64,
    /// The length of the longest form so far.
    longest_form: usize,
}

impl<'r> Source<'r> {
    pub(crate) fn new(reader: &'r mut dyn Read, memory_bytes_max: u64) -> Source<'r> {
        Source {
            reader: Lookahead::new(reader),
            buffer: Vec::new(),
            start: 0,
            line: 1,
            column: 0,
            ended: false,
            drained: 0,
            memory_bytes_max,
            padding: 0,
            longest_form: 0,
        }
    }

    /// The number of bytes before the next form on its line.
    pub(crate) fn column(&self) -> usize {
        self.column
    }

    /// The number of bytes before the next form in the file.
    pub(crate) fn consumed(&self) -> u64 {
        self.drained + self.start as u64
    }

    /// The bytes of the form that was just parsed. `start` is the result of [`Source::consumed`]
    /// before that.
    pub(crate) fn form_since(&self, start: u64) -> &[u8] {
        &self.buffer[(start - self.drained) as usize..self.start]
    }

    /// The number of NUL bytes at the end of the file, as a power cut leaves them. Parsers never
    /// see these bytes.
    pub(crate) fn padding(&self) -> u64 {
        self.padding
    }

    /// Line of the next form, from 1.
    pub(crate) fn line(&self) -> u64 {
        self.line
    }

    /// Skips a UTF-8 byte order mark.
    pub(crate) fn skip_byte_order_mark(&mut self) {
        if self.window().starts_with(b"\xef\xbb\xbf") {
            self.start += 3;
        }
    }

    /// Returns the buffered bytes that have not been consumed.
    pub(crate) fn window(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// Copies up to `bytes` bytes from an offset in the file, without changing the window. The
    /// offset must be [`Source::consumed`] or the end of the previous copy, whichever is greater.
    pub(crate) fn peek(&mut self, offset: u64, bytes: usize, copy: &mut Vec<u8>) {
        let start = (offset - self.drained) as usize;
        let buffered = self.buffer.get(start..).unwrap_or_default();
        copy.clear();
        copy.reserve(bytes);
        copy.extend_from_slice(&buffered[..bytes.min(buffered.len())]);

        if !self.ended {
            self.reader.peek(start.saturating_sub(self.buffer.len()), bytes - copy.len(), copy);
        }
    }

    /// Parses one form and consumes it. The parser gets the window and whether the file ends with
    /// it, and returns how many bytes it used.
    pub(crate) fn next<T>(
        &mut self,
        mut parse: impl FnMut(&[u8], bool) -> Parsed<(usize, T)>,
    ) -> Result<Next<T>, ImportError> {
        loop {
            match parse(&self.buffer[self.start..], self.ended) {
                Ok((used, form)) => {
                    self.longest_form = self.longest_form.max(used);
                    self.consume(used);
                    return Ok(Next::Form(form));
                }
                Err(Stop::Invalid { at, problem }) => return Err(self.error(at, problem)),
                Err(Stop::More) if self.ended => return Ok(Next::CutOff),
                Err(Stop::More) => self.fill()?,
            }
        }
    }

    /// Parses the next line, or returns `None` at the end of the file. The parser gets the line and
    /// whether a newline terminates it.
    pub(crate) fn next_line<T>(
        &mut self,
        mut parse: impl FnMut(&[u8], bool) -> Parsed<T>,
    ) -> Result<Option<T>, ImportError> {
        loop {
            let window = &self.buffer[self.start..];
            let (used, line, is_terminated) = match memchr::memchr(b'\n', window) {
                Some(end) => (end + 1, &window[..end], true),
                None if !self.ended => {
                    self.fill()?;
                    continue;
                }
                None if window.is_empty() => return Ok(None),
                None => (window.len(), window, false),
            };
            return match parse(line.strip_suffix(b"\r").unwrap_or(line), is_terminated) {
                Ok(parsed) => {
                    self.start += used;
                    self.line += 1;
                    self.column = 0;
                    Ok(Some(parsed))
                }
                Err(Stop::Invalid { at, problem }) => Err(self.error(at, problem)),
                Err(Stop::More) => Err(self.error(line.len(), "the line ends too early".to_owned())),
            };
        }
    }

    /// Creates an error at an offset in the window.
    pub(crate) fn error(&self, at: usize, problem: String) -> ImportError {
        let mut line = self.line;
        let mut column = self.column;
        advance(&self.buffer[self.start..][..at], &mut line, &mut column);
        ImportError::Malformed { line, column: column + 1, problem }
    }

    /// Consumes bytes that contain no line end.
    #[inline]
    pub(crate) fn consume_within_line(&mut self, bytes: usize) {
        self.column += bytes;
        self.start += bytes;
    }

    #[inline]
    pub(crate) fn consume(&mut self, bytes: usize) {
        advance(&self.buffer[self.start..][..bytes], &mut self.line, &mut self.column);
        self.start += bytes;
    }

    fn fill(&mut self) -> Result<(), ImportError> {
        let window = self.buffer.len() - self.start;
        if window >= FORM_BYTES_MAX {
            return Err(self.error(0, format!("this record is longer than the limit of {} MiB", FORM_BYTES_MAX >> 20)));
        }

        self.drained += self.start as u64;
        self.buffer.drain(..self.start);
        self.start = 0;

        // A long form is parsed again from its start, so double the window to keep the cost linear.
        let mut wanted = window.max(CHUNK_BYTES);
        // Long forms, such as the reads of a set, usually have similar lengths.
        if window > CHUNK_BYTES && self.always_fits(window + self.longest_form) {
            wanted = wanted.max(self.longest_form);
        }

        let read = (&mut self.reader).take(wanted as u64).read_to_end(&mut self.buffer);
        let read = read.map_err(|source: io::Error| ImportError::Io { line: self.line, source })?;
        self.ended = read < wanted;
        if let Some(nul) = memchr::memchr(0, &self.buffer[window..]) {
            self.drop_padding(window + nul)?;
        }

        if window > CHUNK_BYTES && self.exceeds_memory() {
            return Err(self.error(
                0,
                format!(
                    "this record needs more than the {} of memory that are available for it\nhelp: raise --memory, or \
                     check that the record's brackets and quotes are closed",
                    format_size(self.memory_bytes_max)
                ),
            ));
        }
        Ok(())
    }

    /// Whether parsing the window could exceed the memory limit.
    fn exceeds_memory(&self) -> bool {
        let starts_item = |byte: &&u8| matches!(byte, b' ' | b',' | b'\n' | b'\t' | b'\r' | b'[' | b'(' | b'{' | b'"');
        let bytes = self.buffer.len();
        !self.always_fits(bytes)
            && parsed_bytes(bytes, self.buffer.iter().filter(starts_item).count()) > self.memory_bytes_max
    }

    /// Whether a form of this length is within the memory limit, whatever it contains.
    fn always_fits(&self, bytes: usize) -> bool {
        parsed_bytes(bytes, bytes) <= self.memory_bytes_max
    }

    /// Ends the file at a NUL byte, provided that only NUL bytes and blanks follow.
    fn drop_padding(&mut self, start: usize) -> Result<(), ImportError> {
        loop {
            let rest = &self.buffer[start..];
            if rest.iter().any(|byte| *byte != 0 && !byte.is_ascii_whitespace()) {
                let problem = "the file has NUL bytes in the middle, so records may be missing here\nhelp: check the parts \
                               before and after them separately, or remove them with `tr -d '\\0'` if nothing is missing";
                return Err(self.error(start, problem.to_owned()));
            }
            self.padding += rest.len() as u64;
            self.buffer.truncate(start);
            let read = (&mut self.reader).take(CHUNK_BYTES as u64).read_to_end(&mut self.buffer);
            if read.map_err(|source| ImportError::Io { line: self.line, source })? == 0 {
                self.ended = true;
                return Ok(());
            }
        }
    }
}

/// An upper estimate of the memory that a form with this many bytes and items takes once parsed.
fn parsed_bytes(bytes: usize, items: usize) -> u64 {
    bytes as u64 * 4 + items as u64 * ITEM_BYTES
}

#[inline]
fn advance(bytes: &[u8], line: &mut u64, column: &mut usize) {
    // Most forms fit on one line, and a single line end separates them.
    if bytes == b"\n" {
        *line += 1;
        *column = 0;
        return;
    }
    match memchr::memrchr(b'\n', bytes) {
        None => *column += bytes.len(),
        Some(last) => {
            *line += memchr::memchr_iter(b'\n', bytes).count() as u64;
            *column = bytes.len() - last - 1;
        }
    }
}
