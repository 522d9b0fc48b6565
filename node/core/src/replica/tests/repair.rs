//! Tests that crash each node after each of its outputs during a Merkle repair or a blocking read
//! repair, and a test of hints for a replaced node.

use alloc::format;
use alloc::vec::Vec;

use super::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;
use crate::ring::topology::Phase;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

fn quiet() -> ClusterConfig {
    ClusterConfig { merkle_interval_ms: 0, ..config(3, 3) }
}

/// Returns a cluster in which half of the keys exist only on A and half only on B.
fn diverged_cluster() -> (TestCluster, Vec<Key>) {
    let mut cluster = TestCluster::ready(quiet(), 1);
    cluster.lost_writes.insert(NodeId(0));
    let keys: Vec<Key> = (0..24).map(|number| key(&format!("k{number}"))).collect();
    for (key, node) in keys.iter().zip([A, B].into_iter().cycle()) {
        let put = cluster.put(node, key, "x", Level::One);
        assert!(matches!(put, Some(ClientResponse::Written { .. })), "{put:?}");
    }
    cluster.run_ms(20);
    cluster.lost_writes.clear();
    (cluster, keys)
}

/// Runs a repair on A against all peers. Returns the number of keys transferred.
fn repair(cluster: &mut TestCluster) -> u64 {
    for _ in 0..40 {
        match cluster.call(A, ClientRequest::Repair) {
            Some(ClientResponse::Repaired { done, left_out }) if left_out.is_empty() => {
                return done.iter().map(|report| report.keys_sent + report.keys_received).sum();
            }
            // A node has just restarted, so wait and retry.
            _ => cluster.run_ms(500),
        }
    }
    panic!("the nodes never find each other again");
}

#[test]
fn a_crash_during_a_merkle_repair_loses_nothing_and_later_repairs_converge() {
    for victim in [A, B] {
        for output in 1.. {
            let (mut cluster, keys) = diverged_cluster();
            cluster.crash_after = Some((victim, cluster.outputs(victim) + output));
            let id = cluster.request(A, ClientRequest::Repair);
            cluster.run_until("the repair or the node ends", 20_000, |cluster| {
                cluster.replies.contains_key(&id) || !cluster.is_up(victim)
            });

            cluster.crash_after = None;
            let over = cluster.is_up(victim);
            if !over {
                cluster.start(victim);
            }

            // Repair twice, because A may have synchronized with C before it received B's keys.
            repair(&mut cluster);
            repair(&mut cluster);
            for key in &keys {
                let stored = [A, B, C].map(|node| cluster.on_disk(node, key));
                assert!(
                    stored[0].is_some() && stored.iter().all(|version| *version == stored[0]),
                    "{victim}, {output}"
                );
            }
            assert_eq!(repair(&mut cluster), 0, "{victim}, {output}: one more repair found something");

            if over {
                assert!(output > 4, "{victim}: only {output} steps");
                break;
            }
        }
    }
}

/// Only A has the newer value. Once a quorum read has returned it, reads without A must return it
/// too, whichever node crashed.
#[test]
fn reads_stay_monotonic_after_a_crash_during_blocking_read_repair() {
    let mut answered = 0;
    for victim in [A, B, C] {
        for output in 1.. {
            let mut cluster = TestCluster::ready(quiet(), 1);
            cluster.put(A, &key("k"), "old", Level::All);
            cluster.lost_writes.insert(NodeId(0));
            cluster.put(A, &key("k"), "new", Level::One);
            cluster.run_ms(20);
            cluster.lost_writes.clear();

            cluster.crash_after = Some((victim, cluster.outputs(victim) + output));
            let id = cluster.request(A, ClientRequest::Get { key: key("k"), level: Level::Quorum });
            cluster.run_until("the read or its coordinator ends", 5_000, |cluster| {
                cluster.replies.contains_key(&id) || !cluster.is_up(A)
            });
            cluster.crash_after = None;
            let over = cluster.is_up(victim);

            let is_new = |response: Option<&ClientResponse>| matches!(response, Some(ClientResponse::Read { value: Some(value), .. }) if value.0 == b"new");
            if is_new(cluster.replies.get(&id)) {
                answered += 1;
                cluster.crash(A);
                if !cluster.is_up(victim) && victim != A {
                    cluster.start(victim);
                }
                cluster.run_ms(4_000);
                let again = cluster.get(B, &key("k"), Level::Quorum);
                assert!(is_new(again.as_ref()), "{victim} after output {output}: {again:?}");
            }

            if over {
                break;
            }
        }
    }

    assert!(answered > 3, "only {answered} reads were answered");
}

#[test]
fn hints_for_a_replaced_node_reach_its_replacement() {
    let dead = C;
    let new = NodeId(4);
    let mut cluster = TestCluster::ready(ClusterConfig { hints: Hints::Coordinator, ..quiet() }, 1);
    cluster.crash(dead);
    cluster.run_ms(4_000);
    let keys: Vec<Key> = (0..40).map(|number| key(&format!("k{number}"))).collect();
    for key in &keys {
        assert!(matches!(cluster.put(A, key, "x", Level::Quorum), Some(ClientResponse::Written { .. })));
    }
    assert_eq!(cluster.pending(), 40);
    cluster.add(new, Some(dead));
    cluster.start(new);
    cluster
        .run_until("the replacement serves", 30_000, |cluster| cluster.topology(A).phase(new) == Some(Phase::Normal));
    cluster.run_until("all is handed over", 30_000, |cluster| cluster.pending() == 0);
    assert!(keys.iter().all(|key| cluster.on_disk(new, key).is_some()));
    assert_eq!(cluster.counter(A, "hints_rerouted"), 40);
}
