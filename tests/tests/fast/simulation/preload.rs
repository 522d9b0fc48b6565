//! Simulated runs that start with data.

use hearsay::plan::Plan;
use hearsay_tests::TestDirectory;
use hearsay_tests::reports::preload_facts;

const WIPE: &str = "wipe: {target: n2, for: 200ms, quiet: 0s, weight: 0}";

#[test]
fn a_simulated_run_counts_the_faults_that_hit_a_transfer() {
    let place = TestDirectory::new();
    let count = |settings: &str| {
        place
            .run_line(&format!("run large-transfers --sim --seed 1 --set preload.keys=2000 {settings}"))
            .expect_code(0);
        preload_facts(&place)["faults_during_transfers"].as_array().expect("the faults are a list").len()
    };
    assert!(count("--set merkle_bytes_per_s=20000") > 0);
    assert_eq!(count("--set merkle_bytes_per_s=0 --set join.for=3s"), 0);
}

#[test]
fn shrinking_reduces_the_preload() {
    let place = TestDirectory::new();
    let campaign = format!(
        "campaign: single\ncluster: {{nodes: 2, replication: 1}}\npreload: {{keys: 2000}}\n\
         workload: {{register: {{keys: 2, clients: 1, rate: 10}}}}\nphases: {{faults: 2s, converge_within: 1s}}\n\
         faults: {{between: 500ms, kinds: [{WIPE}]}}\nexpect: {{preload: holds}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place.run_line("run campaign.yaml --sim --seed 1").expect_code(1).expect_output("Lost keys");
    let shrunk = place.run_line("shrink store/latest --json");
    let shrunk: serde_json::Value = serde_json::from_str(&shrunk.stdout).expect("the output is JSON");
    let directory = place.path().join(shrunk["directory"].as_str().expect("the directory is named"));
    let plan = Plan::load(&directory.join("plan.yaml")).expect("the plan loads");
    assert!(plan.preload.is_some_and(|preload| preload.keys <= 20), "{:?}", plan.preload);
}

#[test]
fn an_impossible_preload_is_refused() {
    let place = TestDirectory::new();
    for (setting, message) in [
        ("preload.sample=5", "remove `sample`"),
        ("preload.value_bytes=30000", "limit of 2 GiB"),
        ("preload.keys=10000001", "10000000"),
    ] {
        place.run_line(&format!("run million-keys --sim --set {setting}")).expect_code(64).expect_output(message);
    }
}
