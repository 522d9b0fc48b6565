//! Decompresses gzip (RFC 1952) and Zstandard (RFC 8878), including the concatenated members or
//! frames that log shippers produce.
//!
//! A truncated file yields its readable part and a warning. A corrupt file is rejected. A
//! decompression bomb is rejected as soon as it exceeds the allowed ratio.

use std::io::{self, BufRead, BufReader, Read, Write};

use flate2::bufread::GzDecoder;
use hearsay_support::sizes::format_size;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

use super::text::Writer;

/// The lower and upper bound on the size to which any file may decompress, whatever its ratio.
/// Within these bounds, that size is one sixteenth of the memory limit.
const ALWAYS_ALLOWED_BYTES: (u64, u64) = (4 << 20, 1 << 30);
/// The maximum compression ratio beyond that size. Histories typically reach 10, and very
/// repetitive ones 100.
const RATIO_MAX: u64 = 300;
/// The lower and upper bound on the largest accepted Zstandard window (the decoder's history
/// buffer). They are the windows of `zstd -19` and `zstd --long`.
const WINDOW_BYTES: (u64, u64) = (8 << 20, 128 << 20);
/// The number of bytes decompressed at a time.
const CHUNK_BYTES: usize = 64 << 10;

/// A supported compression format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CompressionFormat {
    Gzip,
    Zstd,
}

impl CompressionFormat {
    /// Detects the format from a file's first bytes. Returns `None` for any other content.
    pub(super) fn of(beginning: &[u8]) -> Option<CompressionFormat> {
        match beginning {
            [0x1f, 0x8b, ..] => Some(CompressionFormat::Gzip),
            // A regular frame, or the skippable frame that parallel compressors write first.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(CompressionFormat::Zstd),
            _ => None,
        }
    }
}

/// A reader that counts its bytes and records whether it reached the end.
#[derive(Debug)]
pub(super) struct Counted<R> {
    reader: R,
    read: u64,
    ended: bool,
}

impl<R> Counted<R> {
    pub(super) fn new(reader: R) -> Counted<R> {
        Counted { reader, read: 0, ended: false }
    }
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.reader.read(buffer)?;
        self.read += read as u64;
        self.ended |= read == 0 && !buffer.is_empty();
        Ok(read)
    }
}

type CompressedInput<R> = BufReader<Counted<R>>;

/// How a member or frame ended.
enum MemberEnd {
    Complete,
    Truncated,
    /// The data does not start with a valid header.
    InvalidHeader,
}

/// Writes the decompressed content of `source` to `text`. Returns a warning, if there is one.
pub(super) fn decompress_into<R: Read>(
    compression: Option<CompressionFormat>,
    mut source: CompressedInput<R>,
    text: &mut Writer,
) -> Result<Option<String>, String> {
    let Some(compression) = compression else {
        copy(&mut source, text)?;
        return Ok(None);
    };

    let name = match compression {
        CompressionFormat::Gzip => "gzip",
        CompressionFormat::Zstd => "zstd",
    };
    let mut members = 0_u64;
    loop {
        let end = match compression {
            CompressionFormat::Gzip => decompress_gzip_member(&mut source, text)?,
            CompressionFormat::Zstd => decompress_zstd_frame(&mut source, text)?,
        };
        match end {
            MemberEnd::Complete => members += 1,
            MemberEnd::Truncated => {
                return Ok(Some(format!("warning: the {name} file is cut off, so only its first part was read.")));
            }
            MemberEnd::InvalidHeader if members == 0 => {
                return Err(format!("the file starts like {name} data but has an invalid header"));
            }
            MemberEnd::InvalidHeader => {
                return Ok(Some(format!("warning: skipped the bytes after the end of the {name} data.")));
            }
        }

        // Skip zeros, which pad the last block of a tape or disk.
        loop {
            let rest = source.fill_buf().map_err(read_error)?;
            if rest.is_empty() {
                return Ok(None);
            }
            let zeros = rest.iter().take_while(|byte| **byte == 0).count();
            if zeros == 0 {
                break;
            }
            source.consume(zeros);
        }
    }
}

pub(super) fn read_error(error: io::Error) -> String {
    format!("cannot read the file: {error}")
}

fn copy(source: &mut impl Read, text: &mut Writer) -> Result<(), String> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        match source.read(&mut chunk) {
            Ok(0) => return Ok(()),
            Ok(read) => text.write(&chunk[..read])?,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(read_error(error)),
        }
    }
}

