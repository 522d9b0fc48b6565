//! Tests of the selection of runners and of the report formats. `tests/tests/runners.rs` uses the real runners.

use super::*;

fn words(line: &str) -> Vec<String> {
    shlex::split(line).unwrap()
}

/// Returns the numbers of passed and skipped tests, and then the failures and the errors.
fn summary(read: impl FnOnce(&mut Events)) -> String {
    let mut events = Events::default();
    read(&mut events);
    let counts = [Kind::Passed, Kind::Skipped].map(|kind| events.of(kind).count().to_string());
    let problems = events.of(Kind::Failed).chain(events.of(Kind::Error));
    let problems =
        problems.map(|it| format!("{:?} {}: {}", it.kind, it.name, it.message.trim().lines().next().unwrap_or("")));
    Vec::from_iter(counts.into_iter().chain(problems)).join(", ")
}

#[test]
fn the_command_selects_a_runner_through_its_wrappers() {
    use ResultSource::{Cargo, Go, Jest, Maven, Node, Pytest, Unittest};
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("js")).unwrap();
    let manifest = r#"{"scripts": {"test": "tsc && node --import tsx --test", "loop": "npm run loop; npm run loop"}}"#;
    fs::write(directory.path().join("js/package.json"), manifest).unwrap();

    for (command, expected) in [
        ("timeout 5m uv run python3 -X dev -m pytest", Some(Pytest)),
        ("/usr/bin/python3.11 -m unittest", Some(Unittest)),
        ("bash -ec 'cd a&&A=1 go -C b test ./... 2>&1|tee log'", Some(Go)),
        ("cargo +nightly --offline test", Some(Cargo)),
        ("./mvnw -q clean verify", Some(Maven)),
        ("env -C js A=1 npx jest", Some(Jest)),
        ("npm --prefix js test", Some(Node)),
        ("sh -c 'cd js; yarn run test'", Some(Node)),
        ("npm --prefix=js run loop", None),
        ("go run . test", None),
        ("cargo run -- test", None),
        ("node load.js --test", None),
        ("python3 check.py -m pytest", None),
        ("sh -c 'echo \"then; pytest\"'", None),
    ] {
        let commands = invocations(&words(command), directory.path());
        let runner = runners().into_iter().find(|runner| commands.iter().any(|command| command.runs(runner)));
        assert_eq!(runner.map(|runner| runner.source), expected, "{command}");
    }
}

#[test]
fn a_script_or_a_makefile_selects_the_runners_that_it_always_starts() {
    use ResultSource::{Cargo, Go, Maven, Pytest};
    let directory = tempfile::tempdir().unwrap();
    let makefile = "A := b\n.PHONY: all\nall: unit\nunit:\n\t@cd a && \\\n\tgo test\nci:\n\t./ci.sh\n\
                    ifdef B\n\tpytest\nendif\nloop: loop\n\t$(MAKE) loop\nlint:\n\tcargo clippy\n";
    for (name, text) in [
        ("Makefile", makefile),
        ("ci.sh", "#!/bin/sh\n# Don't run pytest.\ncd \"$(dirname \"$0\")\"\ncargo test 2>&1 | tail\n"),
        ("loop", "#!/bin/bash\nlog() { echo \"$1\"; }\nif true; then log a; fi\nwhile true; do mvn test; done\n"),
        ("branches.sh", "f() {\npytest\n}\ncase $1 in\na)\npytest;;\nesac\nif false; then\npytest\nfi\ngo test -c\n"),
        ("plain", "python3 -m pytest"),
    ] {
        fs::write(directory.path().join(name), text).unwrap();
    }

    for (command, expected) in [
        ("make", Some(Go)),
        ("make -s A=c unit", Some(Go)),
        ("make ci", Some(Cargo)),
        ("make lint loop", None),
        ("./loop", Some(Maven)),
        ("bash -e branches.sh", None),
        ("sh plain", Some(Pytest)),
        ("cat ci.sh", None),
    ] {
        let commands = Scripts::behind(&invocations(&words(command), directory.path())).commands;
        let runner = runners().into_iter().find(|runner| commands.iter().any(|command| command.runs(runner)));
        assert_eq!(runner.map(|runner| runner.source), expected, "{command}");
    }
}

