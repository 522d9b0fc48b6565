//! Models for counters.

pub(crate) mod counter;
mod increments;
pub(crate) mod sums;
