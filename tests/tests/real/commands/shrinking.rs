//! Tests `hearsay shrink` on real processes.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use hearsay::plan::{Endpoint, Fault, PartitionShape, Phases, Plan, PlannedFault};
use hearsay_core::NodeId;
use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::examples::examples;
use hearsay_tests::{ProcessOutput, TestDirectory, require};
use serde_json::Value;

/// The partition alone causes the stale read, so the other fault and operations must be removed.
#[test]
fn shrinking_on_real_processes_removes_irrelevant_faults_and_operations() {
    reserve(Load::Medium);
    let directory = TestDirectory::new();
    let ProcessOutput { code, .. } = directory.run(&["run", "stale-reads", "--sim", "--seed", "4"]);
    assert_eq!(code, Some(0));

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
    let repeats = ["--repeats", if hearsay_soak::is_quick() { "2" } else { "3" }];
    let ProcessOutput { code, stdout, stderr, .. } = directory.run(&[&arguments[..], &repeats].concat());
    assert_eq!(code, Some(0), "{stdout}{stderr}");

    let shrunk: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(shrunk["world"], "real", "{shrunk}");
    let small = Plan::load(&directory.path().join("shrunk/plan.yaml")).unwrap();
    assert_eq!((small.faults.len(), small.operations.len()), (1, 3), "{}", small.to_yaml());
    let script = fs::read_to_string(directory.path().join("shrunk/replay.sh")).unwrap();
    assert!(script.contains("run --plan") && !script.contains("--sim"), "{script}");

    let arguments =
        ["shrink", "plan.yaml", "--real", "--repeats", "2", "--needed", "3", "--checker", "monotonic-reads"];
    let ProcessOutput { code, stderr, .. } = directory.run(&arguments);
    assert_eq!(code, Some(64), "{stderr}");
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

    let workdir = examples();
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
    let result: Value = serde_json::from_str(&workdir.read("store/latest/shrunk/shrink.json")).unwrap();
    assert_eq!(result["world"], "real");

    // Ctrl-C keeps the first scenario that fails, and removes the temporary runs.
    let temporary = TestDirectory::new();
    let mut command = workdir.hearsay(&["shrink", "latest", "--checker", "linearizable", "--out", "interrupted"]);
    command.env("TMPDIR", temporary.path()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(progress.any(|line| line.contains("steps with")));
    super::matrix::signal("INT", &[child.id() as i32]);
    let rest = Vec::from_iter(progress);
    assert_eq!(child.wait().unwrap().code(), Some(0), "{rest:?}");
    assert!(workdir.read("interrupted/scenario.yaml").contains("power-cut"));
    assert_eq!(fs::read_dir(temporary.path()).unwrap().count(), 0);
}
