//! Counts the runs of one campaign as they end.

use hearsay_engine::exit::Outcome;
use hearsay_engine::report::RunReport;
use hearsay_engine::store::StoreError;
use hearsay_report::batch::CampaignTally;

use crate::tally_file::{write_partial_tally, write_tally};

/// Accumulates the tally of a campaign's runs.
pub struct Recorder {
    tally: CampaignTally,
    /// The replay command, to which a seed is appended. `None` if a plan file is run.
    again: Option<String>,
    /// The number of runs that must reach a verdict.
    at_least: Option<u64>,
    is_over: bool,
}

impl Drop for Recorder {
    /// Saves the findings so far if the command failed before `end` was called.
    fn drop(&mut self) {
        if !self.is_over {
            write_partial_tally(&mut self.tally);
        }
    }
}

impl Recorder {
    /// Starts the tally of a campaign. `command` runs the campaign, and `again` runs the seed that
    /// is appended to it. `at_least` is the number of runs that must reach a verdict.
    pub fn new(campaign: &str, command: &str, again: Option<String>, at_least: Option<u64>) -> Recorder {
        Recorder { tally: CampaignTally::new(campaign, command), again, at_least, is_over: false }
    }

    /// Records a finished run.
    pub fn add(&mut self, report: &RunReport) {
        // Prefer a replay by seed, because the reader may not have access to this machine's store.
        let replay = self.replay(report.seed).unwrap_or_else(|| report.replay.clone());
        self.tally.add_run(report, &replay);
    }

    /// Records a retry of the plan of the run `first`.
    pub(crate) fn add_retry(&mut self, first: &RunReport, again: &RunReport) {
        self.tally.add_retry(first, again);
    }

    /// Records a run that ended without a verdict.
    pub(crate) fn add_crash(&mut self, seed: u64, why: &str) {
        let replay = self.replay(seed).unwrap_or_default();
        self.tally.add_crash(seed, why, &replay);
    }

    /// Returns an explanation if too few runs finished for the campaign to count.
    pub(crate) fn too_few(&self) -> Option<String> {
        let (runs, finished) = (self.tally.runs(), self.tally.finished);
        match self.at_least {
            Some(minimum) if finished < minimum => {
                Some(format!("too few runs: {finished} reached a verdict, but --at-least requires {minimum}"))
            }
            _ if runs == 0 => Some("no run was started".to_owned()),
            _ => None,
        }
    }

    /// Records the outcome of the campaign and writes the tally file, if a parent process expects
    /// one.
    pub fn end(mut self, outcome: Outcome, interrupted: bool) -> Result<(), StoreError> {
        self.is_over = true;
        if interrupted {
            self.tally.fall_short(
                "interrupted",
                Outcome::Unknown,
                "the campaign was interrupted before all requested runs had finished",
            );
        }
        if let Some(why) = self.too_few() {
            self.tally.fall_short("nothing ran", Outcome::NothingRan, &why);
        }
        self.tally.outcome = outcome;
        write_tally(&self.tally)
    }

    fn replay(&self, seed: u64) -> Option<String> {
        self.again.as_ref().map(|again| format!("{again} {seed}"))
    }
}
