//! One parser for each file format, and format detection.

pub(crate) mod cell;
pub(crate) mod csv;
pub(crate) mod detect;
pub mod edn;
pub(crate) mod jepsen_edn;
pub mod jepsen_log;
pub(crate) mod json;
pub(crate) mod logfmt;
pub(crate) mod transactions;
