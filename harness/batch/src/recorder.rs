//! Counts the runs of one campaign as they end.

use crate::exit::Outcome;
use crate::report::RunReport;
use crate::report::night::CampaignTally;

use super::super::print_error;
use super::super::run_args::RunArgs;
use super::hand_over::{leave, leave_rest};

/// The runs so far.
pub(in crate::cli) struct Recorder {
    tally: CampaignTally,
    /// The command that runs the campaign with the seed that follows; `None`: a plan is run.
    again: Option<String>,
    /// Runs that have to come to a verdict.
    at_least: Option<u64>,
    is_over: bool,
}

impl Drop for Recorder {
    /// The command failed on its way: what was found before is not lost.
    fn drop(&mut self) {
        if !self.is_over {
            leave_rest(&mut self.tally);
        }
    }
}

impl Recorder {
    /// Before the first run.
    pub(in crate::cli) fn new(args: &RunArgs) -> Recorder {
        let again = args.campaign.as_ref().map(|campaign| args.again(campaign));
        let campaign = args.campaign.as_deref().unwrap_or_default();
        let tally = CampaignTally::new(campaign, &args.command(campaign));
        Recorder { tally, again, at_least: args.night.at_least, is_over: false }
    }

    /// A run has ended.
    pub(in crate::cli) fn add(&mut self, report: &RunReport) {
        // What is in the store of this machine may be out of reach of whoever reads about it: a seed is not.
        let replay = self.replay(report.seed).unwrap_or_else(|| report.replay.clone());
        self.tally.add_run(report, &replay);
    }

    /// The plan of the run `first` was carried out again.
    pub(in crate::cli) fn add_retry(&mut self, first: &RunReport, again: &RunReport) {
        self.tally.add_retry(first, again);
    }

    /// A run has ended without a verdict.
    pub(in crate::cli) fn add_crash(&mut self, seed: u64, why: &str) {
        let replay = self.replay(seed).unwrap_or_default();
        self.tally.add_crash(seed, why, &replay);
    }

    /// Why this counts as if nothing ran, if it does.
    pub(in crate::cli) fn too_few(&self) -> Option<String> {
        let (runs, finished) = (self.tally.runs(), self.tally.finished);
        match self.at_least {
            Some(least) if finished < least => {
                Some(format!("too few runs: {finished} reached a verdict, but --at-least requires {least}"))
            }
            _ if runs == 0 => Some("no run was started".to_owned()),
            _ => None,
        }
    }

    /// All is over, and this is how it ended: hands the tally over. The exit code is another one only when that fails.
    pub(in crate::cli) fn end(mut self, outcome: Outcome, interrupted: bool) -> u8 {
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
        match leave(&self.tally) {
            Ok(()) => outcome.exit_code(),
            Err(error) => {
                print_error(&error);
                outcome.max(Outcome::HarnessFailed).exit_code()
            }
        }
    }

    fn replay(&self, seed: u64) -> Option<String> {
        self.again.as_ref().map(|again| format!("{again} {seed}"))
    }
}
