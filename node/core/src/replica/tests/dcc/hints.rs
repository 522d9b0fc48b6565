//! Tests that hinted handoff under `dcc` delivers containers and never resurrects deleted values.

use alloc::format;
use alloc::vec::Vec;

use crate::common::collect::heapsort;
use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;
use crate::storage::table::record_digest;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

/// Disables anti-entropy, so that only hints can deliver missed writes.
fn hinting(members: u16) -> ClusterConfig {
    ClusterConfig {
        conflict: Conflict::Dcc,
        hints: Hints::Coordinator,
        merkle_interval_ms: 0,
        exchange_interval_ms: 0,
        ..config(members, 3)
    }
}

fn write(
    cluster: &mut TestCluster,
    node: NodeId,
    name: &str,
    value: Option<&str>,
    context: &[u8],
    level: Level,
) -> Option<ClientResponse> {
    let value = value.map(|value| Value(value.as_bytes().to_vec()));
    cluster.call(node, ClientRequest::Write { key: key(name), value, options: level.into(), context: context.to_vec() })
}

fn is_written(response: Option<ClientResponse>) -> bool {
    matches!(response, Some(ClientResponse::Written { .. }))
}

fn is_unavailable(response: Option<ClientResponse>) -> bool {
    matches!(response, Some(ClientResponse::Failed(error)) if error.kind == ClientErrorKind::Unavailable)
}

fn read(cluster: &mut TestCluster, node: NodeId, name: &str) -> (Vec<Value>, Vec<u8>) {
    match cluster.get(node, &key(name), Level::Quorum) {
        Some(ClientResponse::Siblings { mut values, context }) => {
            heapsort(&mut values);
            (values, context)
        }
        other => panic!("{other:?}"),
    }
}

fn values(names: &[&str]) -> Vec<Value> {
    names.iter().map(|name| Value(name.as_bytes().to_vec())).collect()
}

fn values_at(cluster: &TestCluster, node: NodeId, name: &str) -> Vec<Value> {
    let container = cluster.container(node, &key(name)).expect("the node is running");
    let mut values: Vec<Value> = container.values().iter().map(|(_, value)| value.clone()).collect();
    heapsort(&mut values);
    values
}

