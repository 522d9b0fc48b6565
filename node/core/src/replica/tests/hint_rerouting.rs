//! What is kept for others while the ring changes: handed over slowly, so that the change is over long before.

use alloc::format;
use alloc::vec::Vec;

use super::cluster::{TestCluster, config, key};
use crate::ring::Ring;
use crate::ring::topology::Phase;
use crate::*;

/// More than may be sent while a node joins or leaves: each batch holds so few of these that the pace makes them wait.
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

/// The last key in order, and others before it, all of one preference list that `keeper` is not on; with one more member the list has that.
fn keys_of_one_list(config: &ClusterConfig, keeper: NodeId) -> (Vec<Key>, Vec<NodeId>) {
    let count = u16::try_from(config.members.len()).expect("few");
    let ring = |count| Ring::new(&members(count), config.vnodes, config.replication);
    let (now, then) = (ring(count), ring(count + 1));
    let gained = |key: &Key| then.is_replica(NodeId(count + 1), key) && !now.is_replica(keeper, key);
    let last = (0..).map(|number| key(&format!("z{number}"))).find(gained).expect("some key");
    let list = now.replicas(&last).to_vec();
    let alike = |key: &Key| gained(key) && now.replicas(key) == list;
    let keys = (0..).map(|number: u32| key(&format!("k{number:09}"))).filter(alike).take(KEYS);
    ([last].into_iter().chain(keys).collect(), list)
}

fn write(cluster: &mut TestCluster, node: NodeId, key: &Key, level: Level) {
    let (key, value) = (key.clone(), Value(alloc::vec![b'v'; VALUE_BYTES]));
    let request = match cluster.config.conflict {
        Conflict::Lww => ClientRequest::Put { key, value, level },
        Conflict::Dcc => ClientRequest::Write { key, value: Some(value), level, context: Vec::new() },
    };
    let answer = cluster.call(node, request);
    assert!(matches!(answer, Some(ClientResponse::Written { .. })), "{answer:?}");
}

fn is_there(cluster: &TestCluster, node: NodeId, key: &Key) -> bool {
    match cluster.config.conflict {
        Conflict::Lww => cluster.stored(node, key).is_some(),
        Conflict::Dcc => cluster.container(node, key).is_some_and(|container| !container.values().is_empty()),
    }
}

