//! Tests of hints during ring changes. Hint delivery is throttled, so that each change finishes
//! first.

use alloc::format;
use alloc::vec::Vec;

use super::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;
use crate::ring::Ring;
use crate::ring::topology::Phase;

/// More hints than the throttled delivery can send during a join or leave.
const KEYS: usize = 200;
const VALUE_BYTES: usize = 10 << 10;

fn settings(members: u16, conflict: Conflict) -> ClusterConfig {
    ClusterConfig {
        conflict,
        hints: Hints::Coordinator,
        hint_replay_per_s: 5,
        merkle_interval_ms: 0,
        exchange_interval_ms: 100,
        ..config(members, 3)
    }
}

fn members(count: u16) -> Vec<NodeId> {
    (1..=count).map(NodeId).collect()
}

/// Returns keys of one preference list that excludes `hint_holder` and that the next member will
/// join, and the list itself. The first key sorts last.
fn keys_of_one_list(config: &ClusterConfig, hint_holder: NodeId) -> (Vec<Key>, Vec<NodeId>) {
    let count = u16::try_from(config.members.len()).expect("few");
    let ring = |count| Ring::new(&members(count), config.vnodes, config.replication);
    let now = ring(count);
    let then = ring(count + 1);
    let gained = |key: &Key| then.is_replica(NodeId(count + 1), key) && !now.is_replica(hint_holder, key);
    let last = (0..).map(|number| key(&format!("z{number}"))).find(gained).expect("a matching key exists");
    let list = now.replicas(&last).to_vec();
    let alike = |key: &Key| gained(key) && now.replicas(key) == list;
    let keys = (0..).map(|number: u32| key(&format!("k{number:09}"))).filter(alike).take(KEYS);
    ([last].into_iter().chain(keys).collect(), list)
}

fn write(cluster: &mut TestCluster, node: NodeId, key: &Key, level: Level) {
    let key = key.clone();
    let value = Value(alloc::vec![b'v'; VALUE_BYTES]);
    let request = match cluster.config.conflict {
        Conflict::Lww => ClientRequest::Put { key, value, level },
        Conflict::Dcc => ClientRequest::Write { key, value: Some(value), options: level.into(), context: Vec::new() },
    };
    let answer = cluster.call(node, request);
    assert!(matches!(answer, Some(ClientResponse::Written { .. })), "{answer:?}");
}

fn stores_key(cluster: &TestCluster, node: NodeId, key: &Key) -> bool {
    match cluster.config.conflict {
        Conflict::Lww => cluster.stored(node, key).is_some(),
        Conflict::Dcc => cluster.container(node, key).is_some_and(|container| !container.values().is_empty()),
    }
}

/// Isolates `hint_holder`, writes keys that exist only as its hints, and heals the partition.
fn write_as_hints_only(cluster: &mut TestCluster, hint_holder: NodeId, keys: &[Key]) {
    cluster.partition(&[hint_holder]);
    cluster.run_ms(8_000);
    for key in keys {
        write(cluster, hint_holder, key, Level::Any);
    }
    cluster.heal();
}

fn join(cluster: &mut TestCluster, node: NodeId) {
    cluster.add(node, None);
    cluster.start(node);
    cluster.run_until("it has joined", 60_000, |cluster| {
        cluster.all().into_iter().all(|other| {
            let topology = cluster.topology(other);
            topology.is_member(node) && !topology.is_changing()
        })
    });
}

/// A node leaves while its hints are the only copies of some writes.
pub(super) fn a_leaving_node_delivers_its_hints(planted: Planted) -> bool {
    [Conflict::Lww, Conflict::Dcc].into_iter().all(|conflict| {
        let hint_holder = NodeId(1);
        let mut cluster = TestCluster::ready_planted(settings(5, conflict), 1, planted);
        let (keys, _) = keys_of_one_list(&cluster.config, hint_holder);
        write_as_hints_only(&mut cluster, hint_holder, &keys);
        cluster.call(hint_holder, ClientRequest::Leave);
        cluster.run_until("it has left", 2_000_000, |cluster| cluster.has_left(hint_holder));
        cluster.crash(hint_holder);
        cluster.run_ms(10_000);
        let ring = cluster.topology(NodeId(2)).natural().clone();
        keys.iter().all(|key| ring.replicas(key).iter().all(|node| stores_key(&cluster, *node, key)))
    })
}

