//! `hearsay promises`: tests a configuration's guarantees in the simulator, and generates their
//! reference page.

mod compat;
mod measure;
mod page;

pub use compat::{Example, Measured, Measurement, measure, measure_scenario, shrink};
pub use measure::Tally;
pub use page::{all_cells, page};

/// The successors of the items of the same names in the parent module. They accept every kind of fault.
pub mod v2 {
    pub use super::measure::{Example, Measured, Measurement, measure_scenario, shrink};
}
