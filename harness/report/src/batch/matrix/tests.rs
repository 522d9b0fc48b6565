//! Tests the counts, the table and the page of a matrix.

use serde_json::json;

use super::*;
use crate::{html_with_matrix, markdown_with_matrix};

/// Returns a report with these verdicts, each given as checker, expectation and judgement.
fn report(seed: u64, verdicts: &[[&str; 3]]) -> RunReport {
    let verdicts = verdicts.iter().map(|[checker, expectation, judgement]| {
        json!({"expectation": expectation, "outcome": "as-expected", "verdict": {
            "checker": checker, "judgement": judgement, "explanation": [format!("<{checker} in {seed}>")],
            "operations": [], "violations": 0, "evidence": {}, "assumptions": []}})
    });
    let report = json!({
        "outcome": "as-expected", "exit_code": 0, "campaign": "c", "seed": seed, "commit": "", "about": "",
        "directory": format!("store/{seed}"), "replay": "", "interrupted": false, "phases": [], "faults": [],
        "operations": [], "operations_skipped": 0, "operations_remaining": 0, "problems": [],
        "verdicts": verdicts.collect::<Vec<_>>()});
    serde_json::from_value(report).unwrap()
}

/// Returns the matrix of one seed, whose operations all take `seed` milliseconds.
fn shard(seed: u64, judgement: &str) -> Matrix {
    let mut operations = Operations::default();
    for index in 0..100 {
        operations.count((index >= seed).then_some(seed * 1_000_000));
    }
    let row = |level: &str, verdicts: &[[&str; 3]]| {
        let mut row = Configuration::new(level, "c", "hearsay run c", [("level", level)]);
        row.record_run(&report(seed, verdicts), &operations);
        row.outcome = Outcome::AsExpected;
        row
    };
    let weak = row("weak", &[["a-b", "any", judgement], ["c", "violated", "holds"]]);
    let strong = row("strong", &[["a-b", "holds", judgement], ["d", "holds", "holds"]]);
    Matrix { configurations: vec![weak, strong] }
}

fn merged(judgements: [&str; 3]) -> Matrix {
    let mut matrix = Matrix::default();
    for (seed, judgement) in [3, 1, 2].into_iter().zip(judgements) {
        matrix.add(shard(seed, judgement));
    }
    matrix
}

fn squeezed(text: &str) -> Vec<String> {
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn cells_count_the_real_verdicts_and_show_what_was_promised() {
    let lines = squeezed(&merged(["violated", "holds", "violated"]).text(None));
    assert_eq!(lines[0], "level a-b c d availability p50 p99 result");
    assert_eq!(lines[1], "weak (violated 2/3) (holds 3/3) MISSED - 98.0% 2 ms 3 ms as expected");
    assert_eq!(lines[2], "strong VIOLATED 2/3 - holds 3/3 98.0% 2 ms 3 ms as expected");
    let lines = squeezed(&merged(["holds", "unknown", "holds"]).text(None));
    assert!(lines[2].starts_with("strong holds 2/3, 1 unknown - "), "{lines:?}");
}

#[test]
fn a_narrow_terminal_gets_every_column() {
    let text = merged(["violated"; 3]).text(Some(52));
    let (table, _) = text.rsplit_once("\n\n").unwrap();
    assert!(table.lines().all(|line| line.len() <= 52) && table.matches("strong").count() > 1, "{text}");
    assert!(["VIOLATED 3/3", "MISSED", "98.0%", "as expected"].iter().all(|entry| table.contains(entry)), "{text}");
}

#[test]
fn an_interrupted_run_does_not_show_that_a_model_holds() {
    let mut row = Configuration::new("", "", "", []);
    row.record_run(&RunReport { interrupted: true, ..report(1, &[["a", "holds", "holds"]]) }, &Operations::default());
    assert_eq!((row.models["a"].holds, row.models["a"].unknown), (0, 1));
}

#[test]
fn the_percentile_covers_the_operations_of_all_runs() {
    let mut total = Operations::default();
    for (count, latency_us, p99_ms) in [(10, 45_678, 46.0), (989, 1_240, 46.0), (1, 7, 1.2)] {
        let mut run = Operations::default();
        for _ in 0..count {
            run.count(Some(latency_us * 1_000));
        }
        total.add(&run);
        assert_eq!(total.p99_ms, Some(p99_ms));
    }
}

#[test]
fn violated_cells_link_to_the_counterexample_with_the_lowest_seed() {
    let matrix = merged(["violated", "holds", "violated"]);
    let page = html_with_matrix(&BatchTally::default(), &matrix, &|directory| Some(format!("{directory}/report.html")));
    for expected in [
        r##"href="#counterexample-0-1""##,
        r#"id="counterexample-0-1""#,
        r##"href="#counterexample-1-1""##,
        "&lt;a-b in 2&gt;",
        "hearsay run c --seed 2",
        r#"href="./store/2/report.html""#,
    ] {
        assert!(page.contains(expected), "{expected} is not in\n{page}");
    }
    let markdown = markdown_with_matrix(&BatchTally::default(), &matrix, 10_000).unwrap();
    assert!(
        markdown.contains("| strong | VIOLATED 2/3 | - | holds 3/3 | 98.0% | 2 ms | 3 ms | as expected |"),
        "{markdown}"
    );
}

/// Returns the matrix of one run with this history, as another shard would read it.
fn measured(history: &str) -> Matrix {
    let case = hearsay_checkers::dsl::case(history).unwrap();
    let mut report = report(1, &[]);
    let measured = hearsay_checkers::measure_staleness(&case, &Default::default());
    report.staleness = Some(hearsay_engine::StalenessMeasurement::new(measured));

    let mut row = Configuration::new("", "", "", []);
    row.record_run(&report, &Operations::of(&case));
    row.outcome = Outcome::AsExpected;
    serde_json::from_str(&json!({"configurations": [row]}).to_string()).unwrap()
}

#[test]
fn staleness_and_availability_in_faults_cover_all_shards() {
    let mut matrix = measured("p0 w x=1 [0..1]");
    assert_eq!(squeezed(&matrix.text(None))[1], "100.0% 1 ms 1 ms no data - as expected");

    matrix.add(measured("p0 w x=1 [0..1]\np0 r x=null [8..9]\np0 r x [10..30] fail\nfault f1 [5..20]"));
    matrix.add(measured("p0 w x=1 [0..1]\np0 r x=1 [2..3]\np0 r x=1 [4..5]\np0 r x=1 [6..9]"));
    let lines = squeezed(&matrix.text(None));
    assert_eq!(lines[0], "availability in-faults p50 p99 stale age-p99 result");
    assert_eq!(lines[1], "87.5% 50.0% 1 ms 3 ms 25% 7 ms as expected");
}

#[test]
fn a_row_of_an_earlier_release_has_no_new_figures() {
    let row = json!({
        "name": "", "campaign": "", "command": "", "settings": [], "outcome": "as-expected", "runs": 1,
        "overloaded": 0, "models": {},
        "operations": {"started": 1, "ok": 1, "availability": 1.0, "p99_ms": 2.0, "latencies_us": {"2000": 1}}});
    let matrix: Matrix = serde_json::from_value(json!({"configurations": [row]})).unwrap();
    assert_eq!(squeezed(&matrix.text(None))[..2], ["availability p99 result", "100.0% 2 ms as expected"]);
}
