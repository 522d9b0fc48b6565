//! Models for sets, and for eventually consistent sets and counters.

pub(crate) mod elements;
pub(crate) mod eventual;
pub(crate) mod history;
pub(crate) mod removals;
pub(crate) mod set;
pub(crate) mod set_full;
