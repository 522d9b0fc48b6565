//! The released methods that take a `v2` plan or campaign, a report or an executor.

use std::path::Path;
use std::time::Duration;

use hearsay_engine::report::RunReport;
use hearsay_plan::campaign::overrides::Override;
use hearsay_plan::campaign::v2::Campaign;
use hearsay_plan::v2::Plan;
use hearsay_sim::Simulated;

use super::executors::Adapter;
use super::with_released;
use crate::campaigns::Chosen;
use crate::explore::{self, Explorer, Options, Search};
use crate::internal::SearchProgress;
use crate::reports::{Outputs, ResultsFile};
use crate::seeds::SeedLoop;
use crate::seeds::executors::Executor;
use crate::seeds::pool::{self, Pool};
use crate::seeds::series::Series;
use crate::seeds::simulated::{self, Workers};
use crate::{BatchError, Recorder, Shard};

impl Recorder {
    /// Records a finished run. Call this before printing the run, so that a killed batch has saved
    /// every run that it printed.
    #[inline]
    pub fn add(&mut self, report: &RunReport) {
        self.record(&report.into())
    }
}

impl Options {
    /// Returns the options of a search with one job. The state's file depends on the campaign's name,
    /// its `overrides` and the shard.
    #[inline]
    pub fn for_campaign(
        campaign: &Campaign,
        overrides: &[Override],
        shard: Option<Shard>,
        store: &Path,
        time: Duration,
    ) -> Options {
        Self::from_campaign(&campaign.into(), overrides, shard, store, time)
    }
}

impl Search {
    /// Prepares a search, which continues from the state in `Options::state` if that file exists.
    ///
    /// # Errors
    /// Returns an error if the campaign has no fault to aim, or if the state cannot be read or written.
    #[inline]
    pub fn for_campaign(campaign: Campaign, options: Options) -> Result<Search, BatchError> {
        Self::from_campaign(campaign.into(), options)
    }
}

impl ResultsFile {
    /// Creates the file in `directory`. `seeds` describes the seeds of all shards together, and
    /// `plan` is the plan file if the command replays one.
    #[inline]
    pub fn create(
        directory: &Path,
        shard: Option<Shard>,
        seeds: Option<String>,
        chosen: &[Chosen],
        plan: Option<&Path>,
    ) -> Result<ResultsFile, BatchError> {
        let chosen = &Vec::from_iter(chosen.iter().map(Into::into));
        Self::begin(directory, shard, seeds, chosen, plan)
    }
}

impl Workers {
    /// Simulates the plan of every seed. `store` writes a run to the store and records its
    /// directory in the report; an error from it ends the loop.
    #[inline]
    pub fn run_seeds<E>(
        self,
        seed_loop: &SeedLoop,
        recorder: &mut Recorder,
        plan_of: impl Fn(u64) -> Plan + Sync,
        store: impl Fn(&Plan, &Simulated, &mut RunReport) -> Result<(), E>,
        on_run: impl Fn(&simulated::Progress),
    ) -> Result<simulated::Summary, E> {
        let plan_of = |seed| plan_of(seed).into();
        let store = |plan: &hearsay_plan::internal::Plan, simulated: &Simulated, report: &mut _| {
            with_released(report, |report| store(&Plan::derived(plan.clone()), simulated, report))
        };
        self.simulate(seed_loop, recorder, plan_of, store, on_run)
    }
}

impl Pool {
    /// Runs the seeds of every series. After a signal or an error, no run starts, and the runs in
    /// progress are still recorded.
    #[inline]
    pub fn run(
        &self,
        series: &mut [Series],
        executor: &dyn Executor,
        observe: &mut dyn FnMut(pool::Progress<'_>),
    ) -> Result<(), BatchError> {
        let executor = &Adapter(executor);
        self.run_series(series, executor, observe)
    }
}

impl<'a> Explorer<'a> {
    /// Searches until the time limit or a signal. `executor` must run the plan file of each job. The
    /// caller completes the reports with `Outputs::end`.
    #[inline]
    pub fn run(
        search: Search,
        executor: &'a dyn Executor,
        outputs: &'a mut Outputs,
        show: &'a (dyn Fn(explore::Progress<'_>) + Sync),
    ) -> explore::Summary {
        let executor = &Adapter(executor);
        let show = |SearchProgress { summary, elapsed, announcements }: SearchProgress<'_>| {
            show(explore::Progress { summary: &summary.clone().into(), elapsed, announcements });
        };
        Explorer::explore(search, executor, outputs, &show).into()
    }
}
