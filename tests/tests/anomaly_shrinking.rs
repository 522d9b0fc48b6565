//! End-to-end tests of `hearsay shrink`: a stored run becomes a smaller plan that replays, and
//! errors explain their fix.

use std::fs;
use std::path::Path;
use std::process::Command;

use hearsay::plan::{Endpoint, Fault, PartitionShape, Phases, Plan, PlannedFault};
use hearsay_core::NodeId;
use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{program, require};
use serde_json::Value;

use crate::{soak, subjects};

/// Runs `hearsay` and returns its exit code, standard output and standard error.
fn hearsay(directory: &Path, arguments: &[&str]) -> (i32, String, String) {
    let mut command = Command::new(program());
    let output = command.current_dir(directory).args(arguments).output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code().unwrap(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn a_stored_run_becomes_a_small_plan_that_replays() {
    hearsay_tests::run_as_computation();
    let directory = tempfile::tempdir().unwrap();
    let (code, ..) = hearsay(directory.path(), &["run", "stale-reads", "--sim", "--seed", "4"]);
    assert_eq!(code, 0);
    let (code, _, stderr) = hearsay(directory.path(), &["shrink", "store/latest"]);
    assert_eq!(code, 64);
    assert!(stderr.contains("there is nothing to shrink") && stderr.contains("help: use --model NAME"), "{stderr}");

    let arguments = ["shrink", "store/latest", "--checker", "monotonic-quorum-reads", "--budget", "10m"];
    let (code, stdout, stderr) = hearsay(directory.path(), &arguments);
    assert_eq!(code, 0, "{stdout}{stderr}");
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
    let (code, stdout, stderr) = hearsay(directory.path(), &[&replay[..], &["--json"]].concat());
    assert_eq!(code, 0, "{stdout}{stderr}");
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
    let (code, stdout, stderr) = hearsay(directory.path(), &arguments);
    assert_eq!(code, 0, "{stdout}{stderr}");
    let shrunk: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!((&shrunk["kept"], &shrunk["ended"]), (&0.into(), &"minimal".into()), "{shrunk}");
    assert_eq!(shrunk["before"], shrunk["after"]);
    let (first, second) = (fs::read(&plan).unwrap(), fs::read(directory.path().join("again/plan.yaml")).unwrap());
    assert!(first == second, "shrinking does not change a minimal plan");
}

#[test]
fn shrink_errors_explain_the_fix() {
    hearsay_tests::run_as_computation();
    let directory = tempfile::tempdir().unwrap();
    let (code, _, stderr) = hearsay(directory.path(), &["shrink", "no-such/run"]);
    assert_eq!(code, 64);
    assert!(stderr.contains("no-such/run") && stderr.contains("help: "), "{stderr}");
    let (code, _, stderr) = hearsay(directory.path(), &["shrink", "x", "--budget", "60"]);
    assert_eq!(code, 64);
    assert!(stderr.contains("a duration with a unit"), "{stderr}");
    let (code, ..) = hearsay(directory.path(), &["run", "stale-reads", "--sim", "--seed", "4"]);
    assert_eq!(code, 0);
    let (code, _, stderr) = hearsay(directory.path(), &["shrink", "store/latest", "--checker", "no-such"]);
    assert_eq!(code, 64);
    assert!(stderr.contains("no model `no-such`") && stderr.contains("monotonic-reads"), "{stderr}");
    // Without its faults, the plan no longer reproduces the failure of the run.
    let file = directory.path().join("store/latest/plan.yaml");
    let mut plan = Plan::load(&file).unwrap();
    plan.faults.clear();
    plan.save(&file).unwrap();
    let arguments = ["shrink", "store/latest", "--checker", "monotonic-reads", "--seeds", "2"];
    let (code, _, stderr) = hearsay(directory.path(), &arguments);
    assert_eq!(code, 2);
    assert!(
        stderr.contains("did not reproduce")
            && stderr.contains("any of 2 simulator seeds")
            && stderr.contains("help: "),
        "{stderr}"
    );
}

/// The partition alone causes the stale read, so the other fault and operations must be removed.
#[test]
fn shrinking_on_real_processes_removes_irrelevant_faults_and_operations() {
    reserve(Load::Medium);
    let directory = tempfile::tempdir().unwrap();
    let (code, ..) = hearsay(directory.path(), &["run", "stale-reads", "--sim", "--seed", "4"]);
    assert_eq!(code, 0);

    let mut plan = Plan::load(&directory.path().join("store/latest/plan.yaml")).unwrap();
    let n = |number| Endpoint::Node(NodeId(number));
    let blocked = vec![(n(1), n(3)), (n(2), n(3)), (n(3), n(1)), (n(3), n(2))];
    let partition = Fault::Partition { shape: PartitionShape::IsolateOne, blocked };
    let slow = Fault::SlowDisk { nodes: vec![NodeId(2)], sync_ms: 5 };
    plan.faults = vec![
        PlannedFault { id: "f1".to_owned(), at_ms: 300, duration_ms: 1_900, fault: partition },
        PlannedFault { id: "f2".to_owned(), at_ms: 400, duration_ms: 1_700, fault: slow },
    ];

    let operations = [
        "700 c0 n1 write k1=1",
        "1200 c1 n1 read k1",
        "1700 c1 n3 read k1",
        "500 c2 n2 read k2",
        "900 c2 n2 write k2=2",
    ];
    plan.operations = operations.map(|text| text.parse().unwrap()).to_vec();
    plan.phases = Phases { warmup_ms: 300, faults_ms: 2_000, healed_ms: 300, ..plan.phases };

    assert_eq!(plan.validate(), [""; 0]);
    let file = directory.path().join("plan.yaml");
    plan.save(&file).unwrap();

    let arguments = ["shrink", "plan.yaml", "--real", "--checker", "monotonic-reads", "--budget", "2m", "--json"];
    let repeats = ["--repeats", if soak::is_quick() { "2" } else { "3" }];
    let (code, stdout, stderr) = hearsay(directory.path(), &[&arguments[..], &repeats].concat());
    assert_eq!(code, 0, "{stdout}{stderr}");

    let shrunk: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(shrunk["world"], "real", "{shrunk}");
    let small = Plan::load(&directory.path().join("shrunk/plan.yaml")).unwrap();
    assert_eq!((small.faults.len(), small.operations.len()), (1, 3), "{}", small.to_yaml());
    let script = fs::read_to_string(directory.path().join("shrunk/replay.sh")).unwrap();
    assert!(script.contains("run --plan") && !script.contains("--sim"), "{script}");

    let arguments =
        ["shrink", "plan.yaml", "--real", "--repeats", "2", "--needed", "3", "--checker", "monotonic-reads"];
    let (code, _, stderr) = hearsay(directory.path(), &arguments);
    assert_eq!(code, 64, "{stderr}");
    assert!(
        stderr.contains("--needed 3 is greater than --repeats 2")
            && stderr.contains("help: set --repeats to at least 3"),
        "{stderr}"
    );
}

#[test]
fn a_server_that_forgets_to_sync_is_found_by_power_cuts_and_shrunk() {
    require!(python, fuse);
    reserve(Load::Medium);

    let workdir = subjects::examples();
    let run = workdir.run(&["run", "unsynced.yaml", "--seed", "3"]);
    assert_eq!(run.code, Some(0), "{}{}", run.stdout, run.stderr);
    assert!(run.stdout.contains("\nverdict: as expected"), "{}", run.stdout);
    run.expect_output("linearizable violated violated").expect_output("unsynced on 1 node");
    // Commands that read stored runs also work on the run of a subject.
    workdir.run(&["check", "latest"]).expect_code(0);
    let page = fs::read_to_string(workdir.latest().join("report.html")).expect("the HTML report exists");
    assert!(page.contains("linearizable"));
    // A subject cannot be simulated, so the plan is shrunk on real processes.
    let shrunk = workdir.run(&["shrink", "latest", "--checker", "linearizable", "--budget", "10s", "--jobs", "3"]);
    assert_eq!(shrunk.code, Some(0), "{}{}", shrunk.stdout, shrunk.stderr);
    assert!(shrunk.stdout.contains("on real processes"), "{}", shrunk.stdout);
}
