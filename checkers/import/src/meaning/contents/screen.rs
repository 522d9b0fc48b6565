//! Examines the ignored fields of a log that is not held in memory, one window of events at a time.
//!
//! A window cannot settle what a field holds. It only shows that the log needs all its records.

use std::collections::BTreeSet;

use super::log::{Cells, Log};
use super::questions::Survey;
use crate::assembly::completions::fill_completions;
use crate::meaning::ignored::Ignored;
use crate::options::Settings;
use crate::rows::Rows;
use crate::schema::decode::Decoded;
use crate::schema::expectations::is_filled;
use hearsay_history::recording::Recording;
use hearsay_history::recording::datum::Datum;

const WINDOW_ROWS: usize = 4_096;
const WINDOW_BYTES: u64 = 4 << 20;

#[derive(Debug, Default)]
pub(crate) struct Screen {
    /// Whether any ignored field had a value.
    pub(crate) has_cells: bool,
    /// The fields that may affect the verdict.
    pub(crate) suspects: Vec<String>,
    window: Recording,
    rows: usize,
    bytes: u64,
    /// The fields that both reads and changes have filled.
    two_sided: BTreeSet<Box<str>>,
}

impl Screen {
    /// Adds the records of the row that `rows` has just decoded.
    #[inline]
    pub(crate) fn add(&mut self, decoded: &Decoded, rows: &mut Rows, settings: &Settings) {
        self.has_cells |= rows.decoder.columns.rows > 0;
        if !self.has_cells {
            return;
        }
        if let Decoded::Event(record, _) = decoded {
            self.bytes += record.bytes();
            self.window.records.push(record.clone());
        }
        self.rows += 1;
        if self.rows == WINDOW_ROWS || self.bytes + rows.decoder.columns.bytes > WINDOW_BYTES {
            self.examine(rows, settings);
        }
    }

    /// Examines the current window, and starts the next.
    pub(crate) fn examine(&mut self, rows: &mut Rows, settings: &Settings) {
        let ignored = Ignored::take(rows, &settings.map);
        let mut window = std::mem::take(&mut self.window);
        self.rows = 0;
        self.bytes = 0;
        if !ignored.has_cells() {
            return;
        }

        fill_completions(&mut window.records);
        let operations = window.operations().unwrap_or_default().all;
        let stated = &settings.synonyms.stated;
        let log = Log::new(&operations, &ignored);
        let survey = Survey::new(&log, stated);
        for cells in survey.fields() {
            let name = cells.field.name.to_string();
            let is_open = !stated.contents.contains_key(&name) && !self.suspects.contains(&name);
            if is_open
                && (may_refer_to_other_windows(&log, &cells, &mut self.two_sided)
                    || !survey.suspicions(&cells).is_empty())
            {
                self.suspects.push(name);
            }
        }
    }
}

/// Whether only reads or only changes fill the field, with values that could be data or versions.
fn may_refer_to_other_windows(log: &Log<'_, '_>, cells: &Cells<'_, '_>, two_sided: &mut BTreeSet<Box<str>>) -> bool {
    let filled = || cells.all.iter().filter(|cell| cell.entry.operation.is_ok() && is_filled(cell.value));
    if filled().any(|cell| cell.entry.is_read) && filled().any(|cell| !cell.entry.is_read) {
        two_sided.insert(cells.field.name.clone());
    }
    // A window may have only writes, for example while a test loads its keys.
    let is_in_all = cells.all.len() == log.entries.len() && log.entries.len() >= WINDOW_ROWS / 4;
    let is_one_sided = filled().next().is_some() && !is_in_all && !two_sided.contains(&cells.field.name);
    let is_label = cells.distinct() * 16 < cells.all.len() || cells.are_all(|value| matches!(value, Datum::Bool(_)));
    is_one_sided && !is_label && !(cells.are_common() && cells.describes_requests())
}
