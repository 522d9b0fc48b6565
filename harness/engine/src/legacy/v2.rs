//! The items that take a plan or a fault, for every kind of fault.

use futures::future::LocalBoxFuture;
use hearsay_checkers::Case;
use hearsay_plan::v2::Plan;

use crate::blame::Delays;
use crate::facts::Facts;
use crate::gossip::{Curve, Observation};
use crate::report::{JudgedVerdict, Problem};
use crate::{Environment, RunOutcome};

/// The circumstances of a run.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Circumstances<'a> {
    pub(super) plan: Option<&'a Plan>,
    pub(super) case: Option<&'a Case>,
    pub(super) delays: &'a Delays,
    /// Whether the user interrupted the run.
    pub interrupted: bool,
    /// The recorded facts. Without them, the run counts as one of an earlier release.
    pub facts: Option<&'a Facts>,
}

/// Executes a plan. Failures are reported in `RunOutcome::problems`.
#[inline]
pub fn run<'a>(plan: &'a Plan, environment: &'a dyn Environment) -> LocalBoxFuture<'a, RunOutcome> {
    Box::pin(async move { super::environment::run(&plan.into(), environment).await })
}

/// Returns the curves of a run, or none if its nodes were not polled.
#[inline]
pub fn curves(plan: &Plan, observations: &[Observation]) -> Vec<Curve> {
    crate::internal::curves(&plan.into(), observations)
}

/// Revises the verdicts of a run of `plan`, and adds the number of opportunities for each anomaly.
///
/// A model does not hold if committed transactions are missing from the final reads, if a key has no
/// final read, if a reply was corrupt or malformed, or if the history had no opportunity to violate the
/// model.
#[inline]
pub fn require_evidence(plan: &Plan, case: &Case, verdicts: &mut [JudgedVerdict]) {
    super::judgment::require_evidence(&plan.into(), case, verdicts)
}

/// Returns whether tombstones may have been collected `at` nanoseconds after the start of the run.
///
/// A tombstone looks older than it is if a slow clock stamped it, or if a fast clock examines it.
#[inline]
pub fn tombstones_collected(plan: &Plan, at: u64) -> bool {
    crate::internal::tombstones_collected(&plan.into(), at)
}

impl<'a> Circumstances<'a> {
    /// Describes a run that was not interrupted.
    #[inline]
    pub fn new(plan: Option<&'a Plan>, case: Option<&'a Case>, delays: &'a Delays) -> Circumstances<'a> {
        Circumstances { plan, case, delays, interrupted: false, facts: None }
    }

    /// Makes the failures unknown that something other than the system can explain. Returns a note
    /// for the report if the machine was overloaded.
    #[inline]
    pub fn assign_blame(&self, verdicts: &mut [JudgedVerdict], problems: &mut Vec<Problem>) -> Option<String> {
        super::judgment::assign_blame(self, verdicts, problems)
    }
}

/// The items of [`crate::end_state`], for every kind of fault.
pub mod end_state {
    use std::collections::BTreeMap;

    use hearsay_checkers::{FinalNode, SecondExchange};
    use hearsay_core::NodeId;
    use hearsay_plan::v2::Plan;

    use crate::internal::end_state as current;
    use crate::proof::Statuses;

    pub use crate::internal::end_state::{Pruning, second_exchange};

    /// Returns the end state of each final member of the cluster.
    #[inline]
    pub fn final_nodes(plan: &Plan, statuses: &Statuses, second: &BTreeMap<NodeId, SecondExchange>) -> Vec<FinalNode> {
        current::final_nodes(&plan.into(), statuses, second)
    }

    /// Returns whether any of the plan's checkers needs the end state.
    #[inline]
    pub fn is_needed(plan: &Plan) -> bool {
        current::is_needed(&plan.into())
    }

    /// Returns whether the nodes must run a second anti-entropy exchange.
    #[inline]
    pub fn needs_second_exchange(plan: &Plan) -> bool {
        current::needs_second_exchange(&plan.into())
    }
}

/// The items of [`crate::final_reads`], for every kind of fault.
pub mod final_reads {
    use std::collections::BTreeSet;

    use hearsay_checkers::Case;
    use hearsay_plan::v2::Plan;

    use crate::internal::final_reads as current;

    pub use crate::internal::final_reads::{FinalReader, PHASE, needs_final_read, reads};

    /// Returns whether any of the plan's models depends on the final state.
    #[inline]
    pub fn checks_final_state(plan: &Plan) -> bool {
        crate::internal::checks_final_state(&plan.into())
    }

    /// Returns the final readers of a run. `needed` holds the keys that `needs_final_read` selects. It is ignored
    /// for a subject.
    #[inline]
    pub fn final_readers(plan: &Plan, needed: &BTreeSet<String>) -> Vec<FinalReader> {
        current::final_readers(&plan.into(), needed)
    }

    /// Returns whether a model finds data missing from the history so far, which later reads could
    /// still return.
    #[inline]
    pub fn is_data_missing(plan: &Plan, case: &Case) -> bool {
        crate::internal::is_data_missing(&plan.into(), case)
    }
}

/// The items of [`crate::judge`], for every kind of fault.
pub mod judge {
    use std::collections::BTreeMap;

    use hearsay_checkers::{Case, CheckOptions, UnknownChecker, Verdict};
    use hearsay_plan::v2::Plan;
    use hearsay_workloads::Expectation;

    use crate::internal::{self as current, Request, RunRecord};
    use crate::legacy::judgment::judge_models;
    use crate::legacy::without_records::{is_placeholder, qualify_report, qualify_verdicts};
    use crate::report::{JudgedVerdict, RunReport};
    use crate::store::RunDirectory;
    use crate::{Records, RunOutcome};

