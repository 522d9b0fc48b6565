//! Computes rates, latencies and outages over time from all operations of a run.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use hdrhistogram::Histogram;
use hearsay_checkers::Outcome;
use serde::Serialize;

use super::{PageOperation, Sample};

/// The maximum number of time steps in a chart. A screen cannot show more.
const STEPS_MAX: u64 = 400;
/// The maximum number of traffic rows, which covers the links of eight nodes.
const SENDERS_MAX: usize = 56;
/// The time after a fault's end during which an outage is attributed to it, in nanoseconds.
const OUTAGE_GRACE_NS: u64 = 5_000_000_000;

/// Counts and latencies per time step. An operation counts in the step in which it ended.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Series {
    /// The length of a step, in nanoseconds.
    pub(super) step: u64,
    pub(super) ok: Vec<u64>,
    pub(super) fail: Vec<u64>,
    pub(super) info: Vec<u64>,
    /// The median latency in microseconds, or `None` if no operation succeeded in the step.
    pub(super) p50: Vec<Option<u64>>,
    pub(super) p95: Vec<Option<u64>>,
    pub(super) p99: Vec<Option<u64>>,
}

impl Series {
    /// Computes the series of a run that lasted until `end`.
    pub(super) fn of(operations: &[PageOperation], end: u64) -> Series {
        let step = round_step(end);
        let steps = usize::try_from(end / step + 1).expect("a chart has few steps");
        let mut series = Series {
            step,
            ok: vec![0; steps],
            fail: vec![0; steps],
            info: vec![0; steps],
            p50: vec![None; steps],
            p95: vec![None; steps],
            p99: vec![None; steps],
        };

        let mut latencies: Vec<(usize, u64)> = Vec::new();
        for operation in operations {
            let ended = operation.ended.unwrap_or(operation.invoked);
            let at = usize::try_from(ended / step).expect("the step index fits in a usize");
            match operation.outcome {
                Outcome::Ok => {
                    series.ok[at] += 1;
                    latencies.push((at, ended.saturating_sub(operation.invoked) / 1_000));
                }
                Outcome::Fail => series.fail[at] += 1,
                Outcome::Info => series.info[at] += 1,
            }
        }

        latencies.sort_unstable_by_key(|(at, _)| *at);
        let mut histogram =
            Histogram::<u64>::new_with_bounds(1, 600_000_000, 2).expect("the histogram bounds are valid");
        for step_latencies in latencies.chunk_by(|one, next| one.0 == next.0) {
            histogram.clear();
            for (_, latency) in step_latencies {
                histogram.saturating_record(*latency);
            }
            let at = step_latencies[0].0;
            let quantile = |share| Some(histogram.value_at_quantile(share));
            series.p50[at] = quantile(0.5);
            series.p95[at] = quantile(0.95);
            series.p99[at] = quantile(0.99);
        }
        series
    }
}

/// The nodes' metrics, with one chart for each metric that was ever nonzero.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Samples {
    /// Nanoseconds since the start of the run.
    pub(super) times: Vec<u64>,
    pub(super) charts: Vec<Chart>,
}

/// One metric over time.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Chart {
    pub(super) name: &'static str,
    /// The unit, such as `B/s`.
    pub(super) unit: &'static str,
    /// The time of each sample, if the chart does not use [`Samples::times`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) times: Option<Vec<u64>>,
    /// The name of each series and its value in each sample.
    pub(super) lines: Vec<(String, Vec<Option<u64>>)>,
    /// Whether several series are drawn as lines, and not as a heat map.
    #[serde(skip)]
    pub(super) is_per_node: bool,
}

impl Chart {
    /// Returns the highest value of any series.
    pub(super) fn highest(&self) -> u64 {
        self.lines.iter().flat_map(|(_, values)| values).flatten().copied().max().unwrap_or(0)
    }
}

