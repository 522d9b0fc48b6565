//! The released measurements, whose examples hold a frozen plan. They are converted from their
//! successors in [`v2`].

pub mod v2;

use hearsay_analysis::shrink::{Anomaly, Budget};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::Problem;
use hearsay_plan::Plan;
use hearsay_plan::promises::{Configuration, Promise, Scenario};
use serde::Serialize;

use crate::promises::Tally;

/// The frozen form of [`v2::Example`].
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct Example {
    pub anomaly: Anomaly,
    pub plan: Plan,
    rank: (bool, usize),
}

/// The frozen form of [`v2::Measured`].
#[derive(Clone, Debug, Serialize)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct Measured {
    #[serde(flatten)]
    pub promise: Promise,
    pub clocks_agree: Tally,
    pub clocks_off: Tally,
    #[serde(skip)]
    pub example: Option<Example>,
}

/// The frozen form of [`v2::Measurement`].
#[derive(Clone, Debug, Serialize)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct Measurement {
    pub models: Vec<Measured>,
    pub problems: Vec<Problem>,
}

impl From<Example> for v2::Example {
    #[inline]
    fn from(Example { anomaly, plan, rank }: Example) -> v2::Example {
        v2::Example { anomaly, plan: plan.into(), rank }
    }
}

impl From<Measured> for v2::Measured {
    #[inline]
    fn from(Measured { promise, clocks_agree, clocks_off, example }: Measured) -> v2::Measured {
        v2::Measured { promise, clocks_agree, clocks_off, example: example.map(Into::into) }
    }
}

impl TryFrom<v2::Measured> for Measured {
    type Error = String;

    #[inline]
    fn try_from(v2::Measured { promise, clocks_agree, clocks_off, example }: v2::Measured) -> Result<Measured, String> {
        let freeze = |v2::Example { anomaly, plan, rank }| plan.try_into().map(|plan| Example { anomaly, plan, rank });
        Ok(Measured { promise, clocks_agree, clocks_off, example: example.map(freeze).transpose()? })
    }
}

impl Measured {
    /// See [`v2::Measured::is_judged`].
    #[inline]
    pub fn is_judged(&self) -> bool {
        v2::Measured::from(self.clone()).is_judged()
    }

    /// See [`v2::Measured::is_broken`].
    #[inline]
    pub fn is_broken(&self) -> bool {
        v2::Measured::from(self.clone()).is_broken()
    }
}

impl Measurement {
    /// See [`v2::Measurement::outcome`].
    #[inline]
    pub fn outcome(&self) -> Outcome {
        self.to_v2().outcome()
    }

    #[inline]
    fn to_v2(&self) -> v2::Measurement {
        let Measurement { models, problems } = self.clone();
        v2::Measurement { models: models.into_iter().map(Into::into).collect(), problems }
    }
}

/// Returns the reference page of the guarantees, with the measurements of these configurations.
#[inline]
pub fn page(measured: &[(Configuration, Measurement)], seeds: u64) -> String {
    let current =
        measured.iter().map(|(configuration, measurement)| (configuration.into(), measurement.to_v2().into()));
    crate::promises::internal::page(&Vec::from_iter(current), seeds)
}

/// Runs the campaigns like [`measure_scenario`], for a scenario without further faults.
///
/// # Errors
/// Returns an error if the configuration is invalid.
#[inline]
pub fn measure(
    configuration: &Configuration,
    workload: Option<&str>,
    seeds: (u64, u64),
    on_run: &(dyn Fn() + Sync),
) -> Result<Measurement, String> {
    measure_scenario(&configuration.clone().into(), workload, seeds, on_run)
}

/// The released form of [`v2::measure_scenario`].
///
/// # Errors
/// Returns the error of that function, or an error if an example needs [`v2::Example`].
#[inline]
pub fn measure_scenario(
    scenario: &Scenario,
    workload: Option<&str>,
    seeds: (u64, u64),
    on_run: &(dyn Fn() + Sync),
) -> Result<Measurement, String> {
    let v2::Measurement { models, problems } = v2::measure_scenario(scenario, workload, seeds, on_run)?;
    Ok(Measurement { models: models.into_iter().map(Measured::try_from).collect::<Result<_, _>>()?, problems })
}

/// The released form of [`v2::shrink`].
#[inline]
pub fn shrink(example: &Example, jobs: usize, budget: Budget) -> Plan {
    v2::shrink(&example.clone().into(), jobs, budget).try_into().expect("shrinking adds no kind of fault")
}

/// Every configuration on the page.
#[inline]
pub fn all_cells() -> Vec<Configuration> {
    crate::promises::internal::all_cells().into_iter().map(Into::into).collect()
}
