//! The result of shrinking, as data and as text.

use std::fmt::Write;

use hearsay_engine::timeline::targets;
use hearsay_plan::Plan;
use serde::Serialize;

use super::passes::with_other_expectations_open;
use super::{Anomaly, PlanSize};
use crate::shrink::Search;

/// The maximum number of timeline lines. A larger plan is not printed.
const LINES_MAX: usize = 40;

/// Why a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ended {
    /// No candidate made the plan smaller.
    Minimal,
    /// The budget expired.
    Budget,
    /// The user interrupted the search.
    Interrupted,
}

/// The result of shrinking, as `--json` prints it.
#[derive(Clone, Debug, Serialize)]
pub struct Shrunk {
    /// The run or plan that was shrunk.
    pub run: String,
    /// The anomaly that every accepted plan reproduced.
    pub anomaly: Anomaly,
    /// Where candidates were tried: `simulated`, or `real`.
    pub world: String,
    /// The size of the original plan.
    pub before: PlanSize,
    /// The size of the shrunk plan.
    pub after: PlanSize,
    /// Why the search ended.
    pub ended: Ended,
    /// The number of plans tried.
    pub tried: u64,
    /// The number of plans accepted.
    pub kept: u64,
    /// The wall-clock duration of the search, in seconds.
    pub real_s: f64,
    /// The seed of the original plan.
    pub seed_before: u64,
    /// The seed of the shrunk plan.
    pub seed: u64,
    /// The directory that contains the shrunk plan and a run of it.
    pub directory: String,
    /// The command that runs the shrunk plan.
    pub replay: String,
    /// The exit code of the replay command.
    pub replay_exit_code: u8,
    /// The checker's explanation of the violation in the shrunk plan.
    pub explanation: Vec<String>,
    /// Additional notes for the user.
    pub notes: Vec<String>,
}

/// The scenario that shrinking wrote.
#[derive(Clone, Debug, Serialize)]
pub struct ScenarioResult {
    /// The path of the scenario.
    pub file: String,
    /// The number of its steps.
    pub steps: usize,
    /// The number of its runs that had the anomaly.
    pub reproduced: u32,
    /// The number of its runs.
    pub runs: u32,
    /// The command that runs it.
    pub command: String,
    /// The contents of the file.
    #[serde(skip)]
    pub text: String,
}

impl Search<'_> {
    /// Returns the shrunk plan, ready to be saved, and the reason why the search ended.
    pub fn into_plan(self, anomaly: &Anomaly) -> (Plan, Ended) {
        let ended = match (self.is_cut_off(), self.is_interrupted()) {
            (false, _) => Ended::Minimal,
            (true, false) => Ended::Budget,
            (true, true) => Ended::Interrupted,
        };
        (with_other_expectations_open(self.best().clone(), anomaly), ended)
    }
}

/// Renders the result as text. `plan` is the shrunk plan.
pub fn render(shrunk: &Shrunk, plan: &Plan) -> String {
    render_with(shrunk, plan, None)
}

/// Works like [`render`], and describes the scenario.
pub fn render_with(shrunk: &Shrunk, plan: &Plan, scenario: Option<&ScenarioResult>) -> String {
    let mut text = String::new();
    let written = write_text(&mut text, shrunk, plan, scenario);
    written.expect("writing to a String cannot fail");
    text
}

fn write_text(out: &mut String, shrunk: &Shrunk, plan: &Plan, scenario: Option<&ScenarioResult>) -> std::fmt::Result {
    let rows = shrunk.before.rows().into_iter().zip(shrunk.after.rows());
    writeln!(out, "\n  {:<10}  {:>8}  {:>8}", "", "before", "after")?;
    for ((name, before), (_, after)) in rows {
        writeln!(out, "  {name:<10}  {before:>8}  {after:>8}")?;
    }

    let tried = shrunk.tried;
    let kept = shrunk.kept;
    let real_s = shrunk.real_s;
    let ended = match shrunk.ended {
        Ended::Minimal => "no smaller plan was found",
        Ended::Budget => "the time budget expired, so a smaller plan may exist",
        Ended::Interrupted => "the search was interrupted, so a smaller plan may exist",
    };
    writeln!(out, "\ntried {tried} plans and accepted {kept} in {real_s:.1} s; {ended}")?;
    if let Some(preload) = plan.preload {
        writeln!(out, "the shrunk plan preloads {}", hearsay_support::counted(preload.keys.into(), "key"))?;
    }
    if shrunk.seed != shrunk.seed_before {
        writeln!(out, "the seed changed to {} (it was {})", shrunk.seed, shrunk.seed_before)?;
    }

    if !plan.is_scenario() && shrunk.after.faults * 2 + shrunk.after.operations <= LINES_MAX {
        writeln!(out, "\nShrunk plan")?;
        for (at_ms, line) in lines(plan) {
            writeln!(out, "  {:>6} ms  {line}", at_ms)?;
        }
    }

    writeln!(out, "\n{}", shrunk.anomaly)?;
    for sentence in &shrunk.explanation {
        writeln!(out, "  {sentence}")?;
    }
    for note in &shrunk.notes {
        writeln!(out, "\n{note}")?;
    }

    if let Some(ScenarioResult { steps, reproduced, runs, command, text, .. }) = scenario {
        let steps = hearsay_support::counted(*steps as u64, "step");
        let kind = if shrunk.world == "simulated" { "simulated seeds" } else { "runs" };
        match runs {
            0 => writeln!(out, "\nScenario ({steps}; no time was left to run it)")?,
            _ => writeln!(out, "\nScenario ({steps}; it reproduced the failure in {reproduced} of {runs} {kind})")?,
        }
        if text.lines().count() <= LINES_MAX {
            for line in text.lines() {
                writeln!(out, "  {line}")?;
            }
        }
        writeln!(out, "\nscenario: {command}")?;
    }

    let directory = &shrunk.directory;
    let replay = &shrunk.replay;
    let code = shrunk.replay_exit_code;
    writeln!(out, "\nevidence: {directory}\nreplay: {replay}")?;
    let count = |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let faults = count(shrunk.after.faults, "fault");
    let operations = count(shrunk.after.operations, "operation");
    let result = if shrunk.after.rows() == shrunk.before.rows() { "not shrunk: the plan keeps" } else { "shrunk to" };
    writeln!(out, "{result} {faults} and {operations} (the replay exits with code {code})")
}

/// Returns the plan's faults and operations as lines, sorted by time.
fn lines(plan: &Plan) -> Vec<(u64, String)> {
    let mut lines = Vec::new();
    for planned in &plan.faults {
        let targets = targets(&planned.fault);
        // Names such as `crash n1` already include the targets.
        let name = planned.fault.name();
        let suffix = if name.ends_with(&targets) { String::new() } else { format!(" {targets}") };
        let event = plan.triggers.get(&planned.id).map_or(String::new(), |trigger| format!(", {}", trigger.event));
        lines.push((planned.at_ms, 1, format!("{} {name}{suffix}{event}", planned.id)));
        lines.extend(planned.backup_ms().map(|at_ms| (at_ms, 0, format!("backup for {}", planned.id))));
        lines.push((planned.until_ms(), 0, format!("{} healed", planned.id)));
    }
    for operation in &plan.operations {
        lines.push((operation.at_ms, 2, format!("c{} {} {}", operation.client, operation.node, operation.action)));
    }
    lines.sort();
    lines.into_iter().map(|(at_ms, _, line)| (at_ms, line)).collect()
}
