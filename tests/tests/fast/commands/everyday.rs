//! Tests of everyday use: common flags, expectations and the management of stored runs.

use hearsay_tests::{TestDirectory, small_campaign};
use serde_json::Value;

const NO_FAULT_PHASES: &str = "{warmup: 1s, converge_within: 30s}";

#[test]
fn verbosity_flags_control_the_output() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    let run = |flags: &[&str]| {
        let output = workdir.run(&[&["run", "small.yaml", "--sim", "--seed", "1"], flags].concat());
        output.expect_code(0);
        output.stdout
    };
    let quiet = run(&["-q"]);
    let normal = run(&[]);
    let verbose = run(&["-v"]);
    assert!(quiet.lines().count() == 1 && quiet.starts_with("verdict: as expected"), "{quiet}");
    assert!(normal.lines().count() <= 25 && normal.lines().all(|line| line.len() <= 100), "{normal}");
    assert!(normal.contains("\ndetails: hearsay show ") && !normal.contains("coverage probes"), "{normal}");
    assert!(verbose.contains("; not hit: "), "{verbose}");
}

#[test]
fn json_lists_shell_completions_and_man_pages_are_generated() {
    let workdir = TestDirectory::new();
    let listed = workdir.run(&["list", "--json"]);
    let listed: Value = serde_json::from_str(&listed.expect_code(0).stdout).expect("the output is one JSON object");
    assert!(listed["faults"].as_array().is_some_and(|faults| faults.iter().any(|fault| fault["name"] == "bit-rot")));
    for (topic, name) in [("campaigns", "hints"), ("subjects", "etcd"), ("models", "causal"), ("workloads", "queue")] {
        workdir.run(&["list", topic]).expect_code(0).expect_output(name);
    }
    for shell in ["bash", "zsh", "fish"] {
        workdir.run(&["completions", shell]).expect_code(0).expect_output("shrink");
    }
    std::fs::create_dir(workdir.path().join("man")).expect("the directory can be created");
    workdir.run(&["manual", "man"]).expect_code(0);
    let page = std::fs::read_to_string(workdir.path().join("man/hearsay-run.1")).expect("each command has a man page");
    assert!(page.contains("seeds"), "{page}");
    workdir.run(&["manual", "no-such-folder"]).expect_code(70).expect_output("no-such-folder");
}

#[test]
fn stored_runs_are_listed_named_and_pruned() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    workdir.file(
        "strict.yaml",
        &small_campaign("", NO_FAULT_PHASES).replace("convergence: holds", "convergence: violated"),
    );
    for (campaign, code) in [("small.yaml", 0), ("strict.yaml", 1), ("small.yaml", 0), ("small.yaml", 0)] {
        workdir.run(&["run", campaign, "--sim", "--seed", "1"]).expect_code(code);
    }

    for arguments in
        [&["check", "latest"][..], &["check", "store/latest/plan.yaml"], &["run", "--sim", "--plan", "latest"]]
    {
        workdir.run(arguments).expect_code(0);
    }

    let runs = |flags: &[&str]| -> Value {
        let output = workdir.run(&[&["runs", "--json"], flags].concat());
        serde_json::from_str(&output.expect_code(0).stdout).expect("the output is one JSON object")
    };
    let count = |result: &Value, field: &str| result[field].as_array().map_or(0, Vec::len);
    assert_eq!((count(&runs(&[]), "runs"), count(&runs(&["--failures"]), "runs")), (5, 1));

    std::fs::create_dir_all(workdir.path().join("store/small/notes-1")).expect("the directory can be created");
    let pruned = runs(&["--keep", "1", "--keep-failures"]);
    assert_eq!((count(&pruned, "runs"), count(&pruned, "removed")), (2, 3), "{pruned}");
    assert!(workdir.path().join("store/small/notes-1").exists(), "pruning removes only runs");

    workdir.run(&["runs", "--store", "elsewhere"]).expect_code(64).expect_output("cannot read the store elsewhere");
    workdir.run(&["runs", "--store", "store"]).expect_code(0).expect_output("2 runs");
    workdir.run(&["runs"]).expect_code(0).expect_output("2 runs").expect_output("VIOLATION");

    runs(&["--keep", "0"]);
    assert!(!workdir.path().join("store/latest").is_symlink(), "the dangling link is removed");
}

#[test]
fn a_stored_run_is_run_and_reported_by_each_of_its_names() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", "{warmup: 2s}"));
    workdir.run(&["run", "small.yaml", "--sim", "--seed", "77"]).expect_code(0);
    for name in ["latest", "store/latest", "store/latest/plan.yaml"] {
        workdir.run(&["run", name, "--sim", "--junit", "junit.xml"]).expect_code(0).expect_output("seed 77");
        workdir.run(&["report", name]).expect_code(0).expect_output("report.html");
    }
    workdir.run(&["run", "latest"]).expect_code(0).expect_output("seed 77");
    workdir.run(&["run", "latest", "--sim", "--seeds", "2"]).expect_code(64).expect_output("the plan of a single run");
}

#[test]
fn a_missing_expected_violation_fails_the_run() {
    let workdir = TestDirectory::new();
    let campaign = small_campaign("", NO_FAULT_PHASES);
    workdir.file("small.yaml", &campaign.replace("monotonic-reads: holds", "monotonic-reads: violated"));
    workdir.run(&["run", "small.yaml", "--sim", "--seed", "7"]).expect_code(1);
}
