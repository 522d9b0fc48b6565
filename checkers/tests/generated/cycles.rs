//! Builds transactions from a dependency graph, and compares the anomalies with Adya's definitions.

use std::fmt::Write as _;

use hearsay_checkers::transactions::{Analysis, Anomaly, Level, Scope, analyse};
use hearsay_checkers::{CheckOptions, Judgement, dsl};

use super::edits::pick;
use super::snapshot::Snapshot;
use crate::support::database::draw;

/// The transaction that must come first, the kind of dependency, and the transaction that must follow.
type Edge = (usize, &'static str, usize);

/// Returns a cycle through all transactions.
fn ring(seed: &mut u64, transactions: usize) -> Vec<Edge> {
    (0..transactions).map(|from| (from, pick(seed, &["ww", "wr", "rw"]), (from + 1) % transactions)).collect()
}

/// Returns a history with one key for each edge. `schedule` gives a transaction's process and start.
fn history(transactions: usize, edges: &[Edge], schedule: impl Fn(usize) -> (usize, usize)) -> String {
    let mut steps = vec![String::new(); transactions];
    let mut final_reads = String::new();
    for (key, (from, kind, to)) in edges.iter().enumerate() {
        let (first, second, list) = match *kind {
            "ww" => (format!(" append(k{key},1)"), format!(" append(k{key},2)"), "[1,2]"),
            "wr" => (format!(" append(k{key},1)"), format!(" r(k{key})=[1]"), "[1]"),
            _ => (format!(" r(k{key})=[]"), format!(" append(k{key},1)"), "[1]"),
        };
        steps[*from] += &first;
        steps[*to] += &second;
        write!(final_reads, " r(k{key})={list}").unwrap();
    }

    let mut text = String::new();
    for (at, steps) in steps.iter().enumerate() {
        let (process, began_ms) = schedule(at);
        writeln!(text, "p{process} txn{steps} [{began_ms}..{}]", began_ms + 10).unwrap();
    }
    text + &format!("p99 txn{final_reads} [900..910]")
}

fn analysis(text: &str, snapshot: &mut Snapshot) -> Analysis {
    let analysis = analyse(&dsl::case(text).unwrap().transactions.unwrap(), &CheckOptions::default());
    snapshot.note("histories", text);
    snapshot.add_analysis(&analysis);
    analysis
}

fn classify(cycle: &[Edge]) -> Anomaly {
    let count = |kind| cycle.iter().filter(|edge| edge.1 == kind).count();
    let has_adjacent = cycle.iter().any(|(_, kind, to)| *kind == "rw" && cycle[*to].1 == "rw");

    match (count("rw"), count("wr")) {
        (0, 0) => Anomaly::G0(Scope::Plain),
        (0, _) => Anomaly::G1c(Scope::Plain),
        (1, _) => Anomaly::GSingle(Scope::Plain),
        _ if has_adjacent => Anomaly::G2Item(Scope::Plain),
        _ => Anomaly::GNonadjacent(Scope::Plain),
    }
}

#[test]
fn a_cycle_is_named_by_its_edges_and_a_path_is_serializable() {
    let mut snapshot = Snapshot::new();
    for mut seed in 0..30 {
        let transactions = if seed == 0 { 30 } else { 2 + draw(&mut seed, 5) };
        let cycle = ring(&mut seed, transactions);

        let text = history(transactions, &cycle, |at| (at, 0));
        let broken = analysis(&text, &mut snapshot);
        let expected = classify(&cycle);
        let is_snapshot_isolated = broken.level(Level::SnapshotIsolation).judgement == Judgement::Holds;
        assert!(broken.findings.iter().any(|finding| finding.anomaly == expected), "{expected}\n{text}");
        assert_eq!(is_snapshot_isolated, expected == Anomaly::G2Item(Scope::Plain), "{text}");

        let text = history(transactions, &cycle[1..], |at| (at, 0));
        assert_eq!(analysis(&text, &mut snapshot).strongest(), [Level::StrictSerializable], "{text}");
    }

    snapshot.assert_unchanged("single-cycles");
}

#[test]
fn overlapping_cycles_keep_their_names() {
    let mut snapshot = Snapshot::new();
    for mut seed in 0..50 {
        let transactions = 4 + draw(&mut seed, 4);
        let mut edges = ring(&mut seed, transactions);
        for _ in 0..=draw(&mut seed, 3) {
            let from = draw(&mut seed, transactions);
            let to = (from + 1 + draw(&mut seed, transactions - 1)) % transactions;
            edges.push((from, pick(&mut seed, &["ww", "wr", "rw", "rw"]), to));
        }

        let (processes, interval_ms) = pick(&mut seed, &[(transactions, 0), (transactions, 4), (3, 4)]);
        let text = history(transactions, &edges, |at| (at % processes, at * interval_ms));
        assert_eq!(analysis(&text, &mut snapshot).level(Level::Serializable).judgement, Judgement::Violated, "{text}");
    }

    snapshot.assert_unchanged("overlapping-cycles");
}
