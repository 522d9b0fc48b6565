//! Reads the local JSON output of the Antithesis SDKs.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use hearsay_plan::subject::Secret;
use regex::{Captures, Regex};
use serde::{Deserialize, Serialize};
use serde_json::Value;

const ASSERTIONS_MAX: usize = 10_000;
const TEXT_CHARS_MAX: usize = 500;

/// The assertions that the processes of a run reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assertions {
    pub(crate) by_message: BTreeMap<String, Assertion>,
    /// The nodes and programs that evaluated an invariant.
    pub(crate) evaluated_by: BTreeSet<String>,
    /// The first reason why some output could not be read.
    pub(crate) error: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Assertion {
    /// Whether the assertion was reached and satisfied, if some run should do that.
    pub(crate) reached: Option<bool>,
    pub(crate) first_failure: Option<FailedAssertion>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailedAssertion {
    pub(crate) source: String,
    pub(crate) time: u64,
    pub(crate) location: Option<String>,
    pub(crate) details: Option<String>,
}

/// A line of output. Lines with other keys describe the SDK or the setup.
#[derive(Deserialize)]
struct Line {
    antithesis_assert: Option<Report>,
}

#[derive(Deserialize)]
struct Report {
    /// A report without a hit only declares the assertion.
    hit: bool,
    must_hit: bool,
    assert_type: AssertType,
    message: String,
    /// The Python SDK writes any value that the caller gives it.
    condition: Value,
    #[serde(default)]
    location: Value,
    #[serde(default)]
    details: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

impl Assertions {
    /// Returns whether nothing was reported.
    pub fn is_empty(&self) -> bool {
        self.by_message.is_empty() && self.error.is_none()
    }

    /// Adds a line that the node or program `source` wrote `time` nanoseconds after the start of the workload.
    pub fn add_line(&mut self, source: &str, time: u64, line: &str) {
        // The line ends of concurrent writers can come late, and a truncation leaves zeros.
        for parsed in serde_json::Deserializer::from_str(&standard_json(line.trim_start_matches('\0'))).into_iter() {
            match parsed {
                Ok(Line { antithesis_assert: Some(report) }) => self.add(source, time, report),
                Ok(_) => {}
                Err(error) => {
                    return self.add_error(format!("{source} wrote an invalid line ({error}): {}", line.trim()));
                }
            }
        }
    }

    /// Records that some output could not be read. The assertions then cannot hold.
    pub fn add_error(&mut self, reason: String) {
        self.error.get_or_insert_with(|| storable(&reason));
    }

    fn add(&mut self, source: &str, time: u64, report: Report) {
        let Report { hit, must_hit, assert_type, message, condition, location, details } = report;
        let message = storable(&message).replace(char::is_control, " ");
        if self.by_message.len() >= ASSERTIONS_MAX && !self.by_message.contains_key(&message) {
            return self.add_error(format!("the assertions have more than {ASSERTIONS_MAX} different messages"));
        }

        let condition = is_truthy(&condition);
        let (fails, reaches) = match assert_type {
            AssertType::Always => (!condition, true),
            AssertType::Sometimes => (false, condition),
            AssertType::Reachability => (!must_hit, true),
        };
        let assertion = self.by_message.entry(message).or_default();
        self.evaluated_by.extend((hit && (fails || assert_type == AssertType::Always)).then(|| source.to_owned()));
        assertion.reached = assertion.reached.max(must_hit.then_some(hit && reaches));

        if hit && fails && assertion.first_failure.is_none() {
            let file = location["file"].as_str().filter(|file| !file.is_empty());
            let has_details = !details.is_null() && details.as_object().is_none_or(|fields| !fields.is_empty());
            assertion.first_failure = Some(FailedAssertion {
                source: source.to_owned(),
                time,
                location: file.map(|file| storable(&format!("{file}:{}", location["begin_line"]))),
                details: has_details.then(|| storable(&details.to_string())),
            });
        }
    }
}

/// Returns whether Python takes a value for true.
fn is_truthy(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(number) => number.as_f64() != Some(0.0),
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

/// Replaces the unpaired surrogates and the special numbers that Python writes in JSON.
fn standard_json(line: &str) -> Cow<'_, str> {
    static TOKEN: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#""(?:[^"\\]|\\.)*"|NaN|-?Infinity"#).expect("the pattern is valid"));
    static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\\ud[89ab]..\\ud[c-f]..|(?<unpaired>\\ud[89a-f]..)|\\.").expect("the pattern is valid")
    });
    if !["\\ud", "NaN", "Infinity"].iter().any(|part| line.contains(part)) {
        return line.into();
    }

    let repair = |escape: &Captures<'_>| escape.name("unpaired").map_or(&escape[0], |_| "\u{fffd}").to_owned();
    TOKEN.replace_all(line, |token: &Captures<'_>| match &token[0] {
        text if text.starts_with('"') => ESCAPE.replace_all(text, repair).into_owned(),
        number => format!("\"{number}\""),
    })
}

fn storable(text: &str) -> String {
    Secret::redact_all(text).chars().take(TEXT_CHARS_MAX).collect()
}
