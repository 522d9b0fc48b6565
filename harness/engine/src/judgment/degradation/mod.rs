//! Measures the latency and the resource usage after the last fault, and compares them with the warm-up.
//!
//! The result is a note, unless the campaign limits the measure. Times are in nanoseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use hearsay_plan::{Measure, Plan};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{DataType, WorkloadSpec};

use super::Run;
use crate::record::{SECOND, Span, UsagePoint, is_write, load_end, seconds, usage};

const KIB: f64 = 1024.0;
const MIB: f64 = KIB * KIB;
/// The shortest period in which a level counts as lasting. Each of its parts must show that level.
const LASTING_MIN: u64 = 2 * SECOND;
const PARTS: usize = 3;
/// The number of successes that a median latency needs.
const SUCCESSES_MIN: usize = 6;
/// A younger process may still be compiling its code or replaying its log.
const BUSY_START: u64 = 20 * SECOND;
/// The bytes that a write may add in addition to the copies of its value.
const BYTES_PER_WRITE: f64 = 8.0 * KIB;
const COPIES_OF_VALUE: f64 = 4.0;

/// The conditions for a note about a measure.
struct Thresholds {
    /// The description in a note.
    noun: &'static str,
    /// A level is high above this multiple of its level in the warm-up, plus the margin.
    factor: f64,
    margin: f64,
    /// The smallest increase that counts as growth, if the measure is an amount and not a rate.
    growth_min: Option<f64>,
}

impl Thresholds {
    fn of(measure: Measure) -> Thresholds {
        let new = |noun, factor, margin, growth_min| Thresholds { noun, factor, margin, growth_min };
        match measure {
            Measure::Cpu => new("CPU usage", 10.0, 25.0, None),
            Measure::Memory => new("memory", 4.0, 256.0 * MIB, Some(4.0 * MIB)),
            Measure::DiskSpace => new("disk usage", 4.0, 256.0 * MIB, Some(MIB)),
            Measure::OpenFiles => new("number of open files", 4.0, 100.0, Some(20.0)),
            Measure::Traffic => new("traffic", 5.0, 32.0 * KIB, None),
            _ => new("median latency", 10.0, 50.0, None),
        }
    }
}

/// The highest level of a measure after the last fault.
pub(crate) struct Level {
    pub(crate) value: u64,
    /// A phrase such as "the memory of n2".
    pub(crate) phrase: String,
    pub(crate) time: Range<u64>,
}

/// The two periods that are compared.
struct Comparison<'r, 'a> {
    run: &'r Run<'a>,
    plan: &'a Plan,
    warmup: Range<u64>,
    /// The end of the last fault, or of the warm-up.
    calm_since: u64,
    /// The second half of the time from then until the end of the workload.
    settled: Range<u64>,
    successes: Vec<&'r Span<'a>>,
}

fn mean(points: &[UsagePoint]) -> f64 {
    points.iter().map(|point| point.value as f64).sum::<f64>() / points.len().max(1) as f64
}

fn median_ms(spans: &[&Span<'_>]) -> f64 {
    let mut latencies = Vec::from_iter(spans.iter().map(|span| span.time.end - span.time.start));
    *latencies.select_nth_unstable(spans.len() / 2).1 as f64 / NS_PER_MS as f64
}

/// Divides some items into parts of about equal length.
fn parts<T>(items: &[T]) -> impl Iterator<Item = &[T]> {
    (0..PARTS).map(move |part| &items[items.len() * part / PARTS..items.len() * (part + 1) / PARTS])
}

fn within<'p>(points: &'p [UsagePoint], time: &Range<u64>) -> &'p [UsagePoint] {
    let position = |time| points.partition_point(|point| point.time < time);
    &points[position(time.start)..position(time.end)]
}

/// Returns the increase of a value per nanosecond.
fn slope(points: &[UsagePoint]) -> f64 {
    let Some((first, last)) = points.first().zip(points.last()) else { return 0.0 };
    last.value.saturating_sub(first.value) as f64 / (last.time - first.time).max(1) as f64
}

impl<'r, 'a> Comparison<'r, 'a> {
    fn of(run: &'r Run<'a>) -> Option<Self> {
        let ended = load_end(run.case);
        let warmup = 0..run.warmup_end();
        let last_heal = run.case.faults.iter().map(|fault| fault.to).max();
        let calm_since = last_heal.unwrap_or(if warmup.end + SECOND < ended { warmup.end } else { 0 }).min(ended);
        let mut successes = run.workload_spans();
        successes.retain(|span| span.is_ok());
        let settled = calm_since.midpoint(ended)..ended;
        Some(Comparison { run, plan: run.plan?, warmup, calm_since, settled, successes })
    }

