//! Application logs of counters, batches, members and final reads, and models that do not fit.

use hearsay_checkers::import::Settings;
use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict, checkers, judge, models_of};

use Judgement::{Holds, Unknown, Violated};

/// Imports rows of `client function value [flag]`, one second apart. Each client has its own node.
/// The flag is `final`, an error, or `concurrent` for an operation that overlaps the next one.
fn case(rows: &str) -> Case {
    let mut log = String::new();
    for (second, row) in (1..).zip(rows.split("; ")) {
        let words: Vec<&str> = row.split(' ').collect();
        let value: serde_json::Value = serde_json::from_str(&words[2].replace('\'', "\"")).expect(row);
        let mut line = serde_json::json!({
            "client": words[0], "node": words[0], "op": words[1], "key": "k", "value": value,
            "start_ms": second * 1_000, "end_ms": second * 1_000 + 40,
        });
        for flag in &words[3..] {
            match *flag {
                "final" => line["final"] = true.into(),
                "concurrent" => line["end_ms"] = (second * 1_000 + 1_500).into(),
                "deleted" => line["deleted"] = 1.into(),
                error => line["error"] = error.into(),
            }
        }
        log += &format!("{line}\n");
    }

    let mut settings = Settings::default();
    settings.interpret_for_built_in_models(&[]);
    Case { recording: Some(settings.read(&mut [("", &mut log.as_bytes())]).recording.expect(rows)), ..Case::default() }
}

fn check(case: &Case, model: &str) -> Verdict {
    judge(case, &[model], &CheckOptions::default()).unwrap().remove(0)
}

#[track_caller]
fn assert_verdict(rows: &str, model: &str, expected: Judgement) {
    let verdict = check(&case(rows), model);
    assert_eq!((&*verdict.checker, verdict.judgement), (model, expected), "{rows}\n{:?}", verdict.explanation);
}

#[test]
fn counters_may_be_set_reset_and_deleted() {
    for (rows, correct, broken) in [
        ("a set 10; b incrby 5; a get ?", "15", "10"),
        ("a set 10; b decrby 11; a get ?", "-1", "10"),
        ("a incrby 5; a reset null; b incrby 2; a get ?", "2", "7"),
        ("a incrby 5; a del null; a get ?", "null", "5"),
        ("a set 1; a del null deleted; a incrby 5; a del null deleted; a get ?", "null", "5"),
        ("a incrby 5; a set 0; a get ?", "0", "null"),
        ("a set 10 concurrent; b incrby 5; a get ?", "10", "5"),
        ("b incrby 5 timeout; a get 5; a set 10; a get ?", "10", "15"),
    ] {
        assert_eq!(models_of(&case(&rows.replace('?', correct))), ["counter"], "{rows}");
        for model in ["counter", "linearizable"] {
            assert_verdict(&rows.replace('?', correct), model, Holds);
            assert_verdict(&rows.replace('?', broken), model, Violated);
        }
    }
}

#[test]
fn dequeues_may_return_batches() {
    for (send, take) in [("enqueue", "dequeue"), ("publish", "fetch"), ("send", "poll"), ("produce", "consume")] {
        for (taken, queue, total) in [
            ("b ? [1,2]; b ? [3]; b ? []", Holds, Holds),
            ("b ? [1,3]; b ? []", Holds, Violated),
            ("b ? [1,2]; b ? [2,3]; b ? []", Violated, Holds),
            ("b ? [1,2,3,4]; b ? []", Violated, Violated),
            ("b ? [1]; c ? null timeout; b ? []", Holds, Unknown),
        ] {
            let rows = format!("a {send} 1; a {send} 2; a {send} 3; {}", taken.replace('?', take));
            assert_eq!(models_of(&case(&rows)), ["queue", "total-queue"], "{rows}");
            assert_verdict(&rows, "queue", queue);
            assert_verdict(&rows, "total-queue", total);
        }
    }

    for (taken, expected) in [("[1,2,3]", Holds), ("[[1,2,3]]", Holds), ("[1]", Unknown), ("[9]", Violated)] {
        assert_verdict(&format!("a enqueue [1,2,3]; b dequeue {taken}"), "queue", expected);
    }
    assert_verdict("a publish 1; a publish 2; b fetch [1,2]; c fetch [1,2]", "queue", Unknown);
}

