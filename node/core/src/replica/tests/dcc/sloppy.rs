//! Tests of sloppy quorums under `dcc`. Fallbacks store containers without creating dots, serve
//! reads, and delete their copies only after delivering them.

use alloc::vec::Vec;

use crate::common::collect::heapsort;
use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;

fn sloppy() -> ClusterConfig {
    ClusterConfig {
        conflict: Conflict::Dcc,
        sloppy: true,
        merkle_interval_ms: 0,
        exchange_interval_ms: 100,
        ..config(6, 3)
    }
}

fn write(
    cluster: &mut TestCluster,
    node: NodeId,
    value: Option<&str>,
    context: &[u8],
    level: Level,
) -> Option<ClientResponse> {
    let value = value.map(|value| Value(value.as_bytes().to_vec()));
    cluster.call(node, ClientRequest::Write { key: key("k"), value, options: level.into(), context: context.to_vec() })
}

fn is_written(response: Option<ClientResponse>) -> bool {
    matches!(response, Some(ClientResponse::Written { .. }))
}

fn is_unavailable(response: Option<ClientResponse>) -> bool {
    matches!(response, Some(ClientResponse::Failed(error)) if error.kind == ClientErrorKind::Unavailable)
}

fn read(cluster: &mut TestCluster, node: NodeId) -> (Vec<Value>, Vec<u8>) {
    match cluster.get(node, &key("k"), Level::Quorum) {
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

/// Returns the replicas of `k` and the other nodes in ring order.
fn replicas_and_others(cluster: &TestCluster) -> (Vec<NodeId>, Vec<NodeId>) {
    let ring = ring::Ring::new(&cluster.config.members, cluster.config.vnodes, cluster.config.replication);
    let walk: Vec<NodeId> = ring.walk(&key("k")).collect();
    (walk[..3].to_vec(), walk[3..].to_vec())
}

#[test]
fn writes_and_reads_go_on_when_every_replica_is_away_and_nothing_is_lost() {
    let mut cluster = TestCluster::ready(sloppy(), 1);
    let (replicas, others) = replicas_and_others(&cluster);
    assert!(is_written(write(&mut cluster, others[0], Some("old"), &[], Level::All)));
    let (_, context) = read(&mut cluster, others[0]);

    for node in &replicas {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    assert!(is_written(write(&mut cluster, others[1], Some("new"), &context, Level::Quorum)));
    assert!(is_written(write(&mut cluster, others[2], Some("beside"), &[], Level::All)));
    for reader in &others {
        assert_eq!(read(&mut cluster, *reader).0, values(&["beside", "new"]), "{reader}");
    }

    // Values read from fallbacks can also be overwritten there.
    let (_, seen) = read(&mut cluster, others[0]);
    assert!(is_written(write(&mut cluster, others[0], Some("both"), &seen, Level::Quorum)));
    assert_eq!(read(&mut cluster, others[2]).0, values(&["both"]));
    for fallback in &others {
        let store = cluster.causal_store(*fallback).expect("the node is running");
        assert!(store.table_ref().get(&key("k")).is_none(), "separate from the fallback replica's own data");
    }

    for node in &replicas {
        cluster.start(*node);
    }
    cluster.run_until("all is handed over", 30_000, |cluster| cluster.pending() == 0);
    assert_eq!(read(&mut cluster, replicas[0]).0, values(&["both"]));

    let (_, seen) = read(&mut cluster, others[0]);
    assert!(is_written(write(&mut cluster, others[0], None, &seen, Level::All)));
    cluster.run_until("a delete leaves nothing", 20_000, |cluster| {
        replicas.iter().all(|node| {
            let store = cluster.causal_store(*node).expect("the node is running");
            store.table_ref().is_empty() && store.bare_len() == 0 && store.log().is_empty()
        })
    });
}

#[test]
fn a_fallback_counts_toward_w_and_r_and_not_toward_the_primaries() {
    let mut cluster = TestCluster::ready(sloppy(), 1);
    let (replicas, others) = replicas_and_others(&cluster);
    for node in &replicas[1..] {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    let put = |level, primaries| ClientRequest::PutWith {
        key: key("k"),
        value: Some(Value(b"x".to_vec())),
        options: WriteOptions { level, primaries, durable: None },
    };
    for node in [replicas[0], others[0]] {
        assert!(is_written(cluster.call(node, put(Level::All, Some(Level::One)))));
        assert!(is_unavailable(cluster.call(node, put(Level::Quorum, Some(Level::Two)))));
        let get =
            |level, primaries| ClientRequest::GetWith { key: key("k"), options: ReadOptions { level, primaries } };
        let read = cluster.call(node, get(Level::All, Some(Level::One)));
        assert!(matches!(read, Some(ClientResponse::Siblings { .. })), "{read:?}");
        assert!(is_unavailable(cluster.call(node, get(Level::Two, Some(Level::Two)))));
    }
}

#[test]
fn a_fallback_drops_a_hint_only_after_its_owner_stored_it() {
    for outputs in 0.. {
        let mut cluster = TestCluster::ready(ClusterConfig { exchange_interval_ms: 0, ..sloppy() }, 1);
        let (replicas, _) = replicas_and_others(&cluster);
        let away = replicas[2];
        cluster.crash(away);
        cluster.run_ms(4_000);
        assert!(is_written(write(&mut cluster, replicas[0], Some("x"), &[], Level::All)));
        assert_eq!(cluster.pending(), 1, "one fallback replica stores it");
        // Crash the other replicas, so that only the fallback can deliver the write.
        for node in &replicas[..2] {
            cluster.crash(*node);
        }
        cluster.start(away);
        let over = cluster.run_outputs(away, outputs, |cluster| cluster.pending() == 0);
        cluster.crash(away);
        cluster.start(away);
        cluster.run_until("it is handed over", 60_000, |cluster| cluster.pending() == 0);
        let held = cluster.container(away, &key("k")).expect("the node is running");
        assert_eq!(held.values().iter().map(|(_, value)| value.clone()).collect::<Vec<_>>(), values(&["x"]));
        if over {
            break;
        }
    }
}

#[test]
fn an_old_copy_resurrects_nothing() {
    let mut cluster = TestCluster::ready(sloppy(), 1);
    let (replicas, _) = replicas_and_others(&cluster);
    let away = replicas[2];
    cluster.crash(away);
    cluster.run_ms(4_000);
    assert!(is_written(write(&mut cluster, replicas[0], Some("x"), &[], Level::All)));
    let hint_holder =
        cluster.members().into_iter().find(|node| cluster.dcc_hint_on_disk(*node, away, &key("k")).is_some());
    let hint_holder = hint_holder.expect("a fallback replica is used");
    // Isolate the hint holder while the owner returns and catches up and the value is deleted.
    cluster.partition(&[hint_holder]);
    cluster.start(away);
    cluster.run_ms(5_000);
    let (found, context) = read(&mut cluster, replicas[0]);
    assert_eq!(found, values(&["x"]));
    assert!(is_written(write(&mut cluster, replicas[1], None, &context, Level::Quorum)));
    cluster.run_ms(60_000);
    assert!(cluster.pending() > 0);
    cluster.heal();
    cluster.run_until("the copy is handed over", 70_000, |cluster| cluster.pending() == 0);
    assert_eq!(read(&mut cluster, replicas[0]).0, [], "the value came back");
    assert_eq!(cluster.container(away, &key("k")).map(|held| held.values().len()), Some(0));
}
