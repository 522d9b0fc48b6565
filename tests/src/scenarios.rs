//! Runs scenarios that are written on one line.

use crate::repository::top;
use crate::{ProcessOutput, TestDirectory};

/// Runs a scenario whose first step is on line 3. Semicolons separate the steps.
pub fn run(place: &TestDirectory, steps: &str, rest: &str, options: &str) -> ProcessOutput {
    let steps: String = steps.split(" ; ").map(|step| format!("  - {step}\n")).collect();
    place.file("s.yaml", &format!("campaign: steps\nsteps:\n{steps}{rest}\n"));
    place.run_line(&format!("run s.yaml --seed 1 {options}"))
}

/// Returns the keys that select the example gossip system, with or without its repair.
pub fn gossip(repairs: bool) -> String {
    let subject = top().join("harness/subjects/examples/gossip/subject.yaml");
    let deadline = if repairs { "60s" } else { "1s" };
    format!("subject: {subject:?}\nparameters: {{repair: {repairs}}}\nphases: {{converge_within: {deadline}}}\n")
}
