//! Tests each cause with the kinds of failures that it explains and the kinds that it does not.

use std::time::Duration;

use hearsay_checkers::{Case, Judgement, KindCount, OpIndex, Phase, Verdict};
use hearsay_core::NodeId;
use hearsay_plan::{Plan, campaign, make_plan};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::Expectation;

use super::fixture::stall;
use super::*;
use crate::exit::Outcome;
use crate::exit::Outcome::{AsExpected, HarnessFailed, NotConverged, Unknown, Violation};
use crate::facts::Facts;
use crate::judgment::models::forbidden_logs::MATCH_TIMES;
use crate::record::delays::Delays;
use crate::record::facts::incidents::Fact;
use crate::record::facts::runtimes::is_crash;
use crate::record::overload::Overload;
use crate::record::problem::{Problem, ProblemKind};
use crate::record::{Records, RunRecord};
use crate::report::expectations::{outcome_of, required_outcome};
use crate::report::types::JudgedVerdict;
use crate::store::{RunDirectory, recording_of};

/// Returns a violation that occurred 20 s into the run.
fn violated(checker: &str, kind: &str) -> JudgedVerdict {
    let verdict = Verdict {
        checker: checker.to_owned(),
        judgement: Judgement::Violated,
        liveness: kind == "not-equal",
        explanation: vec![kind.to_owned()],
        operations: vec![OpIndex(400)],
        violations: 1,
        evidence: MATCH_TIMES.map(|name| (name.to_owned(), 20_000.0)).into(),
        kinds: vec![KindCount { kind: kind.to_owned(), count: 1 }],
        assumptions: Vec::new(),
    };
    JudgedVerdict { expectation: Expectation::Holds, outcome: required_outcome(Expectation::Holds, &verdict), verdict }
}

