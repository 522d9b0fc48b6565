//! The stored plan and the reports say what a run has tested. The simulated subject tests the waits and the repairs.

use std::fs;
use std::path::Path;

use hearsay_tests::{TestDirectory, require};

/// Returns a directory with the files of `tests/evidence`.
fn store() -> TestDirectory {
    let place = TestDirectory::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("evidence")).unwrap().map(Result::unwrap) {
        fs::copy(entry.path(), place.path().join(entry.file_name())).unwrap();
    }
    place
}

#[test]
fn the_standard_campaign_lowers_its_rate_for_a_slow_store_and_stores_that_plan() {
    require!(python);

    let place = store();
    let brief = ["--set", "faults=null", "--set", "phases={warmup: 2s}", "--set", "expect={regular: any}"];
    let command = [&["run", "register.yaml", "--seed", "1", "--set", "latency=0.05"], &brief[..]].concat();
    let note = "so the workload was fitted to";
    place.run(&command).expect_output(note);

    let plan = fs::read_to_string(place.latest().join("plan.yaml")).unwrap();
    assert!(plan.contains("read_ms: ") && !plan.contains("rate_per_s: 100"), "{plan}");
    place.run(&["run", "store/latest"]).expect_output(note);
    assert_eq!(fs::read_to_string(place.latest().join("plan.yaml")).unwrap(), plan);

    place.run(&[&command[..], &["--set", "rate=100"]].concat());
    assert!(fs::read_to_string(place.latest().join("plan.yaml")).unwrap().contains("rate_per_s: 100"));
}

#[test]
fn a_node_that_never_starts_is_an_error_of_the_setup() {
    require!(python);

    store().run(&["run", "never-starts.yaml"]).expect_code(70).expect_output("the cluster did not start");
}

#[test]
fn every_report_names_a_promised_workload_that_did_not_run() {
    require!(python);

    let place = store();
    let brief = ["--seed", "1", "--set", "faults=null", "--set", "phases={warmup: 2s, converge_within: 2s}"];
    let gap = "the promises for `counter`";
    place.run(&[&["run", "two-promises.yaml"], &brief[..]].concat()).expect_code(0).expect_output(gap);
    for name in ["verdict.json", "report.html"] {
        assert!(fs::read_to_string(place.latest().join(name)).unwrap().contains(gap), "{name}");
    }

    let batch = ["run", "two-promises.yaml", "--seeds", "1", "--junit", "junit.xml"];
    place.run(&[&batch, &brief[..]].concat()).expect_code(0).expect_output(gap);
    assert!(fs::read_to_string(place.path().join("junit.xml")).unwrap().contains(gap));

    place
        .run(&[&["run", "two-promises.yaml:set"], &brief[..]].concat())
        .expect_code(0)
        .expect_output("two-promises-set");
    let each = place.run(&[&["run", "two-promises.yaml:all"], &brief[..]].concat());
    each.expect_output("two-promises-set").expect_output("two-promises-counter");
    place.run(&["run", "two-promises.yaml:queue"]).expect_code(64).expect_output("set, counter");
}

#[test]
fn a_power_cut_of_a_store_without_files_names_the_key_that_omits_it() {
    require!(python);

    let place = store();
    place.file(
        "campaign.yaml",
        "campaign: cut\nsubject: register.yaml\nparameters: {durable: memory}\n\
         workload: {register: {keys: 2, clients: 3, rate: 20}}\n\
         phases: {warmup: 1s, faults: 5s, healed: 1s, converge_within: 5s}\n\
         faults: {between: 300ms, kinds: [power-cut: {nodes: one, for: 500ms, weight: 0}]}\n",
    );
    place.run_line("run campaign.yaml --seed 1").expect_code(2).expect_output("`storage: memory`");
}
