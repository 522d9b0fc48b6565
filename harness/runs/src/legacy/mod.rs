//! The released functions and methods that take a frozen plan. They convert it and call their
//! successors.

pub mod v2;

use std::path::Path;

use hearsay_engine::report::RunReport;
use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_plan::Plan;

use crate::RunsError;

/// The released form of [`v2::make_directory`].
///
/// # Errors
/// Returns the error of that function.
#[inline]
pub fn make_directory(store: &Path, plan: &Plan) -> Result<RunDirectory, RunsError> {
    v2::make_directory(store, &plan.into())
}

/// The released form of [`v2::write_reports`].
///
/// # Errors
/// Returns the error of that function.
#[inline]
pub fn write_reports(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    v2::write_reports(run, &plan.into(), report)
}

/// Returns the report of a stored run. If the run did not finish, its history is checked now.
///
/// # Errors
/// Returns an error if the run's files are unreadable or damaged.
#[inline]
pub fn stored_report(run: &RunDirectory) -> Result<RunReport, RunsError> {
    crate::internal::stored_report(run).map(Into::into)
}
