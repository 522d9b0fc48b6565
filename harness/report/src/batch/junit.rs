//! Renders a batch of runs (a [`BatchTally`]) as JUnit XML, with one suite per campaign and one test
//! case per checker, covering all seeds. A finding is one kind of unexpected result.
//!
//! A violation or a failure to converge is a `failure`. Anything that prevents a verdict is an
//! `error`. A kind of fault that the machine cannot inject is `skipped`, unless it is required.
//! The case `coverage` is `skipped` if some runs left a part of a guarantee untested.

use std::time::Duration;

use hearsay_engine::exit::Outcome;
use hearsay_engine::{FAULT_INJECTION, GOAL_PREFIX};
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use super::labels::label;
use super::{Check, Finding};
use crate::batch::tally::{BatchTally, CampaignTally};

/// The name of the suite for problems of the batch itself.
const BATCH_SUITE: &str = "night";

/// Renders the batch as a JUnit XML document.
pub fn junit(batch: &BatchTally) -> String {
    let mut report = Report::new("hearsay");
    let mut seconds = 0.0;
    for tally in &batch.campaigns {
        let campaign = sanitize_xml(&tally.campaign);
        let mut suite = TestSuite::new(&campaign);
        suite.set_time(duration(tally.real_s));
        seconds += tally.real_s;
        for mut case in test_cases(tally) {
            case.set_classname(&campaign);
            suite.add_test_case(case);
        }
        report.add_test_suite(suite);
    }
    if !batch.problems.is_empty() {
        let mut suite = TestSuite::new(BATCH_SUITE);
        for (name, message) in &batch.problems {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
            status.set_type(sanitize_xml(name)).set_message(sanitize_xml(message));
            let mut case = TestCase::new(sanitize_xml(name), status);
            case.set_classname(BATCH_SUITE);
            suite.add_test_case(case);
        }
        report.add_test_suite(suite);
    }
    report.set_time(duration(seconds));
    report.to_string().expect("writing to a String cannot fail")
}

/// Returns the cases of a campaign's suite. The output of a model's case counts its opportunities.
fn test_cases(tally: &CampaignTally) -> Vec<TestCase> {
    let mut cases = Vec::new();
    for (name, check) in tally.checkers.iter().chain(&tally.problems) {
        let mut case = TestCase::new(sanitize_xml(label(name)), status(name, check));
        if let Some((_, counts)) = tally.coverage.opportunities().find(|(model, _)| model == name) {
            case.set_system_out(sanitize_xml(&format!("opportunities to fail: {counts}")));
        }
        cases.push(case);
    }

    for (message, runs) in &tally.goals {
        let status = match runs {
            0 => skipped("untested: no run reached and satisfied this assertion"),
            _ => TestCaseStatus::success(),
        };
        cases.push(TestCase::new(sanitize_xml(&format!("{GOAL_PREFIX}{message}")), status));
    }

    let untested = tally.coverage.untested_titles();
    if !untested.is_empty() {
        let mut status = skipped(&format!("not tested: {}", untested.join("; ")));
        status.set_description(sanitize_xml(&tally.gaps().join("\n\n")));
        cases.push(TestCase::new("coverage", status));
    }
    cases
}

fn skipped(message: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::skipped();
    status.set_message(sanitize_xml(message));
    status
}

/// Converts seconds to a duration. A damaged results file may contain invalid values, which become
/// zero.
fn duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}

/// Returns the status of a checker's test case, which its worst finding determines.
fn status(name: &str, check: &Check) -> TestCaseStatus {
    let findings = check.worst_first();
    let Some((kind, worst)) = findings.first() else { return TestCaseStatus::success() };
    let mut status = match worst.outcome {
        Outcome::AsExpected => TestCaseStatus::skipped(),
        Outcome::Violation | Outcome::NotConverged => TestCaseStatus::non_success(NonSuccessKind::Failure),
        _ => TestCaseStatus::non_success(NonSuccessKind::Error),
    };
    let message: Vec<String> =
        findings.iter().map(|(kind, finding)| summarize_finding(kind, finding, check.runs)).collect();
    let details: Vec<String> = findings.iter().map(|(kind, finding)| details(kind, finding, check.runs)).collect();
    let prefix = if name == FAULT_INJECTION { "could not inject " } else { "" };
    status
        .set_type(sanitize_xml(kind))
        .set_message(sanitize_xml(&format!("{prefix}{}", message.join("; "))))
        .set_description(sanitize_xml(&details.join("\n\n")));
    status
}

