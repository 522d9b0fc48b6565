//! The wire: a version byte, then postcard. One frame is one message; the driver adds a length in front on streams that
//! carry many.

use alloc::vec::Vec;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// First byte of every frame. Raised with every change of a message type, and of what the hashes in Merkle trees are made of.
pub const FRAME_VERSION: u8 = 6;
/// Longest frame in bytes, the version byte included. Every message is built to stay below.
pub const FRAME_LENGTH_MAX: usize = 1 << 20;

/// Why a frame was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// No byte at all.
    #[error("the frame is empty")]
    Empty,
    /// Longer than [`FRAME_LENGTH_MAX`].
    #[error("the frame has {0} bytes, but the limit is {FRAME_LENGTH_MAX}")]
    TooLong(usize),
    /// Another version byte.
    #[error(
        "the frame has protocol version {0}, but this build uses version {FRAME_VERSION}\n\
         help: run the same release on every node"
    )]
    Version(u8),
    /// Not a message of this type, or with bytes left over.
    #[error("the frame is not a message of this protocol")]
    Malformed,
}

/// A frame holding `message`.
pub fn encode<T: Serialize>(message: &T) -> Vec<u8> {
    // Room for a small value, so that most frames never grow.
    let mut frame = Vec::with_capacity(192);
    frame.push(FRAME_VERSION);
    append(message, &mut frame);
    assert!(frame.len() <= FRAME_LENGTH_MAX, "a message of {} bytes was built, above the frame limit", frame.len());
    frame
}

/// Writes `message` behind what is in `bytes`, without the version byte.
pub fn append<T: Serialize>(message: &T, bytes: &mut Vec<u8>) {
    postcard::serialize_with_flavor(message, Append(bytes)).expect("messages of this crate always serialize");
}

/// Lets postcard write behind what is there. Its own `to_extend` copies byte by byte unless the caller is built for speed.
struct Append<'a>(&'a mut Vec<u8>);

impl postcard::ser_flavors::Flavor for Append<'_> {
    type Output = ();

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        match bytes {
            [byte] => self.0.push(*byte),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

/// The message in `frame`; every byte must belong to it.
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

/// What these bytes hold in postcard's encoding, if none of them is left over.
pub(crate) fn decode_exact<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::take_from_bytes(bytes).ok().and_then(|(value, rest)| rest.is_empty().then_some(value))
}
