//! Tests of a member that restarts with another `join.address`.

use super::cluster::{TestCluster, config};
use crate::replica::tests::prelude::*;
use crate::ring::topology::Phase;

const NEW: NodeId = NodeId(4);

fn knows(cluster: &TestCluster, node: NodeId, address: &str) -> bool {
    let member = cluster.topology(node).members().get(&NEW);
    member.is_some_and(|member| member.phase == Phase::Normal && member.address == address.as_bytes())
}

fn start_at(cluster: &mut TestCluster, address: &str) {
    cluster.joining.insert(NEW, Joining { replaces: None, address: address.into() });
    cluster.start(NEW);
    cluster.run_until("the address is known", 30_000, |cluster| {
        cluster.all().into_iter().all(|node| !cluster.is_up(node) || knows(cluster, node, address))
    });
    cluster.run_ms(1_000);
}

#[test]
fn a_new_address_reaches_members_that_are_cut_off_or_down() {
    let mut cluster = TestCluster::ready(config(3, 3), 1);
    cluster.add(NEW, None);
    // Each address sorts before the previous one.
    start_at(&mut cluster, "c");
    cluster.crash(NEW);
    cluster.crash(NodeId(1));
    cluster.cut_both(NEW, NodeId(2));
    start_at(&mut cluster, "b");

    cluster.crash(NEW);
    cluster.crash(NodeId(2));
    cluster.start(NodeId(2));
    assert!(knows(&cluster, NodeId(2), "b"), "the address is durable");
    cluster.start(NodeId(1));
    cluster.run_until("n1 catches up", 30_000, |cluster| knows(cluster, NodeId(1), "b"));

    cluster.wipe(NEW);
    start_at(&mut cluster, "a");
}
