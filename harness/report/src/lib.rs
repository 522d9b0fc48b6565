//! Renders results for people and for CI systems. This crate decides no verdicts.
//!
//! - [`render`] and related functions format a [`RunReport`](hearsay_engine::report::RunReport) as
//!   text.
//! - [`page`] renders a run as a self-contained HTML page with a timeline.
//! - [`batch`] aggregates many runs and renders them as JUnit XML, Markdown, HTML and annotations.
//! - [`logs`] formats the entries of a merged log.
//! - [`escape`] makes untrusted text safe to print.

pub mod batch;
mod digest;
pub mod escape;
mod figures;
mod layout;
pub mod logs;
pub mod page;
mod staleness;
mod steps;
mod text;
mod unavailable;

pub use batch::annotations::annotations;
pub use batch::coverage::CoverageTally;
pub use batch::html::{html, html_with_matrix, html_with_sites};
pub use batch::junit::junit;
pub use batch::markdown::{markdown, markdown_with_matrix};
pub use batch::tally::{BatchTally, CampaignTally, unavailable_clause};
pub use digest::{render_digest, worst_of};
pub use hearsay_support::counted;
pub use layout::Layout;
pub use text::{header, render, render_judgement, render_verdicts, simulated_header, verdict_line};
