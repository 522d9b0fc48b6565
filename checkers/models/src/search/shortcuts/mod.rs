//! Algorithms that decide special cases of linearizability without the complete search.

pub(crate) mod appends;
pub(crate) mod beam;
pub(crate) mod duplicate_writes;
pub(crate) mod known_order;
pub(crate) mod two_atomic;
pub(crate) mod versioned;
