//! Executes single runs for the [`pool`](crate::seeds::pool): in child processes, or in the simulator.

use std::process::Command;

use hearsay_engine::report::RunReport;
use hearsay_report::batch::matrix::Operations;
use hearsay_sim::Simulated;

use super::with_released;
use crate::BatchError;
use crate::seeds::jobs::{self as current, Simulator};

pub use crate::seeds::jobs::{Job, Processes};

/// The result of a job.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum JobResult {
    /// The run has a report. Its operations are counted only if the executor was asked to.
    Reported(Box<RunReport>, Operations),
    /// The run ended without a report, for this reason.
    Crashed(String),
    /// A signal ended the run before it had a report.
    Cancelled,
}

impl From<JobResult> for current::JobResult {
    #[inline]
    fn from(result: JobResult) -> Self {
        match result {
            JobResult::Reported(report, operations) => Self::Reported(Box::new((*report).into()), operations),
            JobResult::Crashed(reason) => Self::Crashed(reason),
            JobResult::Cancelled => Self::Cancelled,
        }
    }
}

impl From<current::JobResult> for JobResult {
    #[inline]
    fn from(result: current::JobResult) -> Self {
        match result {
            current::JobResult::Reported(report, operations) => Self::Reported(Box::new((*report).into()), operations),
            current::JobResult::Crashed(reason) => Self::Crashed(reason),
            current::JobResult::Cancelled => Self::Cancelled,
        }
    }
}

/// Executes jobs on several threads.
pub trait Executor: Sync {
    /// Executes one job. An error ends the batch.
    fn execute(&self, job: &Job) -> Result<JobResult, BatchError>;

    /// Returns whether a signal asked the batch to stop.
    fn is_interrupted(&self) -> bool;
}

/// Lets current code use a released executor.
pub(super) struct Adapter<'a>(pub(super) &'a dyn Executor);

impl current::Executor for Adapter<'_> {
    #[inline]
    fn execute(&self, job: &Job) -> Result<current::JobResult, BatchError> {
        self.0.execute(job).map(Into::into)
    }

    #[inline]
    fn is_interrupted(&self) -> bool {
        self.0.is_interrupted()
    }
}

impl<C: Fn(&Job) -> Command + Sync> Executor for Processes<C> {
    #[inline]
    fn execute(&self, job: &Job) -> Result<JobResult, BatchError> {
        current::Executor::execute(self, job).map(Into::into)
    }

    #[inline]
    fn is_interrupted(&self) -> bool {
        current::Executor::is_interrupted(self)
    }
}

/// Defines the simulating executor for one released form of a plan.
macro_rules! simulated_jobs {
    ($Name:ident, $Plan:ty) => {
        /// Executes each job in the simulator. It stores the runs that were not as expected, and the runs
        /// that are the counterexamples of a matrix.
        pub struct $Name<P, S> {
            plan_of: P,
            store: S,
            simulator: Simulator,
        }

        impl<P, S> $Name<P, S>
        where
            P: Fn(&Job) -> $Plan + Sync,
            S: Fn(&Job, &$Plan, &Simulated, &mut RunReport) -> Result<(), String> + Sync,
        {
            /// Creates the executor. This blocks signals, so it must be called before any thread starts.
            /// `store` writes a run to the store and records its directory in the report.
            #[inline]
            pub fn new(plan_of: P, store: S, store_all: bool) -> Result<$Name<P, S>, BatchError> {
                Ok($Name { plan_of, store, simulator: Simulator::new(store_all)? })
            }
        }

        impl<P, S> Executor for $Name<P, S>
        where
            P: Fn(&Job) -> $Plan + Sync,
            S: Fn(&Job, &$Plan, &Simulated, &mut RunReport) -> Result<(), String> + Sync,
        {
            #[inline]
            fn execute(&self, job: &Job) -> Result<JobResult, BatchError> {
                let plan = (self.plan_of)(job);
                let store = |simulated: &Simulated, report: &mut _| {
                    with_released(report, |report| (self.store)(job, &plan, simulated, report))
                };
                Ok(self.simulator.simulate(job, &(&plan).into(), store).into())
            }

            #[inline]
            fn is_interrupted(&self) -> bool {
                self.simulator.is_interrupted()
            }
        }
    };
}

simulated_jobs!(Simulations, hearsay_plan::Plan);
simulated_jobs!(SimulatedJobs, hearsay_plan::v2::Plan);

/// Records that a run's files could not be written. The run no longer passes, but a violation
/// remains a violation.
#[inline]
pub fn record_store_failure(report: &mut RunReport, message: String) {
    report.update(|report| current::record_store_failure(report, message));
}
