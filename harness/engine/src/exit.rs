//! The outcomes of a run, their order of precedence and their exit codes.

use serde::{Deserialize, Serialize};

/// The exit code for an invalid command line, campaign or plan.
pub const EXIT_USAGE: u8 = 64;

/// The outcome of a run or of checking a stored run. Later variants take precedence over earlier
/// ones, so a definite failure outranks an unknown result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// Every expectation was met.
    AsExpected,
    /// The evidence is insufficient, a fault did not take effect, or recovery was not verified.
    Unknown,
    /// The replicas did not converge before the deadline (a liveness failure).
    NotConverged,
    /// No operation succeeded, so there is nothing to check.
    NothingRan,
    /// The harness itself failed.
    HarnessFailed,
    /// A model was violated or held contrary to the expectation, or a node exited unexpectedly.
    Violation,
}

impl Outcome {
    /// Returns the process exit code.
    pub fn exit_code(self) -> u8 {
        match self {
            Outcome::AsExpected => 0,
            Outcome::Violation => 1,
            Outcome::Unknown => 2,
            Outcome::NotConverged => 3,
            Outcome::NothingRan => 4,
            Outcome::HarnessFailed => 70,
        }
    }

    /// Returns the text that reports show for the outcome.
    pub fn words(self) -> &'static str {
        match self {
            Outcome::AsExpected => "as expected",
            Outcome::Violation => "VIOLATION",
            Outcome::Unknown => "unknown",
            Outcome::NotConverged => "did not converge",
            Outcome::NothingRan => "nothing ran",
            Outcome::HarnessFailed => "the harness failed",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_violation_outranks_everything_and_unknown_only_success() {
        use Outcome::*;
        for other in [AsExpected, Unknown, NotConverged, NothingRan, HarnessFailed] {
            assert!(Violation > other, "{other:?}");
        }
        assert!(Unknown > AsExpected);
        assert!(NotConverged > Unknown, "not converging is a finding, not a lack of one");
        assert_eq!([AsExpected, Unknown].into_iter().max(), Some(Unknown));
    }

    #[test]
    fn exit_codes_are_the_documented_ones() {
        use Outcome::*;
        let codes = [AsExpected, Violation, Unknown, NotConverged, NothingRan, HarnessFailed].map(Outcome::exit_code);
        assert_eq!(codes, [0, 1, 2, 3, 4, 70]);
    }
}
