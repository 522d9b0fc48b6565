//! The table of an exploration: its sites against the faults that can be injected there.

use maud::{Html, html};
use serde::Serialize;

/// The status of every pair of a site and a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SiteTable {
    /// The names of the faults.
    pub faults: Vec<String>,
    /// The sites.
    pub rows: Vec<SiteRow>,
}

/// One site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SiteRow {
    /// The moment, such as "before the sync of `wal`".
    pub site: String,
    /// The simplest situation in which it occurs, such as "a restart".
    pub during: String,
    /// The status with each of [`SiteTable::faults`].
    pub pairs: Vec<PairStatus>,
}

/// The status of a fault at a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PairStatus {
    /// The fault was injected, and no failure was attributed to it.
    Tried,
    /// The fault has not been injected yet.
    Untried,
    /// The system failed after the fault.
    Failed,
    /// Another shard tries the pair.
    OtherShard,
    /// The fault has no effect of its own at the site, or the campaign does not allow it there.
    NotApplicable,
}

impl SiteRow {
    /// Creates a row from its fields.
    pub fn new(site: String, during: String, pairs: Vec<PairStatus>) -> SiteRow {
        SiteRow { site, during, pairs }
    }
}

impl SiteTable {
    /// Creates a table from its fields.
    pub fn new(faults: Vec<String>, rows: Vec<SiteRow>) -> SiteTable {
        SiteTable { faults, rows }
    }

    /// Returns the number of pairs with this status.
    pub fn count(&self, status: PairStatus) -> usize {
        self.rows.iter().flat_map(|row| &row.pairs).filter(|pair| **pair == status).count()
    }

    pub(super) fn render(&self) -> Html {
        html! {
            section.scroll #sites {
                h2 { "Sites" }
                p.soft {
                    "Pairs of a site and a fault: " (self.count(PairStatus::Failed)) " failed, "
                    (self.count(PairStatus::Tried)) " tried without a failure, "
                    (self.count(PairStatus::Untried)) " untried. An empty cell means that the fault does not apply."
                }
                table {
                    thead { tr { th { "site" } th { "during" } @for fault in &self.faults { th.name { (fault) } } } }
                    tbody {
                        @for row in &self.rows {
                            tr {
                                td { (with_code(&row.site)) }
                                td.soft { (with_code(&row.during)) }
                                @for status in &row.pairs { (render_status(*status)) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn render_status(status: PairStatus) -> Html {
    match status {
        PairStatus::Tried => html! { td.good { "tried" } },
        PairStatus::Untried => html! { td.open { "untried" } },
        PairStatus::Failed => html! { td.bad { b { "failed" } } },
        PairStatus::OtherShard => html! { td.soft.name { "other shard" } },
        PairStatus::NotApplicable => html! { td {} },
    }
}

/// Renders the parts between backticks as code.
pub(super) fn with_code(text: &str) -> Html {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}
