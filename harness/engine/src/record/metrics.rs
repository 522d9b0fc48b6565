//! Writes and reads `metrics.jsonl`, the samples of the nodes' counters. The counters are
//! diagnostic: only a campaign's `limits` are checked against them.

use std::collections::BTreeMap;

use std::io::BufRead;
use std::path::Path;

use hearsay_core::{NodeId, OverlayReport, StatusReport};
use hearsay_faults::ActionError;
use serde::{Deserialize, Serialize};

use super::MARK_PREFIX;
use crate::store::open_lines;

/// A line of `metrics.jsonl`.
#[derive(Debug, Serialize)]
pub struct Sample<'a> {
    time: u64,
    node: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    #[serde(flatten)]
    sampled_status: Option<SampledStatus<'a>>,
}

#[derive(Debug, Serialize)]
struct SampledStatus<'a> {
    incarnation: u64,
    ready: bool,
    keys: u64,
    state_digest: String,
    counters: &'a BTreeMap<String, u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    overlay: Option<&'a OverlayReport>,
}

impl<'a> Sample<'a> {
    /// Creates a sample from a node's status at `time`, in nanoseconds since the start of the run.
    pub fn of(time: u64, node: NodeId, status: &'a Result<StatusReport, ActionError>) -> Sample<'a> {
        let sampled_status = status.as_ref().ok().map(|status| SampledStatus {
            incarnation: status.incarnation,
            ready: status.ready,
            keys: status.keys,
            state_digest: status.state_digest.map(|byte| format!("{byte:02x}")).concat(),
            counters: &status.counters,
            overlay: status.overlay.as_deref(),
        });
        let error = status.as_ref().err().map(|error| error.0.as_str());
        Sample { time, node: node.to_string(), error, sampled_status }
    }
}

/// Returns the coverage probe counts in a metrics file, or none if the file cannot be opened.
pub fn sampled_marks(path: &Path) -> BTreeMap<String, u64> {
    let counters = open_lines(path).map(sampled_counters).unwrap_or_default();
    counters.into_iter().filter_map(|(name, count)| Some((name.strip_prefix(MARK_PREFIX)?.to_owned(), count))).collect()
}

/// Sums each counter over the last samples of all processes of all nodes. Events after a process's
/// last complete sample are not counted.
pub fn sampled_counters(file: impl BufRead) -> BTreeMap<String, u64> {
    counters_before(file, u64::MAX)
}

pub(crate) fn counters_before(file: impl BufRead, end: u64) -> BTreeMap<String, u64> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Line {
        time: u64,
        node: String,
        incarnation: u64,
        counters: BTreeMap<String, u64>,
    }
    let mut last: BTreeMap<(String, u64), BTreeMap<String, u64>> = BTreeMap::new();
    for line in file.lines().map_while(Result::ok) {
        let Ok(Line { time, node, incarnation, counters }) = serde_json::from_str(&line) else { continue };
        last.extend((time < end).then_some(((node, incarnation), counters)));
    }
    let mut sums: BTreeMap<String, u64> = BTreeMap::new();
    for (name, count) in last.into_values().flatten() {
        // Some counters are digests, whose sum can overflow.
        let sum = sums.entry(name).or_default();
        *sum = sum.saturating_add(count);
    }
    sums
}
