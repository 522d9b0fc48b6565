//! End-to-end tests of `hearsay shrink`: a stored run becomes a smaller plan that replays, and
//! errors explain their fix.

use std::fs;

use hearsay::plan::Plan;
use hearsay_tests::{ProcessOutput, TestDirectory};
use serde_json::Value;

#[test]
fn a_stored_run_becomes_a_small_plan_that_replays() {
    hearsay_tests::run_as_computation();
    let directory = TestDirectory::new();
    let ProcessOutput { code, .. } = directory.run(&["run", "stale-reads", "--sim", "--seed", "4"]);
    assert_eq!(code, Some(0));
    let ProcessOutput { code, stderr, .. } = directory.run(&["shrink", "store/latest"]);
    assert_eq!(code, Some(64));
    assert!(stderr.contains("there is nothing to shrink") && stderr.contains("help: use --model NAME"), "{stderr}");

    let arguments = ["shrink", "store/latest", "--checker", "monotonic-quorum-reads", "--budget", "10m"];
    let ProcessOutput { code, stdout, stderr, .. } = directory.run(&arguments);
    assert_eq!(code, Some(0), "{stdout}{stderr}");
    for expected in [
        "failure to reproduce: monotonic-quorum-reads: stale-read",
        "Shrunk plan",
        "partition",
        "no smaller plan was found",
    ] {
        assert!(stdout.contains(expected), "{expected}:\n{stdout}");
    }
    let replay = stdout.rsplit_once("replay: hearsay ").unwrap_or_else(|| panic!("no replay line:\n{stdout}")).1;
    let replay = replay.lines().next().unwrap().split(" (exit code").next().unwrap();
    let replay: Vec<&str> = replay.split(' ').collect();
    let ProcessOutput { code, stdout, stderr, .. } = directory.run(&[&replay[..], &["--json"]].concat());
    assert_eq!(code, Some(0), "{stdout}{stderr}");
    let report: Value = serde_json::from_str(&stdout).unwrap();
    let verdicts = report["verdicts"].as_array().unwrap();
    let result = verdicts.iter().find(|result| result["verdict"]["checker"] == "monotonic-quorum-reads").unwrap();
    assert_eq!(result["verdict"]["kinds"][0]["kind"], "stale-read", "{result}");

    // The shrunk plan is stored as a run inside the original run, and it cannot shrink further.
    let runs = fs::canonicalize(directory.path().join("store/latest/../")).unwrap();
    let shrunk_runs = fs::read_dir(runs).unwrap().flatten().map(|entry| entry.path().join("shrunk"));
    let shrunk_runs = shrunk_runs.filter(|path| path.exists()).collect::<Vec<_>>();
    for file in [
        "plan.yaml",
        "history.jsonl",
        "verdict.json",
        "report.txt",
        "report.html",
        "shrink.json",
        "shrink.txt",
        "replay.sh",
    ] {
        assert!(shrunk_runs[0].join(file).exists(), "{file} is missing in {}", shrunk_runs[0].display());
    }
    let plan = shrunk_runs[0].join("plan.yaml");
    let arguments = [
        "shrink",
        plan.to_str().unwrap(),
        "--checker",
        "monotonic-quorum-reads",
        "--budget=10m",
        "--json",
        "--out",
        "again",
    ];
    let ProcessOutput { code, stdout, stderr, .. } = directory.run(&arguments);
    assert_eq!(code, Some(0), "{stdout}{stderr}");
    let shrunk: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!((&shrunk["kept"], &shrunk["ended"]), (&0.into(), &"minimal".into()), "{shrunk}");
    assert_eq!(shrunk["before"], shrunk["after"]);
    let first = fs::read(&plan).unwrap();
    let second = fs::read(directory.path().join("again/plan.yaml")).unwrap();
    assert!(first == second, "shrinking does not change a minimal plan");
}

#[test]
fn shrink_errors_explain_the_fix() {
    hearsay_tests::run_as_computation();
    let directory = TestDirectory::new();
    let ProcessOutput { code, stderr, .. } = directory.run(&["shrink", "no-such/run"]);
    assert_eq!(code, Some(64));
    assert!(stderr.contains("no-such/run") && stderr.contains("help: "), "{stderr}");
    let ProcessOutput { code, stderr, .. } = directory.run(&["shrink", "x", "--budget", "60"]);
    assert_eq!(code, Some(64));
    assert!(stderr.contains("a duration with a unit"), "{stderr}");
    let ProcessOutput { code, .. } = directory.run(&["run", "stale-reads", "--sim", "--seed", "4"]);
    assert_eq!(code, Some(0));
    let ProcessOutput { code, stderr, .. } = directory.run(&["shrink", "store/latest", "--checker", "no-such"]);
    assert_eq!(code, Some(64));
    assert!(stderr.contains("no model `no-such`") && stderr.contains("monotonic-reads"), "{stderr}");
    // Without its faults, the plan no longer reproduces the failure of the run.
    let file = directory.path().join("store/latest/plan.yaml");
    let mut plan = Plan::load(&file).unwrap();
    plan.faults.clear();
    plan.save(&file).unwrap();
    let arguments = ["shrink", "store/latest", "--checker", "monotonic-reads", "--seeds", "2"];
    let ProcessOutput { code, stderr, .. } = directory.run(&arguments);
    assert_eq!(code, Some(2));
    assert!(
        stderr.contains("did not reproduce")
            && stderr.contains("any of 2 simulator seeds")
            && stderr.contains("help: "),
        "{stderr}"
    );
}
