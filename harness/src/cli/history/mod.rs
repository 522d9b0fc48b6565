//! The commands that read a history: `check`, `convert` and `inspect`.

pub(super) mod check;
mod check_file;
pub(super) mod convert;
mod input;
pub(super) mod inspect;
mod jepsen_store;
mod models;
mod progress;
mod reading;
mod store_table;
mod strongest;
