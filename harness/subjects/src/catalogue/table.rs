//! Renders the catalogue's results and compares them with the published table.

use std::fs;
use std::path::Path;

use super::entries::Bug;
use super::run::SEEDS;

const PAGE: &str = "harness/subjects/src/catalogue/README.md";
const BEGIN: &str = "<!-- Start of the generated table. -->\n";
const END: &str = "<!-- End of the generated table. -->\n";

/// The number of seeds that must catch a bug.
pub(super) const CAUGHT_MIN: usize = 9;

/// The result of one bug.
pub(super) struct Row {
    pub(super) workload: &'static str,
    pub(super) bug: &'static Bug,
    /// The number of seeds that caught the bug.
    pub(super) caught: usize,
    /// The number of seeds that caught the bug in long runs, or `None` if short runs were enough.
    pub(super) caught_in_long_runs: Option<usize>,
}

impl Row {
    pub(super) fn is_caught(&self) -> bool {
        self.caught_in_long_runs.unwrap_or(self.caught) >= CAUGHT_MIN
    }

    pub(super) fn markdown(&self) -> String {
        let Bug { flaw, model, source } = self.bug;
        let workload = self.workload.trim_end_matches(": {}");
        let long = self.caught_in_long_runs.map(|caught| caught.to_string()).unwrap_or_default();
        format!("| `{workload}` | {} | {source} | `{model}` | {} | {long} |\n", flaw.description(), self.caught)
    }
}

fn render(rows: &[Row]) -> String {
    let total = rows.len();
    let caught = rows.iter().filter(|row| row.is_caught()).count();
    let quickly = rows.iter().filter(|row| row.caught >= CAUGHT_MIN).count();
    let lines: String = rows.iter().map(Row::markdown).collect();

    format!(
        "Each row pairs a bug with a workload, so a bug can have several rows. Of the {total} rows, {caught} have the \
         required verdict on at least {CAUGHT_MIN} of {SEEDS} seeds, and {quickly} have it in 5 seconds.\n\n\
         | Workload | Bug | Anomaly or source | Model | Seeds in 5 s | Seeds in 48 s |\n\
         |---|---|---|---|--:|--:|\n\
         {lines}"
    )
}

/// Asserts that the page shows `rows`. With `UPDATE_REFERENCE`, rewrites its table instead.
pub(super) fn assert_published(rows: &[Row]) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(PAGE);
    let published = fs::read_to_string(&path).unwrap();

    let (before, rest) = published.split_once(BEGIN).expect("the page marks the start of the table");
    let (_, after) = rest.split_once(END).expect("the page marks the end of the table");
    let page = format!("{before}{BEGIN}\n{}\n{END}{after}", render(rows));

    if std::env::var_os("UPDATE_REFERENCE").is_some() {
        return fs::write(&path, page).unwrap();
    }
    assert!(
        published == page,
        "{PAGE} is out of date\nhelp: run `UPDATE_REFERENCE=1 cargo test --workspace --lib catalogue`"
    );
}