#[test]
fn a_command_that_sets_a_variable_keeps_the_hook() {
    for (command, expected) in [
        ("env A=x run", "env 'A=-h x' run"),
        ("sh -c 'A=x run'", r"sh -c 'A=-h\ x run'"),
        ("sh -c 'A=x$A run'", "sh -c 'A=x$A run'"),
        ("sh -c 'DATA=x run'", "sh -c 'DATA=x run'"),
        ("run A=x", "run A=x"),
    ] {
        let mut command = words(command);
        extend_assignments(&mut command, "A", "-h ");
        assert_eq!(command, words(expected));
    }
}

#[test]
fn tap_counts_only_the_innermost_tests_of_a_complete_stream() {
    for (text, expected) in [
        ("1..3\nok 1\nok 2 a # SKIP no database\nnot ok 3 b # todo", "1, 2"),
        ("not ok 1 - pays #7\n# charged twice\n1..1", "0, 0, Failed pays #7: charged twice"),
        ("    ok 1 - a # skip\n    1..1\nok 1 - suite\n1..1", "0, 1"),
        ("    not ok 1 - a\n    ok 2\nnot ok 1 - suite\n1..1", "1, 0, Failed a: "),
        ("ok 1\n  ---\n  log: |\n    not ok\n  ...\nokay\n1..1", "1, 0"),
        ("1..2\nok 1 - suite {\n    ok 1 # skip\n}\nok 2", "1, 1"),
        ("1..2\nok 1", "1, 0, Error : its TAP output has 1 results and a plan of 2"),
        ("1..1\nok\nBail out! down", "1, 0, Error : Bail out! down"),
        ("1..2\nok\nBAIL OUT!\nnot ok", "1, 0, Error : BAIL OUT!"),
        ("1..2\nok 2\nok 1", "2, 0"),
        ("1..2\nok 1\nok 2\n1..1\nok 1", "3, 0"),
        ("1..2\nok 1\nok 3", "2, 0, Error : its TAP output has a test 3 outside its plan"),
        ("1..2\nok 1\nok 1", "2, 0, Error : its TAP output repeats test 1"),
        ("    1..2\n    ok 1\nok 1 - a\n1..1", "1, 0, Error a: its TAP output has 1 results and a plan of 2"),
        ("ok 1\n    not ok 1 - a\n    1..1\nnot ok 2 - group # TODO later\n1..2", "1, 1"),
        ("not ok 1 - a\n    not ok 1 - b\nnot ok 2 - group # TODO\n1..2", "0, 1, Failed a: not ok 1 - b"),
        ("1..1\nnot ok 1 - group # TODO {\n    not ok 1 - a\n}", "0, 1"),
        ("1..1\nnot ok 1 - a \\# TODO", "0, 0, Failed a # TODO: "),
        ("1..1\nnot ok 1 - a # b # TODO", "0, 0, Failed a: "),
        ("1..2\nnot ok 1 a in 12ms\nok 2 b in 1ms", "1, 0, Failed a: "),
        ("1..2\nnot ok 1 replies in 12ms\nok 2 b", "1, 0, Failed replies in 12ms: "),
        ("1..2\nok 1\nnot ok 2 teardown_file failed", "1, 0, Error teardown_file failed: "),
    ] {
        assert_eq!(summary(|events| tap::read_tap(text, true, events)), expected, "{text}");
    }
}

