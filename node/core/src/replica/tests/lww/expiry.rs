//! Tests that deleted keys stay deleted when their tombstones expire. Jumps of the clocks stand for long times.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;

const DAY_MS: i64 = 86_400_000;
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

fn keys() -> Vec<Key> {
    (0..20).map(|number| key(&format!("k{number}"))).collect()
}

/// Returns a cluster in which all replicas have the keys, and a key that is never deleted.
fn filled(config: ClusterConfig) -> TestCluster {
    let mut cluster = TestCluster::ready(config, 1);
    for key in keys().into_iter().chain([key("kept")]) {
        assert!(matches!(cluster.put(N1, &key, "old", Level::All), Some(ClientResponse::Written { .. })));
    }
    cluster
}

/// Waits until failures are noticed, and deletes the keys.
fn delete(cluster: &mut TestCluster) {
    cluster.run_ms(4_000);
    for key in keys() {
        let response = cluster.call(N1, ClientRequest::Delete { key, level: Level::One });
        assert!(matches!(response, Some(ClientResponse::Written { .. })), "{response:?}");
    }
    cluster.run_ms(100);
}

fn go_to_day(cluster: &mut TestCluster, day: i64) {
    for node in cluster.all() {
        cluster.set_skew_ms(node, day * DAY_MS);
    }
    cluster.run_ms(6_000);
}

fn tombstones(cluster: &TestCluster, node: NodeId) -> usize {
    keys().iter().filter(|key| cluster.stored(node, key).is_some_and(|version| version.value.is_none())).count()
}

/// Asserts that exactly the nodes `outdated` refuse to serve, and that no other node has a deleted value.
fn assert_settles(cluster: &mut TestCluster, outdated: &[NodeId]) {
    cluster.run_ms(15_000);
    for node in cluster.all() {
        assert_eq!(cluster.outdated(node).is_some(), outdated.contains(&node), "{node}");
        for key in keys().iter().filter(|_| !outdated.contains(&node)) {
            assert_eq!(cluster.stored(node, key).and_then(|version| version.value), None, "{node}");
        }
    }
}

fn rebuild(cluster: &mut TestCluster, node: NodeId) {
    cluster.crash(node);
    cluster.wipe(node);
    cluster.start(node);
    assert_settles(cluster, &[]);
    assert!(cluster.is_ready(node));
    assert!(cluster.replicas(&key("kept")).iter().all(|node| cluster.stored(*node, &key("kept")).is_some()));
}

/// Returns a cluster that has given up on n3, which is down.
fn without_n3(config: ClusterConfig) -> TestCluster {
    let mut cluster = filled(config);
    cluster.crash(N3);
    delete(&mut cluster);
    go_to_day(&mut cluster, 11);
    assert_eq!(tombstones(&cluster, N1) + tombstones(&cluster, N2), 0);
    cluster
}

#[test]
fn a_node_that_returns_too_late_refuses_to_serve_until_it_is_rebuilt() {
    let with_hints = ClusterConfig { hints: Hints::Coordinator, sloppy: true, ..config(5, 3) };
    let rateless = ClusterConfig { reconciliation: Reconciliation::Rateless, ..config(3, 3) };
    for config in [config(3, 3), with_hints, rateless, ClusterConfig { merkle_interval_ms: 0, ..config(3, 3) }] {
        let mut cluster = without_n3(config);
        for node in [N1, N2] {
            cluster.crash(node);
            cluster.start(node);
        }
        cluster.start(N3);
        let reads = keys().into_iter().map(|key| ClientRequest::Get { key, level: Level::Quorum });
        let requests = Vec::from_iter(reads.map(|read| cluster.request(N3, read)));
        assert_settles(&mut cluster, &[N3]);
        for request in requests {
            assert!(!matches!(cluster.replies.get(&request), Some(ClientResponse::Read { value: Some(_), .. })));
        }
        assert!(cluster.outdated(N3).unwrap().to_string().contains("move its data directory away"));

        // The refusal needs no peer after a restart.
        cluster.crash(N3);
        cluster.start(N3);
        assert!(matches!(cluster.get(N3, &key("k0"), Level::One), Some(ClientResponse::Failed(_))));
        rebuild(&mut cluster, N3);
    }
}

