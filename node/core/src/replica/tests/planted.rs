//! One scenario per planted bug of the data plane. Each passes without the bug and fails with it.

use alloc::format;
use alloc::vec::Vec;

use super::cluster::{TestCluster, config, key};
use super::hint_rerouting::{
    a_joining_node_waits_for_pending_hints, a_leaving_node_delivers_its_hints,
    deleted_values_do_not_reach_a_joining_node,
};
use super::lww::ring;
use super::lww::ring::Change;
use super::lww::scans::shadowed;
use crate::api::peer::{OperationId, PeerMessage};
use crate::replica::tests::prelude::*;
use crate::ring::topology::{Phase, View};

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

/// A scenario that returns `true` if the behavior is correct.
type Scenario = fn(Planted) -> bool;

fn hinting() -> ClusterConfig {
    ClusterConfig { hints: Hints::Coordinator, merkle_interval_ms: 0, ..config(3, 3) }
}

fn sloppy() -> ClusterConfig {
    ClusterConfig { sloppy: true, merkle_interval_ms: 0, ..config(6, 3) }
}

fn is_written(response: Option<ClientResponse>) -> bool {
    matches!(response, Some(ClientResponse::Written { .. }))
}

fn holds(cluster: &TestCluster, node: NodeId, name: &str, value: &str) -> bool {
    let stored = cluster.stored(node, &key(name)).and_then(|version| version.value);
    stored == Some(Value(value.as_bytes().to_vec()))
}

fn without_c(config: ClusterConfig, planted: Planted) -> TestCluster {
    let mut cluster = TestCluster::ready_planted(config, 1, planted);
    // C must have stored that it is complete, or it would copy the data again instead of relying on hints.
    cluster.run_ms(1_000);
    cluster.crash(C);
    cluster.run_ms(4_000);
    cluster
}

/// Hint batches for C are dropped until the link breaks.
fn a_batch_that_is_lost_is_sent_again(planted: Planted) -> bool {
    let mut cluster = without_c(hinting(), planted);
    cluster.put(A, &key("k"), "x", Level::Quorum);
    cluster.start(C);
    cluster.run_until("C is linked", 5_000, |cluster| cluster.links_of(A).contains(&C));
    cluster.cut(A, C);
    cluster.run_ms(4_000);
    cluster.heal();
    cluster.run_ms(60_000);
    holds(&cluster, C, "k", "x")
}

/// A receives a newer fallback write for C while the older hint is in flight.
fn the_newer_of_two_hints_arrives(planted: Planted) -> bool {
    let mut cluster = without_c(hinting(), planted);
    cluster.put(A, &key("k"), "old", Level::Quorum);
    cluster.start(C);
    let before = cluster.sent.get("merge").copied().unwrap_or(0);
    cluster.run_until("the batch is sent", 10_000, |c| c.sent.get("merge").copied().unwrap_or(0) > before);
    let stamp = cluster.stored(A, &key("k")).expect("stored").stamp;
    let version = Version { stamp: WallTime(stamp.0 + 1), value: Some(Value(b"new".to_vec())) };
    let operation = crate::api::peer::OperationId(1);
    cluster.deliver(B, A, crate::api::peer::PeerMessage::StandInWrite { operation, owner: C, key: key("k"), version });
    cluster.run_ms(30_000);
    holds(&cluster, C, "k", "new")
}

fn a_newer_hint_replaces_an_older_one(planted: Planted) -> bool {
    let mut cluster = without_c(hinting(), planted);
    cluster.put(A, &key("k"), "old", Level::Quorum);
    cluster.put(A, &key("k"), "new", Level::Quorum);
    cluster.start(C);
    cluster.run_ms(20_000);
    holds(&cluster, C, "k", "new")
}

fn only_replicas_count_toward_a_quorum(planted: Planted) -> bool {
    let mut cluster = without_c(hinting(), planted);
    cluster.crash(B);
    cluster.run_ms(4_000);
    !is_written(cluster.put(A, &key("k"), "x", Level::Quorum))
}

