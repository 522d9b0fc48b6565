//! Converts the milliseconds of a plan to the nanoseconds of a history.

pub(crate) const NS_PER_MS: u64 = 1_000_000;
