//! Tests the boundaries of the node's guarantees in the simulator. Inside a boundary, every guaranteed
//! model holds. Beyond it, the model is not guaranteed, and a run shows why.

use std::process::Command;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{TestDirectory, program};
use serde_json::Value;

const TIMING: &str = "request_timeout: 500ms, heartbeat_interval: 150ms, heartbeat_timeout: 450ms";

/// Returns a campaign that expects all of its guarantees.
fn campaign(cluster: &str, workload: &str, faults: &str) -> String {
    format!(
        "campaign: boundary\ncluster: {{{cluster}, {TIMING}}}\nworkload: {{{workload}}}\n\
         phases: {{warmup: 500ms, faults: 9s, healed: 2s}}\n\
         faults: {{between: 200ms, max_concurrent: 3, {faults}}}\nexpect: all-guarantees\n"
    )
}

/// Simulates seeds until one fails, asserts the exit code, and returns the output.
fn assert_exit(code: i32, campaign: &str, arguments: &str) -> String {
    reserve(Load::Medium);
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("campaign.yaml"), campaign).unwrap();
    let arguments = format!("run campaign.yaml --sim --seed 1 --jobs 1 --stop-after 1 {arguments}");
    let output = Command::new(program()).current_dir(&directory).args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{campaign}{text}");
    text
}

/// Asserts that `model` can be violated and is not expected to hold, and that the guarantees hold.
fn assert_not_guaranteed(model: &str, campaign: &str) {
    let expect = hearsay::campaign::parse("campaign.yaml", campaign).unwrap().expect;
    assert!(expect.get(model).is_none_or(|verdict| verdict.to_string() == "any"), "{expect:?}");
    let text = assert_exit(1, campaign, &format!("--seeds 60 --set expect.{model}=holds"));
    assert!(text.contains(&format!("{model} violated")), "{text}");
    assert_exit(0, campaign, "--seeds 2");
}

#[test]
fn skew_beyond_the_grace_period_breaks_monotonic_reads_of_deleted_keys() {
    let workload = "register: {keys: 30, mix: {read: 60, write: 25, delete: 15}}";
    let faults = "kinds: [clock: {nodes: one, offset: 15m, for: 5s}, partition: {shapes: bridge, for: 2s}]";
    let unprotected = "nodes: 3, tombstone_grace: 10m, tombstone_expiry: timed, skew_protection: false";
    assert_not_guaranteed("monotonic-quorum-reads", &campaign(unprotected, workload, faults));
    let inside = campaign("nodes: 3, tombstone_grace: 16m", workload, faults);
    assert_exit(0, &inside, "--seeds 3 --set expect.monotonic-quorum-reads=holds");
}

#[test]
fn expiring_fallback_copies_lose_acknowledged_writes() {
    let cluster = "nodes: 6, replication: 2, sloppy: true, tombstone_grace: 2s";
    let workload = "register: {keys: 20, key_life: 1s}";
    let faults = "kinds: [partition: {shapes: random-halves, for: 8s}]";
    assert_not_guaranteed("acknowledged-writes", &campaign(cluster, workload, faults));
}

#[test]
fn a_lost_replica_that_is_never_repaired_answers_no_final_read() {
    let workload = "register: {keys: 20, rate: 60, read_level: one, write_level: quorum}";
    let faults = "kinds: [crash: {nodes: one, for: 1s}], lasting: [partition: {target: n1, from: [n3, n4]}]";
    assert_exit(0, &campaign("nodes: 5, replication: 3", workload, faults), "--seeds 4");
}

#[test]
fn a_fast_clock_orders_a_write_before_its_read() {
    let faults = "kinds: [clock: {nodes: one, offset: 2s, for: 3s}]";
    let cluster = "nodes: 3, skew_protection: false";
    assert_not_guaranteed("writes-follow-reads", &campaign(cluster, "register: {keys: 2}", faults));
}

#[test]
fn a_wrong_clock_loses_acknowledged_writes_only_without_the_protection() {
    let workload = "register: {keys: 10, key_life: 1s, mix: {read: 40, write: 50, delete: 10}}";
    for offset in ["15m", "-15m"] {
        let faults = format!(
            "kinds: [clock: {{nodes: one, offset: {offset}, for: 3s}}, partition: {{shapes: halves, for: 2s}}]"
        );
        let campaign = campaign("nodes: 5", workload, &faults);
        let arguments = "--seeds 3 --set expect.acknowledged-writes=holds";
        assert_exit(0, &campaign, arguments);
        assert_exit(1, &campaign, &format!("{arguments} --set cluster.skew_protection=false"));
    }
}

