//! The machine on which Hearsay runs: its signals, its limits, and the workers that share its cores.
//!
//! ```text
//! signals.rs   receives the signals that interrupt a command
//! cgroups.rs   reads the limits of the control groups of this process
//! workers.rs   executes the jobs that a coordinator chooses, for batches, `explore` and `shrink`
//! throttle.rs  decides whether the machine can take another job
//! usage.rs     measures the machine and the processes of the jobs
//! ```

#[cfg(target_os = "linux")]
pub mod cgroups;
mod jobs;
pub mod signals;
mod throttle;
mod usage;
mod workers;

pub use jobs::{InvalidJobs, Jobs};
pub use workers::{Coordinator, Workers};
