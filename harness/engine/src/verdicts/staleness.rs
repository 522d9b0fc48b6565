//! Measures the staleness of a run whose campaign does not check the `staleness` model.

use hearsay_checkers::{Case, CheckOptions, STALENESS, measure_staleness};
use hearsay_plan::internal::Plan;
use hearsay_workloads::DataType;
use hearsay_workloads::internal::WorkloadSpec;

use crate::report::staleness::StalenessMeasurement;

/// Returns the measurement, unless the workload has no registers or the model already provides it.
pub(super) fn measurement(plan: &Plan, case: &Case, options: &CheckOptions) -> Option<StalenessMeasurement> {
    let has_registers =
        matches!(plan.workload, WorkloadSpec::Register(_)) || plan.workload.data_type() == Some(DataType::Cas);
    (has_registers && !plan.expect.contains_key(STALENESS))
        .then(|| StalenessMeasurement::new(measure_staleness(case, options)))
}
