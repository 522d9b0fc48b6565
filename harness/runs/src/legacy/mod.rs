//! The released functions and methods that take a frozen plan. They convert it and call their
//! successors.

use std::path::Path;

use hearsay_engine::report::RunReport;
use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_plan::Plan;

use crate::RunsError;

/// The released form of [`v2::make_directory`].
///
/// # Errors
/// Returns the error of that function.
pub fn make_directory(store: &Path, plan: &Plan) -> Result<RunDirectory, RunsError> {
    v2::make_directory(store, &plan.into())
}

/// The released form of [`v2::write_reports`].
///
/// # Errors
/// Returns the error of that function.
pub fn write_reports(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    v2::write_reports(run, &plan.into(), report)
}

/// The successors of the items that take a plan. They accept every kind of fault.
pub mod v2 {
    pub use crate::internal::{make_directory, write_reports};
}
