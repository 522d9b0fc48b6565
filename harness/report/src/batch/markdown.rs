//! Renders a batch of runs (a [`BatchTally`]) as Markdown for a CI job summary. It lists new findings
//! (unexpected results) from most to least severe, then known findings, then the campaigns. All
//! untrusted text is escaped.

use std::fmt::Write;

use super::Row;
use super::matrix::{Entry, Matrix, Table};
use crate::batch::tally::{BatchTally, CampaignTally};
use crate::counted;

/// The maximum number of characters in a cell. The JUnit file and the store have the full text.
const CELL_CHARS_MAX: usize = 400;
/// The bytes reserved for the lines that count omitted rows.
const OMISSION_NOTE_BYTES: usize = 200;

/// Renders the batch in at most `bytes_max` bytes, and counts the rows that do not fit. Returns
/// `None` if the headline does not fit.
pub fn markdown(batch: &BatchTally, bytes_max: usize) -> Option<String> {
    markdown_with_matrix(batch, &Matrix::default(), bytes_max)
}

/// Renders the batch like [`markdown()`], with the table of a matrix at the top.
pub fn markdown_with_matrix(batch: &BatchTally, matrix: &Matrix, bytes_max: usize) -> Option<String> {
    let mut page = BoundedText { text: String::new(), bytes_max: bytes_max.saturating_sub(OMISSION_NOTE_BYTES) };
    let outcome = batch.outcome();
    let head = format!("## Hearsay: {}\n\n{}\n\n", outcome.words(), matrix.headline(batch));
    if !page.push(&head) {
        return None;
    }

    for note in &batch.notes {
        page.push(&format!("{}\n\n", format_cell(note)));
    }
    if !matrix.is_empty() {
        push_matrix(&mut page, &Table::of(matrix));
    }

    let (known, new): (Vec<Row<'_>>, Vec<Row<'_>>) =
        batch.rows().into_iter().partition(|row| row.known_since().is_some());
    if !new.is_empty() {
        let header = "| verdict | finding | runs | explanation | replay |\n|---|---|---|---|---|\n";
        page.table(header, "finding", new.iter().map(format_new_finding));
    }
    if !known.is_empty() {
        let header = "| runs | known finding | since | replay |\n|---|---|---|---|\n";
        page.table(header, "known finding", known.iter().map(format_known_finding));
    }

    let mut tallies: Vec<&CampaignTally> = batch.campaigns.iter().collect();
    tallies.sort_by_key(|tally| std::cmp::Reverse(tally.outcome));
    if !tallies.is_empty() {
        let header = "| campaign | verdict | runs |\n|---|---|---|\n";
        page.table(header, "campaign", tallies.into_iter().map(format_campaign));
    }
    for (heading, lines) in batch.sections() {
        let items = String::from_iter(lines.iter().map(|line| format!("- {}\n", format_cell(line))));
        page.push(&format!("{}:\n\n{items}\n", format_cell(&heading)));
    }
    for gap in batch.gaps() {
        page.push(&format!("{}\n\n", format_cell(&gap)));
    }
    for (model, counts) in batch.coverage().opportunities() {
        page.push(&format!("- {}\n", format_cell(&format!("Opportunities for {model} to fail: {counts}"))));
    }
    Some(page.text)
}

fn push_matrix(page: &mut BoundedText, table: &Table<'_>) {
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let headings = line(table.headings.iter().map(|heading| format_cell(heading)).collect());
    let header = format!("{headings}|{}\n", "---|".repeat(table.headings.len()));
    let row = |entries: &Vec<Entry<'_>>| line(entries.iter().map(|entry| format_cell(&entry.text)).collect());
    page.table(&header, "row", table.rows.iter().map(row));
    page.push(&format!("{}\n\n", table.legend.join(" ")));
}

/// Text that grows up to a limit.
struct BoundedText {
    text: String,
    bytes_max: usize,
}

impl BoundedText {
    /// Appends the text if it fits, and returns whether it did.
    fn push(&mut self, more: &str) -> bool {
        let fits = self.text.len() + more.len() <= self.bytes_max;
        if fits {
            self.text.push_str(more);
        }
        fits
    }

    /// Appends as many rows as fit, followed by the number of omitted rows.
    fn table(&mut self, header: &str, name: &str, lines: impl ExactSizeIterator<Item = String>) {
        let all = lines.len() as u64;
        let mut written = 0;
        if self.push(header) {
            written = lines.take_while(|line| self.push(line)).count() as u64;
        }
        if written < all {
            // `OMISSION_NOTE_BYTES` reserves space for these lines.
            let omitted = counted(all - written, name);
            write!(self.text, "\nOmitted because of the size limit: {omitted}.\n")
                .expect("writing to a String cannot fail");
        }
        self.text.push('\n');
    }
}

fn format_new_finding(row: &Row<'_>) -> String {
    let runs = match (row.finding, row.seeds()) {
        (Some(finding), seeds) if !seeds.is_empty() => format!("{} ({seeds})", finding.runs),
        _ => String::new(),
    };
    let outcome = row.outcome.words();
    format!(
        "| {outcome} | {} | {} | {} | {} |\n",
        format_cell(&row.title()),
        format_cell(&runs),
        format_cell(row.gist()),
        replay_cell(row)
    )
}

