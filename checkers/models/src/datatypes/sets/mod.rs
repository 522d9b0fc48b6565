//! Models for sets, and for eventually consistent sets and counters.

pub(crate) mod elements;
pub(crate) mod eventual;
pub mod history;
pub(crate) mod removals;
pub mod set;
pub mod set_full;
