//! The results of the steps of a scenario.

use serde::{Deserialize, Serialize};

/// The result of one step. Times are in nanoseconds since the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepReport {
    /// The position among the steps, starting at 1.
    pub number: usize,
    /// The line in the scenario file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
    /// The step, as a scenario writes it.
    pub step: String,
    /// Whether the step had its intended effect.
    pub status: StepStatus,
    /// The time at which the step began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// The time at which the step ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u64>,
    /// A description of the result.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub result: String,
}

/// The way in which a step ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepStatus {
    /// The step had its intended effect.
    Done,
    /// The step did not have its intended effect, so the scenario has not taken place.
    Missed,
    /// The step checks a result, and the result was wrong.
    Violated,
    /// The scenario ended before the step did.
    #[default]
    NotReached,
}

impl StepReport {
    /// Returns the status as reports show it.
    pub fn status_text(&self) -> &'static str {
        match self.status {
            StepStatus::Done => "done",
            StepStatus::Missed => "MISSED",
            StepStatus::Violated => "VIOLATED",
            StepStatus::NotReached if self.from.is_some() => "not complete",
            StepStatus::NotReached => "not reached",
        }
    }

    /// Names the step in a sentence, as in ``Step 3 (line 7), `heal`,``.
    pub(crate) fn title(&self) -> String {
        let line = self.line.map(|line| format!(" (line {line})")).unwrap_or_default();
        format!("Step {}{line}, `{}`,", self.number, self.step)
    }
}
