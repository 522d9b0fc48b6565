//! Tests that a cluster keeps its data through restored backups and changed settings.

use alloc::vec::Vec;
use alloc::{format, vec};

use super::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;
use crate::ring::topology::Phase;

const POLICIES: [Conflict; 2] = [Conflict::Lww, Conflict::Dcc];
const FIRST: NodeId = NodeId(1);
const SECOND: NodeId = NodeId(2);

fn keys(prefix: &str) -> impl Iterator<Item = Key> {
    (0..20).map(move |number| key(&format!("{prefix}{number}")))
}

fn fill(cluster: &mut TestCluster, node: NodeId, prefix: &str, level: Level) {
    for key in keys(prefix) {
        let response = cluster.put(node, &key, prefix, level);
        assert!(matches!(response, Some(ClientResponse::Written { .. })), "{prefix}: {response:?}");
    }
}

fn delete(cluster: &mut TestCluster, node: NodeId, prefix: &str) {
    for key in keys(prefix) {
        let response = cluster.call(node, ClientRequest::Delete { key, level: Level::All });
        assert!(matches!(response, Some(ClientResponse::Written { .. })), "{response:?}");
    }
}

/// Counts the values that the keys of a prefix have at the level `all`.
fn count(cluster: &mut TestCluster, prefix: &str) -> usize {
    let values = keys(prefix).map(|key| match cluster.get(SECOND, &key, Level::All) {
        Some(ClientResponse::Read { value, .. }) => usize::from(value.is_some()),
        Some(ClientResponse::Siblings { values, .. }) => values.len(),
        other => panic!("{other:?} with {:?}", cluster.config),
    });
    values.sum()
}

fn join(cluster: &mut TestCluster, node: NodeId) {
    cluster.start(node);
    cluster.run_until("it has joined", 30_000, |cluster| cluster.topology(FIRST).phase(node) == Some(Phase::Normal));
}

/// Returns a cluster and a backup of its first node, which lacks later writes and deletes through `writer`.
fn outdated_backup(config: ClusterConfig, seed: u64, writer: NodeId) -> (TestCluster, RecoveredState) {
    let mut cluster = TestCluster::ready(config, seed);
    fill(&mut cluster, FIRST, "deleted", Level::All);
    cluster.run_ms(5_000);
    let backup = cluster.backup(FIRST);
    fill(&mut cluster, writer, "missed", Level::All);
    delete(&mut cluster, writer, "deleted");
    cluster.run_ms(5_000);
    (cluster, backup)
}

#[test]
fn a_node_that_was_rolled_back_catches_up_and_loses_no_write() {
    for (conflict, seed) in POLICIES.into_iter().flat_map(|conflict| (0..12).map(move |seed| (conflict, seed))) {
        let config = ClusterConfig { conflict, ..config(3 + seed % 3, 3) };
        let (mut cluster, backup) = outdated_backup(config, seed.into(), NodeId(1 + seed % 2));
        cluster.restore(FIRST, backup);
        cluster.run_ms(3_000);
        fill(&mut cluster, FIRST, "new", Level::All);
        cluster.run_ms(10_000);
        let counts = ["deleted", "missed", "new"].map(|prefix| count(&mut cluster, prefix));
        assert_eq!(counts, [0, 20, 20], "{conflict:?}, seed {seed}");
    }
}

#[test]
fn a_restored_node_learns_its_own_deletes_before_another_node_is_restored() {
    for exchange_interval_ms in [0, 1_000] {
        let config = ClusterConfig { conflict: Conflict::Dcc, exchange_interval_ms, ..config(2, 2) };
        let mut cluster = TestCluster::ready(config, 1);
        let before_writes = cluster.backup(FIRST);
        fill(&mut cluster, FIRST, "deleted", Level::All);
        let before_deletes = cluster.backup(SECOND);
        delete(&mut cluster, FIRST, "deleted");
        cluster.call(SECOND, ClientRequest::Repair);
        cluster.run_ms(10_000);

        cluster.restore(FIRST, before_writes);
        cluster.run_ms(300);
        let repaired = cluster.call(FIRST, ClientRequest::Repair);
        assert!(
            matches!(&repaired, Some(ClientResponse::Repaired { left_out, .. }) if left_out.is_empty()),
            "{repaired:?}"
        );
        cluster.restore(SECOND, before_deletes);
        cluster.run_ms(10_000);
        assert_eq!(count(&mut cluster, "deleted"), 0, "exchanges every {exchange_interval_ms} ms");
    }
}

