//! The released prefixes of the errors in a history.

use crate::internal::ReplyError;

/// The start of the error of an operation with a corrupt reply. The value follows it.
pub const CORRUPT_MARK: &str = ReplyError::CorruptReply.prefix();
/// The start of the error of an operation with a malformed result. A description follows it.
pub const MALFORMED_MARK: &str = ReplyError::MalformedResult.prefix();
/// The start of the error of an operation that Hearsay abandoned, together with its connection or its
/// client process.
pub const NO_RESPONSE_MARK: &str = ReplyError::NoResponse.prefix();
/// The start of the error of an operation during which the client program exited or was killed.
pub const PROGRAM_ENDED_MARK: &str = ReplyError::ClientEnded.prefix();
