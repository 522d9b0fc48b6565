//! Checks for known pitfalls of gossip overlays. Each check passes on the correct code, and each
//! planted bug fails one of them.
//!
//! Bugs that only cost time or messages are caught by the tests in `node/core`. The planted bugs
//! run only with `cargo test -p hearsay-lab --features planted-bugs`.

use std::sync::Arc;

use hearsay_core::dissemination::{
    BroadcastKind, Direction, DisseminationConfig, ExchangeConfig, HyParViewConfig, MembershipKind, RumorConfig,
};
use hearsay_core::{NodeId, Planted};
use hearsay_lab::gossip_sim::{Shape, World, WorldConfig, scenarios, shape};
use rand::RngExt;

fn ensure(good: bool, message: impl FnOnce() -> String) -> Result<(), String> {
    if good { Ok(()) } else { Err(message()) }
}

/// Returns a world of Plumtree over HyParView with one contact node and no digest exchange.
fn overlay(nodes: u16, planted: Planted) -> World {
    let dissemination = DisseminationConfig {
        exchange: ExchangeConfig { interval_ms: 0, ..ExchangeConfig::default() },
        hyparview: HyParViewConfig { contacts: vec![NodeId(1)], ..HyParViewConfig::default() },
        ..DisseminationConfig::default()
    };
    world(nodes, dissemination, planted)
}

fn world(nodes: u16, dissemination: DisseminationConfig, planted: Planted) -> World {
    dissemination.validate().expect("the configuration is valid");
    World::empty(WorldConfig {
        nodes,
        seed: 7,
        dissemination: Arc::new(dissemination),
        planted,
        ..WorldConfig::default()
    })
}

fn grow(world: &mut World, settle_ms: u64) {
    for node in world.members().to_vec() {
        world.start(node);
        world.run_ms(1);
    }
    world.run_ms(settle_ms);
}

/// Checks that views and tables are bounded and consistent, and that nothing was delivered twice.
fn check_invariants(world: &World) -> Result<(), String> {
    for node in world.running() {
        let layer = world.layer(node).expect("the node is running");
        let active = layer.peers();
        let passive = layer.passive_view();
        ensure(active.len() <= 5 && passive.len() <= 30, || format!("{node}'s views are beyond their bounds"))?;
        ensure(!active.contains(node) && !passive.contains(&node), || format!("{node} is in its own view"))?;
        ensure(passive.iter().all(|peer| !active.contains(*peer)), || format!("{node}'s views overlap"))?;
        ensure(layer.flaw().is_none(), || format!("{node}: {}", layer.flaw().unwrap_or_default()))?;
        ensure(layer.state_size() < 500, || format!("{node} keeps {} entries", layer.state_size()))?;
    }
    let twice: u64 = world.spreads().map(|(_, spread)| spread.twice).sum();
    ensure(twice == 0, || format!("{twice} broadcasts were delivered twice"))
}

fn check_connected(world: &World) -> Result<Shape, String> {
    let shape = shape(world);
    ensure(shape.components.len() == 1, || format!("components of {:?}", shape.components))?;
    Ok(shape)
}

/// Publishes at `from` and checks that all running nodes deliver within `within_ms`.
fn reaches_all(world: &mut World, from: NodeId, within_ms: u64) -> Result<(), String> {
    let id = world.publish(from, 32);
    world.run_ms(within_ms);
    let missed = scenarios::missed(world, id);
    ensure(missed == 0, || format!("{missed} nodes miss a broadcast of {from} after {within_ms} ms"))
}

/// After a few broadcasts, a tree has formed and almost no payload is redundant.
fn a_tree_forms(planted: Planted) -> Result<(), String> {
    let mut world = overlay(100, planted);
    grow(&mut world, 100_000);
    for _ in 0..10 {
        reaches_all(&mut world, NodeId(1), 1_000)?;
    }
    let before = world.counters();
    for _ in 0..10 {
        reaches_all(&mut world, NodeId(1), 1_000)?;
    }
    let duplicates = world.counters().payloads_duplicate - before.payloads_duplicate;
    ensure(duplicates <= 100, || format!("{duplicates} of 990 payloads were superfluous"))?;
    check_invariants(&world)
}

