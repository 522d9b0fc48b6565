//! Plots rates, latencies and node metrics as static SVG, with faults as shaded bands.
//!
//! The colors are those of the light theme. The style sheet matches them by value and replaces them
//! in the dark theme. Series also differ in line style.

use hearsay_engine::report::FaultReport;
use plotters::coord::types::RangedCoordf64;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use super::series::{Chart, Series};

/// The width of every plot in SVG units. The script uses it and the margins to map the pointer to a
/// time.
pub(super) const WIDTH: u32 = 1_300;
/// The margin to the left of the time axis.
pub(super) const LEFT: u32 = 70;
/// The number of characters that fit in the left margin.
const MARGIN_CHARS_MAX: usize = 9;
/// The margin to the right of the time axis.
pub(super) const RIGHT: u32 = 10;
const TOP_MARGIN: u32 = 6;
const BOTTOM_MARGIN: u32 = 20;
const HEIGHT: u32 = 110;
/// The height of a link's row.
const ROW_HEIGHT: u32 = 12;
/// The maximum number of points per line and of cells per row. A day of samples would take
/// megabytes.
pub(super) const POINTS_MAX: usize = 400;
const CELLS_MAX: usize = 120;
/// The number of shades. Adjacent cells of equal shade merge into one rectangle.
const SHADES: f64 = 8.0;

// The colors of text, secondary text, axes, the three outcomes, fault bands and metric lines.
const INK: RGBColor = RGBColor(0x1d, 0x23, 0x29);
const SOFT: RGBColor = RGBColor(0x66, 0x70, 0x7a);
const LINE: RGBColor = RGBColor(0xe3, 0xe7, 0xeb);
const OK: RGBColor = RGBColor(0x7d, 0x98, 0xad);
const FAIL: RGBColor = RGBColor(0xc2, 0x56, 0x0c);
const INFO: RGBColor = RGBColor(0x7a, 0x4f, 0xb5);
const BAND: RGBColor = RGBColor(0xa6, 0x7c, 0x12);
const ACCENT: RGBColor = RGBColor(0x17, 0x67, 0xb0);

/// The colors of the nodes' lines. Each is used for a solid line, and then for a dashed line.
const NODE_COLORS: [RGBColor; 4] = [ACCENT, FAIL, INK, INFO];
pub(super) const LINES_MAX: usize = 2 * NODE_COLORS.len();

const CANNOT_FAIL: &str = "rendering to a String cannot fail";

type Area<'a, 'b> = ChartContext<'a, SVGBackend<'b>, Cartesian2d<RangedCoordf64, RangedCoordf64>>;
/// Nanoseconds and a value.
type Point = (f64, f64);

/// The time range and faults that all plots of a run share.
pub(super) struct Plots<'a> {
    /// When the run ended, nanoseconds.
    pub(super) end: u64,
    pub(super) faults: &'a [FaultReport],
}

