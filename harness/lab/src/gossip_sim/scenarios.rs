//! Experiments with Plumtree and HyParView, under the loads and failures that were measured in
//! their papers and in another implementation's simulator.
//!
//! In every scenario, one node per millisecond joins through the first node, and the overlay then
//! settles. Except in [`idle`], the digest exchange is off, so every delivery is due to the
//! broadcast.

use std::sync::Arc;

use hearsay_core::NodeId;
use hearsay_core::dissemination::{
    DisseminationConfig, DisseminationCounters, ExchangeConfig, HyParViewConfig, MessageId,
};
use rand::RngExt;

use crate::gossip_sim::world::WorldConfig;
use crate::gossip_sim::{Shape, World, components, shape};

/// The size of each broadcast in bytes.
const PAYLOAD: usize = 64;

/// Returns a world of Plumtree over HyParView whose nodes have joined through n1, one per
/// millisecond, and then settled for `settle_ms`.
pub fn grown(nodes: u16, seed: u64, settle_ms: u64) -> World {
    let dissemination = DisseminationConfig {
        exchange: ExchangeConfig { interval_ms: 0, ..ExchangeConfig::default() },
        hyparview: HyParViewConfig { contacts: vec![NodeId(1)], ..HyParViewConfig::default() },
        ..DisseminationConfig::default()
    };
    grown_with(dissemination, nodes, seed, settle_ms)
}

fn grown_with(dissemination: DisseminationConfig, nodes: u16, seed: u64, settle_ms: u64) -> World {
    let mut world =
        World::empty(WorldConfig { nodes, seed, dissemination: Arc::new(dissemination), ..WorldConfig::default() });
    for node in 1..=nodes {
        world.start(NodeId(node));
        world.run_ms(1);
    }
    world.run_ms(settle_ms);
    world
}

/// The cost and reach of a series of broadcasts. Values are means unless stated otherwise.
#[derive(Clone, Debug, Default)]
pub struct Series {
    /// The number of nodes.
    pub nodes: u16,
    /// The relative message redundancy: payloads received per recipient, minus one.
    pub redundancy: f64,
    /// The redundancy of the first broadcast, which builds the tree.
    pub redundancy_first: f64,
    /// The largest hop count of a delivery.
    pub last_hop: f64,
    /// The time until the last delivery, in milliseconds.
    pub duration_ms: f64,
    /// The total number of missed deliveries.
    pub missed: usize,
    /// The number of control messages per node and broadcast.
    pub control: f64,
    /// The bytes of control messages per node and broadcast.
    pub control_bytes: f64,
    /// The overlay before the first broadcast.
    pub shape: Shape,
}

/// Returns the number of running nodes that have not delivered broadcast `id`.
pub fn missed(world: &World, id: MessageId) -> usize {
    let spread = world.spread(id);
    world.running().filter(|node| !spread.has_reached(*node)).count()
}

/// Measures 30 broadcasts after 10 warm-up broadcasts, one per second. The sender is a random node
/// if `many_senders` is true, and the first node otherwise.
pub fn series(nodes: u16, seed: u64, many_senders: bool) -> Series {
    let mut world = grown(nodes, seed, 600_000);
    let mut result = Series { nodes, shape: shape(&world), ..Series::default() };

    let warm = 10;
    let counted = 30;
    let mut begun = DisseminationCounters::default();
    let receivers = f64::from(nodes) - 1.0;
    for number in 0..warm + counted {
        if number == warm {
            begun = world.counters();
        }

        let before = world.counters().payloads_received;
        let sender = if many_senders { NodeId(world.rng().random_range(1..=nodes)) } else { NodeId(1) };
        let id = world.publish(sender, PAYLOAD);
        world.run_ms(1_000);

        let redundancy = (world.counters().payloads_received - before) as f64 / receivers - 1.0;
        result.missed += missed(&world, id);
        if number == 0 {
            result.redundancy_first = redundancy;
        }
        if number >= warm {
            result.redundancy += redundancy / f64::from(counted);
            result.last_hop += f64::from(world.spread(id).last_hop) / f64::from(counted);
            result.duration_ms += world.spread(id).duration_ns() as f64 / 1e6 / f64::from(counted);
        }
    }

    let ended = world.counters();
    let divisor = f64::from(nodes) * f64::from(counted);
    result.control = (ended.control_sent - begun.control_sent) as f64 / divisor;
    result.control_bytes = (ended.control_bytes_sent - begun.control_bytes_sent) as f64 / divisor;
    result
}

