//! Tests that a wrong clock makes no acknowledged write lose to an earlier write.

use alloc::format;
use alloc::vec::Vec;

use rand::RngExt;

use crate::common::rng::sub_stream;
use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;

const HOUR_MS: i64 = 3_600_000;

/// Writes or deletes a key. Returns whether the write was acknowledged.
fn write(cluster: &mut TestCluster, node: NodeId, key: &Key, value: Option<&str>) -> bool {
    let value = value.map(|value| Value(value.into()));
    match cluster.call(node, ClientRequest::PutWith { key: key.clone(), value, options: Level::Quorum.into() }) {
        Some(ClientResponse::Written { .. }) => true,
        Some(ClientResponse::Failed(error)) if error.message.contains("clock skew") => {
            assert!(!error.kind.is_definite());
            false
        }
        other => panic!("{other:?}"),
    }
}

fn read(cluster: &mut TestCluster, node: NodeId, key: &Key) -> Option<Vec<u8>> {
    match cluster.get(node, key, Level::Quorum) {
        Some(ClientResponse::Read { value, .. }) => value.map(|value| value.0),
        other => panic!("{other:?}"),
    }
}

/// Returns the two nodes of five that do not store the key.
fn outsiders(cluster: &TestCluster, key: &Key) -> Vec<NodeId> {
    cluster.members().into_iter().filter(|node| !cluster.replicas(key).contains(node)).collect()
}

#[test]
fn a_later_write_or_delete_survives_on_every_coordinator() {
    for skew_ms in [HOUR_MS, -HOUR_MS, 400, -400, 30 * 24 * HOUR_MS] {
        let mut cluster = TestCluster::ready(config(5, 3), 1);
        cluster.set_skew_ms(NodeId(1), skew_ms);
        for other in (2..=5).map(NodeId) {
            for (number, value) in [Some("a"), None].into_iter().cycle().take(6).enumerate() {
                let key = key(&format!("{other} {number}"));
                let [first, second] = if skew_ms > 0 { [NodeId(1), other] } else { [other, NodeId(1)] };
                assert!(write(&mut cluster, first, &key, Some("z")));
                cluster.run_ms(100);
                assert!(write(&mut cluster, second, &key, value), "{skew_ms}");
                assert_eq!(read(&mut cluster, NodeId(3), &key), value.map(Vec::from), "{skew_ms}");
            }
        }
    }
}

#[test]
fn the_later_write_is_lost_without_the_protection() {
    let mut cluster = TestCluster::ready(ClusterConfig { skew_protection: false, ..config(3, 3) }, 1);
    cluster.set_skew_ms(NodeId(1), HOUR_MS);
    assert!(write(&mut cluster, NodeId(1), &key("k"), Some("first")));
    assert!(write(&mut cluster, NodeId(2), &key("k"), Some("second")));
    assert_eq!(read(&mut cluster, NodeId(3), &key("k")), Some("first".into()));
}

#[test]
fn a_write_follows_an_earlier_one_after_a_correction_and_a_restart() {
    let mut cluster = TestCluster::ready(config(5, 3), 2);
    let key = key("k");
    cluster.set_skew_ms(NodeId(1), HOUR_MS);
    assert!(write(&mut cluster, NodeId(1), &key, Some("z")));
    cluster.run_ms(100);
    cluster.set_skew_ms(NodeId(1), 0);
    for node in cluster.members() {
        cluster.crash(node);
        cluster.start(node);
    }
    cluster.run_ms(3_000);
    for node in cluster.members().into_iter().rev() {
        assert!(write(&mut cluster, node, &key, Some(&format!("{node}"))));
        cluster.run_ms(100);
        assert_eq!(read(&mut cluster, NodeId(2), &key), Some(format!("{node}").into()));
    }
}

#[test]
fn a_write_that_one_replica_has_stored_fails_and_its_next_attempt_succeeds() {
    for is_replica in [true, false] {
        let mut cluster = TestCluster::ready(ClusterConfig { merkle_interval_ms: 0, ..config(5, 3) }, 3);
        let key = key("k");
        let replicas = cluster.replicas(&key);
        cluster.set_skew_ms(replicas[0], HOUR_MS);
        cluster.lost_writes.insert(replicas[2]);
        assert!(write(&mut cluster, replicas[0], &key, Some("z")));
        cluster.run_ms(100);
        cluster.lost_writes.clear();

        let coordinator = if is_replica { replicas[2] } else { outsiders(&cluster, &key)[0] };
        assert!(!write(&mut cluster, coordinator, &key, Some("a")));
        assert!(write(&mut cluster, coordinator, &key, Some("a")));
        assert_eq!(read(&mut cluster, replicas[1], &key), Some("a".into()));
    }
}

#[test]
fn no_acknowledged_write_is_lost_while_the_clocks_jump() {
    for seed in 0..5 {
        let mut rng = sub_stream(&[seed; 32], "skew");
        let mut cluster = TestCluster::ready(config(5, 3), seed.into());
        for number in 0..200 {
            let skew_ms = rng.random_range(-3..=3) * [200, HOUR_MS][number % 2];
            cluster.set_skew_ms(NodeId(rng.random_range(1..=5)), skew_ms);
            cluster.lost_writes = [NodeId(rng.random_range(1..=9))].into();
            let key = key(&format!("{}", number / 10));
            let value = (number % 7 > 0).then(|| format!("{}", rng.random::<u32>()));
            let is_acknowledged = write(&mut cluster, NodeId(rng.random_range(1..=5)), &key, value.as_deref());
            cluster.lost_writes.clear();
            if is_acknowledged {
                assert_eq!(read(&mut cluster, NodeId(1), &key), value.map(Vec::from), "seed {seed}, write {number}");
            }
        }
    }
}

#[test]
fn concurrent_writes_succeed_in_one_round_while_the_clocks_agree() {
    let mut cluster = TestCluster::ready(config(5, 3), 4);
    let mut requests = Vec::new();
    for number in 0..300_u16 {
        let value = Value(number.to_be_bytes().to_vec());
        let request = ClientRequest::Put { key: key("hot"), value, level: Level::Quorum };
        requests.push(cluster.request(NodeId(1 + number % 5), request));
        cluster.run_ms(u64::from(number % 2));
    }
    for request in requests {
        assert!(matches!(cluster.wait(request), Some(ClientResponse::Written { .. })));
    }
    assert!(cluster.counter(cluster.replicas(&key("hot"))[0], "writes_stale") > 0);
}
