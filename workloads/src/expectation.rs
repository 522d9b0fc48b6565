//! The verdict that a campaign expects from a checker.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The name of the pseudo-checker that verifies that nodes restart after faults and keep running.
/// It does not read the history.
pub const RESTARTS: &str = "restarts";

/// The name of the model in which no node still stores hints at the end.
pub const HINTS_DRAINED: &str = "hints-drained";
/// The name of the model in which a cluster does again, after each fault, what it did in the warm-up.
pub const RECOVERY: &str = "recovery";

/// The name of the pseudo-checker that compares the nodes' counters with the campaign's `limits`.
pub const LIMITS: &str = "limits";

/// The expected verdict of a checker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Expectation {
    /// The model must hold.
    Holds,
    /// The checker must find a violation.
    Violated,
    /// The verdict is reported but does not affect the outcome.
    Any,
}

impl Expectation {
    /// All expectations.
    pub const ALL: [Expectation; 3] = [Expectation::Holds, Expectation::Violated, Expectation::Any];
}

impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Expectation::Holds => "holds",
            Expectation::Violated => "violated",
            Expectation::Any => "any",
        })
    }
}

impl FromStr for Expectation {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Expectation, Self::Err> {
        let found = Expectation::ALL.into_iter().find(|expectation| expectation.to_string() == text);
        found.ok_or("invalid expectation; allowed: holds, violated, any")
    }
}
