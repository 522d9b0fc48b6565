//! Runs the shards of a batch as an indexed Kubernetes Job, through `kubectl`.
//!
//! ```text
//! Batch --> Secret with the arguments and files --> pod: hearsay run --shard K/N
//!                                                    |
//! Finished <-- merge <-- local store <-- archive <-- kubectl exec
//! ```
//!
//! Invariants:
//! - The user's files, arguments and variables appear only in the Secret.
//! - A pod succeeds only when the client releases it, whatever its verdict. Kubernetes therefore
//!   retries a pod that is lost before its results are retrieved, and never retries a violation.
//! - The client keeps extending the Job's deadline, and the Job owns the Secret. Kubernetes
//!   therefore removes both if the client dies.

mod actions;
mod archive;
mod batch;
mod error;
mod files;
mod health;
mod job;
mod kubectl;
mod manifests;
#[cfg(target_os = "linux")]
mod placeholders;
pub mod pod;
mod relocation;
mod results;
mod scripts;
#[cfg(target_os = "linux")]
mod supervisor;
mod watch;

pub use actions::act_in_pod;
pub use batch::{Batch, Inventory};
pub use error::Error;
pub use job::Job;
pub use manifests::Settings;
pub use results::Finished;
pub use watch::Event;