    fn successes_in(&self, time: &Range<u64>) -> &[&'r Span<'a>] {
        let position = |time| self.successes.partition_point(|span| span.time.start < time);
        &self.successes[position(time.start)..position(time.end)]
    }

    /// Returns the successes of each kind that has enough of them, through one node or through all.
    fn by_kind(&self, time: &Range<u64>, node: Option<&str>) -> BTreeMap<&'a str, Vec<&'r Span<'a>>> {
        let mut kinds: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for span in self.successes_in(time).iter().filter(|span| node.is_none() || span.node == node) {
            kinds.entry(span.kind()).or_default().push(*span);
        }
        kinds.retain(|_, spans| spans.len() >= SUCCESSES_MIN);
        kinds
    }

    fn writes_in(&self, time: &Range<u64>) -> impl Iterator<Item = &&'r Span<'a>> {
        self.successes_in(time).iter().filter(|span| is_write(self.plan, span))
    }

    /// Returns the factor by which the data grew after the middle of the warm-up.
    fn data_growth(&self) -> f64 {
        let workload = &self.plan.workload;
        let overwrites = matches!(workload, WorkloadSpec::Register(_)) || workload.data_type() == Some(DataType::Cas);
        let preloaded = self.run.facts.preload.as_ref().map_or(0, |preload| u64::from(preload.keys));
        let entries = |end| {
            let time = 0..end;
            let writes = self.writes_in(&time);
            let added = if overwrites { BTreeSet::from_iter(writes.map(|it| it.key)).len() } else { writes.count() };
            (preloaded + added as u64).max(1) as f64
        };
        entries(self.settled.end) / entries(self.warmup.end / 2)
    }

    /// Returns the factor by which the rate of the operations rose.
    fn load_growth(&self) -> f64 {
        let rate = |time: &Range<u64>| self.successes_in(time).len().max(1) as f64 / (time.end - time.start) as f64;
        (rate(&self.settled) / rate(&self.warmup)).max(1.0)
    }

    /// Returns the amount of a resource that the writes of a period explain.
    fn allowance(&self, resource: Measure, time: &Range<u64>) -> f64 {
        let per_write = BYTES_PER_WRITE + COPIES_OF_VALUE * self.plan.workload.load().value_bytes as f64;
        if resource == Measure::OpenFiles { 0.0 } else { per_write * self.writes_in(time).count() as f64 }
    }

    /// Returns the level from which a latency or a rate is high. The work for an operation may grow with the data.
    fn high_rate(&self, measure: Measure, usual: f64) -> f64 {
        let Thresholds { factor, margin, .. } = Thresholds::of(measure);
        usual * factor.max(2.0 * self.data_growth()) * self.load_growth() + margin
    }

    /// Describes the latency of the cluster, or else that of its first slow node.
    fn latency_note(&self) -> Option<String> {
        let nodes = BTreeSet::from_iter(self.successes_in(&self.settled).iter().filter_map(|span| span.node));
        self.latency_through(None).or_else(|| nodes.into_iter().find_map(|node| self.latency_through(Some(node))))
    }

    fn latency_through(&self, node: Option<&str>) -> Option<String> {
        let of_cluster = self.by_kind(&self.warmup, None);
        let of_node = self.by_kind(&self.warmup, node);
        let slow = self.by_kind(&self.settled, node).into_iter().filter_map(|(kind, spans)| {
            // The node may have been the leader in the warm-up, and a follower since.
            let usual = [&of_cluster, &of_node].into_iter().filter_map(|kinds| Some(median_ms(kinds.get(kind)?)));
            let usual = usual.reduce(f64::max)?;
            let high = self.high_rate(Measure::Latency, usual);
            parts(&spans).all(|part| median_ms(part) > high).then(|| (kind, median_ms(&spans), usual))
        });
        let (kind, level, usual) = slow.max_by(|one, other| one.1.total_cmp(&other.1))?;
        let through = node.map(|node| format!(" through {node}")).unwrap_or_default();
        let note = format!(
            "the median latency of `{kind}`{through} stayed at {level:.0} ms, after {usual:.1} ms in the warm-up"
        );
        (!self.run.records.delays.covers(self.settled.clone(), 10)).then_some(note)
    }

    /// Describes the node with the highest level among those whose usage stayed high or kept growing.
    fn resource_note(&self, resource: Measure) -> Option<String> {
        let Thresholds { noun, factor, margin, growth_min } = Thresholds::of(resource);
        let nodes = usage(&self.run.records.resources, resource);
        // Any node may have become the leader.
        let warmups = || nodes.values().map(|points| within(points, &self.warmup)).filter(|it| it.len() > 1);
        let usual = warmups().map(mean).reduce(f64::max)?;
        let usual_slope = warmups().map(slope).reduce(f64::max)?;
        let high = match growth_min {
            Some(_) => usual * factor + margin + self.allowance(resource, &(0..self.settled.end)),
            None => self.high_rate(resource, usual),
        };
        let explained_growth = self.allowance(resource, &self.settled);

        let show = |value: f64| resource.show(value as u64);
        let findings = nodes.iter().filter_map(|(node, all)| {
            let points = Some(within(all, &self.settled)).filter(|points| points.len() > PARTS)?;
            let [first, .., last] = points else { return None };
            let born = all.iter().find(|point| point.pid == last.pid)?.time;
            let is_starting = resource == Measure::Cpu && born > self.warmup.end && born + BUSY_START > first.time;

            let growth = last.value.saturating_sub(first.value) as f64;
            let levels = Vec::from_iter(parts(points).map(mean));
            let marks = Vec::from_iter(parts(points).map(|part| &part[0]).chain([last]).map(|it| it.value as f64));
            let is_growing = growth_min.is_some_and(|min| growth > min + explained_growth)
                && marks.windows(2).all(|pair| pair[1] - pair[0] > growth / 6.0)
                && slope(points) > 4.0 * usual_slope
                && last.value as f64 > 1.5 * usual;
            let clause = match levels.iter().all(|level| *level > high) {
                _ if first.pid != last.pid || is_starting => return None,
                _ if is_growing => {
                    format!("kept growing, from {} to {}", show(first.value as f64), show(last.value as f64))
                }
                true => format!("stayed at {}", show(mean(points))),
                false => return None,
            };
            Some((last.value, format!("the {noun} of {node} {clause}")))
        });
        let findings = Vec::from_iter(findings);
        let count = if findings.len() > 1 { format!("; {} nodes are affected", findings.len()) } else { String::new() };
        Some(format!("{}, after {} in the warm-up{count}", findings.into_iter().max()?.1, show(usual)))
    }
}

