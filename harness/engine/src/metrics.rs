//! The nodes' counters over time, into `metrics.jsonl`. They tell what happened, and only a campaign's `limits` are judged by them.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::BufRead;
use std::path::Path;

use hearsay_core::{NodeId, OverlayReport, StatusReport};
use serde::{Deserialize, Serialize};

use crate::report::marks::MARK_PREFIX;
use crate::store::open_lines;

/// A line of `metrics.jsonl`.
#[derive(Debug, Serialize)]
pub struct Sample<'a> {
    time: u64,
    node: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    #[serde(flatten)]
    said: Option<Said<'a>>,
}

#[derive(Debug, Serialize)]
struct Said<'a> {
    incarnation: u64,
    ready: bool,
    keys: u64,
    state_digest: String,
    counters: &'a BTreeMap<String, u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    overlay: Option<&'a OverlayReport>,
}

impl<'a> Sample<'a> {
    /// What a node said at `time`, nanoseconds since the start of the run.
    pub fn of(time: u64, node: NodeId, status: &'a Result<StatusReport, String>) -> Sample<'a> {
        let said = status.as_ref().ok().map(said);
        let error = status.as_ref().err().map(String::as_str);
        Sample { time, node: node.to_string(), error, said }
    }
}

/// The marks among [`sampled_counters`] of a file; without the file there are none.
pub fn sampled_marks(path: &Path) -> BTreeMap<String, u64> {
    let counters = open_lines(path).map(sampled_counters).unwrap_or_default();
    counters.into_iter().filter_map(|(name, count)| Some((name.strip_prefix(MARK_PREFIX)?.to_owned(), count))).collect()
}

/// The counters in lines of samples, by name, over all processes of all nodes. What a process did after its last whole sample is
/// not in it.
pub fn sampled_counters(file: impl BufRead) -> BTreeMap<String, u64> {
    #[derive(Deserialize)]
    struct Line {
        node: String,
        #[serde(default)]
        incarnation: u64,
        #[serde(default)]
        counters: BTreeMap<String, u64>,
    }
    let mut last: BTreeMap<(String, u64), BTreeMap<String, u64>> = BTreeMap::new();
    for line in file.lines().map_while(Result::ok) {
        let Ok(Line { node, incarnation, counters }) = serde_json::from_str(&line) else { continue };
        last.insert((node, incarnation), counters);
    }
    let mut sums: BTreeMap<String, u64> = BTreeMap::new();
    for (name, count) in last.into_values().flatten() {
        // Some are digests.
        let sum = sums.entry(name).or_default();
        *sum = sum.saturating_add(count);
    }
    sums
}

fn said(status: &StatusReport) -> Said<'_> {
    let mut state_digest = String::with_capacity(64);
    for byte in status.state_digest {
        write!(state_digest, "{byte:02x}").expect("a String takes all that is written");
    }
    Said {
        incarnation: status.incarnation,
        ready: status.ready,
        keys: status.keys,
        state_digest,
        counters: &status.counters,
        overlay: status.overlay.as_deref(),
    }
}
