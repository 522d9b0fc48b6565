//! Tests of the verdicts on programs, their assertions and their histories.

use hearsay_checkers::Judgement::{self, Holds, Unknown, Violated};
use hearsay_checkers::{KindCount, Verdict};
use serde_json::json;

use super::fixture::{Fixture, exit, history_file};
use crate::facts::Ending::{Cancelled, Exited, Stopped, TimedOut};
use crate::facts::{Assertions, DriverTraffic, Ending, Facts, FailedTest, ProgramExit, RecoveryFacts, TestResults};

/// Returns the judgement on one driver and some checks in a run with faults at the times 10 and 20.
fn judgement_of(checks: usize, programs: Vec<ProgramExit>) -> Judgement {
    verdict_of(checks, &Facts { programs, ..Facts::default() }).judgement
}

fn verdict_of(checks: usize, facts: &Facts) -> Verdict {
    Fixture::of_programs(checks, "command").with_facts(|it| *it = facts.clone()).verdict("command")
}

#[test]
fn a_driver_passes_only_if_it_met_the_faults_and_something_checked_the_result() {
    for (ending, time, alone, with_check) in [
        (Exited(0), 30, Holds, Holds),
        (Exited(0), 15, Unknown, Unknown),
        (Stopped, 30, Unknown, Holds),
        (Exited(1), 15, Violated, Violated),
        (Exited(1), 5, Unknown, Unknown),
        (Exited(127), 30, Unknown, Unknown),
        (TimedOut, 30, Unknown, Unknown),
        (Cancelled, 30, Unknown, Unknown),
    ] {
        let driver = exit("driver", ending, time, "");
        assert_eq!(judgement_of(0, vec![driver.clone()]), alone, "{driver:?}");
        assert_eq!(judgement_of(1, vec![driver.clone(), exit("check", Exited(0), 40, "")]), with_check, "{driver:?}");
    }

    // A repeated test must have passed at least once since the last fault began.
    for (time, expected) in [(15, Unknown), (25, Holds)] {
        let mut driver = exit("driver", Exited(0), time, "");
        driver.record(Stopped, 30, "");
        assert_eq!(judgement_of(0, vec![driver]), expected);
    }
}

#[test]
fn a_check_that_did_not_finish_is_neither_a_pass_nor_a_violation() {
    let traceback = |error| format!("Traceback (most recent call last):\n  File \"a\", line 1, in <module>\n{error}\n");
    let driver = exit("driver", Stopped, 30, "");
    assert_eq!(judgement_of(1, vec![driver.clone()]), Unknown);

    for (ending, output, expected) in [
        (Exited(1), traceback("AssertionError: twice"), Violated),
        (Exited(1), "1 failed".to_owned(), Violated),
        (Exited(1), traceback("ModuleNotFoundError: No module named 'x'"), Unknown),
        (Exited(1), "Error: Unable to access jarfile a.jar".to_owned(), Unknown),
        (Exited(0), "Exception in thread Thread-1 (verify):\nTraceback".to_owned(), Unknown),
        (Exited(0), "Exception in thread \"a\" java.lang.AssertionError\n\tat A.b(A.java:1)".to_owned(), Violated),
        (Exited(0), format!("Task exception was never retrieved\nfuture: <Task>\n{}", traceback("OSError")), Holds),
        (Exited(0), format!("Process order:\n{}", traceback("OSError")), Holds),
        (Exited(1), "1 error\nerror: compilation failed".to_owned(), Unknown),
        (Exited(0), "3 skipped duplicates in 40 orders".to_owned(), Holds),
        (Exited(1), traceback("OSError") + "3 orders were lost", Violated),
        (
            Exited(1),
            "Exception in thread \"main\" a.Wrapper\n\tat A\nCaused by: java.lang.AssertionError\n\tat A".to_owned(),
            Violated,
        ),
        (Exited(5), "no tests ran".to_owned(), Unknown),
        (TimedOut, String::new(), Unknown),
        (Cancelled, String::new(), Unknown),
    ] {
        assert_eq!(judgement_of(1, vec![driver.clone(), exit("check", ending, 40, &output)]), expected, "{output}");
    }
}