/// The state of an overlay after many nodes failed at once.
#[derive(Clone, Debug, Default)]
pub struct Aftermath {
    /// The number of surviving nodes.
    pub survivors: usize,
    /// The number of survivors in the sender's component at the end.
    pub in_component: usize,
    /// For each broadcast after the failure, the share of survivors that it reached within a
    /// second.
    pub reached: Vec<f64>,
    /// For each broadcast, the share of survivors reached ten seconds after the last broadcast.
    pub reached_finally: Vec<f64>,
    /// The number of survivors in the sender's component that never got the first broadcast.
    pub first_missed: usize,
    /// The time until the last delivery of the first broadcast, in milliseconds.
    pub first_ms: f64,
    /// The milliseconds until the number of components plus links to dead nodes stopped changing.
    /// It is sampled every 100 ms, and `None` if there was no sample.
    pub recovered_ms: Option<u64>,
    /// The overlay at the end.
    pub shape: Shape,
}

/// Kills `share` of the nodes at once. The first node survives and sends 20 broadcasts, one per
/// second.
pub fn massive_failure(nodes: u16, seed: u64, share: f64) -> Aftermath {
    let mut world = grown(nodes, seed, 120_000);
    for _ in 0..10 {
        world.publish(NodeId(1), PAYLOAD);
        world.run_ms(1_000);
    }

    kill_share(&mut world, share);
    let survivors = world.running().count();
    let mut result = Aftermath { survivors, ..Aftermath::default() };
    let share_reached = |missed: usize| (survivors - missed) as f64 / survivors as f64;

    let mut ids = Vec::new();
    let mut recovery = RecoveryMonitor::default();
    for _ in 0..20 {
        let id = world.publish(NodeId(1), PAYLOAD);
        recovery.watch(&mut world, 1_000);
        result.reached.push(share_reached(missed(&world, id)));
        ids.push(id);
    }

    recovery.watch(&mut world, 10_000);
    result.recovered_ms = recovery.ended_ms();
    result.reached_finally = ids.iter().map(|id| share_reached(missed(&world, *id))).collect();

    let component = components(&world);
    let node_index = |node: NodeId| usize::from(node.0) - 1;
    let inside: Vec<NodeId> = world.running().filter(|node| component[node_index(*node)] == component[0]).collect();
    let first = world.spread(ids[0]);
    result.in_component = inside.len();
    result.first_missed = inside.iter().filter(|node| !first.has_reached(**node)).count();
    result.first_ms = first.duration_ns() as f64 / 1e6;
    result.shape = shape(&world);
    result
}

/// Samples the damage to an overlay every 100 ms until it has fully recovered.
#[derive(Debug, Default)]
struct RecoveryMonitor {
    passed_ms: u64,
    /// Pairs of the elapsed milliseconds and the number of components plus links to dead nodes.
    damage: Vec<(u64, usize)>,
}

impl RecoveryMonitor {
    fn watch(&mut self, world: &mut World, milliseconds: u64) {
        for _ in 0..milliseconds / 100 {
            world.run_ms(100);
            self.passed_ms += 100;
            // A value of 1 is one component without dead links, which cannot improve.
            if self.damage.last().is_none_or(|(_, damage)| *damage > 1) {
                self.damage.push((self.passed_ms, component_count(world) + count_dead_links(world)));
            }
        }
    }

    fn ended_ms(&self) -> Option<u64> {
        let (_, last) = self.damage.last()?;
        let ended = self.damage.iter().rev().take_while(|(_, damage)| damage == last).last()?;
        Some(ended.0)
    }
}

fn component_count(world: &World) -> usize {
    components(world).into_iter().flatten().max().map_or(0, |last| last + 1)
}

