//! The successors of the items of the same names in the parent module. They accept every kind of fault.

use hearsay_analysis::shrink::{Anomaly, Budget};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::Problem;
use hearsay_plan::promises::{Promise, Scenario};
use hearsay_plan::v2::Plan;
use hearsay_support::convert_released;
use serde::Serialize;

use crate::promises::{Tally, internal as current};

/// A run that violates a model.
#[derive(Clone, Debug)]
pub struct Example {
    /// The violation.
    pub anomaly: Anomaly,
    /// The run's plan.
    pub plan: Plan,
    /// Whether the configuration allows it, and how many operations the verdict names.
    pub(crate) rank: (bool, usize),
}

impl From<Example> for current::Example {
    #[inline]
    fn from(value: Example) -> Self {
        let Example { anomaly, plan, rank } = value;
        current::Example { anomaly, plan: plan.into(), rank }
    }
}

impl From<current::Example> for Example {
    #[inline]
    fn from(value: current::Example) -> Self {
        let current::Example { anomaly, plan, rank } = value;
        Example { anomaly, plan: Plan::derived(plan), rank }
    }
}

/// The measurements of one model.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Measured {
    /// The model and its guarantee.
    #[serde(flatten)]
    pub promise: Promise,
    /// The verdicts of runs with synchronized clocks.
    pub clocks_agree: Tally,
    /// The verdicts of runs with skewed clocks.
    pub clocks_off: Tally,
    /// The violating run whose verdict names the fewest operations. A violated guarantee takes
    /// priority over an allowed violation.
    #[serde(skip)]
    pub example: Option<Example>,
}

convert_released!(
    Measured, current::Measured,
    same [promise, clocks_agree, clocks_off],
    example: example.map(Into::into),
);

/// The measurements of a configuration.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Measurement {
    /// The measurements of each model.
    pub models: Vec<Measured>,
    /// Problems that weaken the evidence, such as a crashed node or an ineffective fault.
    pub problems: Vec<Problem>,
}

convert_released!(
    Measurement, current::Measurement,
    same [problems],
    models: models.into_iter().map(Into::into).collect(),
);

impl Measured {
    /// Whether any run checked this model.
    #[inline]
    pub fn is_judged(&self) -> bool {
        current::Measured::from(self).is_judged()
    }

    /// Whether the model was violated although it is guaranteed.
    #[inline]
    pub fn is_broken(&self) -> bool {
        current::Measured::from(self).is_broken()
    }
}

impl Measurement {
    /// Returns a violation if a guarantee was violated or a node crashed, and `unknown` if a
    /// checked guarantee held in no run.
    #[inline]
    pub fn outcome(&self) -> Outcome {
        current::Measurement::from(self).outcome()
    }
}

/// Runs a scenario's campaigns, optionally for one workload only, with `count` seeds from `first`.
/// `on_run` is called after each run.
///
/// # Errors
/// Returns an error if the configuration is invalid.
#[inline]
pub fn measure_scenario(
    scenario: &Scenario,
    workload: Option<&str>,
    (first, count): (u64, u64),
    on_run: &(dyn Fn() + Sync),
) -> Result<Measurement, String> {
    current::measure_scenario(&scenario.into(), workload, (first, count), on_run).map(Into::into)
}

/// Shrinks the example's plan. The result expects the violation, so a run of it passes.
#[inline]
pub fn shrink(example: &Example, jobs: usize, budget: Budget) -> Plan {
    Plan::derived(current::shrink(&example.clone().into(), jobs, budget))
}
