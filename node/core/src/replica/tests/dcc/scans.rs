//! Tests that scans under `dcc` return every row with its siblings and context.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::common::collect::heapsort;
use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

/// Disables anti-entropy, so that only scans can repair replicas.
fn quiet(members: u16) -> ClusterConfig {
    ClusterConfig { conflict: Conflict::Dcc, merkle_interval_ms: 0, exchange_interval_ms: 0, ..config(members, 3) }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Reads all pages. Returns the rows as `key=value,value` with their contexts.
fn scan(cluster: &mut TestCluster, node: NodeId, range: KeyRange, limit: u32) -> Vec<(String, Vec<u8>)> {
    let mut rows = Vec::new();
    let mut range = range;
    loop {
        match cluster.call(node, ClientRequest::Scan { range: range.clone(), limit, level: Level::Quorum }) {
            Some(ClientResponse::SiblingRows { rows: page, next }) => {
                assert!(page.len() <= limit as usize && page.iter().all(|row| range.contains(&row.key)));
                for row in page {
                    let mut values: Vec<String> = row.values.iter().map(|value| text(&value.0)).collect();
                    heapsort(&mut values);
                    rows.push((format!("{}={}", text(&row.key.0), values.join(",")), row.context));
                }
                let Some(next) = next else { return rows };
                assert!(next > range.from, "no progress");
                range.from = next;
            }
            other => panic!("{other:?}"),
        }
    }
}

fn names(rows: &[(String, Vec<u8>)]) -> Vec<&str> {
    rows.iter().map(|(row, _)| row.as_str()).collect()
}

fn name(i: u32) -> Key {
    key(&format!("key{i:04}"))
}

#[test]
fn a_scan_gives_the_siblings_of_every_key_in_order_and_contexts_to_write_with() {
    let mut cluster = TestCluster::ready(quiet(5), 1);
    for i in 0..30 {
        cluster.put(NodeId(1 + (i % 5) as u16), &name(i), &format!("v{i}"), Level::All);
    }
    cluster.put(B, &name(7), "beside", Level::All);
    for limit in [1, 7, 30, 1_000] {
        let rows = scan(&mut cluster, C, KeyRange::default(), limit);
        let expected = (0..30).map(|i| format!("key{i:04}={}v{i}", if i == 7 { "beside," } else { "" }));
        assert_eq!(names(&rows), expected.collect::<Vec<_>>(), "limit {limit}");
    }
    let rows = scan(&mut cluster, A, KeyRange::prefix(b"key0007"), 9);
    let key = name(7);
    let level = Level::Quorum;
    let context = rows[0].1.clone();
    let value = Some(Value(b"both".to_vec()));
    cluster.call(A, ClientRequest::Write { key, value, options: level.into(), context });
    assert_eq!(names(&scan(&mut cluster, B, KeyRange::prefix(b"key0007"), 9)), ["key0007=both"]);
    assert!(scan(&mut cluster, B, KeyRange::prefix(b"x"), 9).is_empty());
}

#[test]
fn keys_on_which_replicas_differ_are_read_and_repaired() {
    let mut cluster = TestCluster::ready(quiet(3), 1);
    for i in 0..20 {
        cluster.put(A, &name(i), "old", Level::All);
    }
    cluster.partition(&[C]);
    cluster.run_ms(4_000);
    cluster.put(A, &name(3), "new", Level::Quorum);
    cluster.call(A, ClientRequest::Delete { key: name(9), level: Level::Quorum });
    cluster.heal();
    cluster.run_ms(4_000);
    let all = ClientRequest::Scan { range: KeyRange::default(), limit: 100, level: Level::All };
    let Some(ClientResponse::SiblingRows { rows, next: None }) = cluster.call(C, all) else { panic!("no rows") };
    assert_eq!(rows.len(), 19, "the deleted key is omitted");
    assert_eq!(rows[3].values.len(), 2, "a write without a context becomes a sibling");
    assert_eq!(cluster.counter(C, "scan_reads"), 2);
    for i in [3, 9] {
        assert_eq!(
            cluster.container(C, &name(i)).map(|c| c.values().to_vec()),
            cluster.container(A, &name(i)).map(|c| c.values().to_vec())
        );
    }
}

/// Scans 1,400 rows on B and C, each of which missed the deletes of a different quarter. Both reach
/// their page limit, and some of their rows turn out to be deleted.
fn shadowed(planted: Planted) -> (Vec<String>, TestCluster) {
    let config = ClusterConfig { read_repair: ReadRepair::None, ..quiet(3) };
    let mut cluster = TestCluster::ready_planted(config, 1, planted);
    for i in 0..1_400 {
        let value = Value(format!("v{i}").into_bytes());
        cluster.request(A, ClientRequest::Put { key: name(i), value, level: Level::All });
        cluster.run_ms(5);
    }
    for (quarter, away) in [(0, C), (1, B)] {
        cluster.partition(&[away]);
        cluster.run_ms(4_000);
        for i in (0..1_400).filter(|i| i % 4 == quarter) {
            cluster.request(A, ClientRequest::Delete { key: name(i), level: Level::Quorum });
            cluster.run_ms(5);
        }
        cluster.heal();
        cluster.run_ms(4_000);
    }
    cluster.crash(A);
    cluster.run_ms(4_000);
    let rows = scan(&mut cluster, C, KeyRange::default(), 1_000);
    (rows.into_iter().map(|(row, _)| row).collect(), cluster)
}

#[test]
fn replicas_that_reached_their_limit_are_asked_again() {
    let (rows, mut cluster) = shadowed(Planted::NONE);
    let live = (0..1_400).filter(|i| i % 4 > 1);
    assert_eq!(rows, live.map(|i| format!("key{i:04}=v{i}")).collect::<Vec<_>>());
    assert!(cluster.counter(C, "scan_pages_again") > 0, "no replica was asked again");
}

#[cfg(feature = "planted-bugs")]
#[test]
fn without_short_read_protection_rows_go_missing() {
    let (rows, _) = shadowed(Planted::of(Bug::NoShortReadProtection));
    assert!((600..700).contains(&rows.len()), "{} rows", rows.len());
}

#[test]
fn a_scan_goes_on_without_a_silent_node_and_is_unavailable_without_a_quorum() {
    let mut cluster = TestCluster::ready(quiet(5), 1);
    for i in 0..30 {
        cluster.put(A, &name(i), "x", Level::All);
    }
    // The failure detector has not noticed the cut yet.
    cluster.cut_both(A, B);
    for _ in 0..4 {
        assert_eq!(scan(&mut cluster, A, KeyRange::default(), 100).len(), 30);
    }
    cluster.heal();
    for node in &[B, C, NodeId(4)] {
        cluster.crash(*node);
    }
    cluster.run_ms(4_000);
    let all = ClientRequest::Scan { range: KeyRange::default(), limit: 100, level: Level::Quorum };
    match cluster.call(A, all) {
        Some(ClientResponse::Failed(error)) => assert_eq!(error.kind, ClientErrorKind::Unavailable, "{error:?}"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_page_that_is_full_in_bytes_waits_for_all_its_reads() {
    let mut cluster = TestCluster::ready(quiet(3), 1);
    cluster.partition(&[C]);
    cluster.run_ms(4_000);
    for i in 0..12 {
        // Each side fills one page, so the merged result exceeds a page.
        cluster.put(if i % 2 == 0 { A } else { C }, &name(i), &"v".repeat(60 << 10), Level::One);
    }
    cluster.heal();
    cluster.run_ms(4_000);
    assert_eq!(scan(&mut cluster, C, KeyRange::default(), 100).len(), 12);
}
