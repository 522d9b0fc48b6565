//! The pages of `hearsay serve`: the list of runs, and two runs side by side.

use std::io;
use std::path::Path;

use hearsay_engine::exit::Outcome;
use maud::{DOCTYPE, Html, html};

use crate::listing::{Stored, megabytes, read_store};

const STYLE: &str = include_str!("pages.css");

/// The parsed query string of a URL.
#[derive(Default)]
struct Query {
    campaign: String,
    failures: bool,
    sort: String,
    /// The runs to compare.
    runs: Vec<String>,
}

impl Query {
    fn parse(text: &str) -> Query {
        let mut query = Query::default();
        for (name, value) in text.split('&').filter_map(|pair| pair.split_once('=')) {
            let Some(value) = decoded(&value.replace('+', " ")) else { continue };
            match name {
                "campaign" => query.campaign = value,
                "failures" => query.failures = true,
                "sort" => query.sort = value,
                "run" => query.runs.push(value),
                _ => {}
            }
        }
        query
    }

    /// Returns the URL of the same list with another sort order.
    fn url_with_sort(&self, sort: &str) -> String {
        let failures = if self.failures { "&failures=on" } else { "" };
        format!("/?sort={sort}&campaign={}{failures}", percent_encode(&self.campaign))
    }
}

/// Decodes percent escapes. Returns `None` if the result is not valid text.
pub(super) fn decoded(text: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'%' => {
                let digits = [rest.next()?, rest.next()?];
                u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()?
            }
            plain => plain,
        });
    }
    String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'))
}

fn percent_encode(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte);
    text.bytes().map(|byte| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") }).collect()
}

/// Renders the list of runs, newest first by default.
///
/// # Errors
/// Returns an error if the store cannot be read.
pub(super) fn list(store: &Path, query: &str) -> io::Result<String> {
    let query = Query::parse(query);
    let all = read_store(store)?;
    let mut campaigns: Vec<&str> = all.iter().map(|run| run.campaign.as_str()).collect();
    campaigns.sort_unstable();
    campaigns.dedup();

    let is_selected = |run: &&Stored| {
        (query.campaign.is_empty() || query.campaign == run.campaign) && (!query.failures || run.is_failure())
    };
    let mut runs: Vec<&Stored> = all.iter().filter(is_selected).collect();
    match query.sort.as_str() {
        "campaign" => runs.sort_by(|a, b| a.campaign.cmp(&b.campaign)),
        "seed" => runs.sort_by_key(|run| run.seed),
        "verdict" => runs.sort_by_key(|run| std::cmp::Reverse(run.outcome.unwrap_or(Outcome::Unknown))),
        "duration" => runs.sort_by_key(|run| std::cmp::Reverse(run.seconds)),
        "size" => runs.sort_by_key(|run| std::cmp::Reverse(run.bytes)),
        _ => {}
    }

    // For each column: whether it is numeric, its heading, and its sort key.
    let columns = [
        (false, "started", "time"),
        (false, "campaign", "campaign"),
        (true, "seed", "seed"),
        (false, "verdict", "verdict"),
        (true, "seconds", "duration"),
        (true, "MB", "size"),
    ];

    Ok(page(
        "Stored runs",
        &html! {
            h1 { "Stored runs" }
            form action="/" {
                label { "Campaign " select name="campaign" {
                    option value="" { "all" }
                    @for name in campaigns { option selected[name == query.campaign] { (name) } }
                } }
                label { input type="checkbox" name="failures" checked[query.failures]; " Only unexpected results" }
                button { "Filter" }
                span { (runs.len()) " of " (all.len()) " runs" }
            }
            form action="/compare" {
                table {
                    thead { tr { th { } @for (number, head, sort) in columns { th.number[number] { a href=(query.url_with_sort(sort)) { (head) } } } } }
                    tbody { @for run in runs { (render_run_row(store, run)) } }
                }
                button { "Compare two selected runs" }
            }
        },
    ))
}

/// Renders the table row of one run, with a link to its report.
fn render_run_row(store: &Path, run: &Stored) -> Html {
    let path = run.directory.strip_prefix(store).unwrap_or(&run.directory).to_string_lossy();
    let report = if run.directory.join("report.html").exists() { "report.html" } else { "report.txt" };
    let class = match run.outcome {
        Some(Outcome::AsExpected) => "good",
        Some(Outcome::Violation | Outcome::HarnessFailed) => "bad",
        _ => "unsure",
    };
    html! {
        tr {
            td { input type="checkbox" name="run" value=(path) aria-label=(format!("compare {path}")); }
            td { a href=(format!("/{}/{report}", percent_encode(&path))) { (run.began()) } }
            td { (run.campaign) @if run.simulated { small { " simulated" } } }
            td.number { @if let Some(seed) = run.seed { (seed) } }
            td class=(class) { (run.status()) }
            td.number { @if let Some(seconds) = run.seconds { (seconds) } }
            td.number { (megabytes(run.bytes)) }
        }
    }
}

/// Renders two reports side by side.
///
/// # Errors
/// Returns a help message unless the query names exactly two runs.
pub(super) fn compare(query: &str) -> Result<String, &'static str> {
    let [first, second] = &Query::parse(query).runs[..] else {
        return Err("Select exactly two runs in the list to compare them.");
    };
    let frame = |run: &str| {
        html! { section { h2 { (run) } iframe title=(run) src=(format!("/{}/report.html", percent_encode(run))) { } } }
    };
    Ok(page("Run comparison", &html! { div.beside { (frame(first)) (frame(second)) } }))
}

/// Wraps `body` in a complete HTML document.
fn page(title: &str, body: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                meta name="color-scheme" content="light dark";
                title { (title) }
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body { (body) }
        }
    };
    page.into_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percent_encoding_round_trips() {
        for text in ["plain", "a b&c=d", "ä/ö%41", "<script>"] {
            assert_eq!(decoded(&percent_encode(text)).as_deref(), Some(text));
        }
        assert_eq!((decoded("%f"), decoded("%00"), decoded("%ff")), (None, None, None));
        let query = Query::parse("campaign=%3Cb%3E&failures=on&run=a%2Fb&run=c+d&other");
        assert_eq!(
            (query.campaign.as_str(), query.failures, query.runs),
            ("<b>", true, vec!["a/b".into(), "c d".into()])
        );
    }

    #[test]
    fn comparison_escapes_names_and_needs_two_runs() {
        let page = compare("run=%3Cscript%3E&run=b").unwrap();
        assert!(page.contains("&lt;script&gt;") && !page.contains("<script>"), "{page}");
        assert!(compare("run=a").is_err() && compare("").is_err());
    }
}
