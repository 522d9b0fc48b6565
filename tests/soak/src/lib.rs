//! Decides how much of the test suite runs.
//!
//! With `HEARSAY_SOAK=1`, which the nightly job sets, the long tests run all of their seeds and cases.
//! Without it they run 20% of them. [`skip`] handles the tests that a machine cannot run, and
//! [`cores`] limits how many tests run at once.

pub mod cores;
pub mod skip;

/// Returns true unless this is a soak run. Assertions on how often each kind of case occurs need the full sample.
pub fn is_quick() -> bool {
    std::env::var_os("HEARSAY_SOAK").is_none_or(|value| value.is_empty() || value == "0")
}

/// Returns how many seeds to run, given the number for a soak run. The result is rounded up.
pub fn seeds(all: u64) -> u64 {
    if is_quick() { all.div_ceil(5) } else { all }
}

/// Returns how many property test cases to run, given the number for a soak run.
pub fn cases(all: u32) -> u32 {
    seeds(all.into()) as u32
}