#[test]
fn raised_timestamps_break_no_guarantee_at_any_level() {
    let faults = "kinds: [clock: {nodes: one, offset: 2s, for: 3s}, links: {jitter: 40ms, for: 5s}]";
    for level in ["one", "quorum"] {
        let workload =
            format!("register: {{keys: 2, key_life: 2s, mix: {{read: 60, write: 40}}, write_level: {level}}}");
        assert_exit(0, &campaign("nodes: 3", &workload, faults), "--seeds 10");
    }
}

#[test]
fn a_sticky_client_forgets_unrepaired_reads_of_other_replicas() {
    let workload = "register: {keys: 10, sticky: 6, rate: 150, read_level: two, write_level: one}";
    let faults = "kinds: [partition: {shapes: [isolate-one, bridge], for: 1s}]";
    assert_not_guaranteed("monotonic-reads", &campaign("nodes: 3, read_repair: none", workload, faults));
}

#[test]
fn read_repair_waits_for_the_primary_replicas() {
    let workload = "register: {keys: 2, clients: 16, rate: 200, mix: {read: 80, write: 20}, read_primaries: 2, write_primaries: 2}";
    let faults = "kinds: [partition: {shapes: [majorities-ring, bridge], for: 3s}, \
                  links: {jitter: 80ms, distribution: pareto, for: 8s}]";
    assert_exit(0, &campaign("nodes: 5, sloppy: true, speculative_delay: 5ms", workload, faults), "--seeds 15");
}

#[test]
fn a_returning_node_restores_no_removed_element() {
    let campaign = "campaign: returning\ncluster: {nodes: 3, conflict: dcc}\n\
                    workload: {set: {keys: 8, clients: 12, mix: {read: 20, add: 40, remove: 40}}}\n\
                    phases: {warmup: 1s, faults: 6s, healed: 4s}\n\
                    faults: {between: 1s, spares: 1, kinds: [replace-and-return: {for: 4s}]}\n";
    assert_exit(0, campaign, "--seeds 6 --set expect.removals=holds");
}

#[test]
fn broadcasts_are_checked_up_to_the_limit_and_refused_beyond_it() {
    let campaign = "campaign: many\ncluster: {nodes: 2, dissemination: {}}\nphases: {warmup: 10s}\n\
                    workload: {broadcast: {clients: 8, rate: 3000}}\nexpect: {broadcast: holds, convergence: holds}\n";
    assert_exit(0, campaign, "--seeds 1");
    assert!(assert_exit(64, campaign, "--seeds 1 --set rate=3001").contains("up to 30000 broadcasts"));
}

