//! The released tallies of a batch, and the functions that take them.

use std::collections::BTreeMap;

use hearsay_engine::exit::Outcome;
use serde::{Deserialize, Serialize};

use crate::batch::matrix::Matrix;
use crate::batch::sites::SiteTable;
use crate::batch::stored::StoredTally;
use crate::batch::tally::rows_of;
use crate::batch::{Check, KnownFindings, Row};
use crate::internal::{self as current, BatchTally};

/// The results of a batch of campaigns, such as a nightly run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Night {
    /// One tally for each campaign.
    pub campaigns: Vec<CampaignTally>,
    /// Problems of the batch itself, such as a missing shard, as titles and messages.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub problems: BTreeMap<String, String>,
    /// Notes that do not affect the outcome.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// The aggregate results of all runs of one campaign.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CampaignTally {
    /// The campaign's name.
    pub campaign: String,
    /// The command that runs it, without a seed.
    pub command: String,
    /// The worst outcome of its runs, or the outcome for having too few runs.
    pub outcome: Outcome,
    /// The number of runs that reached a verdict.
    pub finished: u64,
    /// The number of runs per outcome.
    pub by_outcome: BTreeMap<Outcome, u64>,
    /// The total wall-clock time, in seconds.
    pub real_s: f64,
    /// The results of each checker, by name. An assertion that a run should reach also has an entry, whose
    /// name starts with `reached: ` and which counts the runs that reached it.
    pub checkers: BTreeMap<String, Check>,
    /// Problems that no checker covers, by kind, such as `a node died`.
    /// Also contains [`RUNS`](crate::batch::RUNS).
    pub problems: BTreeMap<String, Check>,
}

impl From<&CampaignTally> for current::CampaignTally {
    #[inline]
    fn from(tally: &CampaignTally) -> Self {
        let CampaignTally { campaign, command, outcome, finished, by_outcome, real_s, checkers, problems } =
            tally.clone();
        let coverage = Default::default();
        StoredTally {
            campaign,
            command,
            outcome,
            finished,
            by_outcome,
            real_s,
            checkers,
            problems,
            coverage,
            causes: Default::default(),
        }
        .into()
    }
}

impl From<current::CampaignTally> for CampaignTally {
    #[inline]
    fn from(tally: current::CampaignTally) -> Self {
        let StoredTally { campaign, command, outcome, finished, by_outcome, real_s, checkers, problems, .. } =
            tally.into();
        CampaignTally { campaign, command, outcome, finished, by_outcome, real_s, checkers, problems }
    }
}

impl From<&Night> for BatchTally {
    #[inline]
    fn from(Night { campaigns, problems, notes }: &Night) -> Self {
        BatchTally {
            campaigns: campaigns.iter().map(Into::into).collect(),
            problems: problems.clone(),
            notes: notes.clone(),
        }
    }
}

/// The untested parts of the campaigns become notes.
impl From<BatchTally> for Night {
    #[inline]
    fn from(batch: BatchTally) -> Self {
        let gaps = batch.gaps();
        let BatchTally { campaigns, problems, notes } = batch;
        Night { campaigns: campaigns.into_iter().map(Into::into).collect(), problems, notes: [notes, gaps].concat() }
    }
}

impl CampaignTally {
    /// Creates an empty tally. `command` runs the campaign and does not include a seed.
    #[inline]
    pub fn new(campaign: &str, command: &str) -> CampaignTally {
        current::CampaignTally::new(campaign, command).into()
    }

    /// Counts a run that ended without a verdict.
    #[inline]
    pub fn add_crash(&mut self, seed: u64, explanation: &str, replay: &str) {
        self.change(|tally| tally.add_crash(seed, explanation, replay));
    }

    /// Records that the requested runs did not all take place. `kind` names the cause, such as `interrupted`.
    #[inline]
    pub fn record_missing_runs(&mut self, kind: &str, outcome: Outcome, explanation: &str) {
        self.change(|tally| tally.record_missing_runs(kind, outcome, explanation));
    }

    /// Records that no run could inject a kind of fault, and the explanation.
    #[inline]
    pub fn record_unavailable_fault(&mut self, kind: &str, outcome: Outcome, explanation: &str) {
        self.change(|tally| tally.record_unavailable_fault(kind, outcome, explanation));
    }

