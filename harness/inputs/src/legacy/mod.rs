//! The released functions that take a released workload.

use hearsay_checkers::{CheckOptions, Verdict};
use hearsay_engine::store::RunDirectory;
use hearsay_workloads::WorkloadSpec;

/// Checks the history of a run against the model program of its workload. Returns `None` if the
/// workload has no model program.
#[inline]
pub fn check_run(workload: &WorkloadSpec, directory: &RunDirectory, options: &CheckOptions) -> Option<Verdict> {
    crate::model_program::internal::check_run(&workload.into(), directory, options)
}

/// Checks that the model program of a custom workload starts, and that it responds to a query for
/// each kind of operation. Other workloads have no model program and pass.
///
/// The operations are sent as indeterminate, because their results are not known yet.
///
/// # Errors
/// Returns the first failure, with a `help:` line.
#[inline]
pub fn verify_model(workload: &WorkloadSpec) -> Result<(), String> {
    crate::model_program::internal::verify_model(&workload.into())
}
