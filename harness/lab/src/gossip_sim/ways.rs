//! Compares broadcast protocols under the same nodes, latencies and faults: direct notification by
//! the origin, periodic exchange, rumor mongering, a spanning tree, and Plumtree.
//!
//! A node sends one message every 0.1 ms, so notifying thousands of nodes takes a while, and the
//! node can die partway through. The background digest exchange is off unless it is requested,
//! except for `periodic`, which consists of nothing else.

use std::sync::Arc;

use hearsay_core::NodeId;
use hearsay_core::dissemination::{
    BroadcastKind, DisseminationConfig, ExchangeConfig, HyParViewConfig, MembershipKind, MessageId,
};

use crate::gossip_sim::World;
use crate::gossip_sim::scenarios::{kill_share, missed};
use crate::gossip_sim::world::WorldConfig;

/// The size of each broadcast in bytes.
const PAYLOAD: usize = 64;
/// The time that a node takes to send one message.
const SENDING_US: u64 = 100;
/// The longest time for which a broadcast is observed.
const WATCHED_MS: u64 = 120_000;

/// A broadcast protocol under comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Way {
    /// The name in reports.
    pub name: &'static str,
    /// The protocol. Plumtree runs over HyParView, and the others use full membership.
    pub protocol: BroadcastKind,
}

/// All protocols under comparison.
pub const WAYS: [Way; 5] = [
    Way { name: "direct", protocol: BroadcastKind::Direct },
    Way { name: "periodic", protocol: BroadcastKind::Periodic },
    Way { name: "rumor", protocol: BroadcastKind::Rumor },
    Way { name: "tree", protocol: BroadcastKind::Tree },
    Way { name: "plumtree", protocol: BroadcastKind::Plumtree },
];

/// A fault that happens while a broadcast spreads.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Trouble {
    /// No fault.
    None,
    /// The origin dies after the time that it needs to send to half of the other nodes.
    OriginDies,
    /// This share of the nodes dies when the broadcast is published. The origin survives.
    NodesDie(f64),
    /// A link breaks that carried the previous broadcast to the largest subtree of at most half of
    /// the nodes.
    LinkBreaks,
}

/// The measurements of one broadcast.
#[derive(Clone, Debug, Default)]
pub struct Spreading {
    /// The number of nodes that survived to the end and should have received the broadcast.
    pub nodes: usize,
    /// The number of payloads that the origin sent.
    pub origin_sent: u64,
    /// The number of payloads that all nodes sent.
    pub sent: u64,
    /// The number of surviving nodes that did not receive the broadcast while it was observed.
    pub missed: usize,
    /// The median delivery latency in milliseconds.
    pub half_ms: f64,
    /// The 99th percentile of the delivery latency in milliseconds.
    pub p99_ms: f64,
    /// The maximum delivery latency in milliseconds.
    pub last_ms: f64,
    /// The milliseconds until the last payload was sent by any node.
    pub quiet_ms: f64,
    /// The size of the subtree below the broken link, or 0 if no link broke.
    pub behind_link: usize,
}

/// Returns a settled world that uses the protocol `way`. `exchange` enables the digest exchange.
pub fn settled(way: Way, nodes: u16, seed: u64, exchange: bool) -> World {
    let plumtree = way.protocol == BroadcastKind::Plumtree;
    let exchange = exchange || way.protocol == BroadcastKind::Periodic;
    let dissemination = DisseminationConfig {
        protocol: way.protocol,
        membership: if plumtree { MembershipKind::HyParView } else { MembershipKind::Full },
        exchange: ExchangeConfig { interval_ms: if exchange { 2_000 } else { 0 }, ..ExchangeConfig::default() },
        hyparview: HyParViewConfig { contacts: vec![NodeId(1)], ..HyParViewConfig::default() },
        ..DisseminationConfig::default()
    };
    let dissemination = Arc::new(dissemination);
    let mut world =
        World::empty(WorldConfig { nodes, seed, dissemination, sending_us: SENDING_US, ..WorldConfig::default() });
    for node in 1..=nodes {
        world.start(NodeId(node));
        if plumtree {
            world.run_ms(1);
        }
    }
    world.run_ms(if plumtree { 60_000 } else { 3_000 });
    for _ in 0..if plumtree { 10 } else { 0 } {
        world.publish(NodeId(1), PAYLOAD);
        world.run_ms(1_000);
    }
    world
}