/// A holds a hint for a value that the other replicas have deleted and forgotten.
fn expired_hints_do_not_resurrect_values(planted: Planted) -> bool {
    let config = ClusterConfig { tombstone_grace_ms: 8_000, tombstone_expiry: TombstoneExpiry::Timed, ..hinting() };
    let mut cluster = without_c(config, planted);
    cluster.put(A, &key("k"), "x", Level::Quorum);
    // Stop A, so that no sweep removes its hint before it could be sent.
    cluster.crash(A);
    cluster.run_ms(2_000);
    cluster.call(B, ClientRequest::Delete { key: key("k"), level: Level::One });
    cluster.run_until("B has forgotten", 30_000, |cluster| cluster.stored(B, &key("k")).is_none());
    // Crash B, or its hint of the delete would mask a resurrected value.
    cluster.crash(B);
    cluster.start(C);
    cluster.start(A);
    cluster.run_ms(10_000);
    cluster.stored(C, &key("k")).is_none()
}

fn fallback_copies_are_read(planted: Planted) -> bool {
    let mut cluster = TestCluster::ready_planted(sloppy(), 1, planted);
    let replicas = cluster.replicas(&key("k"));
    let other = cluster.members().into_iter().find(|node| !replicas.contains(node)).expect("six nodes");
    for node in &replicas {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    assert!(is_written(cluster.put(other, &key("k"), "x", Level::Quorum)));
    matches!(cluster.get(other, &key("k"), Level::Quorum), Some(ClientResponse::Read { value: Some(_), .. }))
}

fn fallbacks_do_not_count_as_primaries(planted: Planted) -> bool {
    let mut cluster = TestCluster::ready_planted(sloppy(), 1, planted);
    let replicas = cluster.replicas(&key("k"));
    for node in &replicas[1..] {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    let options = WriteOptions { level: Level::Quorum, primaries: Some(Level::Quorum), durable: None };
    let value = Some(Value(b"x".to_vec()));
    !is_written(cluster.call(replicas[0], ClientRequest::PutWith { key: key("k"), value, options }))
}

/// Only A has an expired tombstone, which read repair must not copy to the other replicas.
fn expired_tombstones_do_not_spread(planted: Planted) -> bool {
    let config = ClusterConfig { merkle_interval_ms: 0, tombstone_grace_ms: 3_000, ..config(3, 3) };
    let mut cluster = TestCluster::ready_planted(config, 1, planted);
    // A's clock is behind, so it retains the tombstone after the others have swept it.
    cluster.set_skew_ms(A, -60_000);
    cluster.call(B, ClientRequest::Delete { key: key("k"), level: Level::All });
    cluster.run_until("B and C have swept", 20_000, |cluster| {
        [B, C].iter().all(|node| cluster.stored(*node, &key("k")).is_none())
    });
    let repairs = |cluster: &mut TestCluster| -> u64 {
        cluster.members().into_iter().map(|node| cluster.counter(node, "read_repairs_sent")).sum()
    };
    cluster.get(B, &key("k"), Level::All);
    cluster.get(C, &key("k"), Level::All);
    repairs(&mut cluster) == 0
}

/// Two of three replicas are silent, so retries must not produce a quorum.
fn one_replica_is_no_quorum(planted: Planted) -> bool {
    let mut cluster = TestCluster::ready_planted(config(3, 3), 1, planted);
    cluster.put(A, &key("k"), "x", Level::All);
    cluster.cut_both(A, B);
    cluster.cut_both(A, C);
    !matches!(cluster.get(A, &key("k"), Level::Quorum), Some(ClientResponse::Read { .. }))
}

fn no_row_goes_missing(planted: Planted) -> bool {
    let rows = shadowed(planted).0;
    let expected: Vec<_> = (1_100..1_200).map(|i| format!("key{i:04}=v{i}")).collect();
    rows == expected
}

/// Returns whether no seed produces a violation.
fn no_seed_finds_a_violation(seeds: u64, run: impl Fn(u64) -> ring::Run) -> bool {
    let found = (0..seeds).map(|seed| run(seed).violations).find(|found| !found.is_empty());
    if let Some(violations) = &found {
        std::println!("{violations:#?}");
    }
    found.is_none()
}

fn joins_with_losses_lose_nothing(planted: Planted) -> bool {
    no_seed_finds_a_violation(12, |seed| ring::lossy(&[Change::Join(6), Change::Join(7)], seed, planted))
}

/// A write from a coordinator in another view must be ignored.
fn requests_from_another_view_are_ignored(planted: Planted) -> bool {
    let mut cluster = TestCluster::ready_planted(config(3, 3), 1, planted);
    let version = Version { stamp: WallTime(1), value: Some(Value(alloc::vec![7])) };
    let write = PeerMessage::Write { operation: OperationId(9), key: key("k"), version };
    cluster.deliver(A, B, PeerMessage::InView { view: View(77), message: write.into() });
    cluster.run_ms(50);
    cluster.stored(B, &key("k")).is_none()
}

/// A newcomer that has not synchronized a range must store a write without acknowledging it.
fn an_unsynced_replica_does_not_acknowledge(planted: Planted) -> bool {
    let mut cluster = TestCluster::ready_planted(ring::settings(5), 1, planted);
    let newcomer = NodeId(6);
    cluster.add(newcomer, None);
    cluster.start(newcomer);
    cluster
        .run_until("n6 enters", 20_000, |cluster| cluster.topology(newcomer).phase(newcomer) == Some(Phase::Entering));
    for node in 1..=5 {
        cluster.lose_silently(newcomer, NodeId(node));
    }
    let unsure = (0..400).map(|number| key(&format!("k{number}"))).find(|key| !cluster.is_sure(newcomer, key));
    let key = unsure.expect("the node has just entered");
    let view = cluster.topology(newcomer).view();
    cluster.run_ms(20);
    let before = cluster.sent.get("write_ack").copied();
    let version = Version { stamp: WallTime(1), value: Some(Value(alloc::vec![7])) };
    let write = PeerMessage::Write { operation: OperationId(9), key: key.clone(), version };
    cluster.deliver(A, newcomer, PeerMessage::InView { view, message: write.into() });
    cluster.run_ms(50);
    assert!(cluster.stored(newcomer, &key).is_some(), "the write was not accepted");
    cluster.sent.get("write_ack").copied() == before
}

fn a_join_transfers_unreplicated_writes(planted: Planted) -> bool {
    no_seed_finds_a_violation(8, |seed| ring::run_with_unreplicated_writes(Change::Join(6), seed, planted))
}

fn a_leave_transfers_unreplicated_writes(planted: Planted) -> bool {
    no_seed_finds_a_violation(4, |seed| ring::run_with_unreplicated_writes(Change::Leave(2), seed, planted))
}

fn pending_nodes_are_written(planted: Planted) -> bool {
    let run = ring::run(&[Change::Join(6)], 1, planted);
    let sent = |node: u16| run.cluster.counter_now(NodeId(node), "ring_pending_writes");
    run.violations.is_empty() && (1..=5).map(sent).sum::<u64>() > 0
}

fn check(bug: Bug, scenario: Scenario) {
    assert!(scenario(Planted::NONE), "the scenario of {} fails without the bug", bug.name());
    assert!(!scenario(Planted::of(bug)), "{} was not found", bug.name());
}

macro_rules! tests {
    ($($name:ident: $bug:ident => $scenario:ident,)+) => {
        $(#[test]
        fn $name() {
            check(Bug::$bug, $scenario);
        })+
    };
}

tests! {
    hint_removed_unsent: HintRemovedUnsent => a_batch_that_is_lost_is_sent_again,
    hint_ack_removes_newer: HintAckRemovesNewer => the_newer_of_two_hints_arrives,
    hint_keeps_oldest: HintKeepsOldest => a_newer_hint_replaces_an_older_one,
    hint_counts: HintCounts => only_replicas_count_toward_a_quorum,
    expired_hint_sent: ExpiredHintSent => expired_hints_do_not_resurrect_values,
    stand_in_not_read: StandInNotRead => fallback_copies_are_read,
    stand_in_counts_as_primary: StandInCountsAsPrimary => fallbacks_do_not_count_as_primaries,
    expired_tombstone_spread: ExpiredTombstoneSpread => expired_tombstones_do_not_spread,
    speculative_counts_twice: SpeculativeCountsTwice => one_replica_is_no_quorum,
    no_short_read_protection: NoShortReadProtection => no_row_goes_missing,
    join_serves_unsure: JoinServesUnsure => a_join_transfers_unreplicated_writes,
    pending_not_written: PendingNotWritten => pending_nodes_are_written,
    leaves_too_early: LeavesTooEarly => a_leave_transfers_unreplicated_writes,
    leaves_with_kept: LeavesWithKept => a_leaving_node_delivers_its_hints,
    kept_not_awaited: KeptNotAwaited => a_joining_node_waits_for_pending_hints,
    kept_news_not_compared: KeptNewsNotCompared => deleted_values_do_not_reach_a_joining_node,
    drops_too_early: DropsTooEarly => a_join_transfers_unreplicated_writes,
    pending_counts: PendingCounts => joins_with_losses_lose_nothing,
    other_view_served: OtherViewServed => requests_from_another_view_are_ignored,
    unsure_acknowledges: UnsureAcknowledges => an_unsynced_replica_does_not_acknowledge,
}
