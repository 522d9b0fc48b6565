//! The input of a check: events, and the operations that pairs of events form.
//!
//! A history has four representations:
//!
//! - `event` is the format of Hearsay's own runs, whose values are numbers.
//! - `recording` holds arbitrary values and is used for imported histories.
//! - `registers` holds reads, writes and deletes of single keys, as fixed-size entries without
//!   text.
//! - `transactions` holds transactions, also with numbers in place of text.

pub(crate) mod builder;
pub(crate) mod by_key;
pub(crate) mod event;
mod event_json;
pub(crate) mod jsonl;
pub(crate) mod nil_reads;
pub mod recording;
pub(crate) mod registers;
pub(crate) mod siblings;
pub(crate) mod transactions;
pub(crate) mod versions;