#[test]
fn a_copy_accepts_writes_before_it_reaches_a_peer() {
    let (mut cluster, backup) = outdated_backup(ClusterConfig { conflict: Conflict::Dcc, ..config(3, 3) }, 1, FIRST);
    cluster.partition(&[FIRST]);
    cluster.restore(FIRST, backup);
    fill(&mut cluster, FIRST, "missed", Level::One);
    cluster.heal();
    cluster.run_ms(10_000);
    assert_eq!(["deleted", "missed"].map(|prefix| count(&mut cluster, prefix)), [0, 40]);
}

/// Restarts a node and writes through it, so that the clocks get as many new actors.
fn restart_often(cluster: &mut TestCluster, node: NodeId, count: u32) {
    for _ in 0..count {
        cluster.crash(node);
        cluster.start(node);
        cluster.run_ms(2_000);
        let key =
            (0..1_000).map(|number| key(&format!("scratch{number}"))).find(|key| cluster.replicas(key).contains(&node));
        cluster.call(node, ClientRequest::Delete { key: key.expect("the node has a range"), level: Level::One });
    }
}

fn floors(cluster: &TestCluster) -> Vec<u64> {
    cluster.all().into_iter().filter_map(|node| Some(cluster.causal_store(node)?.clock().floor())).collect()
}

#[test]
fn clocks_do_not_grow_with_restarts() {
    for (nodes, replication) in [(1, 1), (3, 1), (5, 3)] {
        let mut cluster =
            TestCluster::ready(ClusterConfig { conflict: Conflict::Dcc, ..config(nodes, replication) }, 1);
        restart_often(&mut cluster, FIRST, 50);
        let entries = cluster.counter(FIRST, "causal_clock_entries");
        let stored = cluster.backup(FIRST).entries;
        let stored = stored.iter().filter(|(key, _)| key[0] == b'c').count();
        assert!(entries < 25 && stored < 25, "{nodes} nodes: {entries} in memory, {stored} on the disk");
    }
}

#[test]
fn a_backup_from_before_a_retirement_neither_loses_nor_restores_values() {
    for skew_ms in [0, -3_000_000, -1_000_000_000_000] {
        let (mut cluster, backup) =
            outdated_backup(ClusterConfig { conflict: Conflict::Dcc, ..config(3, 3) }, 1, FIRST);
        restart_often(&mut cluster, SECOND, 30);
        assert!(!floors(&cluster).contains(&0));

        cluster.partition(&[FIRST]);
        cluster.set_skew_ms(FIRST, skew_ms);
        cluster.restore(FIRST, backup);
        fill(&mut cluster, FIRST, "missed", Level::One);
        cluster.heal();
        cluster.run_ms(10_000);
        assert_eq!(["deleted", "missed"].map(|prefix| count(&mut cluster, prefix)), [0, 40], "{skew_ms}");
    }
}

#[test]
fn a_retirement_waits_for_hints_and_for_values_that_one_replica_has() {
    for replication in [1, 2] {
        let config = ClusterConfig { conflict: Conflict::Dcc, hints: Hints::Coordinator, ..config(4, replication) };
        let mut cluster = TestCluster::ready(config, 1);
        cluster.run_ms(1_000);
        // The progress still reaches all nodes through the others.
        cluster.cut_both(FIRST, SECOND);
        cluster.run_ms(3_000);
        fill(&mut cluster, FIRST, "hinted", Level::Any);
        restart_often(&mut cluster, NodeId(3), 20);

        cluster.heal();
        cluster.run_ms(30_000);
        assert!(!floors(&cluster).contains(&0), "replication {replication}");
        assert_eq!(count(&mut cluster, "hinted"), 20);
    }
}

#[test]
fn a_backup_from_before_a_join_hands_over_the_writes_that_it_accepts() {
    for (conflict, seed) in POLICIES.into_iter().flat_map(|conflict| (0..6).map(move |seed| (conflict, seed))) {
        let hints = [Hints::None, Hints::Coordinator][seed as usize % 2];
        let (mut cluster, backup) = outdated_backup(ClusterConfig { conflict, hints, ..config(3, 3) }, seed, FIRST);
        for node in [NodeId(4), NodeId(5)] {
            cluster.add(node, None);
            join(&mut cluster, node);
        }
        cluster.run_ms(5_000);

        for node in 2..=5 {
            cluster.cut_both(FIRST, NodeId(node));
        }
        cluster.restore(FIRST, backup);
        fill(&mut cluster, FIRST, "new", Level::One);
        cluster.heal();
        cluster.run_ms(15_000);
        let counts = ["deleted", "missed", "new"].map(|prefix| count(&mut cluster, prefix));
        assert_eq!(counts, [0, 20, 20], "{conflict:?}, seed {seed}");
    }
}

