//! Renders the staleness of a run: the main figures, and the t-visibility curves with their sample sizes.

use std::ops::Range;

use hearsay_checkers::{ReadCounts, Staleness, Visibility};
use hearsay_engine::RunReport;
use maud::{Html, html};

use super::plots::{RIGHT, WIDTH};
use crate::staleness::{HEADING, curve_table, curves, interval_label, intervals, summary};

/// The margin for the legend, which also names the rows of sample sizes.
const LEFT: u32 = 170;
/// The vertical positions of 100% and of the lowest share.
const TOP: u32 = 12;
const BOTTOM: u32 = 172;
const ROW_HEIGHT: u32 = 19;
/// A point with fewer reads is hollow.
const READS_MIN: u64 = 30;

pub(super) fn render_staleness(report: &RunReport) -> Html {
    let Some(measurement) = report.results().any_staleness() else { return html! {} };
    html! {
        section #staleness {
            h2 { (HEADING) }
            table.narrow { tbody { @for (name, value) in summary(&measurement) { tr { th scope="row" { (name) } td { (value) } } } } }
            @if let Ok(figures) = measurement.figures {
                div.scroll { (render_plot(&figures)) }
                p.soft {
                    "A read is stale if its value had been overwritten when the read began. Hollow points have fewer than "
                    (READS_MIN) " reads."
                    @if figures.with_faults.reads().total() > 0 {
                        " “With faults” means that a fault was active, or had just healed, at some time from the write to the read."
                    }
                }
                details { summary { "The plot as a table" } (render_table(&figures)) }
            }
        }
    }
}

/// One column for each interval, and a vertical axis from `lowest` to 100 percent.
struct Axes {
    intervals: Vec<Range<u64>>,
    lowest: f64,
}

impl Axes {
    fn of(figures: &Staleness) -> Axes {
        let points = figures.without_faults.intervals().chain(figures.with_faults.intervals());
        let minimum = points.filter_map(|(_, reads)| fresh_percent(reads)).fold(100.0, f64::min);
        let lowest = [99.0, 96.0, 80.0, 60.0].into_iter().find(|lowest| *lowest <= minimum).unwrap_or(0.0);
        Axes { intervals: intervals(figures), lowest }
    }

    fn x(&self, column: usize) -> f64 {
        (f64::from(LEFT) + f64::from(WIDTH - LEFT - RIGHT) * (column as f64 + 0.5) / self.intervals.len() as f64)
            .round()
    }

    fn y(&self, percent: f64) -> f64 {
        (f64::from(TOP) + f64::from(BOTTOM - TOP) * (100.0 - percent) / (100.0 - self.lowest)).round()
    }
}

fn fresh_percent(reads: ReadCounts) -> Option<f64> {
    reads.stale_share().map(|share| 100.0 * (1.0 - share))
}

fn render_plot(figures: &Staleness) -> Html {
    let axes = Axes::of(figures);
    let curves = curves(figures);
    let caption = "Probability that a read is fresh, by the time since the latest write of its key was acknowledged";
    let height = BOTTOM + ROW_HEIGHT * (curves.len() as u32 + 1) + 8;
    html! {
        figure {
            figcaption { (caption) }
            svg viewBox={ "0 0 " (WIDTH) " " (height) } role="img" aria-label=(caption) text-anchor="middle" {
                @for quarter in 0..=4 {
                    @let percent = axes.lowest + (100.0 - axes.lowest) * f64::from(quarter) / 4.0;
                    line.grid x1=(LEFT) x2=(WIDTH - RIGHT) y1=(axes.y(percent)) y2=(axes.y(percent)) {}
                    text x=(LEFT - 8) y=(axes.y(percent) + 4.0) text-anchor="end" { (percent) "%" }
                }
                @for (column, interval) in axes.intervals.iter().enumerate() {
                    text x=(axes.x(column)) y=(BOTTOM + ROW_HEIGHT) { (interval_label(interval)) }
                }
                @for (row, (name, curve)) in (0..).zip(curves) { (render_curve(&axes, row, name, curve)) }
            }
        }
    }
}

/// Renders a curve, and its row of sample sizes below the axis. An interval without reads breaks the line.
fn render_curve(axes: &Axes, row: u32, name: &str, curve: &Visibility) -> Html {
    let counts: Vec<ReadCounts> = axes.intervals.iter().map(|interval| curve.reads_in(interval.clone())).collect();
    let point = |column: usize| Some((axes.x(column), axes.y(fresh_percent(*counts.get(column)?)?)));
    let baseline = BOTTOM + ROW_HEIGHT * (row + 2);
    html! {
        g.with-faults[row > 0] {
            line x1="0" x2="24" y1=(baseline - 4) y2=(baseline - 4) {}
            text x="30" y=(baseline) text-anchor="start" { "reads " (name) }
            @for (column, reads) in counts.iter().enumerate() {
                text x=(axes.x(column)) y=(baseline) { (reads.classified()) }
                @if let Some((x, y)) = point(column) {
                    @if let Some((next_x, next_y)) = point(column + 1) { line x1=(x) y1=(y) x2=(next_x) y2=(next_y) {} }
                    circle.few[reads.classified() < READS_MIN] cx=(x) cy=(y) r=(5 - 2 * row) {}
                }
            }
        }
    }
}

fn render_table(figures: &Staleness) -> Html {
    let (headings, rows) = curve_table(figures);
    html! {
        table.narrow {
            thead { tr { @for heading in headings { th { (heading) } } } }
            tbody { @for row in rows { tr { @for cell in row { td { (cell) } } } } }
        }
    }
}