/// Writes that only `keeper` has, cut off from everybody; its neighbours are back at the end.
fn kept_alone(cluster: &mut TestCluster, keeper: NodeId, keys: &[Key]) {
    cluster.partition(&[keeper]);
    cluster.run_ms(8_000);
    for key in keys {
        write(cluster, keeper, key, Level::Any);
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

/// A node leaves that alone has what it kept for others.
pub(super) fn what_a_leaving_node_keeps_is_handed_over(planted: Planted) -> bool {
    [Conflict::Lww, Conflict::Dcc].into_iter().all(|conflict| {
        let keeper = NodeId(1);
        let mut cluster = TestCluster::ready_planted(settings(5, conflict), 1, planted);
        let (keys, _) = keys_of_one_list(&cluster.config, keeper);
        kept_alone(&mut cluster, keeper, &keys);
        cluster.call(keeper, ClientRequest::Leave);
        cluster.run_until("it has left", 2_000_000, |cluster| cluster.has_left(keeper));
        cluster.crash(keeper);
        cluster.run_ms(10_000);
        let ring = cluster.topology(NodeId(2)).natural().clone();
        keys.iter().all(|key| ring.replicas(key).iter().all(|node| is_there(&cluster, *node, key)))
    })
}

/// The last thing that is handed over is the first that its keeper wrote, and all that came after it was there before.
pub(super) fn a_joining_node_waits_for_what_is_kept(planted: Planted) -> bool {
    let keeper = NodeId(1);
    let mut cluster = TestCluster::ready_planted(settings(5, Conflict::Dcc), 1, planted);
    let (keys, _) = keys_of_one_list(&cluster.config, keeper);
    kept_alone(&mut cluster, keeper, &keys);
    join(&mut cluster, NodeId(6));
    assert!(cluster.pending() > 0, "all was handed over too early to show anything");
    cluster.run_until("all is handed over", 2_000_000, |cluster| cluster.pending() == 0);
    cluster.run_ms(10_000);
    let ring = cluster.topology(keeper).natural().clone();
    keys.iter().all(|key| ring.replicas(key).iter().all(|node| is_there(&cluster, *node, key)))
}

/// A fallback replica still keeps what everybody else has deleted and forgotten.
pub(super) fn what_was_deleted_is_not_brought_to_a_joining_node(planted: Planted) -> bool {
    let config = ClusterConfig { sloppy: true, ..settings(6, Conflict::Dcc) };
    let ring = Ring::new(&config.members, config.vnodes, config.replication);
    let mut cluster = TestCluster::ready_planted(config, 1, planted);
    let (keys, list) = keys_of_one_list(&cluster.config, NodeId(0));
    let last = &keys[0];
    let (owner, away) = (list[0], list[2]);
    let stand_in = ring.walk(last).nth(3).expect("six nodes");
    cluster.crash(away);
    cluster.run_ms(8_000);
    keys.iter().for_each(|key| write(&mut cluster, owner, key, Level::Quorum));
    cluster.cut_both(stand_in, away);
    cluster.start(away);
    cluster.run_until("it has caught up", 60_000, |cluster| is_there(cluster, away, last));
    let Some(ClientResponse::Siblings { context, .. }) = cluster.get(owner, last, Level::All) else { return false };
    cluster.call(owner, ClientRequest::Write { key: last.clone(), value: None, level: Level::All, context });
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
    ring.replicas(last).iter().all(|node| !is_there(&cluster, *node, last))
}

#[test]
fn nothing_kept_is_lost_when_its_keeper_leaves() {
    assert!(what_a_leaving_node_keeps_is_handed_over(Planted::NONE));
}

#[test]
fn nothing_kept_is_lost_on_a_node_that_joins() {
    assert!(a_joining_node_waits_for_what_is_kept(Planted::NONE));
}

#[test]
fn nothing_deleted_comes_back_by_what_was_kept() {
    assert!(what_was_deleted_is_not_brought_to_a_joining_node(Planted::NONE));
}

/// A cluster with a dead replica of `k`, a node that keeps a write for it and leaves, and the others of the key's list. With one range each,
/// the first of a list gains nothing when the fourth on the ring leaves, which stands in for it.
fn leaving_keeper(conflict: Conflict) -> (TestCluster, NodeId, NodeId) {
    let config = ClusterConfig { vnodes: 1, sloppy: true, ..settings(12, conflict) };
    let ring = Ring::new(&config.members, config.vnodes, config.replication);
    let mut cluster = TestCluster::ready(config, 1);
    let list = ring.replicas(&key("k")).to_vec();
    let (dead, keeper) = (list[0], ring.walk(&key("k")).nth(3).expect("twelve nodes"));
    cluster.crash(dead);
    cluster.run_ms(8_000);
    write(&mut cluster, list[1], &key("k"), Level::Quorum);
    assert_eq!(cluster.counter(keeper, "hints_pending"), 1, "{conflict:?}");
    (cluster, dead, keeper)
}

#[test]
fn who_leaves_gives_to_others_what_it_keeps_for_the_dead() {
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        let (mut cluster, dead, keeper) = leaving_keeper(conflict);
        cluster.call(keeper, ClientRequest::Leave);
        cluster.run_until("it has left", 60_000, |cluster| cluster.has_left(keeper));
        cluster.crash(keeper);
        // Under `dcc` the replicas that are there are sent it once more first.
        cluster.run_until("another one keeps it for the dead alone", 60_000, |cluster| cluster.pending() == 1);
        cluster.run_ms(10_000);
        assert_eq!(cluster.pending(), 1, "{conflict:?}");
        cluster.start(dead);
        cluster.run_until("all is handed over", 60_000, |cluster| cluster.pending() == 0);
        assert!(is_there(&cluster, dead, &key("k")), "{conflict:?}");
    }
}

#[test]
fn who_leaves_stays_while_nobody_takes_what_it_keeps_and_keeps_nobody_from_joining() {
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        let (mut cluster, dead, keeper) = leaving_keeper(conflict);
        cluster.lost_writes = [NodeId(0)].into();
        cluster.call(keeper, ClientRequest::Leave);
        cluster.run_ms(30_000);
        assert_eq!(cluster.topology(keeper).phase(keeper), Some(Phase::Leaving), "{conflict:?}");
        let Some(ClientResponse::Ring(report)) = cluster.call(keeper, ClientRequest::Ring) else { panic!("no ring") };
        assert_eq!(report.kept_for, [dead], "{conflict:?}");
        cluster.add(NodeId(13), None);
        cluster.start(NodeId(13));
        cluster.run_until("another has joined", 60_000, |cluster| {
            cluster.topology(keeper).phase(NodeId(13)) == Some(Phase::Normal)
        });
        cluster.start(dead);
        cluster.run_until("it has left", 60_000, |cluster| cluster.has_left(keeper));
        assert!(is_there(&cluster, dead, &key("k")), "{conflict:?}");
    }
}

