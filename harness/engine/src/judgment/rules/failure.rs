//! Classifies the failures of a run by what they depend on.

use hearsay_checkers::{Judgement, Kind, Properties, Timing, Verdict};
use hearsay_plan::Plan;
use hearsay_plan::subject::Client;
use hearsay_workloads::{Expectation, RESTARTS, Setting};

use super::final_reads::only_lacks_data;
use crate::judgment::Run;
use crate::judgment::models::properties;
use crate::record::{Problem, ProblemKind, Severity};
use crate::report::JudgedVerdict;

/// The built-in clients whose locks expire only if the workload sets `lease`.
const CLIENTS_WITHOUT_EXPIRY: [&str; 4] = ["etcd", "postgres", "redis", "redis-sentinel"];

/// A reason why a run does not pass.
#[derive(Clone, Copy, Debug)]
pub(super) enum Failure {
    /// A result is wrong however slow the system was, such as a stale read.
    WrongResult,
    /// Acknowledged data was missing when `converge_within` had passed.
    MissingData,
    /// The nodes disagreed when `converge_within` had passed.
    NotConverged,
    /// A failed peer stayed in a view for longer than `detect_within`.
    Undetected,
    /// Too few operations succeeded.
    Unavailable,
    /// Reads exceeded a bound on staleness that a faster machine could meet.
    Lag,
    /// A count, such as the number of messages, is outside its limits.
    Count,
    /// Two clients held a lock that can expire.
    Lease,
    /// A node logged a forbidden line.
    LogLine,
    /// A node exited unexpectedly.
    Exit(Severity),
    /// The cluster did not become ready.
    NotReady,
    /// No operation succeeded.
    NothingRan,
    /// The campaign expects a violation, and none was found.
    ViolationNotFound,
}

impl Failure {
    /// Classifies a verdict. Returns `None` if it is no failure.
    pub(super) fn of_verdict(run: &Run<'_>, judged: &JudgedVerdict) -> Option<Failure> {
        let JudgedVerdict { expectation, verdict, .. } = judged;
        if verdict.judgement != Judgement::Violated {
            return (*expectation == Expectation::Violated && verdict.judgement == Judgement::Holds)
                .then_some(Failure::ViolationNotFound);
        }

        let Properties { timing, checks_values, .. } = properties(&verdict.checker);
        // If the nodes list their entries, a lost value is lost after they have converged.
        let may_be_late =
            |plan: &Plan| !(plan.abilities().lists_entries && checks_values) && only_lacks_data(Some(plan), verdict);
        Some(match timing {
            _ if verdict.has(Kind::CorruptReply) => Failure::WrongResult,
            Timing::Event if verdict.checker == RESTARTS => Failure::of_exit(run),
            Timing::Event => Failure::LogLine,
            Timing::Rate => Failure::Unavailable,
            Timing::Count => Failure::Count,
            Timing::Age if run.plan.is_some_and(|plan| only_lags(plan, verdict)) => Failure::Lag,
            Timing::Lease if run.plan.is_some_and(locks_can_expire) => Failure::Lease,
            _ if verdict.has(Kind::Undetected) => Failure::Undetected,
            _ if verdict.liveness => Failure::NotConverged,
            _ if run.plan.is_some_and(may_be_late) => Failure::MissingData,
            _ => Failure::WrongResult,
        })
    }

    /// Classifies a problem. Returns `None` if it does not blame the system.
    pub(super) fn of_problem(run: &Run<'_>, problem: &Problem) -> Option<Failure> {
        match problem.kind {
            ProblemKind::NodeDied => Some(Failure::of_exit(run)),
            ProblemKind::Cluster => Some(Failure::NotReady),
            ProblemKind::NothingRan => Some(Failure::NothingRan),
            _ => None,
        }
    }

    fn of_exit(run: &Run<'_>) -> Failure {
        Failure::Exit(run.facts.main_exit().map_or(Severity::Abort, |exit| exit.severity))
    }
}

/// Returns whether a verdict exceeds only bounds on staleness that a faster machine could meet.
fn only_lags(plan: &Plan, verdict: &Verdict) -> bool {
    let settings = &plan.workload.load().settings;
    verdict.kinds.iter().all(|found| match found.known() {
        Some(Kind::TooStale) => settings.staleness_ms_max() > Some(0),
        Some(Kind::TooOftenStale) => settings.stale_per_million_max() > Some(0),
        _ => false,
    })
}

fn locks_can_expire(plan: &Plan) -> bool {
    let client = match plan.subject.as_ref().map(|subject| &subject.client) {
        Some(Client::BuiltIn(name)) => name.as_str(),
        Some(Client::Configured(client)) => client.name.as_str(),
        _ => return true,
    };
    !CLIENTS_WITHOUT_EXPIRY.contains(&client) || plan.workload.load().settings.get(Setting::Lease).is_some()
}
