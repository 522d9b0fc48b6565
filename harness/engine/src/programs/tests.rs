//! Tests of the verdicts on programs, their assertions and their histories.

use hearsay_checkers::Judgement::{Holds, Unknown, Violated};
use hearsay_checkers::{Case, CheckOptions, FaultWindow};
use hearsay_plan::campaign::internal::load;
use hearsay_plan::internal::make_plan;
use hearsay_workloads::CommandSpec;
use serde_json::json;

use super::history::WrittenHistory;
use super::*;
use crate::facts::Ending::{Cancelled, Exited, Stopped, TimedOut};
use crate::facts::{Assertions, Ending, Facts, ProgramExit};

fn exit(name: &str, ending: Ending, time: u64, output: &str) -> ProgramExit {
    let mut exit = ProgramExit::new(name.to_owned(), name == "check");
    exit.record(ending, time, output);
    exit
}

/// Returns the judgement on one driver and some checks in a run with faults at the times 10 and 20.
fn judgement_of(checks: usize, programs: Vec<ProgramExit>) -> Judgement {
    let mut spec = CommandSpec::default();
    (spec.run, spec.check, spec.copies, spec.violation_codes) =
        (vec![Vec::new()], vec![Vec::new(); checks], 1, vec![1]);
    let plan = make_plan(&load("quickstart").unwrap(), 1).changed(|plan| plan.expect.clear());
    let faults = [10, 20].map(|from| FaultWindow { id: String::new(), name: String::new(), from, to: from + 5 });
    let case = Case { faults: faults.into(), ..Case::default() };
    judge_exits((&plan, &spec), &case, &Facts { programs, ..Facts::default() }, false).judgement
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
        (Exited(1), "  File \"a\", line 1\n    (\nSyntaxError: never closed".to_owned(), Unknown),
        (Exited(1), "/usr/bin/python3: No module named pytest".to_owned(), Unknown),
        (Exited(1), "Error: Unable to access jarfile a.jar".to_owned(), Unknown),
        (Exited(0), "Exception in thread Thread-1 (verify):\nTraceback".to_owned(), Unknown),
        (Exited(0), "Exception in thread \"a\" java.lang.AssertionError\n\tat A.b(A.java:1)".to_owned(), Violated),
        (Exited(0), format!("Task exception was never retrieved\nfuture: <Task>\n{}", traceback("OSError")), Holds),
        (Exited(0), format!("Process order:\n{}", traceback("OSError")), Holds),
        (Stopped, "test pays_once ... FAILED".to_owned(), Unknown),
        (Exited(1), "1 error\nerror: compilation failed".to_owned(), Unknown),
        (Exited(1), "ERROR: a (unittest.loader._FailedTest.a)\n\nFAILED (errors=1)".to_owned(), Unknown),
        (Exited(0), "=== 2 skipped in 0.01s ===".to_owned(), Unknown),
        (Exited(0), "1 passed, 2 skipped in 0.01s".to_owned(), Holds),
        (Exited(0), "Ran 1 test in 0.0s\n\nOK (skipped=1)\n".to_owned(), Unknown),
        (Exited(0), "ok  \tshop\t0.002s [no tests to run]".to_owned(), Unknown),
        (Exited(0), "test result: ok. 0 passed; 0 failed".to_owned(), Unknown),
        (Exited(0), "test result: ok. 1 passed; 0 failed\ntest result: ok. 0 passed; 0 failed".to_owned(), Holds),
        (Exited(5), "no tests ran".to_owned(), Unknown),
        (TimedOut, String::new(), Unknown),
        (Cancelled, String::new(), Unknown),
    ] {
        assert_eq!(judgement_of(1, vec![driver.clone(), exit("check", ending, 40, &output)]), expected, "{output}");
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
    let directory = tempfile::tempdir().unwrap();
    let paths = ["first", "second"].map(|name| directory.path().join(name));
    for (path, operations) in paths.iter().zip(files) {
        let events = operations.iter().flat_map(|&(time, f, value)| {
            let value = |kind| (kind == "ok" || matches!(f, "write" | "enqueue")).then_some(value);
            let event = |kind, time| json!({"time": time, "type": kind, "process": 0, "f": f, "value": value(kind)});
            [event("invoke", time).to_string() + "\n", event("ok", time + 1).to_string() + "\n"]
        });
        std::fs::write(path, String::from_iter(events)).unwrap();
    }

    let programs = [exit("first", first_ending, 60, "")];
    let history = WrittenHistory::load(&CommandSpec::default(), &paths, &programs, &Case::default());
    history.check(model, &CheckOptions::default()).unwrap().judgement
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
fn histories_on_different_clocks_are_unknown() {
    for (written, read, expected) in [(NOW + 9, NOW, Violated), (NOW, NOW / 1_000_000, Unknown), (90, 10, Unknown)] {
        assert_eq!(check_files("linearizable", Exited(0), [&[(written, "write", 1)], &[(read, "read", 1)]]), expected);
    }
}
