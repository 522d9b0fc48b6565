//! Withholds the failures that an overloaded machine may have caused.
//!
//! A delay can make a correct system miss a deadline, exceed a limit or lose a lease. It cannot make
//! a correct system return a stale or impossible value, so such violations are always reported.
//! A run that met its expectations keeps its outcome.

use std::path::PathBuf;

use hearsay_checkers::{Judgement, Reason, Verdict};
use hearsay_plan::Plan;
use hearsay_plan::subject::Client;
use hearsay_workloads::{END_CHECKERS, Expectation, LIMITS, RESTARTS};
use serde::{Deserialize, Serialize};

use crate::exit::Outcome;
use crate::report::{JudgedVerdict, Problem, ProblemKind, RunReport, outcome_of, required_outcome};
use crate::store::RunDirectory;

/// The beginning of the note in the report of an overloaded run.
const NOTE_PREFIX: &str = "the machine was overloaded";
/// The checkers that bound a rate, a count or a time.
const TIMING_CHECKERS: [&str; 3] = ["availability", "membership", LIMITS];
/// The checkers that a correct system violates if a lease or a session expires.
const LEASE_CHECKERS: [&str; 5] = ["mutex", "reentrant-mutex", "fenced-lock", "semaphore", "leader-election"];
/// The built-in clients whose locks do not expire during a run.
const CLIENTS_WITHOUT_EXPIRY: [&str; 4] = ["etcd", "postgres", "redis", "redis-sentinel"];
/// The checkers whose explanations quote the nodes' logs.
const LOG_CHECKERS: [&str; 2] = [RESTARTS, "forbidden-logs"];
/// The beginnings of the words with which a log reports that a timer expired.
const EXPIRY_WORDS: [&str; 7] = ["lease", "expir", "timeout", "timed", "deadline", "watchdog", "heartbeat"];
/// The models for which a subject has until `converge_within` to apply its writes.
const FINAL_READ_CHECKERS: [&str; 7] = ["convergence", "set", "set-full", "counter", "eventual", "total-queue", "log"];
/// The kinds of violation that disappear if the system applies a write later.
const MISSING_DATA: [&str; 5] = ["lost", "lost-write", "missing", "wrong-sum", "unseen"];

/// The evidence that the machine was overloaded during a run. It is stored as `overload.json`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Overload {
    /// The duration of the run, in milliseconds.
    pub duration_ms: u64,
    /// The time during which some thread of the run mostly waited for a CPU, in milliseconds.
    pub starved_ms: u64,
    /// The longest time for which Hearsay itself did not run, in milliseconds.
    pub longest_stall_ms: u64,
    /// Whether the nodes had too little CPU time to catch up before the last final read.
    pub final_wait_starved: bool,
}

impl Overload {
    /// Returns the path of the file in a run's directory.
    pub fn path(run: &RunDirectory) -> PathBuf {
        run.path().join("overload.json")
    }

    /// Returns whether the report says that the machine was overloaded.
    pub fn is_noted_in(report: &RunReport) -> bool {
        report.notes.iter().any(|note| note.starts_with(NOTE_PREFIX))
    }

    /// Returns the note for the report.
    pub fn note(&self) -> String {
        let seconds = |milliseconds: u64| milliseconds as f64 / 1e3;
        format!(
            "{NOTE_PREFIX}: processes mostly waited for a CPU during {:.0} of {:.0} s, and the longest stall lasted \
             {:.1} s. Latencies are inflated, and failures that depend on timing count as unknown. Lower --jobs, or \
             use a less busy machine",
            seconds(self.starved_ms),
            seconds(self.duration_ms),
            seconds(self.longest_stall_ms)
        )
    }

    /// Notes the overload in the report, withholds the failures that it may explain, and updates
    /// the outcome.
    pub fn apply(&self, plan: &Plan, report: &mut RunReport) {
        report.notes.push(self.note());
        self.withhold_verdicts(plan, &mut report.verdicts);
        report.problems.iter_mut().for_each(withhold_problem);
        report.outcome = outcome_of(&report.verdicts, &report.problems);
        report.exit_code = report.outcome.exit_code();
    }

    /// Makes the verdicts that depend on timing unknown, unless they are expected violations.
    pub fn withhold_verdicts(&self, plan: &Plan, verdicts: &mut [JudgedVerdict]) {
        for judged in verdicts {
            let verdict = &mut judged.verdict;
            let doubt = match (judged.expectation, verdict.judgement) {
                (Expectation::Violated, Judgement::Holds) => "may have hidden the expected violation",
                (Expectation::Holds | Expectation::Any, Judgement::Violated) if self.may_explain(plan, verdict) => {
                    "may explain this failure, because it depends on timing"
                }
                _ => continue,
            };
            verdict.explanation.insert(0, "The machine was overloaded, so this result is not reliable:".to_owned());
            verdict.explanation.push(format!("The machine was overloaded, which {doubt}."));
            verdict.evidence.insert(Reason::NotObserved.name().to_owned(), 1.0);
            (verdict.judgement, verdict.violations, verdict.liveness) = (Judgement::Unknown, 0, false);
            verdict.kinds.clear();
            judged.outcome = required_outcome(judged.expectation, verdict);
        }
    }