/// All nodes join through one contact at once. The overlay stays connected, and views become
/// symmetric.
fn all_at_once_through_one_contact(planted: Planted) -> Result<(), String> {
    let mut world = overlay(200, planted);
    for node in world.members().to_vec() {
        world.start(node);
    }
    world.run_ms(5_000);
    check_connected(&world)?;
    let storm = world.counters().evictions;
    ensure(storm < 1_500, || format!("{storm} evictions for 199 joins"))?;
    world.run_ms(115_000);
    let shape = check_connected(&world)?;
    ensure(shape.one_sided == 0, || format!("{} links are one-sided", shape.one_sided))?;
    ensure(shape.degree_min >= 3, || format!("somebody has {} neighbours", shape.degree_min))?;
    reaches_all(&mut world, NodeId(100), 2_000)?;
    check_invariants(&world)
}

/// Random walks respect their hop limit, so joins cost a bounded number of messages.
fn walks_end(planted: Planted) -> Result<(), String> {
    let mut world = overlay(60, planted);
    grow(&mut world, 200_000);
    let before = world.counters();
    world.run_ms(10_000);
    let idle = world.counters().control_sent - before.control_sent;
    ensure(idle < 60 * 40, || format!("60 idle nodes sent {idle} messages in 10 s"))
}

/// A node publishes while it has no neighbors. The broadcast spreads once it has new ones.
fn isolated_broadcast_spreads_later(planted: Planted) -> Result<(), String> {
    let mut world = overlay(60, planted);
    grow(&mut world, 100_000);
    world.cut(|node| u8::from(node.0 == 9));
    world.run_ms(2_000);
    let alone = world.layer(NodeId(9)).is_some_and(|layer| layer.peers().is_empty());
    ensure(alone, || "n9 still believes in its neighbours".to_owned())?;
    let id = world.publish(NodeId(9), 32);
    world.run_ms(3_000);
    world.cut(|_| 0);
    world.run_ms(20_000);
    let missed = scenarios::missed(&world, id);
    ensure(missed == 0, || format!("{missed} nodes miss what was published alone"))?;
    check_invariants(&world)
}

/// The halves of a ten-minute partition merge again without excessive evictions.
fn partitioned_overlays_merge(planted: Planted) -> Result<(), String> {
    let mut world = overlay(100, planted);
    grow(&mut world, 60_000);
    world.cut(|node| (node.0 % 2) as u8);
    world.run_ms(600_000);
    ensure(shape(&world).components == [50, 50], || format!("parted into {:?}", shape(&world).components))?;
    // Passive views gradually forget the other side, so only the record of lost neighbors remains.
    let evictions = world.counters().evictions;
    world.cut(|_| 0);
    world.run_ms(180_000);
    check_connected(&world)?;
    let storm = world.counters().evictions - evictions;
    ensure(storm < 100 * 8, || format!("{storm} evictions for the merge of 100 nodes"))?;
    reaches_all(&mut world, NodeId(1), 2_000)?;
    check_invariants(&world)
}

/// After 10% of the nodes die, the next broadcast reaches all survivors with few evictions.
fn the_tree_heals(planted: Planted) -> Result<(), String> {
    let mut world = overlay(200, planted);
    grow(&mut world, 100_000);
    for _ in 0..5 {
        reaches_all(&mut world, NodeId(1), 1_000)?;
    }
    let evictions = world.counters().evictions;
    scenarios::kill_share(&mut world, 0.1);
    reaches_all(&mut world, NodeId(1), 10_000)?;
    check_connected(&world)?;
    let storm = world.counters().evictions - evictions;
    ensure(storm <= 10, || format!("{storm} neighbours were put out for the 20 that died"))?;
    check_invariants(&world)
}

/// Nodes continually die and restart while random nodes publish.
fn churn(planted: Planted) -> Result<(), String> {
    let mut world = overlay(60, planted);
    grow(&mut world, 30_000);
    for _ in 0..200 {
        let node = NodeId(world.rng().random_range(2..=60));
        if world.layer(node).is_some() {
            world.kill(node);
        } else {
            world.start(node);
        }
        let origins: Vec<NodeId> = world.running().collect();
        let origin = origins[world.rng().random_range(0..origins.len())];
        world.publish(origin, 32);
        world.run_ms(1_000);
        check_invariants(&world)?;
    }
    for node in world.members().to_vec() {
        if world.layer(node).is_none() {
            world.start(node);
        }
    }
    world.run_ms(100_000);
    check_connected(&world)?;
    reaches_all(&mut world, NodeId(60), 2_000)?;
    check_invariants(&world)
}

