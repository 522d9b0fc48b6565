//! Runs a candidate plan and checks whether it still reproduces the anomaly.

use hearsay_plan::Plan;
use hearsay_sim::{Settings, simulate};

use super::witness::{needs_report, witness_from_report, witness_with_records};
use super::{Anomaly, RealProcesses, Witness};

/// An environment in which candidate plans run.
pub trait Trial: Sync {
    /// Runs the plan and returns a witness if the anomaly occurs.
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness>;

    /// Returns this trial if it runs plans on real processes, where several candidates race each other.
    fn on_real_processes(&self) -> Option<&RealProcesses> {
        None
    }

    /// The maximum useful number of variations of a candidate.
    fn variations_max(&self) -> u64 {
        u64::MAX
    }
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
            witness_from_report(plan, &simulated.build_report(plan, String::new(), String::new()), anomaly)?
        } else {
            witness_with_records(plan, case, &simulated.records(), ended, &simulated.ran.problems, anomaly)?
        };
        Some(Witness { events, ..witness })
    }
}
