//! Opens a history file as UTF-8 text that can be read from the start any number of times.
//!
//! ```text
//! a plain file            -> read directly
//! gzip, zstd, UTF-16      -> decoded once, into memory or a temporary file
//! `-`, pipes, `<(...)`    -> read once, into memory or a temporary file
//! ```
//!
//! Invariants:
//! - Every reader returns the same text. A growing file ends at the length that it had when opened.
//! - The temporary file has no name, so it disappears however the process exits.
//! - The decompressed size is bounded relative to the compressed size.
//! - Content that cannot be a history is rejected with a suggested fix.
//!
//! Archives and legacy code pages, which cannot be detected, are not supported.

mod decompress;
mod encoding;
mod progress;
mod refusal;
#[cfg(test)]
mod tests;
mod text;

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::path::Path;

use encoding::Encoding;
use hearsay_engine::store::plain_or_compressed;

use decompress::{CompressionFormat, Counted};
pub use progress::ReadProgress;
use text::{Storage, Writer};

/// The number of leading bytes used to detect a file's format.
const BEGINNING_BYTES: u64 = 128 << 10;

/// A history that was opened.
#[derive(Debug)]
pub struct HistoryFile {
    storage: Storage,
    /// The start and end offsets of the text in its storage.
    from: u64,
    to: u64,
    beginning: Vec<u8>,
    notes: Vec<String>,
    /// Whether lines end in a bare carriage return, which readers convert to a newline.
    has_cr_line_endings: bool,
    progress: ReadProgress,
}

impl HistoryFile {
    /// Opens a file, `-` (the standard input), or anything else that can be read: a device, a named
    /// pipe, `<(...)`. Text that cannot be read twice is held in memory up to a small part of
    /// `memory_max`, and beyond that in a temporary file. The history of a run is found under its
    /// plain name even if it was compressed.
    ///
    /// # Errors
    /// Returns a message that names the file if it cannot be read or is clearly not a history.
    pub fn open(path: &Path, memory_max: u64) -> Result<HistoryFile, String> {
        let display_name =
            || if is_standard_input(path) { "standard input".to_owned() } else { path.display().to_string() };
        let (file, from) = open_path(path).map_err(|error| format!("cannot read {}: {error}", display_name()))?;
        HistoryFile::of(file, from, memory_max).map_err(|problem| format!("{}: {problem}", display_name()))
    }

    /// Opens the text that starts at offset `from`. A regular UTF-8 file is read in place. Any
    /// other input is decoded into memory or a temporary file.
    fn of(file: File, from: u64, memory_max: u64) -> Result<HistoryFile, String> {
        let read_error = |error: io::Error| format!("cannot read the file: {error}");
        let file_metadata = file.metadata().map_err(read_error)?;
        if file_metadata.is_dir() {
            return Err("this is a directory\nhelp: name a file in it".to_owned());
        }

        // Kernel pseudo-files report a size of zero although they have content.
        let is_regular_file = file_metadata.is_file() && file_metadata.len() > from;
        let mut beginning = Vec::new();
        if is_regular_file {
            let mut reader = HistoryReader::raw(&file, from, file_metadata.len());
            (&mut reader).take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(read_error)?;
        } else {
            (&file).take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(read_error)?;
        }

        let compression = CompressionFormat::of(&beginning);
        let encoding = Encoding::of(&beginning);
        if is_regular_file && compression.is_none() && encoding.is_utf8() {
            let mark = encoding.mark_bytes();
            beginning.drain(..mark);
            let (from, to) = (from + mark as u64, file_metadata.len());
            return HistoryFile::validate(HistoryFile {
                storage: Storage::File(file),
                from,
                to,
                beginning,
                notes: Vec::new(),
                has_cr_line_endings: false,
                progress: ReadProgress::new(to - from),
            });
        }

        let (mut text, mut notes) = (Writer::new(memory_max), Vec::new());
        if is_regular_file {
            let all = HistoryReader::raw(&file, from, file_metadata.len());
            notes.extend(decompress::decompress_into(compression, BufReader::new(Counted::new(all)), &mut text)?);
        } else {
            let all = beginning.as_slice().chain(&file);
            notes.extend(decompress::decompress_into(compression, BufReader::new(Counted::new(all)), &mut text)?);
        }
        let (storage, to) = text.finish()?;

        let mut opened = HistoryFile {
            storage,
            from: 0,
            to,
            beginning: Vec::new(),
            notes,
            has_cr_line_endings: false,
            progress: ReadProgress::new(to),
        };

        let mut beginning = Vec::new();
        opened.reader().take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(read_error)?;
        opened.beginning = beginning;
        HistoryFile::validate(opened)
    }

