//! `hearsay promises`: tests a configuration's guarantees in the simulator, and generates their
//! reference page.

mod measure;
mod page;

pub use measure::{Example, Measured, Measurement, Tally, measure_scenario, shrink};
pub use page::{all_cells, page};
