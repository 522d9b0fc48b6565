//! Merges the logs, the faults and the operations of a stored run on the run's clock.
//!
//! ```text
//! log_file.rs   logs/*.log with their times  --+
//! events.rs     faults and operations        --+-> merge.rs -> `hearsay logs`
//! violation.rs  the times of a violation     --+            -> excerpt.rs -> report.html
//! ```
//!
//! Invariants:
//! - **A time is never guessed.** A line whose time was not stored has none.
//! - The lines of one log keep their order.
//! - The merge holds one entry of each file in memory.

mod events;
mod excerpt;
mod log_file;
mod merge;
mod violation;

pub(crate) use excerpt::excerpts;
pub use merge::{LogFilter, MergedLog};
pub use violation::Violation;
pub(crate) use violation::unjudged_exits;
