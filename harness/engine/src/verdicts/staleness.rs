//! Measures the staleness of a run whose campaign does not check the `staleness` model.
//!
//! The figures are the evidence of an additional verdict, because `RunReport` cannot gain a field. That
//! verdict does not count as a check.

use hearsay_checkers::{Case, CheckOptions, STALENESS, measure_staleness};
use hearsay_plan::internal::Plan;
use hearsay_workloads::{DataType, Expectation, WorkloadSpec};

use crate::exit::Outcome;
use crate::report::JudgedVerdict;

/// The evidence that marks a measurement.
const MEASURED_ONLY: &str = "measured_only";

impl JudgedVerdict {
    /// Returns whether this entry only carries figures, and is not the result of a check.
    pub fn is_measurement(&self) -> bool {
        self.expectation == Expectation::Any && self.verdict.evidence.contains_key(MEASURED_ONLY)
    }
}

/// Returns the measurement, unless the workload has no registers or the model already provides it.
pub(super) fn measurement(plan: &Plan, case: &Case, options: &CheckOptions) -> Option<JudgedVerdict> {
    let has_registers =
        matches!(plan.workload, WorkloadSpec::Register(_)) || plan.workload.data_type() == Some(DataType::Cas);
    (has_registers && !plan.expect.contains_key(STALENESS)).then(|| {
        let mut verdict = measure_staleness(case, options);
        verdict.evidence.insert(MEASURED_ONLY.to_owned(), 1.0);
        JudgedVerdict { expectation: Expectation::Any, outcome: Outcome::AsExpected, verdict }
    })
}
