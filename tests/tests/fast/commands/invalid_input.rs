//! Invalid arguments, campaigns and histories are refused with the reason.

use std::fs;

use hearsay_tests::examples::examples;
use hearsay_tests::{TestDirectory, small_campaign};

#[test]
fn an_invalid_campaign_is_rejected_with_its_position_before_anything_starts() {
    let faults = "  between: 1s\n  kinds: [partition: {shapes: [isolate-one], for: 2s}, crash: {nodes: all, for: 1s}]";
    let good = small_campaign(faults, "{faults: 10s}");
    let cases = [
        ("replication: 3", "replicaton: 3", "replication"),
        ("nodes: 3", "nodes: many", "nodes"),
        ("nodes: 3, replication: 3", "nodes: 2, replication: 3", "replication"),
        ("write_level: quorum", "write_level: 4", "write_level"),
        ("isolate-one", "isolate-two", "isolate-one"),
        ("crash:", "earthquake:", "crash"),
        ("monotonic-reads: holds", "monotonic-reads: yes", "holds"),
        ("convergence: holds", "convergance: holds", "convergence"),
        ("rate: 100", "rate: 0", "rate"),
    ];
    for (right, wrong, expected) in cases {
        let workdir = TestDirectory::new();
        assert!(good.contains(right), "the case `{right}` is out of date");
        workdir.file("bad.yaml", &good.replacen(right, wrong, 1));
        let ended = workdir.run(&["run", "bad.yaml"]);
        ended.expect_code(64).expect_output("bad.yaml:").expect_output(expected);
        assert!(!workdir.path().join("store").exists(), "{wrong}: something was started");
    }
    let workdir = TestDirectory::new();
    workdir.run(&["run", "no-such-campaign"]).expect_code(64).expect_output("help: run `hearsay list --all`");
    workdir.file("empty.yaml", "");
    workdir.run(&["run", "empty.yaml"]).expect_code(64);
    workdir.file("binary.yaml", "\u{0}\u{1}");
    workdir.run(&["run", "binary.yaml"]).expect_code(64);
}

#[test]
fn usage_errors_exit_with_code_64() {
    let workdir = TestDirectory::new();
    for arguments in [&["run"][..], &["frobnicate"], &["run", "quickstart", "--seed", "minus"], &["check"]] {
        workdir.run(arguments).expect_code(64);
    }
    workdir.run(&["check", "no-such-file"]).expect_code(64);
    workdir.run(&["--help"]).expect_code(0).expect_output("run");
    workdir.run(&["list"]).expect_code(0).expect_output("quickstart").expect_output("monotonic-reads");
    workdir.run(&["doctor"]).expect_code(0);
}

#[test]
fn a_broken_history_is_refused_with_its_line() {
    let workdir = TestDirectory::new();
    let event =
        "{\"index\":0,\"time\":5,\"type\":\"invoke\",\"process\":0,\"f\":\"read\",\"key\":\"k1\",\"value\":null}";
    workdir.file("history.jsonl", &format!("{event}\nnonsense\n{event}\n"));
    workdir.run(&["check", "history.jsonl"]).expect_code(64).expect_output("2");
    // The history of a crashed run ends in a partial line, which is accepted and reported.
    workdir.file("cut.jsonl", &format!("{event}\n{}", &event[..40]));
    let ended = workdir.run(&["check", "cut.jsonl", "--model", "monotonic-reads"]);
    ended.expect_code(2).expect_output("cut");
}

#[test]
fn simulation_and_ring_changes_without_commands_are_rejected_for_a_subject() {
    let workdir = examples();
    workdir.run(&["run", "python.yaml", "--sim"]).expect_code(64);
    let text = fs::read_to_string(workdir.path().join("synced.yaml")).expect("the file was written");
    let ring = text.replace("- crash: {nodes: one, for: 500ms}", "- retire: {for: 500ms}");
    assert_ne!(ring, text);
    workdir.file("ring.yaml", &ring);
    let refused = workdir.run(&["run", "ring.yaml"]);
    assert_eq!(refused.code, Some(64), "{}", refused.stderr);
    assert!(refused.stderr.contains("needs the subject's `leave` commands"), "{}", refused.stderr);
}
