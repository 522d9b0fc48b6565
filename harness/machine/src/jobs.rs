//! The value of `--jobs`.

use std::fmt;
use std::str::FromStr;

const FIXED_MAX: usize = 1_024;
/// The number of clusters for each core that `auto` never exceeds, however idle they are.
const CLUSTERS_PER_CORE_MAX: usize = 16;

/// The number of jobs that run at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Jobs {
    /// As many as the machine can run without an overload.
    Auto,
    /// This many.
    Fixed(usize),
}

/// A text that is no value of `--jobs`.
#[derive(Debug, thiserror::Error)]
#[error("expected `auto` or a number from 1 to {FIXED_MAX}")]
pub struct InvalidJobs;

impl Jobs {
    /// Returns the largest number of real clusters.
    pub fn clusters_max(self) -> usize {
        if let Jobs::Fixed(count) = self { count } else { CLUSTERS_PER_CORE_MAX * cores() }
    }

    /// Returns the number of simulations, each of which uses an entire core.
    pub fn simulations(self) -> usize {
        if let Jobs::Fixed(count) = self { count } else { cores() }
    }
}

/// Returns the number of cores that this process may use.
pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

impl FromStr for Jobs {
    type Err = InvalidJobs;

    fn from_str(text: &str) -> Result<Jobs, InvalidJobs> {
        match text.parse() {
            Ok(count @ 1..=FIXED_MAX) => Ok(Jobs::Fixed(count)),
            _ if text == "auto" => Ok(Jobs::Auto),
            _ => Err(InvalidJobs),
        }
    }
}

impl fmt::Display for Jobs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Jobs::Auto => f.write_str("auto"),
            Jobs::Fixed(count) => count.fmt(f),
        }
    }
}
