//! The [`History`] that every model checks, and the sources from which it is built. Programs use this crate through
//! `hearsay_checkers`.
//!
//! - [`recording`] is the output of the importer, with one record for each event of a file.
//! - [`event`] is the log of one of Hearsay's runs.
//! - [`columns`] stores the events of either source compactly, and [`operation`] is a view of one operation in it.
//! - [`empty_reads`] decides what a read of nil or 0 means.
//! - [`registers`] and [`transactions`] are indexes for two families of models, with numbers in place of values. A history
//!   builds each of them once.

pub mod builder;
pub mod by_key;
pub mod columns;
pub mod empty_reads;
pub mod event;
mod event_json;
pub mod ignorable;
pub mod jsonl;
pub(crate) mod labels;
pub mod operation;
pub mod paired;
pub mod recording;
pub mod registers;
pub mod siblings;
pub mod sources;
pub mod summary;
pub mod time_bounds;
pub mod to_registers;
mod to_transactions;
pub mod transactions;
pub mod util;
pub mod versions;

pub use paired::History;
