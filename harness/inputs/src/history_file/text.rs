//! Decodes text to UTF-8 and stores it in memory, or in a temporary file once it grows too large.

use std::fs::File;
use std::io::Write;

use encoding_rs::{Decoder, DecoderResult};
use tempfile::{SpooledData, SpooledTempFile};

use super::BEGINNING_BYTES;
use super::encoding::Encoding;

/// Bytes that are decoded at a time.
const DECODED_BYTES: usize = 64 << 10;

/// The most text that is held in memory. The page cache serves a temporary file nearly as fast, and
/// can be reclaimed.
const IN_MEMORY_BYTES_MAX: u64 = 16 << 20;

/// The storage of a text.
#[derive(Debug)]
pub(super) enum Storage {
    File(File),
    Memory(Vec<u8>),
}

/// Decodes and stores a file's bytes, chunk by chunk.
pub(super) struct Writer {
    /// The first bytes, buffered until the encoding can be detected.
    beginning: Vec<u8>,
    has_encoding: bool,
    decoder: Option<Decoder>,
    /// The number of bytes received, used for offsets in errors.
    received_bytes: u64,
    written: u64,
    out: SpooledTempFile,
    /// The memory available for checking the history.
    pub(super) memory_max: u64,
}

impl Writer {
    pub(super) fn new(memory_max: u64) -> Writer {
        Writer {
            beginning: Vec::new(),
            has_encoding: false,
            decoder: None,
            received_bytes: 0,
            written: 0,
            out: SpooledTempFile::new((memory_max / 16).min(IN_MEMORY_BYTES_MAX) as usize),
            memory_max,
        }
    }

    /// Returns the number of bytes received so far.
    pub(super) fn received_bytes(&self) -> u64 {
        self.received_bytes
    }

    /// Accepts the next chunk of the file.
    pub(super) fn write(&mut self, chunk: &[u8]) -> Result<(), String> {
        self.received_bytes += chunk.len() as u64;
        if self.has_encoding {
            return self.decode(chunk, false);
        }
        self.beginning.extend_from_slice(chunk);
        if self.beginning.len() as u64 >= BEGINNING_BYTES { self.detect_encoding() } else { Ok(()) }
    }

    /// Ends the input, and returns the stored text and its length in bytes.
    pub(super) fn finish(mut self) -> Result<(Storage, u64), String> {
        if !self.has_encoding {
            self.detect_encoding()?;
        }
        self.decode(&[], true)?;
        let storage = match self.out.into_inner() {
            SpooledData::InMemory(text) => {
                let mut text = text.into_inner();
                text.shrink_to_fit();
                Storage::Memory(text)
            }
            SpooledData::OnDisk(file) => Storage::File(file),
        };
        Ok((storage, self.written))
    }

    fn detect_encoding(&mut self) -> Result<(), String> {
        let beginning = std::mem::take(&mut self.beginning);
        let encoding = Encoding::of(&beginning);
        self.decoder = encoding.decoder();
        self.has_encoding = true;
        self.decode(&beginning[encoding.mark_bytes()..], false)
    }

    /// Converts a chunk to UTF-8 if necessary, and stores it.
    fn decode(&mut self, mut chunk: &[u8], is_last: bool) -> Result<(), String> {
        let Some(mut decoder) = self.decoder.take() else { return self.store(chunk) };
        let mut text = vec![0; DECODED_BYTES];
        loop {
            let (result, read, written) = decoder.decode_to_utf8_without_replacement(chunk, &mut text, is_last);
            self.store(&text[..written])?;
            chunk = &chunk[read..];
            match result {
                DecoderResult::InputEmpty => break,
                DecoderResult::OutputFull => {}
                // The file is truncated in the middle of a character, and so is its last record.
                DecoderResult::Malformed(..) if is_last => break,
                DecoderResult::Malformed(..) => {
                    let at = self.received_bytes - chunk.len() as u64;
                    return Err(format!(
                        "the file starts as UTF-16, but has an invalid character before byte {at}\nhelp: save the file as UTF-8"
                    ));
                }
            }
        }
        self.decoder = Some(decoder);
        Ok(())
    }

    fn store(&mut self, text: &[u8]) -> Result<(), String> {
        self.written += text.len() as u64;
        self.out.write_all(text).map_err(|error| {
            let directory = std::env::temp_dir();
            format!(
                "cannot write the text to a temporary file in {}: {error}\nhelp: set TMPDIR to a directory with more free space",
                directory.display()
            )
        })
    }
}
