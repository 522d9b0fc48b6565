//! Tests of sloppy quorums. Fallbacks accept writes, serve reads, and delete their copies only
//! after delivering them.

use alloc::vec::Vec;

use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;

fn sloppy() -> ClusterConfig {
    ClusterConfig { sloppy: true, merkle_interval_ms: 0, ..config(6, 3) }
}

fn is_written(response: Option<ClientResponse>) -> bool {
    matches!(response, Some(ClientResponse::Written { .. }))
}

fn value_of(response: Option<ClientResponse>) -> Option<Vec<u8>> {
    match response {
        Some(ClientResponse::Read { value, .. }) => value.map(|value| value.0),
        other => panic!("expected a read: {other:?}"),
    }
}

/// Returns the replicas of `k` and the other nodes in ring order.
fn replicas_and_others(cluster: &TestCluster) -> (Vec<NodeId>, Vec<NodeId>) {
    let ring = ring::Ring::new(&cluster.config.members, cluster.config.vnodes, cluster.config.replication);
    let walk: Vec<NodeId> = ring.walk(&key("k")).collect();
    assert_eq!(walk[..3], cluster.replicas(&key("k"))[..]);
    (walk[..3].to_vec(), walk[3..].to_vec())
}

#[test]
fn writes_and_reads_go_on_when_every_replica_is_away_and_nothing_is_lost() {
    let mut cluster = TestCluster::ready(sloppy(), 1);
    let (replicas, others) = replicas_and_others(&cluster);
    cluster.put(others[0], &key("k"), "old", Level::All);
    for node in &replicas {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    assert!(is_written(cluster.put(others[1], &key("k"), "new", Level::Quorum)));
    cluster.run_ms(20);
    // Each fallback stores the write as a hint for its owner, apart from its own data.
    for (fallback, owner) in others.iter().zip(&replicas) {
        assert_eq!(cluster.stored(*fallback, &key("k")), None);
        assert!(cluster.hint_on_disk(*fallback, *owner, &key("k")).is_some(), "{fallback} for {owner}");
    }
    for reader in &others {
        assert_eq!(value_of(cluster.get(*reader, &key("k"), Level::Quorum)), Some(b"new".to_vec()), "{reader}");
    }
    assert!(cluster.counter(others[0], "stand_in_reads") > 0);
    for node in &replicas {
        cluster.start(*node);
    }
    cluster.run_until("all is handed over", 30_000, |cluster| cluster.pending() == 0);
    for node in &replicas {
        let stored = cluster.on_disk(*node, &key("k")).and_then(|version| version.value);
        assert_eq!(stored, Some(Value(b"new".to_vec())), "{node}");
    }
}

#[test]
fn a_dead_node_is_not_chosen_as_a_fallback() {
    let mut cluster = TestCluster::ready(sloppy(), 1);
    let (replicas, others) = replicas_and_others(&cluster);
    cluster.crash(replicas[0]);
    cluster.crash(others[0]);
    cluster.run_ms(4_000);
    assert!(is_written(cluster.put(others[2], &key("k"), "x", Level::All)));
    assert!(
        cluster.hint_on_disk(others[1], replicas[0], &key("k")).is_some(),
        "the next node on the ring is the fallback"
    );
}

/// Two replicas are down and only one fallback is available, so the coordinator stores a hint for
/// the other replica.
#[test]
fn a_missed_write_is_hinted_once_by_a_fallback_or_the_coordinator() {
    let mut cluster = TestCluster::ready(ClusterConfig { hints: Hints::Coordinator, ..sloppy() }, 1);
    let (replicas, others) = replicas_and_others(&cluster);
    let dead = &replicas[..2];
    let coordinator = replicas[2];
    for node in dead.iter().chain(&others[..2]) {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    assert!(is_written(cluster.put(coordinator, &key("k"), "x", Level::One)));
    cluster.run_ms(20);
    for owner in dead {
        let has_hint = |node: &&NodeId| cluster.hint_on_disk(**node, *owner, &key("k")).is_some();
        assert_eq!([others[2], coordinator].iter().filter(has_hint).count(), 1, "for {owner}");
    }
}

#[test]
fn a_fallback_delivers_its_hints_after_a_crash() {
    let mut cluster = TestCluster::ready(sloppy(), 1);
    let (replicas, others) = replicas_and_others(&cluster);
    for node in &replicas {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    assert!(is_written(cluster.put(others[0], &key("k"), "x", Level::All)));
    for node in &others {
        cluster.crash(*node);
    }
    for node in cluster.members() {
        cluster.start(node);
    }
    cluster.run_until("all is handed over", 30_000, |cluster| {
        cluster.pending() == 0 && replicas.iter().all(|node| cluster.on_disk(*node, &key("k")).is_some())
    });
}

#[test]
fn a_crash_at_any_output_of_a_handoff_loses_nothing() {
    let (replicas, others) = replicas_and_others(&TestCluster::new(sloppy(), 1));
    for victim in [replicas[0], others[0]] {
        for outputs in 0.. {
            let mut cluster = TestCluster::ready(sloppy(), 1);
            for node in &replicas {
                cluster.crash(*node);
            }
            cluster.run_ms(4_000);
            // Level `all` ensures that every fallback has the write.
            assert!(is_written(cluster.put(others[1], &key("k"), "x", Level::All)));
            for node in &replicas {
                cluster.start(*node);
            }
            let over = cluster.run_outputs(victim, outputs, |cluster| cluster.pending() == 0);
            cluster.crash(victim);
            cluster.start(victim);
            cluster.run_until("every replica has it", 30_000, |cluster| {
                cluster.pending() == 0 && replicas.iter().all(|node| cluster.on_disk(*node, &key("k")).is_some())
            });
            if over {
                assert!(outputs > 2, "only {outputs} steps");
                break;
            }
        }
    }
}

#[test]
fn a_fallback_with_a_full_queue_does_not_count() {
    let mut cluster = TestCluster::ready(ClusterConfig { hints_bytes_max: 1, ..sloppy() }, 1);
    let (replicas, others) = replicas_and_others(&cluster);
    cluster.crash(replicas[0]);
    cluster.crash(replicas[1]);
    cluster.run_ms(4_000);
    match cluster.put(others[2], &key("k"), "x", Level::Quorum) {
        Some(ClientResponse::Failed(error)) => assert_eq!(error.kind, ClientErrorKind::Timeout),
        other => panic!("{other:?}"),
    }
    let refused: u64 = others.iter().map(|node| cluster.counter(*node, "stand_in_writes_refused")).sum();
    assert_eq!(refused, 2);
}

#[test]
fn hints_for_former_owners_go_to_the_new_owners() {
    let mut cluster = TestCluster::ready(sloppy(), 1);
    let (replicas, others) = replicas_and_others(&cluster);
    for node in &replicas {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    assert!(is_written(cluster.put(others[0], &key("k"), "x", Level::All)));
    // Restart the other nodes with a configuration that omits the three replicas.
    for node in &others {
        cluster.crash(*node);
    }
    cluster.leave(&replicas);
    for node in &others {
        cluster.start(*node);
    }
    let owners = cluster.replicas(&key("k"));
    assert!(owners.iter().all(|owner| others.contains(owner)));
    cluster.run_until("the new owners have it", 30_000, |cluster| {
        cluster.pending() == 0 && owners.iter().all(|node| cluster.on_disk(*node, &key("k")).is_some())
    });
    assert!(others.iter().any(|node| cluster.counter(*node, "hints_rerouted") > 0));
}

#[test]
fn a_ring_walk_starts_at_the_replicas_and_visits_each_node_once() {
    let members: Vec<NodeId> = (1..=9).map(NodeId).collect();
    for (vnodes, replication) in [(1, 1), (1, 3), (8, 3), (4, 9)] {
        let ring = ring::Ring::new(&members, vnodes, replication);
        for i in 0..50u8 {
            let key = Key(alloc::vec![i]);
            let walk: Vec<NodeId> = ring.walk(&key).collect();
            assert_eq!(walk[..usize::from(replication)], *ring.replicas(&key));
            let mut sorted = walk.clone();
            sorted.sort_unstable();
            assert_eq!(sorted, members);
        }
    }
}
