//! Runs on real nodes that meet a full disk, a signal or a crash, and the JSON output of a run.

use std::fs;
use std::process::Child;

use hearsay_tests::background::{expect_nothing_left, node_pids, start, wait_for_exit};
use hearsay_tests::{ProcessOutput, TestDirectory, small_campaign, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

const NO_FAULT_PHASES: &str = "{warmup: 2s, converge_within: 30s}";

#[test]
fn machine_readable_results_are_one_json_object() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    let ended = workdir.run(&["run", "small.yaml", "--seed", "7", "--json"]);
    let verdict: serde_json::Value = serde_json::from_str(&ended.stdout)
        .unwrap_or_else(|error| panic!("not one JSON object ({error}):\n{}\n{}", ended.stdout, ended.stderr));
    assert!(verdict.is_object());
}

#[test]
fn a_store_that_cannot_be_created_is_reported() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    workdir.file("store", "a file where the store should be");
    let ended = workdir.run(&["run", "small.yaml"]);
    assert!(matches!(ended.code, Some(64 | 70)), "{ended:?}");
    ended.expect_output("store");
    expect_nothing_left(&workdir);
}

#[test]
fn a_full_disk_ends_the_run_and_the_history_stays_readable() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", "{warmup: 120s}"));
    fs::create_dir(workdir.path().join("store")).expect("the directory can be created");
    // The store is a private file system that disappears with the shell. Another process fills it
    // once the history has begun.
    let script = "mount -t tmpfs -o size=16m none store || exit; \"$0\" run small.yaml --seed 7 & \
                  for _ in $(seq 1200); do [ -s store/latest/history.jsonl ] && break; sleep 0.1; done; \
                  cat /dev/zero >store/filler 2>/dev/null; wait $!; code=$?; cp store/latest/history.jsonl* .; exit $code";
    let user = if nix::unistd::geteuid().is_root() { "-m" } else { "-Urm" };
    let output = std::process::Command::new("unshare")
        .args([user, "sh", "-c", script])
        .arg(hearsay_tests::program())
        .current_dir(workdir.path())
        .output()
        .expect("unshare is installed");
    let ended = ProcessOutput::from(output);
    assert!(matches!(ended.code, Some(1 | 70)), "{ended:?}");
    let combined_output = format!("{}{}", ended.stdout, ended.stderr).to_lowercase();
    assert!(combined_output.contains("no space left") || combined_output.contains("full"), "{ended:?}");
    expect_nothing_left(&workdir);
    let checked = workdir.run(&["check", "history.jsonl", "--model", "monotonic-reads"]);
    assert!(matches!(checked.code, Some(0 | 2)), "{checked:?}");
}

/// Starts a run and returns once its workload has ended. The replicas then differ for a minute,
/// because nothing repairs the crashed node.
fn waiting_for_convergence(workdir: &TestDirectory) -> Child {
    let faults = "  between: 300ms\n  kinds:\n    - crash: {nodes: one, for: 1s}";
    let campaign = small_campaign(faults, "{warmup: 500ms, faults: 2s, healed: 500ms, converge_within: 60s}");
    let campaign = campaign.replace("merkle_interval: 500ms", "merkle_interval: 0s").replace("keys: 8", "keys: 1000");
    workdir.file("small.yaml", &campaign);
    let child = start(workdir, &["run", "small.yaml", "--seed", "7"]);
    wait_for("the end of the load", || workdir.path().join("store/latest/phases.json").exists().then_some(()));
    child
}

#[test]
fn the_wait_for_convergence_can_be_interrupted() {
    let workdir = TestDirectory::new();
    let child = waiting_for_convergence(&workdir);
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).expect("the signal can be sent");
    wait_for_exit(child).expect_code(2).expect_output("the run was interrupted");
    expect_nothing_left(&workdir);
}

#[test]
fn a_node_that_dies_after_the_load_is_named() {
    let workdir = TestDirectory::new();
    let child = waiting_for_convergence(&workdir);
    let victim = *node_pids(&workdir).first().expect("nodes are running");
    kill(Pid::from_raw(victim), Signal::SIGABRT).expect("the node is running");
    wait_for_exit(child).expect_output("exited unexpectedly");
    expect_nothing_left(&workdir);
}
