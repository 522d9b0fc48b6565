//! The successors of the items that take a plan or a report. They accept every kind of fault, and use
//! the recorded facts of a run.

use std::path::{Path, PathBuf};

use hearsay_engine::facts::Facts;
use hearsay_engine::report::RunReport;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::v2::Plan;

use crate::legacy::search::search_api;
use crate::shrink::anomaly::Found;
use crate::shrink::{Anomaly, Choice, NothingToShrink, PlanSize, RealProcesses, Shrunk, Witness};

search_api!(impl Search<'_>);

#[inline]
fn freeze(plan: &CurrentPlan) -> Plan {
    Plan::derived(plan.clone())
}

/// Returns all anomalies of a run, most important first: node crashes, safety violations, liveness
/// violations, and a failure to recover.
#[inline]
pub fn anomalies_of(report: &RunReport, facts: &Facts) -> Vec<Found> {
    current::anomalies_of(&report.into(), facts)
}

/// Returns the anomaly to shrink. An exit is identified by its signature, even if `restarts` reports it.
///
/// # Errors
/// Returns an error if the run has no unexpected anomaly, or none that matches `choice`.
#[inline]
pub fn choose(run: &str, report: &RunReport, facts: &Facts, choice: &Choice) -> Result<Anomaly, NothingToShrink> {
    current::choose(run, &report.into(), facts, choice)
}

/// Renders the result as text. `plan` is the shrunk plan.
#[inline]
pub fn render(shrunk: &Shrunk, plan: &Plan) -> String {
    current::render(shrunk, &plan.into())
}

/// Returns the plan with at least `least_ms` between consecutive event times.
#[inline]
pub fn with_more_time(plan: &Plan, least_ms: u64) -> Plan {
    Plan::derived(current::with_more_time(&plan.into(), least_ms))
}

impl Anomaly {
    /// Returns whether a run has this anomaly.
    #[inline]
    pub fn occurs_in(&self, report: &RunReport, facts: &Facts) -> bool {
        self.is_found_in(&report.into(), facts)
    }
}

impl PlanSize {
    /// Measures a plan.
    #[inline]
    pub fn for_plan(plan: &Plan) -> PlanSize {
        Self::from_plan(&plan.into())
    }
}

impl RealProcesses {
    /// Runs a plan once and stores the run under `store`. Returns `None` if the run could not be
    /// executed or was killed at the deadline.
    #[inline]
    pub fn run(&self, plan: &Path, store: &Path) -> Option<(RunDirectory, RunReport)> {
        self.run_plan_file(plan, store).map(|(directory, report)| (directory, report.into()))
    }

    /// Registers a stored run of `plan` in `folder`. Its anomaly then need not be reproduced, which
    /// could take most of the budget.
    #[inline]
    pub fn with_stored_run(self, plan: Plan, folder: PathBuf) -> Self {
        self.with_original_run(plan.into(), folder)
    }
}
