//! Renders a chart as text, one line per row: the time, a column per lifeline, and a label.
//!
//! `>` and `<` are messages, `x` is a loss or failure, and `*` is a local event. A lifeline is `|`
//! while the process runs, `:` while it is paused, and blank while it is down.

use std::fmt::Write;

use super::chart::{Chart, Life, Row, Shape, Tone};
use super::labels::seconds;

/// Width of a column, characters.
const COLUMN_WIDTH: usize = 8;
/// Width of the times.
const TIME_COLUMN_WIDTH: usize = 12;

/// Renders at most `rows_max` rows of the chart, followed by the number of omitted rows.
pub fn render_text(chart: &Chart, rows_max: usize) -> String {
    let mut text = String::new();
    let written = write_text(&mut text, chart, rows_max);
    written.expect("writing to a String cannot fail");
    text
}

fn write_text(out: &mut String, chart: &Chart, rows_max: usize) -> std::fmt::Result {
    for line in &chart.title {
        writeln!(out, "{line}")?;
    }
    let names: String = chart.columns.iter().map(|name| format!("{name:^COLUMN_WIDTH$}")).collect();
    writeln!(out, "\n{:>TIME_COLUMN_WIDTH$}  {}", "seconds", names.trim_end())?;
    for row in chart.rows.iter().take(rows_max) {
        let line = match row.shape {
            Shape::Gap => format!("{:>TIME_COLUMN_WIDTH$}  {}  ... {}", "", format_lifelines(row), row.text),
            Shape::Band => format!("{:>TIME_COLUMN_WIDTH$}  {}  {}", seconds(row.time), format_band(row), row.text),
            _ => format!("{:>TIME_COLUMN_WIDTH$}  {}  {}", seconds(row.time), format_event(row), row.text),
        };
        writeln!(out, "{}", line.trim_end())?;
    }
    if let Some(more) = chart.rows.len().checked_sub(rows_max).filter(|&more| more > 0) {
        writeln!(
            out,
            "{:>TIME_COLUMN_WIDTH$}  {more} more rows: narrow the trace with --at and --window, or raise --rows",
            ""
        )?;
    }
    for line in &chart.notes {
        writeln!(out, "{line}")?;
    }
    Ok(())
}

/// Middle of a column.
fn column_center(column: usize) -> usize {
    column * COLUMN_WIDTH + (COLUMN_WIDTH - 1) / 2
}

fn life(life: Life) -> char {
    match life {
        Life::Up => '|',
        Life::Paused => ':',
        Life::Down => ' ',
    }
}

/// Returns a row that contains only the lifelines, on which an event can be drawn.
fn lifeline_chars(row: &Row) -> Vec<char> {
    let mut line = vec![' '; row.lives.len() * COLUMN_WIDTH];
    for (column, &lives) in row.lives.iter().enumerate() {
        line[column_center(column)] = life(lives);
    }
    line
}

fn format_lifelines(row: &Row) -> String {
    lifeline_chars(row).into_iter().collect()
}

fn format_band(row: &Row) -> String {
    "=".repeat(row.lives.len() * COLUMN_WIDTH)
}

/// Returns the lifelines of a row with its arrow or point drawn on them.
fn format_event(row: &Row) -> String {
    let mut line = lifeline_chars(row);
    match row.shape {
        Shape::Arrow { from, to, arrives } => {
            draw_arrow(
                &mut line,
                column_center(from),
                column_center(to),
                '-',
                if arrives.is_some() { None } else { Some('x') },
            );
        }
        Shape::Arrival { from, to } => draw_arrow(&mut line, column_center(from), column_center(to), '.', None),
        Shape::Point(column) => {
            line[column_center(column)] = if row.tone == Tone::Trouble { 'x' } else { '*' };
        }
        Shape::Band | Shape::Gap => {}
    }
    line.into_iter().collect()
}

/// Draws an arrow. The arrow of a lost message ends halfway in the character `lost`.
fn draw_arrow(line: &mut [char], from: usize, to: usize, stroke: char, lost: Option<char>) {
    let end = if lost.is_some() { (from + to) / 2 } else { to };
    let low = from.min(end);
    let high = from.max(end);
    for cell in line.iter_mut().take(high).skip(low + 1) {
        *cell = if *cell == ' ' { stroke } else { *cell };
    }
    match lost {
        Some(cross) => line[end] = cross,
        None if to > from => line[end - 1] = '>',
        None => line[end + 1] = '<',
    }
}
