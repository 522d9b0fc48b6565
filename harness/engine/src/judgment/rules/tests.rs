//! Tests each rule on both sides of its boundary.

use std::time::Duration;

use hearsay_checkers::gossip::Item;
use hearsay_checkers::{Judgement, ReportedVersions};
use hearsay_core::NodeId;
use hearsay_faults::Fault;
use hearsay_plan::PlannedFault;
use hearsay_workloads::Expectation::{Holds, Violated};

use super::RULES;
use super::fixture::{Fixture, exit, history_file, stall};
use crate::exit::Outcome::{self, AsExpected, HarnessFailed, NotConverged, NothingRan, Unknown, Violation};
use crate::facts::Ending::{Exited, Stopped};
use crate::facts::{Defect, Findings, PreloadCheck, PreloadFacts, StepStatus};
use crate::record::facts::incidents::Fact;
use crate::record::faults::{UnavailableFault, UnavailableFaults};
use crate::record::observation::Observation;
use crate::record::problem::ProblemKind;
use crate::record::reply_error::ReplyError;

/// Two runs that differ in one respect.
struct Boundary {
    rule: &'static str,
    /// The outcome of the run to which the rule applies, and the outcome of the other run.
    outcomes: [Outcome; 2],
    /// Returns the run to which the rule applies, or the other run.
    run: fn(bool) -> Fixture,
}

const fn boundary(rule: &'static str, outcomes: [Outcome; 2], run: fn(bool) -> Fixture) -> Boundary {
    Boundary { rule, outcomes, run }
}

fn either<T>(applies: bool, inside: T, outside: T) -> T {
    if applies { inside } else { outside }
}

pub(super) const PHASES: &str = "phase warmup [0..1000]\nphase faults [1000..3000]\nphase healed [3000..19000]\n\
    fault f1 [1000..2000]\nphase final-reads [19000..20000]\n";
/// A correct history with an overwritten value.
pub(super) const CORRECT: &str = "p0 w x=1 [0..10]\np0 w x=2 [20..30]\np1 r x=2 [40..50]\np1 r x=2 [19100..19110]\n";

/// Returns a run of Hearsay's node with a register workload.
pub(super) fn own(expect: &str, history: &str) -> Fixture {
    let campaign =
        format!("cluster: {{nodes: 3}}\nworkload: {{register: {{}}}}\nphases: {{warmup: 1s}}\nexpect: {{{expect}}}");
    Fixture::new(&campaign, &format!("{history}\n{PHASES}")).only_named(expect)
}

fn correct() -> Fixture {
    own("linearizable: holds", CORRECT)
}

/// Returns a run of a subject that plans about as few operations as the history has.
fn subject(workload: &str, model: &str, history: &str) -> Fixture {
    let name = match (workload, model) {
        ("set" | "queue", _) => "redis",
        (_, "convergence") => "couchdb",
        _ => "etcd",
    };
    let workload = format!("workload: {{{workload}: {{rate: 2}}}}");
    Fixture::new(
        &format!("subject: {name}\n{workload}\nphases: {{warmup: 1s}}\nexpect: {{{model}: holds}}"),
        &format!("{history}\n{PHASES}"),
    )
    .only_named(model)
}

fn scenario(expect: &str, history: &str, status: StepStatus) -> Fixture {
    let campaign = format!("cluster: {{nodes: 3}}\nsteps: [write: x, read: x]\nexpect: {{{expect}}}");
    Fixture::new(&campaign, &format!("{history}\n{PHASES}")).with_steps(status)
}

/// Returns a scenario on a linearizable subject, in which a step follows a command.
pub(super) fn with_command(step: &str, history: &str) -> Fixture {
    let campaign = format!("subject: etcd\nsteps: [write: x, run: ls, {step}]");
    let final_reads = "p3 r x=2 [19200..19210]";
    Fixture::new(&campaign, &format!("{history}\n{final_reads}\n{PHASES}")).with_steps(StepStatus::Done)
}

/// Returns an operation in EDN. It takes a millisecond, and its `fields` follow `:f`.
fn edn(time_ms: u64, result: &str, fields: &str) -> String {
    let line = |time_ms: u64, kind| format!("{{:process 0, :time {time_ms}000000, :type :{kind}, :f {fields}}}\n");
    line(time_ms, "invoke") + &line(time_ms + 1, result)
}