#[test]
fn who_has_left_acknowledges_nothing_for_a_hint() {
    let mut cluster = TestCluster::ready(ClusterConfig { replication: 1, ..settings(4, Conflict::Lww) }, 1);
    let owner = cluster.topology(NodeId(1)).natural().replicas(&key("k"))[0];
    let leaver = members(4).into_iter().find(|node| *node != owner).expect("four nodes");
    cluster.lost_writes = [owner].into();
    let write =
        cluster.request(leaver, ClientRequest::Put { key: key("k"), value: Value(Vec::new()), level: Level::Any });
    cluster.call(leaver, ClientRequest::Leave);
    let answer = cluster.wait(write);
    assert!(cluster.has_left(leaver), "it left while the write was in flight");
    assert!(
        matches!(answer, Some(ClientResponse::Failed(ClientError { kind: ClientErrorKind::Timeout, .. }))),
        "{answer:?}"
    );
}

#[test]
fn a_change_of_the_ring_fills_no_queue_beyond_its_bound_and_loses_nothing() {
    const BYTES_MAX: u64 = 20 * VALUE_BYTES as u64;
    let keeper = NodeId(1);
    let config = ClusterConfig { replication: 1, hints_bytes_max: BYTES_MAX, ..settings(8, Conflict::Dcc) };
    let [now, then] = [8, 9].map(|count| Ring::new(&members(count), config.vnodes, 1));
    // Nearly a full queue for each of several owners, all of keys that the newcomer gains.
    let gained = (0..3_000).map(|number| key(&format!("k{number}"))).filter(|key| then.is_replica(NodeId(9), key));
    let now = &now;
    let of = |owner| gained.clone().filter(move |key| now.is_replica(NodeId(owner), key)).take(18);
    let keys: Vec<Key> = (2..=8).flat_map(of).collect();
    assert!(keys.len() > 40, "they would fit into one queue");
    let mut cluster = TestCluster::ready(config, 1);
    (2..=8).for_each(|owner| cluster.cut_both(keeper, NodeId(owner)));
    for key in &keys {
        // Who shares no range is held for dead only after a try.
        cluster.get(keeper, key, Level::One);
        write(&mut cluster, keeper, key, Level::Any);
    }
    cluster.add(NodeId(9), None);
    cluster.start(NodeId(9));
    cluster
        .run_until("the hint holder has heard of it", 10_000, |cluster| cluster.topology(keeper).is_member(NodeId(9)));
    assert_eq!(cluster.counter(keeper, "hints_pending_n9"), 19, "as many as fit");
    cluster.heal();
    cluster.run_until("all is handed over", 200_000, |cluster| cluster.pending() == 0);
    cluster.run_ms(20_000);
    assert!(keys.iter().all(|key| is_there(&cluster, NodeId(9), key)));
}

#[test]
fn a_member_that_has_handed_over_all_is_not_waited_for_after_a_restart() {
    let (node, away) = (NodeId(1), NodeId(2));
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
    assert!(!is_settled(&cluster), "of the next change the absent one has said nothing");
    assert_eq!(cluster.counter(node, "causal_awaits_n2"), 1);
}

#[test]
fn who_slept_while_it_lost_and_regained_a_range_brings_back_nothing_deleted() {
    let config = ClusterConfig { vnodes: 1, replication: 2, hints: Hints::None, ..settings(6, Conflict::Dcc) };
    let list = |more: &[NodeId], key: &Key| Ring::new(&[&members(6), more].concat(), 1, 2).replicas(key).to_vec();
    // Two keys of one range, and two newcomers whose tokens lie between them and their owners.
    let deleted = key("k");
    let newcomers: Vec<NodeId> =
        (7..).map(NodeId).filter(|node| list(&[*node], &deleted)[0] == *node).take(2).collect();
    let mut others = (0..).map(|number| key(&format!("k{number}")));
    let kept = others.find(|key| list(&newcomers, key) == list(&newcomers, &deleted)).expect("some key");
    let ([owner, sleeper], [first, second]) = ([0, 1].map(|at| list(&[], &deleted)[at]), [newcomers[0], newcomers[1]]);

    let mut cluster = TestCluster::ready(config, 1);
    write(&mut cluster, owner, &deleted, Level::All);
    write(&mut cluster, owner, &kept, Level::All);
    let enter = |cluster: &mut TestCluster, node| {
        cluster.add(node, None);
        cluster.start(node);
        cluster.run_until("it is normal", 60_000, |cluster| cluster.topology(node).phase(node) == Some(Phase::Normal));
    };
    enter(&mut cluster, first);
    assert!(is_there(&cluster, sleeper, &deleted), "it has not heard that the range is lost");
    cluster.crash(sleeper);
    cluster.run_ms(8_000);
    let Some(ClientResponse::Siblings { context, .. }) = cluster.get(owner, &deleted, Level::All) else { panic!() };
    cluster.call(owner, ClientRequest::Write { key: deleted.clone(), value: None, level: Level::All, context });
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
        assert_eq!([&kept, &deleted].map(|key| is_there(&cluster, node, key)), [true, false], "{node}");
    }
}
