//! Lays out a matrix as a table, which the text, Markdown and HTML reports share.

use std::collections::BTreeSet;

use comfy_table::presets;
use hearsay_engine::exit::Outcome;
use unicode_width::UnicodeWidthStr;

use super::{Cell, Configuration, Matrix};
use crate::batch::Example;
use crate::counted;
use crate::page::document::tone;

/// The space between two columns of text.
const COLUMN_GAP: usize = 2;

/// The heading of a column of figures, and the function that formats its entries.
type Figure = (&'static str, fn(&Configuration) -> Option<String>);

const OPERATION_FIGURES: [Figure; 6] = [
    ("availability", |row| row.operations.availability.map(percentage)),
    ("in-faults", |row| row.operations.availability_in_faults.map(percentage)),
    ("p50", |row| row.operations.p50_ms.map(milliseconds)),
    ("p99", |row| row.operations.p99_ms.map(milliseconds)),
    ("to-service", |row| row.time_to_service.map(|time| time.to_string())),
    ("to-agreement", |row| row.time_to_agreement.map(|time| time.to_string())),
];
const STALENESS_FIGURES: [Figure; 2] = [
    ("stale", |row| Some(row.staleness.as_ref()?.share_text())),
    ("age-p99", |row| row.staleness.as_ref()?.age_p99_ms.map(milliseconds)),
];

/// The headings, rows and legend of a matrix.
pub(in crate::batch) struct Table<'a> {
    pub(in crate::batch) headings: Vec<String>,
    /// The number of leading columns that identify a configuration.
    pub(super) key_columns: usize,
    /// The number of columns of verdicts, which precede the figures.
    model_columns: usize,
    pub(in crate::batch) rows: Vec<Vec<Entry<'a>>>,
    /// Sentences that explain the entries.
    pub(in crate::batch) legend: Vec<String>,
}

/// One entry of the table.
pub(in crate::batch) struct Entry<'a> {
    pub(in crate::batch) text: String,
    /// The CSS class that colors the text.
    pub(super) tone: &'static str,
    pub(super) counterexample: Option<&'a Example>,
}

impl<'a> Entry<'a> {
    fn new(text: impl Into<String>, tone: &'static str) -> Entry<'a> {
        Entry { text: text.into(), tone, counterexample: None }
    }

    fn optional(text: Option<String>) -> Entry<'a> {
        text.map_or(Entry::new("-", "soft"), |text| Entry::new(text, "plain"))
    }

    /// Describes the verdicts of a model in a configuration with this number of runs.
    fn of(cell: &'a Cell, runs: u64) -> Entry<'a> {
        let counts = |word: &str, count: u64| if runs > 1 { format!("{word} {count}/{runs}") } else { word.to_owned() };
        let (mut text, mut tone) = if cell.violated_although_promised > 0 {
            (counts("VIOLATED", cell.violated_although_promised), "bad")
        } else if cell.violated > 0 {
            (counts("violated", cell.violated), "plain")
        } else if cell.holds == 0 {
            (counts("unknown", cell.unknown), "open")
        } else if cell.unknown > 0 {
            (format!("{}, {} unknown", counts("holds", cell.holds), cell.unknown), "open")
        } else {
            (counts("holds", cell.holds), if cell.promised > 0 { "good" } else { "soft" })
        };
        if cell.promised == 0 || (cell.violated > 0 && cell.violated_although_promised == 0) {
            text = format!("({text})");
        }
        if cell.expected_violation_missed > 0 {
            text = format!("{text} MISSED");
            tone = "bad";
        }
        Entry { text, tone, counterexample: cell.counterexample.as_ref() }
    }
}

impl<'a> Table<'a> {
    pub(in crate::batch) fn of(matrix: &'a Matrix) -> Table<'a> {
        let all = &matrix.configurations;
        let mut axes: Vec<&str> = Vec::new();
        for setting in all.iter().flat_map(|row| &row.settings) {
            if !axes.contains(&setting.key.as_str()) {
                axes.push(&setting.key);
            }
        }

        let has_several_campaigns = all.iter().any(|row| row.campaign != all[0].campaign);
        let models: BTreeSet<&str> = all.iter().flat_map(|row| row.models.keys().map(String::as_str)).collect();
        let keys = has_several_campaigns.then_some("campaign").into_iter().chain(axes.iter().copied());
        let model_headings =
            models.iter().map(|model| if *model == "availability" { "availability-check" } else { model });
        let mut figures = OPERATION_FIGURES.to_vec();
        figures.retain(|(_, figure)| all.iter().any(|row| figure(row).is_some()));
        if all.iter().any(|row| row.staleness.is_some()) {
            figures.extend(STALENESS_FIGURES);
        }
        let headings = keys.chain(model_headings).chain(figures.iter().map(|(heading, _)| *heading)).chain(["result"]);

        let entries = |row: &'a Configuration| {
            let value = |axis: &&str| row.settings.iter().find(|it| it.key == *axis).map(|it| it.value.clone());
            let verdict =
                |model: &&str| row.models.get(*model).map_or(Entry::optional(None), |cell| Entry::of(cell, row.runs));
            let mut entries = Vec::from_iter(has_several_campaigns.then(|| Entry::new(&row.campaign, "plain")));
            entries.extend(axes.iter().map(value).map(Entry::optional));
            entries.extend(models.iter().map(verdict));
            entries.extend(figures.iter().map(|(_, figure)| Entry::optional(figure(row))));
            entries.push(Entry::new(row.outcome.words(), tone(row.outcome)));
            entries
        };

        Table {
            headings: headings.map(str::to_owned).collect(),
            key_columns: usize::from(has_several_campaigns) + axes.len(),
            model_columns: models.len(),
            rows: all.iter().map(entries).collect(),
            legend: legend(all),
        }
    }

