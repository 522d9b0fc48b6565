//! The released functions and methods that take a frozen plan or fault. They convert their arguments
//! and call their successors.

use std::time::Duration;

use futures::future::LocalBoxFuture;
use hearsay_checkers::{Case, Verdict};
use hearsay_core::NodeId;
use hearsay_faults::{Evidence, Fault, Primitives};
use hearsay_plan::Plan;

use crate::blame::Delays;
use crate::forbidden_logs::LogChecker;
use crate::gossip::{Curve, Observation, Topic};
use crate::judgment::models::polls;
use crate::judgment::run::Run;
use crate::overload::Overload;
use crate::proof::Neighbourhood;
use crate::record::RunRecord;
use crate::report::{JudgedVerdict, Problem, RunReport, outcome_of};
use crate::v2::end_state::Pruning;
use crate::v2::load::Load;
use crate::v2::non_members::NonMembers;
use crate::{ClusterProbe, Environment, Records, RunOutcome, v2};

/// The released form of [`v2::run`].
#[inline]
pub fn run<'a>(plan: &'a Plan, environment: &'a dyn Environment) -> LocalBoxFuture<'a, RunOutcome> {
    Box::pin(async move { v2::run(&plan.into(), environment).await })
}

/// The released form of [`v2::require_evidence`].
#[inline]
pub fn require_evidence(plan: &Plan, case: &Case, verdicts: &mut [JudgedVerdict]) {
    v2::require_evidence(&plan.into(), case, verdicts);
}

/// The released form of [`v2::tombstones_collected`].
#[inline]
pub fn tombstones_collected(plan: &Plan, at: u64) -> bool {
    v2::tombstones_collected(&plan.into(), at)
}

/// The released form of [`v2::curves`].
#[inline]
pub fn curves(plan: &Plan, observations: &[Observation]) -> Vec<Curve> {
    v2::curves(&plan.into(), observations)
}

/// Returns the verdicts of the checkers that use the polls of a run.
#[inline]
pub fn verdicts(plan: &Plan, case: &Case, observations: &[Observation]) -> Vec<Verdict> {
    verdicts_with(plan, case, observations, &Delays::default())
}

/// Returns the verdicts like [`verdicts`], with every deadline extended by the delays that overlap it.
#[inline]
pub fn verdicts_with(plan: &Plan, case: &Case, observations: &[Observation], delays: &Delays) -> Vec<Verdict> {
    let plan = plan.into();
    let records = Records { observations: observations.to_vec(), delays: delays.clone(), ..Records::default() };
    let record = RunRecord::new(Some(Ok(case)), &records, RunOutcome::default());
    let run = Run::new(Some(&plan), &record);
    let models = Topic::from_plan(&plan).map_or(&[][..], Topic::checkers).iter();
    super::without_records::noted(models.filter_map(|model| polls::check(&run, model, run.semantics())).collect())
}

impl<'a> ClusterProbe<'a> {
    /// The released form of [`Self::record_injection`].
    #[inline]
    pub fn note_injection(&self, fault: &Fault, evidence: &Evidence) -> bool {
        self.record_injection(&fault.into(), evidence)
    }

    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn new(plan: &Plan, primitives: &'a dyn Primitives, poll_interval: Duration) -> ClusterProbe<'a> {
        Self::for_plan(&plan.into(), primitives, poll_interval)
    }
}

impl Pruning {
    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn new(plan: &Plan) -> Pruning {
        Self::for_plan(&plan.into())
    }
}

impl LogChecker {
    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn new(plan: &Plan, first_line: u64) -> Result<LogChecker, String> {
        Self::for_plan(&plan.into(), first_line)
    }
}

impl Topic {
    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn of(plan: &Plan) -> Option<Topic> {
        Self::for_plan(&plan.into())
    }
}

impl Load {
    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn of(plan: &Plan) -> Load {
        Self::for_plan(&plan.into())
    }
}

impl Neighbourhood {
    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn of_plan(plan: &Plan) -> Neighbourhood {
        Self::for_plan(&plan.into())
    }
}

impl NonMembers {
    /// The released form of [`Self::for_plan`].
    #[inline]
    pub fn of(plan: &Plan) -> NonMembers {
        Self::for_plan(&plan.into())
    }

    /// The released form of [`Self::begin_fault`].
    #[inline]
    pub fn begin(&mut self, fault: &Fault) {
        self.begin_fault(&fault.into());
    }

    /// The released form of [`Self::only_target_of`].
    #[inline]
    pub fn only_target(&self, fault: &Fault) -> Option<NodeId> {
        self.only_target_of(&fault.into())
    }
}

/// The released form of [`v2::Circumstances`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Circumstances<'a> {
    plan: Option<&'a Plan>,
    case: Option<&'a Case>,
    delays: &'a Delays,
    /// Whether the user interrupted the run.
    pub interrupted: bool,
}

impl<'a> Circumstances<'a> {
    /// See [`v2::Circumstances::new`].
    #[inline]
    pub fn new(plan: Option<&'a Plan>, case: Option<&'a Case>, delays: &'a Delays) -> Circumstances<'a> {
        Circumstances { plan, case, delays, interrupted: false }
    }

    /// See [`v2::Circumstances::assign_blame`].
    #[inline]
    pub fn assign_blame(&self, verdicts: &mut [JudgedVerdict], problems: &mut Vec<Problem>) -> Option<String> {
        let plan = self.plan.map(Into::into);
        let mut circumstances = v2::Circumstances::new(plan.as_ref(), self.case, self.delays);
        circumstances.interrupted = self.interrupted;
        circumstances.assign_blame(verdicts, problems)
    }
}

impl Overload {
    /// Notes the overload in the report, withholds the failures that it may explain, and updates
    /// the outcome. A summary has no times, so the overload is assumed to overlap every deadline.
    #[inline]
    pub fn apply(&self, plan: &Plan, report: &mut RunReport) {
        let delays = Delays::summarized(*self);
        let note =
            Circumstances::new(Some(plan), None, &delays).assign_blame(&mut report.verdicts, &mut report.problems);
        report.notes.extend(note);

        report.outcome = outcome_of(&report.verdicts, &report.problems);
        report.exit_code = report.outcome.exit_code();
    }

    /// Makes the verdicts that depend on timing unknown, unless they are expected violations.
    #[inline]
    pub fn withhold_verdicts(&self, plan: &Plan, verdicts: &mut [JudgedVerdict]) {
        Circumstances::new(Some(plan), None, &Delays::summarized(*self)).assign_blame(verdicts, &mut Vec::new());
    }
}
