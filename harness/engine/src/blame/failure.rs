//! Classifies the failures of a run by what they depend on.

use hearsay_checkers::{Judgement, Verdict};
use hearsay_plan::FORBIDDEN_LOGS;
use hearsay_plan::internal::Plan;
use hearsay_plan::subject::Client;
use hearsay_workloads::internal::Setting;
use hearsay_workloads::{END_CHECKERS, Expectation, LIMITS, MEMBERSHIP, RESTARTS};

use crate::client::CORRUPT_KIND;
use crate::ending::final_reads::checks_commits;
use crate::facts::runtimes::Severity;
use crate::report::{JudgedVerdict, Problem, ProblemKind};

/// The checkers that a correct system violates if a lease or a session expires.
const LEASE_CHECKERS: [&str; 5] = ["mutex", "reentrant-mutex", "fenced-lock", "semaphore", "leader-election"];
/// The built-in clients whose locks expire only if the workload sets `lease`.
const CLIENTS_WITHOUT_EXPIRY: [&str; 4] = ["etcd", "postgres", "redis", "redis-sentinel"];
/// The models for which a subject has until `converge_within` to apply its writes.
const FINAL_READ_CHECKERS: [&str; 7] = ["convergence", "set", "set-full", "counter", "eventual", "total-queue", "log"];
/// The kinds of violation that disappear if the system applies a write later.
const MISSING_DATA: [&str; 10] = [
    "final-read-differs",
    "replicas-change",
    "lost",
    "lost-write",
    "missing",
    "replicas-differ",
    "resurrected",
    "unseen",
    "wrong-balance",
    "wrong-sum",
];

/// A reason why a run does not pass.
#[derive(Clone, Copy, Debug)]
pub(super) enum Failure<'a> {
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
    /// A count, such as the number of messages, is outside its limits.
    Count,
    /// Two clients held a lock that can expire.
    Lease(&'a Verdict),
    /// A node logged a forbidden line.
    LogLine(&'a Verdict),
    /// A node exited unexpectedly.
    Exit(Severity),
    /// The cluster did not become ready.
    NotReady,
    /// No operation succeeded.
    NothingRan,
    /// The campaign expects a violation, and none was found.
    ViolationNotFound,
}

impl<'a> Failure<'a> {
    /// Classifies a verdict. Returns `None` if it is no failure. `exit` describes the run's main exit.
    pub(super) fn of_verdict(plan: Option<&Plan>, judged: &'a JudgedVerdict, exit: Severity) -> Option<Failure<'a>> {
        let verdict = &judged.verdict;
        match (judged.expectation, verdict.judgement) {
            (Expectation::Violated, Judgement::Holds) => return Some(Failure::ViolationNotFound),
            (_, Judgement::Violated) => {}
            _ => return None,
        }

        let has_kind = |kind: &str| verdict.kinds.iter().any(|found| found.kind == kind);
        Some(match verdict.checker.as_str() {
            _ if has_kind(CORRUPT_KIND) => Failure::WrongResult,
            RESTARTS => Failure::Exit(exit),
            FORBIDDEN_LOGS => Failure::LogLine(verdict),
            MEMBERSHIP if has_kind("undetected") => Failure::Undetected,
            "availability" => Failure::Unavailable,
            _ if plan.is_some_and(|plan| only_lags(plan, verdict)) => Failure::Count,
            checker if checker == LIMITS || END_CHECKERS.contains(&checker) => Failure::Count,
            checker if LEASE_CHECKERS.contains(&checker) && plan.is_some_and(locks_can_expire) => {
                Failure::Lease(verdict)
            }
            _ if verdict.liveness => Failure::NotConverged,
            hearsay_plan::internal::PRELOAD if !has_kind("unwritten") => Failure::MissingData,
            _ if plan.is_some_and(|plan| only_lacks_data(plan, verdict)) => Failure::MissingData,
            _ => Failure::WrongResult,
        })
    }

    /// Classifies a problem. Returns `None` if it does not blame the system.
    pub(super) fn of_problem(problem: &Problem, exit: Severity) -> Option<Failure<'a>> {
        match problem.kind {
            ProblemKind::NodeDied => Some(Failure::Exit(exit)),
            ProblemKind::Cluster => Some(Failure::NotReady),
            ProblemKind::NothingRan => Some(Failure::NothingRan),
            _ => None,
        }
    }
}

/// Returns whether a verdict exceeds only bounds on staleness that a faster machine could meet.
fn only_lags(plan: &Plan, verdict: &Verdict) -> bool {
    let settings = &plan.workload.load().settings;
    verdict.checker == hearsay_checkers::STALENESS
        && verdict.kinds.iter().all(|found| match found.kind.as_str() {
            "too-stale" => settings.staleness_ms_max() > Some(0),
            "too-often-stale" => settings.stale_per_million_max() > Some(0),
            _ => false,
        })
}

fn only_lacks_data(plan: &Plan, verdict: &Verdict) -> bool {
    plan.subject.is_some()
        && (FINAL_READ_CHECKERS.contains(&verdict.checker.as_str()) || checks_commits(plan))
        && verdict.kinds.iter().all(|found| MISSING_DATA.contains(&found.kind.as_str()))
}

fn locks_can_expire(plan: &Plan) -> bool {
    let client = match plan.subject.as_ref().map(|subject| &subject.client) {
        Some(Client::BuiltIn(name)) => name.as_str(),
        Some(Client::Configured(client)) => client.name.as_str(),
        _ => return true,
    };
    !CLIENTS_WITHOUT_EXPIRY.contains(&client) || plan.workload.load().settings.get(Setting::Lease).is_some()
}