#[test]
fn the_command_expresses_each_condition() {
    for (arguments, model, standing) in [
        ("--read quorum", "writes-follow-reads", "while-clocks-agree"),
        ("--skew 1ms", "writes-follow-reads", "not-promised"),
        ("--skew 9d", "monotonic-reads", "promised"),
        ("--skew 9d --outage 1d", "monotonic-reads", "promised"),
        ("--skew 9d --outage 1d --tombstone-expiry timed", "monotonic-reads", "not-promised"),
        ("--skew 11d", "monotonic-reads", "not-promised"),
        ("--skew 1h", "acknowledged-writes", "promised"),
        ("--skew 1h --no-skew-protection", "acknowledged-writes", "not-promised"),
        ("--skew 1h --write one", "acknowledged-writes", "not-promised"),
        ("--skew 1h --lost-disks", "acknowledged-writes", "not-promised"),
        ("--skew 1ms", "acknowledged-writes", "not-promised"),
        ("--outage 11d", "convergence", "promised"),
        ("--skew 11d --no-deletes", "monotonic-reads", "promised"),
        ("--merkle-interval 1h --tombstone-grace 2h --tombstone-expiry timed", "convergence", "not-promised"),
        ("--outage 11d --no-deletes --sloppy --nodes 4", "convergence", "promised"),
        ("--outage 11d --no-deletes --sloppy --nodes 5", "convergence", "not-promised"),
        ("--outage 11d --no-deletes --sloppy --lost-disks", "convergence", "not-promised"),
        ("--outage 11d --no-deletes --hints coordinator --write any", "convergence", "not-promised"),
        ("--outage 11d --sloppy --nodes 5 --conflict dcc", "convergence", "promised"),
        ("--nodes 3 --sloppy", "monotonic-reads", "promised"),
        ("--nodes 3 --sloppy --ring-changes", "monotonic-reads", "not-promised"),
        ("--read one --write all --lost-disks", "regular", "while-clocks-agree"),
        ("--read one --write all --returning-nodes", "regular", "not-promised"),
        ("--read one --conflict dcc --returning-nodes", "convergence", "not-promised"),
        ("--read one --conflict dcc --returning-nodes", "set", "promised"),
        ("--conflict dcc --returning-nodes", "convergence", "promised"),
        ("--backup-age 1h", "regular", "not-promised"),
        ("--backup-age 1h", "monotonic-reads", "not-promised"),
        ("--backup-age 1h", "convergence", "promised"),
        ("--backup-age 1h --write one", "convergence", "not-promised"),
        ("--backup-age 1h --write all", "regular", "while-clocks-agree"),
        ("--backup-age 1h --replication 4", "monotonic-reads", "promised"),
        ("--backup-age 11d", "convergence", "not-promised"),
        ("--backup-age 11d --conflict dcc", "convergence", "promised"),
        ("--backup-age 1h --conflict dcc --ring-changes", "convergence", "promised"),
        ("--conflict dcc --returning-nodes --read-repair none", "convergence", "not-promised"),
        ("--conflict dcc --lost-disks", "set-full", "promised"),
        ("--conflict dcc --lost-disks --read one", "set-full", "not-promised"),
        ("--conflict dcc --lost-disks --read-repair async", "set-full", "not-promised"),
        ("--sloppy --read one --read-primaries two --write-primaries two", "scans", "not-promised"),
    ] {
        let output = Command::new(program()).args(["promises", "--json"]).args(arguments.split(' ')).output().unwrap();
        let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let promise = json["promises"].as_array().unwrap().iter().find(|promise| promise["model"] == model).unwrap();
        assert_eq!(promise["standing"], standing, "{arguments}: {promise}");
        let assumes_no_return = json["assumptions"].to_string().contains("--returning-nodes");
        assert_ne!(assumes_no_return, arguments.contains("--returning-nodes"));
    }
}

#[test]
fn stored_runs_that_earlier_releases_passed_are_violations() {
    for (run, model) in [
        ("tiny-skew-run", "monotonic-reads"),
        ("read-after-timeout-run", "monotonic-reads"),
        ("resurrected-sibling", "convergence"),
        ("misplaced-replicas", "convergence"),
    ] {
        let path = format!("{}/guarantees/{run}", env!("CARGO_MANIFEST_DIR"));
        hearsay_tests::TestDirectory::new().run(&["check", &path, "--model", model]).expect_code(1);
    }
}

#[test]
fn the_guarantees_of_a_level_depend_on_the_zones_of_the_clients() {
    let workdir = TestDirectory::new();
    let models = ["linearizable", "regular", "read-your-writes", "monotonic-reads"];
    for (options, expected) in [
        ("--write local-quorum --read local-quorum --clients one-zone", [true, true, true, true]),
        ("--write local-quorum --read local-quorum", [false, false, true, true]),
        ("--write local-quorum --read local-quorum --clients move", [false; 4]),
        ("--write local-quorum --read local-quorum --sloppy", [false; 4]),
        ("--write local-quorum --read local-quorum --backup-age 1h", [false; 4]),
        ("--write local-quorum --read local-quorum --read-repair none", [false, false, true, false]),
        ("--write local-quorum --read local-one --nodes 9 --sticky", [false, false, true, true]),
        ("--write local-quorum --read local-one --nodes 9 --sticky --clients move", [false; 4]),
        ("--write local-quorum --read each-quorum --clients move", [true; 4]),
        ("--write each-quorum --read local-quorum --clients move", [false, true, true, false]),
        ("--write each-quorum --read quorum --clients move", [true; 4]),
        ("--write quorum --read local-quorum", [false, false, false, true]),
    ] {
        let output = workdir.run_line(&format!("promises --zones 3,3,3 --json {options}"));
        let json: Value = serde_json::from_str(&output.expect_code(0).stdout).unwrap();
        let promises = json["promises"].as_array().unwrap();
        let holds = |model| promises.iter().any(|it| it["model"] == model && it["standing"] != "not-promised");
        assert_eq!(models.map(holds), expected, "{options}");
    }
    for options in ["--read local-one", "--zones 3", "--zones 5,5", "--zones 200,200", "--zones 0,3", "--clients move"]
    {
        workdir.run_line(&format!("promises {options}")).expect_code(64);
    }
}
