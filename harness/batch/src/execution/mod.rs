//! Runs the campaigns of a command in sequence, each in its own process. Each process returns a
//! tally, which counts the outcomes of its runs. The reports account for every campaign, however
//! its process ends.
//!
//! [`run_pooled`] instead schedules the single runs of all campaigns, for `--jobs` and `--matrix`.

mod pooled;

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::{BatchTally, CampaignTally};
use serde::Serialize;
use serde_json::Value;

use crate::BatchError;
use crate::channel::Message;
use crate::children::{Children, Ended};
use crate::recorder::{record_incomplete, unfinished};
use crate::reports::{Notice, Outputs, try_to_write};
use crate::selection::Chosen;

pub use pooled::{Entry, run_pooled};

/// The kind of finding for a campaign whose process failed.
const HARNESS_FAILED: &str = "the harness failed";

/// The JSON entry of a campaign that printed no result.
#[derive(Debug, Serialize)]
struct MissingResult<'a> {
    campaign: &'a str,
    outcome: Outcome,
    exit_code: u8,
    error: &'a str,
}

/// Connects a batch to the command line that started it.
pub trait Frontend {
    /// Whether the command names several campaigns or a directory.
    fn is_several(&self) -> bool;

    /// Whether [`Frontend::child`] pipes the JSON output of each campaign, for
    /// [`Finished::printed`].
    fn collects_json(&self) -> bool;

    /// The command line that a user can type to run the campaign.
    fn command_line(&self, campaign: &Chosen) -> String;

    /// The child process that runs the campaign at `index` within the time limit.
    fn child(&self, index: usize, campaign: &Chosen, time: Option<Duration>) -> Command;

    /// Reports a campaign that printed no result of its own.
    fn no_result(&self, campaign: &str, outcome: Outcome, reason: &str);

    /// Reports a campaign whose process has ended. `printed` is its standard output, if that was piped.
    fn ended(&self, _tally: &CampaignTally, _printed: &[u8]) {}

    /// Prints a notice.
    fn show(&self, notice: Notice<'_>);
}

/// The results of all campaigns.
#[derive(Debug)]
pub struct Finished {
    /// The tally of each campaign.
    pub batch: BatchTally,
    /// The results of `--matrix`, which are empty without that option.
    pub matrix: Matrix,
    /// Whether a signal interrupted the batch.
    pub interrupted: bool,
    /// Whether a child process rejected its command line.
    pub bad_usage: bool,
    /// The JSON output of each campaign, if the frontend collects it.
    pub printed: Vec<Value>,
}

/// Runs the campaigns in order. They share the time limit `time`. The report files are updated
/// as runs finish; the caller completes them with [`Outputs::complete`].
pub fn run_in_sequence(
    chosen: &[Chosen],
    store: &Path,
    time: Option<Duration>,
    outputs: &mut Outputs,
    frontend: &dyn Frontend,
) -> Result<Finished, BatchError> {
    let mut campaigns = Runner { frontend, time, began: Instant::now(), printed: Vec::new(), usage: false };
    let mut batch = BatchTally {
        campaigns: chosen.iter().map(|campaign| unfinished(campaigns.empty_tally(campaign))).collect(),
        ..BatchTally::default()
    };
    outputs.update_files(&batch, &Matrix::default())?;
    check_store(store)?;

    let interrupted = campaigns.run(chosen, &mut batch, outputs)?;
    outputs.mark_known_findings(&mut batch);
    Ok(Finished {
        batch,
        matrix: Matrix::default(),
        interrupted,
        bad_usage: campaigns.usage,
        printed: campaigns.printed,
    })
}

/// Checks that a file can be created in the store.
pub(crate) fn check_store(store: &Path) -> Result<(), BatchError> {
    let path = store.join(format!(".probe-{}", std::process::id()));
    try_to_write(&path).map_err(|error| BatchError::StoreNotWritable(store.to_owned(), error))?;
    let _ = std::fs::remove_file(path);
    Ok(())
}

/// The messages of a campaign's process so far.
struct Received {
    tally: CampaignTally,
    /// Whether the tally is final.
    has_ended: bool,
    error: Option<String>,
}

/// The state of a batch while its campaigns run.
struct Runner<'a> {
    frontend: &'a dyn Frontend,
    time: Option<Duration>,
    began: Instant,
    /// The JSON output of each campaign, to be combined into one object.
    printed: Vec<Value>,
    /// Whether a child rejected its command line.
    usage: bool,
}