impl Plots<'_> {
    /// Plots operations per second: `ok` as an area, `fail` and `info` as lines.
    pub(super) fn rates(&self, series: &Series) -> String {
        let per_second = |counts: &[u64]| counts.iter().map(|count| *count as f64 * 1e9 / series.step as f64).collect();
        let [ok, fail, info]: [Vec<f64>; 3] = [&series.ok, &series.fail, &series.info].map(|counts| per_second(counts));
        // The final reads come in a burst. Scaling to that peak would flatten the rest of the plot.
        let mut all: Vec<f64> = (0..ok.len()).map(|at| ok[at] + fail[at] + info[at]).filter(|all| *all > 0.0).collect();
        all.sort_by(f64::total_cmp);
        let high = all.get(all.len() * 9 / 10).map_or(1.0, |usual| usual * 1.5);
        self.plot(HEIGHT, high, &short, &|area| {
            let points = step_lines(series.step, ok.iter().copied().map(Some)).concat();
            area.draw_series(AreaSeries::new(points, 0.0, OK)).expect(CANNOT_FAIL);
            for (rates, style, is_dashed) in [(&fail, FAIL.stroke_width(2), false), (&info, INFO.stroke_width(2), true)]
            {
                let rates = rates.iter().map(|rate| Some(*rate).filter(|rate| *rate > 0.0));
                for mut points in step_lines(series.step, rates) {
                    // Start and end at zero, so that a single failure is visible.
                    points.insert(0, (points[0].0, 0.0));
                    points.push((points[points.len() - 1].0, 0.0));
                    draw_line(area, points, style, is_dashed);
                }
            }
        })
    }

    /// Percentiles of the latency, on a logarithmic axis.
    pub(super) fn latency(&self, series: &Series) -> String {
        let decades = |microseconds: u64| (microseconds.max(1) as f64).log10();
        let low = series.p50.iter().flatten().min().map_or(0.0, |minimum| decades(*minimum).floor());
        let high = series.p99.iter().flatten().max().map_or(0.0, |limit| decades(*limit).ceil()).max(low + 1.0);
        let label =
            |above: f64| if above.fract() == 0.0 { time(10_f64.powf(low + above + 3.0)) } else { String::new() };
        self.plot(HEIGHT, high - low, &label, &|area| {
            for (values, width, is_dashed) in [(&series.p99, 1, true), (&series.p95, 1, false), (&series.p50, 2, false)]
            {
                for points in step_lines(series.step, values.iter().map(|value| Some(decades((*value)?) - low))) {
                    draw_line(area, points, INK.stroke_width(width), is_dashed);
                }
            }
        })
    }

    /// Plots a node metric. A single series is a line, and so is each node. The series of links form a heat map.
    pub(super) fn samples(&self, times: &[u64], chart: &Chart) -> String {
        let high = chart.highest().max(1) as f64;
        if chart.lines.len() == 1 || chart.is_per_node {
            // Counts get only integer labels.
            let integer_label = |value: f64| if value.fract() == 0.0 { short(value) } else { String::new() };
            // The space above the lines holds the legend.
            let high = if chart.is_per_node { high * 1.25 } else { high };
            return self.plot(HEIGHT, high, &integer_label, &|area| {
                for (index, (name, values)) in chart.lines.iter().enumerate() {
                    let color = NODE_COLORS[index % NODE_COLORS.len()];
                    let is_dashed = index >= NODE_COLORS.len();
                    draw_values(area, &Vec::from_iter(peaks(times, values, POINTS_MAX)), color, is_dashed);
                    if chart.is_per_node {
                        let label = if is_dashed { format!("{name} (dashed)") } else { name.clone() };
                        let text = Text::new(label, (8 + 90 * index as i32, 0), font().color(&color));
                        area.draw_series([EmptyElement::at((0.0, high)) + text]).expect(CANNOT_FAIL);
                    }
                }
            });
        }

        // Names that do not fit in the margin get rows of their own.
        let has_long_names = chart.lines.iter().any(|(name, _)| name.chars().count() > MARGIN_CHARS_MAX);
        let (step, shift, anchor) = if has_long_names { (2, 0, HPos::Left) } else { (1, -6, HPos::Right) };
        let rows = chart.lines.len() * step;
        self.plot(TOP_MARGIN + BOTTOM_MARGIN + ROW_HEIGHT * rows as u32, rows as f64, &|_| String::new(), &|area| {
            for ((name, values), row) in chart.lines.iter().zip((0..rows).step_by(step).rev()) {
                let row = row as f64;
                let name = Text::new(name.clone(), (shift, 0), font().pos(Pos::new(anchor, VPos::Center)));
                area.draw_series([EmptyElement::at((0.0, row + step as f64 - 0.5)) + name]).expect(CANNOT_FAIL);

                // The square root keeps low traffic visible. Only an idle link is blank.
                let shade = |value: Option<u64>| ((value.unwrap_or(0) as f64 / high).sqrt() * SHADES).ceil() / SHADES;
                let cells: Vec<Point> = peaks(times, values, CELLS_MAX).map(|(to, value)| (to, shade(value))).collect();
                let mut from = 0.0;
                for equal in cells.chunk_by(|one, next| one.1 == next.1) {
                    let (to, shade) = equal[equal.len() - 1];
                    let cell = Rectangle::new([(from, row + 0.9), (to, row + 0.1)], INK.mix(shade).filled());
                    area.draw_series((shade > 0.0).then_some(cell)).expect(CANNOT_FAIL);
                    from = to;
                }
            }
        })
    }

    /// Draws axes from zero to `high` and the fault bands, then calls `draw` to add the data.
    fn plot(&self, height: u32, high: f64, label: &dyn Fn(f64) -> String, draw: &dyn Fn(&mut Area<'_, '_>)) -> String {
        let mut svg = String::new();
        let end = self.end.max(1) as f64;
        {
            let root = SVGBackend::with_string(&mut svg, (WIDTH, height)).into_drawing_area();
            let mut builder = ChartBuilder::on(&root);
            builder.margin_top(TOP_MARGIN).margin_right(RIGHT).x_label_area_size(BOTTOM_MARGIN).y_label_area_size(LEFT);
            let mut area = builder.build_cartesian_2d(0.0..end, 0.0..high).expect(CANNOT_FAIL);
            let band = |fault: &FaultReport| {
                let corners = [(fault.from? as f64, high), (fault.to.map_or(end, |to| to as f64), 0.0)];
                Some(Rectangle::new(corners, BAND.mix(0.1).filled()))
            };
            area.draw_series(self.faults.iter().filter_map(band)).expect(CANNOT_FAIL);
            let mut axes = area.configure_mesh();
            axes.disable_mesh().axis_style(LINE).label_style(font()).set_all_tick_mark_size(3).x_labels(14).y_labels(6);
            axes.x_label_formatter(&|at| time(*at))
                .y_label_formatter(&|value| label(*value))
                .draw()
                .expect(CANNOT_FAIL);
            draw(&mut area);
        }
        svg
    }
}

