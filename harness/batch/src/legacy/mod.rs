//! The released items that take a frozen plan or campaign. They convert it and call their successors.

pub mod campaigns;
pub mod executors;
pub(crate) mod explore;
mod methods;
pub(crate) mod reports;
pub mod runner;

use std::path::Path;
use std::time::Duration;

use hearsay_engine::report::RunReport;
use hearsay_plan::Plan;
use hearsay_plan::campaign::Campaign;
use hearsay_plan::campaign::overrides::Override;
use hearsay_sim::Simulated;

use crate::explore::{Options, Search};
use crate::seeds::SeedLoop;
use crate::seeds::simulated::{Progress, Summary, Workers};
use crate::{BatchError, Recorder, Shard};

impl Options {
    /// The released form of [`Self::for_campaign`].
    #[inline]
    pub fn new(
        campaign: &Campaign,
        overrides: &[Override],
        shard: Option<Shard>,
        store: &Path,
        time: Duration,
    ) -> Options {
        Self::for_campaign(&campaign.into(), overrides, shard, store, time)
    }
}

impl Search {
    /// The released form of [`Self::for_campaign`].
    ///
    /// # Errors
    /// Returns the error of that function.
    #[inline]
    pub fn open(campaign: Campaign, options: Options) -> Result<Search, BatchError> {
        Self::for_campaign(campaign.into(), options)
    }
}

impl Workers {
    /// The released form of [`Self::run_seeds`].
    pub fn run<E>(
        self,
        seed_loop: &SeedLoop,
        recorder: &mut Recorder,
        plan_of: impl Fn(u64) -> Plan + Sync,
        store: impl Fn(&Plan, &Simulated, &mut RunReport) -> Result<(), E>,
        on_run: impl Fn(&Progress),
    ) -> Result<Summary, E> {
        let store = |plan: &hearsay_plan::v2::Plan, simulated: &Simulated, report: &mut RunReport| {
            store(&plan.clone().try_into().expect("the plan was frozen"), simulated, report)
        };
        self.run_seeds(seed_loop, recorder, |seed| plan_of(seed).into(), store, on_run)
    }
}

/// Lets a released callback change a current report.
fn with_released<T>(report: &mut hearsay_engine::internal::RunReport, change: impl FnOnce(&mut RunReport) -> T) -> T {
    let mut released = RunReport::from(report.clone());
    let result = change(&mut released);
    *report = released.into();
    result
}
