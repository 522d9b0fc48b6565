//! Opens a history file as UTF-8 text that can be read from the start any number of times.
//!
//! ```text
//! a plain file            -> read directly
//! gzip, zstd              -> decompressed once, into memory or a temporary file
//! `-`, pipes, `<(...)`    -> read once, into memory or a temporary file
//! ```
//!
//! Invariants:
//! - Every reader returns the same text. A growing file ends at the length that it had when opened.
//! - The temporary file has no name, so it disappears however the process exits.
//! - The decompressed size is bounded relative to the compressed size.
//! - Content that cannot be a history is rejected with a suggested fix.
//!
//! A byte order mark selects UTF-8 or UTF-16. Text without one is UTF-8.

mod decompress;
mod progress;
mod refusal;
#[cfg(test)]
mod tests;
mod text;

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::ops::Range;
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::path::Path;

use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};
use hearsay_engine::store::plain_or_compressed;

use decompress::{CompressionFormat, Counted, read_error};
pub use progress::ReadProgress;
use text::{Storage, Writer};

/// The number of leading bytes used to detect a file's format.
const BEGINNING_BYTES: u64 = 128 << 10;

/// The reason why a history cannot be opened. The first field names the file.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The operating system refused to open the file.
    #[error("cannot read {0}: {1}")]
    Io(String, io::Error),
    /// The file does not contain a history, for the reason in the second field.
    #[error("{0}: {1}")]
    Content(String, String),
}

/// A history that was opened.
#[derive(Debug)]
pub struct HistoryFile {
    storage: Storage,
    /// The offsets of the text in its storage.
    bytes: Range<u64>,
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
    pub fn open(path: &Path, memory_max: u64) -> Result<HistoryFile, OpenError> {
        let display_name =
            || if is_standard_input(path) { "standard input".to_owned() } else { path.display().to_string() };
        let (file, from) = open_path(path).map_err(|error| OpenError::Io(display_name(), error))?;
        HistoryFile::of(file, from, memory_max).map_err(|problem| OpenError::Content(display_name(), problem))
    }

    /// Opens the text that starts at offset `from`. An uncompressed regular file is read in place. Any
    /// other input is copied into memory or a temporary file.
    fn of(file: File, from: u64, memory_max: u64) -> Result<HistoryFile, String> {
        let file_metadata = file.metadata().map_err(read_error)?;
        if file_metadata.is_dir() {
            return Err("this is a directory\nhelp: name a file in it".to_owned());
        }

        // Kernel pseudo-files report a size of zero although they have content.
        let is_regular_file = file_metadata.is_file() && file_metadata.len() > from;
        let mut beginning = Vec::new();
        if is_regular_file {
            let mut reader = StoredBytes::of_file(&file, from, file_metadata.len());
            (&mut reader).take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(read_error)?;
        } else {
            (&file).take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(read_error)?;
        }

        let compression = CompressionFormat::of(&beginning);
        if is_regular_file && compression.is_none() {
            return HistoryFile::validate(Storage::File(file), from..file_metadata.len(), Vec::new());
        }

        let mut text = Writer::new(memory_max);
        let all: &mut dyn Read = match is_regular_file {
            true => &mut StoredBytes::of_file(&file, from, file_metadata.len()),
            false => &mut beginning.as_slice().chain(&file),
        };
        let warning = decompress::decompress_into(compression, BufReader::new(Counted::new(all)), &mut text)?;
        let (storage, to) = text.finish();
        HistoryFile::validate(storage, 0..to, Vec::from_iter(warning))
    }

    /// Detects the line endings, and rejects content that cannot be a history.
    fn validate(storage: Storage, bytes: Range<u64>, notes: Vec<String>) -> Result<HistoryFile, String> {
        let progress = ReadProgress::new(bytes.end - bytes.start);
        let mut opened =
            HistoryFile { storage, bytes, beginning: Vec::new(), notes, has_cr_line_endings: false, progress };
        let mut beginning = Vec::new();
        opened.reader().take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(read_error)?;
        opened.progress.set_unread(opened.bytes());

        opened.has_cr_line_endings = beginning.contains(&b'\r') && !beginning.contains(&b'\n');
        if opened.has_cr_line_endings {
            replace_cr_with_lf(&mut beginning);
        }
        match refusal::refusal(&beginning, (beginning.len() as u64) < BEGINNING_BYTES) {
            Some(problem) => Err(problem),
            None => Ok(HistoryFile { beginning, ..opened }),
        }
    }

    /// Returns a reader of the entire text. Any number of readers may be in use at the same time.
    pub fn reader(&self) -> HistoryReader<'_> {
        let source = match &self.storage {
            Storage::File(file) => Source::File { file, at: self.bytes.start, to: self.bytes.end },
            Storage::Memory(text) => Source::Memory(text),
        };
        let bytes = StoredBytes { source, progress: Some(&self.progress) };
        let text = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(bytes);
        HistoryReader { text, has_cr_line_endings: self.has_cr_line_endings }
    }

    /// Returns a handle that follows the position of the readers.
    pub fn progress(&self) -> ReadProgress {
        self.progress.clone()
    }

    /// Returns the length of the text in bytes, before it is decoded.
    pub fn bytes(&self) -> u64 {
        self.bytes.end - self.bytes.start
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
    text: DecodeReaderBytes<StoredBytes<'a>, Vec<u8>>,
    has_cr_line_endings: bool,
}

impl Read for HistoryReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.text.read(buffer)?;
        if self.has_cr_line_endings {
            replace_cr_with_lf(&mut buffer[..read]);
        }
        Ok(read)
    }
}

fn replace_cr_with_lf(text: &mut [u8]) {
    for byte in text {
        if *byte == b'\r' {
            *byte = b'\n';
        }
    }
}

/// Reads the bytes of a text before they are decoded.
#[derive(Debug)]
struct StoredBytes<'a> {
    source: Source<'a>,
    progress: Option<&'a ReadProgress>,
}

impl StoredBytes<'_> {
    fn of_file(file: &File, at: u64, to: u64) -> StoredBytes<'_> {
        StoredBytes { source: Source::File { file, at, to }, progress: None }
    }
}

/// The unread part of the text: the bytes from `at` to `to` of a file, or a slice in memory.
#[derive(Debug)]
enum Source<'a> {
    File { file: &'a File, at: u64, to: u64 },
    Memory(&'a [u8]),
}

impl Read for StoredBytes<'_> {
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
