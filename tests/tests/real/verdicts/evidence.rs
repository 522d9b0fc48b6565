//! A store that is slow to start, or whose restarts hide that it never repairs its replicas.

use std::fs;
use std::path::Path;

use hearsay_tests::{ProcessOutput, TestDirectory, require};
use serde_json::Value;

/// Returns a directory with the files of `tests/evidence`.
fn store() -> TestDirectory {
    let place = TestDirectory::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("evidence")).unwrap().map(Result::unwrap) {
        fs::copy(entry.path(), place.path().join(entry.file_name())).unwrap();
    }
    place
}

/// Runs one partition and one crash of all nodes, in the order that the planner chooses.
fn run(place: &TestDirectory, workload: &str, parameters: &str, options: &[&str]) -> ProcessOutput {
    let subject = if workload == "counter" { "set" } else { workload };
    place.file(
        "campaign.yaml",
        &format!(
            "campaign: slow\nsubject: {subject}.yaml\nparameters: {{{parameters}}}\n\
             workload: {{{workload}: {{keys: 2, clients: 3, rate: 20}}}}\n\
             phases: {{warmup: 1s, faults: 5s, healed: 1s, converge_within: 5s}}\n\
             faults: {{between: 300ms, kinds: [partition: {{shapes: halves, for: 3s}}, crash: {{nodes: all, for: 1s}}]}}\n"
        ),
    );
    place.run(&[&["run", "campaign.yaml", "--seed", "1"], options].concat())
}

#[test]
fn a_store_that_repairs_only_at_startup_fails_however_slowly_it_starts() {
    require!(python);

    for workload in ["register", "set"] {
        let place = store();
        run(&place, workload, "boot: '4', repair: '0'", &[]).expect_code(3);
        run(&place, workload, "boot: '4'", &[]).expect_code(0).expect_output("extended the run by");

        let report: Value = serde_json::from_slice(&fs::read(place.latest().join("verdict.json")).unwrap()).unwrap();
        assert!(report["coverage"]["models"][0]["opportunities"]["repair"].as_u64() > Some(0), "{report}");
        place.run(&["check", "store/latest"]).expect_code(0).expect_output("Opportunities to fail");
    }
}

#[test]
fn a_partition_waits_until_the_restarted_nodes_accept_writes() {
    require!(python);

    let place = store();
    run(&place, "register", "frozen: '6', repair: '0'", &[]).expect_code(3);
    run(&place, "register", "frozen: '6'", &[]).expect_code(0);
}

#[test]
fn the_probe_of_deletes_waits_until_the_cluster_accepts_writes() {
    require!(python);

    let place = store();
    let subject = fs::read_to_string(place.path().join("register.yaml")).unwrap();
    place.file("register.yaml", &subject.replace("deletes: permanent\n", ""));
    let output = place.run(&[
        "run",
        "register.yaml",
        "--set",
        "frozen=9",
        "--set",
        "faults=null",
        "--set",
        "phases={warmup: 2s}",
    ]);
    output.expect_code(0);
    assert!(!output.stdout.contains("Not tested: deletes"), "{}", output.stdout);
}

#[test]
fn read_repair_is_no_evidence_of_anti_entropy_in_a_set_or_a_counter() {
    require!(python);

    for workload in ["set", "counter"] {
        let place = store();
        run(&place, workload, "reads: repair, repair: '0'", &[]).expect_code(3);
        run(&place, workload, "reads: repair, repair: '0'", &["--set", "cold_keys=0"])
            .expect_code(0)
            .expect_output("Not tested: repair");

        // The first repair comes several seconds after the workload.
        run(&place, workload, "reads: repair, repair: '9'", &["--set", "converge_within=20s"]).expect_code(0);
    }
}

#[test]
fn the_standard_campaign_lowers_its_rate_for_a_store_with_slow_writes() {
    require!(python);

    let brief = ["--set", "faults=null", "--set", "phases={warmup: 2s}", "--set", "expect={regular: any}"];
    let command = [&["run", "register.yaml", "--seed", "1", "--set", "commit=0.2"], &brief[..]].concat();
    store().run(&command).expect_output("and a write");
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
    let cut = "faults.kinds=[power-cut: {nodes: one, for: 500ms, weight: 0}]";
    run(&place, "register", "durable: memory", &["--set", cut]).expect_code(2).expect_output("`storage: memory`");
}
