//! Batches: many seeds of a campaign, several campaigns in one command, and shards on several
//! machines.
//!
//! ```text
//! hearsay run A B --junit F       runner: starts one child process per campaign
//!   hearsay run A --hand-over T   seeds: runs the seeds; Recorder: writes their tally to T
//!   hearsay run B --hand-over T
//!                                 reports: JUnit, summary, results file, known findings
//! hearsay merge DIR               reports::merge: the same reports from several machines
//! ```
//!
//! This crate prints nothing and does not parse arguments. The caller supplies the commands of
//! child processes and receives progress through callbacks.

pub mod campaigns;
mod children;
mod error;
mod recorder;
pub mod reports;
pub mod runner;
pub mod seeds;
mod shard;
mod signals;
mod tally_file;

pub use children::Children;
pub use error::{BatchError, FormatError};
pub use recorder::Recorder;
pub use shard::{SHARDS_MAX, Seeds, Shard, ShardError};
pub use signals::{block_signals, watch_signals};
pub use tally_file::{record_failure, set_tally_file};