    /// Returns whether a delay alone can cause this violation in a correct system.
    fn may_explain(&self, plan: &Plan, verdict: &Verdict) -> bool {
        let is_among = |checkers: &[&str]| checkers.contains(&verdict.checker.as_str());
        let only_lacks_data = plan.subject.is_some()
            && is_among(&FINAL_READ_CHECKERS)
            && verdict.kinds.iter().all(|found| MISSING_DATA.contains(&found.kind.as_str()));
        verdict.liveness
            || is_among(&TIMING_CHECKERS)
            || is_among(END_CHECKERS)
            || (is_among(&LEASE_CHECKERS) && locks_can_expire(plan))
            || (is_among(&LOG_CHECKERS) && reports_expiry(&verdict.explanation.join("\n")))
            || (only_lacks_data && self.final_wait_starved)
    }
}

fn locks_can_expire(plan: &Plan) -> bool {
    match plan.subject.as_ref().map(|subject| &subject.client) {
        Some(Client::BuiltIn(name)) => !CLIENTS_WITHOUT_EXPIRY.contains(&name.as_str()),
        Some(Client::Configured(client)) => !CLIENTS_WITHOUT_EXPIRY.contains(&client.name.as_str()),
        _ => true,
    }
}

/// Returns whether a log excerpt reports an expired timer. Some systems exit on purpose when they
/// lose a session. A panic is a bug, whatever preceded it.
fn reports_expiry(log: &str) -> bool {
    let log = log.to_lowercase();
    let is_expiry = |word: &str| EXPIRY_WORDS.iter().any(|beginning| word.starts_with(beginning));
    !log.contains("panic") && log.split(|letter: char| !letter.is_alphabetic()).any(is_expiry)
}

/// Gives a problem that a delay may explain the outcome `unknown`, and states the reason.
fn withhold_problem(problem: &mut Problem) {
    let depends_on_timing = match problem.kind {
        ProblemKind::Cluster | ProblemKind::NothingRan | ProblemKind::HealNotProven => true,
        ProblemKind::NodeDied => reports_expiry(&problem.message),
        _ => false,
    };
    if depends_on_timing {
        problem.message = format!("{NOTE_PREFIX}, which may explain this: {}", problem.message);
        if problem.kind.outcome() != Outcome::Unknown {
            problem.kind = ProblemKind::DidNotEnd;
        }
    }
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::KindCount;
    use hearsay_plan::{campaign, make_plan};

    use super::*;

    fn violated(checker: &str, kind: &str, expectation: Expectation) -> JudgedVerdict {
        let verdict = Verdict {
            checker: checker.to_owned(),
            judgement: Judgement::Violated,
            liveness: kind == "not-equal",
            explanation: vec![kind.to_owned()],
            operations: Vec::new(),
            violations: 1,
            evidence: Default::default(),
            kinds: vec![KindCount { kind: kind.to_owned(), count: 1 }],
            assumptions: Vec::new(),
        };
        JudgedVerdict { expectation, outcome: required_outcome(expectation, &verdict), verdict }
    }

    #[test]
    fn only_violations_that_a_delay_can_explain_are_withheld() {
        use Outcome::{Unknown, Violation};
        for (subject, final_wait_starved, checker, kind, outcome) in [
            ("etcd", true, "linearizable", "stale-read", Violation),
            ("etcd", true, "convergence", "never-written", Violation),
            ("etcd", false, "convergence", "not-equal", Unknown),
            ("etcd", false, "availability", "unavailable", Unknown),
            ("etcd", false, "limits", "too-many-hints", Unknown),
            ("etcd", false, "hints-drained", "pending", Unknown),
            ("etcd", true, "mutex", "two-holders", Violation),
            ("zookeeper", false, "mutex", "two-holders", Unknown),
            ("etcd", false, "set", "lost", Violation),
            ("etcd", true, "set", "lost", Unknown),
            ("etcd", true, "set", "unexpected", Violation),
            ("etcd", false, "restarts", "Session expired, exiting", Unknown),
            ("etcd", false, "restarts", "could not release the file", Violation),
            ("etcd", false, "restarts", "panic: lease is nil", Violation),
        ] {
            let plan = make_plan(&campaign::load(subject).unwrap(), 1);
            let mut verdicts = Expectation::ALL.map(|expectation| violated(checker, kind, expectation));
            Overload { final_wait_starved, ..Overload::default() }.withhold_verdicts(&plan, &mut verdicts);
            let outcomes = verdicts.map(|judged| judged.outcome);
            assert_eq!(outcomes, [outcome, Outcome::AsExpected, Outcome::AsExpected], "{checker}: {kind}");
        }
    }

    #[test]
    fn a_slow_start_is_unknown_but_a_crash_remains_a_violation() {
        for (kind, message, outcome) in [
            (ProblemKind::Cluster, "not ready", Outcome::Unknown),
            (ProblemKind::NothingRan, "no operation succeeded", Outcome::Unknown),
            (ProblemKind::NodeDied, "watchdog fired", Outcome::Unknown),
            (ProblemKind::NodeDied, "killed by signal 11", Outcome::Violation),
        ] {
            let mut problem = Problem { kind, message: message.to_owned() };
            withhold_problem(&mut problem);
            assert_eq!(problem.kind.outcome(), outcome, "{message}");
        }
    }
}
