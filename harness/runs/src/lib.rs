//! Stored runs: their directories, their reports, and a web server for browsing them.
//!
//! A store holds one directory per run, `STORE/CAMPAIGN/TIME-SEED`. [`hearsay_engine::store`]
//! defines the files in that directory. This crate creates it ([`make_directory`]), writes the
//! reports into it ([`write_reports`]), lists and deletes runs ([`stored`], [`prune`]) and serves
//! them ([`serve`]). [`MergedLog`] reads the logs of a run in order of time. [`OwnFiles`] protects
//! the user's files from commands that write outside the store.

mod create;
mod error;
mod fault_log;
mod json_lines;
mod listing;
mod logs;
mod own_files;
mod reports;
mod server;

pub use create::{make_directory, timestamp};
pub use error::RunsError;
pub use listing::{Listing, Stored, protect_run_around, prune, stored};
pub use logs::{LogFilter, MergedLog, Violation};
pub use own_files::{OwnFiles, OwnFilesError};
pub use reports::{page_of, stored_report, write_history_page, write_reports};
pub use server::serve;
