//! `hearsay promises`: what a configuration promises, proven in the simulator, and as a page.

mod measure;
mod page;

pub use measure::{Example, Measured, Measurement, Tally, measure, shrink};
pub use page::{all_cells, page};