    pub use crate::internal::shell_word;
    #[expect(deprecated, reason = "the released functions stay available")]
    pub use crate::legacy::without_records::{judge_case, judge_case_with, judged_report};

    /// Returns a one-line description of the cluster and the workload.
    #[inline]
    pub fn about(plan: &Plan) -> String {
        current::about(&plan.into())
    }

    /// Builds the report of a run from its case, or from the error of loading it. `directory` is the
    /// location of the evidence, and `replay` is the command that repeats the run.
    #[inline]
    pub fn build_report(
        plan: &Plan,
        case: Option<Result<&Case, &String>>,
        (directory, replay): (String, String),
        run_outcome: RunOutcome,
        given: &[Verdict],
        records: &Records,
    ) -> RunReport {
        let record =
            RunRecord { directory, replay, given: given.to_vec(), ..RunRecord::new(case, records, run_outcome) };
        let mut report = current::judge(Some(&plan.into()), record, Request::default()).into();
        if let Some(Ok(case)) = case.filter(|_| is_placeholder(records)) {
            qualify_report(plan, case, given, &mut report);
        }
        report
    }

    /// Returns the verdicts of a run of `plan`. It uses the run's sessions, clock faults and records, and
    /// it requires evidence for a pass. With `Records::default()`, a session model holds only if the
    /// history is linearizable.
    ///
    /// `options` returns the options for a checker's name. `given` holds the verdicts of checkers that ran
    /// elsewhere, such as a model program. The checkers `restarts` and `forbidden-logs` are skipped, because
    /// they do not read the history.
    ///
    /// # Errors
    /// Returns an error if a name is not a checker.
    #[inline]
    pub fn judge_run(
        (plan, case, records): (&Plan, &Case, &Records),
        expect: &BTreeMap<String, Expectation>,
        options: &dyn Fn(&str) -> CheckOptions,
        given: &[Verdict],
    ) -> Result<Vec<JudgedVerdict>, UnknownChecker> {
        let mut verdicts = judge_models(Some(&plan.into()), case, records, expect, options, given)?;
        if is_placeholder(records) {
            qualify_verdicts(case, options, given, &mut verdicts);
        }
        Ok(verdicts)
    }

    /// Returns whether a checker of this plan needs more than the run's `Case`.
    #[inline]
    pub fn needs_more_than_case(plan: &Plan, checker: &str) -> bool {
        current::needs_more_than_case(&plan.into(), checker)
    }

    /// Returns a checker's options for a run of `plan` that ended at `ended` nanoseconds.
    ///
    /// If the plan skews clocks, last-write-wins may keep the earlier of two writes. The checkers of
    /// real-time guarantees report that as a violation. No other checker may then
    /// rely on the real-time order of writes, unless `judge_run` tells it when the clocks were wrong.
    #[inline]
    pub fn options_of(plan: &Plan, ended: u64, checker: &str) -> CheckOptions {
        current::options_of(&plan.into(), ended, checker)
    }

    /// Builds the report of a complete or partial run from its directory. `options` holds the
    /// command-line options that a replay needs, each preceded by a space.
    #[inline]
    pub fn report_of(plan: &Plan, directory: &RunDirectory, options: &str, run_outcome: RunOutcome) -> RunReport {
        report_with(plan, directory, options, run_outcome, Vec::new())
    }

    /// Builds a report like `report_of`. `given` holds the verdict of the plan's model program.
    #[inline]
    pub fn report_with(
        plan: &Plan,
        directory: &RunDirectory,
        options: &str,
        run_outcome: RunOutcome,
        given: Vec<Verdict>,
    ) -> RunReport {
        let plan = plan.into();
        let record = RunRecord { given, ..RunRecord::load(&plan, directory, options, run_outcome) };
        current::judge(Some(&plan), record, Request::default()).into()
    }
}

/// The items of [`crate::load`], for every kind of fault.
pub mod load {
    use std::collections::{BTreeMap, BTreeSet, VecDeque};

    use hearsay_plan::PlannedOperation;
    use hearsay_plan::v2::Plan;

    use crate::internal::load as current;

    pub use crate::internal::load::Load;

    /// Returns every key that the plan uses, excluding scan prefixes.
    #[inline]
    pub fn keys_of(plan: &Plan) -> BTreeSet<String> {
        current::keys_of(&plan.into())
    }

    /// Groups the plan's operations by client.
    #[inline]
    pub fn operations_by_client(plan: &Plan) -> BTreeMap<u32, VecDeque<PlannedOperation>> {
        current::operations_by_client(&plan.into())
    }
}

/// The items of [`crate::non_members`], for every kind of fault.
pub mod non_members {
    use std::collections::BTreeSet;

    use hearsay_core::NodeId;
    use hearsay_plan::v2::Plan;

    use crate::internal::non_members as current;

    pub use crate::internal::non_members::{NonMembers, left_before};

    /// Returns the plan's initial members and spare nodes.
    #[inline]
    pub fn all_nodes(plan: &Plan) -> BTreeSet<NodeId> {
        current::all_nodes(&plan.into())
    }
}

/// The items of [`crate::pending`], for every kind of fault.
pub mod pending {
    use hearsay_plan::v2::Plan;

    use crate::internal::pending as current;

    pub use crate::internal::pending::LastPoll;

    /// Returns messages that describe the differences, followed by the obstacles to repairing them.
    #[inline]
    pub fn pending(plan: &Plan, snapshot: &LastPoll<'_>) -> Vec<String> {
        current::pending(&plan.into(), snapshot)
    }
}

/// The items of [`crate::timeline`], for every kind of fault.
pub mod timeline {
    pub use crate::internal::timeline::{FaultStep, targets, targets_in_zones, timeline};
}
