//! Turns the resource usage of the nodes into charts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use hearsay_engine::{Measure, ResourceSample, UsagePoint, usage};

use super::plots::{LINES_MAX, POINTS_MAX};
use super::series::Chart;

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;

/// Returns a chart for each resource, up to the time `end`. A chart has the nodes with the highest peaks.
pub(super) fn charts(samples: &[ResourceSample], end: u64) -> Vec<Chart> {
    let samples = &samples[..samples.partition_point(|sample| sample.time <= end)];
    let mut rounds = Vec::from_iter(samples.iter().map(|sample| sample.time));
    // A line has a gap at each restart, even if no node was sampled meanwhile.
    let mut latest = BTreeMap::new();
    for sample in samples {
        let previous = latest.insert(&sample.node, sample).filter(|previous| previous.pid != sample.pid);
        rounds.extend(previous.map(|_| sample.time.saturating_sub(1)));
    }
    rounds.sort_unstable();
    rounds.dedup();
    let groups = rounds.chunks(rounds.len().div_ceil(POINTS_MAX).max(1));
    let times = Vec::from_iter(groups.filter_map(|group| group.last().copied()));

    let chart = |resource| {
        let peak = |points: &[UsagePoint]| points.iter().map(|point| point.value).max();
        let mut nodes = Vec::from_iter(usage(samples, resource));
        nodes.sort_by_key(|(_, points)| Reverse(peak(points)));
        nodes.truncate(LINES_MAX);
        let highest = peak(&nodes.first()?.1).filter(|highest| *highest > 0)?;
        // Sort n2 before n10.
        nodes.sort_by_key(|(node, _)| (node.len(), *node));

        let (size_unit, size) = if highest < 10 * MIB { ("(KiB)", KIB) } else { ("(MiB)", MIB) };
        let (name, unit, divisor) = match resource {
            Measure::Cpu => ("CPU usage", "(% of one core)", 1),
            Measure::Memory => ("Memory", size_unit, size),
            Measure::DiskSpace => ("Disk usage", size_unit, size),
            Measure::OpenFiles => ("Open files", "", 1),
            _ => ("Traffic to nodes and clients", "(B/s)", 1),
        };
        let line = |(node, points): (&str, Vec<UsagePoint>)| {
            let mut values = vec![None; times.len()];
            for point in points {
                let slot = values.get_mut(times.partition_point(|time| *time < point.time));
                if let Some(slot) = slot {
                    *slot = Some(point.value.div_ceil(divisor)).max(*slot);
                }
            }
            (node.to_owned(), values)
        };
        let lines = nodes.into_iter().map(line).collect();
        Some(Chart { name, unit, times: Some(times.clone()), lines, is_per_node: true })
    };
    Measure::RESOURCES.into_iter().filter_map(chart).collect()
}
