//! Tests that opportunities are counted when a workload provokes an anomaly, and only then.

use hearsay_checkers::transactions::Level;
use hearsay_checkers::{Case, opportunities};

use super::script::run;
use crate::support::database::draw;

fn count(model: &str, anomaly: &str, script: &str) -> u64 {
    let found = opportunities(&run(script), model).unwrap();
    found.counts.iter().find(|opportunity| opportunity.anomaly == anomaly).expect(anomaly).count
}

fn is_tested(model: &str, case: &Case) -> bool {
    let found = opportunities(case, model).expect(model);
    assert!(found.counts[0].is_essential, "{model}");
    found.counts.iter().any(|opportunity| opportunity.is_essential && opportunity.count > 0)
}

/// Expands `rx ay wz` to a transaction that reads x, appends to y and writes z.
fn txn(steps: &str) -> String {
    let steps = steps.split_whitespace().map(|step| match step.split_at(1) {
        ("r", key) => format!("['r','{key}',null]"),
        ("a", key) => format!("['append','{key}',1]"),
        (_, key) => format!("['w','{key}',1]"),
    });
    format!("txn [{}]", steps.collect::<Vec<_>>().join(","))
}

#[test]
fn isolation_anomalies_need_their_pattern_and_concurrency() {
    for (anomaly, first, second, harmless) in [
        ("lost-update", "rx ax", "rx ax", "ax rx"),
        ("write-skew", "rx ay", "ry ax", "rx ay"),
        ("read-skew", "rx ry", "ax ay", "ax az"),
        ("long-fork", "rx ry", "ry rx", "rx"),
        ("causality-violation", "rx ry", "rx ay", "ay"),
        ("non-repeatable-read", "rx rx", "ax", "ay"),
        ("intermediate-read", "rx", "ax ax", "ax"),
        ("circular-information-flow", "ax ry", "ay rx", "ay"),
        ("dirty-write", "ax ay", "ay ax", "ax"),
    ] {
        let count = |outcome, second, options| {
            let script = format!("{}; {} 10..20 {outcome}; {} {options}", txn("ax ay"), txn(first), txn(second));
            count("serializable", anomaly, &script)
        };
        assert!(count("", second, "15..25") > 0 && count("", second, "15..25 fail") > 0, "{anomaly}");

        let none = [
            count("", harmless, "15..25"),
            count("", second, "21..25"),
            count("info", second, "21..25"),
            count("fail", second, "15..25 fail"),
        ];
        assert_eq!(none, [0; 4], "{anomaly}");
    }
}

#[test]
fn one_client_can_provoke_the_other_anomalies() {
    for (anomaly, provoking, harmless) in
        [("aborted-read", "fail", ""), ("session-order", "p1", "p2"), ("stale-read", "", "info")]
    {
        let count =
            |options| count("strict-serializable", anomaly, &format!("{} {options}; {} p1", txn("ax"), txn("rx")));
        assert_eq!((count(provoking), count(harmless)), (1, 0), "{anomaly}");
    }
    assert_eq!(count("serializable", "unseen-own-write", &format!("{}; {}", txn("ax rx"), txn("rx ax"))), 1);
}

/// Generates bursts of concurrent transactions, of which only the first commits.
fn workload(mut seed: u64, clients: usize, length: usize, keys: usize, write: &str) -> Case {
    let mut script = String::new();
    for at in 0..400 {
        let steps = 0..=draw(&mut seed, length);
        let steps: String =
            steps.map(|_| format!("{}{} ", ["r", write][draw(&mut seed, 2)], draw(&mut seed, keys))).collect();
        let from = at / clients * 10;
        let outcome = if at % clients == 0 { "" } else { "fail" };
        script += &format!("{} {from}..{} {outcome};", txn(&steps), from + 1);
    }
    run(&script)
}

#[test]
fn only_a_contended_workload_tests_isolation() {
    for (seed, write) in (0..6).zip(["a", "w"].into_iter().cycle()) {
        let contended = workload(seed, 4, 4, 4, write);
        let weak = [(1, 4, 4, write), (4, 1, 4, write), (4, 4, 1_000_000, write), (4, 4, 4, "r")]
            .map(|(clients, length, keys, write)| workload(seed, clients, length, keys, write));

        for level in Level::ALL {
            assert!(is_tested(level.name(), &contended), "{level:?}, seed {seed}");
            assert!(level < Level::ReadAtomic || !weak.iter().any(|case| is_tested(level.name(), case)), "{level:?}");
        }
    }
}

#[test]
fn allowed_anomalies_are_not_listed() {
    for (model, allowed) in
        [("snapshot-isolation", "write-skew"), ("prefix-consistency", "lost-update"), ("serializable", "stale-read")]
    {
        let found = opportunities(&run(&txn("rx")), model).unwrap();
        assert!(found.counts.iter().all(|opportunity| opportunity.anomaly != allowed), "{model}");
    }
}

#[test]
fn data_types_are_tested_once_they_could_have_failed() {
    for (model, untested, addition) in [
        (
            "bank",
            "transfer ['a','b',1]; read ={'a':-1,'b':1} 10..20; transfer ['a','a',1] 11..12",
            "transfer ['a','b',1] 15..25",
        ),
        ("set", "add 1 #a; read =[] #b", "read =[1] #a"),
        ("set-full", "add 1 info; read =[1]", "read =[1]"),
        ("removals", "add 1 info; read =[1]; remove [1]", "read =[]"),
        ("eventual", "read =[]; add 1", "read =[1]"),
        ("counter", "read =0; add 1; add 2", "read =3"),
        ("queue", "dequeue; enqueue 1", "dequeue =1"),
        ("total-queue", "dequeue; enqueue 1", "drain =[]"),
        ("mutex", "acquire p1; release p1 info; acquire fail; acquire p2; release p2; acquire p2", "acquire fail"),
        ("fenced-lock", "acquire =1 #a; acquire =2 #b; acquire #a fail", "acquire =3 #a"),
        ("watch", "watch =[] p1; watch =[1,2] p1; watch =[] p1", "watch =[3] p1"),
        ("watch", "watch =[1] p1; watch p1 info; watch =[2] p2; watch p2 fail; watch =[3] p2", "watch =[4] p2"),
        ("watch", "watch =[1] p1; watch =[] p1 @n2; watch =[2] p1", "watch =[null] p1"),
        ("monotonic-revisions", "revision =1; revision =1; revision =2", "revision =2"),
        ("log", "send [['send','k',5]] =[['send','k',[0,5]]]", "poll [['poll']] =[['poll',{'k':[[0,5]]}]]"),
        ("unique-ids", "generate =1; generate fail", "generate =2"),
        ("linearizable", "write 1; read =1; cas [1,2] 10..20", "write 3 15..25"),
    ] {
        assert!(!is_tested(model, &run(untested)), "{model}: {untested}");
        assert!(is_tested(model, &run(&format!("{untested}; {addition}"))), "{model}: {addition}");
    }
}

#[test]
fn other_models_have_no_counts() {
    for model in ["linearizable", "causal", "availability", "no-such-model"] {
        assert_eq!(opportunities(&run("write 1; read =1"), model), None);
    }
}