#[test]
fn a_pass_needs_traffic_during_and_after_the_faults() {
    let cases: [(&[u64], &[u64], _, _); 6] = [
        (&[5, 30], &[5, 30], Holds, Violated),
        (&[], &[], Unknown, Unknown),
        (&[5, 30], &[], Unknown, Unknown),
        (&[5, 30], &[5], Unknown, Violated),
        (&[30], &[30], Unknown, Violated),
        (&[15, 30], &[30], Holds, Violated),
    ];
    for (attempts, exchanges, if_passed, if_failed) in cases {
        let mut traffic = DriverTraffic::default();
        for time in attempts {
            traffic.attempts.add(*time);
        }
        for time in exchanges {
            traffic.exchanges.add(*time);
        }
        for (code, expected) in [(0, if_passed), (1, if_failed)] {
            let programs = vec![exit("driver", Stopped, 30, ""), exit("check", Exited(code), 40, "")];
            let facts = Facts { programs, driver_traffic: Some(traffic.clone()), ..Facts::default() };
            assert_eq!(verdict_of(1, &facts).judgement, expected, "{traffic:?}, {code}");
        }
    }
}

#[test]
fn a_broken_driver_can_explain_the_failure_of_a_check() {
    for (ending, time, expected) in [(Exited(1), 5, Unknown), (Exited(127), 15, Unknown), (TimedOut, 30, Violated)] {
        assert_eq!(judgement_of(1, vec![exit("driver", ending, time, ""), exit("check", Exited(1), 40, "")]), expected);
    }
}

#[test]
fn a_repeated_suite_must_pass_a_test_after_the_last_fault() {
    for (passed, expected) in [([0, 0], Unknown), ([1, 0], Unknown), ([0, 1], Holds)] {
        let mut driver = ProgramExit::new("driver".to_owned(), false);
        for (passed, time) in passed.into_iter().zip([5, 30]) {
            driver.record_results(Exited(0), Some(TestResults { passed, ..TestResults::default() }), time, "");
        }
        assert_eq!(judgement_of(0, vec![driver]), expected, "{passed:?}");
    }
}

#[test]
fn a_stopped_suite_violates_with_the_tests_that_failed_after_the_first_fault() {
    let mut driver = ProgramExit::new("driver".to_owned(), false);
    let failed = vec![FailedTest::new("early", "", Some(5)), FailedTest::new("pays", "charged twice", Some(15))];
    driver.record_results(Stopped, Some(TestResults { failed, ..TestResults::default() }), 30, "");
    let verdict = verdict_of(0, &Facts { programs: vec![driver], ..Facts::default() });
    assert_eq!(verdict.kinds, [KindCount { kind: "pays".to_owned(), count: 1 }]);
    assert!(verdict.explanation[0].starts_with("`pays` failed: charged twice"));
}

