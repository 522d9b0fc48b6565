//! The released results of a search, which hold a released batch.

use std::time::Duration;

use hearsay_engine::exit::Outcome;
use hearsay_report::batch::Night;
use hearsay_report::batch::sites::SiteTable;
use serde::Serialize;

use crate::explore::{Coverage, ReportedFinding};
use crate::internal::SearchSummary;

/// The result of a search, as `--json` prints it.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Summary {
    /// The overall outcome.
    pub outcome: Outcome,
    /// The exit code of the outcome.
    pub exit_code: u8,
    /// The name of the campaign.
    pub campaign: String,
    /// The seed of the search.
    pub seed: u64,
    /// Whether a signal ended the search.
    pub interrupted: bool,
    /// The number of runs, including replays.
    pub runs: u64,
    /// The counts of sites and pairs.
    pub coverage: Coverage,
    /// The findings, with new and severe ones first.
    pub findings: Vec<ReportedFinding>,
    /// The reasons other than findings for which the search does not pass.
    pub problems: Vec<String>,
    /// Circumstances that limit the search.
    pub notes: Vec<String>,
    /// The status of each pair.
    pub table: SiteTable,
    /// The runs and findings as a batch, from which the JUnit and HTML reports are written.
    #[serde(skip)]
    pub batch: Night,
}

impl From<SearchSummary> for Summary {
    #[inline]
    fn from(current: SearchSummary) -> Summary {
        let SearchSummary {
            batch,
            outcome,
            exit_code,
            campaign,
            seed,
            interrupted,
            runs,
            coverage,
            findings,
            problems,
            notes,
            table,
        } = current;
        Summary {
            batch: batch.into(),
            outcome,
            exit_code,
            campaign,
            seed,
            interrupted,
            runs,
            coverage,
            findings,
            problems,
            notes,
            table,
        }
    }
}

/// The state of a search after one of its runs.
#[derive(Debug)]
#[non_exhaustive]
pub struct Progress<'a> {
    /// The result so far.
    pub summary: &'a Summary,
    /// The time since the search began.
    pub elapsed: Duration,
    /// A line about each new failure or diagnosis.
    pub announcements: &'a [String],
}
