//! The report as one HTML file that loads nothing: data in, text out.
//!
//! ```text
//! Page (a RunReport, operations, samples) -> html.rs   text that can be read without scripts, and printed
//!                                         -> plots.rs  rates, latencies and the nodes' figures, as SVG
//!                                         -> data.rs   columns of JSON: operations, rates, faults, arrows
//!                                         -> page.js   draws the timeline of them; input.js: zoom, details
//! ```
//!
//! Invariants:
//! - What histories and campaigns say stays text: HTML is written by `maud`, which escapes, and JSON holds no `<`.
//! - The page has a bound, however long the run was ([`OPERATIONS_MAX`]); it says what it left out. Rates and latencies are of
//!   all operations.
//! - Equal runs give equal pages: no time of day, nothing random.

mod arrows;
mod data;
pub(crate) mod document;
mod html;
mod plots;
mod reasons;
mod series;
mod types;

pub use data::OPERATIONS_MAX;
pub use html::render_page;
pub use types::{Drawing, Page, PageOperation, Sample, SmallerPlan};

#[cfg(test)]
mod tests;
