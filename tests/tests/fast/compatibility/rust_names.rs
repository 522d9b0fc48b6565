//! Uses every Rust name that the manual shows. `checkers/examples/stack.rs` uses those of a custom model.

use std::future::Pending;
use std::path::Path;

use hearsay::engine::Records;
use hearsay::engine::judge::{judge_run, options_of};
use hearsay::plan::Plan;
use hearsay::store::{RunDirectory, load_case};
use hearsay_checkers::import::{ImportOptions, Settings, read_recording};
use hearsay_checkers::{Case, CheckOptions, Judgement, judge};
use hearsay_tests::TestDirectory;

#[test]
fn a_program_runs_a_campaign() {
    let workdir = TestDirectory::new();
    let report = hearsay::testing::run_campaign_with(workdir.hearsay(&[]), "quickstart", &["--sim"]).unwrap();
    assert_eq!(report.exit_code, 0, "{}", hearsay::report::render(&report));

    let campaign = hearsay::campaign::load("quickstart").unwrap();
    let plan = hearsay::plan::make_plan(&campaign, 1);
    let run = hearsay::sim::simulate(&plan, hearsay::sim::Settings::default());
    assert_eq!(run.build_report(&plan, String::new(), String::new()).exit_code, 0);
}

#[test]
fn a_program_checks_a_history() {
    let history = "0 :invoke :add 1\n0 :ok :add 1\n0 :invoke :read nil\n0 :ok :read []\n";
    let recording = read_recording(history.as_bytes(), &ImportOptions::default()).unwrap();
    let case = Case { recording: Some(recording), ..Case::default() };
    assert_eq!(judge(&case, &["set"], &CheckOptions::default()).unwrap()[0].judgement, Judgement::Violated);
}

#[test]
fn a_program_checks_a_stored_run() {
    let run = RunDirectory::open(&Path::new(env!("CARGO_MANIFEST_DIR")).join("released/run"));
    let plan = Plan::load(&run.plan()).unwrap();
    let case = load_case(run.path()).unwrap();
    let records = Records::load(&run).unwrap();
    let options = |model: &str| options_of(&plan, u64::MAX, model);
    let verdicts = judge_run((&plan, &case, &records), &plan.expect, &options, &[]).unwrap();
    assert!(verdicts.iter().any(|judged| judged.verdict.judgement == Judgement::Holds));
}

/// The names that need a cluster or a program only have to compile.
const _: fn() = || {
    let _ = |path: &str| hearsay::testing::run_campaign(path, &[]);
    let _ = |config: hearsay_node::config::NodeConfig, stop: Pending<()>| hearsay_node::node::run(config, stop);
    let _ = hearsay_node::client::ClientEndpoint::connect;
    let _ = Settings::interpret_for_built_in_models;
};
