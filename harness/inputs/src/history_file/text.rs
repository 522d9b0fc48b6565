//! Text on its way to where it is kept: decoded, and in memory until it grows too large for that.

use std::fs::File;
use std::io::Write;

use encoding_rs::{Decoder, DecoderResult};
use tempfile::{SpooledData, SpooledTempFile};

use super::BEGINNING_BYTES;
use super::encoding::Encoding;

/// Bytes that are decoded at a time.
const DECODED_BYTES: usize = 64 << 10;

/// The most text that is held in memory. The page cache serves a temporary file nearly as fast, and can be reclaimed.
const IN_MEMORY_BYTES_MAX: u64 = 16 << 20;

/// Where a text is.
#[derive(Debug)]
pub(super) enum Kept {
    File(File),
    Memory(Vec<u8>),
}

/// Takes the bytes of a file, one piece after the other.
pub(super) struct Writer {
    /// The first bytes, until they tell the encoding.
    beginning: Vec<u8>,
    is_known: bool,
    decoder: Option<Decoder>,
    /// Bytes that came, for the place of a mistake.
    taken: u64,
    written: u64,
    out: SpooledTempFile,
    /// The memory available for checking the history.
    pub(super) memory_max: u64,
}

impl Writer {
    pub(super) fn new(memory_max: u64) -> Writer {
        Writer {
            beginning: Vec::new(),
            is_known: false,
            decoder: None,
            taken: 0,
            written: 0,
            out: SpooledTempFile::new((memory_max / 16).min(IN_MEMORY_BYTES_MAX) as usize),
            memory_max,
        }
    }

    /// Bytes that came so far.
    pub(super) fn taken(&self) -> u64 {
        self.taken
    }

    pub(super) fn write(&mut self, piece: &[u8]) -> Result<(), String> {
        self.taken += piece.len() as u64;
        if self.is_known {
            return self.decode(piece, false);
        }
        self.beginning.extend_from_slice(piece);
        if self.beginning.len() as u64 >= BEGINNING_BYTES { self.begin() } else { Ok(()) }
    }

    /// The text and its length.
    pub(super) fn finish(mut self) -> Result<(Kept, u64), String> {
        if !self.is_known {
            self.begin()?;
        }
        self.decode(&[], true)?;
        let kept = match self.out.into_inner() {
            SpooledData::InMemory(text) => {
                let mut text = text.into_inner();
                text.shrink_to_fit();
                Kept::Memory(text)
            }
            SpooledData::OnDisk(file) => Kept::File(file),
        };
        Ok((kept, self.written))
    }

    fn begin(&mut self) -> Result<(), String> {
        let beginning = std::mem::take(&mut self.beginning);
        let encoding = Encoding::of(&beginning);
        self.decoder = encoding.decoder();
        self.is_known = true;
        self.decode(&beginning[encoding.mark_bytes()..], false)
    }

    fn decode(&mut self, mut piece: &[u8], is_last: bool) -> Result<(), String> {
        let Some(mut decoder) = self.decoder.take() else { return self.keep(piece) };
        let mut text = vec![0; DECODED_BYTES];
        loop {
            let (result, read, written) = decoder.decode_to_utf8_without_replacement(piece, &mut text, is_last);
            self.keep(&text[..written])?;
            piece = &piece[read..];
            match result {
                DecoderResult::InputEmpty => break,
                DecoderResult::OutputFull => {}
                // Half of a character at the very end: the file is cut off there, and so is its last record.
                DecoderResult::Malformed(..) if is_last => break,
                DecoderResult::Malformed(..) => {
                    let at = self.taken - piece.len() as u64;
                    return Err(format!(
                        "the file starts as UTF-16, but has an invalid character before byte {at}\nhelp: save the file as UTF-8"
                    ));
                }
            }
        }
        self.decoder = Some(decoder);
        Ok(())
    }

    fn keep(&mut self, text: &[u8]) -> Result<(), String> {
        self.written += text.len() as u64;
        self.out.write_all(text).map_err(|error| {
            let folder = std::env::temp_dir();
            format!(
                "cannot write the text to a temporary file in {}: {error}\nhelp: set TMPDIR to a directory with more free space",
                folder.display()
            )
        })
    }
}
