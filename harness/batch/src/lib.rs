//! Runs batches of tests and reports their combined results.
//!
//! A campaign is a test specification, and a seed selects one run of it. A batch runs many seeds of
//! one or more campaigns. It can be split into shards, which run on different machines. A tally
//! counts the outcomes and findings (unexpected results) of one campaign's runs.
//!
//! - `selection` resolves command-line arguments to campaigns.
//! - `execution` starts one child process per campaign, or schedules the runs of all campaigns
//!   itself if they run in parallel or form a matrix.
//! - [`seeds`] runs in that child process and executes the campaign's seeds. A [`Recorder`] counts
//!   the results and sends the tally to the parent as the runs finish.
//! - [`explore`] chooses its plans itself, to inject faults at precise moments.
//! - [`reports`] writes the JUnit, Markdown and HTML reports, and merges the results of shards.
//!
//! This crate prints nothing and does not parse arguments. The caller supplies the commands of
//! child processes and receives progress through callbacks.

mod channel;
mod children;
mod error;
mod execution;
pub mod explore;
mod pace;
mod parent;
mod recorder;
pub mod reports;
pub mod seeds;
mod selection;
mod shard;
mod signals;

use children::Children;
pub use error::{BatchError, FormatError};
pub use execution::{Entry, Finished, Frontend, run_in_sequence, run_pooled};
pub use explore::summary::Summary as SearchSummary;
pub use explore::workers::Progress as SearchProgress;
pub use parent::{freeze_inputs, record_failure, set_tally_file};
pub use recorder::Recorder;
pub use reports::merge::merge;
pub use seeds::jobs::{Executor, Job, JobResult, Processes, SimulatedJobs, record_store_failure};
pub use selection::{Chosen, Variation, check_process_count, choose_all, is_collection, is_directory, of_plan};
pub use shard::{SHARDS_MAX, Seeds, Shard, ShardError};
pub use signals::{block_signals, watch_signals, watch_signals_in_stages};
