//! How many seeds and cases the long tests try: all with `HEARSAY_SOAK=1`, as in CI, and a fifth without it. No test is left out either way.
//!
//! The tests of several crates take this file in by its path.

#![allow(dead_code, reason = "not each of those crates needs all of it")]

/// Whether this is no soak run. That each kind of case comes often can be asked only of the whole sample.
pub(crate) fn is_quick() -> bool {
    std::env::var_os("HEARSAY_SOAK").is_none_or(|value| value.is_empty() || value == "0")
}

/// How many seeds this run tries of those that a soak run tries; one at least.
pub(crate) fn seeds(all: u64) -> u64 {
    if is_quick() { all.div_ceil(5) } else { all }
}

/// The same for the cases of a property test.
pub(crate) fn cases(all: u32) -> u32 {
    seeds(all.into()) as u32
}
