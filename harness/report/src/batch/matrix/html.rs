//! Renders a matrix as sections of the batch's HTML page: the table, and the counterexamples to
//! which its violated cells link.

use maud::{Html, html};

use super::table::{Entry, Table};
use super::{Configuration, Matrix};
use crate::batch::run_link::render_run_link;
use crate::page::document::command;

/// Renders the matrix. `page_of` maps a run's directory to the relative path of its page.
pub(in crate::batch) fn render_matrix(matrix: &Matrix, page_of: &dyn Fn(&str) -> Option<String>) -> Html {
    let table = Table::of(matrix);
    let has_violation = table.rows.iter().flatten().any(|entry| entry.counterexample.is_some());
    html! {
        section.scroll #matrix {
            h2 { "Configurations" }
            table.narrow {
                thead { tr { @for heading in &table.headings { th scope="col" { (heading) } } } }
                tbody {
                    @for (row, entries) in table.rows.iter().enumerate() {
                        tr {
                            @for (column, entry) in entries.iter().enumerate() {
                                @if column < table.key_columns {
                                    th scope="row" { b { (entry.text) } }
                                } @else if entry.counterexample.is_some() {
                                    td.name {
                                        a href={ "#" (anchor(row, first_equal(entries, column))) } {
                                            span.(entry.tone) { (entry.text) }
                                        }
                                    }
                                } @else {
                                    td.name.(entry.tone) { (entry.text) }
                                }
                            }
                        }
                    }
                }
            }
            p.soft {
                @for sentence in &table.legend { (sentence) " " }
                "Availability is the share of operations that succeeded, and p50 and p99 are percentiles of their latency."
            }
        }
        @if has_violation {
            section {
                h2 { "Counterexamples" }
                @for (row, configuration) in matrix.configurations.iter().enumerate() {
                    (render_counterexamples(&table, row, configuration, page_of))
                }
            }
        }
    }
}

fn anchor(row: usize, column: usize) -> String {
    format!("counterexample-{row}-{column}")
}

/// Returns the first column that has the same counterexample and verdict as `column`. One anomaly
/// often violates several models.
fn first_equal(entries: &[Entry<'_>], column: usize) -> usize {
    let own = &entries[column];
    let is_equal = |entry: &Entry<'_>| entry.counterexample == own.counterexample && entry.text == own.text;
    entries.iter().position(is_equal).unwrap_or(column)
}

fn render_counterexamples(
    table: &Table<'_>,
    row: usize,
    configuration: &Configuration,
    page_of: &dyn Fn(&str) -> Option<String>,
) -> Html {
    let entries = &table.rows[row];
    let models = |first: usize| {
        let columns = (0..entries.len()).filter(|column| first_equal(entries, *column) == first);
        columns.map(|column| table.headings[column].as_str()).collect::<Vec<_>>().join(", ")
    };
    html! {
        @for (column, entry) in entries.iter().enumerate() {
            @if let Some(example) = entry.counterexample.filter(|_| first_equal(entries, column) == column) {
                @let id = anchor(row, column);
                div.violation.allowed[entry.tone != "bad"] id=(id) {
                    p { b { (configuration.name) ": " (models(column)) } " " span.(entry.tone) { (entry.text) } }
                    @for sentence in example.said.lines() { p { (sentence) } }
                    (command(&format!("{id}-replay"), "Replay", &example.replay))
                    p.soft { (render_run_link(&example.directory, page_of)) " " a href="#matrix" { "Back to the table" } }
                }
            }
        }
    }
}
