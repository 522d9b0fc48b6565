//! Renders a chart as SVG, with vertical lifelines, slanted message arrows and labels on the right.
//!
//! Time runs downward and is not to scale: every event gets one row, so nothing overlaps. An arrow
//! ends at the position of its arrival time between the rows.

use hearsay_support::svg::{LETTER, LINE, MARGIN, Panel, SOFT, WRONG, arrow, heading, picture, px, shortened};
use maud::{Html, html};

use super::chart::{Chart, Life, Row, Shape, Tone};
use super::labels::seconds;

const ROW_HEIGHT: f64 = 20.0;
const COLUMN_WIDTH: f64 = 84.0;
const TIME_COLUMN_WIDTH: f64 = 96.0;
/// The maximum number of characters shown of a row's text. The tooltip has the full text.
const TEXT_MAX: usize = 110;
/// The minimum vertical drop of an arrow.
const ARROW_DROP_MIN: f64 = 7.0;
/// Where the rows begin, below the names of the columns.
const TOP: f64 = 46.0;

/// The chart as the text of an SVG file.
pub fn render_svg(chart: &Chart) -> String {
    let (title, sentences) = chart.title.split_first().map_or(("", &[][..]), |(first, rest)| (first.as_str(), rest));
    picture(title, &[heading(title, sentences), Renderer { chart }.panel()])
}

struct Renderer<'a> {
    chart: &'a Chart,
}

impl Renderer<'_> {
    fn x(&self, column: usize) -> f64 {
        MARGIN + TIME_COLUMN_WIDTH + COLUMN_WIDTH * (column as f64 + 0.5)
    }

    fn y(&self, row: usize) -> f64 {
        TOP + ROW_HEIGHT * (row as f64 + 0.5)
    }

    /// Returns the y coordinate of a time that is later than `row`.
    fn y_of_time(&self, time: u64, row: usize) -> f64 {
        let rows = &self.chart.rows;
        let next = (row + 1..rows.len()).find(|&next| rows[next].time >= time && rows[next].shape != Shape::Gap);
        let y = match next {
            Some(next) if rows[next].time == time => self.y(next),
            Some(next) => {
                let before = rows[next - 1].time.min(time);
                let after = rows[next].time;
                let share = (time - before) as f64 / (after - before).max(1) as f64;
                self.y(next - 1) + ROW_HEIGHT * share.clamp(0.1, 0.9)
            }
            None => self.y(rows.len() - 1) + ROW_HEIGHT * 0.7,
        };
        y.max(self.y(row) + ARROW_DROP_MIN)
    }

    /// Renders the diagram with its legend and notes.
    fn panel(&self) -> Panel {
        let Chart { columns, rows, notes, .. } = self.chart;
        let label_chars = rows.iter().map(|row| row.text.chars().count().min(TEXT_MAX)).max().unwrap_or(0);
        let label_x = MARGIN + TIME_COLUMN_WIDTH + COLUMN_WIDTH * columns.len() as f64 + 12.0;
        let width = (label_x + LETTER * label_chars as f64).max(640.0) + MARGIN;
        let bottom = TOP + ROW_HEIGHT * rows.len() as f64 + 8.0;
        let body = html! {
            g font-size="12" {
                // Stripes lead the eye to the labels. Fault bands span all columns.
                @for (number, row) in rows.iter().enumerate().filter(|(number, row)| row.shape == Shape::Band || number % 2 == 1) {
                    @let fill = if row.shape == Shape::Band { "#fbe3df" } else { "#f7f8fa" };
                    rect x=(MARGIN) y=(self.y(number) - ROW_HEIGHT / 2.0) width=(px(width - 2.0 * MARGIN)) height=(ROW_HEIGHT) fill=(fill) {}
                }
                (self.render_column_headers(12.0))
                @for column in 0..columns.len() { (self.render_lifeline(column)) }
                @for (number, row) in rows.iter().enumerate() { (self.row(number, row, label_x)) }
                (self.render_column_headers(bottom))
                @for (at, tone) in TONES.into_iter().enumerate() {
                    @let x = MARGIN + 120.0 * at as f64;
                    @let (color, meaning) = legend(tone);
                    circle cx=(x + 4.0) cy=(bottom + 42.0) r="4" fill=(color) {}
                    text x=(x + 13.0) y=(bottom + 46.0) font-size="11" fill=(SOFT) { (meaning) }
                }
                @for (line, y) in notes.iter().zip((1_u32..).map(|at| bottom + 46.0 + LINE * f64::from(at))) {
                    text x=(MARGIN) y=(y) fill=(SOFT) { (line) }
                }
            }
        };
        Panel { width, height: bottom + 60.0 + LINE * notes.len() as f64, body }
    }

    fn render_column_headers(&self, y: f64) -> Html {
        html! {
            @for (column, name) in self.chart.columns.iter().enumerate() {
                rect x=(self.x(column) - 30.0) y=(y) width="60" height="22" rx="4" fill="#eef1f5" stroke="#b8b8b8" {}
                text x=(self.x(column)) y=(y + 15.0) font-weight="bold" text-anchor="middle" { (name) }
            }
        }
    }

    /// Draws one line segment per process state. The state of the first row extends to the top.
    fn render_lifeline(&self, column: usize) -> Html {
        let rows = &self.chart.rows;
        let mut end = 0;
        let states = rows.chunk_by(|one, next| one.lives[column] == next.lives[column]).map(|same| {
            let begin = end;
            end += same.len();
            (begin, end, same[0].lives[column])
        });
        html! {
            @for (begin, end, life) in states.filter(|(.., life)| *life != Life::Down) {
                @let from = if begin == 0 { TOP - 12.0 } else { self.y(begin) };
                @let to = if end == rows.len() { self.y(end - 1) + ROW_HEIGHT * 0.9 } else { self.y(end) };
                path d={ "M" (self.x(column)) " " (from) "V" (to) } stroke="#b8b8b8" stroke-width="1.4"
                    stroke-dasharray=[(life == Life::Paused).then_some("2 4")] {}
            }
        }
    }

    /// Renders the time, the shape and the label of one row.
    fn row(&self, number: usize, row: &Row, label_x: f64) -> Html {
        let y = self.y(number);
        let (color, _) = legend(row.tone);
        let is_gap = row.shape == Shape::Gap;
        html! {
            @if !is_gap {
                text x=(MARGIN) y=(y + 4.0) font-family="monospace" font-size="10.5" fill=(SOFT) { (seconds(row.time)) }
            }
            @match row.shape {
                Shape::Arrow { from, to, arrives: Some(arrives) } => {
                    @let begin = (self.x(from), y);
                    @let end = (self.x(to), self.y_of_time(arrives, number));
                    @let is_late = end.1 - y > 3.5 * ROW_HEIGHT;
                    (arrow(format_args!("M{} {y}", begin.0), begin, end, color, is_late.then_some("5 3")))
                }
                Shape::Arrow { from, to, arrives: None } => {
                    @let x = self.x(from);
                    @let end = f64::midpoint(self.x(from), self.x(to));
                    @let low = y + ARROW_DROP_MIN / 2.0;
                    path d={ "M" (x) " " (y) "L" (end) " " (low) } stroke=(color) stroke-width="1.4" {}
                    (cross((end, low), color))
                }
                Shape::Point(column) if row.tone == Tone::Trouble => { (cross((self.x(column), y), color)) }
                Shape::Point(column) => { circle cx=(self.x(column)) cy=(y) r="4.2" fill=(color) {} }
                // The arrow itself ends there.
                Shape::Arrival { .. } | Shape::Band | Shape::Gap => {}
            }
            text x=(label_x) y=(y + 4.0) fill=(color) font-style=[is_gap.then_some("italic")] {
                @if is_gap { "… " }
                (shortened(&row.text, TEXT_MAX))
                title { (row.text) }
            }
        }
    }
}