/// A node joins and the first replica leaves while hints are pending. The holder's first write is
/// delivered last, after all later writes.
pub(super) fn a_joining_node_waits_for_pending_hints(planted: Planted) -> bool {
    let hint_holder = NodeId(1);
    let mut cluster = TestCluster::ready_planted(settings(5, Conflict::Dcc), 1, planted);
    let (keys, list) = keys_of_one_list(&cluster.config, hint_holder);
    write_as_hints_only(&mut cluster, hint_holder, &keys);
    join(&mut cluster, NodeId(6));
    cluster.call(list[0], ClientRequest::Leave);
    cluster.run_until("it has left", 60_000, |cluster| cluster.has_left(list[0]));
    assert!(cluster.pending() > 0, "the hints were delivered too early for this test");
    cluster.run_until("all is handed over", 2_000_000, |cluster| cluster.pending() == 0);
    cluster.run_ms(10_000);
    let ring = cluster.topology(hint_holder).natural().clone();
    keys.iter().all(|key| ring.replicas(key).iter().all(|node| stores_key(&cluster, *node, key)))
}

/// A fallback still holds a value that all replicas have deleted and forgotten.
pub(super) fn deleted_values_do_not_reach_a_joining_node(planted: Planted) -> bool {
    let config = ClusterConfig { sloppy: true, ..settings(6, Conflict::Dcc) };
    let ring = Ring::new(&config.members, config.vnodes, config.replication);
    let mut cluster = TestCluster::ready_planted(config, 1, planted);
    let (keys, list) = keys_of_one_list(&cluster.config, NodeId(0));
    let last = &keys[0];
    let owner = list[0];
    let away = list[2];
    let fallback = ring.walk(last).nth(3).expect("six nodes");

    cluster.crash(away);
    cluster.run_ms(8_000);
    for key in &keys {
        write(&mut cluster, owner, key, Level::Quorum);
    }
    cluster.cut_both(fallback, away);
    cluster.start(away);
    cluster.run_until("it has caught up", 60_000, |cluster| stores_key(cluster, away, last));

    let Some(ClientResponse::Siblings { context, .. }) = cluster.get(owner, last, Level::All) else { return false };
    cluster.call(owner, ClientRequest::Write { key: last.clone(), value: None, options: Level::All.into(), context });
    cluster.run_until("the delete is forgotten", 60_000, |cluster| {
        let forgotten = |node: &NodeId| {
            cluster.causal_store(*node).is_some_and(|store| store.bare_len() == 0 && store.log().is_empty())
        };
        list.iter().all(forgotten)
    });
    assert!(cluster.pending() > KEYS as u64 / 2, "the fallback replica has no hints left");

    join(&mut cluster, NodeId(7));
    cluster.heal();
    cluster.run_until("all is handed over", 2_000_000, |cluster| cluster.pending() == 0);
    cluster.run_ms(10_000);

    let ring = cluster.topology(owner).natural().clone();
    ring.replicas(last).iter().all(|node| !stores_key(&cluster, *node, last))
}

#[test]
fn no_hint_is_lost_when_its_holder_leaves() {
    assert!(a_leaving_node_delivers_its_hints(Planted::NONE));
}

#[test]
fn no_hint_is_lost_when_a_node_joins() {
    assert!(a_joining_node_waits_for_pending_hints(Planted::NONE));
}

#[test]
fn hints_do_not_resurrect_deleted_values() {
    assert!(deleted_values_do_not_reach_a_joining_node(Planted::NONE));
}

/// Returns a cluster, a dead replica of `k`, and the fallback that holds a hint for it. With one
/// token per node, the dead replica gains no range when that fallback leaves.
fn cluster_with_hint_holder(conflict: Conflict) -> (TestCluster, NodeId, NodeId) {
    let config = ClusterConfig { vnodes: 1, sloppy: true, ..settings(12, conflict) };
    let ring = Ring::new(&config.members, config.vnodes, config.replication);
    let mut cluster = TestCluster::ready(config, 1);
    let list = ring.replicas(&key("k")).to_vec();
    let dead = list[0];
    let hint_holder = ring.walk(&key("k")).nth(3).expect("twelve nodes");
    cluster.crash(dead);
    cluster.run_ms(8_000);
    write(&mut cluster, list[1], &key("k"), Level::Quorum);
    assert_eq!(cluster.counter(hint_holder, "hints_pending"), 1, "{conflict:?}");
    (cluster, dead, hint_holder)
}

#[test]
fn a_leaving_node_transfers_hints_for_dead_owners() {
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        let (mut cluster, dead, hint_holder) = cluster_with_hint_holder(conflict);
        cluster.call(hint_holder, ClientRequest::Leave);
        cluster.run_until("it has left", 60_000, |cluster| cluster.has_left(hint_holder));
        cluster.crash(hint_holder);
        // Under `dcc`, the write is first resent to the live replicas.
        cluster.run_until("two other nodes hold the hint", 60_000, |cluster| cluster.pending() == 2);
        cluster.run_ms(10_000);
        assert_eq!(cluster.pending(), 2, "{conflict:?}");
        cluster.start(dead);
        cluster.run_until("all is handed over", 60_000, |cluster| cluster.pending() == 0);
        assert!(stores_key(&cluster, dead, &key("k")), "{conflict:?}");
    }
}

