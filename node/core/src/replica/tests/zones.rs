//! Placement by zone, and the levels that count zones.

use alloc::format;
use alloc::vec::Vec;

use super::cluster::{TestCluster, config, key};
use crate::config::ClusterConfig;
use crate::replica::cluster::Cluster;
use crate::{
    ClientErrorKind, ClientRequest, ClientResponse, Conflict, Hints, Key, KeyRange, Level, NodeId, ZoneReplication,
};

const EAST: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];
const WEST: [NodeId; 4] = [NodeId(5), NodeId(6), NodeId(7), NodeId(8)];

fn zones(east: u8, west: u8) -> ZoneReplication {
    let mut zones = ZoneReplication::default();
    zones.add("east", east, &EAST).unwrap();
    zones.add("west", west, &WEST).unwrap();
    zones
}

/// Starts two zones with four nodes and three replicas each, without periodic anti-entropy.
fn start(change: impl FnOnce(&mut ClusterConfig)) -> TestCluster {
    let mut config = ClusterConfig { merkle_interval_ms: 0, exchange_interval_ms: 0, ..config(8, 6) };
    change(&mut config);
    let mut cluster = TestCluster::new(config, 1);
    cluster.zones = zones(3, 3);
    for node in cluster.all() {
        cluster.crash(node);
        cluster.wipe(node);
    }
    for node in cluster.all() {
        cluster.start(node);
    }
    cluster
        .run_until("all nodes are ready", 10_000, |cluster| cluster.all().iter().all(|node| cluster.is_ready(*node)));
    cluster
}

/// Returns the replicas of `key` in a zone, and the node of the zone that is not a replica.
fn roles(cluster: &TestCluster, key: &Key, zone: [NodeId; 4]) -> (Vec<NodeId>, NodeId) {
    let ring = cluster.topology(zone[0]).natural();
    let (replicas, others): (Vec<_>, Vec<_>) = zone.into_iter().partition(|node| ring.is_replica(*node, key));
    (replicas, others[0])
}

fn failure(response: Option<ClientResponse>) -> Option<ClientErrorKind> {
    if let ClientResponse::Failed(error) = response.expect("the node is up") { Some(error.kind) } else { None }
}

#[test]
fn each_level_needs_exactly_its_replicas() {
    let levels = [Level::LOCAL_ONE, Level::LOCAL_QUORUM, Level::Quorum, Level::EACH_QUORUM];
    let cases = [
        (1, 1, [true, true, true, true]),
        (0, 2, [true, true, true, false]),
        (1, 3, [true, true, false, false]),
        (2, 0, [true, false, true, false]),
        (3, 0, [false, false, false, false]),
    ];
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        for (east_down, west_down, expected) in cases {
            let mut cluster = start(|config| config.conflict = conflict);
            let key = key("k");
            let (east, coordinator) = roles(&cluster, &key, EAST);
            let (west, _) = roles(&cluster, &key, WEST);
            for node in east[..east_down].iter().chain(&west[..west_down]) {
                cluster.crash(*node);
            }
            cluster.run_ms(3_000);

            for (level, succeeds) in levels.into_iter().zip(expected) {
                let scan = ClientRequest::Scan { range: KeyRange::default(), limit: 10, level };
                let results = [
                    cluster.put(coordinator, &key, "v", level),
                    cluster.get(coordinator, &key, level),
                    cluster.call(coordinator, scan),
                ];
                let expected = [(!succeeds).then_some(ClientErrorKind::Unavailable); 3];
                assert_eq!(results.map(failure), expected, "{conflict:?}, {level}, {east_down} and {west_down} down");
            }
        }
    }
}