#[test]
fn a_backup_older_than_the_grace_period_restores_deleted_keys_only_under_unguarded_lww() {
    for (conflict, restored) in [(Conflict::Lww, 20), (Conflict::Dcc, 0)] {
        let config = ClusterConfig { conflict, tombstone_grace_ms: 2_000, ..config(3, 3) }.unattended();
        let (mut cluster, backup) = outdated_backup(config, 1, FIRST);
        cluster.restore(FIRST, backup);
        cluster.run_ms(10_000);
        assert_eq!(["deleted", "missed"].map(|prefix| count(&mut cluster, prefix)), [restored, 20]);
    }
}

#[test]
fn a_node_that_has_caught_up_holds_no_value_that_a_source_has_deleted() {
    let stale = NodeId(3);
    let mut caught_up = FIRST;
    for is_replaced in [false, true] {
        let config =
            ClusterConfig { conflict: Conflict::Dcc, merkle_interval_ms: 0, exchange_interval_ms: 0, ..config(3, 3) };
        // A longer dot log would deliver the deletes without a comparison.
        let mut cluster = TestCluster::ready(ClusterConfig { dot_log_max: 1, ..config }, 1);
        fill(&mut cluster, FIRST, "deleted", Level::All);
        cluster.crash(stale);
        for key in keys("deleted") {
            cluster.call(FIRST, ClientRequest::Delete { key, level: Level::Quorum });
        }
        cluster.crash(FIRST);
        cluster.wipe(FIRST);
        if is_replaced {
            caught_up = NodeId(4);
            cluster.add(caught_up, Some(FIRST));
        }

        // The node meets the replica that missed the deletes last.
        cluster.start(caught_up);
        cluster.run_ms(5_000);
        cluster.cut_both(SECOND, stale);
        cluster.start(stale);
        cluster.run_until("it has caught up", 30_000, |cluster| cluster.is_ready(caught_up));
        assert!(cluster.causal_store(caught_up).unwrap().table_ref().is_empty(), "{caught_up}");
    }
}

/// Returns a configuration for each listed value. The pattern makes the compiler demand every setting.
macro_rules! changes {
    ($base:ident, $($setting:ident: [$($value:expr),+],)+) => {{
        let ClusterConfig { $($setting: _,)+ } = $base;
        vec![$($((stringify!($setting), ClusterConfig { $setting: $value, ..$base.clone() }),)+)+]
    }};
}

fn changes_of(base: &ClusterConfig) -> Vec<(&'static str, ClusterConfig)> {
    changes! { base,
        members: [config(4, 2).members, config(6, 2).members],
        replication: [1, 3],
        vnodes: [2, 64],
        read_repair: [ReadRepair::None],
        request_timeout_ms: [500],
        repair_patience_ms: [50],
        requests_max: [8],
        heartbeat_interval_ms: [500],
        heartbeat_timeout_ms: [600],
        merkle_interval_ms: [0],
        merkle_depth: [0, 8],
        merkle_fan_out: [2],
        merkle_bytes_per_s: [10_000],
        tombstone_grace_ms: [1_000],
        dissemination: [Some(Default::default())],
        hints: [Hints::None],
        sloppy: [true],
        hint_window_ms: [0],
        hints_bytes_max: [1],
        hint_replay_per_s: [10],
        speculative_delay_ms: [Some(1)],
        speculative_percentile: [Some(50)],
        detection: [Detection::Phi, Detection::Probes, Detection::Swim],
        phi_threshold: [2],
        conflict: [if base.conflict == Conflict::Dcc { Conflict::Lww } else { Conflict::Dcc }],
        exchange_interval_ms: [0],
        dot_log_max: [1],
        digest_reads: [false],
        reconciliation: [Reconciliation::Rateless],
        near_neighbors: [0],
        broadcast_retention_kib: [1],
        tombstone_expiry: [TombstoneExpiry::Repaired, TombstoneExpiry::Timed],
        skew_protection: [false],
    }
}

#[test]
fn every_setting_changes_without_loss_or_is_refused() {
    for (conflict, is_recorded) in POLICIES.into_iter().flat_map(|conflict| [(conflict, true), (conflict, false)]) {
        let base = ClusterConfig { conflict, hints: Hints::Coordinator, ..config(5, 2) };
        let mut refused = Vec::new();
        for (seed, (setting, changed)) in (0..).zip(changes_of(&base)) {
            let (mut cluster, _) = outdated_backup(base.clone(), seed, SECOND);
            // These writes exist only on one node, and most of them only as hints.
            cluster.partition(&[FIRST]);
            cluster.run_ms(3_000);
            fill(&mut cluster, FIRST, "hinted", Level::Any);
            cluster.heal();

            for config in [changed, base.clone()] {
                if let Err(error) = cluster.reconfigure(config, is_recorded) {
                    assert!(error.0.contains(setting) && error.0.contains("help: "), "{setting}: {error}");
                    refused.push(setting);
                }
                cluster.run_ms(8_000);
                let counts = ["deleted", "missed", "hinted"].map(|prefix| count(&mut cluster, prefix));
                assert_eq!(counts, [0, 20, 20], "{setting} under {conflict:?}");
            }
        }
        assert_eq!(refused, ["members", "members", "replication", "replication", "vnodes", "vnodes", "conflict"]);
    }
}

