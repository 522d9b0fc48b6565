//! Measures Plumtree and HyParView in three zones, with and without a preference for near neighbors.
//!
//! The one-way latency is at most 1 ms within a zone, and 30, 40 or 50 ms more between zones. The
//! nodes do not know their zones. The digest exchange is off, so every delivery is due to the
//! broadcast. The only contact is n1, so no links between contacts hold the zones together.

use std::sync::Arc;

use hearsay_core::NodeId;
use hearsay_core::dissemination::{Dissemination, DisseminationConfig, ExchangeConfig, HyParViewConfig, MessageId};
use rand::RngExt;

use crate::gossip_sim::scenarios::missed;
use crate::gossip_sim::world::{WorldConfig, Zones, zone_of};
use crate::gossip_sim::{Shape, World, shape};

const LATENCY_MS: [[u64; 3]; 3] = [[0, 30, 40], [30, 0, 50], [40, 50, 0]];
/// The number of measured broadcasts, which are sent one per second.
const BROADCASTS: u32 = 60;

/// The cost of broadcasts in three zones, and the effect of losing a zone.
#[derive(Clone, Debug)]
pub struct ZoneOutcome {
    /// The share of links that connect two zones.
    pub crossing_links: f64,
    /// The messages between zones per broadcast, including measurements and all other upkeep.
    pub crossing_messages: f64,
    /// The payloads sent between zones per broadcast.
    pub crossing_payloads: f64,
    /// The mean time until the last delivery of a broadcast, in milliseconds.
    pub duration_ms: f64,
    /// The number of missed deliveries before the loss.
    pub missed: usize,
    /// The number of completed trades for a nearer neighbor.
    pub trades: u64,
    /// The number of links between the surviving zones at the moment of the loss.
    pub surviving_links: usize,
    /// The number of missed deliveries of ten broadcasts, which start at the moment of the loss.
    pub missed_after_loss: usize,
    /// The overlay 20 s after the loss.
    pub after_loss: Shape,
}

/// Lets an overlay settle for ten minutes under a light load, measures broadcasts from random nodes,
/// and then kills the zone of the contact. `nodes` must be at least 3.
pub fn three_zones(nodes: u16, seed: u64, near_neighbors: u8) -> ZoneOutcome {
    let mut world = grown(nodes, seed, |_| near_neighbors);
    broadcast(&mut world, 60, 10_000);

    let traffic = |world: &World| world.zones.as_ref().map_or((0, 0), |zones| (zones.messages, zones.payloads));
    let before = traffic(&world);
    let ids = broadcast(&mut world, BROADCASTS, 1_000);
    let after = traffic(&world);
    world.run_ms(5_000);
    let duration_ns: u64 = ids.iter().map(|id| world.spread(*id).duration_ns()).sum();
    let missed_before = ids.iter().map(|id| missed(&world, *id)).sum();
    let crossing_links = crossing_share(&world);
    let trades = trades(&world);

    let lost: Vec<NodeId> = world.running().filter(|node| zone_of(*node) == 0).collect();
    world.kill_all(&lost);
    let surviving_links = links(&world).filter(|zones| *zones == (1, 2)).count();
    let ids = broadcast(&mut world, 10, 1_000);
    world.run_ms(10_000);

    let per_broadcast = |total: u64| total as f64 / f64::from(BROADCASTS);
    ZoneOutcome {
        crossing_links,
        crossing_messages: per_broadcast(after.0 - before.0),
        crossing_payloads: per_broadcast(after.1 - before.1),
        duration_ms: per_broadcast(duration_ns) / 1e6,
        missed: missed_before,
        trades,
        surviving_links,
        missed_after_loss: ids.iter().map(|id| missed(&world, *id)).sum(),
        after_loss: shape(&world),
    }
}

