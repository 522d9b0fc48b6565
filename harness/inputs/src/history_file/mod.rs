//! The history that a person named, as clean UTF-8 text that can be read from its beginning as often as wanted.
//!
//! ```text
//! a plain file            -> its readers read the file itself
//! gzip, zstd, UTF-16      -> unpacked and decoded once, kept in memory or in a temporary file
//! `-`, pipes, `<(...)`    -> read once, kept the same way
//! ```
//!
//! Invariants: every reader gives the same text, also of a file that still grows: it ends where it ended when it was opened.
//! The temporary file has no name, so nothing is left of it after any end. What a packed file unpacks to is bounded by its
//! own size. What can't be a history is refused here, with an error that says how to fix it. Left out: archives of several files,
//! and legacy code pages, which nothing in a file marks.

mod decompress;
mod encoding;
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
use hearsay_engine::store::plain_or_packed;

use decompress::{Counted, Packing};
use text::{Kept, Writer};

/// Bytes at the beginning that tell what a file is.
const BEGINNING_BYTES: u64 = 128 << 10;

/// A history that was opened.
#[derive(Debug)]
pub struct HistoryFile {
    kept: Kept,
    /// Where the text begins and ends in what is kept.
    from: u64,
    to: u64,
    beginning: Vec<u8>,
    notes: Vec<String>,
    /// Its lines end in carriage returns alone, which readers turn into newlines.
    ends_in_returns: bool,
}

impl HistoryFile {
    /// Opens a file, `-` (the standard input), or anything else that can be read: a device, a named pipe, `<(...)`. Text that
    /// cannot be read twice is held in memory up to a small part of `memory_max`, and beyond that in a temporary file. The history
    /// of a run is found under its plain name even if it was compressed.
    ///
    /// # Errors
    /// A sentence with the name of the file: it can't be read, or is certainly no history.
    pub fn open(path: &Path, memory_max: u64) -> Result<HistoryFile, String> {
        let shown = || if is_standard_input(path) { "standard input".to_owned() } else { path.display().to_string() };
        let (file, from) = named(path).map_err(|error| format!("cannot read {}: {error}", shown()))?;
        HistoryFile::of(file, from, memory_max).map_err(|problem| format!("{}: {problem}", shown()))
    }

    fn of(file: File, from: u64, memory_max: u64) -> Result<HistoryFile, String> {
        let directory = |error: io::Error| format!("cannot read the file: {error}");
        let about = file.metadata().map_err(directory)?;
        if about.is_dir() {
            return Err("this is a directory\nhelp: name a file in it".to_owned());
        }
        // Files of the system say that they are empty, and are not.
        let is_plain = about.is_file() && about.len() > from;
        let mut beginning = Vec::new();
        if is_plain {
            let mut reader =
                HistoryReader { place: Place::File { file: &file, at: from, to: about.len() }, ends_in_returns: false };
            (&mut reader).take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(directory)?;
        } else {
            (&file).take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(directory)?;
        }
        let packing = Packing::of(&beginning);
        let encoding = Encoding::of(&beginning);
        if is_plain && packing.is_none() && encoding.is_utf8() {
            let mark = encoding.mark_bytes();
            beginning.drain(..mark);
            let (from, to) = (from + mark as u64, about.len());
            return HistoryFile::refuse(HistoryFile {
                kept: Kept::File(file),
                from,
                to,
                beginning,
                notes: Vec::new(),
                ends_in_returns: false,
            });
        }
        let (mut text, mut notes) = (Writer::new(memory_max), Vec::new());
        if is_plain {
            let all =
                HistoryReader { place: Place::File { file: &file, at: from, to: about.len() }, ends_in_returns: false };
            notes.extend(decompress::unpack(packing, BufReader::new(Counted::new(all)), &mut text)?);
        } else {
            let all = beginning.as_slice().chain(&file);
            notes.extend(decompress::unpack(packing, BufReader::new(Counted::new(all)), &mut text)?);
        }
        let (kept, to) = text.finish()?;
        let mut opened = HistoryFile { kept, from: 0, to, beginning: Vec::new(), notes, ends_in_returns: false };
        let mut beginning = Vec::new();
        opened.reader().take(BEGINNING_BYTES).read_to_end(&mut beginning).map_err(directory)?;
        opened.beginning = beginning;
        HistoryFile::refuse(opened)
    }

    fn refuse(mut self) -> Result<HistoryFile, String> {
        self.ends_in_returns = self.beginning.contains(&b'\r') && !self.beginning.contains(&b'\n');
        if self.ends_in_returns {
            newlines(&mut self.beginning);
        }
        match refusal::refusal(&self.beginning, self.beginning.len() as u64 == self.bytes()) {
            Some(problem) => Err(problem),
            None => Ok(self),
        }
    }

    /// A reader of the whole text from its beginning. Any number of them may be in use at the same time.
    pub fn reader(&self) -> HistoryReader<'_> {
        let place = match &self.kept {
            Kept::File(file) => Place::File { file, at: self.from, to: self.to },
            Kept::Memory(text) => Place::Memory(text),
        };
        HistoryReader { place, ends_in_returns: self.ends_in_returns }
    }

    /// Bytes of the text.
    pub fn bytes(&self) -> u64 {
        self.to - self.from
    }

    /// The first bytes of the text, 128 KiB at most: enough to tell its format.
    pub fn beginning(&self) -> &[u8] {
        &self.beginning
    }

    /// What the reader of a verdict should know of the file, in sentences: that its packed data was cut off.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }
}

/// Reads the text of a [`HistoryFile`].
#[derive(Debug)]
pub struct HistoryReader<'a> {
    place: Place<'a>,
    ends_in_returns: bool,
}

fn newlines(text: &mut [u8]) {
    text.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
}

#[derive(Debug)]
enum Place<'a> {
    File { file: &'a File, at: u64, to: u64 },
    Memory(&'a [u8]),
}

impl Read for HistoryReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = match &mut self.place {
            Place::File { file, at, to } => {
                let wanted = usize::try_from(*to - *at).unwrap_or(usize::MAX).min(buffer.len());
                let read = file.read_at(&mut buffer[..wanted], *at)?;
                *at += read as u64;
                read
            }
            Place::Memory(rest) => rest.read(buffer)?,
        };
        if self.ends_in_returns {
            newlines(&mut buffer[..read]);
        }
        Ok(read)
    }
}

/// Whether a name means the standard input by itself.
fn is_standard_input(path: &Path) -> bool {
    path == Path::new("-")
}

/// What was named, and where it begins: a file on the standard input goes on where its last reader stopped.
fn named(path: &Path) -> io::Result<(File, u64)> {
    if !is_standard_input(path) {
        return File::open(plain_or_packed(path)).map(|file| (file, 0));
    }
    let mut file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let from = if file.metadata()?.is_file() { file.stream_position()? } else { 0 };
    Ok((file, from))
}