#[test]
fn undelivered_hints_delay_a_leave_but_not_a_join() {
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        let (mut cluster, dead, hint_holder) = cluster_with_hint_holder(conflict);
        cluster.lost_writes = [NodeId(0)].into();
        cluster.call(hint_holder, ClientRequest::Leave);
        cluster.run_ms(30_000);
        assert_eq!(cluster.topology(hint_holder).phase(hint_holder), Some(Phase::Leaving), "{conflict:?}");
        let Some(ClientResponse::Ring(report)) = cluster.call(hint_holder, ClientRequest::Ring) else {
            panic!("no ring")
        };
        assert_eq!(report.kept_for, [dead], "{conflict:?}");
        cluster.add(NodeId(13), None);
        cluster.start(NodeId(13));
        cluster.run_until("another has joined", 60_000, |cluster| {
            cluster.topology(hint_holder).phase(NodeId(13)) == Some(Phase::Normal)
        });
        cluster.start(dead);
        cluster.run_until("it has left", 60_000, |cluster| cluster.has_left(hint_holder));
        assert!(stores_key(&cluster, dead, &key("k")), "{conflict:?}");
    }
}

#[test]
fn a_node_that_left_does_not_count_hints() {
    let mut cluster = TestCluster::ready(ClusterConfig { replication: 1, ..settings(4, Conflict::Lww) }, 1);
    let owner = cluster.topology(NodeId(1)).natural().replicas(&key("k"))[0];
    let leaver = members(4).into_iter().find(|node| *node != owner).expect("four nodes");
    cluster.lost_writes = [owner].into();
    let write =
        cluster.request(leaver, ClientRequest::Put { key: key("k"), value: Value(Vec::new()), level: Level::Any });
    cluster.call(leaver, ClientRequest::Leave);
    let answer = cluster.wait(write);
    assert!(cluster.has_left(leaver), "the node left while the write was in flight");
    assert!(
        matches!(answer, Some(ClientResponse::Failed(ClientError { kind: ClientErrorKind::Timeout, .. }))),
        "{answer:?}"
    );
}

#[test]
fn a_change_of_the_ring_fills_no_queue_beyond_its_bound_and_loses_nothing() {
    const BYTES_MAX: u64 = 20 * VALUE_BYTES as u64;
    let hint_holder = NodeId(1);
    let config = ClusterConfig { replication: 1, hints_bytes_max: BYTES_MAX, ..settings(8, Conflict::Dcc) };
    let [now, then] = [8, 9].map(|count| Ring::new(&members(count), config.vnodes, 1));
    // Nearly fill the hint queues of several owners with keys that the newcomer will gain.
    let gained = (0..3_000).map(|number| key(&format!("k{number}"))).filter(|key| then.is_replica(NodeId(9), key));
    let now = &now;
    let keys_of = |owner| gained.clone().filter(move |key| now.is_replica(NodeId(owner), key)).take(18);
    let keys: Vec<Key> = (2..=8).flat_map(keys_of).collect();
    assert!(keys.len() > 40, "they would fit into one queue");
    let mut cluster = TestCluster::ready(config, 1);
    for owner in 2..=8 {
        cluster.cut_both(hint_holder, NodeId(owner));
    }
    for key in &keys {
        // A node that shares no range is marked down only after a failed request.
        cluster.get(hint_holder, key, Level::One);
        write(&mut cluster, hint_holder, key, Level::Any);
    }
    cluster.add(NodeId(9), None);
    cluster.start(NodeId(9));
    cluster.run_until("the hint holder has heard of it", 10_000, |cluster| {
        cluster.topology(hint_holder).is_member(NodeId(9))
    });
    assert_eq!(cluster.counter(hint_holder, "hints_pending_n9"), 19, "as many as fit");
    cluster.heal();
    cluster.run_until("all is handed over", 200_000, |cluster| cluster.pending() == 0);
    cluster.run_ms(20_000);
    assert!(keys.iter().all(|key| stores_key(&cluster, NodeId(9), key)));
}

