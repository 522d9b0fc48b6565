//! Carries the output of nodes, commands and client programs to the log files of a run.
//!
//! ```text
//! process -> pipe -> check for forbidden lines -> redaction -> size limit -> file
//! ```
//!
//! A log is identified by the path of its file, and is opened on first use. A *position* counts the
//! bytes of redacted output, including those that the size limit omits. A second file
//! holds the times at which the output was captured.
//!
//! Invariants:
//! - **A process never sees an error of the store.** Its pipe stays open until the run has ended.
//! - **A secret never reaches the file.** This covers the secrets that are
//!   [in use](hearsay_plan::subject::Secret::all_in_use) when the log is opened.
//! - Every function sees all output that was written before its call.

mod gate;
mod limited_file;
mod log;
mod redactor;
mod registry;
#[cfg(test)]
mod tests;
mod times;

pub(crate) use gate::PendingWrite;
pub(crate) use limited_file::HEAD_BYTES;
pub(crate) use log::Log;
pub(crate) use redactor::Redactor;
pub use registry::{begin_section, read_end, writer};
pub(crate) use registry::{close_all, open, position, record_event};
pub(crate) use times::log_time;
