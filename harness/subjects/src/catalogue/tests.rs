//! Tests that the workloads catch broken stores, pass correct ones, and never pass without evidence.

use hearsay_checkers::Judgement;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;

use super::entries::SUITES;
use super::run::{LONG_MS, SEEDS, campaign, run, run_seeds};
use super::store::Flaw;
use super::table::{CAUGHT_MIN, Row, assert_published};

/// Returns the explanations of a report's verdicts and problems.
fn messages(report: &RunReport) -> String {
    let explanations = report.verdicts.iter().flat_map(|judged| &judged.verdict.explanation);
    let problems = report.problems.iter().map(|problem| &problem.message);
    explanations.chain(problems).cloned().collect::<Vec<_>>().join(" ")
}

fn is_caught(flaw: Flaw, report: &RunReport) -> bool {
    // A finite history cannot distinguish a stalled watch from a slow one.
    let expected = if flaw == Flaw::NoLiveEvents { Judgement::Unknown } else { Judgement::Violated };
    report.verdicts.iter().any(|judged| judged.verdict.judgement == expected)
}

/// Describes each run that did not pass.
fn failures(reports: &[RunReport]) -> Vec<String> {
    let failed = reports.iter().filter(|report| report.outcome != Outcome::AsExpected);
    failed.map(|report| format!("seed {}: {:?}: {}", report.seed, report.outcome, messages(report))).collect()
}

#[test]
fn default_workloads_catch_the_bugs() {
    if hearsay_soak::is_quick() && std::env::var_os("UPDATE_REFERENCE").is_none() {
        catch_each_bug_once();
    } else {
        compare_with_published_table();
    }
}

/// A bug that enough seeds catch is caught by one of the first few, in a short run or in a long one.
fn catch_each_bug_once() {
    let mut missed = Vec::new();
    for (suite, bug) in SUITES.iter().flat_map(|suite| suite.bugs.iter().map(move |bug| (suite, bug))) {
        let short = campaign(suite.workload, bug.model, "");
        let mut long = short.clone();
        long.phases.warmup_ms = LONG_MS;

        let is_caught_in = |campaign| {
            (1..=SEEDS + 1 - CAUGHT_MIN as u64).any(|seed| is_caught(bug.flaw, &run(campaign, Some(bug.flaw), seed)))
        };
        if !is_caught_in(&short) && !is_caught_in(&long) {
            missed.push((suite.workload, bug.flaw));
        }
    }
    assert_eq!(missed, []);
}

fn compare_with_published_table() {
    let mut rows = Vec::new();
    for suite in SUITES {
        for bug in suite.bugs {
            let count = |reports: Vec<RunReport>| reports.iter().filter(|report| is_caught(bug.flaw, report)).count();
            let mut campaign = campaign(suite.workload, bug.model, "");
            let caught = count(run_seeds(&campaign, Some(bug.flaw), SEEDS));

            campaign.phases.warmup_ms = LONG_MS;
            let caught_in_long_runs = (caught < CAUGHT_MIN).then(|| count(run_seeds(&campaign, Some(bug.flaw), SEEDS)));
            rows.push(Row { workload: suite.workload, bug, caught, caught_in_long_runs });
        }
    }

    let missed: String = rows.iter().filter(|row| !row.is_caught()).map(Row::markdown).collect();
    assert_published(&rows);
    assert!(missed.is_empty(), "fewer than {CAUGHT_MIN} seeds caught these bugs:\n{missed}");
}

#[test]
fn correct_stores_pass_on_every_seed() {
    let mut failed = Vec::new();
    for suite in SUITES {
        for &(flaw, model) in suite.controls {
            let reports = run_seeds(&campaign(suite.workload, model, ""), flaw, hearsay_soak::seeds(SEEDS));
            let describe = |failure| format!("{}, {model}, {flaw:?}, {failure}", suite.workload);
            failed.extend(failures(&reports).into_iter().map(describe));
        }
    }

    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

#[test]
fn a_correct_store_passes_with_single_append_transactions() {
    let campaign = campaign("list-append: {}", "strict-serializable", "transactions: single-append");
    assert_eq!(failures(&run_seeds(&campaign, None, SEEDS)), [""; 0]);
}

#[test]
fn a_run_without_opportunities_is_unknown_and_names_a_setting() {
    let cases = [
        ("list-append: {clients: 1}", "serializable", "clients"),
        ("list-append: {txn_length: 1}", "serializable", "txn_length"),
        ("list-append: {mix: {read: 100}}", "serializable", "mix"),
        ("rw-register: {clients: 1}", "snapshot-isolation", "clients"),
        ("rw-register: {txn_length: 1}", "read-atomic", "txn_length"),
        ("register: {mix: {read: 100}}", "linearizable", "mix"),
        ("set: {mix: {read: 100}}", "set", "mix"),
        ("counter: {mix: {read: 100}}", "counter", "mix"),
        ("bank: {mix: {read: 100}}", "bank", "mix"),
        ("bank: {clients: 1}", "bank", "clients"),
        ("bank: {keys: 1}", "bank", "keys"),
        ("cas: {clients: 1}", "linearizable", "clients"),
        ("lock: {clients: 1}", "mutex", "clients"),
    ];

    let mut wrong = Vec::new();
    for (workload, model, setting) in cases {
        let report = run(&campaign(workload, model, ""), None, 1);
        let messages = messages(&report);
        if report.outcome != Outcome::Unknown || !messages.contains(&format!("`{setting}")) {
            wrong.push(format!("{workload}: {:?}: {messages}", report.outcome));
        }
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
