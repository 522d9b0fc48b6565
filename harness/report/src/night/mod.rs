//! What many runs ended with, for continuous integration: a [`Night`] as data, as JUnit XML, as Markdown, as a page and as annotations.

mod annotations;
mod html;
mod junit;
mod known;
mod labels;
mod markdown;
mod tally;

pub use annotations::annotations;
pub use html::html;
pub use junit::junit;
pub use known::{KnownFinding, KnownFindings};
pub use markdown::markdown;
pub use tally::{CampaignTally, Check, Example, Finding, Night, RUNS, Retries, Row};
