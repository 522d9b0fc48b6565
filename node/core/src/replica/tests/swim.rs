//! Tests of `detection: swim` in clusters.

use alloc::vec;

use super::cluster::{TestCluster, config};
use crate::api::peer::PeerMessage;
use crate::api::peer::swim::{ProbeStep, Standing, SwimMessage};
use crate::replica::tests::prelude::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

fn cluster(nodes: u16) -> TestCluster {
    let config = ClusterConfig { detection: Detection::Swim, merkle_interval_ms: 0, vnodes: 2, ..config(nodes, 3) };
    let mut cluster = TestCluster::ready(config, 1);
    cluster.run_ms(2_000);
    cluster
}

fn total(cluster: &mut TestCluster, counter: &str) -> u64 {
    cluster.members().into_iter().map(|node| cluster.counter(node, counter)).sum()
}

fn is_alive(cluster: &mut TestCluster, observer: NodeId, peer: NodeId) -> bool {
    cluster.status(observer).peers.iter().any(|status| status.peer == peer && status.alive)
}

fn message(step: ProbeStep, updates: &[(NodeId, Standing)]) -> PeerMessage {
    PeerMessage::Swim(SwimMessage { step, incarnation: 0, updates: updates.into() })
}

fn suspicion(node: NodeId, incarnation: u32) -> PeerMessage {
    message(ProbeStep::Ping, &[(node, Standing { incarnation, is_suspected: true })])
}

#[test]
fn an_idle_node_sends_two_messages_per_interval_at_any_size() {
    for nodes in [3, 20] {
        let mut cluster = cluster(nodes);
        let before = total(&mut cluster, "heartbeats_sent");
        cluster.run_ms(20 * config(nodes, 3).heartbeat_interval_ms);
        let sent = (total(&mut cluster, "heartbeats_sent") - before) / u64::from(nodes);
        assert!((38..=42).contains(&sent), "{nodes} nodes: {sent}");
    }
}

#[test]
fn a_broken_link_marks_no_node_down_but_is_not_used() {
    let mut cluster = cluster(3);
    cluster.cut_both(A, B);
    cluster.run_ms(15_000);
    assert_eq!(total(&mut cluster, "peers_down"), 0);
    assert!(is_alive(&mut cluster, A, B) && cluster.counter(A, "swim_indirect_acks") > 0);

    cluster.get(A, &super::cluster::key("key"), Level::All);
    assert_eq!(cluster.counter(A, "requests_unavailable"), 1);

    cluster.crash(B);
    cluster.run_ms(6_000);
    assert!(!is_alive(&mut cluster, A, B));
    cluster.start(B);
    cluster.run_ms(3_000);
    assert!(is_alive(&mut cluster, A, B), "the helper reports the return");
}

#[test]
fn a_partition_marks_down_only_the_other_side() {
    let mut cluster = cluster(12);
    cluster.partition(&[A, B, C]);
    cluster.run_ms(6_000);
    assert_eq!(total(&mut cluster, "peers_down"), 2 * 3 * 9);

    cluster.heal();
    cluster.run_ms(6_000);
    assert_eq!(total(&mut cluster, "peers_down"), 2 * 3 * 9);
    for node in cluster.members() {
        assert!(cluster.status(node).peers.iter().all(|peer| peer.alive && peer.linked), "{node}");
    }
}

#[test]
fn a_paused_node_is_marked_down_and_blames_no_peer() {
    let mut cluster = cluster(12);
    cluster.pause(C);
    cluster.run_ms(6_000);
    cluster.resume(C);
    cluster.run_ms(4_000);
    assert_eq!(cluster.counter(C, "peers_down"), 0);
    assert_eq!(total(&mut cluster, "peers_down"), 11);
}

#[test]
fn a_suspicion_spreads_to_the_suspect_and_is_refuted_once() {
    let mut cluster = cluster(8);
    cluster.cut_both(A, C);
    for (incarnation, refutations) in [(0, 1), (0, 1), (7, 2), (3, 2)] {
        cluster.deliver(B, A, suspicion(C, incarnation));
        cluster.run_ms(3_000);
        assert_eq!(cluster.counter(C, "swim_refutations"), refutations);
    }
    assert_eq!(total(&mut cluster, "peers_down"), 0);
}

#[test]
fn invalid_messages_are_harmless() {
    let mut cluster = cluster(3);
    let unknown = NodeId(99);
    for message in [
        suspicion(A, u32::MAX),
        suspicion(C, u32::MAX),
        suspicion(unknown, 0),
        message(ProbeStep::PingRequest(vec![A]), &[]),
        message(ProbeStep::PingRequest(vec![unknown]), &[]),
        message(ProbeStep::IndirectAck(unknown), &[]),
        message(ProbeStep::PingRequest(vec![C; 129]), &[]),
        message(ProbeStep::Ping, &[(C, Standing::default()); 17]),
    ] {
        cluster.deliver(B, A, message);
    }
    cluster.run_ms(5_000);
    assert_eq!(cluster.counter(A, "messages_invalid"), 2);
    assert_eq!(total(&mut cluster, "peers_down"), 0);
}

#[test]
fn nodes_without_swim_refuse_its_messages() {
    let mut cluster = TestCluster::ready(config(3, 3), 1);
    cluster.deliver(B, A, suspicion(C, 0));
    cluster.run_ms(10);
    assert_eq!(cluster.counter(A, "messages_invalid"), 1);
}
