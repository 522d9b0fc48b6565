//! Runs a candidate plan and checks whether it still reproduces the anomaly.

use hearsay_plan::v2::Plan;
use hearsay_sim::Settings;
use hearsay_sim::v2::simulate;

use super::witness::{needs_report, witness_from_report, witness_with_records};
use super::{Anomaly, Witness};

/// An environment in which candidate plans run.
pub trait Trial: Sync {
    /// Runs the plan and returns a witness if the anomaly occurs.
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness>;

    /// The maximum useful number of variations of a candidate.
    fn variations_max(&self) -> u64 {
        u64::MAX
    }
}

pub(super) mod released {
    use super::{Anomaly, Witness};

    /// The released form of [`v2::Trial`](super::Trial).
    pub trait Trial: Sync {
        /// Runs the plan and returns a witness if the anomaly occurs.
        fn shows(&self, plan: &hearsay_plan::Plan, anomaly: &Anomaly) -> Option<Witness>;

        /// The maximum useful number of variations of a candidate.
        fn variations_max(&self) -> u64 {
            u64::MAX
        }
    }
}

/// The trial of a search, and the function that receives each accepted plan. A search that began
/// with a frozen plan passes frozen plans to both.
#[derive(Clone, Copy)]
pub(super) enum Caller<'a> {
    Current(&'a dyn Trial, &'a (dyn Fn(&Plan, u64) + Sync)),
    Released(&'a dyn released::Trial, &'a (dyn Fn(&hearsay_plan::Plan, u64) + Sync)),
}

impl Caller<'_> {
    pub(super) fn shows(self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        match self {
            Caller::Current(trial, _) => trial.shows(plan, anomaly),
            Caller::Released(trial, _) => trial.shows(&freeze(plan), anomaly),
        }
    }

    pub(super) fn variations_max(self) -> u64 {
        match self {
            Caller::Current(trial, _) => trial.variations_max(),
            Caller::Released(trial, _) => trial.variations_max(),
        }
    }

    pub(super) fn on_kept(self, plan: &Plan, tried: u64) {
        match self {
            Caller::Current(_, on_kept) => on_kept(plan, tried),
            Caller::Released(_, on_kept) => on_kept(&freeze(plan), tried),
        }
    }
}

/// Converts a plan that was derived from a frozen plan.
pub(super) fn freeze(plan: &Plan) -> hearsay_plan::Plan {
    plan.clone().try_into().expect("shrinking adds no kind of fault")
}

/// A [`Trial`] that runs plans in the simulator.
#[derive(Clone, Copy, Debug, Default)]
pub struct Simulator {
    /// The simulator's settings.
    pub settings: Settings,
}

impl Trial for Simulator {
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        let simulated = simulate(plan, self.settings);
        let case = simulated.case.as_ref().and_then(|case| case.as_ref().ok());
        let ended = simulated.ran.phases.last().map_or(0, |phase| phase.to);
        let events = simulated.ran.simulation.as_ref().map_or(0, |simulation| simulation.events);
        let witness = if needs_report(plan, anomaly) {
            witness_from_report(plan, &simulated.to_report(plan, String::new(), String::new()), anomaly)?
        } else {
            witness_with_records(plan, case, &simulated.records(), ended, &simulated.ran.problems, anomaly)?
        };
        Some(Witness { events, ..witness })
    }
}
