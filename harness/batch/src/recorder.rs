//! Builds the tally of one campaign: the count of its runs by outcome, and their unexpected
//! results. The tally is sent to the parent process, which generates the reports.

use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::StoreError;
use hearsay_report::CampaignTally;

use crate::channel::Message;
use crate::pace::{Changes, Pace};
use crate::parent;

/// Accumulates the tally of a campaign's runs.
pub struct Recorder {
    tally: CampaignTally,
    /// The replay command, to which a seed is appended. `None` if a plan file is run.
    replay_prefix: Option<String>,
    /// The number of runs that must reach a verdict.
    min_finished_runs: Option<u64>,
    pub(crate) changes: Changes,
    pace: Pace,
}

impl Recorder {
    /// Starts the tally of a campaign. `command` is the command line that runs the campaign.
    /// `replay_prefix` is a command that replays one run when a seed is appended to it.
    /// `min_finished_runs` is the number of runs that must reach a verdict.
    pub fn new(
        campaign: &str,
        command: &str,
        replay_prefix: Option<String>,
        min_finished_runs: Option<u64>,
    ) -> Recorder {
        let tally = CampaignTally::new(campaign, command);
        Recorder { tally, replay_prefix, min_finished_runs, changes: Changes::default(), pace: Pace::default() }
    }

    /// Records a finished run. Call this before printing the run, so that a killed batch has saved
    /// every run that it printed.
    pub fn record(&mut self, report: &RunReport) {
        // Prefer a replay by seed, because the reader may not have access to this machine's store.
        let replay = self.replay_command(report.seed).unwrap_or_else(|| report.replay.clone());
        self.tally.record_run(report, &replay);

        if report.outcome == Outcome::AsExpected && report.directory.is_empty() {
            self.changes.other += 1;
        } else {
            self.changes.urgent += 1;
        }
        self.save_if_due();
    }

    /// Sends the tally so far, if a parent process expects one and its changes are due.
    pub(crate) fn save_if_due(&mut self) {
        // `end` reports an error that persists.
        self.pace.save_if_due([self.changes], || drop(parent::report(&Message::Progress(self.tally.clone()))));
    }

    /// Records whether `retry`, a second run of the same plan, reproduced the findings of `first`.
    pub(crate) fn record_retry(&mut self, first: &RunReport, retry: &RunReport) {
        self.tally.record_retry(first, retry);
        self.changes.urgent += 1;
        self.save_if_due();
    }

    /// Records a run that ended without a verdict.
    pub(crate) fn add_crash(&mut self, seed: u64, reason: &str) {
        let replay = self.replay_command(seed).unwrap_or_default();
        self.tally.add_crash(seed, reason, &replay);
        self.changes.urgent += 1;
        self.save_if_due();
    }

    /// Returns an explanation if too few runs finished for the campaign to count. An interruption
    /// explains by itself why no run was started.
    pub(crate) fn too_few_runs_reason(&self, interrupted: bool) -> Option<String> {
        let runs = self.tally.runs();
        let finished = self.tally.finished;
        match self.min_finished_runs {
            Some(minimum) if finished < minimum => {
                Some(format!("too few runs: {finished} reached a verdict, but --at-least requires {minimum}"))
            }
            _ if runs == 0 && !interrupted => Some("no run was started".to_owned()),
            _ => None,
        }
    }

    /// Returns the tally of a campaign that ended with this outcome. If not all requested runs took
    /// place, the tally records the reason.
    pub(crate) fn tally(&self, outcome: Outcome, interrupted: bool) -> CampaignTally {
        let mut tally = self.tally.clone();
        if interrupted {
            let message = "the campaign was interrupted before all requested runs had finished";
            tally.record_missing_runs("interrupted", Outcome::Unknown, message);
        }
        if let Some(reason) = self.too_few_runs_reason(interrupted) {
            tally.record_missing_runs("nothing ran", Outcome::NothingRan, &reason);
        }
        CampaignTally { outcome, ..tally }
    }

    /// Returns the tally of a campaign that is still running. It stays in the reports if this
    /// process is killed.
    pub(crate) fn unfinished_tally(&self) -> CampaignTally {
        unfinished(self.tally.clone())
    }

    /// Records the outcome of the campaign and sends the tally, if a parent process expects one.
    pub fn end(self, outcome: Outcome, interrupted: bool) -> Result<(), StoreError> {
        parent::report(&Message::Tally(self.tally(outcome, interrupted)))
    }

    /// Returns the command that replays `seed`, or `None` if a plan file is run.
    fn replay_command(&self, seed: u64) -> Option<String> {
        self.replay_prefix.as_ref().map(|replay_prefix| format!("{replay_prefix} {seed}"))
    }
}

/// Marks the tally of a campaign that is still running, so that it never looks like a pass.
pub(crate) fn unfinished(tally: CampaignTally) -> CampaignTally {
    let message = "the campaign did not finish: its process was killed, or the machine went down";
    record_incomplete(tally, "did not end", Outcome::Unknown, message)
}

/// Records why a campaign lacks some or all of its runs.
pub(crate) fn record_incomplete(
    mut tally: CampaignTally,
    kind: &str,
    outcome: Outcome,
    message: &str,
) -> CampaignTally {
    if tally.runs() == 0 {
        tally.outcome = outcome;
    }
    tally.record_missing_runs(kind, outcome, message);
    tally
}