impl Runner<'_> {
    fn empty_tally(&self, chosen: &Chosen) -> CampaignTally {
        CampaignTally::new(&chosen.name, &self.frontend.command_line(chosen))
    }

    /// Runs the campaigns in order and returns whether a signal interrupted them.
    fn run(&mut self, chosen: &[Chosen], batch: &mut BatchTally, outputs: &mut Outputs) -> Result<bool, BatchError> {
        let processes = Children::new()?;
        for (at, campaign) in chosen.iter().enumerate() {
            // Time that a campaign does not use goes to the remaining ones.
            let left = u32::try_from(chosen.len() - at).expect("the number of campaigns is limited");
            let time = self.time.map(|time| time.saturating_sub(self.began.elapsed()) / left);
            let tally = if processes.is_interrupted() {
                self.skip_after_signal(campaign)
            } else if self.frontend.is_several() && time.is_some_and(|time| time.is_zero()) {
                let message = "the time limit expired before this campaign started; raise --for";
                self.skip_campaign(campaign, "no time", Outcome::NothingRan, message)
            } else {
                self.run_child(&processes, campaign, self.frontend.child(at, campaign, time), |tally| {
                    batch.campaigns[at] = tally;
                    // The write after the campaign reports an error that persists.
                    let _ = outputs.update_files(batch, &Matrix::default());
                })
            };
            batch.campaigns[at] = tally;
            if let Err(error) = outputs.update_files(batch, &Matrix::default()) {
                // The disk may have free space again at the end.
                self.frontend.show(Notice::Warning(&error));
            }
        }
        Ok(processes.is_interrupted())
    }

    /// Runs the process of a campaign and returns its tally. `save` gets the tallies before that.
    fn run_child(
        &mut self,
        processes: &Children,
        campaign: &Chosen,
        command: Command,
        mut save: impl FnMut(CampaignTally),
    ) -> CampaignTally {
        let started = Instant::now();
        let named =
            |tally| CampaignTally { campaign: campaign.name.clone(), real_s: started.elapsed().as_secs_f64(), ..tally };

        let mut received = Received { tally: self.empty_tally(campaign), has_ended: false, error: None };
        let ended = processes.run(command, |message| match message {
            Message::Progress(tally) => {
                save(unfinished(named(tally.clone())));
                received.tally = tally;
            }
            Message::Tally(tally) => {
                received.tally = tally;
                received.has_ended = true;
            }
            Message::Failed(error) => received.error = Some(error),
            Message::Inputs => {}
        });

        named(match ended {
            Ok(Some(ended)) => {
                let tally = named(self.tally(campaign, received, &ended, processes.is_interrupted()));
                // A killed batch must have saved every campaign that it printed.
                save(tally.clone());
                self.frontend.ended(&tally, &ended.printed);
                tally
            }
            Ok(None) => self.skip_after_signal(campaign),
            Err(error) => self.skip_campaign(campaign, HARNESS_FAILED, Outcome::HarnessFailed, &error.to_string()),
        })
    }

    /// Reports a campaign that a signal prevented. Its outcome is `unknown`, like that of any
    /// interrupted campaign, so that it does not hide the results of the earlier ones.
    fn skip_after_signal(&mut self, campaign: &Chosen) -> CampaignTally {
        let message = "the batch was interrupted before this campaign started";
        self.skip_campaign(campaign, "interrupted", Outcome::Unknown, message)
    }

    /// Reports a campaign that was never started, and returns its tally.
    fn skip_campaign(&mut self, campaign: &Chosen, kind: &str, outcome: Outcome, message: &str) -> CampaignTally {
        self.report_missing_result(&campaign.name, outcome, message);
        record_incomplete(self.empty_tally(campaign), kind, outcome, message)
    }

    /// Returns the tally of a campaign whose process has exited, normally or not.
    fn tally(&mut self, campaign: &Chosen, received: Received, ended: &Ended, interrupted: bool) -> CampaignTally {
        let Received { tally, has_ended, error } = received;
        self.usage |= ended.code == Some(EXIT_USAGE);

        let failed = |tally, message: &str| record_incomplete(tally, HARNESS_FAILED, Outcome::HarnessFailed, message);
        let tally = match error {
            Some(error) => failed(tally, &error),
            None if has_ended && ended.code == Some(tally.outcome.exit_code()) => tally,
            // A signal can end a process with any status.
            None if interrupted => {
                record_incomplete(tally, "interrupted", Outcome::Unknown, "the campaign was interrupted")
            }
            None if has_ended => failed(tally, &format!("{ended} after its last run")),
            None => failed(tally, &format!("{ended} without a verdict")),
        };

        if self.frontend.collects_json() {
            match serde_json::from_slice(&ended.printed) {
                Ok(printed) => self.printed.push(printed),
                Err(_) => {
                    self.report_missing_result(&campaign.name, tally.outcome, "the process exited without a verdict")
                }
            }
        }
        tally
    }

    fn report_missing_result(&mut self, campaign: &str, outcome: Outcome, error: &str) {
        let missing = MissingResult { campaign, outcome, exit_code: outcome.exit_code(), error };
        self.printed.push(serde_json::to_value(missing).expect("reports always serialize"));
        self.frontend.no_result(campaign, outcome, error);
    }
}
