//! Runs the campaigns of a command in sequence, each in its own process. Each process returns a
//! tally, which counts the outcomes of its runs. The reports account for every campaign, however
//! its process ends.
//!
//! [`run_pooled`] instead schedules the single runs of all campaigns, for `--jobs` and `--matrix`.

mod pooled;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::batch::{CampaignTally, Night};
use serde::Serialize;
use serde_json::Value;

use crate::campaigns::Chosen;
use crate::children::{Children, Ended};
use crate::reports::{Notice, Outputs, try_to_write};
use crate::tally_file::{TallyFile, take};
use crate::{BatchError, Recorder};

pub use pooled::{Entry, run_pooled};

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

    /// Prints a notice.
    fn show(&self, notice: Notice<'_>);
}

/// The results of all campaigns.
#[derive(Debug)]
#[non_exhaustive]
pub struct Finished {
    /// The tally of each campaign.
    pub batch: Night,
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
/// after each campaign; the caller completes them with [`Outputs::end`].
pub fn run(
    chosen: &[Chosen],
    store: &Path,
    time: Option<Duration>,
    outputs: &mut Outputs,
    frontend: &dyn Frontend,
) -> Result<Finished, BatchError> {
    let tally_path = create_tally_file(store)?;
    let mut campaigns = Runner { frontend, time, tally_path, began: Instant::now(), printed: Vec::new(), usage: false };
    let mut batch = Night {
        campaigns: chosen.iter().map(|campaign| campaigns.unfinished_tally(campaign)).collect(),
        ..Night::default()
    };
    let ran = outputs.write_files(&batch, &Matrix::default()).and_then(|()| campaigns.run(chosen, &mut batch, outputs));
    let _ = std::fs::remove_file(&campaigns.tally_path);
    let interrupted = ran?;
    outputs.mark_known(&mut batch);
    Ok(Finished {
        batch,
        matrix: Matrix::default(),
        interrupted,
        bad_usage: campaigns.usage,
        printed: campaigns.printed,
    })
}

/// Creates the empty tally file of this process, which also shows that the store is writable.
fn create_tally_file(store: &Path) -> Result<PathBuf, BatchError> {
    let path = store.join(format!(".tally-{}.json", std::process::id()));
    try_to_write(&path).map_err(|error| BatchError::StoreNotWritable(store.to_owned(), error))?;
    Ok(path)
}

/// The state of a batch while its campaigns run.
struct Runner<'a> {
    frontend: &'a dyn Frontend,
    time: Option<Duration>,
    /// The file to which each child writes its tally.
    tally_path: PathBuf,
    began: Instant,
    /// The JSON output of each campaign, to be combined into one object.
    printed: Vec<Value>,
    /// Whether a child rejected its command line.
    usage: bool,
}

impl Runner<'_> {
    /// Returns the tally of an unfinished campaign. It stays in the reports if this process is
    /// killed.
    fn unfinished_tally(&self, chosen: &Chosen) -> CampaignTally {
        Recorder::new(&chosen.name, &self.frontend.command_line(chosen), None, None).unfinished_tally()
    }

    /// Runs the campaigns in order and returns whether a signal interrupted them.
    fn run(&mut self, chosen: &[Chosen], batch: &mut Night, outputs: &mut Outputs) -> Result<bool, BatchError> {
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
                let mut command = self.frontend.child(at, campaign, time);
                command.arg("--hand-over").arg(&self.tally_path);
                let _ = std::fs::remove_file(&self.tally_path);
                let started = Instant::now();
                let tally = match processes.run(command)? {
                    Some(ended) => self.tally(campaign, &ended, processes.is_interrupted()),
                    None => self.skip_after_signal(campaign),
                };
                CampaignTally { real_s: started.elapsed().as_secs_f64(), ..tally }
            };
            batch.campaigns[at] = tally;
            if let Err(error) = outputs.write_files(batch, &Matrix::default()) {
                // The disk may have free space again at the end.
                self.frontend.show(Notice::Warning(&error));
            }
        }
        Ok(processes.is_interrupted())
    }

    /// Reports a campaign that a signal prevented. Its outcome is `unknown`, like that of any
    /// interrupted campaign, so that it does not hide the results of the earlier ones.
    fn skip_after_signal(&mut self, campaign: &Chosen) -> CampaignTally {
        let message = "the batch was interrupted before this campaign started";
        self.skip_campaign(campaign, "interrupted", Outcome::Unknown, message)
    }

    /// Reports a campaign that was never started, and returns its tally.
    fn skip_campaign(&mut self, campaign: &Chosen, kind: &str, outcome: Outcome, message: &str) -> CampaignTally {
        let mut tally = CampaignTally::new(&campaign.name, &self.frontend.command_line(campaign));
        tally.record_missing_runs(kind, outcome, message);
        tally.outcome = outcome;
        self.report_missing_result(&campaign.name, tally.outcome, message);
        tally
    }

    /// Returns the tally of a campaign whose process has exited, normally or not.
    fn tally(&mut self, campaign: &Chosen, ended: &Ended, interrupted: bool) -> CampaignTally {
        let mut tally = match take(&self.tally_path) {
            Some(TallyFile::Tally(tally)) => CampaignTally { campaign: campaign.name.clone(), ..tally },
            left => {
                self.usage |= ended.code == Some(EXIT_USAGE);
                let mut tally = CampaignTally::new(&campaign.name, &self.frontend.command_line(campaign));
                let (kind, outcome, message) = match left {
                    Some(TallyFile::Failed(error)) => ("the harness failed", Outcome::HarnessFailed, error),
                    _ if interrupted => ("interrupted", Outcome::Unknown, "the campaign was interrupted".to_owned()),
                    _ => ("the harness failed", Outcome::HarnessFailed, format!("{ended} without a verdict")),
                };
                tally.record_missing_runs(kind, outcome, &message);
                tally.outcome = outcome;
                tally
            }
        };
        // A signal can end a process that has no tally yet, with any status.
        let is_cancelled = interrupted && tally.runs() == 0;
        if ended.code != Some(tally.outcome.exit_code()) && !self.usage && !is_cancelled {
            tally.record_missing_runs(
                "the harness failed",
                Outcome::HarnessFailed,
                &format!("{ended} after its last run"),
            );
        }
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