/// Returns a history of a set with one element, and with these final reads at n1 and n2.
fn set_history(result: &str, elements: [&str; 2]) -> String {
    let read = |time_ms, node, elements| edn(time_ms, result, &format!(":read, :node \"{node}\", :value {elements}"));
    let earlier = edn(10, "ok", ":add, :value 1") + &edn(20, "ok", ":read, :value []");
    earlier + &read(19_100, "n1", elements[0]) + &read(19_200, "n2", elements[1])
}

fn with_neighbor_of_lost(fixture: Fixture, node: u16) -> Fixture {
    fixture.with_plan(|plan| plan.phases.converge_within_ms = 500).with_facts(|facts| {
        let facts = facts.recovery.get_or_insert_default();
        facts.lost = [NodeId(9)].into();
        facts.neighbors_of_lost = [NodeId(node)].into();
    })
}

/// Returns a run with a stale read at 5 s, and an incident just before or just after it.
fn stale_read(fact: Fact, is_earlier: bool) -> Fixture {
    own("linearizable: holds", &format!("{CORRECT}p2 r x=1 [5000..5010]"))
        .with_incident(fact, either(is_earlier, 4_900, 5_100))
}

fn with_error(error: Option<ReplyError>) -> Fixture {
    own("linearizable: holds", &format!("{CORRECT}p2 r x [60..70] fail")).with(|it| {
        let operations = &mut it.record.case.as_mut().unwrap().to_mut().history.operations;
        let failed = operations.iter_mut().find(|operation| operation.invoked == 60_000_000).unwrap();
        failed.error = Some(error.map_or("an error".to_owned(), |error| error.encode("an error")));
    })
}

fn recorded(kind: ProblemKind, applies: bool) -> Fixture {
    if applies { correct().with_problem(kind) } else { correct() }
}

fn programs(driver: crate::facts::Ending, time: u64) -> Fixture {
    Fixture::of_programs(0, "command").with_facts(|facts| facts.programs = vec![exit("driver", driver, time, "")])
}

