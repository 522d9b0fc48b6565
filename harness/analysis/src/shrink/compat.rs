//! The released items that take a frozen plan. They convert it and call their successors in [`v2`].

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use hearsay_checkers::Case;
use hearsay_engine::Records;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::{Problem, RunReport};
use hearsay_plan::Plan;

use super::anomaly::{Choice, Found, NothingToShrink};
use super::trial::{Caller, freeze};
use super::{Anomaly, Budget, Ended, PlanSize, RealProcesses, Shrunk, Simulator, Witness, v2, witness_with_records};

pub use super::trial::released::Trial;

/// The released form of [`v2::anomalies_of`].
pub fn anomalies_of(report: &RunReport) -> Vec<Found> {
    v2::anomalies_of(report, &Facts::from_old_report(report))
}

/// The released form of [`v2::choose`].
pub fn choose(run: &str, report: &RunReport, choice: &Choice) -> Result<Anomaly, NothingToShrink> {
    v2::choose(run, report, &Facts::from_old_report(report), choice)
}

/// The released form of [`v2::render`].
pub fn render(shrunk: &Shrunk, plan: &Plan) -> String {
    v2::render(shrunk, &plan.into())
}

/// The released form of [`v2::with_more_time`].
pub fn with_more_time(plan: &Plan, least_ms: u64) -> Plan {
    freeze(&v2::with_more_time(&plan.into(), least_ms))
}

/// Looks for the anomaly like [`witness_with_records`], but only in the case and the problems.
pub fn witness_of(
    plan: &Plan,
    case: Option<&Case>,
    ended: u64,
    problems: &[Problem],
    anomaly: &Anomaly,
) -> Option<Witness> {
    witness_with_records(&plan.into(), case, &Records::default(), ended, problems, anomaly)
}

impl PlanSize {
    /// The released form of [`Self::for_plan`].
    pub fn of(plan: &Plan) -> PlanSize {
        Self::for_plan(&plan.into())
    }
}

impl RealProcesses {
    /// The released form of [`Self::with_stored_run`].
    pub fn with_stored(self, plan: Plan, folder: PathBuf) -> Self {
        self.with_stored_run(plan.into(), folder)
    }
}

impl Trial for Simulator {
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        v2::Trial::shows(self, &plan.into(), anomaly)
    }

    fn variations_max(&self) -> u64 {
        v2::Trial::variations_max(self)
    }
}

impl Trial for RealProcesses {
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        v2::Trial::shows(self, &plan.into(), anomaly)
    }

    fn variations_max(&self) -> u64 {
        v2::Trial::variations_max(self)
    }
}

/// The released form of [`v2::Search`].
pub struct Search<'a> {
    search: v2::Search<'a>,
    best: Plan,
}

impl<'a> Search<'a> {
    /// See [`v2::Search::begin`].
    pub fn begin(
        trial: &'a dyn Trial,
        anomaly: &'a Anomaly,
        plan: &Plan,
        (jobs, seeds): (usize, u64),
        budget: Budget,
        on_kept: &'a (dyn Fn(&Plan, u64) + Sync),
    ) -> Option<Search<'a>> {
        let search =
            v2::Search::begin_for(Caller::Released(trial, on_kept), anomaly, &plan.into(), (jobs, seeds), budget)?;
        Some(Search { best: freeze(search.best()), search })
    }

    /// See [`v2::Search::run`].
    pub fn run(&mut self) {
        self.search.run();
        self.best = freeze(self.search.best());
    }

    /// See [`v2::Search::into_plan`].
    pub fn into_plan(self, anomaly: &Anomaly) -> (Plan, Ended) {
        let (plan, ended) = self.search.into_plan(anomaly);
        (freeze(&plan), ended)
    }

    /// See [`v2::Search::best`].
    pub fn best(&self) -> &Plan {
        &self.best
    }

    /// See [`v2::Search::end_on`].
    pub fn end_on(&mut self, stop: Arc<AtomicBool>) {
        self.search.end_on(stop);
    }

    /// See [`v2::Search::is_interrupted`].
    pub fn is_interrupted(&self) -> bool {
        self.search.is_interrupted()
    }

    /// See [`v2::Search::tried`].
    pub fn tried(&self) -> u64 {
        self.search.tried()
    }

    /// See [`v2::Search::kept`].
    pub fn kept(&self) -> u64 {
        self.search.kept()
    }

    /// See [`v2::Search::is_cut_off`].
    pub fn is_cut_off(&self) -> bool {
        self.search.is_cut_off()
    }
}
