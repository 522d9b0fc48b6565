//! The released modules that have a successor in [`crate::v2`]. Each re-exports its successor, and
//! replaces the functions that take a plan or a fault.

/// The released form of [`crate::v2::end_state`].
pub mod end_state {
    use std::collections::BTreeMap;

    use hearsay_checkers::{FinalNode, SecondExchange};
    use hearsay_core::NodeId;
    use hearsay_plan::Plan;

    use crate::proof::Statuses;

    use crate::v2;
    pub use crate::v2::end_state::*;

    /// The released form of [`v2::end_state::is_needed`].
    #[inline]
    pub fn is_needed(plan: &Plan) -> bool {
        v2::end_state::is_needed(&plan.into())
    }

    /// The released form of [`v2::end_state::needs_second_exchange`].
    #[inline]
    pub fn needs_second_exchange(plan: &Plan) -> bool {
        v2::end_state::needs_second_exchange(&plan.into())
    }

    /// The released form of [`v2::end_state::final_nodes`].
    #[inline]
    pub fn final_nodes(plan: &Plan, statuses: &Statuses, second: &BTreeMap<NodeId, SecondExchange>) -> Vec<FinalNode> {
        v2::end_state::final_nodes(&plan.into(), statuses, second)
    }

    /// The former name of [`is_needed`].
    #[deprecated(note = "use `is_needed`")]
    #[inline]
    pub fn is_asked(plan: &Plan) -> bool {
        is_needed(plan)
    }

    /// The former name of [`needs_second_exchange`].
    #[deprecated(note = "use `needs_second_exchange`")]
    #[inline]
    pub fn compares_twice(plan: &Plan) -> bool {
        needs_second_exchange(plan)
    }
}

/// The released form of [`crate::v2::final_reads`].
pub mod final_reads {
    use hearsay_checkers::Case;
    use hearsay_plan::Plan;

    use crate::v2;
    pub use crate::v2::final_reads::*;

    /// The released form of [`v2::final_reads::checks_final_state`].
    #[inline]
    pub fn checks_final_state(plan: &Plan) -> bool {
        v2::final_reads::checks_final_state(&plan.into())
    }

    /// The released form of [`v2::final_reads::is_data_missing`].
    #[inline]
    pub fn is_data_missing(plan: &Plan, case: &Case) -> bool {
        v2::final_reads::is_data_missing(&plan.into(), case)
    }
}

/// The released form of [`crate::v2::judge`].
pub mod judge {
    use hearsay_checkers::{Case, CheckOptions, Verdict};
    use hearsay_plan::Plan;

    use crate::RunOutcome;
    use crate::legacy::without_records;
    use crate::report::RunReport;
    use crate::store::RunDirectory;

    use crate::v2;
    pub use crate::v2::judge::*;

    /// The released form of [`v2::judge::needs_more_than_case`].
    #[inline]
    pub fn needs_more_than_case(plan: &Plan, checker: &str) -> bool {
        v2::judge::needs_more_than_case(&plan.into(), checker)
    }

    /// The released form of [`v2::judge::options_of`].
    #[inline]
    pub fn options_of(plan: &Plan, ended: u64, checker: &str) -> CheckOptions {
        v2::judge::options_of(&plan.into(), ended, checker)
    }

    /// The released form of [`v2::judge::report_of`].
    #[inline]
    pub fn report_of(plan: &Plan, directory: &RunDirectory, options: &str, run_outcome: RunOutcome) -> RunReport {
        v2::judge::report_of(&plan.into(), directory, options, run_outcome)
    }

    /// The released form of [`v2::judge::report_with`].
    #[inline]
    pub fn report_with(
        plan: &Plan,
        directory: &RunDirectory,
        options: &str,
        run_outcome: RunOutcome,
        given: Vec<Verdict>,
    ) -> RunReport {
        v2::judge::report_with(&plan.into(), directory, options, run_outcome, given)
    }

    /// The released form of [`v2::judge::judged_report`].
    #[deprecated(note = "use `build_report`, which has the run's records")]
    #[inline]
    pub fn judged_report(
        plan: &Plan,
        case: Option<Result<&Case, &String>>,
        (directory, replay): (String, String),
        run_outcome: RunOutcome,
    ) -> RunReport {
        without_records::report(&plan.into(), case, (directory, replay), run_outcome, &[])
    }

    /// The released form of [`v2::judge::about`].
    #[inline]
    pub fn about(plan: &Plan) -> String {
        v2::judge::about(&plan.into())
    }

    /// Builds a report like [`judged_report`], with the `given` verdicts of [`judge_case_with`].
    #[deprecated(note = "use `build_report`, which has the run's records")]
    #[inline]
    pub fn judged_report_with(
        plan: &Plan,
        case: Option<Result<&Case, &String>>,
        (directory, replay): (String, String),
        run_outcome: RunOutcome,
        given: &[Verdict],
    ) -> RunReport {
        without_records::report(&plan.into(), case, (directory, replay), run_outcome, given)
    }
}

/// The released form of [`crate::v2::load`].
pub mod load {
    use std::collections::{BTreeMap, BTreeSet, VecDeque};

    use hearsay_plan::{Plan, PlannedOperation};

    use crate::v2;
    pub use crate::v2::load::*;

    /// The released form of [`v2::load::operations_by_client`].
    #[inline]
    pub fn operations_by_client(plan: &Plan) -> BTreeMap<u32, VecDeque<PlannedOperation>> {
        v2::load::operations_by_client(&plan.into())
    }

    /// The released form of [`v2::load::keys_of`].
    #[inline]
    pub fn keys_of(plan: &Plan) -> BTreeSet<String> {
        v2::load::keys_of(&plan.into())
    }
}

/// The released form of [`crate::v2::non_members`].
pub mod non_members {
    use std::collections::BTreeSet;

    use hearsay_core::NodeId;
    use hearsay_plan::Plan;

    use crate::v2;
    pub use crate::v2::non_members::*;

    /// The released form of [`v2::non_members::all_nodes`].
    #[inline]
    pub fn all_nodes(plan: &Plan) -> BTreeSet<NodeId> {
        v2::non_members::all_nodes(&plan.into())
    }
}

/// The released form of [`crate::v2::pending`].
pub mod pending {
    use hearsay_plan::Plan;

    use crate::v2;
    pub use crate::v2::pending::*;

    /// The released form of [`v2::pending::pending`].
    #[inline]
    pub fn pending(plan: &Plan, snapshot: &LastPoll<'_>) -> Vec<String> {
        v2::pending::pending(&plan.into(), snapshot)
    }

    /// The former name of `LastPoll`.
    pub use LastPoll as LastLook;
}

/// The released form of [`crate::v2::timeline`].
pub mod timeline {
    use hearsay_plan::{Fault, PlannedFault};

    use crate::v2;
    pub use crate::v2::timeline::*;

    /// The released form of [`v2::timeline::targets`].
    #[inline]
    pub fn targets(fault: &Fault) -> String {
        v2::timeline::targets(&fault.into())
    }

    /// The released form of [`v2::timeline::timeline`].
    #[inline]
    pub fn timeline(faults: &[PlannedFault]) -> Vec<(u64, FaultStep, usize)> {
        v2::timeline::timeline(&Vec::from_iter(faults.iter().map(Into::into)))
    }
}