    /// Returns the number of runs.
    #[inline]
    pub fn runs(&self) -> u64 {
        self.by_outcome.values().sum()
    }

    /// Adds the runs of another shard of the same campaign.
    #[inline]
    pub fn add(&mut self, other: CampaignTally) {
        self.change(|tally| tally.add((&other).into()));
    }

    pub(super) fn change(&mut self, change: impl FnOnce(&mut current::CampaignTally)) {
        let mut tally = (&*self).into();
        change(&mut tally);
        *self = tally.into();
    }
}

impl Night {
    /// Returns the worst outcome. A batch without campaigns has the outcome `NothingRan`.
    #[inline]
    pub fn outcome(&self) -> Outcome {
        BatchTally::from(self).outcome()
    }

    /// Returns the number of runs.
    #[inline]
    pub fn runs(&self) -> u64 {
        self.campaigns.iter().map(CampaignTally::runs).sum()
    }

    /// Returns the new findings, worst first, followed by the known findings, most frequent first.
    #[inline]
    pub fn rows(&self) -> Vec<Row<'_>> {
        rows_of(
            &self.problems,
            self.campaigns.iter().map(|tally| (&tally.campaign, [&tally.checkers, &tally.problems])),
        )
    }
}

impl KnownFindings {
    /// Sets `known_since` on the batch's known findings, and adds a note that counts new and known findings.
    #[inline]
    pub fn mark(&self, batch: &mut Night) {
        let mut current = (&*batch).into();
        self.mark_findings(&mut current);
        *batch = current.into();
    }

    /// Records the findings of a batch that ran on `date`.
    #[inline]
    pub fn add(&mut self, batch: &Night, date: &str) {
        self.record(&batch.into(), date);
    }
}

impl Matrix {
    /// Copies each configuration's outcome and number of runs from its tally.
    #[inline]
    pub fn update_outcomes(&mut self, batch: &Night) {
        self.copy_outcomes(&batch.into());
    }
}

/// Renders the findings as GitHub workflow commands.
#[inline]
pub fn annotations(batch: &Night) -> String {
    current::annotations(&batch.into())
}

/// Renders the batch as a self-contained HTML page. `page_of` maps a run's directory to the
/// relative path of its page, or to `None` if that page is not available.
#[inline]
pub fn html(batch: &Night, page_of: &dyn Fn(&str) -> Option<String>) -> String {
    current::html(&batch.into(), page_of)
}

/// Renders the batch like [`html()`], with the table of a matrix at the top.
#[inline]
pub fn html_with_matrix(batch: &Night, matrix: &Matrix, page_of: &dyn Fn(&str) -> Option<String>) -> String {
    current::html_with_matrix(&batch.into(), matrix, page_of)
}

/// Renders an exploration like [`html()`], with the table of its sites after the findings.
#[inline]
pub fn html_with_sites(batch: &Night, sites: &SiteTable, page_of: &dyn Fn(&str) -> Option<String>) -> String {
    current::html_with_sites(&batch.into(), sites, page_of)
}

/// Renders the batch as a JUnit XML document.
#[inline]
pub fn junit(batch: &Night) -> String {
    current::junit(&batch.into())
}

/// Renders the batch in at most `bytes_max` bytes, and counts the rows that do not fit. Returns
/// `None` if the headline does not fit.
#[inline]
pub fn markdown(batch: &Night, bytes_max: usize) -> Option<String> {
    current::markdown(&batch.into(), bytes_max)
}

/// Renders the batch like [`markdown()`], with the table of a matrix at the top.
#[inline]
pub fn markdown_with_matrix(batch: &Night, matrix: &Matrix, bytes_max: usize) -> Option<String> {
    current::markdown_with_matrix(&batch.into(), matrix, bytes_max)
}

/// Returns a clause such as `; could not inject: links, power-cut` for the verdict line of these
/// campaigns. It also names the assertions that no run reached. The result is empty if nothing is missing.
#[inline]
pub fn unavailable_clause(campaigns: &[CampaignTally]) -> String {
    current::unavailable_clause(&Vec::from_iter(campaigns.iter().map(Into::into)))
}