/// Describes a finding and its seeds in one line. `example.said` is the finding's explanation.
fn summarize_finding(kind: &str, finding: &Finding, runs: u64) -> String {
    let kind = label(kind);
    match finding.seeds_words() {
        seeds if seeds.is_empty() => format!("{kind}: {}", finding.example.said),
        // Problems are not checked per run, so they have no total.
        seeds if runs == 0 => format!("{kind}: {seeds}"),
        seeds => format!("{kind} in {} of {runs} runs: {seeds}", finding.runs),
    }
}

/// Describes a finding in full, with its replay command and the directory of its evidence.
fn details(kind: &str, finding: &Finding, runs: u64) -> String {
    let example = &finding.example;
    let mut lines = vec![summarize_finding(kind, finding, runs)];
    if let Some(seed) = example.seed {
        lines.push(format!("With seed {seed}:\n{}", example.said));
    }
    let rest = [("replay: ", &example.replay), ("evidence: ", &example.directory)];
    lines.extend(rest.iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| format!("{name}{text}")));
    lines.join("\n")
}

/// Replaces characters that XML cannot represent with `�`. `quick_junit` would drop them, sometimes
/// along with the following text.
fn sanitize_xml(text: &str) -> String {
    let is_bad = |c: char| c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}');
    text.chars()
        .map(|c| match c {
            '\n' => '\n',
            '\t' | '\r' => ' ',
            c if is_bad(c) => '\u{fffd}',
            c => c,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::tally::tests::failing;
    use super::*;

    #[test]
    fn each_checker_is_a_case_and_failures_have_a_replay_command() {
        let xml =
            junit(&BatchTally { campaigns: vec![failing("small", "It went backward.")], ..BatchTally::default() });
        for expected in [
            r#"<testsuite name="small" tests="3" skipped="0" errors="0" failures="1""#,
            r#"<testcase name="convergence" classname="small""#,
            r#"<failure message="stale-read in 3 of 3 runs: seeds 4, 7, 9" type="stale-read">"#,
            "It went backward.",
            "replay: hearsay run small --sim --seed 4",
        ] {
            assert!(xml.contains(expected), "{expected} is not in\n{xml}");
        }
    }

    #[test]
    fn any_text_round_trips_through_xml() {
        let hostile = "a\u{0}b\u{1b}]0;c\u{7}d ]]> <e> &amp; \"f\" 🦀 \u{ffff} \u{9b}31m\ng\u{b}h\ti";
        let batch = BatchTally { campaigns: vec![failing(hostile, hostile)], ..BatchTally::default() };
        let xml = junit(&batch);
        assert!(xml.chars().all(|c| c == '\n' || !c.is_control() && c != '\u{ffff}'), "{xml:?}");
        let read = Report::deserialize_from_str(&xml).expect("it is valid");
        let kept = "a\u{fffd}b\u{fffd}]0;c\u{fffd}d ]]> <e> &amp; \"f\" 🦀 \u{fffd} \u{fffd}31m\ng\u{fffd}h i";
        let case = read.test_suites[0].test_cases.iter().find(|case| &*case.name == "monotonic-reads");
        let TestCaseStatus::NonSuccess { description, .. } = &case.expect("it is there").status else {
            panic!("expected a failed test case: {xml}")
        };
        assert!(description.as_ref().is_some_and(|text| text.contains(kept)), "{xml}");
    }

    #[test]
    fn batch_problems_are_errors() {
        let problems = [("shard 3 of 3 is missing".to_owned(), "none of its results".to_owned())].into();
        let xml = junit(&BatchTally { problems, ..BatchTally::default() });
        assert!(xml.contains(r#"<testcase name="shard 3 of 3 is missing" classname="night""#), "{xml}");
        assert!(xml.contains(r#"errors="1""#), "{xml}");
    }
}
