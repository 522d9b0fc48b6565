//! Combines the decoded records of one or more files into one ordered history.

pub(crate) mod completions;
pub(crate) mod intervals;
pub(crate) mod merge;
pub(crate) mod sort;
pub(crate) mod truncation;