/// Measures one broadcast from the first node with the protocol `way` and the fault `trouble`.
pub fn spread(way: Way, nodes: u16, seed: u64, trouble: Trouble, exchange: bool) -> Spreading {
    let origin = NodeId(1);
    let mut world = settled(way, nodes, seed, exchange);
    let mut behind_link = 0;
    if trouble == Trouble::LinkBreaks {
        let id = world.publish(origin, PAYLOAD);
        world.run_ms(20_000);
        let (parent, child, below) = largest_subtree_link(&world, id);
        world.break_link(parent, child);
        behind_link = below;
    }

    let before = (world.counters().payloads_sent, sent_by(&world, origin));
    let id = world.publish(origin, PAYLOAD);
    let begun_ns = world.now_ns();
    if let Trouble::NodesDie(share) = trouble {
        kill_share(&mut world, share);
    }

    let mut origin_sent = sent_by(&world, origin) - before.1;
    let mut sent = world.counters().payloads_sent;
    let mut quiet_ns = begun_ns;
    let mut next_ns = begun_ns;
    let mut all_ns = None;
    let dies_ns = begun_ns + u64::from(nodes - 1) * SENDING_US * 1_000 / 2;
    while next_ns < begun_ns + WATCHED_MS * 1_000_000 {
        // Sample at intervals of 1% of the elapsed time, but at least 1 ms.
        next_ns += ((next_ns - begun_ns) / 100).max(1_000_000);
        if trouble == Trouble::OriginDies && (world.now_ns() < dies_ns && dies_ns <= next_ns) {
            world.run_until_ns(dies_ns);
            origin_sent = sent_by(&world, origin) - before.1;
            world.kill(origin);
        }

        world.run_until_ns(next_ns);
        if world.layer(origin).is_some() {
            origin_sent = sent_by(&world, origin) - before.1;
        }
        let now_sent = world.counters().payloads_sent;
        if now_sent != sent {
            sent = now_sent;
            quiet_ns = next_ns;
        }

        let idle_ns = next_ns - quiet_ns;
        if missed(&world, id) == 0 {
            all_ns = all_ns.or(Some(next_ns));
        }
        // Stop five seconds after both the last delivery and the last transmission.
        if all_ns.is_some_and(|all| next_ns - all > 5_000_000_000) && idle_ns > 5_000_000_000 {
            break;
        }
    }

    let mut after_ms: Vec<f64> =
        world.spread(id).delivered.iter().map(|(at, _)| (at - begun_ns) as f64 / 1e6).collect();
    after_ms.sort_by(f64::total_cmp);
    let at = |share: f64| after_ms[((after_ms.len() as f64 * share).ceil() as usize).clamp(1, after_ms.len()) - 1];
    Spreading {
        nodes: world.running().count(),
        origin_sent,
        sent: sent - before.0,
        missed: missed(&world, id),
        half_ms: at(0.5),
        p99_ms: at(0.99),
        last_ms: at(1.0),
        quiet_ms: (quiet_ns - begun_ns) as f64 / 1e6,
        behind_link,
    }
}

fn sent_by(world: &World, node: NodeId) -> u64 {
    world.layer(node).map_or(0, |layer| layer.counters().payloads_sent)
}

/// Returns the parent, child and subtree size of the broadcast tree's link with the largest subtree
/// of at most half of the nodes.
fn largest_subtree_link(world: &World, id: MessageId) -> (NodeId, NodeId, usize) {
    let parent = |node: NodeId| world.layer(node)?.log().held(id)?.from;
    let mut below = vec![0_usize; world.members().len()];
    for &member in world.members() {
        let mut at = member;
        // A path to the origin is no longer than the number of nodes.
        for _ in 0..world.members().len() {
            below[usize::from(at.0) - 1] += 1;
            match parent(at) {
                Some(next) => at = next,
                None => break,
            }
        }
    }
    let links =
        world.members().iter().filter_map(|child| Some((parent(*child)?, *child, below[usize::from(child.0) - 1])));
    let half = world.members().len() / 2;
    links.filter(|link| link.2 <= half).max_by_key(|link| link.2).expect("a broadcast went over a link")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn way(name: &str) -> Way {
        *WAYS.iter().find(|way| way.name == name).expect(name)
    }

    #[test]
    fn every_protocol_reaches_all_nodes_without_faults() {
        for way in WAYS {
            let spreading = spread(way, 60, 1, Trouble::None, way.name == "rumor");
            assert_eq!((spreading.nodes, spreading.missed), (60, 0), "{}: {spreading:?}", way.name);
            assert!(spreading.last_ms <= spreading.quiet_ms + 60.0, "{}: {spreading:?}", way.name);
        }
    }

    #[test]
    fn direct_notification_loads_the_origin_and_a_tree_sends_the_fewest_messages() {
        for nodes in [50, 100] {
            let measure = |name| spread(way(name), nodes, 1, Trouble::None, false);
            assert_eq!(measure("direct").origin_sent, u64::from(nodes) - 1);
            let tree = measure("tree");
            assert_eq!((tree.sent, tree.origin_sent), (u64::from(nodes) - 1, 4));
            assert!(measure("plumtree").origin_sent <= 5);
        }
    }

    #[test]
    fn an_origin_that_dies_half_way_leaves_half_uninformed_until_they_exchange() {
        let without = spread(way("direct"), 200, 1, Trouble::OriginDies, false);
        assert!((95..=105).contains(&without.missed), "{without:?}");
        let with = spread(way("direct"), 200, 1, Trouble::OriginDies, true);
        assert_eq!(with.missed, 0, "{with:?}");
        let plumtree = spread(way("plumtree"), 200, 1, Trouble::OriginDies, false);
        assert_eq!(plumtree.missed, 0, "informed nodes forward the broadcast: {plumtree:?}");
    }

    #[test]
    fn a_broken_link_cuts_off_a_subtree_and_plumtree_goes_around() {
        let tree = spread(way("tree"), 100, 1, Trouble::LinkBreaks, false);
        assert!(tree.behind_link >= 20 && tree.missed == tree.behind_link, "{tree:?}");
        assert_eq!(spread(way("tree"), 100, 1, Trouble::LinkBreaks, true).missed, 0);
        let plumtree = spread(way("plumtree"), 100, 1, Trouble::LinkBreaks, false);
        assert!(plumtree.behind_link > 0 && plumtree.missed == 0, "{plumtree:?}");
    }
}