#[test]
fn raising_replication_survives_ring_changes_and_crashes() {
    for (conflict, seed) in POLICIES.into_iter().flat_map(|conflict| (0..24).map(move |seed| (conflict, seed))) {
        let base = ClusterConfig { conflict, ..config(5, 1 + seed % 2) };
        let (mut cluster, backup) = outdated_backup(base.clone(), seed.into(), SECOND);
        if seed % 3 == 0 {
            cluster.add(NodeId(6), None);
            join(&mut cluster, NodeId(6));
            cluster.run_ms(1_000);
        }
        let raised = ClusterConfig { replication: 3 + seed / 12, ..base.clone() };
        cluster.reconfigure(raised.clone(), seed % 4 < 2).expect("the change is accepted");
        for node in cluster.all() {
            cluster.run_ms(u64::from(seed) * 10);
            cluster.crash(node);
            cluster.start(node);
        }
        cluster.run_ms(15_000);
        for key in keys("missed") {
            let copies = cluster.all().into_iter().filter(|node| cluster.has_on_disk(*node, &key)).count();
            assert_eq!(copies, usize::from(raised.replication), "{conflict:?}, seed {seed}");
        }

        // A backup from before the change goes through the change again.
        let mut backup = backup;
        let previous = Cluster::new(base).unwrap().placement();
        backup.apply(&Cluster::new(raised).unwrap().adapt_store(FIRST, &backup, Some(previous)).unwrap());
        cluster.restore(FIRST, backup);
        cluster.run_ms(15_000);
        fill(&mut cluster, FIRST, "new", Level::All);
        let counts = ["deleted", "missed", "new"].map(|prefix| count(&mut cluster, prefix));
        assert_eq!(counts, [0, 20, 20], "{conflict:?}, seed {seed}");
    }
}

#[test]
fn a_cluster_without_data_accepts_another_placement() {
    for conflict in POLICIES {
        let mut cluster = TestCluster::ready(ClusterConfig { conflict, ..config(5, 3) }, 1);
        cluster.reconfigure(ClusterConfig { conflict, vnodes: 9, ..config(5, 2) }, true).unwrap();
        cluster.run_ms(5_000);
        fill(&mut cluster, FIRST, "new", Level::All);
        assert_eq!(count(&mut cluster, "new"), 20);
    }
}

#[test]
fn a_node_that_replaces_a_stranger_stays_outside_until_it_is_corrected() {
    let mut cluster = TestCluster::ready(config(3, 3), 1);
    let new = NodeId(4);
    cluster.add(new, Some(NodeId(7)));
    cluster.start(new);
    cluster.run_ms(10_000);
    assert!(cluster.members().iter().all(|node| cluster.topology(*node).phase(new).is_none()));
    let is_reported = |event: &&Event| matches!(event, Event::Warning(text) if text.contains("knows no member n7"));
    assert_eq!(cluster.events(new).iter().filter(is_reported).count(), 1);

    cluster.crash(new);
    cluster.set_replaces(new, None);
    join(&mut cluster, new);
}

#[test]
fn the_sweep_removes_a_backlog_of_tombstones_at_once() {
    let mut cluster = TestCluster::ready(ClusterConfig { tombstone_grace_ms: 600_000, ..config(1, 1) }, 1);
    for batch in 0..250 {
        delete(&mut cluster, FIRST, &format!("{batch}-"));
    }
    cluster.crash(FIRST);
    cluster.run_ms(600_000);
    cluster.start(FIRST);
    cluster.run_ms(1_500);
    assert_eq!(cluster.counter(FIRST, "tombstones_removed"), 5_000);
}

#[test]
fn a_repair_finishes_although_an_exchange_was_interrupted() {
    let node = NodeId(1);
    let peer = NodeId(2);
    for outputs in 0..24 {
        let config =
            ClusterConfig { conflict: Conflict::Dcc, merkle_interval_ms: 0, exchange_interval_ms: 0, ..config(2, 2) };
        let mut cluster = TestCluster::ready(config, 1);
        cluster.crash(node);
        cluster.start(node);
        cluster.run_ms(2_000);

        let request = cluster.request(node, ClientRequest::Repair);
        cluster.run_outputs(node, outputs, |cluster| cluster.replies.contains_key(&request));
        cluster.lose_silently(peer, node);
        cluster.run_ms(100);
        cluster.stop_losing(peer, node);
        cluster.run_until("the repair finishes", 30_000, |cluster| cluster.replies.contains_key(&request));
    }
}