fn without(config: ClusterConfig, nodes: &[NodeId]) -> TestCluster {
    let mut cluster = TestCluster::ready(config, 1);
    for node in nodes {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    cluster
}

/// Returns the replicas of `k` and one non-replica.
fn replicas_and_others(cluster: &TestCluster) -> (Vec<NodeId>, NodeId) {
    let replicas = cluster.replicas(&key("k"));
    let outside = cluster.members().into_iter().find(|node| !replicas.contains(node)).expect("more nodes than copies");
    (replicas, outside)
}

#[test]
fn hints_are_delivered_with_their_causal_context() {
    let mut cluster = TestCluster::ready(hinting(3), 1);
    assert!(is_written(write(&mut cluster, A, "replaced", Some("old"), &[], Level::All)));
    assert!(is_written(write(&mut cluster, A, "removed", Some("old"), &[], Level::All)));
    cluster.crash(C);
    cluster.run_ms(4_000);
    let (_, context) = read(&mut cluster, B, "replaced");
    assert!(is_written(write(&mut cluster, A, "replaced", Some("new"), &context, Level::Quorum)));
    assert!(is_written(write(&mut cluster, B, "replaced", Some("beside"), &[], Level::Quorum)));
    let (_, context) = read(&mut cluster, B, "removed");
    assert!(is_written(write(&mut cluster, B, "removed", None, &context, Level::Quorum)));
    for i in 0..400 {
        assert!(is_written(write(&mut cluster, A, &format!("{i}"), Some("x"), &[], Level::Quorum)));
    }
    assert_eq!(cluster.counter(A, "hints_pending_n3"), 401, "one for each key");
    // Hints must survive a restart of the coordinator.
    cluster.crash(A);
    cluster.start(A);
    cluster.start(C);
    cluster.run_until("the hints are handed over", 20_000, |cluster| cluster.pending() == 0);
    assert_eq!(values_at(&cluster, C, "replaced"), values(&["beside", "new"]));
    assert_eq!(values_at(&cluster, C, "removed"), []);
    assert!((0..400).all(|i| values_at(&cluster, C, &format!("{i}")) == values(&["x"])));
    assert_eq!(cluster.counter(A, "hints_replayed") + cluster.counter(B, "hints_replayed"), 403);
}

#[test]
fn a_write_that_was_answered_is_hinted_for_those_that_never_acknowledged_it() {
    let mut cluster = TestCluster::ready(hinting(3), 1);
    cluster.cut_both(A, C);
    assert!(is_written(write(&mut cluster, A, "k", Some("x"), &[], Level::Quorum)));
    assert_eq!(cluster.pending(), 0, "C may still acknowledge");
    cluster.run_ms(1_100);
    assert_eq!(cluster.counter(A, "hints_pending_n3"), 1);
    // A write that times out is also hinted.
    cluster.cut_both(A, B);
    let timed_out = write(&mut cluster, A, "l", Some("x"), &[], Level::Quorum);
    assert!(!is_written(timed_out));
    assert!(cluster.counter(A, "hints_pending_n2") == 1 && cluster.counter(A, "hints_pending_n3") == 2);
    cluster.heal();
    cluster.run_until("the hints are handed over", 30_000, |cluster| cluster.pending() == 0);
    assert!(["k", "l"].iter().all(|name| values_at(&cluster, C, name) == values(&["x"])));
}

#[test]
fn an_old_hint_resurrects_nothing() {
    let mut cluster = TestCluster::ready(ClusterConfig { exchange_interval_ms: 100, ..hinting(3) }, 1);
    // A holds a hint that it cannot deliver, while C learns of the write and its delete from B.
    cluster.cut_both(A, C);
    assert!(is_written(write(&mut cluster, A, "k", Some("x"), &[], Level::Quorum)));
    cluster.run_ms(2_000);
    assert_eq!(cluster.counter(A, "hints_pending_n3"), 1);
    cluster.crash(A);
    let (_, context) = read(&mut cluster, B, "k");
    assert!(is_written(write(&mut cluster, B, "k", None, &context, Level::Quorum)));
    cluster.run_ms(100_000);
    assert_eq!(values_at(&cluster, C, "k"), []);
    // Crash B, so that the hint holder cannot learn of the delete from it.
    cluster.crash(B);
    cluster.heal();
    cluster.start(A);
    cluster.run_until("the hint is handed over", 70_000, |cluster| cluster.pending() == 0);
    assert_eq!(values_at(&cluster, C, "k"), [], "the value came back");
}

#[test]
fn any_is_answered_by_a_hint_when_no_replica_is_in_reach_and_loses_nothing() {
    let mut cluster = TestCluster::ready(hinting(4), 1);
    let (replicas, outside) = replicas_and_others(&cluster);
    assert!(is_written(write(&mut cluster, outside, "k", Some("before"), &[], Level::All)));
    let (_, context) = read(&mut cluster, outside, "k");

    let mut expected = Vec::new();
    for round in 0..3 {
        for node in &replicas {
            cluster.crash(*node);
        }
        cluster.run_ms(4_000);
        for level in [Level::One, Level::Quorum] {
            assert!(is_unavailable(write(&mut cluster, outside, "k", Some("no"), &[], level)));
        }

        for i in 0..3 {
            let value = format!("{round}{i}");
            let context = if (round, i) == (0, 1) { &context[..] } else { &[] };
            assert!(is_written(write(&mut cluster, outside, "k", Some(&value), context, Level::Any)));
            expected.push(value);
        }
        assert_eq!(cluster.pending(), 3, "a container for each replica");

        if round == 1 {
            cluster.crash(outside);
            cluster.start(outside);
            cluster.run_ms(4_000);
            assert!(is_written(write(&mut cluster, outside, "k", Some("again"), &[], Level::Any)));
            expected.push("again".into());
        }

        for node in &replicas {
            cluster.start(*node);
        }
        cluster.run_until("every replica has its hint", 20_000, |cluster| cluster.pending() == 0);
        let expected: Vec<&str> = expected.iter().map(alloc::string::String::as_str).collect();
        let mut expected = values(&expected);
        heapsort(&mut expected);
        for node in &replicas {
            assert_eq!(values_at(&cluster, *node, "k"), expected, "{node} in round {round}");
        }
    }
}

#[test]
fn proxy_actor_dots_leave_no_state_after_a_delete() {
    let mut cluster = TestCluster::ready(ClusterConfig { exchange_interval_ms: 100, ..hinting(4) }, 1);
    let (replicas, outside) = replicas_and_others(&cluster);
    for node in &replicas {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    assert!(is_written(write(&mut cluster, outside, "k", Some("x"), &[], Level::Any)));
    assert!(is_written(write(&mut cluster, outside, "k", None, &[], Level::Any)), "removes what its coordinator knows");
    assert!(is_written(write(&mut cluster, outside, "k", Some("y"), &[], Level::Any)));
    for node in &replicas {
        cluster.start(*node);
    }
    cluster.run_until("every replica has its hint", 20_000, |cluster| cluster.pending() == 0);
    let (found, context) = read(&mut cluster, outside, "k");
    assert_eq!(found, values(&["y"]));
    assert!(is_written(write(&mut cluster, outside, "k", None, &context, Level::Quorum)));
    cluster.run_until("nothing is left", 20_000, |cluster| {
        replicas.iter().all(|node| {
            let store = cluster.causal_store(*node).expect("the node is running");
            store.table_ref().is_empty() && store.bare_len() == 0 && store.log().is_empty()
        })
    });
}

#[test]
fn a_full_queue_drops_hints_and_fails_no_write_but_at_any() {
    let config = ClusterConfig { hints_bytes_max: 200, ..hinting(4) };
    let mut cluster = TestCluster::ready(config, 1);
    let (replicas, outside) = replicas_and_others(&cluster);
    cluster.crash(replicas[2]);
    cluster.run_ms(4_000);
    for i in 0..20 {
        let value = format!("{i}{}", "x".repeat(30));
        assert!(is_written(write(&mut cluster, replicas[0], "k", Some(&value), &[], Level::Quorum)));
    }
    assert!(cluster.counter(replicas[0], "hints_dropped") > 0);
    assert!(cluster.counter(replicas[0], "hints_pending_bytes") <= 200);
    for node in &replicas[..2] {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    let long = "x".repeat(200);
    assert!(is_unavailable(write(&mut cluster, outside, "k", Some(&long), &[], Level::Any)));
    assert_eq!(cluster.counter(outside, "hints_pending"), 0);
}

#[test]
fn a_crash_at_any_output_of_the_replay_loses_no_hint() {
    for victim in [A, C] {
        for outputs in 0.. {
            let mut cluster = without(hinting(3), &[C]);
            for i in 0..5 {
                assert!(is_written(write(&mut cluster, A, &format!("{i}"), Some("x"), &[], Level::Quorum)));
            }
            // Crash B, so that only hints can update C.
            cluster.crash(B);
            cluster.start(C);
            let over = cluster.run_outputs(victim, outputs, |cluster| cluster.pending() == 0);
            cluster.crash(victim);
            cluster.start(victim);
            cluster.run_until("C has all", 30_000, |cluster| {
                let digest = |node, name: &str| record_digest(&key(name), cluster.container(node, &key(name)).as_ref());
                (0..5).map(|i| format!("{i}")).all(|name| digest(C, &name) == digest(A, &name))
                    && cluster.pending() == 0
            });
            if over {
                assert!(outputs > 2, "only {outputs} steps");
                break;
            }
        }
    }
}

#[test]
fn a_container_hint_outlives_the_tombstone_grace_period() {
    let mut cluster = without(ClusterConfig { tombstone_grace_ms: 2_000, ..hinting(3) }, &[C]);
    assert!(is_written(write(&mut cluster, A, "k", Some("kept"), &[], Level::Quorum)));
    cluster.run_ms(10_000);
    cluster.start(C);
    cluster.run_until("it is handed over", 10_000, |cluster| cluster.pending() == 0);
    assert_eq!(values_at(&cluster, C, "k"), values(&["kept"]));
}

#[test]
fn a_proxy_actor_limits_the_bytes_per_key() {
    let mut cluster = TestCluster::ready(hinting(4), 1);
    let (replicas, outsider) = replicas_and_others(&cluster);
    for node in &replicas {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    // Each of four members has a quarter of 256 KiB.
    let half = "x".repeat(32 << 10);
    let mut put = |value: &str| write(&mut cluster, outsider, "k", Some(value), &[], Level::Any);
    assert!(is_written(put(&half)) && is_written(put(&half)));
    assert!(is_unavailable(put("x")));
}