fn cross(center: (f64, f64), color: &str) -> Html {
    let (x, y) = center;
    html! { path d={ "M" (x - 4.5) " " (y - 4.5) "l9 9m0 -9l-9 9" } stroke=(color) stroke-width="2.2" {} }
}

const TONES: [Tone; 6] = [Tone::Client, Tone::Work, Tone::Repair, Tone::Disk, Tone::Trouble, Tone::Around];

/// Returns the color and legend text of a tone.
fn legend(tone: Tone) -> (&'static str, &'static str) {
    match tone {
        Tone::Client => ("#1f5fa8", "client"),
        Tone::Work => ("#444444", "between nodes"),
        Tone::Repair => ("#7a3fa0", "repair"),
        Tone::Disk => ("#2d7d46", "disk"),
        Tone::Trouble => (WRONG, "fault, loss"),
        Tone::Around => ("#777777", "context"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(time: u64, shape: Shape, text: &str) -> Row {
        Row { time, shape, text: text.to_owned(), tone: Tone::Work, lives: vec![Life::Up, Life::Down] }
    }

    #[test]
    fn an_arrow_ends_at_the_row_of_its_arrival_or_between_rows() {
        let chart = Chart {
            columns: vec!["n1".to_owned(), "n2".to_owned()],
            rows: vec![
                row(0, Shape::Arrow { from: 0, to: 1, arrives: Some(30) }, "a"),
                row(10, Shape::Point(0), "b"),
                row(30, Shape::Point(1), "c"),
                row(50, Shape::Point(1), "d"),
            ],
            ..Chart::default()
        };
        let drawing = Renderer { chart: &chart };
        assert_eq!(drawing.y_of_time(30, 0), drawing.y(2));
        assert!((drawing.y(2)..drawing.y(3)).contains(&drawing.y_of_time(40, 0)));
        assert!(drawing.y_of_time(90, 0) > drawing.y(3));
        assert!(drawing.y_of_time(0, 0) >= drawing.y(0) + ARROW_DROP_MIN);
    }

    #[test]
    fn labels_are_escaped_and_truncated() {
        let long = "x".repeat(300);
        let chart = Chart {
            title: vec!["a < b & c".to_owned()],
            columns: vec!["n1".to_owned(), "n2".to_owned()],
            rows: vec![row(0, Shape::Point(0), "<script>"), row(1, Shape::Point(0), &long)],
            ..Chart::default()
        };
        let svg = render_svg(&chart);
        assert!(
            svg.contains("a &lt; b &amp; c") && svg.contains("&lt;script&gt;") && !svg.contains("<script>"),
            "{svg}"
        );
        assert!(svg.contains(&format!(">{}…<title>{long}</title>", "x".repeat(TEXT_MAX))), "{svg}");
        // Every tag that is opened is closed.
        assert_eq!(svg.matches("<text").count(), svg.matches("</text>").count());
    }
}
