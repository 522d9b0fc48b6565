//! Tests the `restore` fault in the simulator, on Hearsay's own processes and on subjects.

use std::fs;
use std::path::Path;

use hearsay::{campaign, plan, sim};
use hearsay_tests::{TestDirectory, require, small_campaign};
use serde_json::Value;

/// A cluster whose replicas are repaired only by the harness, before each further restore.
const UNREPAIRED: &str = "campaign: unrepaired\n\
    cluster: {nodes: 3, merkle_interval: 0s, read_repair: none}\n\
    workload: {register: {keys: 4, key_life: 500ms, clients: 4, rate: 80, mix: {write: 1}, read_level: all}}\n\
    phases: {warmup: 2s, faults: 8s, healed: 500ms, converge_within: 5s}\n\
    faults: {between: 300ms, kinds: [restore: {age: 1m, for: 200ms, quiet: 0s, at_least: 8}]}\n\
    expect: {acknowledged-writes: holds}\n";

/// A cluster in which a crashed node misses writes, so that a restore can leave them on one replica.
const STALE: &str = "campaign: stale\n\
    cluster: {nodes: 3, merkle_interval: 0s, read_repair: none}\n\
    workload: {register: {keys: 100, clients: 8, rate: 100}}\n\
    phases: {warmup: 1s, faults: 12s, healed: 2s, converge_within: 2s}\n\
    faults: {between: 300ms, kinds: [crash: {nodes: one, for: 3s, at_least: 3, weight: 0}, \
                                     restore: {age: 1m, for: 200ms, quiet: 0s, weight: 0}]}\n\
    expect: {regular: holds}\n";

/// A process that counts in a mapped file without syncing it. It logs the count that it finds and every new count.
const COUNTER: &str = r#"
import mmap, os, sys, time
file = os.open(sys.argv[1] + "/count", os.O_RDWR | os.O_CREAT)
os.ftruncate(file, 8)
count = memoryview(mmap.mmap(file, 8)).cast("Q")
print("found", count[0], flush=True)
for _ in range(60_000):
    count[0] += 1
    print("counted", count[0], flush=True)
    time.sleep(0.01)  # // the case itself
"#;

/// Restores the counter once it has reached 5, and prints its log after the restart.
const RESTORE_COUNTER: &str = r#"
set -e; log=$HEARSAY_LOGS/n1.log
await() { timeout 60 sh -c "until [ \$(grep -c '$1' $log) -ge $2 ]; do sleep 0.05; done"; }
await counted 5
hearsay fault restore n1 age=2s >&2
hearsay fault heal >&2
await found 2
cat "$log"
"#;

fn faults_of(place: &TestDirectory) -> Vec<Value> {
    let report: Value = serde_json::from_slice(&fs::read(place.latest().join("verdict.json")).unwrap()).unwrap();
    report["faults"].as_array().unwrap().clone()
}

#[test]
fn successive_restores_destroy_one_copy_of_a_write_but_not_two() {
    let place = TestDirectory::new();
    place.file("c.yaml", UNREPAIRED);
    place.run(&["run", "c.yaml", "--sim", "--seed", "1", "--seeds", "5"]).expect_code(0);
}

#[test]
fn a_wipe_that_a_failed_repair_prevents_is_untested() {
    hearsay_tests::run_as_computation();
    use plan::internal::{Fault, PlannedFault};

    let mut plan = plan::internal::make_plan(&campaign::internal::parse("c", UNREPAIRED).unwrap(), 1);
    let [restored, absent, wiped] = [1, 2, 3].map(hearsay_core::NodeId);
    plan.faults = vec![
        PlannedFault::new("f1".to_owned(), 2_000, 200, Fault::Restore { node: restored, age_ms: 1_000 }),
        PlannedFault::new("f2".to_owned(), 3_000, 1_000, Fault::Crash { nodes: vec![absent] }),
        PlannedFault::new("f3".to_owned(), 3_500, 200, Fault::Wipe { node: wiped }),
    ];
    let report =
        sim::internal::simulate(&plan, sim::Settings::default()).build_report(&plan, String::new(), String::new());

    let [problem] = &report.problems[..] else { panic!("{:?}", report.problems) };
    assert_eq!((report.exit_code, report.faults[2].left_out), (2, true));
    assert!(problem.message.contains("logs/n1.log") && !problem.message.contains("phases.faults"), "{problem:?}");
}

