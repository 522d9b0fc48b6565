//! Renders a run as a self-contained HTML file. The module does no I/O.
//!
//! ```text
//! Page (a RunReport, operations, samples) -> html.rs   text that can be read without scripts, and printed
//!                                         -> plots.rs  rates, latencies and the nodes' figures, as SVG
//!                                         -> states.rs the state of each node around a violation, as SVG
//!                                         -> data.rs   columns of JSON: operations, rates, faults, arrows
//!                                         -> page.js   draws the timeline of them; input.js: zoom, details
//! ```
//!
//! Invariants:
//! - Text from histories and campaigns is escaped: `maud` escapes HTML, and the JSON contains no
//!   `<`.
//! - The page size is bounded ([`OPERATIONS_MAX`]), and the page states what it omits. Rates and
//!   latencies cover all operations.
//! - Equal runs give equal pages, which contain no timestamps or random values.

mod arrows;
mod data;
pub(crate) mod document;
mod html;
mod logs;
mod plots;
mod reasons;
mod resources;
mod series;
mod staleness;
mod states;
mod steps;
mod types;
mod versions;

pub use data::{OPERATIONS_MAX, is_allowed, violations};
pub use html::render_page;
pub use states::PolledStates;
pub use types::{Drawing, Page, PageOperation, Sample, SmallerPlan};

#[cfg(test)]
mod tests;
