//! Reads the reports that a runner writes at its end: JUnit XML and the summary of k6.

use std::collections::BTreeSet;

use quick_xml::errors::IllFormedError;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use serde_json::Value;

use super::deno;
use super::events::{Events, Kind};

/// The names under which Gradle reports an exception outside the tests of a class.
const JAVA_FIXTURE_CASES: [&str; 3] = ["initializationError", "executionError", "classMethod"];
/// The methods of JUnit 4 and 5 that call the fixtures of a test.
const JAVA_FIXTURE_FRAMES: [&str; 4] =
    [".RunBefores.invokeMethod(", ".RunAfters.invokeMethod(", ".invokeBeforeEachMethods(", ".invokeAfterEachMethods("];
/// Parts of the class names of failed assertions.
const JAVA_ASSERTIONS: [&str; 3] = ["Assert", "ComparisonFailure", "MultipleFailuresError"];

/// The name of the test that stands for the checks of k6 that no threshold covers.
const UNCOVERED_CHECKS: &str = "checks without a threshold";

/// Reads a JUnit document. Dialects differ in their attributes, so only the test cases are read.
pub(super) fn read_junit(text: &str, events: &mut Events) -> quick_xml::Result<()> {
    let mut reader = Reader::from_str(text);
    reader.config_mut().expand_empty_elements = true;
    let mut open = Vec::new();
    let mut test = String::new();
    let mut name = String::new();
    let mut is_hook_error = false;
    let mut suite = String::new();
    let mut groups = BTreeSet::new();
    let mut is_group = false;
    let mut result = None;
    let mut failures = Vec::new();
    let mut is_todo = false;
    let mut is_deno = false;
    let mut deno_cases = Vec::new();
    loop {
        match reader.read_event()? {
            Event::Start(element) if matches!(element.local_name().as_ref(), "failure" | "error") => {
                let body = reader.read_text(element.name())?;
                let details = match body.trim().strip_prefix("<![CDATA[") {
                    Some(literal) => literal.trim_end_matches("]]>").into(),
                    None => unescape(body.trim()).unwrap_or(body.trim().into()),
                };
                let message = format!("{}\n{details}", attribute(&element, "message")?);
                // A case can have several failures, of which a hook reports the first.
                is_hook_error |= events.has_hook_error(&name, &message);
                let is_error =
                    element.local_name().as_ref() == "error" || is_group || is_java_fixture_error(&name, &details);
                if is_deno {
                    let kind = if element.local_name().as_ref() == "error" { Kind::Error } else { Kind::Failed };
                    deno_cases.push(deno::Case { kind, file: suite.clone(), name: name.clone(), message });
                } else if !is_hook_error {
                    failures.push((if is_error { Kind::Error } else { Kind::Failed }, test.clone(), message));
                }
                result = None;
            }
            Event::Start(element) => {
                match element.local_name().as_ref() {
                    "testsuites" | "testsuite" => {
                        events.add(Kind::Suite, "", "");
                        suite = attribute(&element, "name")?;
                        is_deno |= suite == "deno test";
                        test.clone_from(&suite);
                        groups.clear();
                        name.clone_from(&suite);
                        is_hook_error = false;
                    }
                    "testcase" => {
                        let class = attribute(&element, "classname")?;
                        name = attribute(&element, "name")?;
                        is_hook_error = false;
                        // Vitest reports a file that it cannot load, or a group whose setup failed, as a test.
                        groups.extend(name.match_indices(" > ").map(|(end, _)| name[..end].to_owned()));
                        is_group = groups.contains(&name) || (class == name && name == suite && name.contains('.'));
                        let is_qualified = class.is_empty() || class == name;
                        test = if is_qualified { name.clone() } else { format!("{class}.{name}") };
                        let is_disabled = ["notrun", "disabled", "skipped"].contains(&&*attribute(&element, "status")?);
                        result = Some(if is_disabled { Kind::Skipped } else { Kind::Passed });
                    }
                    "skipped" => {
                        result = Some(Kind::Skipped);
                        is_todo = attribute(&element, "type")? == "todo";
                    }
                    _ => {}
                }
                open.push(element.local_name().as_ref().to_owned());
            }
            Event::End(_) => {
                let is_case = open.pop().as_deref() == Some("testcase");
                // Node.js also reports the failure of a test that is marked `todo`.
                if is_case && std::mem::take(&mut is_todo) {
                    failures.clear();
                    result = Some(Kind::Skipped);
                }
                if !open.iter().any(|element| element == "testcase") {
                    for (kind, test, message) in failures.drain(..) {
                        events.add(kind, &test, &message);
                    }
                }
                if is_case && let Some(kind) = result.take() {
                    if is_deno {
                        deno_cases.push(deno::Case {
                            kind,
                            file: suite.clone(),
                            name: name.clone(),
                            message: String::new(),
                        });
                    } else {
                        events.add(kind, &test, "");
                    }
                }
            }
            Event::Eof => break,
            _ => {}
        }
    }
    for (kind, test, message) in &failures {
        events.add(*kind, test, message);
    }
    deno::read_cases(&deno_cases, events);
    open.pop().map_or(Ok(()), |name| Err(IllFormedError::MissingEndTag(name).into()))
}

