//! Limits the size of a log file.
//!
//! The head of the output goes straight to the file. It ends at the limit, or at the first failed
//! write. Of the rest, the tail and the passages around crash messages stay in memory, and are
//! appended when the log is closed.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;

use hearsay_engine::facts::{CRASH_MARKERS, FATAL_WORDS};
use hearsay_engine::store::log_times::OMISSION_NOTICE;
use memchr::{memmem, memrchr};

/// The size of the head of a log.
pub(crate) const HEAD_BYTES: u64 = 32 << 20;
/// The tail is cut back to this size whenever it is twice as large.
const TAIL_BYTES: usize = 1 << 20;
/// The maximum number of bytes that a passage has before and after the start of its marker.
const PASSAGE_BYTES: (usize, usize) = (512, 4096);

/// A position in the output, and the bytes that begin there.
type Passage = (u64, Vec<u8>);

/// A log file, and the output that did not fit into it.
pub(super) struct LimitedFile {
    file: File,
    head_bytes_max: u64,
    head_end: u64,
    tail_start: u64,
    tail: Vec<u8>,
    /// The first and the last passage of each marker. A frequent marker cannot displace a rare one.
    passages: BTreeMap<String, [Passage; 2]>,
    error: Option<io::Error>,
}

impl LimitedFile {
    /// Continues a file, which must be open for appending unless it is only read.
    pub(super) fn new(file: File, head_bytes_max: u64) -> io::Result<LimitedFile> {
        let head_end = file.metadata()?.len();
        let passages = BTreeMap::new();
        Ok(LimitedFile {
            file,
            head_bytes_max,
            head_end,
            tail_start: head_end,
            tail: Vec::new(),
            passages,
            error: None,
        })
    }

    pub(super) fn position(&self) -> u64 {
        self.tail_start + self.tail.len() as u64
    }

    pub(super) fn has_gaps(&self) -> bool {
        self.tail_start > self.head_end
    }

    /// Returns whether all output so far is in the file.
    pub(super) fn is_written(&self) -> bool {
        self.position() == self.head_end
    }

    /// Returns a function that maps a position after the head to its offset in the file, if the log
    /// were closed now. An omitted position maps to the next byte that is kept.
    pub(super) fn offsets(&self) -> impl Fn(u64) -> u64 {
        let parts = self.kept_parts(&(0..u64::MAX));
        move |position| {
            let mut offset = self.head_end;
            for (notice, start, bytes) in &parts {
                let within = position.saturating_sub(*start);
                let length = bytes.len() as u64;
                offset += notice.len() as u64 + within.min(length);
                if within < length {
                    break;
                }
            }
            offset
        }
    }

    pub(super) fn append(&mut self, bytes: &[u8]) {
        let end = self.position() + bytes.len() as u64;
        if end <= self.head_bytes_max && self.error.is_none() {
            self.error = self.file.write_all(bytes).err();
            if self.error.is_none() {
                self.head_end = end;
                self.tail_start = end;
                return;
            }
        }

        self.tail.extend_from_slice(bytes);
        if self.tail.len() > 2 * TAIL_BYTES {
            self.shorten_tail();
        }
    }

    /// Returns the last `limit` bytes that were kept of a range of positions.
    pub(super) fn read_end(&self, range: Range<u64>, limit: u64) -> io::Result<Vec<u8>> {
        let rest = self.after_head(&range);
        let rest = &rest[(rest.len() as u64).saturating_sub(limit) as usize..];

        let end = range.end.min(self.head_end);
        let from = range.start.clamp(end.saturating_sub(limit - rest.len() as u64), end);
        let mut bytes = vec![0; (end - from) as usize];
        self.file.read_exact_at(&mut bytes, from)?;
        bytes.extend_from_slice(rest);
        Ok(bytes)
    }

    /// Writes the output that is in memory. This succeeds after a failed write only if the file is
    /// complete after all.
    pub(super) fn close(&mut self) -> io::Result<()> {
        if self.error.is_some() {
            // Part of the failed write may be in the file.
            self.file.set_len(self.head_end)?;
        }
        self.file.write_all(&self.after_head(&(0..u64::MAX)))?;
        match self.error.take() {
            Some(error) if self.has_gaps() => Err(error),
            _ => Ok(()),
        }
    }

    fn shorten_tail(&mut self) {
        let cut = self.line_start(self.tail.len() - TAIL_BYTES);

        let levels = FATAL_WORDS
            .iter()
            .flat_map(|word| [(*word).to_owned(), word.to_uppercase(), word[..1].to_uppercase() + &word[1..]]);
        for marker in CRASH_MARKERS.iter().copied().map(str::to_owned).chain(levels) {
            let removed = &self.tail[..cut + marker.len()];
            let Some(first) = memmem::find(removed, marker.as_bytes()) else { continue };
            let last = memmem::rfind(removed, marker.as_bytes()).unwrap_or(first);
            let first = self.passages.remove(&marker).map_or_else(|| self.passage_at(first), |[earlier, _]| earlier);
            self.passages.insert(marker, [first, self.passage_at(last)]);
        }

        self.tail.drain(..cut);
        self.tail_start += cut as u64;
    }

    fn passage_at(&self, index: usize) -> Passage {
        let from = self.line_start(index);
        let to = self.line_start(index + PASSAGE_BYTES.1);
        (self.tail_start + from as u64, self.tail[from..to].to_vec())
    }

    /// Moves an index of the tail toward the start of its line, but not far.
    fn line_start(&self, index: usize) -> usize {
        let earliest = index.saturating_sub(PASSAGE_BYTES.0);
        earliest + memrchr(b'\n', &self.tail[earliest..index]).map_or(0, |end| end + 1)
    }

    /// Returns the passages and the tail within a range, with a notice for each gap.
    fn after_head(&self, range: &Range<u64>) -> Vec<u8> {
        let parts = self.kept_parts(range);
        parts.iter().flat_map(|(notice, _, bytes)| [notice.as_bytes(), bytes]).collect::<Vec<_>>().concat()
    }

    /// Lists the parts after the head within a range: the notice for the preceding gap, if there is one,
    /// the position and the bytes.
    fn kept_parts(&self, range: &Range<u64>) -> Vec<(String, u64, &[u8])> {
        let passages = self.passages.values().flatten().map(|(start, bytes)| (*start, bytes));
        let mut parts: Vec<_> = passages.chain([(self.tail_start, &self.tail)]).collect();
        parts.sort_by_key(|(start, _)| *start);

        let mut output = Vec::new();
        let mut next = self.head_end.max(range.start);
        for (start, bytes) in parts {
            let from = start.max(next);
            let to = range.end.min(start + bytes.len() as u64);
            if from >= to {
                continue;
            }
            let notice = (from > next).then(|| format!("\n{OMISSION_NOTICE} {} bytes of output here.\n", from - next));
            output.push((notice.unwrap_or_default(), from, &bytes[(from - start) as usize..(to - start) as usize]));
            next = to;
        }
        output
    }
}