#[test]
fn a_short_grace_period_passes_without_a_jump_of_the_clocks() {
    let mut cluster = filled(ClusterConfig { tombstone_grace_ms: 8_000, ..config(3, 3) });
    cluster.crash(N3);
    delete(&mut cluster);
    cluster.run_until("no tombstone is left", 20_000, |cluster| tombstones(cluster, N1) + tombstones(cluster, N2) == 0);
    cluster.start(N3);
    assert_settles(&mut cluster, &[N3]);
    rebuild(&mut cluster, N3);
}

#[test]
fn a_node_that_returns_in_time_is_repaired() {
    let mut cluster = filled(config(3, 3));
    cluster.crash(N3);
    delete(&mut cluster);
    go_to_day(&mut cluster, 9);
    cluster.start(N3);
    assert_settles(&mut cluster, &[]);
    go_to_day(&mut cluster, 11);
    assert!(cluster.all().iter().all(|node| tombstones(&cluster, *node) == 0));
}

#[test]
fn only_timed_expiry_brings_deleted_keys_back() {
    for tombstone_expiry in [TombstoneExpiry::Timed, TombstoneExpiry::Repaired] {
        let mut cluster = filled(ClusterConfig { tombstone_expiry, ..config(3, 3) });
        cluster.crash(N3);
        delete(&mut cluster);
        go_to_day(&mut cluster, 11);
        cluster.start(N3);
        cluster.run_ms(15_000);
        assert_eq!(cluster.outdated(N3), None);
        let stored = cluster.stored(N1, &key("k0")).and_then(|version| version.value);
        assert_eq!(stored.is_some(), tombstone_expiry == TombstoneExpiry::Timed);
    }
}

#[test]
fn a_partitioned_or_paused_node_is_outdated_and_the_majority_is_not() {
    for is_paused in [false, true] {
        let mut cluster = filled(config(3, 3));
        cluster.call(N3, ClientRequest::Delete { key: key("other"), level: Level::All });
        if is_paused {
            cluster.pause(N3);
        } else {
            cluster.partition(&[N3]);
        }
        delete(&mut cluster);
        go_to_day(&mut cluster, 11);
        cluster.resume(N3);
        cluster.heal();
        assert_settles(&mut cluster, &[N3]);
    }
}

#[test]
fn tombstones_wait_for_several_absent_nodes_and_for_a_broken_link() {
    let split: fn(&mut TestCluster) = |cluster| cluster.partition(&[NodeId(4), NodeId(5)]);
    for (nodes, cut) in [(5, split), (3, |cluster| cluster.cut_both(N1, N3)), (2, |cluster| cluster.cut_both(N1, N2))] {
        let mut cluster = filled(config(nodes, nodes.min(3) as u8));
        cut(&mut cluster);
        delete(&mut cluster);
        go_to_day(&mut cluster, 11);
        assert!(tombstones(&cluster, N1) > 0);
        cluster.heal();
        assert_settles(&mut cluster, &[]);
        assert_eq!(tombstones(&cluster, N1), 0);
    }
}

#[test]
fn the_cluster_starts_in_any_order_after_a_long_outage() {
    for order in [[N1, N2, N3], [N3, N1, N2], [N2, N3, N1]] {
        let mut cluster = filled(config(3, 3));
        // An earlier removal makes the nodes check each other.
        cluster.call(N1, ClientRequest::Delete { key: key("other"), level: Level::All });
        go_to_day(&mut cluster, 11);
        assert_eq!(cluster.stored(N1, &key("other")), None);

        cluster.crash(N3);
        delete(&mut cluster);
        cluster.crash(N1);
        cluster.crash(N2);
        go_to_day(&mut cluster, 40);
        for node in order {
            cluster.start(node);
            cluster.run_ms(10_000);
        }
        assert_settles(&mut cluster, &[]);
        assert!(matches!(cluster.get(N3, &key("kept"), Level::All), Some(ClientResponse::Read { value: Some(_), .. })));
    }
}

#[test]
fn a_backup_is_refused_only_if_tombstones_have_expired_since() {
    let mut cluster = filled(config(3, 3));
    let old = cluster.backup(N3);
    delete(&mut cluster);
    go_to_day(&mut cluster, 5);
    let recent = cluster.backup(N3);
    go_to_day(&mut cluster, 11);
    cluster.restore(N3, recent);
    assert_settles(&mut cluster, &[]);
    cluster.restore(N3, old);
    assert_settles(&mut cluster, &[N3]);
    rebuild(&mut cluster, N3);
}

