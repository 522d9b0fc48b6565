//! Checks that every planted bug is found, and that the same campaigns pass without it. Requires
//! the feature `planted-bugs`.
//!
//! The bugs are in the node's core and are selected at process start. The catalog lists the
//! campaign and the checker that must find each bug, and within how many seeds. Hunts run in the
//! simulator, so they are reproducible for a given build and campaign.

mod catalogue;
mod compat;
mod hunt;
mod shrink;
pub mod shrink_survey;
pub mod survey;

pub use compat::{CASES, Case, ShrunkBug, case, hunt, planted_plan, seeds, shrink_planted};
pub use hunt::{FIRST_SEED, Found, is_as_expected};
pub use shrink::ShrinkBugError;

/// The successors of the items of the same names in the parent module. They cover every planted bug.
pub mod v2 {
    pub use super::catalogue::{CASES, Case, case};
    pub use super::hunt::{hunt, seeds};
    pub use super::shrink::{ShrunkBug, planted_plan, shrink_planted};
}
