//! The kinds of client errors on which verdicts depend.
//!
//! In a history, the text of such an error starts with a code, such as `[no-response]`. Only this module writes and
//! reads the codes.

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
    /// A test read found the client's connection broken, so the operation of a step was not sent. The detail is the
    /// error of that read.
    BrokenConnection,
    /// A client lacks an operation that Hearsay needs. The history never has this kind.
    Unsupported,
}

/// The start of the error of a readiness check whose node does not listen.
pub const CANNOT_CONNECT: &str = "cannot connect to ";

/// The starts of the reasons with which a client reports that a request has reached no server.
const NOT_SENT: [&str; 3] = ["not-sent", "not sent", "could not connect"];

/// Returns whether the reason of a failure states that the request was never sent.
pub(crate) fn is_unsent(reason: &str) -> bool {
    NOT_SENT.iter().any(|start| reason.starts_with(start))
}

/// Returns whether the reason of a failure states that the client lacks the operation.
pub fn is_unsupported(reason: &str) -> bool {
    reason.get(.."unsupported".len()).is_some_and(|start| start.eq_ignore_ascii_case("unsupported"))
}

impl ReplyError {
    /// Returns the stored form of an error of this kind.
    pub fn encode(self, detail: impl Display) -> String {
        format!("{}{detail}", self.prefix())
    }

    /// Returns the kind and the detail of a stored error, if it starts with a code.
    pub(crate) fn parse(error: &str) -> Option<(ReplyError, &str)> {
        use ReplyError::{BrokenConnection, ClientEnded, CorruptReply, MalformedResult, NoResponse};
        let kinds = [CorruptReply, MalformedResult, NoResponse, ClientEnded, BrokenConnection];
        kinds.into_iter().find_map(|kind| Some((kind, kind.decode(error)?)))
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
            ReplyError::BrokenConnection => "[broken-connection] ",
            ReplyError::Unsupported => "[unsupported] ",
        }
    }
}
