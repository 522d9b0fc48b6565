//! Parses the upcoming chunks of a large EDN or JSON file on other threads.
//!
//! A chunk has a fixed length, so it may start anywhere: inside a record, a string or a comment. A
//! worker guesses that a record starts at the first `{`, and guesses again after each error. It
//! stores every row with its offset in the file.
//!
//! The sequential reader remains in charge. When it reaches the start of a record, it takes the row
//! with exactly that offset, or else parses the record itself. A row depends only on the bytes from
//! its offset on, so a wrong guess costs time but cannot change a record, an error or a line number.
//! The sequential reader parses the records that are invalid, span chunks or introduce a field.

use std::collections::VecDeque;

use hearsay_support::parallel::Pipeline;

use super::fields::row::{Cell, Fields, Row};
use super::options::Settings;
use super::source::{Parsed, Source, Stop};
use super::syntax::jepsen_edn::{self, Piece};
use super::syntax::json;
use hearsay_history::recording::format::Format;

const CHUNK_BYTES: usize = 64 << 10;
/// The offset of the first chunk. Small files and samples of large files start no thread.
const FIRST_CHUNK: u64 = 256 << 10;
/// Rows are decoded on one thread, which cannot keep up with more workers than this.
const WORKERS_MAX: u64 = 3;
/// The number of chunks that are parsed ahead of the current one.
const CHUNKS_AHEAD: usize = 5;
/// The chunks take a few megabytes. A lower memory limit has no space for them.
const MEMORY_BYTES_MIN: u64 = 100_000_000;
/// The number of wrong guesses after which a worker abandons a chunk. It keeps the cost linear.
const GUESSES_MAX: usize = 64;
/// The number of names beyond which a chunk starts a new table of names.
const NAMES_MAX: usize = 1 << 13;

/// The place of a row in the file, and the number of its cells.
struct ParsedRow {
    offset: u64,
    bytes: usize,
    cells: usize,
}

/// A part of a file, and the rows that were found in it. Its buffers are reused for later parts.
#[derive(Default)]
struct Chunk {
    offset: u64,
    text: Vec<u8>,
    is_json: bool,
    /// A copy of the reader's fields. Each chunk has its own names, because threads that share a
    /// name would contend for its reference count.
    fields: Fields,
    /// The number of fields that have the same number for the reader.
    shared_fields: usize,
    /// The rows that the reader has not passed yet.
    rows: VecDeque<ParsedRow>,
    /// The cells of all these rows. Memory that another core wrote is slow to read unless it is contiguous.
    cells: VecDeque<Cell>,
}

impl Chunk {
    fn share_fields(&mut self, fields: &Fields) {
        let is_current = self.shared_fields == fields.all.len() && self.fields.all.len() == fields.all.len();
        if is_current && self.fields.names.count() <= NAMES_MAX {
            return;
        }

        self.fields = Fields::default();
        let numbers = fields.all.iter().map(|field| self.fields.number(&field.name, 0, 0));
        self.shared_fields = numbers.enumerate().take_while(|(expected, number)| *number == Ok(*expected)).count();
    }

    fn parse(&mut self) {
        self.rows.clear();
        self.cells.clear();

        let mut at = 0;
        let mut row = Row::default();
        for _ in 0..GUESSES_MAX {
            let Some(brace) = self.text.get(at..).and_then(|rest| memchr::memchr(b'{', rest)) else { return };
            at += brace;
            match self.parse_rows(&mut at, &mut row) {
                Ok(()) => {}
                Err(Stop::Invalid { at: error, .. }) => at += error.max(1),
                Err(Stop::More) => return,
            }
        }
    }

