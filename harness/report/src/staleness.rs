//! Formats the figures of a staleness measurement for the text report, the HTML page and the matrix.

use std::ops::Range;

use hearsay_checkers::{ReadCounts, Staleness, Visibility};
use hearsay_engine::StalenessMeasurement;

pub(crate) const HEADING: &str = "Staleness";
pub(crate) const NO_DATA: &str = "no data";

/// Returns the name and value of each main figure.
pub(crate) fn summary(measurement: &StalenessMeasurement) -> Vec<(&'static str, String)> {
    let figures = match &measurement.figures {
        Ok(figures) => figures,
        Err(reason) => return vec![(NO_DATA, reason.clone())],
    };
    let describe = |reads: ReadCounts| with_sample(stale_percentage(reads), reads.stale, reads);

    let mut lines = vec![("stale reads", describe(figures.reads()))];
    if let [Some(p50), Some(p99), Some(max)] = [50, 99, 100].map(|percentile| figures.age_ms(percentile)) {
        if let both @ [_, _] = curves(figures).as_slice() {
            lines.extend(both.iter().map(|(name, curve)| (*name, describe(curve.reads()))));
        }
        lines.push(("age of stale reads", format!("p50 {p50} ms, p99 {p99} ms, maximum {max} ms")));
    }
    lines
}

/// Returns the curves with their names. A history without known faults has only one.
pub(crate) fn curves(figures: &Staleness) -> Vec<(&'static str, &Visibility)> {
    match figures.with_faults.reads().total() {
        0 => vec![("overall", &figures.without_faults)],
        _ => vec![("without faults", &figures.without_faults), ("with faults", &figures.with_faults)],
    }
}

/// Returns the intervals in which any curve has reads, in microseconds.
pub(crate) fn intervals(figures: &Staleness) -> Vec<Range<u64>> {
    let all = figures.without_faults.intervals().chain(figures.with_faults.intervals());
    let mut intervals: Vec<Range<u64>> = all.map(|(interval, _)| interval).collect();
    intervals.sort_by_key(|interval| interval.start);
    intervals.dedup();
    intervals
}

/// Returns the headings and the rows of a table of the curves.
pub(crate) fn curve_table(figures: &Staleness) -> (Vec<String>, Vec<Vec<String>>) {
    let curves = curves(figures);
    let row = |interval: Range<u64>| {
        let counts = curves.iter().map(|(_, curve)| curve.reads_in(interval.clone()));
        let cells = counts.map(|reads| with_sample(fresh_percentage(reads), reads.fresh, reads));
        [interval_label(&interval)].into_iter().chain(cells).collect()
    };

    let names = curves.iter().map(|(name, _)| format!("fresh {name}"));
    let headings = ["time since the write".to_owned()].into_iter().chain(names);
    (headings.collect(), intervals(figures).into_iter().map(row).collect())
}

pub(crate) fn interval_label(interval_us: &Range<u64>) -> String {
    let (size, unit) = if interval_us.start >= 100_000 { (1e6, "s") } else { (1e3, "ms") };
    format!("{}-{} {unit}", interval_us.start as f64 / size, interval_us.end as f64 / size)
}

/// Formats the share of stale reads. It is rounded up, so that 0% means that no read was stale.
pub(crate) fn stale_percentage(reads: ReadCounts) -> Option<String> {
    (reads.classified() > 0).then(|| percentage((reads.stale * 10_000).div_ceil(reads.classified())))
}

fn fresh_percentage(reads: ReadCounts) -> Option<String> {
    (reads.fresh * 10_000).checked_div(reads.classified()).map(percentage)
}

fn percentage(basis_points: u64) -> String {
    format!("{}%", basis_points as f64 / 100.0)
}

fn with_sample(percentage: Option<String>, count: u64, reads: ReadCounts) -> String {
    let share = percentage.map_or(NO_DATA.to_owned(), |share| format!("{share} ({count} of {})", reads.classified()));
    match reads.unclassified {
        0 => share,
        unclassified => format!("{share}, {unclassified} unclassified"),
    }
}
