//! Tests of the load on a large cluster: routing, sessions and final reads.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{Case, Operation};
use hearsay_core::Key;
use hearsay_engine::exit::Outcome;
use hearsay_engine::final_reads::PHASE;
use hearsay_engine::load::Load;
use hearsay_plan::{Plan, topology_at_end};
use hearsay_report::render;

use super::defaults::plan;
use crate::{Settings, simulate};

const CRASH: (u32, &str) = (8, "kinds: [crash: {nodes: 4, for: 7s}]");
const CHURN: (u32, &str) = (6, "spares: 1, kinds: [join: {for: 2s}, retire: {for: 2s}]");

/// Simulates a plan that must pass. Returns its history and the number of skipped operations.
fn run(plan: &Plan) -> (Case, u64) {
    let simulated = simulate(plan, Settings::default());
    let report = simulated.build_report(plan, String::new(), String::new());
    assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
    (simulated.case.unwrap().unwrap(), simulated.ran.undone.skipped)
}

fn key(name: &str) -> Key {
    Key(name.as_bytes().to_vec())
}

#[test]
fn nine_of_ten_operations_go_to_a_current_replica_in_a_large_cluster() {
    for (nodes, keys, expected) in [
        (13, "", 88..=92),
        (100, "", 88..=92),
        (100, "routing: random", 1..=5),
        (100, "sticky: 3", 44..=49),
        (12, "", 22..=28),
        (6, "routing: replicas", 88..=92),
    ] {
        let plan = plan(&format!("nodes: {nodes}"), &format!("register: {{keys: 200, rate: 4000, {keys}}}"), CHURN, 1);
        let topology = topology_at_end(&plan);
        let late = plan.operations.iter().filter(|operation| operation.at_ms >= plan.phases.faults_until_ms());
        let at_replica = late.clone().filter(|late| topology.natural().is_replica(late.node, &key(late.action.key())));
        let percent = 100 * at_replica.count() / late.count();
        assert!(expected.contains(&percent), "{percent}% with {nodes} nodes and `{keys}`");
    }
}

#[test]
fn the_last_writes_of_a_partition_go_through_a_few_outsiders() {
    let faults = (4, "kinds: [partition: {shapes: random-halves, for: 2s, weight: 0}]");
    let plan = plan("nodes: 100", "register: {keys: 200, rate: 150}", faults, 1);
    let end_ms = plan.faults[0].until_ms();
    let coordinators = |from_ms: u64| {
        let during = plan.operations.iter().filter(|operation| (from_ms..from_ms + 1_000).contains(&operation.at_ms));
        let writes = during.filter(|operation| matches!(operation.action, hearsay_workloads::Action::Write { .. }));
        writes.map(|write| write.node).collect::<BTreeSet<_>>().len()
    };
    assert!((1..=3).contains(&coordinators(end_ms - 1_000)));
    assert!(coordinators(end_ms - 2_000) > 20);
}

#[test]
fn a_few_dead_nodes_do_not_stop_the_load_and_each_session_stays_sequential() {
    let with = |keys: &str| plan("nodes: 60", &format!("register: {{keys: 100, clients: 8, {keys}}}"), CRASH, 1);
    assert!(run(&with("sessions: 1")).1 > 100);

    let plan = with("");
    let (case, skipped) = run(&plan);
    assert_eq!(skipped, 0);

    let load = Load::from_plan(&plan);
    let mut latest = BTreeMap::new();
    for operation in &case.history.operations {
        let earlier: Option<&Operation> = latest.insert(operation.process.0 % load.slots(), operation);
        assert!(earlier.is_none_or(|earlier| earlier.completed <= Some(operation.invoked)), "{operation:?}");
    }
    for client in 0..8 {
        let started = case.history.operations.iter().filter(|started| load.client_of(started.process) == Some(client));
        let planned = plan.operations.iter().filter(|planned| planned.client == client);
        let started = started.take(planned.clone().count());
        assert!(started.map(|started| started.key.as_str()).eq(planned.map(|planned| planned.action.key())));
    }
}

#[test]
fn every_data_type_passes_with_several_sessions() {
    for workload in ["register: {keys: 20}", "counter: {}", "set: {mix: {read: 2, update: 1}}", "scan: {keys: 30}"] {
        let conflict = if workload.starts_with("scan") { "lww" } else { "dcc" };
        run(&plan(
            &format!("nodes: 16, conflict: {conflict}"),
            workload,
            (3, "kinds: [pause: {nodes: 3, for: 2s}]"),
            1,
        ));
    }
}

#[test]
fn final_reads_visit_every_replica_of_the_changed_keys_and_little_else() {
    let plan = plan(
        "nodes: 20",
        "register: {keys: 3000, key_choice: zipf, rate: 200, mix: {read: 8, write: 1, delete: 1}}",
        CHURN,
        1,
    );
    let (case, _) = run(&plan);
    let from = case.phases.iter().find(|phase| phase.name == PHASE).unwrap().from;
    let reads = case.history.operations.iter().filter(|read| read.invoked >= from && read.acknowledged().is_some());
    let mut reads: BTreeSet<_> = reads.map(|read| (&read.key, read.node.clone().unwrap())).collect();

    let topology = topology_at_end(&plan);
    let changes =
        case.history.operations.iter().filter(|operation| !operation.f.is_read() || operation.acknowledged().is_none());
    for name in changes.map(|change| &change.key).collect::<BTreeSet<_>>() {
        for replica in topology.natural().replicas(&key(name)) {
            assert!(reads.remove(&(name, replica.to_string())), "{name} was not read through {replica}");
        }
    }
    assert!((200..=240).contains(&reads.len()), "{} other reads", reads.len());
}

#[test]
fn the_plan_of_an_earlier_release_keeps_its_process_numbers() {
    let mut plan = plan("nodes: 60", "register: {clients: 8}", CRASH, 1);
    plan.workload.load_mut().settings = Default::default();
    assert_eq!(Load::from_plan(&plan).slots(), 8 + 12);
}

#[test]
fn a_set_whose_only_operation_was_a_failed_read_gets_a_verdict() {
    let faults = (3, "kinds: [crash: {nodes: one, for: 2s}]");
    run(&plan("nodes: 5, conflict: dcc", "set: {keys: 3000, mix: {read: 3, add: 1}}", faults, 1));
}

#[test]
fn ring_changes_reach_nodes_that_share_no_range_and_serve_no_client() {
    run(&plan("nodes: 60, replication: 1", "register: {}", CHURN, 1));
}
