//! End-to-end tests of the `clock` and `leave` faults on real processes.
//!
//! These tests need the prerequisites that `hearsay doctor` checks.

use hearsay_tests::{TestDirectory, small_campaign};

const PHASES: &str = "{warmup: 1s, faults: 14s, healed: 1s, converge_within: 30s}";

/// Returns the records of `faults.jsonl`, which contain the evidence for every fault.
fn evidence(workdir: &TestDirectory) -> Vec<serde_json::Value> {
    let text = std::fs::read_to_string(workdir.latest().join("faults.jsonl")).expect("the fault log exists");
    text.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect()
}

#[test]
fn clock_skew_loses_later_writes_and_is_reported() {
    let workdir = TestDirectory::new();
    let faults = "  between: [300ms, 500ms]\n  kinds:\n    \
                  - clock: {nodes: one, offset: [-2s, -1s], drift: 300ppm, for: 4s, at_least: 2}";
    let campaign = small_campaign(faults, PHASES)
        .replace("cluster: {", "cluster: {skew_protection: false, ")
        .replace("monotonic-reads: holds\n  monotonic-quorum-reads", "monotonic-quorum-reads")
        .replace("acknowledged-writes: holds", "linearizable: violated\n  acknowledged-writes: any");
    workdir.file("small.yaml", &campaign);
    let output = workdir.run(&["run", "small.yaml", "--seed", "7"]);
    output.expect_code(0).expect_output("nodes reported a skew of up to").expect_output("clocks restored");
    let lines = evidence(&workdir);
    let injection = lines.iter().find(|line| line["step"] == "inject").expect("a fault was injected");
    let numbers = injection["evidence"]["numbers"].as_object().expect("the evidence has numbers");
    let skew_us =
        numbers.iter().find(|(name, _)| name.ends_with("_off_us")).expect("the evidence has the clock offset").1;
    assert!(skew_us.as_u64().is_some_and(|skew_us| (900_000..2_100_000).contains(&skew_us)), "{injection}");
    assert!(lines.iter().any(|line| line["step"] == "proven"), "{lines:#?}");
}

#[test]
fn nodes_leave_gracefully_and_rejoin_with_their_disk_or_an_empty_one() {
    let workdir = TestDirectory::new();
    let faults = "  between: [300ms, 500ms]\n  kinds:\n    - leave: {nodes: [one, all], for: 1s}\n    \
                  - leave: {nodes: one, join: empty, for: 1s, quiet: 2s, weight: 0}";
    workdir.file("small.yaml", &small_campaign(faults, PHASES));
    let output = workdir.run(&["run", "small.yaml", "--seed", "7"]);
    output.expect_code(0).expect_output("shut down on request").expect_output("rejoined with an empty disk");
    let logs: String = (1..=3)
        .map(|node| {
            std::fs::read_to_string(workdir.latest().join(format!("logs/n{node}.log"))).expect("the log is accessible")
        })
        .collect();
    assert!(logs.contains("in-flight requests before shutting down") && !logs.contains("ERROR"), "{logs}");
}
