//! Formats the measurements of the gossip checkers for the text report and the HTML page.

use hearsay_checkers::{Figure, Verdict};
use hearsay_engine::report::JudgedVerdict;

/// The heading of the figures.
pub(crate) const HEADING: &str = "Gossip";

/// Returns the name and value of each measurement. Only checkers that poll the nodes have any.
pub(crate) fn gossip_figures(verdicts: &[JudgedVerdict]) -> Vec<(&'static str, String)> {
    let polled =
        verdicts.iter().map(|judged| &judged.verdict).filter(|verdict| verdict.figure(Figure::Polls).is_some());
    polled.flat_map(figures).collect()
}

fn figures(verdict: &Verdict) -> Vec<(&'static str, String)> {
    let number = |name: &str| verdict.evidence.get(name).copied();
    let seconds = |name: &str| number(name).map(|ms| format!("{:.2} s", ms / 1e3));
    let times = |name: &str| {
        let times = seconds(&format!("{name}_p50_ms")).zip(seconds(&format!("{name}_max_ms")));
        times.map_or("not observed".to_owned(), |(median, max)| format!("median {median}, maximum {max}"))
    };
    let count = |name: &str| number(name).unwrap_or(0.0);

    match verdict.checker.as_str() {
        "membership" => {
            let detected = count("failures_detected");
            let failures = count("failures");
            let recoveries = count("recoveries");
            let heals = count("heals");
            vec![
                (
                    "time to detect a failure",
                    format!("{}; {detected} of {failures} failures were detected by every node", times("detect")),
                ),
                (
                    "time to recover",
                    format!("{}; all views recovered after {recoveries} of {heals} heals", times("recover")),
                ),
                ("false suspicions", count("false_suspicions").to_string()),
            ]
        }
        "broadcast" => vec![("time until all nodes deliver", times("latency"))],
        _ => {
            let time = seconds("converged_after_ms").map(|time| format!("{time} after the last change or fault"));
            vec![("time until all nodes agree", time.unwrap_or_else(|| "not observed".to_owned()))]
        }
    }
}
