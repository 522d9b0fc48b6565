//! Checks that every planted bug is found, and that the same campaigns pass without it. Requires
//! the feature `planted-bugs`.
//!
//! The bugs are in the node's core and are selected at process start. The catalog lists the
//! campaign and the checker that must find each bug, and within how many seeds. Hunts run in the
//! simulator, so they are reproducible for a given build and campaign.

mod catalogue;
mod hunt;
mod shrink;
pub mod shrink_survey;
pub mod survey;

#[cfg(not(without_legacy))]
pub use crate::legacy::planted::*;
pub use hunt::{FIRST_SEED, Found, is_as_expected};
pub use shrink::ShrinkBugError;

/// The current forms of released items, and the items that only Hearsay's own crates may use.
#[doc(hidden)]
pub mod internal {
    pub use super::catalogue::{CASES, Case, case};
    pub use super::hunt::{hunt, seeds};
    pub use super::shrink::{ShrunkBug, planted_plan, shrink_planted};
}
