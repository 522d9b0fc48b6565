//! The aggregate results of a batch of runs, and their rendering as JUnit XML,
//! Markdown, HTML and GitHub annotations.

pub(crate) mod annotations;
mod causes;
pub(crate) mod coverage;
pub(crate) mod html;
pub(crate) mod junit;
mod known;
mod labels;
pub(crate) mod markdown;
pub mod matrix;
mod recoveries;
mod run_link;
mod shapes;
pub mod sites;
pub(crate) mod tally;

pub use known::{KnownFinding, KnownFindings};
pub use tally::{Check, Example, Finding, RUNS, Retries, Row, problem_name};