#[test]
fn a_restore_makes_quorum_reads_stale_and_loses_single_copies() {
    let place = TestDirectory::new();
    place.file("c.yaml", STALE);
    let run = |settings: &[&str]| {
        place.run(&[&["run", "c.yaml", "--sim", "--seed", "1", "--seeds", "10"], settings].concat())
    };
    run(&[]).expect_code(1).expect_output("regular: stale-read");
    run(&["--set", "read_level=all"]).expect_code(0);
    run(&["--set", "replication=1", "--set", "expect={acknowledged-writes: holds}"]).expect_code(1);
}

#[test]
fn a_stale_read_shrinks_to_the_restore_and_one_other_fault() {
    hearsay_tests::run_as_computation();
    let place = TestDirectory::new();
    place.file("c.yaml", STALE);
    place.run(&["run", "c.yaml", "--sim", "--seed", "1"]).expect_code(1);

    let (run, small) = (place.latest(), place.path().join("small"));
    place.run(&["shrink", run.to_str().unwrap(), "--budget=10m", "--out", small.to_str().unwrap()]).expect_code(0);
    let shrunk = plan::internal::Plan::load(&small.join("plan.yaml")).unwrap();
    assert!(shrunk.faults.iter().any(|planned| planned.fault.kind() == "restore"), "{}", shrunk.to_yaml());
    assert!(shrunk.faults.len() <= 2 && shrunk.operations.len() <= 20, "{}", shrunk.to_yaml());
}

#[test]
fn a_restore_targets_a_replica_and_is_not_verified_if_nothing_was_written() {
    let place = TestDirectory::new();
    place.file("c.yaml", STALE);
    let run = ["run", "c.yaml", "--sim", "--seed", "1", "--set", "expect={acknowledged-writes: holds}"];
    place.run(&[&run[..], &["--seeds", "10", "--set", "nodes=7", "--set", "keys=1"]].concat()).expect_code(0);
    let idle = ["--set", "mix={read: 1}", "--set", "restore.age=1ms"];
    place.run(&[&run[..], &idle].concat()).expect_code(2).expect_output("(restore) did not take effect");
}

#[test]
fn deleted_values_stay_deleted_when_every_replica_is_restored_in_turn() {
    let place = TestDirectory::new();
    place.file(
        "c.yaml",
        "campaign: deletes\ncluster: {nodes: 3, replication: 2, conflict: dcc, exchange_interval: 0s, merkle_interval: 0s}\n\
         workload: {register: {keys: 6, key_life: 1s, clients: 6, rate: 80, mix: {read: 40, write: 30, delete: 30}}}\n\
         phases: {warmup: 1s, faults: 12s, healed: 2s, converge_within: 1s}\nexpect: {acknowledged-writes: holds}\n\
         faults: {between: 200ms, kinds: [restore: {age: [1s, 12s], for: 200ms, quiet: 0s}]}\n",
    );
    place.run(&["run", "c.yaml", "--sim", "--seed", "1", "--seeds", "30"]).expect_code(0);
}

#[test]
fn a_restore_keeps_to_its_target() {
    let place = TestDirectory::new();
    place.file("c.yaml", UNREPAIRED);
    place.run(&["run", "c.yaml", "--sim", "--seed", "1", "--set", "restore.target=n2"]).expect_code(0);
    assert!(faults_of(&place).iter().all(|fault| fault["nodes"] == "n2"));
}

