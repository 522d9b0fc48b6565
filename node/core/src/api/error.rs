//! The errors that a client can receive, and the counters that record them.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::common::counters::Counters;
use crate::common::coverage::CoverageProbe;

/// Whether a failed write may still take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientErrorKind {
    /// The request was malformed or can never be met, such as a level above the replication factor.
    /// It did not take effect.
    Refused,
    /// Too few replicas were reachable, so nothing was sent. The request did not take effect.
    Unavailable,
    /// A bounded queue was full, so nothing was sent. The request did not take effect.
    Overloaded,
    /// The request timed out. It may have taken effect, or may take effect later.
    Timeout,
}

impl ClientErrorKind {
    /// Whether the request certainly never takes effect.
    pub fn is_definite(self) -> bool {
        self != ClientErrorKind::Timeout
    }
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientError {
    /// The kind, for programs.
    pub kind: ClientErrorKind,
    /// A human-readable description of the problem and how to fix it.
    pub message: String,
}

impl Counters {
    /// Counts a failed request and returns its error.
    pub(crate) fn error(&mut self, kind: ClientErrorKind, message: impl Into<String>) -> ClientError {
        *match kind {
            ClientErrorKind::Refused => &mut self.requests_refused,
            ClientErrorKind::Unavailable => &mut self.requests_unavailable,
            ClientErrorKind::Overloaded => &mut self.requests_overloaded,
            ClientErrorKind::Timeout => &mut self.requests_timed_out,
        } += 1;
        ClientError { kind, message: message.into() }
    }

    /// Counts a refused request, records a hit of the coverage probe `probe`, and returns the
    /// error.
    pub(crate) fn refuse(&mut self, probe: CoverageProbe, message: String) -> ClientError {
        self.hit(probe);
        self.error(ClientErrorKind::Refused, message)
    }
}
