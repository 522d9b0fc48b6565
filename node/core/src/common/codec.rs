//! The wire format: a version byte followed by a postcard-encoded message. Each frame holds one
//! message. The driver adds a length prefix on streams that carry several frames.

use alloc::vec::Vec;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The first byte of every frame. Nodes with different values cannot communicate, so a new peer
/// message needs a new negotiated protocol version instead.
pub const FRAME_VERSION: u8 = 6;
/// The maximum frame length in bytes, including the version byte. Senders keep every message within
/// it.
pub const FRAME_LENGTH_MAX: usize = 1 << 20;

/// Why a frame was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The frame is empty.
    #[error("the frame is empty")]
    Empty,
    /// Longer than [`FRAME_LENGTH_MAX`].
    #[error("the frame has {0} bytes, but the limit is {FRAME_LENGTH_MAX}")]
    TooLong(usize),
    /// The version byte is not [`FRAME_VERSION`].
    #[error(
        "the frame has protocol version {0}, but this build uses version {FRAME_VERSION}\n\
         help: run the same release on every node"
    )]
    Version(u8),
    /// Not a message of this type, or with bytes left over.
    #[error("the frame is not a message of this protocol")]
    Malformed,
}

/// Encodes `message` as a frame.
pub fn encode<T: Serialize>(message: &T) -> Vec<u8> {
    // This capacity fits a small value, so most frames are never reallocated.
    let mut frame = Vec::with_capacity(192);
    frame.push(FRAME_VERSION);
    append(message, &mut frame);
    assert!(frame.len() <= FRAME_LENGTH_MAX, "a message of {} bytes was built, above the frame limit", frame.len());
    frame
}

/// Appends the encoding of `message` to `bytes`, without the version byte.
pub fn append<T: Serialize>(message: &T, bytes: &mut Vec<u8>) {
    postcard::serialize_with_flavor(message, bytes).expect("messages of this crate always serialize");
}

/// Decodes the message in `frame`. Trailing bytes are an error.
pub fn decode<T: DeserializeOwned>(frame: &[u8]) -> Result<T, CodecError> {
    if frame.len() > FRAME_LENGTH_MAX {
        return Err(CodecError::TooLong(frame.len()));
    }
    let (&version, body) = frame.split_first().ok_or(CodecError::Empty)?;
    if version != FRAME_VERSION {
        return Err(CodecError::Version(version));
    }
    decode_exact(body).ok_or(CodecError::Malformed)
}

/// Decodes postcard bytes. Returns `None` if they are malformed or if bytes remain.
pub(crate) fn decode_exact<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::take_from_bytes(bytes).ok().and_then(|(value, rest)| rest.is_empty().then_some(value))
}