#[test]
fn a_member_that_has_handed_over_all_is_not_waited_for_after_a_restart() {
    let node = NodeId(1);
    let away = NodeId(2);
    let mut cluster = TestCluster::ready(settings(5, Conflict::Dcc), 1);
    let is_settled = |cluster: &TestCluster| cluster.causal_store(node).is_some_and(|store| store.is_settled());
    join(&mut cluster, NodeId(6));
    cluster.run_until("it is settled", 60_000, is_settled);
    cluster.run_ms(100);
    cluster.crash(away);
    cluster.crash(node);
    cluster.start(node);
    assert!(is_settled(&cluster));

    cluster.add(NodeId(7), None);
    cluster.start(NodeId(7));
    cluster.run_ms(10_000);
    assert!(!is_settled(&cluster), "the absent node has not reported on the next change");
    assert_eq!(cluster.counter(node, "causal_awaits_n2"), 1);
}

#[test]
fn stores_settle_after_a_join_without_waiting_for_scheduled_exchanges() {
    let mut cluster =
        TestCluster::ready(ClusterConfig { exchange_interval_ms: 10_000, ..settings(8, Conflict::Dcc) }, 1);
    join(&mut cluster, NodeId(9));
    cluster.run_until("every store is settled", 5_000, |cluster| {
        cluster.all().into_iter().all(|node| cluster.causal_store(node).is_some_and(|store| store.is_settled()))
    });
}

#[test]
fn an_evicted_node_hands_over_soon_after_the_members_can_merge_its_values() {
    let evicted = NodeId(3);
    let away = NodeId(4);
    let successor = NodeId(5);
    let mut cluster = TestCluster::ready(settings(4, Conflict::Dcc), 1);
    let mut keys = (0..100).map(|number| key(&format!("k{number}")));
    let key = keys.find(|key| !cluster.replicas(key).contains(&away)).expect("a matching key exists");
    write(&mut cluster, evicted, &key, Level::All);

    cluster.add(successor, Some(evicted));
    for other in [NodeId(1), NodeId(2), away, successor] {
        cluster.cut_both(evicted, other);
    }
    cluster.start(successor);
    cluster.run_until("the node is replaced", 60_000, |cluster| {
        cluster.topology(successor).phase(successor) == Some(Phase::Normal)
    });
    // No store settles while a member is away.
    cluster.crash(away);
    cluster.heal();
    cluster.run_ms(90_000);
    assert!(cluster.counter(evicted, "hints_replay_timeouts") > 0 && cluster.pending() > 0);

    cluster.start(away);
    cluster.run_until("the values are handed over", 10_000, |cluster| cluster.pending() == 0);
}

#[test]
fn losing_and_regaining_a_range_while_down_resurrects_nothing() {
    let config = ClusterConfig { vnodes: 1, replication: 2, hints: Hints::None, ..settings(6, Conflict::Dcc) };
    let list = |more: &[NodeId], key: &Key| Ring::new(&[&members(6), more].concat(), 1, 2).replicas(key).to_vec();
    // Choose two keys of one range, and two newcomers whose tokens lie between the keys and their
    // owners.
    let deleted = key("k");
    let newcomers: Vec<NodeId> =
        (7..).map(NodeId).filter(|node| list(&[*node], &deleted)[0] == *node).take(2).collect();
    let mut others = (0..).map(|number| key(&format!("k{number}")));
    let retained =
        others.find(|key| list(&newcomers, key) == list(&newcomers, &deleted)).expect("a matching key exists");
    let [owner, sleeper] = [0, 1].map(|at| list(&[], &deleted)[at]);
    let [first, second] = [newcomers[0], newcomers[1]];

    let mut cluster = TestCluster::ready(config, 1);
    write(&mut cluster, owner, &deleted, Level::All);
    write(&mut cluster, owner, &retained, Level::All);
    let enter = |cluster: &mut TestCluster, node| {
        cluster.add(node, None);
        cluster.start(node);
        cluster.run_until("it is normal", 60_000, |cluster| cluster.topology(node).phase(node) == Some(Phase::Normal));
    };
    enter(&mut cluster, first);
    assert!(stores_key(&cluster, sleeper, &deleted), "it has not heard that the range is lost");
    cluster.crash(sleeper);
    cluster.run_ms(8_000);
    let Some(ClientResponse::Siblings { context, .. }) = cluster.get(owner, &deleted, Level::All) else { panic!() };
    cluster
        .call(owner, ClientRequest::Write { key: deleted.clone(), value: None, options: Level::All.into(), context });
    cluster.run_ms(8_000);
    enter(&mut cluster, second);
    for node in [owner, first] {
        cluster.crash(node);
        cluster.run_ms(8_000);
        assert!(matches!(cluster.call(second, ClientRequest::Remove { node }), Some(ClientResponse::Ring(_))));
    }
    cluster.start(sleeper);
    cluster.run_ms(30_000);
    for node in [second, sleeper] {
        assert_eq!([&retained, &deleted].map(|key| stores_key(&cluster, node, key)), [true, false], "{node}");
    }
}