/// With `direct`, no node relays, so a node that was unreachable depends on the digest exchange.
fn the_exchange_delivers_missed_broadcasts(planted: Planted) -> Result<(), String> {
    let dissemination = DisseminationConfig {
        protocol: BroadcastKind::Direct,
        membership: MembershipKind::Full,
        ..DisseminationConfig::default()
    };
    let mut world = world(30, dissemination, planted);
    grow(&mut world, 1_000);
    world.cut(|node| u8::from(node.0 > 20));
    let id = world.publish(NodeId(1), 32);
    world.run_ms(200);
    let missed = scenarios::missed(&world, id);
    ensure(missed == 10, || format!("{missed} nodes were cut off"))?;
    world.kill(NodeId(1));
    world.cut(|_| 0);
    world.run_ms(30_000);
    let missed = scenarios::missed(&world, id);
    ensure(missed == 0, || format!("{missed} nodes never heard of it"))
}

/// A rumor dies out after reaching most nodes, and the digest exchange reaches the rest.
fn rumors_die_out(planted: Planted) -> Result<(), String> {
    for direction in [Direction::Push, Direction::Pull, Direction::PushPull] {
        let dissemination = DisseminationConfig {
            protocol: BroadcastKind::Rumor,
            membership: MembershipKind::Full,
            rumor: RumorConfig { direction, k: 2, ..RumorConfig::default() },
            exchange: ExchangeConfig { interval_ms: 20_000, ..ExchangeConfig::default() },
            ..DisseminationConfig::default()
        };
        let mut world = world(100, dissemination, planted);
        grow(&mut world, 100);
        let id = world.publish(NodeId(1), 32);
        world.run_ms(10_000);
        let missed = scenarios::missed(&world, id);
        ensure(missed <= 20, || format!("{direction:?}: {missed} of 100 nodes never heard the rumor"))?;
        let hot: usize = world.running().filter_map(|node| world.layer(node)).map(|layer| layer.state_size()).sum();
        ensure(hot == 0, || format!("{direction:?}: {hot} nodes are still infective after 100 rounds"))?;
        let sent = world.counters().payloads_sent;
        ensure(sent < 1_000, || format!("{direction:?}: {sent} transmissions for 100 nodes"))?;
        world.run_ms(45_000);
        let missed = scenarios::missed(&world, id);
        ensure(missed == 0, || format!("{direction:?}: {missed} nodes never heard of it by the exchange either"))?;
    }
    Ok(())
}

macro_rules! holds {
    ($($check:ident,)+) => {
        mod holds {
            $(#[test]
            fn $check() {
                super::$check(super::Planted::NONE).unwrap_or_else(|message| panic!("{message}"));
            })+
        }
    };
}

holds! {
    a_tree_forms,
    all_at_once_through_one_contact,
    walks_end,
    isolated_broadcast_spreads_later,
    partitioned_overlays_merge,
    the_tree_heals,
    churn,
    the_exchange_delivers_missed_broadcasts,
    rumors_die_out,
}

#[cfg(feature = "planted-bugs")]
mod planted {
    use hearsay_core::{Bug, Planted};

    macro_rules! found {
        ($($name:ident: $bug:ident by $check:ident,)+) => {
            $(#[test]
            fn $name() {
                let found = super::$check(Planted::of(Bug::$bug));
                let message = found.expect_err("the check detects the planted bug");
                std::println!("{}: {message}", Bug::$bug.name());
            })+
        };
    }

    found! {
        broadcast_delivered_twice: BroadcastDeliveredTwice by a_tree_forms,
        exchange_never_started: ExchangeNeverStarted by the_exchange_delivers_missed_broadcasts,
        rumor_never_removed: RumorNeverRemoved by rumors_die_out,
        removed_rumor_returns: RemovedRumorReturns by rumors_die_out,
        missing_without_timer: MissingWithoutTimer by churn,
        new_neighbour_hears_nothing: NewNeighbourHearsNothing by isolated_broadcast_spreads_later,
        lost_neighbour_stays_eager: LostNeighbourStaysEager by the_tree_heals,
        rejoin_on_each_loss: RejoinOnEachLoss by the_tree_heals,
        walk_never_ends: WalkNeverEnds by walks_end,
    }
}