/// Returns a note for each measure that stayed far above its level in the warm-up, or kept growing.
pub(super) fn notes(run: &Run<'_>) -> Vec<String> {
    let is_long = |it: &Comparison<'_, '_>| it.calm_since > 0 && it.settled.start + LASTING_MIN <= it.settled.end;
    let Some(comparison) = Comparison::of(run).filter(|it| is_long(it) && !it.warmup.is_empty()) else {
        return Vec::new();
    };
    let Comparison { plan, calm_since, ref settled, .. } = comparison;
    // The load of the user's programs is unknown, and it explains any usage except that of files.
    let knows_load = plan.workload.command().is_none();
    let measures = [Measure::Latency].into_iter().chain(Measure::RESOURCES);
    let measures =
        measures.filter(|it| !plan.limits.contains_key(it.key()) && (knows_load || *it == Measure::OpenFiles));

    let event = if run.case.faults.is_empty() { "the warm-up" } else { "the last fault" };
    let age = seconds(settled.end - calm_since);
    let note = |it| if it == Measure::Latency { comparison.latency_note() } else { comparison.resource_note(it) };
    measures.filter_map(note).map(|note| format!("degradation until {age} after {event}: {note}")).collect()
}

/// Returns the highest level of the latency or of a resource, unless the run has too few samples of it.
pub(crate) fn level(run: &Run<'_>, measure: Measure) -> Option<Level> {
    let comparison = Comparison::of(run)?;
    let time = comparison.settled.clone();
    let Thresholds { noun, growth_min, .. } = Thresholds::of(measure);
    let (value, owner) = if measure == Measure::Latency {
        let kinds = comparison.by_kind(&time, None).into_iter();
        kinds.map(|(kind, spans)| (median_ms(&spans).ceil() as u64, format!("`{kind}`"))).max()?
    } else {
        let level_of = |(node, points): (&str, Vec<UsagePoint>)| {
            let points = within(&points, &time);
            let peak = points.iter().map(|point| point.value).max()?;
            Some((if growth_min.is_some() { peak } else { mean(points) as u64 }, node.to_owned()))
        };
        let levels = Vec::from_iter(usage(&run.records.resources, measure).into_iter().filter_map(level_of));
        // The other nodes say nothing about a node whose memory could not be read.
        let mut samples = run.records.resources.iter().filter(|sample| time.contains(&sample.time));
        if measure == Measure::Memory && !samples.all(|sample| levels.iter().any(|(_, node)| *node == sample.node)) {
            return None;
        }
        levels.into_iter().max()?
    };
    Some(Level { value, phrase: format!("the {noun} of {owner}"), time })
}

#[cfg(test)]
mod tests;