fn font() -> TextStyle<'static> {
    ("sans-serif", 13).into_font().color(&SOFT)
}

fn draw_line(area: &mut Area<'_, '_>, points: Vec<Point>, style: ShapeStyle, is_dashed: bool) {
    let drawn = match is_dashed {
        true => area.draw_series(DashedLineSeries::new(points, 3, 3, style)),
        false => area.draw_series(LineSeries::new(points, style)),
    };
    drawn.expect(CANNOT_FAIL);
}

/// Draws a line that has a gap for each missing value.
fn draw_values(area: &mut Area<'_, '_>, values: &[(f64, Option<u64>)], color: RGBColor, is_dashed: bool) {
    for segment in values.split(|(_, value)| value.is_none()) {
        let point = |(time, value): &(f64, Option<u64>)| Some((*time, (*value)? as f64));
        match segment.iter().filter_map(point).collect::<Vec<Point>>() {
            points if points.len() == 1 => {
                area.draw_series([Circle::new(points[0], 2, color.filled())]).expect(CANNOT_FAIL);
            }
            points => draw_line(area, points, color.stroke_width(2), is_dashed),
        }
    }
}

/// Converts one value per time step to step lines. A missing value starts a new line.
fn step_lines(step: u64, values: impl Iterator<Item = Option<f64>>) -> Vec<Vec<Point>> {
    let mut stretches = vec![Vec::new()];
    for (at, value) in values.enumerate() {
        match (value, stretches.last_mut().expect("there is at least one segment")) {
            (Some(value), last) => last.extend([at, at + 1].map(|at| (at as f64 * step as f64, value))),
            (None, _) => stretches.push(Vec::new()),
        }
    }
    stretches.retain(|stretch| !stretch.is_empty());
    stretches
}

/// Downsamples to at most `limit` groups, and returns the end time and maximum of each.
fn peaks(times: &[u64], values: &[Option<u64>], limit: usize) -> impl Iterator<Item = (f64, Option<u64>)> {
    let size = times.len().div_ceil(limit).max(1);
    let groups = times.chunks(size).zip(values.chunks(size));
    groups.map(|(times, values)| (times[times.len() - 1] as f64, values.iter().flatten().copied().max()))
}

/// Formats nanoseconds in the largest unit that gives a value of at least one.
fn time(nanoseconds: f64) -> String {
    let units = [(1e9, "s"), (1e6, "ms"), (1e3, "µs")];
    let (size, unit) = units.into_iter().find(|(size, _)| nanoseconds.round() >= *size).unwrap_or((1.0, "ns"));
    if nanoseconds == 0.0 { "0".to_owned() } else { format!("{} {unit}", (nanoseconds / size * 1e3).round() / 1e3) }
}

/// Formats a number compactly, such as `12k`.
pub(super) fn short(number: f64) -> String {
    match number {
        1e7.. => format!("{:.0}M", number / 1e6),
        1e4.. => format!("{:.0}k", number / 1e3),
        _ => format!("{}", (number * 10.0).round() / 10.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_without_a_value_breaks_the_line() {
        let lines = step_lines(10, [None, Some(1.0), Some(2.0), None, None, Some(3.0)].into_iter());
        assert_eq!(lines, [vec![(10.0, 1.0), (20.0, 1.0), (20.0, 2.0), (30.0, 2.0)], vec![(50.0, 3.0), (60.0, 3.0)]]);
    }

    #[test]
    fn downsampling_keeps_every_peak() {
        let thinned: Vec<_> = peaks(&[1, 2, 3, 4, 5], &[Some(9), Some(1), None, None, Some(2)], 3).collect();
        assert_eq!(thinned, [(2.0, Some(9)), (4.0, None), (5.0, Some(2))]);
    }

    #[test]
    fn the_style_sheet_matches_every_color() {
        for RGBColor(red, green, blue) in [INK, SOFT, LINE, OK, FAIL, INFO, BAND, ACCENT] {
            let selector = format!("=\"#{red:02X}{green:02X}{blue:02X}\"]");
            assert!(include_str!("page.css").contains(&selector), "{selector}");
        }
    }
}
