//! Tests the `restore` fault in the simulator.

use hearsay::{campaign, plan, sim};
use hearsay_tests::TestDirectory;
use hearsay_tests::reports::faults_of;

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

#[test]
fn successive_restores_destroy_one_copy_of_a_write_but_not_two() {
    let place = TestDirectory::new();
    place.file("c.yaml", UNREPAIRED);
    place.run(&["run", "c.yaml", "--sim", "--seed", "1", "--seeds", "5"]).expect_code(0);
}

#[test]
fn a_wipe_that_a_failed_repair_prevents_is_untested() {
    hearsay_tests::run_as_computation();
    use plan::{Fault, PlannedFault};

    let mut plan = plan::make_plan(&campaign::parse("c", UNREPAIRED).unwrap(), 1);
    let [restored, absent, wiped] = [1, 2, 3].map(hearsay_core::NodeId);
    plan.faults = vec![
        PlannedFault::new("f1".to_owned(), 2_000, 200, Fault::Restore { node: restored, age_ms: 1_000 }),
        PlannedFault::new("f2".to_owned(), 3_000, 1_000, Fault::Crash { nodes: vec![absent] }),
        PlannedFault::new("f3".to_owned(), 3_500, 200, Fault::Wipe { node: wiped }),
    ];
    let report = sim::simulate(&plan, sim::Settings::default()).build_report(&plan, String::new(), String::new());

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

    let run = place.latest();
    let small = place.path().join("small");
    place.run(&["shrink", run.to_str().unwrap(), "--budget=10m", "--out", small.to_str().unwrap()]).expect_code(0);
    let shrunk = plan::Plan::load(&small.join("plan.yaml")).unwrap();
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