/// Counts the links in active views that lead to dead nodes.
fn count_dead_links(world: &World) -> usize {
    let views = world.running().filter_map(|node| Some(world.layer(node)?.peers()));
    views.flat_map(|peers| peers.iter()).filter(|peer| world.layer(*peer).is_none()).count()
}

/// Kills a random share of the running nodes, except the first node.
pub fn kill_share(world: &mut World, share: f64) {
    let mut victims: Vec<NodeId> = world.running().filter(|node| node.0 != 1).collect();
    let count = ((victims.len() + 1) as f64 * share) as usize;
    for index in 0..count {
        let other = world.rng().random_range(index..victims.len());
        victims.swap(index, other);
    }
    victims.truncate(count);
    world.kill_all(&victims);
}

/// The result of partitioning an overlay into halves and healing the partition.
#[derive(Clone, Debug, Default)]
pub struct Merge {
    /// The number of components just before the partition healed.
    pub parted: usize,
    /// The number of links between the halves that were still in a view at that time.
    pub crossing: usize,
    /// The milliseconds from healing until the overlay was connected, or `None` if that took more
    /// than five minutes.
    pub merged_ms: Option<u64>,
    /// The number of neighbors evicted from active views after healing.
    pub evictions: u64,
    /// The number of nodes that missed a broadcast sent five minutes after healing.
    pub missed: usize,
}

/// Partitions the nodes into halves for ten minutes and measures how they merge.
pub fn partition_and_merge(nodes: u16, seed: u64) -> Merge {
    let mut world = grown(nodes, seed, 120_000);
    world.cut(|node| (node.0 % 2) as u8);
    world.run_ms(600_000);
    let before = shape(&world);
    let crossing = world
        .running()
        .filter_map(|node| Some((node, world.layer(node)?.peers())))
        .flat_map(|(node, peers)| peers.iter().map(move |peer| (node, peer)))
        .filter(|(a, b)| a.0 % 2 != b.0 % 2)
        .count();
    let evictions = world.counters().evictions;
    world.cut(|_| 0);
    let mut result = Merge { parted: before.components.len(), crossing, ..Merge::default() };
    for second in 1..=300 {
        world.run_ms(1_000);
        if result.merged_ms.is_none() && shape(&world).components.len() == 1 {
            result.merged_ms = Some(second * 1_000);
        }
    }
    result.evictions = world.counters().evictions - evictions;
    let id = world.publish(NodeId(1), PAYLOAD);
    world.run_ms(5_000);
    result.missed = missed(&world, id);
    result
}

/// The traffic of a settled overlay without broadcasts, including a digest exchange every 2 s.
#[derive(Clone, Copy, Debug, Default)]
pub struct Idle {
    /// The messages per node and second.
    pub messages: f64,
    /// The bytes per node and second, without framing and transport overhead.
    pub bytes: f64,
}

/// Measures idle traffic for one minute, after the overlay has settled for ten minutes.
pub fn idle(nodes: u16, seed: u64) -> Idle {
    let hyparview = HyParViewConfig { contacts: vec![NodeId(1)], ..HyParViewConfig::default() };
    let dissemination = DisseminationConfig { hyparview, ..DisseminationConfig::default() };
    let mut world = grown_with(dissemination, nodes, seed, 600_000);
    let before = world.counters();
    world.run_ms(60_000);
    let after = world.counters();
    let divisor = f64::from(nodes) * 60.0;
    Idle {
        messages: (after.control_sent - before.control_sent) as f64 / divisor,
        bytes: (after.control_bytes_sent - before.control_bytes_sent) as f64 / divisor,
    }
}

/// Sends ten broadcasts, one per second, for benchmarks. Returns the numbers of deliveries and
/// events.
pub fn ten_rounds(world: &mut World) -> (usize, u64) {
    let begun = world.events();
    let mut delivered = 0;
    for _ in 0..10 {
        let id = world.publish(NodeId(1), PAYLOAD);
        world.run_ms(1_000);
        delivered += world.spread(id).delivered.len();
    }
    (delivered, world.events() - begun)
}
