//! Models for counters.

pub(crate) mod counter;
mod increments;
mod linearizable;
pub(crate) mod sums;
