//! Tests that `dcc` discards the state of deletes, without losing writes, even if a member is down
//! or a disk is lost.

use alloc::format;
use alloc::vec::Vec;

use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;

const AWAY: NodeId = NodeId(2);

fn cluster(seed: u64) -> TestCluster {
    let exchanges = ClusterConfig { conflict: Conflict::Dcc, exchange_interval_ms: 100, ..config(6, 3) };
    // Disable hints and scheduled Merkle sessions, so that they cannot hide a failure.
    TestCluster::ready(ClusterConfig { merkle_interval_ms: 0, hints: Hints::None, ..exchanges }, seed)
}

fn keys(prefix: &str) -> Vec<Key> {
    (0..60).map(|number| key(&format!("{prefix}{number}"))).collect()
}

fn up(cluster: &TestCluster) -> Vec<NodeId> {
    cluster.all().into_iter().filter(|node| cluster.is_up(*node)).collect()
}

fn write(cluster: &mut TestCluster, node: NodeId, key: &Key, value: Option<Value>, level: Level, context: Vec<u8>) {
    let answer = cluster.call(node, ClientRequest::Write { key: key.clone(), value, options: level.into(), context });
    assert!(matches!(answer, Some(ClientResponse::Written { .. })), "{answer:?}");
}

/// Writes each key through a different node, with pauses, so that the nodes' causal clocks diverge.
fn put_all(cluster: &mut TestCluster, keys: &[Key]) {
    for (key, node) in keys.iter().zip(up(cluster).into_iter().cycle()) {
        write(cluster, node, key, Some(Value(b"v".to_vec())), Level::Quorum, Vec::new());
        cluster.run_ms(10);
    }
}

fn delete_all(cluster: &mut TestCluster, keys: &[Key]) {
    for (key, node) in keys.iter().zip(up(cluster).into_iter().cycle()) {
        let Some(ClientResponse::Siblings { context, .. }) = cluster.get(node, key, Level::Quorum) else { panic!() };
        write(cluster, node, key, None, Level::Quorum, context);
    }
}

fn count_valueless_containers(cluster: &TestCluster) -> usize {
    up(cluster).into_iter().filter_map(|node| cluster.causal_store(node)).map(|store| store.bare_len()).sum()
}

/// Counts the copies of these keys that have a value, over all running nodes.
fn copies(cluster: &TestCluster, keys: &[Key]) -> usize {
    let has = |node, key| cluster.container(node, key).is_some_and(|container| !container.values().is_empty());
    keys.iter().map(|key| up(cluster).into_iter().filter(|node| has(*node, key)).count()).sum()
}

/// Runs a ring change while `AWAY` is down. It holds values that are deleted meanwhile, and values
/// that no other node has.
fn deletes_are_forgotten_and_nothing_is_lost(change: fn(&mut TestCluster)) {
    for seed in 0..2 {
        let mut cluster = cluster(seed);
        let old = keys("old");
        let new = keys("new");
        let mut only = keys("only");
        put_all(&mut cluster, &old);
        cluster.run_ms(2_000);
        put_all(&mut cluster, &keys("last"));
        cluster.partition(&[AWAY]);
        only.retain(|key| cluster.topology(AWAY).natural().is_replica(AWAY, key));
        for key in &only {
            write(&mut cluster, AWAY, key, Some(Value(b"v".to_vec())), Level::One, Vec::new());
        }
        cluster.crash(AWAY);
        cluster.heal();
        cluster.run_ms(8_000);
        change(&mut cluster);
        cluster.run_ms(15_000);

        put_all(&mut cluster, &new);
        delete_all(&mut cluster, &new);
        delete_all(&mut cluster, &old);
        assert!(count_valueless_containers(&cluster) > 0);
        cluster.run_until("the deletes are forgotten", 10_000, |cluster| count_valueless_containers(cluster) == 0);
        assert_eq!(cluster.counter(NodeId(1), "causal_awaits_n2"), 1);

        // Restart all nodes to check that the state that replaces the deletes is durable.
        cluster.run_ms(100);
        for node in up(&cluster) {
            cluster.crash(node);
            cluster.start(node);
        }
        cluster.start(AWAY);
        cluster.run_ms(30_000);
        assert_eq!([&old, &new].map(|keys| copies(&cluster, keys)), [0, 0], "seed {seed}");
        only.retain(|key| cluster.topology(AWAY).natural().is_replica(AWAY, key));
        assert_eq!((copies(&cluster, &only), count_valueless_containers(&cluster)), (3 * only.len(), 0), "seed {seed}");
    }
}

#[test]
fn deletes_are_forgotten_although_a_member_misses_a_join() {
    deletes_are_forgotten_and_nothing_is_lost(|cluster| {
        cluster.add(NodeId(7), None);
        cluster.start(NodeId(7));
    });
}

#[test]
fn deletes_are_forgotten_although_a_member_misses_a_leave() {
    deletes_are_forgotten_and_nothing_is_lost(|cluster| drop(cluster.call(NodeId(4), ClientRequest::Leave)));
}

#[test]
fn deletes_are_forgotten_after_a_disk_loss() {
    let mut cluster = cluster(1);
    put_all(&mut cluster, &keys("last"));
    cluster.crash(AWAY);
    cluster.wipe(AWAY);
    cluster.start(AWAY);
    cluster.run_ms(10_000);
    let new = keys("new");
    put_all(&mut cluster, &new);
    delete_all(&mut cluster, &new);
    cluster.run_until("the deletes are forgotten", 10_000, |cluster| count_valueless_containers(cluster) == 0);
    assert_eq!(copies(&cluster, &keys("last")), 180);
}