fn format_known_finding(row: &Row<'_>) -> String {
    let runs = row.finding.map_or(0, |finding| finding.runs);
    format!(
        "| {runs} | {} | {} | {} |\n",
        format_cell(&row.title()),
        format_cell(row.known_since().unwrap_or_default()),
        replay_cell(row)
    )
}

fn replay_cell(row: &Row<'_>) -> String {
    match row.replay() {
        "" => String::new(),
        replay => format!("<code>{}</code>", escape(replay)),
    }
}

fn format_campaign(tally: &CampaignTally) -> String {
    format!("| {} | {} | {} |\n", format_cell(&tally.campaign), tally.outcome.words(), tally.describe_runs())
}

/// Text for a cell of a table, shortened.
fn format_cell(text: &str) -> String {
    let short: String = text.chars().take(CELL_CHARS_MAX).collect();
    let rest = if short.len() < text.len() { "…" } else { "" };
    escape(&short) + rest
}

/// Escapes text for Markdown and HTML. Character references also work in tables, where backslash
/// escapes are unreliable.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            c if c.is_alphanumeric() || " .,:;-+/()='%?".contains(c) => escaped.push(c),
            '\n' | '\r' | '\t' => escaped.push(' '),
            c if c.is_control() => escaped.push('\u{fffd}'),
            c if c.is_ascii() => write!(escaped, "&#{};", u32::from(c)).expect("writing to a String cannot fail"),
            c => escaped.push(c),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use hearsay_engine::exit::Outcome;

    use std::collections::BTreeMap;

    use super::super::tally::tests::failing;
    use super::super::{KnownFinding, KnownFindings};
    use super::*;

    const CAPACITY: usize = 1 << 20;

    #[test]
    fn findings_come_first_with_the_command() {
        let mut green = CampaignTally::new("calm", "");
        green.outcome = Outcome::AsExpected;
        green.by_outcome.insert(Outcome::AsExpected, 7);
        let batch = BatchTally {
            campaigns: vec![green, failing("small", "It went backward.\nSo no order fits.")],
            ..BatchTally::default()
        };
        let expected = "## Hearsay: VIOLATION\n\n2 campaigns (1 not as expected), 11 runs\n\n\
            | verdict | finding | runs | explanation | replay |\n|---|---|---|---|---|\n\
            | VIOLATION | small: monotonic-reads: stale-read | 3 (seeds 4, 7, 9) | It went backward. | \
            <code>hearsay run small --sim --seed 4</code> |\n\n\
            | campaign | verdict | runs |\n|---|---|---|\n| small | VIOLATION | 3 VIOLATION, 1 as expected |\n\
            | calm | as expected | 7 as expected |\n\n";
        assert_eq!(markdown(&batch, CAPACITY).expect("there is room"), expected);
    }

    #[test]
    fn known_findings_follow_new_ones() {
        let mut batch = BatchTally { campaigns: vec![failing("old", ""), failing("new", "")], ..BatchTally::default() };
        let known = KnownFinding {
            campaign: "old".to_owned(),
            check: "monotonic-reads".to_owned(),
            kind: "stale-read".to_owned(),
            first: "2026-12-01".to_owned(),
            last: "2026-12-22".to_owned(),
            notes: BTreeMap::new(),
        };
        KnownFindings { findings: vec![known] }.mark_findings(&mut batch);
        let text = markdown(&batch, CAPACITY).expect("there is room");
        let position = |needle: &str| text.find(needle).unwrap_or_else(|| panic!("{needle} is not in\n{text}"));
        let known =
            "| 3 | old: monotonic-reads: stale-read | 2026-12-01 | <code>hearsay run small --sim --seed 4</code> |";
        assert!(
            position("Findings: 1 new, 1 known from earlier batches.") < position("| VIOLATION | new: monotonic-reads")
        );
        assert!(position("| VIOLATION | new: monotonic-reads") < position(known));
        assert_eq!(text.matches("old: monotonic-reads").count(), 1, "{text}");
    }

    #[test]
    fn untrusted_text_is_escaped() {
        let hostile = "a|b `c` <img src=x> [d](e) *f* __g__ \\| & ~~h~~\u{1b}\r\n| i |";
        let batch = BatchTally { campaigns: vec![failing(hostile, hostile)], ..BatchTally::default() };
        let text = markdown(&batch, CAPACITY).expect("there is room");
        for line in text.lines().filter(|line| line.starts_with('|')) {
            assert!([4, 6].contains(&line.matches('|').count()), "{line}");
            let line = line.replace("<code>", "").replace("</code>", "");
            assert!(!line.contains(['`', '<', '>', '*', '_', '[', '\\', '~', '\u{1b}']), "{line}");
        }
    }

    #[test]
    fn omitted_rows_are_counted() {
        let campaigns: Vec<CampaignTally> = (0..500).map(|n| failing(&format!("c{n}"), &"x".repeat(900))).collect();
        let batch = BatchTally { campaigns, ..BatchTally::default() };
        for bytes_max in [300, 1_000, 10_000, 100_000] {
            let text = markdown(&batch, bytes_max).expect("there is room for the headline");
            assert!(text.len() <= bytes_max, "{} of {bytes_max}", text.len());
            let written = text.matches("monotonic-reads").count();
            assert!(
                text.contains(&format!("Omitted because of the size limit: {} findings.", 500 - written)),
                "{text}"
            );
            assert!(text.trim_end().ends_with(" campaigns."), "{text}");
        }
        assert_eq!(markdown(&batch, 200), None);
    }
}
