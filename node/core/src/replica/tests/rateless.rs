//! Tests of complete replicas that use rateless set reconciliation, under both conflict policies.

use alloc::format;
use alloc::vec::Vec;

use super::cluster::{TestCluster, config, key};
use crate::replica::tests::boot_member;
use crate::replica::tests::prelude::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);

/// Returns two replicas of 100 keys that only a client's repair request can repair.
fn filled_cluster(conflict: Conflict, reconciliation: Reconciliation) -> TestCluster {
    let quiet = ClusterConfig { merkle_interval_ms: 0, exchange_interval_ms: 0, ..config(2, 2) };
    let mut cluster = TestCluster::ready(ClusterConfig { conflict, reconciliation, ..quiet }, 1);
    for number in 0..100 {
        cluster.put(A, &key(&format!("k{number}")), "old", Level::All);
    }
    cluster
}

/// Makes each node write, overwrite and delete keys during a partition. Both write the key `k0`.
fn diverge(cluster: &mut TestCluster, round: usize) {
    cluster.partition(&[A]);
    cluster.run_ms(3_000);
    for (node, first) in [(A, 10 * round + 1), (B, 10 * round + 5)] {
        let mut responses: Vec<_> = [0, first, 1_000 + first]
            .map(|number| cluster.put(node, &key(&format!("k{number}")), &format!("{node} {round}"), Level::One))
            .into();
        let delete = ClientRequest::Delete { key: key(&format!("k{}", first + 1)), level: Level::One };
        responses.push(cluster.call(node, delete));
        assert!(responses.iter().all(|response| matches!(response, Some(ClientResponse::Written { .. }))));
    }
    cluster.heal();
    cluster.run_ms(5_000);
    assert_ne!(cluster.status(A).state_digest, cluster.status(B).state_digest);
}

/// Repairs from A, asserts that the replicas are equal, and returns the report.
fn repair(cluster: &mut TestCluster) -> RepairReport {
    let Some(ClientResponse::Repaired { mut done, .. }) = cluster.call(A, ClientRequest::Repair) else {
        panic!("the repair failed");
    };
    assert_eq!(cluster.status(A).state_digest, cluster.status(B).state_digest);
    done.pop().expect("a report about B")
}

#[test]
fn writes_overwrites_and_deletes_are_repaired_in_both_directions_without_merkle_trees() {
    for (conflict, keys) in [(Conflict::Lww, 102), (Conflict::Dcc, 100)] {
        let mut cluster = filled_cluster(conflict, Reconciliation::Rateless);
        diverge(&mut cluster, 0);
        assert_eq!(repair(&mut cluster).leaves_compared, 0, "{conflict:?}");
        assert_eq!(cluster.status(A).keys, keys, "{conflict:?}");
        assert_eq!(cluster.counter(A, "rateless_buckets_decoded"), 7, "{conflict:?}");
        assert_eq!(cluster.counter(A, "rateless_verifications"), 0, "{conflict:?}");
        if conflict == Conflict::Dcc {
            assert_eq!(cluster.container(B, &key("k0")).expect("B is up").values().len(), 3, "two new siblings");
        }
    }
}

#[test]
fn nodes_switch_between_the_protocols_one_at_a_time() {
    use Reconciliation::{Merkle, Rateless};
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        let mut cluster = filled_cluster(conflict, Merkle);
        let steps = [(A, Rateless, true), (B, Rateless, false), (A, Merkle, true), (B, Merkle, true)];
        for (round, (node, reconciliation, uses_trees)) in steps.into_iter().enumerate() {
            cluster.crash(node);
            cluster.config.reconciliation = reconciliation;
            cluster.start(node);
            diverge(&mut cluster, round);
            assert_eq!(repair(&mut cluster).leaves_compared > 0, uses_trees, "{conflict:?}, step {round}");
            let has_counters = cluster.status(node).counters.contains_key("rateless_decodings");
            assert_eq!(has_counters, reconciliation == Rateless);
        }
    }
}

#[test]
fn a_malformed_reply_is_logged_and_counted() {
    use crate::api::peer::{PeerMessage, RatelessReply, SyncMessage};

    let now = Now { time: Time(0), wall: WallTime(1) };
    let config = ClusterConfig { reconciliation: Reconciliation::Rateless, ..config(2, 2) };
    let (mut replica, _) = boot_member(config, A, 1, RecoveredState::default(), [0; 32], now).unwrap();
    let inputs = [Input::Link { peer: B, state: Link::Up }, Input::Peer { from: B, message: PeerMessage::Heartbeat }];
    let question = inputs.into_iter().flat_map(|input| replica.step(now, input).send).find_map(|send| {
        if let PeerMessage::Sync(SyncMessage::Nodes { question, .. }) = send.message { Some(question) } else { None }
    });
    let reply = RatelessReply::Sketch { keys: 1, symbols: Vec::new(), samples: Vec::new() };
    let message = SyncMessage::RatelessReply { question: question.unwrap(), fingerprint: [1; 16], reply };
    let output = replica.step(now, Input::Peer { from: B, message: PeerMessage::Sync(message) });
    let is_error = |event: &Event| matches!(event, Event::Warning(text) if text.contains("wrong number of samples"));
    assert!(output.events.iter().any(is_error), "{:?}", output.events);
    assert_eq!(replica.sampled_status(now).counters["rateless_malformed"], 1);
}
