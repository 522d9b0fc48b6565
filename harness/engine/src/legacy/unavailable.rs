//! The kinds of faults that a plan contains but the machine cannot inject, such as `links` without
//! access to a TUN device.
//!
//! The environment stores them in the run's directory. The report shows them as an `unknown`
//! verdict of the check [`FAULT_INJECTION`], which fails the run only after [`require_faults`].

use std::collections::BTreeMap;

use hearsay_plan::v2::Plan;

use crate::internal::UnavailableFaults;
use crate::report::{JudgedVerdict, RunReport};
use crate::store::{RunDirectory, StoreError};

pub use crate::internal::FAULT_INJECTION;

/// Stores the reason why each kind of fault is unavailable. Kinds that the plan does not contain
/// are omitted.
///
/// # Errors
/// Returns an error if the file cannot be written.
#[inline]
pub fn save(plan: &Plan, run: &RunDirectory, reasons: BTreeMap<&str, String>) -> Result<(), StoreError> {
    UnavailableFaults::save(&plan.into(), run, reasons)
}

/// Makes the outcome `unknown` if a kind of fault was unavailable. A worse outcome remains.
#[inline]
pub fn require_faults(report: &mut RunReport) {
    report.update(crate::internal::RunReport::require_faults);
}

/// Returns each kind of fault that a run could not inject, with the explanation.
pub fn unavailable_faults(verdicts: &[JudgedVerdict]) -> impl Iterator<Item = (&str, &str)> {
    let verdicts = verdicts.iter().map(|judged| &judged.verdict).filter(|verdict| verdict.checker == FAULT_INJECTION);
    verdicts
        .flat_map(|verdict| verdict.kinds.iter().zip(&verdict.explanation))
        .map(|(found, explanation)| (found.kind.as_str(), explanation.as_str()))
}
