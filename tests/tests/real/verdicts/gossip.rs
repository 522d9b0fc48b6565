//! The gossip workloads tell a correct system from a broken one, and report their figures.

use hearsay_tests::examples::run_gossip_example;
use hearsay_tests::reports::{assert_page_has, verdict};
use hearsay_tests::{TestDirectory, require};

#[test]
fn views_must_recover_after_a_partition() {
    require!(python);

    let (place, correct) = run_gossip_example("membership: {}", "", true);
    correct.expect_code(0).expect_output("time to detect a failure").expect_output("false suspicions");
    assert!(verdict(&place, "membership")["evidence"]["recover_max_ms"].is_number());
    assert_page_has(&place, "Reachable nodes that are missing from a view");
    let (place, broken) = run_gossip_example("membership: {}", "", false);
    broken.expect_code(3).expect_output("although both nodes are up");
    place.run(&["check", "store/latest"]).expect_code(3).expect_output("although both nodes are up");
}

#[test]
fn broadcasts_must_reach_every_node() {
    require!(python);

    let workload = "broadcast: {clients: 2, rate: 20, client_timeout: 10s}";
    let (place, correct) = run_gossip_example(workload, "expect: {broadcast: holds, convergence: holds}", true);
    correct.expect_code(0).expect_output("time until all nodes deliver: median");
    assert_page_has(&place, "Messages that a running node lacks");
    run_gossip_example(workload, "", false).1.expect_code(3).expect_output("never delivered message");
}

#[test]
fn a_silent_node_or_a_malformed_answer_is_unknown_and_a_corrupt_one_is_a_violation() {
    for (response, code, expected) in [
        (r#"{"fail": "busy"}"#, 2, "its last poll failed: busy"),
        (r#"{"ok": "5"}"#, 2, r#"returned "5""#),
        (r#"{"ok": "five"}"#, 1, "corrupt value"),
        (r#"{"corrupt": "5x"}"#, 1, "`5x`"),
    ] {
        let place = TestDirectory::new();
        let script = format!(
            r#"while read -r line; do case $line in *'"n2"'*read-local*) echo '{response}';; *) echo '{{"ok": null}}';; esac; done"#
        );
        place.file("client.sh", &script);
        place.file("subject.yaml", "subject: idle\nstart: [sleep, 600]\nclient: {program: [sh, client.sh]}\n");
        let rest = "phases: {warmup: 500ms, converge_within: 0s}\nexpect: {convergence: holds}";
        let workload = "workload: {register: {keys: 1, clients: 1, rate: 40, mix: {write: 1}, client_timeout: 10s}}";
        place.file("campaign.yaml", &format!("campaign: idle\nsubject: subject.yaml\n{workload}\n{rest}\n"));
        place.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(code).expect_output(expected);
    }
}

#[test]
fn the_own_node_runs_the_membership_workload() {
    let place = TestDirectory::new();
    let campaign = |cluster: &str, workload: &str| {
        let faults =
            "faults: {between: 2s, kinds: [partition: {shapes: [halves], for: 4s}, crash: {nodes: one, for: 4s}]}";
        let rest = format!("workload: {{membership: {{{workload}}}}}\nphases: {{warmup: 1s, faults: 15s}}\n{faults}");
        place.file("campaign.yaml", &format!("campaign: views\ncluster: {{nodes: 4, {cluster}}}\n{rest}\n"));
        place.run(&["run", "campaign.yaml", "--sim", "--seed", "1"])
    };
    for cluster in ["", "dissemination: {}"] {
        campaign(cluster, "detect_within: 3s").expect_code(0);
        let evidence = &verdict(&place, "membership")["evidence"];
        assert_eq!(evidence["failures_detected"], evidence["failures"], "{evidence}");
        // The nodes notice a partition after the default heartbeat timeout of 1.5 s.
        assert!((1_000.0..3_000.0).contains(&evidence["detect_max_ms"].as_f64().unwrap()), "{evidence}");
        assert_page_has(&place, "Failed nodes that are still in a view");
    }
    campaign("", "detect_within: 500ms").expect_code(3).expect_output("`detect_within` allows 0.5 s");
    place.run(&["shrink", "store/latest"]).expect_code(0).expect_output("undetected");

    let phases = "workload: {membership: {}}\nphases: {warmup: 1s}";
    place.file("real.yaml", &format!("campaign: views\ncluster: {{nodes: 2}}\n{phases}\n"));
    place.run(&["run", "real.yaml"]).expect_code(0).expect_output("every view contained all 2 members");
}