/// Starts one node per millisecond, each with its own number of near neighbors.
fn grown(nodes: u16, seed: u64, near_neighbors: impl Fn(NodeId) -> u8) -> World {
    let dissemination = Arc::new(DisseminationConfig {
        exchange: ExchangeConfig { interval_ms: 0, ..ExchangeConfig::default() },
        hyparview: HyParViewConfig { contacts: vec![NodeId(1)], ..HyParViewConfig::default() },
        ..DisseminationConfig::default()
    });
    let config =
        WorldConfig { nodes, seed, dissemination, latency_min_ms: 0, latency_max_ms: 1, ..WorldConfig::default() };
    let mut world = World::empty(config);
    for node in (1..=nodes).map(NodeId) {
        world.zones = Some(Zones { latency_ms: LATENCY_MS, near_neighbors: near_neighbors(node), ..Zones::default() });
        world.start(node);
        world.run_ms(1);
    }
    world.run_ms(5_000);
    world
}

/// Publishes `count` broadcasts at random running nodes.
fn broadcast(world: &mut World, count: u32, interval_ms: u64) -> Vec<MessageId> {
    let running: Vec<NodeId> = world.running().collect();
    let publish = |_| {
        let sender = running[world.rng().random_range(0..running.len())];
        let id = world.publish(sender, 64);
        world.run_ms(interval_ms);
        id
    };
    (0..count).map(publish).collect()
}

/// Returns the zones of each running node and each of its neighbors.
fn links(world: &World) -> impl Iterator<Item = (usize, usize)> {
    let views = world.running().filter_map(|node| Some((node, world.layer(node)?.peers())));
    views.flat_map(|(node, peers)| peers.iter().map(move |peer| (zone_of(node), zone_of(peer))))
}

fn crossing_share(world: &World) -> f64 {
    links(world).filter(|(from, to)| from != to).count() as f64 / links(world).count().max(1) as f64
}

fn trades(world: &World) -> u64 {
    world.running().filter_map(|node| world.layer(node)).map(Dissemination::near_trades).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Asserts that the views are connected, symmetric and almost full, once no trade is in flight.
    fn assert_healthy(world: &mut World, seed: u64) {
        let is_healthy = (0..10).any(|_| {
            world.run_ms(300);
            let shape = shape(world);
            shape.components.len() == 1 && shape.one_sided == 0 && shape.degree_mean > 4.8
        });
        assert!(is_healthy, "seed {seed}: {:?}", shape(world));
    }

    #[test]
    fn trades_lose_no_broadcast_and_keep_small_zones_connected() {
        for seed in 1..=10 {
            let mut world = grown(18, seed, |_| 4);
            let ids = broadcast(&mut world, 200, 500);
            world.run_ms(100_000);
            assert_healthy(&mut world, seed);
            assert!(trades(&world) > 0, "seed {seed}");
            assert!(ids.iter().all(|id| missed(&world, *id) == 0), "seed {seed}");
        }
    }

    #[test]
    fn views_recover_from_crashes_and_partitions_during_trades() {
        for seed in 1..=5 {
            let mut world = grown(60, seed, |_| 4);
            for node in (2..=13).map(NodeId) {
                world.kill(node);
                world.run_ms(700);
                if node.0 > 7 {
                    world.start(node);
                }
            }
            world.cut(|node| u8::from(zone_of(node) == 1));
            world.run_ms(60_000);
            world.cut(|_| 0);
            world.run_ms(300_000);
            assert_healthy(&mut world, seed);
            assert!(crossing_share(&world) < 0.5, "seed {seed}: {}", crossing_share(&world));
        }
    }

    #[test]
    fn nodes_may_differ_in_their_settings() {
        for seed in 1..=5 {
            let mut world = grown(60, seed, |node| [0, 2, 4, 4][usize::from(node.0 % 4)]);
            let ids = broadcast(&mut world, 50, 4_000);
            assert_healthy(&mut world, seed);
            assert!(trades(&world) > 0, "seed {seed}");
            assert!(ids.iter().all(|id| missed(&world, *id) == 0), "seed {seed}");
            assert_eq!(world.counters().messages_invalid, 0, "seed {seed}");
        }
    }
}
