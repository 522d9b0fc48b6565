//! The kinds of client errors on which verdicts depend.
//!
//! A history has a single text field for an operation's error, and stores the kind as a prefix of that
//! text. Only this module writes and reads the prefixes.

use std::fmt::Display;

/// The reason why an operation has no usable result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyError {
    /// A successful reply had a value that no client can have written.
    CorruptReply,
    /// A result lacked the form that its operation requires.
    MalformedResult,
    /// Hearsay abandoned the operation, together with its connection or its client process.
    NoResponse,
    /// The client program exited or was killed during the operation.
    ClientEnded,
}

impl ReplyError {
    /// Returns the stored form of an error of this kind.
    pub fn encode(self, detail: impl Display) -> String {
        format!("{}{detail}", self.prefix())
    }

    /// Returns the detail of a stored error, if the error has this kind.
    pub fn decode(self, error: &str) -> Option<&str> {
        error.strip_prefix(self.prefix())
    }

    pub(crate) const fn prefix(self) -> &'static str {
        match self {
            ReplyError::CorruptReply => "[corrupt-reply] ",
            ReplyError::MalformedResult => "[malformed-result] ",
            ReplyError::NoResponse => "[no-response] ",
            ReplyError::ClientEnded => "[client-ended] ",
        }
    }
}

// The beginnings of these errors in the histories of earlier releases, which have no prefixes.
pub(crate) const NO_RESPONSE: &str = "no response within ";
pub(crate) const PROGRAM_ENDED: &str = "the client program ";
pub(crate) const CORRUPT_AT_NODE: &str = "the node answered with ";
