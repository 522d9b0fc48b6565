//! Stores the bytes of a text in memory, or in a temporary file once it grows too large.

use std::fs::File;
use std::io::Write;

use tempfile::{SpooledData, SpooledTempFile};

/// The most text that is held in memory. The page cache serves a temporary file nearly as fast, and
/// can be reclaimed.
const IN_MEMORY_BYTES_MAX: u64 = 16 << 20;

/// The storage of a text.
#[derive(Debug)]
pub(super) enum Storage {
    File(File),
    Memory(Vec<u8>),
}

/// Stores a file's bytes, chunk by chunk.
pub(super) struct Writer {
    received_bytes: u64,
    out: SpooledTempFile,
    /// The memory available for checking the history.
    pub(super) memory_max: u64,
}

impl Writer {
    pub(super) fn new(memory_max: u64) -> Writer {
        let out = SpooledTempFile::new((memory_max / 16).min(IN_MEMORY_BYTES_MAX) as usize);
        Writer { received_bytes: 0, out, memory_max }
    }

    /// Returns the number of bytes received so far.
    pub(super) fn received_bytes(&self) -> u64 {
        self.received_bytes
    }

    /// Accepts the next chunk of the file.
    pub(super) fn write(&mut self, chunk: &[u8]) -> Result<(), String> {
        self.received_bytes += chunk.len() as u64;
        self.out.write_all(chunk).map_err(|error| {
            let directory = std::env::temp_dir();
            format!(
                "cannot write the text to a temporary file in {}: {error}\nhelp: set TMPDIR to a directory with more free space",
                directory.display()
            )
        })
    }

    /// Ends the input, and returns the stored text and its length in bytes.
    pub(super) fn finish(self) -> (Storage, u64) {
        let storage = match self.out.into_inner() {
            SpooledData::InMemory(text) => {
                let mut text = text.into_inner();
                text.shrink_to_fit();
                Storage::Memory(text)
            }
            SpooledData::OnDisk(file) => Storage::File(file),
        };
        (storage, self.received_bytes)
    }
}
