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

pub use data::OPERATIONS_MAX;
pub use types::{Drawing, PageOperation, Sample, SmallerPlan};

#[cfg(not(without_legacy))]
pub use crate::legacy::page::{Page, is_allowed, render_page, render_page_with, render_page_with_logs, violations};

#[cfg(test)]
mod tests;

/// The current forms of released items, and the items that only Hearsay's own crates may use.
#[doc(hidden)]
pub mod internal {
    pub use super::data::{is_allowed, violations};
    pub use super::html::render_page;
    pub use super::states::PolledStates;
    pub use super::types::Page;
}