    /// Detects the line endings, and rejects content that cannot be a history.
    fn validate(mut self) -> Result<HistoryFile, String> {
        self.has_cr_line_endings = self.beginning.contains(&b'\r') && !self.beginning.contains(&b'\n');
        if self.has_cr_line_endings {
            replace_cr_with_lf(&mut self.beginning);
        }
        match refusal::refusal(&self.beginning, self.beginning.len() as u64 == self.bytes()) {
            Some(problem) => Err(problem),
            None => Ok(self),
        }
    }

    /// A reader of the whole text from its beginning. Any number of them may be in use at the same
    /// time.
    pub fn reader(&self) -> HistoryReader<'_> {
        let source = match &self.storage {
            Storage::File(file) => Source::File { file, at: self.from, to: self.to },
            Storage::Memory(text) => Source::Memory(text),
        };
        HistoryReader { source, has_cr_line_endings: self.has_cr_line_endings, progress: Some(&self.progress) }
    }

    /// Returns a handle that follows the position of the readers.
    pub fn progress(&self) -> ReadProgress {
        self.progress.clone()
    }

    /// Returns the length of the text in bytes.
    pub fn bytes(&self) -> u64 {
        self.to - self.from
    }

    /// Returns the first 128 KiB of the text at most, which is enough to detect its format.
    pub fn beginning(&self) -> &[u8] {
        &self.beginning
    }

    /// Returns warnings about the file, for example that its compressed data is truncated.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }
}

/// Reads the text of a [`HistoryFile`].
#[derive(Debug)]
pub struct HistoryReader<'a> {
    source: Source<'a>,
    has_cr_line_endings: bool,
    progress: Option<&'a ReadProgress>,
}

impl HistoryReader<'_> {
    /// Creates a reader of the unchanged bytes from `at` to `to` of a file.
    fn raw(file: &File, at: u64, to: u64) -> HistoryReader<'_> {
        HistoryReader { source: Source::File { file, at, to }, has_cr_line_endings: false, progress: None }
    }
}

fn replace_cr_with_lf(text: &mut [u8]) {
    text.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
}

/// The unread part of the text: the bytes from `at` to `to` of a file, or a slice in memory.
#[derive(Debug)]
enum Source<'a> {
    File { file: &'a File, at: u64, to: u64 },
    Memory(&'a [u8]),
}

impl Read for HistoryReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = match &mut self.source {
            Source::File { file, at, to } => {
                let wanted = usize::try_from(*to - *at).unwrap_or(usize::MAX).min(buffer.len());
                let read = file.read_at(&mut buffer[..wanted], *at)?;
                *at += read as u64;
                read
            }
            Source::Memory(rest) => rest.read(buffer)?,
        };
        if let Some(progress) = self.progress {
            progress.set_unread(match self.source {
                Source::File { at, to, .. } => to - at,
                Source::Memory(rest) => rest.len() as u64,
            });
        }
        if self.has_cr_line_endings {
            replace_cr_with_lf(&mut buffer[..read]);
        }
        Ok(read)
    }
}

/// Whether the path is `-`.
fn is_standard_input(path: &Path) -> bool {
    path == Path::new("-")
}

/// Opens the path and returns the offset to start at. A file on standard input continues at its
/// current position.
fn open_path(path: &Path) -> io::Result<(File, u64)> {
    if !is_standard_input(path) {
        return File::open(plain_or_compressed(path)).map(|file| (file, 0));
    }
    let mut file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let from = if file.metadata()?.is_file() { file.stream_position()? } else { 0 };
    Ok((file, from))
}