#[test]
fn an_assertion_can_contain_any_value_that_python_writes() {
    for (condition, expected) in [("[]", Violated), ("null", Violated), ("0", Violated), ("[0]", Holds), ("NaN", Holds)]
    {
        let fields = r#""assert_type": "always", "must_hit": true, "hit": true, "details": [-Infinity], "message": "NaN \udcff \ud83e\udd80 \\udcff""#;
        let mut assertions = Assertions::default();
        assertions.add_line("n1", 0, &format!(r#"{{"antithesis_assert": {{{fields}, "condition": {condition}}}}}"#));
        assert_eq!(assertions.verdict().judgement, expected, "{assertions:?}");
        assert!(assertions.by_message.contains_key("NaN \u{fffd} 🦀 \\udcff"));
    }
}

#[test]
fn each_kind_of_assertion_fails_or_is_reached() {
    for (assert_type, must_hit, hit, condition, expected, reached) in [
        ("always", true, true, true, Holds, Some(1.0)),
        ("always", true, true, false, Violated, Some(1.0)),
        ("always", true, false, false, Holds, Some(0.0)),
        ("always", false, false, false, Holds, None),
        ("sometimes", true, true, false, Holds, Some(0.0)),
        ("sometimes", true, true, true, Holds, Some(1.0)),
        ("reachability", true, true, true, Holds, Some(1.0)),
        ("reachability", false, true, true, Violated, None),
        ("reachability", false, false, false, Holds, None),
        ("eventually", true, true, true, Unknown, None),
    ] {
        let mut assertions = Assertions::default();
        // A later declaration, as after a restart, changes nothing.
        for hit in [hit, false] {
            let report = json!({"assert_type": assert_type, "must_hit": must_hit, "hit": hit, "condition": condition, "message": "m"});
            assertions.add_line("n1", 0, &format!("{{}}{}", json!({"antithesis_assert": report})));
        }
        let verdict = assertions.verdict();
        assert_eq!(
            (verdict.judgement, verdict.evidence.get("reached: m").copied()),
            (expected, reached),
            "{assertions:?}"
        );
    }
    assert_eq!(Assertions::default().verdict().judgement, Unknown);
}

/// Checks the files of two drivers. The operations have a time, a function and a value.
fn check_files(model: &str, first_ending: Ending, files: [&[(u64, &str, u64)]; 2]) -> Judgement {
    let mut fixture =
        Fixture::of_programs(0, model).with_facts(|it| it.programs = vec![exit("first", first_ending, 60, "")]);
    fixture.record.records.to_mut().histories = vec![history_file("first", files[0]), history_file("second", files[1])];
    fixture.verdict(model).judgement
}

/// A time on the wall clock, in nanoseconds.
const NOW: u64 = 1_700_000_000_000_000_000;

#[test]
fn operations_that_a_killed_driver_may_not_have_recorded_cause_no_violation() {
    let writes = [(NOW + 10, "write", 1), (NOW + 30, "write", 2)];
    for (ending, time, expected) in [(Exited(0), 50, Violated), (Stopped, 50, Unknown), (Stopped, 20, Violated)] {
        assert_eq!(check_files("linearizable", ending, [&writes, &[(NOW + time, "read", 3)]]), expected, "{time}");
    }

    let enqueues = [(NOW + 10, "enqueue", 1), (NOW + 20, "enqueue", 2), (NOW + 30, "enqueue", 3)];
    assert_eq!(check_files("total-queue", Stopped, [&enqueues, &[(NOW + 50, "dequeue", 1)]]), Unknown);
}

#[test]
fn a_program_may_have_read_from_any_lost_node_that_it_reaches() {
    let operations = [(NOW + 10, "enqueue", 1), (NOW + 20, "enqueue", 2), (NOW + 30, "dequeue", 1)];
    let lost = || [hearsay_core::NodeId(1)].into();
    for (facts, expected) in [
        (RecoveryFacts { lost: lost(), ..RecoveryFacts::default() }, Violated),
        (RecoveryFacts { lost_servers: lost(), ..RecoveryFacts::default() }, Unknown),
        (RecoveryFacts { neighbors_of_lost: lost(), ..RecoveryFacts::default() }, Unknown),
    ] {
        let mut fixture = Fixture::of_programs(0, "total-queue").with_facts(|it| {
            it.programs = vec![exit("first", Exited(0), 60, "")];
            it.recovery = Some(facts);
        });
        fixture.record.records.to_mut().histories = vec![history_file("first", &operations)];
        assert_eq!(fixture.verdict("total-queue").judgement, expected);
    }
}

#[test]
fn histories_on_different_clocks_are_unknown() {
    for (written, read, expected) in [(NOW + 9, NOW, Violated), (NOW, NOW / 1_000_000, Unknown), (90, 10, Unknown)] {
        assert_eq!(check_files("linearizable", Exited(0), [&[(written, "write", 1)], &[(read, "read", 1)]]), expected);
    }
}
