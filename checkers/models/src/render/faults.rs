//! Renders faults as shaded bands behind the operations, with their names in rows above.

use hearsay_support::svg::{LETTER, px, shortened};
use maud::{Html, html};

use crate::checker::case::FaultWindow;

const BAND_COLOR: &str = "#b58a1a";
const ROW_HEIGHT: f64 = 16.0;
/// The maximum number of label rows. Further faults get a band without a label.
const ROWS_MAX: usize = 12;
const NAME_LETTERS_MAX: usize = 60;

/// Faults on a time axis.
pub(super) struct Bands {
    /// Each band's label, left edge, right edge and label row.
    bands: Vec<(String, f64, f64, usize)>,
    rows: usize,
}

impl Bands {
    /// Lays out the faults. `x_of` converts nanoseconds to pixels.
    pub(super) fn new<'f>(faults: impl Iterator<Item = &'f FaultWindow>, x_of: impl Fn(u64) -> f64) -> Bands {
        let mut row_ends: Vec<f64> = Vec::new();
        let band = |fault: &FaultWindow| {
            let name = shortened(&format!("{} {}", fault.id, fault.name), NAME_LETTERS_MAX);
            let from = x_of(fault.from);
            let to = x_of(fault.to).max(x_of(fault.from) + 1.0);
            let end = to.max(from + name.chars().count() as f64 * LETTER) + LETTER;
            let row = row_ends.iter().position(|end| *end <= from).unwrap_or(row_ends.len());
            if row == row_ends.len() {
                row_ends.push(end);
            } else {
                row_ends[row] = end;
            }
            (name, from, to, row)
        };
        let bands: Vec<_> = faults.map(band).collect();
        let rows = row_ends.len().min(ROWS_MAX);
        Bands { bands, rows }
    }

    /// Returns the height of the label rows, in pixels.
    pub(super) fn height(&self) -> f64 {
        ROW_HEIGHT * self.rows as f64
    }

    /// Returns the rightmost extent of any label.
    pub(super) fn right(&self) -> f64 {
        self.bands.iter().map(|(name, from, ..)| from + name.chars().count() as f64 * LETTER).fold(0.0, f64::max)
    }

    /// Renders the labels starting at `top`, and the bands from below them down to `bottom`.
    pub(super) fn render(&self, top: f64, bottom: f64) -> Html {
        let bands_top = top + self.height();
        html! {
            @for (name, from, to, row) in &self.bands {
                @let y = top + ROW_HEIGHT * *row as f64;
                rect x=(px(*from)) y=(bands_top) width=(px(to - from)) height=(bottom - bands_top) fill=(BAND_COLOR) fill-opacity="0.12" {}
                @if *row < ROWS_MAX {
                    rect x=(px(*from)) y=(y + ROW_HEIGHT - 4.0) width=(px(to - from)) height="2" fill=(BAND_COLOR) {}
                    text x=(px(*from)) y=(y + ROW_HEIGHT - 6.0) font-size="11" { (name) }
                }
            }
        }
    }
}