#[test]
fn a_backup_from_before_an_upgrade_is_converted_again() {
    require!(python);
    let place = TestDirectory::new();
    place.run(&["init", "."]).expect_code(0);
    let subject = fs::read_to_string(place.path().join("subject.yaml")).unwrap();
    let upgrade = "upgrade:\n  before: [[touch, '{data}/converted']]\n  \
                   start: [sh, -c, 'test -f {data}/converted && exec python3 server.py {address} {data}']\n";
    place.file("subject.yaml", &(subject + upgrade));
    place.file(
        "c.yaml",
        "campaign: c\nsubject: subject.yaml\nworkload: {register: {keys: 1, clients: 1, rate: 10}}\n\
         phases: {warmup: 1s, faults: 12s, healed: 2s}\nexpect: {linearizable: any, restarts: holds}\n\
         faults: {between: 2s, kinds: [upgrade: {for: 2s}, restore: {age: 1m, for: 500ms, quiet: 0s, weight: 0}]}\n",
    );
    let campaign = campaign::internal::load(place.path().join("c.yaml").to_str().unwrap()).unwrap();
    let seed =
        (1..50).find(|seed| plan::internal::make_plan(&campaign, *seed).faults[0].fault.kind() == "upgrade").unwrap();
    place
        .run(&["run", "c.yaml", "--seed", &seed.to_string()])
        .expect_code(0)
        .expect_output("restarted from the backup");
}

#[test]
fn real_nodes_restart_from_backups_on_both_kinds_of_disk() {
    for disks in ["auto", "plain"] {
        let place = TestDirectory::new();
        let faults =
            "  between: 500ms\n  kinds:\n    - restore: {age: 2s, for: 500ms, quiet: 0s, at_least: 2, weight: 0}";
        place.file("c.yaml", &small_campaign(faults, "{warmup: 2s, faults: 6s, healed: 1s, converge_within: 30s}"));
        let run = ["run", "c.yaml", "--seed", "1", "--disks", disks, "--set", "expect=all-guarantees"];
        place.run(&run).expect_code(0).expect_output("disk set back by");
        assert!(faults_of(&place).iter().all(|fault| fault["name"] == "restore" && fault["healed"] == true));
    }
}

#[test]
fn a_backup_holds_the_unsynced_mapped_pages_of_its_moment() {
    require!(python);
    for disks in ["auto", "plain"] {
        let place = TestDirectory::new();
        place.run(&["init", "."]).expect_code(0);
        place.file("counter.py", COUNTER);
        let subject = fs::read_to_string(place.path().join("subject.yaml")).unwrap();
        place.file("subject.yaml", &(subject + "sidecars: [[python3, counter.py, '{data}']]\n"));
        let output = place.run(&["shell", "subject.yaml", "--disks", disks, "--", "sh", "-c", RESTORE_COUNTER]);

        let log = &output.expect_code(0).stdout;
        let (before, after) = log.rsplit_once("found ").unwrap();
        let number = |text: &str| text.lines().next().unwrap().parse::<u64>().unwrap();
        let (reached, found) = (number(before.rsplit_once("counted ").unwrap().1), number(after));
        assert!((5..reached - 1).contains(&found), "{disks}: found {found} after counting to {reached}");
    }
}

#[test]
fn a_subject_converges_after_restores_only_if_its_peers_repeat_changes() {
    require!(python);
    let campaign = Path::new(env!("CARGO_MANIFEST_DIR")).join("eventual/restore.yaml");
    let run = ["run", campaign.to_str().unwrap(), "--seed", "1", "--set", "sync=feed"];
    let place = TestDirectory::new();
    place.run(&run).expect_code(0);
    place.run(&[&run[..], &["--set", "bug=cursor-never-rewinds"]].concat()).expect_code(3);
}

#[test]
fn a_wipe_waits_while_a_late_repair_leaves_a_write_on_one_replica() {
    require!(python);
    let campaign = Path::new(env!("CARGO_MANIFEST_DIR")).join("eventual/missed-repair.yaml");
    let place = TestDirectory::new();
    place
        .run(&["run", campaign.to_str().unwrap(), "--seed", "1"])
        .expect_code(0)
        .expect_output("waited for the cluster");
}

#[test]
fn a_wipe_waits_for_a_late_repair_of_sets() {
    require!(python);
    let campaign = Path::new(env!("CARGO_MANIFEST_DIR")).join("evidence/missed-set-repair.yaml");
    let place = TestDirectory::new();
    place.run(&["run", campaign.to_str().unwrap(), "--seed", "1"]).expect_code(0);
}
