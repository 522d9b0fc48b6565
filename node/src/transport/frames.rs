//! Length-prefixed framing for streams that carry many messages.
//!
//! Each frame follows its length as 4 bytes, big-endian. An empty frame is a *probe*, which only
//! tests whether the connection is alive, and is skipped.

use hearsay_core::codec::{self, CodecError, FRAME_LENGTH_MAX};
use quinn::{ReadError, RecvStream};
use serde::de::DeserializeOwned;

use crate::counters::Counters;

/// The size of the length prefix.
pub(crate) const LENGTH_BYTES: usize = 4;
/// The maximum buffer capacity that an idle stream retains.
const IDLE_BUFFER_MAX: usize = 16 << 10;
/// The maximum number of bytes read from the stream at once.
const CHUNK_MAX: usize = 64 << 10;

/// Appends `frame` with its length.
pub(crate) fn append(frame: &[u8], to: &mut Vec<u8>) {
    let length = u32::try_from(frame.len()).expect("frames stay below their limit");
    to.extend_from_slice(&length.to_be_bytes());
    to.extend_from_slice(frame);
}

/// The reason why no further frame can be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FrameError {
    #[error(transparent)]
    Stream(#[from] ReadError),
    #[error("the stream ended")]
    Ended,
    #[error("the stream ended in the middle of a frame")]
    Truncated,
    #[error(transparent)]
    Codec(#[from] CodecError),
}

impl FrameError {
    /// Returns whether the remote side violated the protocol, as opposed to just disconnecting.
    pub(crate) fn is_violation(&self) -> bool {
        !matches!(self, FrameError::Stream(_) | FrameError::Ended)
    }

    /// Increments the counter for this error if it is a protocol violation.
    pub(crate) fn count(&self, counters: &Counters) {
        match self {
            FrameError::Stream(_) | FrameError::Ended => {}
            FrameError::Truncated => counters.transport_frames_truncated.one(),
            FrameError::Codec(error) => count_codec(error, counters),
        }
    }
}

/// Increments the counter that corresponds to a decoding error.
pub(crate) fn count_codec(error: &CodecError, counters: &Counters) {
    match error {
        CodecError::Empty => counters.transport_frames_truncated.one(),
        CodecError::TooLong(_) => counters.transport_frames_oversized.one(),
        CodecError::Version(_) => counters.transport_frames_version.one(),
        CodecError::Malformed => counters.transport_frames_malformed.one(),
    }
}

/// Splits incoming bytes into frames.
#[derive(Debug, Default)]
struct FrameDecoder {
    buffer: Vec<u8>,
    /// The offset of the first byte in `buffer` that has not been consumed.
    begin: usize,
}

impl FrameDecoder {
    /// Appends received bytes, after reclaiming the space of consumed frames when that is cheap.
    fn push(&mut self, bytes: &[u8]) {
        if self.begin == self.buffer.len() {
            self.buffer.clear();
            self.begin = 0;
            self.buffer.shrink_to(IDLE_BUFFER_MAX);
        } else if self.begin > CHUNK_MAX {
            self.buffer.drain(..self.begin);
            self.begin = 0;
        }
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next complete frame, skipping probes.
    fn next_frame(&mut self) -> Result<Option<&[u8]>, CodecError> {
        loop {
            let rest = &self.buffer[self.begin..];
            let Some((length, after)) = rest.split_first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
            let length = u32::from_be_bytes(*length) as usize;
            if length > FRAME_LENGTH_MAX {
                return Err(CodecError::TooLong(length));
            }
            if after.len() < length {
                return Ok(None);
            }
            let begin = self.begin + LENGTH_BYTES;
            self.begin = begin + length;
            if length > 0 {
                return Ok(Some(&self.buffer[begin..begin + length]));
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.begin == self.buffer.len()
    }
}

/// Reads frames of one stream.
#[derive(Debug)]
pub(crate) struct FrameReader {
    stream: RecvStream,
    decoder: FrameDecoder,
}

impl FrameReader {
    pub(crate) fn new(stream: RecvStream) -> FrameReader {
        FrameReader { stream, decoder: FrameDecoder::default() }
    }

    /// Reads the first byte of the stream, which identifies its lane (traffic class).
    pub(crate) async fn lane_byte(&mut self) -> Result<u8, FrameError> {
        match self.stream.read_chunk(1, true).await? {
            Some(chunk) if chunk.bytes.len() == 1 => Ok(chunk.bytes[0]),
            _ => Err(FrameError::Truncated),
        }
    }

    /// Reads and decodes the next message. After an error, nothing more can be read.
    pub(crate) async fn next<T: DeserializeOwned>(&mut self) -> Result<T, FrameError> {
        loop {
            if let Some(frame) = self.decoder.next_frame()? {
                return Ok(codec::decode(frame)?);
            }
            match self.stream.read_chunk(CHUNK_MAX, true).await? {
                Some(chunk) => self.decoder.push(&chunk.bytes),
                None if self.decoder.is_empty() => return Err(FrameError::Ended),
                None => return Err(FrameError::Truncated),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_reassembled_from_chunks_of_any_size() {
        let frames: Vec<Vec<u8>> = vec![vec![1; 3], vec![2; 70_000], vec![3], vec![4; FRAME_LENGTH_MAX], vec![5; 9]];
        let mut bytes = Vec::new();
        for frame in &frames {
            append(&[], &mut bytes);
            append(frame, &mut bytes);
        }
        for step in [1, 7, 65_536, bytes.len()] {
            let mut decoder = FrameDecoder::default();
            let mut seen = Vec::new();
            for chunk in bytes.chunks(step) {
                decoder.push(chunk);
                while let Some(frame) = decoder.next_frame().unwrap() {
                    seen.push(frame.to_vec());
                }
            }
            assert!(seen == frames && decoder.is_empty(), "in steps of {step}");
        }
    }

    #[test]
    fn a_length_above_the_limit_is_refused_before_the_frame_arrives() {
        let mut decoder = FrameDecoder::default();
        decoder.push(&(FRAME_LENGTH_MAX as u32 + 1).to_be_bytes());
        assert_eq!(decoder.next_frame(), Err(CodecError::TooLong(FRAME_LENGTH_MAX + 1)));
    }
}
