//! Combines the decoded records of one or more files into one ordered history.

pub(crate) mod completions;
pub mod intervals;
pub(crate) mod merge;
pub mod sort;
pub(crate) mod truncation;
