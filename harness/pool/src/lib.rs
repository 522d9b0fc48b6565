//! The pool of workers that batches, `explore` and `shrink` use. Only Hearsay's own crates may depend on it.
//!
//! ```text
//! workers.rs   executes the jobs that a coordinator chooses
//! throttle.rs  decides whether the machine can take another job
//! machine.rs   measures the machine and the processes of the jobs
//! ```

mod jobs;
mod machine;
mod throttle;
mod workers;

pub use jobs::{InvalidJobs, Jobs};
pub use workers::{Coordinator, Workers};
