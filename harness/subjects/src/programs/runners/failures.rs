//! Reads the failed tests that a runner lists before its summary, and separates them from the errors of fixtures.

use std::collections::BTreeSet;

use super::events::{Events, Kind};
use super::summaries::{Summary, compile};
use super::{REPORT_BYTES_MAX, read_text};

/// `hooks/bun.cjs` prints this line.
const BUN_MARKER: &str = "\nhearsay: the body of the test threw\n";

pub(super) fn read_ava(summary: &Summary<'_>, events: &mut Events) {
    let Some((results, details)) = summary.preceding.rsplit_once("\n  ─\n") else { return };
    // AVA 8 calls a hook a function or a postcondition.
    let hook = compile(r"(^| › )(before(Each)? (hook|function)|after(Each)?(\.always)? (hook|postcondition))");
    let has_failed_hook = summary.sum(r"(\d+) (hook|lifecycle function)s? failed") > 0;
    // Only the details show where a title ends and its message starts.
    for entry in details.split("\n\n\n\n") {
        let Some((title, message)) = entry.trim_start().split_once('\n') else { continue };
        if !results.contains(&format!("[fail]: {title}")) {
            continue;
        }
        let is_exception = ["Error thrown in test", "Rejected promise returned"].iter().any(|it| message.contains(it));
        // A hook can have its own title, but the summary still counts it as a hook.
        let is_hook = has_failed_hook && (hook.is_match(title) || summary.sum(r"(\d+) tests? failed") == 0);
        let is_broken = is_hook && is_exception && !message.contains("AssertionError");
        let message = Vec::from_iter(message.split_whitespace()).join(" ");
        events.add(if is_broken { Kind::Broken } else { Kind::Failed }, title, &message);
    }
}

pub(super) fn read_bun(summary: &Summary<'_>, events: &mut Events) {
    // A long run repeats its failures at the end.
    let output = compile(r"^\d+ tests failed:$").split(summary.preceding).next().unwrap_or_default();
    let results =
        compile(r"^(?:\((?:pass|todo)\)|✓|(\(fail\)|✗)) (.*?)(?: \(attempt \d+\))?(?: \[[\d.]+m?s\])?$(\n  \^ .*)?");
    let assertion = compile(r"^(error: expect\(|error: .*\n\nExpected.*\nReceived|AssertionError\b)(?s:.*)");
    let exception = compile(r"^(error|\w*(Error|Exception)): (?s:.*)");
    for (result, log) in results.captures_iter(output).zip(results.split(output)) {
        if result.get(1).is_none() {
            continue;
        }
        let name = &result[2];
        let note = result.get(3).map_or("", |note| note.as_str().trim_start_matches(['\n', ' ', '^']));
        let reason = |log| exception.find(log).map_or(note, |found| found.as_str().trim_start_matches("error: "));
        if let Some((_, rest)) = log.rsplit_once(BUN_MARKER) {
            events.add(Kind::Failed, name, reason(rest));
        } else if let Some(found) = assertion.find(log) {
            events.add(Kind::Failed, name, reason(found.as_str()));
        } else if note.starts_with("this test ") && !name.ends_with("(unnamed)") {
            events.add(Kind::Failed, name, note);
        } else {
            events.add_unattributed(name, reason(log));
        }
    }
}

pub(super) fn read_ctest(summary: &Summary<'_>, events: &mut Events) {
    let Some((_, list)) = summary.text.split_once("The following tests FAILED:") else { return };
    let fixtures = ctest_fixtures(summary);
    for test in compile(r"^\s+\d+ - (.+) \(([^()\n]+)\)").captures_iter(list) {
        if fixtures.contains(&test[1]) {
            events.add(Kind::Broken, &test[1], "the fixture failed. If it checks the system, make it an ordinary test");
        } else if ["Not Run", "BAD_COMMAND"].contains(&&test[2]) {
            events.add(Kind::Error, &test[1], "CTest could not start the test");
        } else {
            events.add(Kind::Failed, &test[1], &format!("CTest reports the status `{}`", &test[2]));
        }
    }
}

