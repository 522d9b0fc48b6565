//! The released forms of items that have changed. Current code does not use them.

pub(crate) mod modules;
pub(crate) mod names;
pub(crate) mod plans;
pub mod v2;
mod without_records;

pub use modules::{end_state, final_reads, judge, load, non_members, pending, timeline};
pub use plans::{require_evidence, run, tombstones_collected};

/// The former name of `UnstartedOperations`.
pub use crate::outcome::UnstartedOperations as Undone;