#[test]
fn other_zones_never_complete_a_write_or_a_repair_of_the_own_zone() {
    for level in [Level::LOCAL_QUORUM, Level::EACH_QUORUM] {
        let mut cluster = start(|_| {});
        let key = key("k");
        let (east, _) = roles(&cluster, &key, EAST);
        cluster.lost_writes.extend(&east[1..]);
        assert_eq!(failure(cluster.put(east[0], &key, "v", level)), Some(ClientErrorKind::Timeout));
        assert_eq!(failure(cluster.get(east[0], &key, level)), Some(ClientErrorKind::Timeout));
        assert_eq!(failure(cluster.put(east[0], &key, "w", Level::Quorum)), None);
    }
}

#[test]
fn fallbacks_stay_in_their_zone_and_hints_cross_zones() {
    let mut cluster = start(|config| (config.sloppy, config.hints) = (true, Hints::Coordinator));
    let key = key("k");
    let (east, east_other) = roles(&cluster, &key, EAST);
    let (west, west_other) = roles(&cluster, &key, WEST);
    for node in &west {
        cluster.crash(*node);
    }
    cluster.run_ms(3_000);
    assert_eq!(failure(cluster.put(east[0], &key, "v", Level::LOCAL_QUORUM)), None);
    cluster.run_ms(200);

    let hints_on = |node| west.iter().filter(|owner| cluster.hint_on_disk(node, **owner, &key).is_some()).count();
    assert_eq!([west_other, east_other, east[0]].map(hints_on), [1, 0, 2]);
    for node in &west {
        cluster.start(*node);
    }
    cluster
        .run_until("the hints arrive", 20_000, |cluster| west.iter().all(|node| cluster.stored(*node, &key).is_some()));
}

#[test]
fn ring_changes_keep_the_replicas_of_each_zone() {
    let mut cluster = start(|_| {});
    let keys = Vec::from_iter((0..40).map(|number| key(&format!("k{number}"))));
    for key in &keys {
        assert_eq!(failure(cluster.put(EAST[0], key, "v", Level::All)), None);
    }
    assert_eq!(failure(cluster.call(EAST[3], ClientRequest::Leave)), None);
    cluster.run_until("n4 leaves", 60_000, |cluster| cluster.has_left(EAST[3]));
    assert_eq!(failure(cluster.call(EAST[2], ClientRequest::Leave)), Some(ClientErrorKind::Refused));

    // By rotation, both new nodes would be in the east.
    cluster.crash(WEST[0]);
    for (node, replaces) in [(NodeId(9), Some(WEST[0])), (NodeId(11), None)] {
        cluster.add(node, replaces);
        cluster.start(node);
        cluster.run_ms(20_000);
    }
    for zone in [[1, 2, 3, 11], [6, 7, 8, 9]] {
        let has = |node: u16, key: &Key| cluster.stored(NodeId(node), key).is_some();
        assert!(keys.iter().all(|key| zone.iter().filter(|node| has(**node, key)).count() == 3), "{zone:?}");
        assert!(keys.iter().any(|key| has(zone[3], key)), "{zone:?}");
    }
}

#[test]
fn a_cluster_without_zones_refuses_their_levels_and_its_stores_refuse_zones() {
    let mut cluster = TestCluster::ready(config(8, 6), 1);
    for level in [Level::LOCAL_ONE, Level::LOCAL_QUORUM, Level::EACH_QUORUM] {
        assert_eq!(failure(cluster.get(EAST[0], &key("k"), level)), Some(ClientErrorKind::Refused));
    }

    cluster.put(EAST[0], &key("k"), "v", Level::All);
    let in_zones = |zones| Cluster::new(config(8, 6)).unwrap().with_zones(zones).unwrap();
    let node = cluster.replicas(&key("k"))[0];
    for previous in [None, Some(ZoneReplication::default()), Some(zones(4, 2))] {
        let placement = previous.map(|zones| in_zones(zones).placement());
        let error = in_zones(zones(3, 3)).adapt_store(node, &cluster.backup(node), placement).unwrap_err();
        assert!(error.0.contains("`zones` has changed"), "{error}");
    }
}