/// Returns the names of the tests that set up or clean up a fixture. No report of CTest marks them.
pub(super) fn ctest_fixtures(summary: &Summary<'_>) -> BTreeSet<String> {
    let values = |prefix| summary.preceding.lines().filter_map(move |line| line.strip_prefix(prefix));
    // The files of an image are not visible here, but the output names a failed setup.
    let failed = values("Failed test dependencies: ").flat_map(str::split_whitespace);
    let mut names = BTreeSet::from_iter(failed.map(str::to_owned));

    let property = compile(
        r#"^\s*set_tests_properties\(\s*(?:\[=*\[|")?(.+?)(?:\]=*\]|")? PROPERTIES .*FIXTURES_(SETUP|CLEANUP)"#,
    );
    for directory in values("Test project ") {
        let pattern = format!("{}/**/*.cmake", glob::Pattern::escape(directory));
        for path in glob::glob(&pattern).into_iter().flatten().flatten() {
            let text = read_text(&path, REPORT_BYTES_MAX).unwrap_or_default();
            names.extend(property.captures_iter(&text).map(|found| found[1].to_owned()));
        }
    }
    names
}

pub(super) fn read_dotnet(summary: &Summary<'_>, events: &mut Events) {
    // VSTest indents a result, and Microsoft.Testing.Platform does not.
    let entry = compile(r"^(?:  Failed (.+?)(?: \[[^\[\n]*\])?|failed (.+) \(\d[^()\n]*s\))$(?:\n  Error Message:)?");
    // The frameworks print the type of every exception except their own assertions.
    let exception = compile(r"\b((?:\w+\.)+\w*Exception) ?:");
    for (test, rest) in entry.captures_iter(summary.preceding).zip(entry.split(summary.preceding).skip(1)) {
        let name = test.get(1).or(test.get(2)).map_or("", |name| name.as_str());
        let details = rest.split("\n  Standard ").next().unwrap_or_default().trim();
        let method = name.split(['(', ' ']).next().and_then(|path| path.rsplit('.').next()).unwrap_or(name);
        let is_test_frame = |line: &str| {
            line.trim_start().starts_with("at ")
                && (line.contains(&format!(".{method}(")) || line.contains(&format!(".<{method}>")))
        };
        let is_assertion = exception.captures(details).is_none_or(|found| found[1].contains("Assert"));
        if is_assertion || details.lines().any(is_test_frame) {
            events.add(Kind::Failed, name, details);
        } else {
            events.add_unattributed(name, details);
        }
    }
}

pub(super) fn read_mix(summary: &Summary<'_>, events: &mut Events) {
    let entry = compile(r"^ *\d+\) (?:(.+) \((\S+)\)\n +\S+:\d+|(\S+): failure on setup_all .*)\n((?:     .*\n|\n)*)");
    // ExUnit starts every failure except an assertion with two asterisks.
    let assertion = compile(r"\A *[^ *]|ExUnit\.AssertionError|^ +(Assertion with \S+|match \(=\)) failed$");
    let test_frame = compile(r#": \(test\)$|\."(test|doctest|property) .*"/1$"#);
    for test in entry.captures_iter(summary.preceding) {
        let name = match test.get(3) {
            Some(module) => format!("{}: setup_all", module.as_str()),
            None => format!("{}: {}", &test[2], &test[1]),
        };
        let message = &test[4];
        if assertion.is_match(message) || test_frame.is_match(message) {
            events.add(Kind::Failed, &name, message);
        } else {
            events.add_unattributed(&name, message);
        }
    }
}

pub(super) fn read_phpunit(summary: &Summary<'_>, events: &mut Events) {
    let heading = compile(r"^There (?:was|were) \d+ (.+):$");
    // The values of a data set can differ between runs.
    let entry = compile(r"^\d+\) (\S+(?: with data set .+?)?)(?: \(.*)?\n((?:.+\n)*)");
    for (title, list) in heading.captures_iter(summary.preceding).zip(heading.split(summary.preceding).skip(1)) {
        for test in entry.captures_iter(list) {
            // PHPUnit 9 counts an exception of `tearDownAfterClass` as a failure.
            let is_fixture = test[2].starts_with("Exception in ") && !test[2].contains("Failed asserting");
            match title[1].trim_end_matches('s') {
                "failure" if !is_fixture => events.add(Kind::Failed, &test[1], &test[2]),
                "failure" | "error" => events.add(Kind::Broken, &test[1], &test[2]),
                _ => {}
            }
        }
    }
}