#[test]
fn an_emptied_node_copies_nothing_from_an_outdated_node() {
    let mut cluster = without_n3(config(3, 3));
    cluster.crash(N2);
    cluster.wipe(N2);
    cluster.start(N2);
    cluster.run_ms(3_000);
    cluster.crash(N1);
    cluster.start(N3);
    assert_settles(&mut cluster, &[N3]);
    cluster.start(N1);
    rebuild(&mut cluster, N3);
    assert!(cluster.is_ready(N2));
}

#[test]
fn one_wrong_clock_makes_no_node_outdated() {
    for (node, days) in [(N1, 30), (N1, -30), (N3, 30), (N3, -30)] {
        let mut cluster = filled(config(3, 3));
        cluster.crash(N3);
        delete(&mut cluster);
        cluster.set_skew_ms(node, days * DAY_MS);
        cluster.run_ms(6_000);
        cluster.start(N3);
        assert_settles(&mut cluster, &[]);

        cluster.set_skew_ms(node, 0);
        cluster.run_ms(3_000);
        for node in cluster.all() {
            cluster.crash(node);
            cluster.start(node);
        }
        assert_settles(&mut cluster, &[]);
        rebuild(&mut cluster, N2);
    }
}

#[test]
fn a_single_node_removes_its_tombstones_and_always_starts() {
    let mut cluster = filled(config(1, 1));
    delete(&mut cluster);
    cluster.crash(N1);
    go_to_day(&mut cluster, 11);
    cluster.start(N1);
    assert_settles(&mut cluster, &[]);
    assert_eq!(tombstones(&cluster, N1), 0);
}

#[test]
fn a_store_without_receipts_is_admitted_unless_it_is_old() {
    let mut cluster = filled(config(3, 3));
    let without_receipts = |cluster: &TestCluster| {
        let mut store = cluster.backup(N3);
        store.entries.retain(|(key, _)| key != b"mreceipts");
        store
    };
    let old = without_receipts(&cluster);
    delete(&mut cluster);
    cluster.restore(N3, without_receipts(&cluster));
    go_to_day(&mut cluster, 11);
    assert_settles(&mut cluster, &[]);
    cluster.restore(N3, old);
    assert_settles(&mut cluster, &[N3]);
}

#[test]
fn a_peer_with_version_2_gets_no_new_messages_and_is_ignored_once_it_is_outdated() {
    let mut cluster = filled(config(3, 3));
    cluster.with_version_2.insert(N3);
    cluster.crash(N3);
    cluster.start(N3);
    cluster.run_ms(3_000);
    cluster.call(N1, ClientRequest::Delete { key: key("other"), level: Level::All });
    go_to_day(&mut cluster, 11);
    assert!(cluster.all().iter().all(|node| cluster.stored(*node, &key("other")).is_none()));

    cluster.crash(N3);
    delete(&mut cluster);
    go_to_day(&mut cluster, 22);
    cluster.start(N3);
    cluster.run_ms(15_000);
    assert_eq!([N1, N2].map(|node| cluster.stored(node, &key("k0"))), [None, None]);
    assert!(cluster.events(N1).iter().any(|event| matches!(event, Event::Warning(text) if text.contains("ignored"))));
}

#[test]
fn receipts_from_clocks_that_were_ahead_do_not_admit_an_outdated_node() {
    let mut cluster = filled(config(3, 3));
    go_to_day(&mut cluster, 100);
    cluster.call(N1, ClientRequest::Delete { key: key("other"), level: Level::All });
    go_to_day(&mut cluster, 101);
    for node in cluster.all() {
        cluster.crash(node);
        cluster.set_skew_ms(node, 0);
    }
    cluster.start(N1);
    cluster.start(N2);
    delete(&mut cluster);
    go_to_day(&mut cluster, 11);
    assert_eq!(tombstones(&cluster, N1), 0);
    cluster.start(N3);
    assert_settles(&mut cluster, &[N3]);
    rebuild(&mut cluster, N3);
}

#[test]
fn a_node_that_was_filled_from_an_outdated_node_is_outdated_too() {
    let mut cluster = without_n3(config(3, 3));
    cluster.crash(N1);
    cluster.crash(N2);
    cluster.wipe(N2);
    cluster.start(N2);
    cluster.start(N3);
    cluster.run_ms(10_000);
    assert!(cluster.stored(N2, &key("k0")).is_some());
    cluster.start(N1);
    assert_settles(&mut cluster, &[N2, N3]);

    for node in [N2, N3] {
        cluster.crash(node);
        cluster.wipe(node);
        cluster.start(node);
    }
    assert_settles(&mut cluster, &[]);
    assert!(cluster.stored(N2, &key("kept")).is_some());
}
