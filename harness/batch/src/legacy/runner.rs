//! Runs the campaigns of a command in sequence, each in its own process. Each process returns a
//! tally, which counts the outcomes of its runs. The reports account for every campaign, however
//! its process ends.
//!
//! [`run_pooled`] instead schedules the single runs of all campaigns, for `--jobs` and `--matrix`.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use hearsay_engine::exit::Outcome;
use hearsay_report::batch::Night;
use hearsay_report::batch::matrix::Matrix;
use serde_json::Value;

use super::executors::Adapter;
use crate::campaigns::Chosen;
use crate::reports::{Notice, Outputs};
use crate::seeds::SeedLoop;
use crate::seeds::executors::Executor;
use crate::seeds::pool::{Pool, Progress};
use crate::{BatchError, internal as current};

pub use crate::internal::Entry;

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

impl From<current::Finished> for Finished {
    #[inline]
    fn from(current: current::Finished) -> Finished {
        let current::Finished { batch, matrix, interrupted, bad_usage, printed } = current;
        Finished { batch: batch.into(), matrix, interrupted, bad_usage, printed }
    }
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

/// Passes released campaigns to a released frontend.
struct ReleasedFrontend<'a>(&'a dyn Frontend);

#[inline]
fn freeze(campaign: &current::Chosen) -> Chosen {
    campaign.clone().try_into().expect("the campaign was converted from the released type")
}

impl current::Frontend for ReleasedFrontend<'_> {
    #[inline]
    fn is_several(&self) -> bool {
        self.0.is_several()
    }

    #[inline]
    fn collects_json(&self) -> bool {
        self.0.collects_json()
    }

    #[inline]
    fn command_line(&self, campaign: &current::Chosen) -> String {
        self.0.command_line(&freeze(campaign))
    }

    #[inline]
    fn child(&self, index: usize, campaign: &current::Chosen, time: Option<Duration>) -> Command {
        self.0.child(index, &freeze(campaign), time)
    }

    #[inline]
    fn no_result(&self, campaign: &str, outcome: Outcome, reason: &str) {
        self.0.no_result(campaign, outcome, reason);
    }

    #[inline]
    fn show(&self, notice: Notice<'_>) {
        self.0.show(notice);
    }
}

/// Runs the campaigns in order. They share the time limit `time`. The report files are updated
/// as runs finish; the caller completes them with `Outputs::end`.
#[inline]
pub fn run(
    chosen: &[Chosen],
    store: &Path,
    time: Option<Duration>,
    outputs: &mut Outputs,
    frontend: &dyn Frontend,
) -> Result<Finished, BatchError> {
    let chosen = &Vec::from_iter(chosen.iter().map(Into::into));
    let frontend = &ReleasedFrontend(frontend);
    current::run_in_sequence(chosen, store, time, outputs, frontend).map(Into::into)
}

/// Runs all entries. The report files are updated as runs finish; the caller completes them with
/// `Outputs::end`.
#[inline]
pub fn run_pooled(
    entries: Vec<Entry>,
    pool: Pool,
    executor: &dyn Executor,
    store: &Path,
    outputs: &mut Outputs,
    observe: &mut dyn FnMut(Progress<'_>),
) -> Result<Finished, BatchError> {
    let executor = &Adapter(executor);
    current::run_pooled(entries, pool, executor, store, outputs, observe).map(Into::into)
}

impl Entry {
    /// Prepares the runs of `chosen`. `command` runs it without a seed, and `min_finished_runs` is
    /// the number of runs that must reach a verdict. `has_many_seeds` states whether the user asked
    /// for a summary of several seeds.
    #[inline]
    pub fn new(
        chosen: &Chosen,
        command: &str,
        seed_loop: SeedLoop,
        min_finished_runs: Option<u64>,
        has_many_seeds: bool,
    ) -> Entry {
        Self::for_campaign(&chosen.into(), command, seed_loop, min_finished_runs, has_many_seeds)
    }
}
