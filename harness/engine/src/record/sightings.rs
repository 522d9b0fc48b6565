//! The record of the disk operations and log lines that occurred in a run, which is stored as
//! `events.json`. `hearsay explore` learns its sites from this record.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_faults::Event;
use serde::{Deserialize, Serialize};

use crate::store::{RunDirectory, StoreError, load_json, write_atomically};

const FILE: &str = "events.json";
/// The maximum number of distinct disk operations, and also of distinct log messages.
const PATTERNS_MAX: usize = 1_000;
/// The maximum number of bursts of one event.
const BURSTS_MAX: usize = 5_000;
/// Repetitions on one node within this many milliseconds form one burst.
const BURST_MS: u64 = 50;

/// Some repetitions of an event in quick succession.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Burst {
    /// The node.
    pub node: NodeId,
    /// The time of the first repetition, in milliseconds since the start of the workload.
    pub at_ms: u64,
    /// The number of repetitions.
    pub count: u32,
}

/// The events of a run, grouped by their patterns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sightings {
    operations: BTreeMap<Event, Vec<Burst>>,
    lines: BTreeMap<Event, Vec<Burst>>,
}

impl Sightings {
    /// Records an event with its actual path or line. Times must not decrease.
    pub fn add(&mut self, node: NodeId, event: &Event, at_ms: u64) {
        let Some(pattern) = event.generalized() else { return };
        let patterns = if pattern.file_operation().is_some() { &mut self.operations } else { &mut self.lines };
        if patterns.len() >= PATTERNS_MAX && !patterns.contains_key(&pattern) {
            return;
        }

        let bursts = patterns.entry(pattern).or_default();
        let mut recent = bursts.iter_mut().rev().take_while(|burst| at_ms < burst.at_ms + BURST_MS);
        if let Some(burst) = recent.find(|burst| burst.node == node) {
            burst.count += 1;
        } else if bursts.len() < BURSTS_MAX {
            bursts.push(Burst { node, at_ms, count: 1 });
        }
    }

    /// Returns each pattern with its bursts, in order of time.
    pub fn iter(&self) -> impl Iterator<Item = (&Event, &Vec<Burst>)> {
        self.operations.iter().chain(&self.lines)
    }

    /// Writes the record to a run's directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn save(&self, run: &RunDirectory) -> Result<(), StoreError> {
        let text = serde_json::to_vec(&Vec::from_iter(self.iter())).expect("events always serialize");
        write_atomically(&run.path().join(FILE), &text)
    }

    /// Reads the record of a run. It is empty if the run recorded no events.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    pub fn load(run: &RunDirectory) -> Result<Sightings, StoreError> {
        let all: Vec<(Event, Vec<Burst>)> = load_json(&run.path().join(FILE))?.unwrap_or_default();
        let (operations, lines) = all.into_iter().partition(|(event, _)| event.file_operation().is_some());
        Ok(Sightings { operations, lines })
    }
}