/// Rejects a file whose compression ratio is implausible for a history.
fn check_ratio<R>(source: &CompressedInput<R>, text: &Writer) -> Result<(), String> {
    let compressed_bytes = source.get_ref().read;
    let always_allowed = (text.memory_max / 16).clamp(ALWAYS_ALLOWED_BYTES.0, ALWAYS_ALLOWED_BYTES.1);
    if text.received_bytes() <= always_allowed.max(compressed_bytes.saturating_mul(RATIO_MAX)) {
        return Ok(());
    }
    Err(format!(
        "the file decompresses to more than {}, over {RATIO_MAX} times its size\nhelp: if it is a history, decompress it \
         first",
        format_size(text.received_bytes())
    ))
}

/// Decompresses one gzip member into `text`.
fn decompress_gzip_member<R: Read>(source: &mut CompressedInput<R>, text: &mut Writer) -> Result<MemberEnd, String> {
    if source.fill_buf().map_err(read_error)?.first() != Some(&0x1f) {
        return Ok(MemberEnd::InvalidHeader);
    }
    let mut member = GzDecoder::new(source);
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        match member.read(&mut chunk) {
            Ok(0) => return Ok(MemberEnd::Complete),
            Ok(read) => {
                text.write(&chunk[..read])?;
                check_ratio(member.get_ref(), text)?;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) if member.get_ref().get_ref().ended => return Ok(MemberEnd::Truncated),
            Err(_) if member.header().is_none() => return Ok(MemberEnd::InvalidHeader),
            Err(error) => return Err(corruption_error("gzip", text, &error)),
        }
    }
}

fn corruption_error(name: &str, text: &Writer, error: &dyn std::fmt::Display) -> String {
    format!(
        "the {name} data is corrupt after {} bytes of text ({error})\nhelp: copy the file again from its source",
        text.received_bytes()
    )
}

/// Decompresses one Zstandard frame into `text`, and verifies its checksum.
fn decompress_zstd_frame<R: Read>(source: &mut CompressedInput<R>, text: &mut Writer) -> Result<MemberEnd, String> {
    let mut frame = FrameDecoder::new();
    // The decoder's buffer can be twice the size of the window, and more while it grows.
    frame.set_max_window_size((text.memory_max / 4).clamp(WINDOW_BYTES.0, WINDOW_BYTES.1));
    match frame.init(&mut *source) {
        Ok(()) => {}
        Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
            let skipped = io::copy(&mut source.take(u64::from(length)), &mut io::sink()).map_err(read_error)?;
            return Ok(if skipped == u64::from(length) { MemberEnd::Complete } else { MemberEnd::Truncated });
        }
        Err(_) if source.get_ref().ended => return Ok(MemberEnd::Truncated),
        Err(FrameDecoderError::ReadFrameHeaderError(_)) => return Ok(MemberEnd::InvalidHeader),
        Err(FrameDecoderError::WindowSizeTooBig { .. }) => {
            return Err(
                "decompressing this zstd file needs more memory than allowed\nhelp: decompress it first".to_owned()
            );
        }
        Err(error) => return Err(corruption_error("zstd", text, &error)),
    }

    let mut is_truncated = false;
    while !frame.is_finished() {
        match frame.decode_blocks(&mut *source, BlockDecodingStrategy::UptoBytes(CHUNK_BYTES)) {
            Ok(_) => {}
            // The decoder withholds its window until the last block. Feed it an empty last block
            // with an arbitrary checksum.
            Err(_) if source.get_ref().ended && !is_truncated => {
                is_truncated = true;
                let ended = frame.decode_blocks([1, 0, 0, 0, 0, 0, 0].as_slice(), BlockDecodingStrategy::All);
                ended.map_err(|error| corruption_error("zstd", text, &error))?;
            }
            Err(error) => return Err(corruption_error("zstd", text, &error)),
        }

        let mut problem = None;
        let collected = frame.collect_to_writer(Sink { text, problem: &mut problem });
        if let Some(problem) = problem {
            return Err(problem);
        }
        collected.map_err(read_error)?;
        check_ratio(source, text)?;
    }

    if is_truncated {
        return Ok(MemberEnd::Truncated);
    }
    let expected = frame.get_checksum_from_data();
    if expected.is_some() && expected != frame.get_calculated_checksum() {
        return Err(corruption_error("zstd", text, &"the checksum does not match"));
    }
    Ok(MemberEnd::Complete)
}

/// Adapts a [`Writer`] to [`io::Write`] and preserves its error message.
struct Sink<'a> {
    text: &'a mut Writer,
    problem: &'a mut Option<String>,
}

impl Write for Sink<'_> {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        match self.text.write(chunk) {
            Ok(()) => Ok(chunk.len()),
            Err(problem) => {
                *self.problem = Some(problem);
                Err(io::Error::other("cannot store the text"))
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