/// Returns ten reads per second, which fail from 19.5 s to 20 s.
fn case() -> Case {
    let line =
        |ms: u64, kind| format!(r#"{{"time":{},"type":"{kind}","process":0,"f":"read"}}"#, ms * NS_PER_MS) + "\n";
    let read = |at: u64| line(100 * at, "invoke") + &line(100 * at + 1, if at < 195 { "ok" } else { "fail" });
    let recording = recording_of((0..=200).map(read).collect::<String>().as_bytes()).unwrap();
    let phases = vec![Phase { name: "warmup".to_owned(), from: 0, to: u64::MAX }];
    Case { recording: Some(recording), phases, ..Case::default() }
}

/// Applies only the rules that assign blame.
fn assign_blame(plan: Option<&Plan>, records: Records, verdicts: &mut Vec<JudgedVerdict>, problems: &mut Vec<Problem>) {
    let case = plan.map(|_| case());
    let mut record = RunRecord::new(case.as_ref().map(Ok), &records, Default::default());
    record.given = verdicts.iter().map(|judged| judged.verdict.clone()).collect();
    record.outcome.problems.clone_from(problems);
    let run = Run::new(plan, &record);
    let mut findings = Findings::new(&run, std::mem::take(verdicts), problems);
    apply(&run, &mut findings, |rule| matches!(rule.action, Action::Blame(_)));
    *verdicts = findings.verdicts;
    *problems = findings.problems;
}

fn with_incident(fact: &Fact) -> Records {
    Records { facts: Some(Facts { incidents: vec![fact.clone().into()], ..Facts::default() }), ..Records::default() }
}

fn exit(status: &str) -> Problem {
    let message = format!("n1 exited unexpectedly ({status}); from its log:\nheartbeat timeout (signal: 11)");
    Problem::new(ProblemKind::NodeDied, message)
}

/// Returns the outcome of an old run. A new run must have the same outcome, whatever its messages say.
fn outcome(subject: &str, delays: &Delays, verdict: Option<JudgedVerdict>, mut problems: Vec<Problem>) -> Outcome {
    let plan = make_plan(&campaign::load(subject).unwrap(), 1);
    let judge = |facts: Option<&Facts>, mut verdicts: Vec<JudgedVerdict>, mut problems: Vec<Problem>| {
        let records = Records { facts: facts.cloned(), delays: delays.clone(), ..Records::default() };
        assign_blame(Some(&plan), records.clone(), &mut verdicts, &mut problems);
        let outcome = outcome_of(&verdicts, &problems);

        assign_blame(Some(&plan), records, &mut verdicts, &mut problems);
        assert_eq!(outcome_of(&verdicts, &problems), outcome, "checking a stored run again changes nothing");
        outcome
    };

    let mut verdicts = Vec::from_iter(verdict);
    let outcome = judge(None, verdicts.clone(), problems.clone());
    let mut facts = Facts::infer(verdicts.iter().map(|judged| &judged.verdict), &problems);
    for wording in ["", "the store is full", "n1 exited unexpectedly (signal: 11)"] {
        let messages = problems.iter_mut().chain(facts.incidents.iter_mut().map(|incident| &mut incident.problem));
        let messages = messages.map(|it| &mut it.message).chain(facts.exits.iter_mut().map(|it| &mut it.message));
        let explanations = verdicts.iter_mut().flat_map(|judged| &mut judged.verdict.explanation);
        for text in messages.chain(explanations) {
            *text = wording.to_owned();
        }
        assert_eq!(judge(Some(&facts), verdicts.clone(), problems.clone()), outcome, "reworded as `{wording}`");
    }
    outcome
}

#[test]
fn the_most_severe_exit_decides() {
    let problems = ["exit status: 1", "exit status: 101", "exit status: 0"].map(exit).into();
    assert_eq!(outcome("etcd", &stall(17_500, 2_000), None, problems), Violation);
}

#[test]
fn a_forced_kill_explains_a_model_that_the_run_did_not_check() {
    let kill = Fact::KilledAtStop(NodeId(1), Duration::from_secs(6));
    let mut verdicts = vec![violated("set", "lost")];
    let mut problems = Vec::new();
    assign_blame(None, with_incident(&kill), &mut verdicts, &mut problems);
    assert_eq!((verdicts[0].outcome, problems), (Unknown, vec![kill.into()]));
}

#[test]
fn an_exposed_refused_write_explains_a_violation_and_spoils_no_pass() {
    let fact = Fact::RefusedWriteExposed(NodeId(1));
    let mut problems = vec![fact.clone().into()];
    assign_blame(None, with_incident(&fact), &mut Vec::new(), &mut problems);
    assert_eq!(problems, []);
    let mut verdicts = vec![violated("linearizable", "stale-read")];
    assign_blame(None, with_incident(&fact), &mut verdicts, &mut problems);
    assert_eq!(verdicts[0].outcome, Unknown);
}

#[test]
fn a_stall_explains_a_failure_only_if_it_is_near_and_long_enough() {
    for (subject, checker, kind, near) in [
        ("etcd", "linearizable", "stale-read", Violation),
        ("etcd", "availability", "low-success", Unknown),
        ("etcd", "forbidden-logs", "logged-expired", Unknown),
        ("etcd", "mutex", "two-holders", Violation),
        ("zookeeper", "mutex", "two-holders", Unknown),
        ("etcd", "restarts", "n1 exited unexpectedly (exit status: 1)", Unknown),
    ] {
        let stalls = [stall(17_500, 2_000), stall(2_000, 2_000), stall(19_300, 150)];
        let outcomes = stalls.map(|delays| outcome(subject, &delays, Some(violated(checker, kind)), Vec::new()));
        assert_eq!(outcomes, [near, Violation, Violation], "{subject}: {checker}");
    }
}

#[test]
fn a_deadline_that_was_fully_extended_counts() {
    let mut exhausted = stall(10_000, 9_000);
    exhausted.extension_exhausted = true;
    let mut untimed = Delays::default();
    untimed.overload = Some(Overload::default());
    let all = [stall(10_000, 9_000), exhausted, untimed];

    for (checker, kind, expected) in [
        ("convergence", "not-equal", [NotConverged, Unknown, Unknown]),
        ("set", "lost", [Violation, Unknown, Violation]),
        ("set", "unexpected", [Violation; 3]),
    ] {
        let outcomes = all.each_ref().map(|delays| outcome("etcd", delays, Some(violated(checker, kind)), Vec::new()));
        assert_eq!(outcomes, expected, "{kind}");
    }
}

#[test]
fn the_status_of_an_exit_decides_and_not_its_log() {
    for (status, after_stall, with_full_store) in [
        ("exit status: 1", Unknown, HarnessFailed),
        ("exit status: 101", Violation, HarnessFailed),
        ("signal: 6 (SIGABRT) (core dumped)", Violation, HarnessFailed),
        ("signal: 11 (SIGSEGV)", Violation, Violation),
        ("exit status: 139", Violation, Violation),
    ] {
        assert_eq!(is_crash(status, || ""), after_stall == Violation);
        assert_eq!(outcome("etcd", &stall(17_500, 2_000), None, vec![exit(status)]), after_stall, "{status}");

        let problems = vec![exit(status), Fact::StoreFull("store".to_owned()).into()];
        assert_eq!(outcome("etcd", &Delays::default(), None, problems), with_full_store, "{status}");
    }
}

#[test]
fn a_go_panic_is_a_crash_but_its_exit_code_alone_is_not() {
    let panic = "panic: close of closed channel\ngoroutine 1 [running]:";
    for (code, log, expected) in [(2, panic, Violation), (1, panic, Unknown), (2, "fatal error: no quorum", Unknown)] {
        let message = format!("n1 exited unexpectedly (exit status: {code}); from its log:\n{log}");
        let problem = Problem::new(ProblemKind::NodeDied, message);
        assert_eq!(outcome("etcd", &stall(17_500, 2_000), None, vec![problem]), expected, "{code}: {log}");
    }
}

#[test]
fn a_failure_of_the_harness_explains_only_its_consequences() {
    let mut passed = violated("set", "");
    passed.verdict.judgement = Judgement::Holds;
    passed.outcome = AsExpected;
    let verdicts = [passed, violated("set", "lost"), violated("forbidden-logs", "logged-error")];

    for (fact, expected) in [
        (Fact::KilledAtStop(NodeId(1), Duration::from_secs(6)), [AsExpected, Unknown, Unknown]),
        (Fact::NotLaunched("n1".to_owned()), [HarnessFailed, Violation, HarnessFailed]),
    ] {
        let with_fact = |verdict| outcome("etcd", &Delays::default(), Some(verdict), vec![fact.clone().into()]);
        assert_eq!(verdicts.clone().map(with_fact), expected, "{fact:?}");
    }
}

#[test]
fn an_unwritable_history_explains_a_missing_violation_but_not_a_forbidden_line() {
    let mut not_found = violated("set", "");
    not_found.expectation = Expectation::Violated;
    not_found.verdict.judgement = Judgement::Holds;

    for (verdict, expected) in [(not_found, HarnessFailed), (violated("forbidden-logs", "logged-error"), Violation)] {
        let problem = Problem::new(ProblemKind::Harness, "cannot write the history".to_owned());
        assert_eq!(outcome("etcd", &Delays::default(), Some(verdict), vec![problem]), expected);
    }
}

#[test]
fn delays_are_stored_on_the_clock_of_the_workload() {
    let mut delays = stall(1_000, 2_000);
    delays.restart_at(2_500 * NS_PER_MS);
    assert_eq!(delays.lost(0..delays.ended), 500 * NS_PER_MS);

    let directory = tempfile::tempdir().unwrap();
    let run = RunDirectory::open(directory.path());
    delays.save(&run).unwrap();
    assert_eq!(Delays::load(&run).unwrap(), delays);
}
