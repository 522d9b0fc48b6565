//! The ways in which name lookups fail.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The name server's reaction to a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LookupFailure {
    /// The server does not answer.
    Timeout,
    /// The server reports a temporary failure.
    Servfail,
    /// The server reports that the name does not exist.
    Nxdomain,
}

impl fmt::Display for LookupFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LookupFailure::Timeout => "timeout",
            LookupFailure::Servfail => "servfail",
            LookupFailure::Nxdomain => "nxdomain",
        })
    }
}
