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

pub use catalogue::{CASES, Case, case};
pub use hunt::{FIRST_SEED, Found, hunt, is_as_expected, seeds};
pub use shrink::{ShrinkBugError, ShrunkBug, planted_plan, shrink_planted};