#[test]
fn junit_is_read_by_its_cases_and_must_be_complete() {
    let text = "\u{feff}<?xml version='1.0'?><testsuites><testsuite failures='0'><testsuite>\
        <testcase name='a'><system-out><![CDATA[<failure/>]]></system-out><flakyFailure/></testcase>\
        <testcase name='t'><skipped type='todo'/><failure/></testcase><testcase name='b'><skipped/></testcase><testcase name='c' status='notrun'/>\
        <testcase classname='T' name='d &amp; e'><failure>1 &lt; 2</failure></testcase>\
        <testcase name='f'><error message='no fixture'/></testcase></testsuite></testsuite></testsuites>";
    let expected = "1, 3, Failed T.d & e: 1 < 2, Error f: no fixture";
    assert_eq!(summary(|events| documents::read_junit(text, events).unwrap()), expected);
    for end in text.find("<testcase").unwrap()..text.len() {
        assert!(documents::read_junit(&text[..end], &mut Events::default()).is_err(), "{end}");
    }
}

#[test]
fn go_reports_the_innermost_test_and_ignores_printed_results() {
    for (text, expected) in [
        ("^=== RUN A\n--- FAIL: B (0s)\nno line end^--- PASS: A (0s)", "1, 0"),
        ("^=== RUN A\n^=== RUN A/x\n^--- SKIP: A/x (0s)\n^--- PASS: A (0s)", "0, 1"),
        (
            "=== RUN A\n=== RUN A/x\n    a.go:1: lost\n--- FAIL: A (0s)\n    --- FAIL: A/x (0s)",
            "0, 0, Failed p.A/x: a.go:1: lost",
        ),
        ("^=== RUN A\n^--- FAIL: A (0s)\n^=== RUN A\n^--- PASS: A (0s)", "0, 0, Failed p.A: "),
        ("^=== RUN A\nprogress", "0, 0"),
        ("^=== RUN A\n    a.go:1: step\n\x0f    a.go:2: lost\x0e\n    a.go:3: step", "0, 0, Failed p.A: a.go:2: lost"),
        ("^=== RUN A\n    a.go:1: \x1b^--- FAIL: A (0s)\n^--- PASS: A (0s)", "1, 0"),
    ] {
        assert_eq!(
            summary(|events| streams::read_go("p", &text.replace('^', "\x16"), None, events)),
            expected,
            "{text}"
        );
    }
    let stopped = summary(|events| streams::read_go("p", "=== RUN A\n    a.go:1: lost", None, events));
    assert!(stopped.contains("Error p.A: it was stopped"), "{stopped}");
}

#[test]
fn the_failed_checks_of_a_k6_driver_must_match_its_failed_requests() {
    for (first, second, is_explained) in [(6, 6, true), (4, 2, true), (6, 0, true), (6, 1, false), (12, 0, false)] {
        let checks = serde_json::json!({"a": {"fails": first}, "b": {"fails": second}});
        let report =
            serde_json::json!({"metrics": {"http_req_failed": {"passes": 6}}, "root_group": {"checks": checks}});
        let text = summary(|events| documents::read_k6(&report, "", false, events));
        assert_eq!(!text.contains("Error"), is_explained, "{text}");
    }
}

#[test]
fn a_later_test_binary_does_not_hide_one_that_exited_early() {
    let mut events = Events::default();
    let output = "running 2 tests\nrunning 1 test\n\ntest result: ok. 1 passed; 0 failed; 0 ignored; 0 measured";
    streams::read_libtest(output, &mut events);
    assert!(events.has(Kind::Passed) && events.has_unfinished());
}

/// Returns the numbers of passed and skipped tests in the summaries of `program`, and its problem.
fn counts(program: &str, output: &str) -> String {
    let runner = runners().into_iter().find(|runner| runner.programs == [program]).unwrap();
    let Report::Summary(format) = runner.report else { panic!("{program} has no summary") };
    let mut events = Events::default();
    assert!(format.read(program, 1, output, &mut events), "{output}");
    let problem = [(Kind::Failed, " failed"), (Kind::Broken, " error"), (Kind::Error, " error")]
        .into_iter()
        .find(|(kind, _)| events.has(*kind));
    format!("{} {}{}", events.unnamed_passes, events.unnamed_skips, problem.map_or("", |(_, word)| word))
}

