//! Turns a failed run into a scenario that a person can read, and shrinks scenarios.
//!
//! ```text
//! events.rs  the faults and operations of a run, at their observed times
//! steps.rs   turns some of those events into steps
//! onset.rs   selects the events that the explanation names
//! keys.rs    selects the events that concern one violating key
//! passes.rs  removes steps
//! ```
//!
//! A scenario orders events, but it does not repeat their exact timing. Each scenario from here is therefore only a
//! candidate, until runs of it have reproduced the anomaly.

mod events;
mod keys;
mod onset;
mod passes;
mod steps;

use std::path::Path;
use std::time::Instant;

use hearsay_checkers::Case;
use hearsay_engine::store::{RunDirectory, load_case, load_json};
use hearsay_engine::{Records, RunReport};
use hearsay_plan::Plan;
use hearsay_sim::simulate;

use super::trial::Trial;
use super::{Anomaly, Simulator, Witness};
use events::Event;
use onset::NamedEvents;
use steps::Timing;

/// A run with more operations becomes a scenario with a background workload.
const OPERATIONS_MAX: usize = 200;

/// A run that has an anomaly.
pub struct FailedRun {
    plan: Plan,
    case: Case,
    records: Records,
    report: RunReport,
}

impl FailedRun {
    /// Loads a stored run. Returns `None` if one of its files is missing or damaged.
    pub fn load(path: &Path) -> Option<FailedRun> {
        let directory = RunDirectory::open(path);
        Some(FailedRun {
            plan: Plan::load(&directory.plan()).ok()?,
            case: load_case(path).ok()?,
            records: Records::load(&directory).ok()?,
            report: load_json(&directory.verdict()).ok()??,
        })
    }

    /// Simulates a plan. Returns `None` if its workload did not start.
    pub fn simulate(plan: &Plan, simulator: &Simulator) -> Option<FailedRun> {
        let simulated = simulate(plan, simulator.settings);
        let records = simulated.records();
        let report = simulated.build_report(plan, String::new(), String::new());
        Some(FailedRun { plan: plan.clone(), case: simulated.case?.ok()?, records, report })
    }

    /// Returns the report of the run.
    pub fn report(&self) -> &RunReport {
        &self.report
    }

    /// Returns scenarios that have only the operations on one violating key, or only the faults near the onset. The
    /// most promising come first.
    pub fn key_scenarios(&self, anomaly: &Anomaly) -> Vec<Plan> {
        if self.plan.is_scenario() {
            return Vec::new();
        }
        let named = NamedEvents::of(self, anomaly);
        let [listed, generated] = [NamedEvents::with_operations, NamedEvents::with_workload]
            .map(|scenarios| named.as_ref().map(scenarios).unwrap_or_default());
        let [condensed, complete] = keys::scenarios(self, anomaly);

        let mut distinct = Vec::new();
        for plan in [listed, condensed, generated, complete].concat() {
            if !distinct.contains(&plan) {
                distinct.push(plan);
            }
        }
        distinct
    }

    /// Returns scenarios for the entire run. The first list its operations, and the last generates new ones.
    pub fn scenarios(&self, anomaly: &Anomaly) -> Vec<Plan> {
        if self.plan.is_scenario() {
            return vec![steps::with_only(self.plan.clone(), anomaly)];
        }
        let faults = events::faults(self);
        let operations = events::operations(self);
        let listed = operations.filter(|operations| operations.len() <= OPERATIONS_MAX);
        // An operation that began during an injection may have met the fault.
        let orders = [faults.clone(), events::at_planned_times(&self.plan, faults.clone())];
        let listed =
            listed.into_iter().flat_map(|operations| orders.clone().map(|it| [it, operations.clone()].concat()));
        let generated = (self.plan.workload.command().is_none()).then(|| [faults, events::workload(self)].concat());
        let scenario = |events: Vec<Event>| steps::scenario(self, anomaly, events, Timing::EXACT);
        let mut scenarios = Vec::from_iter(listed.chain(generated).filter_map(scenario));
        let order = |plan: &Plan| Vec::from_iter(plan.steps.iter().map(|step| std::mem::discriminant(&step.task)));
        scenarios.dedup_by(|later, earlier| order(later) == order(earlier));
        scenarios
    }
}

/// A [`Trial`] that simulates a plan with several seeds.
pub struct Seeds<'a> {
    /// The simulator.
    pub simulator: &'a Simulator,
    /// The number of seeds, which start at 1.
    pub count: u32,
    /// The number of those seeds that must reproduce the anomaly.
    pub needed: u32,
}

impl Seeds<'_> {
    /// Returns the number of seeds that reproduce the anomaly, and the number of seeds that ran. Only the first seed
    /// runs after the time `until`.
    pub fn count_failures(&self, plan: &Plan, anomaly: &Anomaly, until: Option<Instant>) -> (u32, u32) {
        let mut failures = 0;
        let mut runs = 0;
        for witness in self.witnesses(plan, anomaly) {
            failures += u32::from(witness.is_some());
            runs += 1;
            if until.is_some_and(|until| Instant::now() >= until) {
                break;
            }
        }
        (failures, runs)
    }

    fn witnesses(&self, plan: &Plan, anomaly: &Anomaly) -> impl Iterator<Item = Option<Witness>> {
        (1..=self.count.into()).map(move |seed| {
            let mut plan = plan.changed(|plan| plan.seed = seed);
            plan.fit_to_steps();
            self.simulator.shows(&plan, anomaly)
        })
    }
}

impl Trial for Seeds<'_> {
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        let mut shown = 0;
        let mut missed = 0;
        for witness in self.witnesses(plan, anomaly) {
            *(if witness.is_some() { &mut shown } else { &mut missed }) += 1;
            if shown >= self.needed || missed > self.count - self.needed {
                return witness;
            }
        }
        None
    }

    fn variations_max(&self) -> u64 {
        1
    }
}
