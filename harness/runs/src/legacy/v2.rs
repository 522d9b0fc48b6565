//! The successors of the items that take a plan. They accept every kind of fault.

use std::path::Path;

use hearsay_engine::report::RunReport;
use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_plan::v2::Plan;

use crate::{RunsError, Violation};

/// Creates the directory of a run. Under sudo, the new directories are assigned to the calling
/// user. This suffices, because the owner of a directory can replace its files.
///
/// # Errors
/// Returns an error if the store is not writable.
#[inline]
pub fn make_directory(store: &Path, plan: &Plan) -> Result<RunDirectory, RunsError> {
    crate::internal::make_directory(store, &plan.into())
}

/// Writes the JSON, text and HTML reports of a run. A failure to render the HTML page becomes a
/// note in the other two and does not affect the verdict.
///
/// # Errors
/// Returns an error if `verdict.json` or `report.txt` cannot be written.
#[inline]
pub fn write_reports(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    report.update(|report| crate::internal::write_reports(run, &plan.into(), report))
}

impl Violation {
    /// Locates the violation of a model, or by default the most important violation of the run.
    ///
    /// # Errors
    /// Returns an error if the run has no such violation, or if its files are damaged.
    #[inline]
    pub fn find(run: &RunDirectory, report: &RunReport, model: Option<&str>) -> Result<Violation, RunsError> {
        Self::select(run, &report.into(), model)
    }
}
