//! The released items that take a frozen plan. They convert it and call their successors in [`v2`].

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use hearsay_checkers::Case;
use hearsay_engine::Records;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::{Problem, RunReport};
use hearsay_plan::Plan;
use hearsay_plan::internal::Plan as CurrentPlan;

use crate::shrink::anomaly::{Choice, Found, NothingToShrink};
use crate::shrink::{
    Anomaly, Budget, Ended, PlanSize, RealProcesses, Shrunk, Simulator, Witness, witness_with_records,
};

/// The released form of [`v2::Trial`].
pub trait Trial: Sync {
    /// Runs the plan and returns a witness if the anomaly occurs.
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness>;

    /// The maximum useful number of variations of a candidate.
    fn variations_max(&self) -> u64 {
        u64::MAX
    }
}

/// Passes frozen plans to a released trial.
struct Adapter<'a>(&'a dyn Trial);

impl v2::Trial for Adapter<'_> {
    fn shows(&self, plan: &CurrentPlan, anomaly: &Anomaly) -> Option<Witness> {
        self.0.shows(&freeze(plan), anomaly)
    }

    fn variations_max(&self) -> u64 {
        self.0.variations_max()
    }
}

/// The trial of a [`Search`] between two calls.
struct Idle;

impl v2::Trial for Idle {
    fn shows(&self, _plan: &CurrentPlan, _anomaly: &Anomaly) -> Option<Witness> {
        unreachable!("an idle search tries no plan")
    }
}

fn ignore_plan(_plan: &CurrentPlan, _tried: u64) {}

/// Converts a plan that was derived from a frozen plan.
fn freeze(plan: &CurrentPlan) -> Plan {
    plan.clone().try_into().expect("shrinking adds no kind of fault")
}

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

const NO_PANIC: &str = "the search has not panicked";

/// The released form of [`v2::Search`].
pub struct Search<'a> {
    // The search gets an `Adapter` only during a call. A boxed adapter would have a destructor, which
    // would extend the borrows of a released program.
    idle: Option<v2::Search<'a>>,
    trial: &'a dyn Trial,
    anomaly: &'a Anomaly,
    on_kept: &'a (dyn Fn(&Plan, u64) + Sync),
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
        let adapter = Adapter(trial);
        let report = |plan: &CurrentPlan, tried| on_kept(&freeze(plan), tried);
        let search = v2::Search::begin(&adapter, anomaly, &plan.into(), (jobs, seeds), budget, &report)?;

        let best = freeze(search.best());
        Some(Search { idle: Some(search.with_arguments(&Idle, anomaly, &ignore_plan)), trial, anomaly, on_kept, best })
    }

    /// Passes the search to `work`, with the program's trial and callback.
    fn resume<T>(&mut self, work: impl FnOnce(v2::Search<'_>) -> T) -> T {
        let idle = self.idle.take().expect(NO_PANIC);
        let report = |plan: &CurrentPlan, tried| (self.on_kept)(&freeze(plan), tried);
        work(idle.with_arguments(&Adapter(self.trial), self.anomaly, &report))
    }

    fn idle(&self) -> &v2::Search<'a> {
        self.idle.as_ref().expect(NO_PANIC)
    }

    /// See [`v2::Search::run`].
    pub fn run(&mut self) {
        let anomaly = self.anomaly;
        self.idle = Some(self.resume(|mut search| {
            search.run();
            search.with_arguments(&Idle, anomaly, &ignore_plan)
        }));
        self.best = freeze(self.idle().best());
    }

    /// See [`v2::Search::into_plan`].
    pub fn into_plan(mut self, anomaly: &Anomaly) -> (Plan, Ended) {
        let (plan, ended) = self.resume(|search| search.into_plan(anomaly));
        (freeze(&plan), ended)
    }

    /// See [`v2::Search::best`].
    pub fn best(&self) -> &Plan {
        &self.best
    }

    /// See [`v2::Search::end_on`].
    pub fn end_on(&mut self, stop: Arc<AtomicBool>) {
        self.idle.as_mut().expect(NO_PANIC).end_on(stop);
    }

    /// See [`v2::Search::is_interrupted`].
    pub fn is_interrupted(&self) -> bool {
        self.idle().is_interrupted()
    }

    /// See [`v2::Search::tried`].
    pub fn tried(&self) -> u64 {
        self.idle().tried()
    }

    /// See [`v2::Search::kept`].
    pub fn kept(&self) -> u64 {
        self.idle().kept()
    }

    /// See [`v2::Search::is_cut_off`].
    pub fn is_cut_off(&self) -> bool {
        self.idle().is_cut_off()
    }
}

/// The successors of the items that take a plan or a report. They accept every kind of fault, and use
/// the recorded facts of a run.
pub mod v2 {
    pub use crate::shrink::internal::{Search, Trial, anomalies_of, choose, render, with_more_time};
}
