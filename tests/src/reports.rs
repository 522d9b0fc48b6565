//! Reads and checks the results of a run.

use std::fs;

use serde_json::Value;

use crate::{ProcessOutput, TestDirectory};

/// Fails unless the output shows the text `::error::x`, and neither a terminal nor GitHub would act
/// on it.
#[track_caller]
pub fn assert_harmless(ended: &ProcessOutput) {
    let output = format!("{}\n{}", ended.stdout, ended.stderr);
    assert!(output.contains("::error::x"), "the text was not printed at all: {ended:?}");
    assert!(!output.contains(|c: char| c.is_control() && c != '\n'), "{ended:?}");
    assert!(!output.contains("##[") && !output.lines().any(|line| line.trim_start().starts_with("::")), "{ended:?}");
}

/// Returns the faults of the latest run.
pub fn faults_of(place: &TestDirectory) -> Vec<Value> {
    let report: Value = serde_json::from_slice(&fs::read(place.latest().join("verdict.json")).unwrap()).unwrap();
    report["faults"].as_array().unwrap().clone()
}

/// Returns a checker's verdict in the latest run.
pub fn verdict(place: &TestDirectory, checker: &str) -> Value {
    let report: Value = serde_json::from_slice(&fs::read(place.latest().join("verdict.json")).unwrap()).unwrap();
    let mut verdicts = report["verdicts"].as_array().unwrap().iter().map(|judged| &judged["verdict"]);
    verdicts.find(|verdict| verdict["checker"] == checker).unwrap_or_else(|| panic!("{report}")).clone()
}

/// Asserts that the HTML report of the latest run contains `text`.
pub fn assert_page_has(place: &TestDirectory, text: &str) {
    assert!(fs::read_to_string(place.latest().join("report.html")).unwrap().contains(text), "the page lacks {text}");
}

/// Returns the facts about the preload of the latest run.
pub fn preload_facts(place: &TestDirectory) -> serde_json::Value {
    let facts = std::fs::read(place.latest().join("facts.json")).expect("the run has facts");
    serde_json::from_slice::<serde_json::Value>(&facts).expect("the facts are JSON")["preload"].take()
}

/// Returns the measured staleness from the output of `run --json`.
pub fn staleness_evidence(output: &ProcessOutput) -> Value {
    let report: Value = serde_json::from_str(&output.stdout).expect("the output is JSON");
    let mut verdicts = report["verdicts"].as_array().expect("there are verdicts").iter().map(|it| &it["verdict"]);
    verdicts.find(|verdict| verdict["checker"] == "staleness").expect("staleness was measured")["evidence"].clone()
}