/// Returns whether a fixture threw an exception other than a failed assertion. Gradle reports both as failures.
fn is_java_fixture_error(case: &str, trace: &str) -> bool {
    // If the test itself failed, the exception of a later fixture is suppressed.
    let own_frames = trace.split("\tSuppressed: ").next().unwrap_or_default();
    let is_fixture = JAVA_FIXTURE_CASES.contains(&case) || JAVA_FIXTURE_FRAMES.iter().any(|it| own_frames.contains(it));
    let mut classes = trace.split("\nCaused by: ").filter_map(|cause| cause.split([':', '\n']).next());
    is_fixture && trace.contains("\n\tat ") && !classes.any(|class| JAVA_ASSERTIONS.iter().any(|it| class.contains(it)))
}

fn attribute(element: &BytesStart<'_>, name: &str) -> quick_xml::Result<String> {
    let Some(attribute) = element.try_get_attribute(name)? else { return Ok(String::new()) };
    Ok(attribute.normalized_value(XmlVersion::Implicit1_0)?.into_owned())
}

/// Reads the file of `--summary-export`. Each threshold is a test, and so is each check that no threshold covers.
pub(super) fn read_k6(summary: &Value, log: &str, is_check: bool, events: &mut Events) {
    events.add(Kind::Load, "", "");
    let mut has_threshold_on_checks = false;
    for (metric, values) in entries(&summary["metrics"]) {
        for (threshold, is_crossed) in entries(&values["thresholds"]) {
            let is_of_checks = metric.split('{').next() == Some("checks");
            has_threshold_on_checks |= is_of_checks;
            let numbers = entries(values).filter(|(_, value)| value.is_number());
            let numbers = Vec::from_iter(numbers.map(|(name, value)| format!("{name}={value}"))).join(", ");
            let kind = match *is_crossed == true {
                true => Kind::Failed,
                false if is_of_checks && values["passes"] == 0 && values["fails"] == 0 => Kind::Skipped,
                false => Kind::Passed,
            };
            events.add(kind, &format!("{metric}: {threshold}"), &format!("the threshold was crossed ({numbers})"));
        }
    }

    // A rate counts its true samples as passes.
    let failed_requests = summary["metrics"]["http_req_failed"]["passes"].as_u64().unwrap_or(0);
    if summary["metrics"]["http_req_failed"]["value"] == 1 {
        events.add(Kind::RequestFailed, "", "");
    }
    let mut failures = Vec::new();
    let mut groups = Vec::from_iter((!has_threshold_on_checks).then_some(&summary["root_group"]));
    while let Some(group) = groups.pop() {
        groups.extend(entries(&group["groups"]).map(|(_, group)| group));
        for (name, check) in entries(&group["checks"]) {
            match check["fails"].as_u64().unwrap_or(0) {
                0 => events.add(Kind::Passed, name, ""),
                fails if is_check => events.add(Kind::Failed, name, &format!("{fails} of its evaluations were false")),
                fails => failures.push((name.as_str(), fails, "Add a threshold on `checks` to decide the result")),
            }
        }
    }

    // A threshold such as `checks{kind:status}` covers only the checks with its tags.
    let fails_of = |values: &Value| values["fails"].as_u64().unwrap_or(0);
    let with_threshold = entries(&summary["metrics"]).filter(|(metric, values)| {
        metric.split('{').next() == Some("checks") && entries(&values["thresholds"]).next().is_some()
    });
    let covered: u64 = with_threshold.map(|(_, values)| fails_of(values)).sum();
    match fails_of(&summary["metrics"]["checks"]).saturating_sub(covered) {
        fails if fails == 0 || !has_threshold_on_checks => {}
        fails if is_check => events.add(Kind::Failed, UNCOVERED_CHECKS, &format!("{fails} evaluations were false")),
        fails => failures.push((UNCOVERED_CHECKS, fails, "Add a threshold on `checks` to decide the result")),
    }

    // The summary omits the exceptions that ended iterations. k6 marks their records in its log.
    let exceptions =
        log.lines().filter(|line| line.ends_with(" source=stacktrace") || line.contains(r#""source":"stacktrace""#));
    let count = exceptions.count() as u64;
    failures.extend((count > 0).then_some(("iteration", count, "Catch the exception, or replace it with a threshold")));

    // The failed requests explain the failures only if each request can have caused the same number of them.
    let total: u64 = failures.iter().map(|(_, fails, _)| fails).sum();
    for (name, fails, help) in failures {
        if is_check || fails > failed_requests || (fails < failed_requests && !total.is_multiple_of(failed_requests)) {
            events.add(
                Kind::Error,
                name,
                &format!("its failures ({fails}) do not match the failed requests ({failed_requests}). {help}"),
            );
        }
    }
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}
