//! The aggregate results of a batch of runs ([`Night`]), and their rendering as JUnit XML,
//! Markdown, HTML and GitHub annotations.

mod annotations;
mod html;
mod junit;
mod known;
mod labels;
mod markdown;
pub mod matrix;
mod run_link;
pub mod sites;
mod tally;

pub use annotations::annotations;
pub use html::{html, html_with_matrix, html_with_sites};
pub use junit::junit;
pub use known::{KnownFinding, KnownFindings};
pub use markdown::{markdown, markdown_with_matrix};
pub use tally::{CampaignTally, Check, Example, Finding, Night, RUNS, Retries, Row, problem_name, unavailable_clause};
