//! The released items that take a frozen plan or campaign. They convert it and call their successors.

use std::path::Path;
use std::time::Duration;

use hearsay_engine::report::RunReport;
use hearsay_plan::Plan;
use hearsay_plan::campaign::Campaign;
use hearsay_plan::campaign::overrides::{Override, OverrideError};
use hearsay_sim::Simulated;

use crate::campaigns::{Chosen, Variation, choose_all};
use crate::explore::{Options, Search};
use crate::seeds::SeedLoop;
use crate::seeds::executors::{Executor, Job, JobResult, Simulator};
use crate::seeds::simulated::{Progress, Summary, Workers};
use crate::{BatchError, Recorder, Shard};

/// The released form of [`crate::campaigns::check_process_count`].
pub fn fits_processes(plan: &Plan) -> Result<(), BatchError> {
    crate::campaigns::check_process_count(&plan.into())
}

/// The released form of [`choose_all`]. It refuses a campaign that [`Chosen::campaign`] cannot hold.
pub fn choose<'a>(
    arguments: impl IntoIterator<Item = &'a String>,
    variation: Variation<'_>,
) -> Result<Vec<Chosen>, BatchError> {
    let all = choose_all(arguments, variation)?;
    for campaign in all.iter().filter_map(Chosen::loaded) {
        Campaign::try_from(campaign).map_err(OverrideError::Invalid)?;
    }
    Ok(all)
}

impl Options {
    /// The released form of [`Self::for_campaign`].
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

/// The released form of [`SimulatedJobs`](crate::seeds::executors::SimulatedJobs).
pub struct Simulations<P, S> {
    plan_of: P,
    store: S,
    simulator: Simulator,
}

impl<P, S> Simulations<P, S>
where
    P: Fn(&Job) -> Plan + Sync,
    S: Fn(&Job, &Plan, &Simulated, &mut RunReport) -> Result<(), String> + Sync,
{
    /// See [`SimulatedJobs::new`](crate::seeds::executors::SimulatedJobs::new).
    pub fn new(plan_of: P, store: S, store_all: bool) -> Result<Simulations<P, S>, BatchError> {
        Ok(Simulations { plan_of, store, simulator: Simulator::new(store_all)? })
    }
}

impl<P, S> Executor for Simulations<P, S>
where
    P: Fn(&Job) -> Plan + Sync,
    S: Fn(&Job, &Plan, &Simulated, &mut RunReport) -> Result<(), String> + Sync,
{
    fn execute(&self, job: &Job) -> Result<JobResult, BatchError> {
        let plan = (self.plan_of)(job);
        Ok(self
            .simulator
            .simulate(job, &(&plan).into(), |simulated, report| (self.store)(job, &plan, simulated, report)))
    }

    fn is_interrupted(&self) -> bool {
        self.simulator.is_interrupted()
    }
}