const BOUNDARIES: &[Boundary] = &[
    boundary("broken-program", [Unknown, Violation], |applies| programs(Exited(1), either(applies, 9, 11))),
    boundary("untested-program", [Unknown, AsExpected], |applies| programs(Exited(0), either(applies, 19, 30))),
    boundary("incomplete-history", [Unknown, Violation], |applies| {
        const NOW: u64 = 1_700_000_000_000_000_000;
        let exits = vec![exit("first", either(applies, Stopped, Exited(0)), 60, "")];
        let files = vec![history_file("first", &[(NOW, "write", 1)]), history_file("second", &[(NOW + 50, "read", 3)])];
        let fixture = Fixture::of_programs(0, "linearizable").with_facts(|facts| facts.programs = exits);
        fixture.with(|it| it.record.records.to_mut().histories = files)
    }),
    boundary("uncovered-step", [AsExpected, Violation], |applies| {
        with_command(either(applies, "read: y", "write: y"), &format!("{CORRECT}p1 r y=7 [60..70]"))
    }),
    boundary("changed-by-command", [Unknown, Violation], |applies| {
        with_command(either(applies, "read: {key: x, returns: 7}", "read: x"), &format!("{CORRECT}p1 r x=7 [60..70]"))
    }),
    boundary("single-version", [AsExpected, Unknown], |applies| {
        let history = format!("p0 w x=1 [0..10]\np1 r x=1 [20..30]\n{}", either(applies, "p1 r x=1 [40..50]", ""));
        scenario("monotonic-reads: holds", &history, StepStatus::Done)
    }),
    boundary("missing-plan", [Unknown, AsExpected], |applies| {
        let stale = either(applies, "p2 r x=1 [60..70]", "");
        own("monotonic-reads: holds", &format!("p1 r x=1 [12..14]\n{CORRECT}{stale}")).with(|it| it.has_plan = false)
    }),
    boundary("missing-versions", [Unknown, AsExpected], |applies| {
        let text = r#"{"subject": "s", "start": ["s"], "client": {"program": ["c"]}, "write_order": "version"}"#;
        let fixture = own("monotonic-reads: holds", CORRECT).given("monotonic-reads", "");
        let lines = [(0, "invoke"), (1, "ok")].map(|(index, kind)| {
            format!(r#"{{"index":{index},"time":0,"type":"{kind}","process":0,"f":"write","key":"x","value":1,"reported_version":1}}"#)
        });
        let versions =
            ReportedVersions::read(&mut either(applies, String::new(), lines.join("\n")).as_bytes()).unwrap();
        let fixture = fixture.with_plan(|plan| {
            plan.subject = Some(serde_json::from_str(text).unwrap());
            plan.waives_read_evidence = true;
        });
        fixture.with(|it| it.record.records.to_mut().versions = versions)
    }),
    boundary("no-final-reads", [Unknown, Violation], |applies| {
        subject("set", "set", &set_history(either(applies, "fail", "ok"), ["[]", "[]"]))
    }),
    boundary("unread-key", [Unknown, AsExpected], |applies| {
        let other = edn(19_300, either(applies, "fail", "ok"), ":read, :key \"b\", :value []");
        subject("set", "set", &(set_history("ok", ["[1]", "[1]"]) + &other)).given("set", "")
    }),
    boundary("lagging-node", [NotConverged, AsExpected], |applies| {
        subject("set", "set", &set_history("ok", [either(applies, "[]", "[1]"), "[1]"])).given("set", "")
    }),
    boundary("lost-commit", [Violation, AsExpected], |applies| {
        let read = format!(":txn, :value [[:r 1 {}]]", either(applies, "[]", "[1]"));
        let history = edn(10, "ok", ":txn, :value [[:append 1 1]]") + &edn(19_100, "ok", &read);
        let fixture = subject("list-append", "read-committed", &history).given("read-committed", "");
        fixture
            .with_plan(|plan| plan.steps = scenario("regular: any", "", StepStatus::Done).plan.steps)
            .with_steps(StepStatus::Done)
    }),
    boundary("stale-lost-node", [Unknown, NotConverged], |applies| {
        with_neighbor_of_lost(subject("set", "set", &set_history("ok", ["[]", "[1]"])), either(applies, 1, 2))
    }),
    boundary("no-opportunity", [Unknown, AsExpected], |applies| {
        let add = either(applies, String::new(), edn(10, "ok", ":add, :value 1"));
        let read = edn(19_100, "ok", either(applies, ":read, :value []", ":read, :value [1]"));
        subject("set", "set", &(add + &edn(20, "ok", ":read, :value []") + &read)).given("set", "")
    }),
    boundary("no-repair", [Unknown, AsExpected], |applies| {
        let campaign = "subject: redis-cluster\nworkload: {set: {rate: 2, cold_keys: 1}}\nphases: {warmup: 1s, faults: 2s}\n\
            faults: {between: 100ms, kinds: [partition: {shapes: [halves], for: 1s}]}\nexpect: {eventual: holds}";
        let read = |time_ms, node| edn(time_ms, "ok", &format!(":read, :node \"{node}\", :value [1]"));
        let history =
            edn(either(applies, 1_100, 100), "ok", ":add, :value 1") + &read(4_000, "n1") + &read(19_100, "n2");
        Fixture::new(campaign, &(history + PHASES)).given("eventual", "")
    }),
    boundary("late-agreement", [Unknown, AsExpected], |applies| {
        let asked = 19_000_000_000;
        let time = asked + either(applies, 34, 32) * 1_000_000_000;
        let answer =
            Observation::Answer { time, asked, node: NodeId(1), added: vec![Item::Number(2)], removed: vec![] };
        let campaign = "subject: serf\nworkload: {membership: {}}\nphases: {warmup: 1s, converge_within: 30s}";
        let fixture = Fixture::new(campaign, &format!("{CORRECT}{PHASES}")).given("membership", "");
        fixture.with(|it| it.record.records.to_mut().observations = vec![answer, Observation::End { time, waited: 0 }])
    }),
    boundary("late-node", [AsExpected, NotConverged], |applies| {
        let campaign = format!(
            "cluster: {{nodes: 2, dissemination: {{exchange_interval: {}}}}}\nworkload: {{broadcast: {{rate: 2, clients: 2}}}}\nphases: {{warmup: 1s}}\n\
             expect: {{broadcast: holds}}",
            either(applies, "0s", "1s")
        );
        let operations = [(10, "broadcast", "n2", "1"), (19_100, "read", "n1", "[]"), (19_200, "read", "n2", "[1]")];
        let history = operations
            .map(|(time_ms, f, node, value)| edn(time_ms, "ok", &format!(":{f}, :node \"{node}\", :value {value}")))
            .concat();
        let crash = PlannedFault::new("f1".to_owned(), 1_000, 1_000, Fault::Crash { nodes: vec![NodeId(1)] });
        Fixture::new(&campaign, &(history + PHASES)).with_plan(|plan| plan.faults = vec![crash])
    }),
    boundary("unsettled-change", [AsExpected, AsExpected], |applies| {
        let check = Some(PreloadCheck { keys: 9, ..PreloadCheck::default() });
        let preload = PreloadFacts {
            keys: 9,
            overwrites: 2,
            optional_overwrites: applies.into(),
            check,
            ..PreloadFacts::default()
        };
        let fixture = correct().with_plan(|plan| plan.expect.extend([("preload".to_owned(), Holds)]));
        fixture.with_facts(|facts| facts.preload = Some(preload))
    }),
    boundary("corrupt-reply", [Violation, AsExpected], |applies| {
        with_error(applies.then_some(ReplyError::CorruptReply))
    }),
    boundary("malformed-result", [Unknown, AsExpected], |applies| {
        with_error(applies.then_some(ReplyError::MalformedResult))
    }),
    boundary("missed-step", [Unknown, Violation], |applies| {
        scenario("linearizable: violated", CORRECT, either(applies, StepStatus::Missed, StepStatus::Done))
    }),
    boundary("untested-default", [AsExpected, Unknown], |applies| {
        let expect = either(applies, "linearizable: holds", "linearizable: holds, monotonic-reads: holds");
        let campaign = format!(
            "cluster: {{nodes: 3}}\nworkload: {{register: {{}}}}\nphases: {{warmup: 1s}}\nexpect: {{{expect}}}"
        );
        let history = format!("p0 w x=1 [0..10]\np0 w x=2 [20..30]\np1 r x=2 [19100..19110]\n{PHASES}");
        Fixture::new(&campaign, &history).only_named("linearizable, monotonic-reads")
    }),
    boundary("judged-exit", [AsExpected, Violation], |applies| {
        let expect = [(either(applies, "restarts", "linearizable").to_owned(), either(applies, Violated, Holds))];
        correct().with_plan(|plan| plan.expect = expect.into()).with_problem(ProblemKind::NodeDied)
    }),
    boundary("judged-recovery", [AsExpected, Unknown], |applies| {
        let fixture = own(either(applies, "recovery: violated", "recovery: any"), CORRECT);
        fixture.with_damage(2_100).with_problem_at(ProblemKind::HealNotProven, 3_000)
    }),
    boundary("nothing-ran", [NothingRan, AsExpected], |applies| {
        own("regular: any", either(applies, "p0 w x=1 [0..10] fail", "p0 w x=1 [0..10]"))
    }),
    boundary("untested-operation", [Unknown, AsExpected], |applies| {
        own("linearizable: holds", &format!("{CORRECT}p2 d y [60..70] {}", either(applies, "fail", "ok")))
    }),
    boundary("untested-upgrade", [Unknown, AsExpected], |applies| {
        let upgrade = Fault::Upgrade { nodes: vec![NodeId(1)], gap_ms: 0, recover_within_ms: 1_000 };
        let write = either(applies, "p2 w y=1 [1900..1910]", "p2 w y=1 [2100..2110]");
        let fixture = own("linearizable: holds", &format!("{CORRECT}{write}"));
        fixture.with_plan(|plan| plan.faults = vec![PlannedFault::new("f1".to_owned(), 1_000, 1_000, upgrade)])
    }),
    boundary("lasting-outage", [Unknown, AsExpected], |applies| {
        let read = |second: u64| format!("p3 r x [{second}000..{second}010] fail\n");
        let warmup = String::from_iter((1..=9).map(|at| format!("p4 r x=2 [{at}00..{at}10]\n")));
        let history = warmup + CORRECT + &String::from_iter((3..19).map(read));
        own(either(applies, "linearizable: holds", "linearizable: holds, recovery: any"), &history)
    }),
    boundary("violation-first", [AsExpected, Unknown], |applies| {
        let expect = either(applies, "linearizable: violated", "linearizable: violated, monotonic-reads: holds");
        own(expect, &format!("{CORRECT}p2 d y [60..70] fail"))
            .given("linearizable", "stale-read")
            .given("monotonic-reads", "")
    }),
    boundary("unsynced-data", [Unknown, Violation], |applies| {
        stale_read(Fact::SyncNotHonored("no".to_owned()), applies)
    }),
    boundary("forced-kill", [Unknown, Violation], |applies| {
        stale_read(Fact::KilledAtStop(NodeId(1), Duration::ZERO), applies)
    }),
    boundary("disk-overflow", [Unknown, Violation], |applies| {
        stale_read(Fact::RefusedWriteExposed(NodeId(1)), applies)
    }),
    boundary("harness-failure", [HarnessFailed, Violation], |applies| {
        let model = either(applies, "availability", "linearizable");
        own(&format!("{model}: holds"), CORRECT)
            .given(model, "wrong")
            .with_incident(Fact::StoreFull("full".to_owned()), 0)
    }),
    boundary("interruption", [Unknown, Violation], |applies| {
        own("linearizable: violated", CORRECT).with(|it| it.record.outcome.interrupted = applies)
    }),
    boundary("delay", [Unknown, Violation], |applies| {
        let campaign = "cluster: {nodes: 3}\nworkload: {register: {max_staleness: 1s}}\nphases: {warmup: 1s}\nexpect: {staleness: holds}";
        let history = "p0 w x=1 [0..10]\np0 w x=2 [10000..10010]\np1 r x=1 [12000..12010]\np1 r x=2 [19100..19110]";
        let delays = stall(either(applies, 10_100, 2_000), 1_500);
        let fixture = Fixture::new(campaign, &format!("{history}\n{PHASES}")).only_named("staleness");
        fixture.with(|it| it.record.records.to_mut().delays = delays)
    }),
    boundary("failed-start", [HarnessFailed, Violation], |applies| {
        correct().with_problem(ProblemKind::NodeDied).with(|it| {
            it.record.case.take_if(|_| applies);
            it.record.outcome.phases.retain(|_| !applies);
        })
    }),
    boundary("unavailable-fault", [Unknown, AsExpected], |applies| {
        let kind = UnavailableFault { kind: "links".to_owned(), count: 1, explanation: "No device.".to_owned() };
        correct().with(|it| it.record.unavailable = UnavailableFaults { kinds: vec![kind], are_required: applies })
    }),
    boundary("ineffective-fault", [Unknown, AsExpected], |applies| recorded(ProblemKind::FaultDidNotBite, applies)),
    boundary("unverified-recovery", [Unknown, AsExpected], |applies| recorded(ProblemKind::HealNotProven, applies)),
    boundary("failed-sidecar", [Unknown, AsExpected], |applies| recorded(ProblemKind::SidecarFailed, applies)),
    boundary("protocol-error", [Unknown, AsExpected], |applies| recorded(ProblemKind::ProtocolError, applies)),
    boundary("missed-probe", [Unknown, AsExpected], |applies| recorded(ProblemKind::MarksNotHit, applies)),
    boundary("unfinished-run", [Unknown, AsExpected], |applies| recorded(ProblemKind::DidNotEnd, applies)),
    boundary("early-end", [Unknown, AsExpected], |applies| {
        correct().with(|it| it.record.outcome.phases.truncate(either(applies, 3, 4)))
    }),
];

#[test]
fn every_rule_has_a_boundary() {
    let tested = Vec::from_iter(BOUNDARIES.iter().map(|boundary| boundary.rule));
    assert_eq!(tested, Vec::from_iter(RULES.iter().map(|rule| rule.name)));
}

#[test]
fn each_rule_applies_on_only_one_side_of_its_boundary() {
    let mut failures = Vec::new();
    for Boundary { rule, outcomes, run } in BOUNDARIES {
        for (applies, outcome) in [true, false].into_iter().zip(*outcomes) {
            let report = run(applies).report();
            if (report.rules.iter().any(|applied| applied.rule == *rule), report.outcome) != (applies, outcome) {
                let verdicts = Vec::from_iter(report.verdicts.iter().map(|judged| &judged.verdict.explanation));
                let found = (report.outcome, report.rules, &report.problems, verdicts);
                failures.push(format!("{rule}, applies: {applies}, should be {outcome:?}: {found:?}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn with_stall(fixture: Fixture, from_ms: u64) -> Outcome {
    fixture.with(|it| it.record.records.to_mut().delays = stall(from_ms, 800)).report().outcome
}

#[test]
fn a_brief_stall_does_not_excuse_a_constant_lag() {
    let campaign = "subject: etcd\nworkload: {register: {rate: 2, max_staleness: 1s}}\nphases: {warmup: 1s}\nexpect: {staleness: holds}";
    let lagging_until = |last: u64| {
        let second = |at: u64| {
            let read = if at <= last { at.saturating_sub(2).max(1) } else { at };
            format!("p0 w x={at} [{at}000..{at}010]\np1 r x={read} [{at}500..{at}510]\n")
        };
        Fixture::new(campaign, &(String::from_iter((1..=19).map(second)) + PHASES)).only_named("staleness")
    };
    assert_eq!(with_stall(lagging_until(19), 1_100), Violation);
    assert_eq!(with_stall(lagging_until(3), 1_100), Unknown);
}

#[test]
fn a_stall_excuses_only_the_holds_of_a_lock_that_it_can_have_ended() {
    let campaign = "subject: zookeeper\nworkload: {lock: {rate: 2}}\nphases: {warmup: 1s}\nexpect: {mutex: holds}";
    let two_holders = |from_ms: u64| {
        let steps = [(0, ":acquire"), (1, ":acquire"), (1, ":release"), (0, ":release")];
        let lines = (from_ms..)
            .step_by(10)
            .zip(steps)
            .map(|(time_ms, (process, f))| edn(time_ms, "ok", f).replace(":process 0", &format!(":process {process}")));
        String::from_iter(lines)
    };
    for (times_ms, expected) in [(&[2_000][..], Unknown), (&[2_000, 15_000], Violation), (&[100, 2_000], Violation)] {
        let history = String::from_iter(times_ms.iter().copied().map(two_holders)) + PHASES;
        assert_eq!(with_stall(Fixture::new(campaign, &history), 1_100), expected, "{times_ms:?}");
    }
}

#[test]
fn a_later_stall_excuses_neither_a_hold_whose_release_was_refused_nor_a_repeated_token() {
    let of = |process: u64, line: String| line.replace(":process 0", &format!(":process {process}"));
    let acquire = |time_ms| edn(time_ms, "ok", ":acquire, :value 7").replacen(", :value 7", "", 1);
    let acquires = acquire(100) + &of(1, acquire(110));
    let history = acquires + &edn(120, "info", ":release") + &of(1, edn(130, "ok", ":release")) + PHASES;
    for (model, stall_ms, expected) in
        [("mutex", 0, Unknown), ("mutex", 14_000, Violation), ("fenced-lock", 0, Violation)]
    {
        let campaign = format!(
            "subject: zookeeper\nworkload: {{lock: {{rate: 2, lease: 200ms, hold: 20ms}}}}\nphases: {{warmup: 1s}}\nexpect: {{{model}: holds}}"
        );
        assert_eq!(with_stall(Fixture::new(&campaign, &history), stall_ms), expected, "{model}, {stall_ms}");
    }
}

#[test]
fn a_counter_that_exceeded_its_limit_before_a_stall_is_a_violation() {
    for (early, expected) in [(5, Unknown), (6, Violation)] {
        let fixture = correct().with(|it| {
            it.plan.limits = [("hints".to_owned(), (0, 5))].into();
            it.record.outcome.counted = [("hints".to_owned(), 9)].into();
            it.record.records.to_mut().early_counts = [("hints".to_owned(), early)].into();
        });
        assert_eq!(with_stall(fixture, 1_100), expected);
    }
}

#[test]
fn an_unexecuted_sync_excuses_nothing_before_a_node_stops() {
    let nodes = || vec![NodeId(1)];
    for (fault, expected) in [(Fault::Crash { nodes: nodes() }, Unknown), (Fault::Pause { nodes: nodes() }, Violation)]
    {
        let fixture =
            stale_read(Fact::SyncNotHonored("no".to_owned()), true).with_facts(|it| it.incidents[0].time = None);
        let fixture =
            fixture.with_plan(|plan| plan.faults = vec![PlannedFault::new("f1".to_owned(), 1_000, 1_000, fault)]);
        assert_eq!(fixture.report().outcome, expected);
    }
}

#[test]
fn a_lost_replica_excuses_only_the_commits_that_its_neighbors_lack() {
    let read = |time_ms, node, list| edn(time_ms, "ok", &format!(":txn, :node \"{node}\", :value [[:r 1 {list}]]"));
    for (lists, expected) in [(["[]", "[1]"], Unknown), (["[1]", "[]"], NotConverged), (["[]", "[]"], Violation)] {
        let append = edn(10, "ok", ":txn, :value [[:append 1 1]]");
        let history = append + &read(19_100, "n1", lists[0]) + &read(19_200, "n2", lists[1]);
        let fixture = subject("list-append", "read-committed", &history).given("read-committed", "");
        assert_eq!(with_neighbor_of_lost(fixture, 1).report().outcome, expected, "{lists:?}");
    }
}

#[test]
fn a_lost_replica_excuses_only_ordinary_reads_of_a_preloaded_key_that_may_have_a_correct_copy() {
    for (defect, node, is_local, is_permanent, expected) in [
        (Defect::Stale, 1, false, false, Unknown),
        (Defect::Stale, 2, false, false, NotConverged),
        (Defect::Stale, 1, true, false, NotConverged),
        (Defect::Stale, 1, false, true, Unknown),
        (Defect::Resurrected, 1, false, true, Unknown),
        (Defect::Lost, 1, false, false, Unknown),
        (Defect::Lost, 1, false, true, Violation),
    ] {
        let findings = [(defect, Findings { counts: [(node, 1)].into(), ..Findings::default() })].into();
        let check = Some(PreloadCheck { keys: 9, is_local, is_permanent, findings, ..PreloadCheck::default() });
        let fixture = subject("set", "set", &set_history("ok", ["[1]", "[1]"]))
            .with_plan(|plan| plan.expect.extend([("preload".to_owned(), Holds)]))
            .with_facts(|facts| facts.preload = Some(PreloadFacts { keys: 9, check, ..PreloadFacts::default() }));
        let outcome = with_neighbor_of_lost(fixture, 1).report().outcome;
        assert_eq!(outcome, expected, "{defect:?} n{node} {is_local} {is_permanent}");
    }
}

#[test]
fn a_lost_replica_excuses_no_stale_preloaded_key_under_a_strong_model() {
    let findings = [(Defect::Stale, Findings { counts: [(1, 1)].into(), ..Findings::default() })].into();
    let check = Some(PreloadCheck { keys: 9, is_permanent: true, findings, ..PreloadCheck::default() });
    let fixture = subject("register", "linearizable", CORRECT)
        .with_plan(|plan| plan.expect.extend([("preload".to_owned(), Holds)]))
        .with_facts(|facts| facts.preload = Some(PreloadFacts { keys: 9, check, ..PreloadFacts::default() }));
    assert_eq!(with_neighbor_of_lost(fixture, 1).verdict("preload").judgement, Judgement::Violated);
}

#[test]
fn a_node_that_repeats_the_result_of_a_neighbor_may_have_forwarded_its_read() {
    let read = |time_ms, node: &str, key, elements: &str| {
        let read = edn(time_ms, "ok", &format!(":read, :node \"{node}\", :key \"{key}\", :value {elements}"));
        read.replacen(elements, "nil", 1)
    };
    let add = |time_ms, key| edn(time_ms, "ok", &format!(":add, :key \"{key}\", :value 1"));
    // The neighbor n1 always lacks the element of `a`, and n2 once lacks the element of `b`.
    let earlier = [add(10, "a"), add(20, "b"), read(30, "n2", "a", "[]"), read(19_010, "n2", "b", "[]")].concat();
    for (a, b, expected) in [
        (["[]", "[]", "[1]"], ["[1]", "[1]", "[1]"], Judgement::Unknown),
        (["[]", "[1]", "[1]"], ["[1]", "[1]", "[1]"], Judgement::Unknown),
        (["[]", "[]", "[1]"], ["[1]", "[1]", "[]"], Judgement::Violated),
        (["[]", "[]", "[]"], ["[1]", "[1]", "[1]"], Judgement::Violated),
    ] {
        let reads = [(19_100, "n1"), (19_200, "n2"), (19_300, "n3")].into_iter().zip(a.into_iter().zip(b));
        let reads = reads.map(|((time, node), (a, b))| read(time, node, "a", a) + &read(time + 10, node, "b", b));
        let fixture = subject("set", "set", &(earlier.clone() + &String::from_iter(reads)));
        let verdict = with_neighbor_of_lost(fixture, 1).verdict("set");
        assert_eq!(verdict.judgement, expected, "{a:?} {b:?}");
        assert!(expected == Judgement::Unknown || !verdict.explanation.concat().contains("at n1"), "{verdict:?}");
    }
}

#[test]
fn a_write_that_no_node_returns_is_lost_if_the_lost_node_must_have_it() {
    let read = |time_ms, node| edn(time_ms, "ok", &format!(":read, :node \"{node}\", :value []"));
    // The first fault begins at 1 s, and a write needs 500 ms to spread.
    for (time_ms, node, last_fault, expected) in [
        (400, "n2", "[2400..3000]", Violation),
        (600, "n2", "[2400..3000]", Unknown),
        (600, "n2", "[2600..3000]", Violation),
        (1_500, "n2", "[2600..3000]", Violation),
        (2_200, "n2", "[2600..3000]", Unknown),
        (5_000, "n2", "[2600..3000]", Unknown),
        (5_000, "n9", "[2600..3000]", Violation),
    ] {
        let add = edn(time_ms, "ok", &format!(":add, :node \"{node}\", :value 1"));
        let history = format!("{add}{}{}fault f2 {last_fault}", read(19_100, "n1"), read(19_200, "n2"));
        let fixture = with_neighbor_of_lost(subject("set", "set", &history), 1);
        assert_eq!(fixture.report().outcome, expected, "{time_ms} {node} {last_fault}");
    }
}

#[test]
fn a_lost_replica_explains_no_loss_in_a_queue() {
    let enqueue = |time_ms, value| edn(time_ms, "ok", &format!(":enqueue, :value {value}"));
    let dequeue = edn(19_100, "ok", ":dequeue, :node \"n1\", :value 1");
    let fixture = subject("queue", "total-queue", &[enqueue(10, 1), enqueue(5_000, 2), dequeue].concat());
    assert_eq!(with_neighbor_of_lost(fixture, 1).verdict("total-queue").judgement, Judgement::Violated);
}

#[test]
fn a_doubtful_read_does_not_hide_a_later_read_that_contradicts_the_replicas() {
    for (last, expected) in [(3, Judgement::Unknown), (1, Judgement::Unknown), (2, Judgement::Violated)] {
        let history = format!(
            "p0 w x=1 [0..10]\np0 w x=2 [20..30]\np0 w x=3 [40..50]\np1 r x=1 [19100..19110] ok @n1\n\
             p2 r x=3 [19200..19210] ok @n2\np3 r x={last} [19300..19310] ok @n3"
        );
        let time = 18_000_000_000;
        let added = || vec![Item::Value("x".to_owned(), 3)];
        let answer = |node| Observation::Answer { time, asked: time, node, added: added(), removed: Vec::new() };
        let polls = (1..=3).map(NodeId).map(answer).chain([Observation::End { time, waited: 0 }]).collect();
        let fixture = subject("register", "convergence", &history);
        let fixture = fixture.with(|it| it.record.records.to_mut().observations = polls);

        let verdict = with_neighbor_of_lost(fixture, 1).verdict("convergence");
        let text = if expected == Judgement::Violated { "final read at n3" } else { "from a lost node" };
        assert_eq!(verdict.judgement, expected, "{verdict:?}");
        assert!(verdict.explanation.concat().contains(text), "{verdict:?}");
    }
}
