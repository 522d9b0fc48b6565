//! Runs a batch whose campaigns or configurations share one [`Pool`] of parallel runs.

use std::path::Path;

use hearsay_report::batch::matrix::{Configuration, Matrix};
use hearsay_report::{BatchTally, CampaignTally};
use serde_json::Value;

use super::{Finished, MissingResult, check_store};
use crate::pace::Pace;
use crate::reports::Outputs;
use crate::seeds::SeedLoop;
use crate::seeds::jobs::Executor;
use crate::seeds::pool::{Pool, Progress};
use crate::seeds::series::{Series, describe_overload};
use crate::selection::Chosen;
use crate::{BatchError, Recorder};

/// One campaign or configuration of the batch.
pub struct Entry {
    series: Series,
    /// Whether the JSON output is the report of the only run, instead of a summary.
    is_single_run: bool,
}

impl Entry {
    /// Prepares the runs of `chosen`. `command` runs it without a seed, and `min_finished_runs` is
    /// the number of runs that must reach a verdict. `has_many_seeds` states whether the user asked
    /// for a summary of several seeds.
    pub fn for_campaign(
        chosen: &Chosen,
        command: &str,
        mut seed_loop: SeedLoop,
        min_finished_runs: Option<u64>,
        has_many_seeds: bool,
    ) -> Entry {
        let recorder = Recorder::new(&chosen.name, command, Some(seed_loop.replay.clone()), min_finished_runs);
        let campaign = if chosen.combination.is_empty() { None } else { chosen.campaign.as_ref() };
        let settings = chosen.combination.iter().map(|setting| (setting.key(), setting.value()));
        let configuration =
            campaign.map(|campaign| Configuration::new(&chosen.name, &campaign.name, command, settings));
        if configuration.is_some() {
            seed_loop.campaign.clone_from(&chosen.name);
        }
        let is_single_run = !has_many_seeds && configuration.is_none();
        let mut series = Series::new(seed_loop, recorder);
        series.configuration = configuration;
        Entry { series, is_single_run }
    }
}

/// Runs all entries. The report files are updated as runs finish; the caller completes them with
/// [`Outputs::complete`].
pub fn run_pooled(
    entries: Vec<Entry>,
    pool: Pool,
    executor: &dyn Executor,
    store: &Path,
    outputs: &mut Outputs,
    observe: &mut dyn FnMut(Progress<'_>),
) -> Result<Finished, BatchError> {
    let (mut series, is_single_run): (Vec<Series>, Vec<bool>) =
        entries.into_iter().map(|entry| (entry.series, entry.is_single_run)).unzip();
    let mut write_unfinished = |series: &[Series]| {
        let (batch, matrix) = collect(series, Series::unfinished_tally);
        outputs.update_files(&batch, &matrix)
    };
    write_unfinished(&series)?;
    check_store(store)?;

    let mut pace = Pace::default();
    pool.run_series(&mut series, executor, &mut |progress| {
        // The final write reports an error that persists.
        pace.save_if_due(progress.series.iter().map(Series::changes), || drop(write_unfinished(progress.series)));
        observe(progress);
    })?;

    let (mut batch, matrix) = collect(&series, Series::tally);
    outputs.mark_known_findings(&mut batch);
    let printed = series.iter().zip(is_single_run).zip(&batch.campaigns);
    let printed = printed.map(|((series, is_single_run), tally)| to_json(series, is_single_run, tally)).collect();
    let interrupted = series.iter().any(|series| series.summary().interrupted);
    Ok(Finished { batch, matrix, interrupted, bad_usage: false, printed })
}

fn collect(series: &[Series], tally_of: fn(&Series) -> CampaignTally) -> (BatchTally, Matrix) {
    let mut batch = BatchTally { campaigns: series.iter().map(tally_of).collect(), ..BatchTally::default() };
    let overloaded = series.iter().map(|series| series.summary().overloaded()).sum();
    batch.notes.extend(describe_overload(overloaded, batch.runs()));
    let mut matrix = Matrix::default();
    matrix.configurations.extend(series.iter().filter_map(|series| series.configuration.clone()));
    matrix.copy_outcomes(&batch);
    (batch, matrix)
}

/// Returns the JSON that the campaign prints when it runs alone.
fn to_json(series: &Series, is_single_run: bool, tally: &CampaignTally) -> Value {
    let json = match (is_single_run, &series.last_report) {
        (false, _) => serde_json::to_value(series.summary()),
        (true, Some(report)) => serde_json::to_value(report),
        (true, None) => serde_json::to_value(MissingResult {
            campaign: &tally.campaign,
            outcome: tally.outcome,
            exit_code: tally.outcome.exit_code(),
            error: "the run ended without a verdict",
        }),
    };
    json.expect("reports always serialize")
}
