//! Packed files, unpacked: gzip (RFC 1952) and Zstandard (RFC 8878), several members or frames in a row too, as log shippers
//! append them.
//!
//! A file that is cut off gives what is there, with a note; one that is damaged is refused. A small file that unpacks to a huge one
//! is refused as soon as that is plain.

use std::io::{self, BufRead, BufReader, Read, Write};

use flate2::bufread::GzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

use super::text::Writer;

/// Any file may decompress to a sixteenth of the memory limit, which is what can be checked in memory, within this range.
const ALWAYS_ALLOWED_BYTES: (u64, u64) = (4 << 20, 1 << 30);
/// Beyond that, a file may unpack to so many times its size: histories pack to a tenth, the dullest to a hundredth.
const RATIO_MAX: u64 = 300;
/// The range of the largest accepted window: what `zstd -19` needs, and what `zstd --long` needs.
const WINDOW_BYTES: (u64, u64) = (8 << 20, 128 << 20);
/// Bytes that are unpacked at a time.
const PIECE_BYTES: usize = 64 << 10;

/// A way of packing that is undone here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Packing {
    Gzip,
    Zstd,
}

impl Packing {
    /// How a file that begins so is packed; `None`: it is not, or in another way.
    pub(super) fn of(beginning: &[u8]) -> Option<Packing> {
        match beginning {
            [0x1f, 0x8b, ..] => Some(Packing::Gzip),
            // A frame, or one that is to be skipped, as parallel packers put in front.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(Packing::Zstd),
            _ => None,
        }
    }
}

/// A reader that knows how much it gave and whether that was all.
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

type Packed<R> = BufReader<Counted<R>>;

/// How a member or frame ended.
enum End {
    Whole,
    CutOff,
    /// It never began: what stands there is of another kind.
    Other,
}

/// Gives the text of a file to `text`; returns what is to be said about it.
pub(super) fn unpack<R: Read>(
    packing: Option<Packing>,
    mut source: Packed<R>,
    text: &mut Writer,
) -> Result<Option<String>, String> {
    let Some(packing) = packing else {
        copy(&mut source, text)?;
        return Ok(None);
    };
    let name = match packing {
        Packing::Gzip => "gzip",
        Packing::Zstd => "zstd",
    };
    let mut members = 0_u64;
    loop {
        let end = match packing {
            Packing::Gzip => gzip(&mut source, text)?,
            Packing::Zstd => zstd(&mut source, text)?,
        };
        match end {
            End::Whole => members += 1,
            End::CutOff => {
                return Ok(Some(format!("warning: the {name} file is cut off, so only its first part was read.")));
            }
            End::Other if members == 0 => {
                return Err(format!("the file starts like {name} data but has an invalid header"));
            }
            End::Other => {
                return Ok(Some(format!("warning: skipped the bytes after the end of the {name} data.")));
            }
        }
        // Zeros fill up the last block of a tape or a disk.
        loop {
            let rest = source.fill_buf().map_err(directory)?;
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

fn directory(error: io::Error) -> String {
    format!("cannot read the file: {error}")
}

fn copy(source: &mut impl Read, text: &mut Writer) -> Result<(), String> {
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        match source.read(&mut piece) {
            Ok(0) => return Ok(()),
            Ok(read) => text.write(&piece[..read])?,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(directory(error)),
        }
    }
}

/// Refuses a file that unpacks to far more than a history does.
fn bound<R>(source: &Packed<R>, text: &Writer) -> Result<(), String> {
    let packed = source.get_ref().read;
    let always_allowed = (text.memory_max / 16).clamp(ALWAYS_ALLOWED_BYTES.0, ALWAYS_ALLOWED_BYTES.1);
    if text.taken() <= always_allowed.max(packed.saturating_mul(RATIO_MAX)) {
        return Ok(());
    }
    Err(format!(
        "the file decompresses to more than {} MB, over {RATIO_MAX} times its size\nhelp: if it is a history, decompress it \
         first",
        text.taken() / 1_000_000
    ))
}

fn gzip<R: Read>(source: &mut Packed<R>, text: &mut Writer) -> Result<End, String> {
    if source.fill_buf().map_err(directory)?.first() != Some(&0x1f) {
        return Ok(End::Other);
    }
    let mut member = GzDecoder::new(source);
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        match member.read(&mut piece) {
            Ok(0) => return Ok(End::Whole),
            Ok(read) => {
                text.write(&piece[..read])?;
                bound(member.get_ref(), text)?;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) if member.get_ref().get_ref().ended => return Ok(End::CutOff),
            Err(_) if member.header().is_none() => return Ok(End::Other),
            Err(error) => return Err(damaged("gzip", text, &error)),
        }
    }
}

fn damaged(name: &str, text: &Writer, error: &dyn std::fmt::Display) -> String {
    format!(
        "the {name} data is corrupt after {} bytes of text ({error})\nhelp: copy the file again from its source",
        text.taken()
    )
}

fn zstd<R: Read>(source: &mut Packed<R>, text: &mut Writer) -> Result<End, String> {
    let mut frame = FrameDecoder::new();
    // The decoder's buffer can be twice the size of the window, and more while it grows.
    frame.set_max_window_size((text.memory_max / 4).clamp(WINDOW_BYTES.0, WINDOW_BYTES.1));
    match frame.init(&mut *source) {
        Ok(()) => {}
        Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
            let skipped = io::copy(&mut source.take(u64::from(length)), &mut io::sink()).map_err(directory)?;
            return Ok(if skipped == u64::from(length) { End::Whole } else { End::CutOff });
        }
        Err(_) if source.get_ref().ended => return Ok(End::CutOff),
        Err(FrameDecoderError::ReadFrameHeaderError(_)) => return Ok(End::Other),
        Err(FrameDecoderError::WindowSizeTooBig { .. }) => {
            return Err(
                "decompressing this zstd file needs more memory than allowed\nhelp: decompress it first".to_owned()
            );
        }
        Err(error) => return Err(damaged("zstd", text, &error)),
    }
    let mut is_cut_off = false;
    while !frame.is_finished() {
        match frame.decode_blocks(&mut *source, BlockDecodingStrategy::UptoBytes(PIECE_BYTES)) {
            Ok(_) => {}
            // The decoder holds back what later blocks may refer to, until the last one: an empty one, with any checksum.
            Err(_) if source.get_ref().ended && !is_cut_off => {
                is_cut_off = true;
                let ended = frame.decode_blocks([1, 0, 0, 0, 0, 0, 0].as_slice(), BlockDecodingStrategy::All);
                ended.map_err(|error| damaged("zstd", text, &error))?;
            }
            Err(error) => return Err(damaged("zstd", text, &error)),
        }
        let mut problem = None;
        let collected = frame.collect_to_writer(Sink { text, problem: &mut problem });
        if let Some(problem) = problem {
            return Err(problem);
        }
        collected.map_err(directory)?;
        bound(source, text)?;
    }
    if is_cut_off {
        return Ok(End::CutOff);
    }
    let expected = frame.get_checksum_from_data();
    if expected.is_some() && expected != frame.get_calculated_checksum() {
        return Err(damaged("zstd", text, &"the checksum does not match"));
    }
    Ok(End::Whole)
}

/// A [`Writer`] for those who write in the way of the system; its own sentence about a problem is kept.
struct Sink<'a> {
    text: &'a mut Writer,
    problem: &'a mut Option<String>,
}

impl Write for Sink<'_> {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        match self.text.write(piece) {
            Ok(()) => Ok(piece.len()),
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
