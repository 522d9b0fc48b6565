//! Infers version orders and dependencies from the values that transactions read and wrote.

pub(crate) mod axioms;
mod chains;
pub(crate) mod commit_order;
pub(crate) mod findings;
pub(crate) mod lists;
pub(crate) mod observations;
pub(crate) mod registers;
mod write_index;
