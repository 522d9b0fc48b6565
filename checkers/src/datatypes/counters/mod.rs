//! Models for counters.

pub(crate) mod counter;
mod increments;
