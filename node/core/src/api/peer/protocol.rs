//! The versions of the protocol between nodes.
//!
//! A replica sends and receives only the messages of the latest version. Its driver negotiates a
//! version for each connection, and converts the messages if that version is older.

use super::{PeerMessage, version1};
use crate::common::codec::CodecError;

/// A version of the protocol between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerProtocol {
    /// The protocol of the releases that negotiate no version.
    Version1,
    /// Adds the messages for near neighbors, for the retirement of actors, for recoveries and for SWIM.
    Version2,
}

impl PeerProtocol {
    /// The supported versions, from the newest to the oldest.
    pub const ALL: [PeerProtocol; 2] = [PeerProtocol::Version2, PeerProtocol::Version1];
    /// The version whose messages need no conversion.
    pub const LATEST: PeerProtocol = PeerProtocol::ALL[0];

    /// Returns the identifier of this version in a TLS handshake.
    pub const fn alpn(self) -> &'static [u8] {
        match self {
            PeerProtocol::Version1 => b"hearsay-peer/1",
            PeerProtocol::Version2 => b"hearsay-peer/2",
        }
    }

    /// Returns the version that `alpn` identifies.
    pub fn from_alpn(alpn: &[u8]) -> Option<PeerProtocol> {
        PeerProtocol::ALL.into_iter().find(|protocol| protocol.alpn() == alpn)
    }

    /// Returns the message to send instead of `message`, or `None` if this version has `message`.
    pub fn downgrade(self, message: &PeerMessage) -> Option<PeerMessage> {
        match self {
            PeerProtocol::Version1 => version1::downgrade(message),
            PeerProtocol::Version2 => None,
        }
    }

    /// Converts a message that was received in this version to the latest version.
    ///
    /// # Errors
    /// Returns an error if this version has no such message.
    pub fn upgrade(self, message: PeerMessage) -> Result<PeerMessage, CodecError> {
        match self {
            PeerProtocol::Version1 => version1::upgrade(message),
            PeerProtocol::Version2 => Ok(message),
        }
    }
}
