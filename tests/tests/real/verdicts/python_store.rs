//! The simulated subject and the Python store in `tests/eventual` get the same verdicts from the same plans.

use hearsay::engine::internal::RunReport;
use hearsay::store::{RunDirectory, load_json};
use hearsay_checkers::Judgement;
use hearsay_simulated_subject::{Bug, Case, load_plan};
use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::repository::top;
use hearsay_tests::{TestDirectory, require};

/// Returns the models that do not hold.
fn findings(report: &RunReport) -> Vec<(&str, Judgement)> {
    let verdicts = report.verdicts.iter().map(|judged| (judged.verdict.checker.as_str(), judged.verdict.judgement));
    verdicts.filter(|(_, judgement)| *judgement != Judgement::Holds).collect()
}

/// Runs a campaign on both stores, and requires the exit code `code` and the same findings.
fn compare(campaign: &str, bug: Option<Bug>, code: u8) {
    // Clients that stall skip the writes that need a repair.
    reserve(Load::Heavy);
    let path = top().join("tests/eventual").join(campaign);
    let setting = format!("bug={}", bug.map_or("none".to_owned(), |bug| bug.to_string()));
    let place = TestDirectory::new();
    place.run(&["run", path.to_str().unwrap(), "--seed", "1", "--set", &setting]).expect_code(code.into());
    let real: RunReport = load_json(&RunDirectory::open(&place.latest()).verdict()).unwrap().unwrap();

    let simulated = Case { bug, ..Case::default() }.run(&load_plan(&path, &[&setting], 1).unwrap()).unwrap();
    assert_eq!(simulated.report.exit_code, code, "{:#?}", simulated.report.verdicts);
    assert_eq!(findings(&simulated.report), findings(&real));
    assert_eq!(simulated.effect.is_some(), bug.is_some());
}

#[test]
fn both_correct_stores_pass() {
    require!(python, fuse);
    compare("tuned.yaml", None, 0);
}

#[test]
fn neither_store_converges_without_anti_entropy() {
    require!(python, fuse);
    compare("tuned.yaml", Some(Bug::NoAntiEntropy), 3);
}

#[test]
fn neither_store_converges_if_repairs_skip_tombstones() {
    require!(python, fuse);
    compare("tuned.yaml", Some(Bug::SyncSkipsTombstones), 3);
}

#[test]
fn both_stores_lose_writes_without_syncs() {
    require!(python, fuse);
    compare("tuned.yaml", Some(Bug::NoFsync), 1);
}

#[test]
fn both_drivers_go_back_in_time_with_a_token_for_each_node() {
    require!(python);
    compare("sessions.yaml", Some(Bug::TokenPerNode), 1);
}