#[test]
fn only_the_last_summary_counts() {
    let samples = include_str!("summaries.txt");
    for sample in samples.split("### ").skip(1) {
        let (heading, output) = sample.split_once('\n').unwrap();
        let (program, expected) = heading.split_once(' ').unwrap();
        // `dotnet test` hides the output of tests, and prints a summary for each project.
        let logged = if program == "dotnet" { "" } else { samples };
        assert_eq!(counts(program, &format!("{logged}\n{output}")), expected, "{sample}");
    }
}

#[test]
fn summaries_cover_several_projects_and_versions() {
    for (program, output, expected) in [
        ("mix", "==> a\n1 test, 1 failure\n==> b\n1 doctest, 2 tests, 0 failures, 1 excluded\n", "2 1 error"),
        ("mix", "Result: 2/3 passed (1/1 doctest, 1/2 tests), 1 skipped\nFailed: 1 test\n", "2 1 error"),
        ("mix", "Result: 0 tests, 1 skipped\n", "0 1"),
        ("dotnet", "Failed!  - Failed: 1, Passed: 1\nPassed!  - Failed: 0, Passed: 2\n", "3 0 error"),
        ("dotnet", "Test run summary: Failed!\n  total: 2\n  failed: 1\n  succeeded: 1\n  skipped: 0\n", "1 0 error"),
    ] {
        assert_eq!(counts(program, output), expected, "{output}");
    }
}

#[test]
fn a_dotnet_fixture_fails_only_by_an_assertion() {
    for (message, method, expected) in [
        ("Assert.Equal() Failure: Values differ", "Dispose", "failed"),
        ("System.IO.IOException : refused", "Pays", "failed"),
        ("System.IO.IOException : refused", ".ctor", "error"),
        ("OneTimeSetUp: System.Exception : refused", "Open", "error"),
        ("Initialization method Shop.Open threw exception. System.Exception: refused", "Open", "error"),
    ] {
        for heading in ["  Failed Shop.Pays(price: 1.5) [3 ms]\n  Error Message:", "failed Pays (3ms)"] {
            let output = format!("{heading}\n   {message}\n     at Shop.{method}()\nFailed!  - Failed: 1, Passed: 0\n");
            assert_eq!(counts("dotnet", &output), format!("0 0 {expected}"), "{output}");
        }
    }
}

#[test]
fn gradle_gets_its_init_script() {
    for (command, expected) in [
        ("env A=1 ./gradlew test", "env A=1 ./gradlew -I test"),
        ("sh -c 'cd gradle && gradle test; gradle test'", "sh -c 'cd gradle && gradle -I test; gradle -I test'"),
    ] {
        let mut command = words(command);
        for build in invocations(&command, Path::new(".")) {
            assert!(build.insert_option(&mut command, "-I"));
        }
        assert_eq!(command, words(expected));
    }
}

#[test]
fn a_java_fixture_fails_only_by_an_assertion() {
    for (case, trace, expected) in [
        ("initializationError", "IOException: Assertion\n\tat T.open()", "Error"),
        ("classMethod", "java.lang.AssertionError\n\tat T.open()", "Failed"),
        ("executionError", "IOException\n\tat T.close()\nCaused by: org.junit.ComparisonFailure: 1", "Failed"),
        ("pays", "IOException\n\tat statements.RunBefores.invokeMethod()", "Error"),
        ("pays", "IOException\n\tat statements.RunBefores.evaluate()", "Failed"),
        ("pays", "IOException\n\tat T.pays()\n\tSuppressed: E\n\t\tat D.invokeAfterEachMethods()", "Failed"),
    ] {
        let text = format!("<testcase name='{case}'><failure>{trace}</failure></testcase>");
        let result = summary(|events| documents::read_junit(&text, events).unwrap());
        assert!(result.starts_with(&format!("0, 0, {expected}")), "{trace}: {result}");
    }
}