#[test]
fn members_may_have_a_status() {
    for form in
        ["[{'Name':'@','Status':'?'}]", "{'@':'?'}", "{'members':{'@':{'state':'?'}}}", "{'peers':['@'],'?':['@']}"]
    {
        for (of_b, of_a, expected) in [
            ("alive", "UP", Holds),
            ("alive", "dead", Violated),
            ("dead", "failed", Violated),
            ("alive", "suspect", Unknown),
            ("odd", "odd", Unknown),
        ] {
            let view = |peer, status| form.replace('@', peer).replace('?', status);
            let rows = format!("a view {}; b view {}", view("b", of_b), view("a", of_a));
            assert_verdict(&rows, "views", expected);
            assert_verdict(&format!("{rows}; c view ['c']"), "views", Violated);
        }
    }
}

#[test]
fn the_view_of_a_stopped_node_is_not_final() {
    for (rest, expected) in [
        ("a view ['b']; b view ['a']; c view null timeout", Unknown),
        ("a view ['b']; b view ['a']", Unknown),
        ("a view ['b']; b view ['a']; c view {'a':'alive','c':'left'}", Unknown),
        ("a view ['b']; b view ['a']; a crash 'c'", Holds),
        ("c view ['a','b']; a view ['b']; b view ['a']", Violated),
        ("a view ['b']; b view ['b']; c view null timeout", Violated),
    ] {
        assert_verdict(&format!("a view ['b','c']; b view ['a','c']; c view ['a','b']; {rest}"), "views", expected);
    }
}

#[test]
fn marked_reads_show_the_final_state_of_registers() {
    for (changes, [first, second], durable, converged) in [
        ("a put 2; b get 1", ["2", "2"], Holds, Holds),
        ("a put 2", ["1", "1"], Violated, Violated),
        ("a put 2", ["null", "null"], Violated, Violated),
        ("a put 2; a put 1", ["1", "1"], Holds, Holds),
        ("a put 2; a put 1", ["2", "2"], Violated, Violated),
        ("a cas [1,2]", ["2", "1"], Violated, Violated),
        ("a del null", ["null", "null"], Holds, Holds),
        ("a del null", ["null", "1"], Violated, Violated),
        ("a put 2 concurrent; b put 3", ["2", "3"], Holds, Violated),
        ("c put 2 timeout; a put 3", ["2", "2"], Holds, Holds),
        ("c put 2 timeout; a get 2; a put 3", ["2", "2"], Violated, Violated),
        ("c put 2 timeout", ["1", "2"], Holds, Unknown),
        ("c put 2 timeout", ["2", "1"], Holds, Violated),
        ("c put 2 concurrent", ["1", "2"], Unknown, Unknown),
        ("a put 2", ["2", "null timeout"], Holds, Unknown),
        ("a put 2", ["null timeout", "null timeout"], Unknown, Unknown),
    ] {
        for (read, mark) in [("get", " final"), ("final-read", "")] {
            let rows = format!("a put 1; {changes}; a {read} {first}{mark}; b {read} {second}{mark}");
            assert_verdict(&rows, "acknowledged-writes", durable);
            assert_verdict(&rows, "convergence", converged);
        }
    }
    assert_verdict("a put 1; a put 2; a get 1", "acknowledged-writes", Unknown);
}

#[test]
fn a_model_that_does_not_fit_names_one_that_does() {
    let compact = Case { transactions: Some(Default::default()), ..Case::default() };
    assert!(check(&compact, "causal").explanation.concat().contains("`--model transactional-causal`"));

    for case in
        [compact, case("a txn [['w',1,2]]; b txn [['r',1,2]]"), case("a enqueue 1; b dequeue 1; b dequeue null")]
    {
        let fitting = models_of(&case);
        for checker in
            checkers().iter().filter(|checker| checker.name != "availability" && !fitting.contains(&checker.name))
        {
            let verdict = check(&case, checker.name);
            let is_named = |model: &&str| verdict.explanation.concat().contains(&format!("`--model {model}`"));
            assert!(verdict.judgement != Unknown || fitting.iter().any(is_named), "{verdict:?}");
        }
    }
}
