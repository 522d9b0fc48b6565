//! Algorithms that decide special cases of linearizability without a search.

pub(crate) mod appends;
pub(crate) mod duplicate_writes;
pub(crate) mod known_order;
pub(crate) mod two_atomic;
pub(crate) mod versioned;
