//! Consistency models for registers, and the compact histories on which they run.
//!
//! The models range from session guarantees through causal consistency to linearizability.

pub(crate) mod atomicity;
pub(crate) mod causality;
pub(crate) mod fast_path;
mod intervals;
pub(crate) mod reads_from;
pub(crate) mod sessions;
pub(crate) mod versions;
pub(crate) mod visibility;
pub(crate) mod zones;

pub use crate::compat::registers_items::*;
