//! Reads and writes history files.

pub mod dsl;
pub mod export;
pub mod import;
pub mod jepsen_store;
