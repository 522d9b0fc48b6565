//! The released items that take a frozen plan. They convert it and call their successors in [`v2`].

pub mod v2;

use std::path::PathBuf;

use hearsay_checkers::Case;
use hearsay_engine::Records;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::{Problem, RunReport};
use hearsay_plan::Plan;

use crate::legacy::search::search_api;
use crate::shrink::anomaly::{Choice, Found, NothingToShrink};
use crate::shrink::{Anomaly, PlanSize, RealProcesses, Shrunk, Witness};

search_api!(impl<'a> Search<'a>);

/// Converts a plan that was derived from a frozen plan.
#[inline]
fn freeze(plan: &CurrentPlan) -> Plan {
    hearsay_plan::v2::Plan::derived(plan.clone()).try_into().expect("shrinking adds no kind of fault")
}

/// The released form of [`v2::anomalies_of`].
#[inline]
pub fn anomalies_of(report: &RunReport) -> Vec<Found> {
    v2::anomalies_of(report, &Facts::from_old_report(report))
}

/// The released form of [`v2::choose`].
#[inline]
pub fn choose(run: &str, report: &RunReport, choice: &Choice) -> Result<Anomaly, NothingToShrink> {
    v2::choose(run, report, &Facts::from_old_report(report), choice)
}

/// The released form of [`v2::render`].
#[inline]
pub fn render(shrunk: &Shrunk, plan: &Plan) -> String {
    v2::render(shrunk, &plan.into())
}

/// The released form of [`v2::with_more_time`].
#[inline]
pub fn with_more_time(plan: &Plan, least_ms: u64) -> Plan {
    freeze(&current::with_more_time(&plan.into(), least_ms))
}

/// Looks for the anomaly like [`witness_with_records`], but only in the case and the problems.
#[inline]
pub fn witness_of(
    plan: &Plan,
    case: Option<&Case>,
    ended: u64,
    problems: &[Problem],
    anomaly: &Anomaly,
) -> Option<Witness> {
    witness_with_records(&plan.into(), case, &Records::default(), ended, problems, anomaly)
}

/// Looks for the anomaly in a run's case and problems. `ended` is the end of the run in
/// nanoseconds.
#[inline]
pub fn witness_with_records(
    plan: &hearsay_plan::v2::Plan,
    case: Option<&Case>,
    records: &Records,
    ended: u64,
    problems: &[Problem],
    anomaly: &Anomaly,
) -> Option<Witness> {
    current::witness_with_records(&plan.into(), case, records, ended, problems, anomaly)
}

impl PlanSize {
    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn of(plan: &Plan) -> PlanSize {
        Self::for_plan(&plan.into())
    }
}

impl RealProcesses {
    /// The released form of [`Self::with_stored_run`].
    #[inline]
    pub fn with_stored(self, plan: Plan, folder: PathBuf) -> Self {
        self.with_stored_run(plan.into(), folder)
    }
}