    /// Renders the table and its legend. See [`Matrix::text`].
    pub(super) fn text(&self, width: Option<usize>) -> String {
        let width = width.unwrap_or(usize::MAX);
        let column_width = |headings: &[String], column: usize| {
            let texts = headings[column].lines().chain(self.rows.iter().map(|row| row[column].text.as_str()));
            texts.map(UnicodeWidthStr::width).max().unwrap_or(0) + COLUMN_GAP
        };
        let mut headings = self.headings.clone();
        if (0..headings.len()).map(|column| column_width(&headings, column)).sum::<usize>() > width {
            for heading in &mut headings {
                *heading = heading.replace('-', "-\n");
            }
        }

        let mut blocks: Vec<Vec<usize>> = Vec::new();
        for column in self.key_columns..headings.len() {
            // The figures start a new block unless all of them fit.
            let end = if column == self.key_columns + self.model_columns { headings.len() } else { column + 1 };
            let fits = |block: &[usize]| {
                block.iter().copied().chain(column..end).map(|column| column_width(&headings, column)).sum::<usize>()
                    <= width
            };
            match blocks.last_mut() {
                Some(block) if fits(block) => block.push(column),
                _ => blocks.push((0..self.key_columns).chain([column]).collect()),
            }
        }

        let mut text = String::new();
        for block in blocks {
            let mut table = comfy_table::Table::new();
            table.load_style(presets::NOTHING).set_header(block.iter().map(|column| &headings[*column]));
            for row in &self.rows {
                table.add_row(block.iter().map(|column| &row[*column].text));
            }
            text.extend(table.lines().map(|line| format!(" {}\n", line.trim_end())));
            text.push('\n');
        }

        text.extend(self.legend.iter().map(|sentence| format!("{sentence}\n")));
        text
    }
}

/// Formats a share. It is rounded down, so that 100% means that no operation failed.
fn percentage(share: f64) -> String {
    format!("{:.1}%", (share * 1e3 + 1e-9).floor() / 10.0)
}

fn milliseconds(time_ms: f64) -> String {
    format!("{} ms", if time_ms < 10.0 { time_ms } else { time_ms.ceil() })
}

fn legend(all: &[Configuration]) -> Vec<String> {
    let any_cell = |has: fn(&Cell) -> bool| all.iter().flat_map(|row| row.models.values()).any(has);
    let overloaded: u64 = all.iter().map(|row| row.overloaded).sum();
    let overload = format!("The machine was overloaded in {}, which distorts the figures.", counted(overloaded, "run"));
    let reads = || all.iter().filter_map(|row| Some(row.staleness.as_ref()?.counts.reads()));
    let stale = format!(
        "stale: the share of stale reads, of at least {} per row. age-p99: the p99 of their age.",
        reads().map(|reads| reads.classified()).min().unwrap_or(0)
    );
    let sentences = [
        (any_cell(|cell| cell.violated_although_promised > 0), "VIOLATED: violated although promised."),
        (
            any_cell(|cell| cell.promised == 0 || cell.violated > cell.violated_although_promised),
            "In parentheses: not promised by this configuration.",
        ),
        (any_cell(|cell| cell.expected_violation_missed > 0), "MISSED: an expected violation was not found."),
        (all.iter().any(|row| row.runs > 1), "Counts such as 2/5 are runs."),
        (
            all.iter().any(|row| row.operations.availability_in_faults.is_some()),
            "in-faults: the availability of the operations that were due while a fault was active.",
        ),
        (
            all.iter().any(|row| row.time_to_service.is_some()),
            "to-service: the longest time from a heal until the clients were served.",
        ),
        (
            all.iter().any(|row| row.time_to_agreement.is_some()),
            "to-agreement: the longest time from a heal until the views or the replicas agreed.",
        ),
        (reads().next().is_some(), stale.as_str()),
        (reads().any(|reads| reads.unclassified > 0), "?: the share omits reads that could not be classified."),
        (
            all.iter().any(|row| row.runs > 0 && row.outcome == Outcome::Unknown),
            "If the result is unknown, the row's `holds` verdicts may rest on too little evidence.",
        ),
        (overloaded > 0, overload.as_str()),
    ];
    sentences.iter().filter(|(applies, _)| *applies).map(|(_, sentence)| (*sentence).to_owned()).collect()
}
