//! The measurements taken when a fault is injected and healed. They go into `faults.jsonl` and the
//! report.
//!
//! `Evidence::bit` records whether a fault took effect.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The step of a fault that evidence belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Step {
    /// The fault was injected.
    Inject,
    /// The fault was healed.
    Heal,
}

/// The measurements of one step of a fault, stored in one line of `faults.jsonl`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The fault's id in the plan.
    pub fault: String,
    /// The step that was measured.
    pub step: Step,
    /// The time that the step took, in microseconds.
    pub took_us: u64,
    /// Whether the fault took effect. It is `None` at the injection if only the heal can decide, as
    /// for partitions, and always set at the heal.
    pub bit: Option<bool>,
    /// Whether the environment has removed the fault. It is set only at the heal.
    pub healed: Option<bool>,
    /// The measurements by name. A name ends with its unit.
    pub numbers: BTreeMap<String, u64>,
    /// A description of the measurements for people, with details that the numbers lack.
    pub sentences: Vec<String>,
    /// The reason why this machine cannot inject the fault, and how to fix that. The run then skips
    /// the fault. It is set only at the injection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out: Option<String>,
}

impl Evidence {
    /// Creates evidence without any measurements.
    pub fn new(fault: &str, step: Step) -> Evidence {
        Evidence {
            fault: fault.to_string(),
            step,
            took_us: 0,
            bit: None,
            healed: None,
            numbers: BTreeMap::new(),
            sentences: Vec::new(),
            left_out: None,
        }
    }

    /// Records how long the step took.
    pub fn took(&mut self, time: Duration) {
        self.took_us = micros(time);
    }

    /// Records a measurement under a name that ends with its unit, such as `n3_stopped_us`.
    pub fn number(&mut self, name: impl Into<String>, value: u64) {
        self.numbers.insert(name.into(), value);
    }

    /// Returns the measurement with this name, if there is one.
    pub fn get(&self, name: &str) -> Option<u64> {
        self.numbers.get(name).copied()
    }

    /// Formats a measurement for a message. A missing measurement is shown as unknown rather than
    /// 0.
    pub fn shown(&self, name: &str) -> String {
        self.get(name).map_or_else(|| "an unknown number of".to_owned(), |number| number.to_string())
    }

    /// Returns the sum of the per-node measurements whose names end with `suffix`, if there are
    /// any.
    pub fn sum(&self, suffix: &str) -> Option<u64> {
        let found = self.numbers.iter().filter(|(name, _)| name.ends_with(suffix)).map(|(_, number)| *number);
        found.reduce(|sum, number| sum + number)
    }

    /// Returns whether this heal shows that the fault had no packet, write or sync to act on.
    pub fn met_no_activity(&self) -> bool {
        let unaffected =
            ["packets_held", "packets_lost", "packets_duplicated"].map(|name| self.get(name)) == [Some(0); 3];
        let few_packets = self.get("packets").is_some_and(|packets| packets < 100);
        (unaffected && few_packets)
            || ["syncs", "syncs_refused", "writes_refused", "reverted"].iter().any(|name| self.get(name) == Some(0))
    }

    /// Appends a sentence to the description.
    pub fn say(&mut self, sentence: impl Into<String>) {
        self.sentences.push(sentence.into());
    }
}

/// Converts a duration to microseconds, saturating at `u64::MAX`.
pub fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
