//! `hearsay promises`: tests a configuration's guarantees in the simulator, and generates their
//! reference page.

mod measure;
mod page;

#[cfg(not(without_legacy))]
pub use crate::legacy::promises::*;
pub use measure::Tally;

/// The current forms of released items, and the items that only Hearsay's own crates may use.
#[doc(hidden)]
pub mod internal {
    pub use super::measure::{Example, Measured, Measurement, measure_scenario, shrink};
    pub use super::page::{all_cells, page};
}
