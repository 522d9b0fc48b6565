//! The [`History`] that every model checks, and the sources from which it is built.
//!
//! - `recording` is the output of the importer, with one record for each event of a file.
//! - `event` is the log of one of Hearsay's runs.
//! - `columns` stores the events of either source compactly, and `operation` is a view of one
//!   operation in it.
//! - `empty_reads` decides what a read of nil or 0 means.
//! - `registers` and `transactions` are indexes for two families of models, with numbers in place
//!   of values. A history builds each of them once.

pub(crate) mod builder;
pub(crate) mod by_key;
pub(crate) mod columns;
pub(crate) mod empty_reads;
pub(crate) mod event;
mod event_json;
pub(crate) mod ignorable;
pub(crate) mod jsonl;
pub(crate) mod labels;
pub(crate) mod operation;
pub(crate) mod paired;
pub mod recording;
pub(crate) mod registers;
pub(crate) mod siblings;
pub(crate) mod sources;
pub(crate) mod summary;
pub(crate) mod time_bounds;
pub(crate) mod to_registers;
mod to_transactions;
pub(crate) mod transactions;
pub(crate) mod versions;

pub use paired::History;
