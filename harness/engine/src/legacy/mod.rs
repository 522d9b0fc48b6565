//! The released forms of items that have changed. Current code does not use them.

mod environment;
mod judgment;
pub(crate) mod marks;
pub(crate) mod modules;
pub(crate) mod names;
mod paths;
pub(crate) mod plans;
pub(crate) mod queries;
pub(crate) mod report;
mod stalls;
pub mod unavailable;
pub mod v2;
mod without_records;

pub use environment::{Environment, unless_ended};
pub use judgment::withhold_violations;
pub use modules::{end_state, final_reads, judge, load, non_members, pending, timeline};
pub use paths::{blame, forbidden_logs, gossip, programs, semantics};
pub use plans::{require_evidence, run, tombstones_collected};
pub use stalls::stalled_writes;

/// The former name of `UnstartedOperations`.
pub use crate::UnstartedOperations as Undone;
