//! Renders the HTML page of a batch of runs (a [`BatchTally`]). It lists new findings (unexpected
//! results) from most to least severe, then findings known from earlier batches, then the
//! campaigns.

use std::cmp::Reverse;

use hearsay_engine::exit::Outcome;
use maud::{Html, html};

use super::Row;
use super::matrix::{Matrix, render_matrix};
use super::run_link::render_run_link;
use super::sites::{SiteTable, with_code};
use crate::batch::tally::{BatchTally, CampaignTally};
use crate::counted;
use crate::page::document::{command, document, tone};
use crate::text::OPPORTUNITIES_HEADING;

/// The number of new findings that start expanded. One bug often violates a dozen models.
const EXPANDED_MAX: usize = 3;

/// Renders the batch as a self-contained HTML page. `page_of` maps a run's directory to the
/// relative path of its page, or to `None` if that page is not available.
pub fn html(batch: &BatchTally, page_of: &dyn Fn(&str) -> Option<String>) -> String {
    html_with_matrix(batch, &Matrix::default(), page_of)
}

/// Renders the batch like [`html()`], with the table of a matrix at the top.
pub fn html_with_matrix(batch: &BatchTally, matrix: &Matrix, page_of: &dyn Fn(&str) -> Option<String>) -> String {
    render(batch, matrix, None, page_of)
}

/// Renders an exploration like [`html()`], with the table of its sites after the findings.
pub fn html_with_sites(batch: &BatchTally, sites: &SiteTable, page_of: &dyn Fn(&str) -> Option<String>) -> String {
    render(batch, &Matrix::default(), Some(sites), page_of)
}

fn render(
    batch: &BatchTally,
    matrix: &Matrix,
    sites: Option<&SiteTable>,
    page_of: &dyn Fn(&str) -> Option<String>,
) -> String {
    let headline = match sites.zip(batch.campaigns.first()) {
        Some((sites, tally)) => {
            format!(
                "{}: {}, {}",
                tally.campaign,
                counted(sites.rows.len() as u64, "site"),
                counted(tally.runs(), "run")
            )
        }
        None => matrix.headline(batch),
    };
    let outcome = batch.outcome();
    let rows = batch.rows();
    // Missing results come first, because they limit what the findings prove.
    let section_index = |row: &Row<'_>| match (row.finding, row.known_since()) {
        (None, _) => 0,
        (_, None) => 1,
        _ => 2,
    };

    let body = html! {
        header {
            p.run { b { "Hearsay" } @if sites.is_some() { " exploration" } @else { " batch report" } }
            h1 { span.badge.(tone(outcome)) { (outcome.words()) } " " (headline) }
            @for note in &batch.notes { p.about { (note) } }
        }
        main {
            @if !matrix.is_empty() { (render_matrix(matrix, page_of)) }
            @for (number, title) in ["Incomplete results", "Findings", "Known from earlier batches"].iter().enumerate() {
                @let rows: Vec<&Row<'_>> = rows.iter().filter(|row| section_index(row) == number).collect();
                @if !rows.is_empty() {
                    section {
                        h2 { (title) }
                        @if number == 1 && sites.is_none() { p.soft { "Each finding is named by its campaign, its model and the kind of failure." } }
                        @for (at, row) in rows.iter().enumerate() {
                            @let is_open = at < EXPANDED_MAX && row.known_since().is_none();
                            (render_finding(row, sites.is_some(), &format!("again-{number}-{at}"), is_open, page_of))
                        }
                    }
                }
            }
            @if let Some(sites) = sites { (sites.render()) }
            @if !batch.campaigns.is_empty() { (render_campaigns(batch)) }
            (render_coverage(batch))
        }
        footer { "Exit code " (outcome.exit_code()) "." }
    };

    document(&format!("{}: {headline}", outcome.words()), &body, "")
}

/// Renders one finding as a collapsible entry. `row.said` is the finding's explanation. If it
/// `has_sentence`, its key line is the heading.
fn render_finding(
    row: &Row<'_>,
    has_sentence: bool,
    id: &str,
    is_open: bool,
    page_of: &dyn Fn(&str) -> Option<String>,
) -> Html {
    let seeded_finding = row.finding.filter(|finding| !finding.seeds.is_empty());
    html! {
        details.violation.unknown[row.outcome == Outcome::Unknown] open[is_open] {
            summary {
                span.(tone(row.outcome)) { (row.outcome.words()) ":" } " "
                @if has_sentence { (with_code(row.gist())) } @else { (row.title()) }
                span.soft {
                    @if let Some(finding) = seeded_finding { ", in " (counted(finding.runs, "run")) }
                    @if let Some(date) = row.known_since() { ", known since " (date) }
                }
            }
            @for sentence in row.said.lines().filter(|line| !has_sentence || *line != row.gist()) { p { (sentence) } }
            (command(id, "Replay", row.replay()))
            @if let Some(finding) = seeded_finding {
                p.soft { "Found by " (row.seeds()) ". " (render_run_link(&finding.example.directory, page_of)) }
            }
        }
    }
}

fn render_coverage(batch: &BatchTally) -> Html {
    let coverage = batch.coverage();
    html! {
        @if !coverage.is_empty() {
            section {
                h2 { (OPPORTUNITIES_HEADING) }
                ul { @for (model, counts) in coverage.opportunities() { li { b { (model) } ": " (counts) } } }
                @for gap in batch.gaps() { p { (with_code(&gap)) } }
            }
        }
        @for (heading, lines) in batch.sections() {
            section {
                h2 { (heading) }
                ul { @for line in lines { li { (line) } } }
            }
        }
    }
}

/// Renders the table of campaigns, worst outcome first.
fn render_campaigns(batch: &BatchTally) -> Html {
    let mut tallies: Vec<&CampaignTally> = batch.campaigns.iter().collect();
    tallies.sort_by_key(|tally| Reverse(tally.outcome));
    html! {
        section.scroll {
            h2 { "Campaigns" }
            table.narrow {
                thead { tr { th { "campaign" } th { "verdict" } th { "runs" } th.number { "duration" } th { "command" } } }
                tbody {
                    @for tally in tallies {
                        tr {
                            th scope="row" { (tally.campaign) }
                            td.(tone(tally.outcome)) { (tally.outcome.words()) }
                            td { (tally.describe_runs()) }
                            td.number { (format!("{:.0} s", tally.real_s)) }
                            td { code { (tally.command) } }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_messages_are_escaped() {
        let evil = "</script><img src=x>";
        let mut tally = CampaignTally::new(evil, evil);
        tally.add_crash(4, evil, evil);
        let findings = tally.problems.values_mut().flat_map(|check| check.findings.values_mut());
        for finding in findings {
            finding.example.directory = "javascript:a#b".to_owned();
        }
        let problems = [(evil.to_owned(), evil.to_owned())].into();
        let batch = BatchTally { campaigns: vec![tally], problems, notes: vec![evil.to_owned()] };
        let page = html(&batch, &|directory| Some(directory.to_owned()));
        assert!(!page.contains("<img") && page.contains("&lt;img src=x&gt;"), "{page}");
        assert!(page.contains(r#"href="./javascript%3Aa%23b""#), "{page}");
    }
}
