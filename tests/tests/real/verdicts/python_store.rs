//! The simulated subject and the Python store in `tests/eventual` get the same verdicts from the same plans.

use hearsay::engine::RunReport;
use hearsay::store::{RunDirectory, load_json};
use hearsay_checkers::Judgement;
use hearsay_simulated_subject::{Bug, Case, load_plan};
use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::repository::top;
use hearsay_tests::{TestDirectory, require};

/// Returns the judgement of the model that decides the run. Whether a bug also breaks other models depends on timing.
fn judgement(report: &RunReport, bug: Option<Bug>) -> Judgement {
    let model = if bug == Some(Bug::TokenPerNode) { "read-your-writes" } else { "convergence" };
    report.verdicts.iter().find(|judged| judged.verdict.checker == model).unwrap().verdict.judgement
}

/// Runs a campaign on both stores, and requires the exit code `code` and the same judgement.
fn compare(campaign: &str, settings: &[&str], bug: Option<Bug>, code: u8) {
    // Clients that stall skip the writes that need a repair.
    reserve(Load::Heavy);
    let path = top().join("tests/eventual").join(campaign);
    let bug_setting = format!("bug={}", bug.map_or("none".to_owned(), |bug| bug.to_string()));
    let settings = [settings, &[&bug_setting]].concat();
    let mut arguments = vec!["run", path.to_str().unwrap(), "--seed", "1"];
    arguments.extend(settings.iter().flat_map(|setting| ["--set", setting]));
    let place = TestDirectory::new();
    place.run(&arguments).expect_code(code.into());
    let real: RunReport = load_json(&RunDirectory::open(&place.latest()).verdict()).unwrap().unwrap();

    let simulated = Case { bug, ..Case::default() }.run(&load_plan(&path, &settings, 1).unwrap()).unwrap();
    assert_eq!(simulated.report.exit_code, code, "{:#?}", simulated.report.verdicts);
    assert_eq!(judgement(&simulated.report, bug), judgement(&real, bug));
    assert_eq!(simulated.effect.is_some(), bug.is_some());
}

#[test]
fn both_correct_stores_pass() {
    require!(python, fuse);
    compare("tuned.yaml", &[], None, 0);
}

#[test]
fn neither_store_converges_without_anti_entropy() {
    require!(python, fuse);
    compare("tuned.yaml", &[], Some(Bug::NoAntiEntropy), 3);
}

#[test]
fn neither_store_converges_if_repairs_skip_tombstones() {
    require!(python, fuse);
    compare("tuned.yaml", &[], Some(Bug::SyncSkipsTombstones), 3);
}

#[test]
fn both_stores_lose_writes_without_syncs() {
    require!(python, fuse);
    // A torn power cut may leave almost all writes on one of the disks.
    compare("tuned.yaml", &["power-cut.torn=false"], Some(Bug::NoFsync), 1);
}

#[test]
fn both_drivers_go_back_in_time_with_a_token_for_each_node() {
    require!(python);
    compare("sessions.yaml", &[], Some(Bug::TokenPerNode), 1);
}