impl Samples {
    /// Converts the samples to one chart per metric.
    pub(super) fn of(samples: &[Sample]) -> Samples {
        let line = |value: fn(&Sample) -> Option<u64>| vec![(String::new(), samples.iter().map(value).collect())];
        let mut totals: BTreeMap<&String, u64> = BTreeMap::new();
        for (sender, bytes) in samples.iter().flat_map(|sample| &sample.sent) {
            *totals.entry(sender).or_default() += bytes;
        }

        let mut senders: Vec<&String> = totals.keys().copied().collect();
        senders.sort_by_key(|sender| Reverse(totals[sender]));
        senders.truncate(SENDERS_MAX);
        // Sort n2 before n10.
        senders.sort_by_key(|sender| (sender.len(), *sender));
        let traffic =
            if senders.len() < totals.len() { "Traffic sent by the busiest nodes" } else { "Traffic between nodes" };
        let sent = |sender: &&String| {
            let values = samples.iter().map(|sample| sample.sent.get(*sender).copied()).collect();
            (sender.to_string(), values)
        };

        let chart = |name, unit, lines| Chart { name, unit, times: None, lines, is_per_node: false };
        // A single state means that no node diverges.
        let divergent_states =
            |sample: &Sample| if sample.differing.is_none() { sample.states.map(|states| states - 1) } else { None };
        let mut charts = vec![
            chart("Keys whose replicas differ (estimate)", "", line(|sample| sample.differing)),
            chart("Divergent node states (0 means that all nodes are equal)", "", line(divergent_states)),
            chart("Hints waiting for delivery", "", line(|sample| sample.hints)),
            chart("Key replicas that have siblings", "", line(|sample| sample.siblings)),
            chart(traffic, "B/s", senders.iter().map(sent).collect()),
        ];
        charts.retain(|chart| chart.highest() > 0);
        Samples { times: samples.iter().map(|sample| sample.time).collect(), charts }
    }
}

/// Returns the smallest step of 1, 2 or 5 times a power of ten that gives at most about `STEPS_MAX`
/// steps.
fn round_step(end: u64) -> u64 {
    let minimum = (end / STEPS_MAX).max(1_000);
    let power = 10_u64.pow(minimum.ilog10());
    [1, 2, 5, 10]
        .into_iter()
        .map(|factor| factor * power)
        .find(|step| *step >= minimum)
        .expect("the largest factor reaches the minimum")
}

/// Returns the longest interval without a success, in nanoseconds, from the start of a fault until
/// shortly after its end. `successes` holds the sorted completion times, and `end` is the end of
/// the run.
pub(super) fn longest_outage(successes: &[u64], from: u64, to: Option<u64>, end: u64) -> Option<u64> {
    if successes.is_empty() {
        return None;
    }
    let until = to.map_or(end, |to| to.saturating_add(OUTAGE_GRACE_NS)).min(end);
    let mut longest = 0;
    let mut last = from;
    for time in successes[successes.partition_point(|time| *time < from)..].iter().copied().chain([end]) {
        longest = longest.max(time.min(until).saturating_sub(last));
        last = time;
        if time >= until {
            break;
        }
    }
    Some(longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_round_and_few() {
        for (end, step) in [(0, 1_000), (50_000_000_000, 200_000_000), (5_000_000, 20_000), (400_000, 1_000)] {
            assert_eq!(round_step(end), step, "{end}");
        }
    }

    #[test]
    fn an_outage_is_attributed_to_the_active_fault() {
        let second = 1_000_000_000;
        let successes: Vec<u64> = [0, 1, 2, 6, 7, 8, 20, 21].map(|time| time * second).into();
        let outage = |from, to| longest_outage(&successes, from * second, Some(to * second), 21 * second);
        assert_eq!(outage(2, 5), Some(4 * second), "from 2 to 6");
        assert_eq!(outage(10, 11), Some(6 * second), "unrelated outages are excluded");
        assert_eq!(longest_outage(&[], 0, None, 5), None);
    }
}