    /// Parses consecutive rows, and advances `at` to the first piece that is not a row.
    fn parse_rows(&mut self, at: &mut usize, row: &mut Row) -> Parsed<()> {
        let Chunk { offset, text, is_json, fields, shared_fields, rows, cells } = self;
        loop {
            row.cells.clear();
            let (bytes, piece) = if *is_json {
                *at += json::blank(&text[*at..], false)?.0;
                json::piece(&text[*at..], false, false, fields, row)?
            } else {
                *at += jepsen_edn::blank(&text[*at..], false, &mut fields.names)?.0;
                jepsen_edn::piece(&text[*at..], false, None, fields, row)?
            };
            if !matches!(piece, Piece::Row) {
                return Ok(());
            }

            if row.cells.iter().all(|cell| cell.field < *shared_fields) {
                rows.push_back(ParsedRow { offset: *offset + *at as u64, bytes, cells: row.cells.len() });
                cells.extend(row.cells.drain(..));
            }
            *at += bytes;
        }
    }
}

/// The rows of one file that were parsed ahead. The default value parses none.
#[derive(Default)]
pub(crate) struct Chunks {
    workers: u64,
    is_json: bool,
    pipeline: Option<Pipeline<Chunk>>,
    /// The chunk that contains the reader's position.
    current: Chunk,
    /// The offset at which the next chunk is needed.
    current_end: u64,
    /// The offset of the first byte that is in no chunk yet.
    submitted_end: u64,
}

impl Chunks {
    pub(crate) fn new(format: Format, settings: &Settings) -> Chunks {
        let threads = if settings.memory_bytes_max < MEMORY_BYTES_MIN { 1 } else { settings.threads };
        let workers = threads.saturating_sub(1).min(WORKERS_MAX);
        Chunks { workers, is_json: format == Format::Json, current_end: FIRST_CHUNK, ..Chunks::default() }
    }

    /// Moves on to the chunk that contains the next form of `source`, and submits later chunks.
    pub(crate) fn follow(&mut self, source: &mut Source<'_>, fields: &Fields) {
        while self.workers > 0 && source.consumed() >= self.current_end {
            let pipeline = self.pipeline.get_or_insert_with(|| Pipeline::new(self.workers, Chunk::parse));

            // A long record can take the reader past all chunks.
            self.submitted_end = self.submitted_end.max(source.consumed());
            while pipeline.pending() <= CHUNKS_AHEAD {
                let mut chunk = std::mem::take(&mut self.current);
                chunk.offset = self.submitted_end;
                chunk.is_json = self.is_json;
                chunk.share_fields(fields);
                source.peek(chunk.offset, CHUNK_BYTES, &mut chunk.text);
                self.submitted_end += CHUNK_BYTES as u64;
                pipeline.push(chunk);
            }

            self.current = pipeline.pop().expect("a chunk was just submitted");
            self.current_end = self.current.offset + CHUNK_BYTES as u64;
        }
    }

    /// Gives `row` the cells of the row at `offset` and returns its length, if that row was
    /// parsed ahead and is at most `bytes_max` long.
    pub(crate) fn take(&mut self, offset: u64, bytes_max: usize, row: &mut Row) -> Option<usize> {
        let Chunk { rows, cells, .. } = &mut self.current;
        while let Some(passed) = rows.pop_front_if(|parsed| parsed.offset < offset) {
            cells.drain(..passed.cells);
        }

        let parsed = rows.pop_front_if(|parsed| parsed.offset == offset && parsed.bytes <= bytes_max)?;
        row.cells.clear();
        row.cells.extend(cells.drain(..parsed.cells));
        Some(parsed.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::{Chunk, Fields};

    #[test]
    fn a_worker_finds_the_records_wherever_its_chunk_starts() {
        let mut fields = Fields::default();
        for name in ["type", "value"] {
            fields.number(name, 0, 0).unwrap();
        }

        for (is_json, record) in [
            (false, "#a.Op{:type :ok,\n :value\n [{:type 1}\n  {:other 2}]}\n"),
            (true, "{\"type\": \"ok\", \"value\": [{\"type\": 1}, {\"other\": 2}]},"),
        ] {
            for start in 0..record.len() {
                let text = record.repeat(10).as_bytes()[start..].to_vec();
                let mut chunk = Chunk { offset: start as u64, text, is_json, ..Chunk::default() };
                chunk.share_fields(&fields);
                chunk.parse();

                let found = chunk.rows.iter().filter(|row| row.offset.is_multiple_of(record.len() as u64)).count();
                assert!(found >= 8, "{found} records from offset {start} of {record}");
            }
        }
    }
}
