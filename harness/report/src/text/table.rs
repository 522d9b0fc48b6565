//! Tables whose last column is prose that wraps to the available width.

use comfy_table::{CellAlignment, presets};
use unicode_width::UnicodeWidthStr;

use crate::layout::{Layout, break_line};

/// If less than this is left for the prose column, the prose goes below each row.
const PROSE_WIDTH_MIN: usize = 48;
/// The indent of prose that goes below its row.
const PROSE_INDENT: &str = "      ";

/// A table of short cells, optionally followed by a column of prose.
pub(super) struct Table {
    cells: comfy_table::Table,
    /// The heading of the prose column, then the paragraphs of each row.
    prose: Vec<Vec<String>>,
}

impl Table {
    /// Creates a table. `prose_heading` is empty if the table has no prose column.
    pub(super) fn new(headings: &[&str], prose_heading: &str) -> Table {
        let mut cells = comfy_table::Table::new();
        cells.load_style(presets::NOTHING).set_header(headings.to_vec());
        Table { cells, prose: vec![vec![prose_heading.to_owned()]] }
    }

    /// Adds a row. Each paragraph of `prose` starts on a new line.
    pub(super) fn add_row(&mut self, cells: Vec<String>, prose: Vec<String>) {
        // Each row must be one line of `self.cells`, so that it lines up with its prose.
        self.cells.add_row(cells.into_iter().map(|cell| cell.replace('\n', " ")));
        self.prose.push(prose.iter().flat_map(|paragraph| paragraph.lines()).map(str::to_owned).collect());
    }

    /// Aligns all columns except the first to the right.
    pub(super) fn align_numbers(&mut self) {
        for column in self.cells.column_iter_mut().skip(1) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }

    /// Renders the table with an indent of two columns.
    pub(super) fn render(&self, layout: Layout) -> String {
        let rows: Vec<String> = self.cells.lines().map(|line| format!(" {line} ")).collect();
        let cells_width = rows.iter().map(|row| row.width()).max().unwrap_or(0);
        let available = layout.width().saturating_sub(cells_width);
        let longest = self.prose.iter().flatten().map(|paragraph| paragraph.width()).max().unwrap_or(0);
        let fits_beside = cells_width + longest.min(PROSE_WIDTH_MIN) <= layout.width();
        let mut lines = Vec::new();
        for (number, (row, paragraphs)) in rows.iter().zip(&self.prose).enumerate() {
            if fits_beside {
                let mut prose = paragraphs.iter().flat_map(|paragraph| hanging(paragraph, available));
                lines.push(format!("{row}{}", prose.next().unwrap_or_default()));
                lines.extend(prose.map(|line| format!("{:cells_width$}{line}", "")));
            } else {
                lines.push(layout.wrap(row.trim_end()));
                let is_heading = number == 0;
                if !is_heading {
                    lines.extend(paragraphs.iter().map(|paragraph| layout.wrap(&format!("{PROSE_INDENT}{paragraph}"))));
                }
            }
        }
        lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
    }
}

/// Wraps a paragraph to `width` columns and indents all lines except the first.
fn hanging(paragraph: &str, width: usize) -> impl Iterator<Item = String> {
    let pieces = break_line(paragraph, width, width.saturating_sub(2)).into_iter().enumerate();
    pieces.map(|(number, piece)| if number == 0 { piece.to_owned() } else { format!("  {piece}") })
}
