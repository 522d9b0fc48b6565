//! Models for counters.

pub mod counter;
mod increments;
mod linearizable;
pub(crate) mod sums;
