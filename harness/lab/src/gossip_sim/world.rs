//! A virtual-time network of gossip layers, with latencies, crashes, restarts and partitions.
//!
//! A *gossip layer* is the part of a node that maintains neighbors and spreads broadcasts. A *start
//! number* counts a node's starts, and so identifies one of its processes.
//!
//! A message to a reachable node arrives after the pair's latency. Links are not modeled in more
//! detail. A crash or partition breaks links, and each side detects that within `noticed_ms`. A
//! message to an unreachable node that is not a neighbor causes a connection attempt (a *dial*),
//! which fails after `dial_failed_ms`.
//!
//! A *planted* bug is one that is enabled on purpose, to test that the checkers find it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearsay_core::dissemination::{
    Dissemination, DisseminationConfig, DisseminationCounters, DisseminationInput, DisseminationMessage, Effects,
    MessageId, Payload, Peers,
};
use hearsay_core::{Link, NodeId, Planted, Time};
use hearsay_support::NS_PER_MS;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::gossip_sim::schedule::{STEP_NS, Schedule};

/// The maximum number of pending events. It stops a broadcast storm from exhausting memory.
const PENDING_EVENTS_MAX: usize = 4_000_000;

/// The parameters of a [`World`].
#[derive(Clone, Debug)]
pub struct WorldConfig {
    /// The number of nodes. They are numbered from 1.
    pub nodes: u16,
    /// The seed of all random choices.
    pub seed: u64,
    /// The configuration of the gossip layer.
    pub dissemination: Arc<DisseminationConfig>,
    /// The minimum one-way latency of a pair.
    pub latency_min_ms: u64,
    /// The maximum one-way latency of a pair.
    pub latency_max_ms: u64,
    /// The maximum delay until a broken link is detected. The minimum is half of this.
    pub noticed_ms: u64,
    /// The delay until a dial to an unreachable node fails.
    pub dial_failed_ms: u64,
    /// The microseconds that a node takes to send each message, or 0 for no delay. Messages are
    /// sent one at a time, and those not yet sent are lost if the node dies.
    pub sending_us: u64,
    /// The planted bug, if the build supports them.
    pub planted: Planted,
}

impl Default for WorldConfig {
    fn default() -> WorldConfig {
        WorldConfig {
            nodes: 100,
            seed: 1,
            dissemination: Arc::default(),
            latency_min_ms: 10,
            latency_max_ms: 50,
            noticed_ms: 500,
            dial_failed_ms: 200,
            sending_us: 0,
            planted: Planted::NONE,
        }
    }
}

/// The deliveries of one broadcast.
#[derive(Clone, Debug)]
pub struct Spread {
    /// The time of publication in nanoseconds.
    pub published_ns: u64,
    /// The time and node of each delivery in order, including the origin.
    pub delivered: Vec<(u64, NodeId)>,
    /// The largest hop count of a delivery.
    pub last_hop: u16,
    /// The sum of the hop counts of all deliveries.
    pub hops: u64,
    /// The number of duplicate deliveries to the same process.
    pub twice: u64,
    /// For each node, the start number of the last process that delivered the broadcast, or 0.
    delivered_by_start: Vec<u32>,
}

impl Spread {
    /// Returns whether any process of `node` has delivered the broadcast.
    pub fn has_reached(&self, node: NodeId) -> bool {
        self.delivered_by_start[usize::from(node.0) - 1] > 0
    }

    /// Returns the time from publication to the last delivery, in nanoseconds.
    pub fn duration_ns(&self) -> u64 {
        self.delivered.last().map_or(0, |(at, _)| at - self.published_ns)
    }
}

/// The zones of a world, and the traffic between them.
#[derive(Debug, Default)]
pub(crate) struct Zones {
    /// The one-way latency that is added for each pair of zones.
    pub(crate) latency_ms: [[u64; 3]; 3],
    /// The number of neighbors that a node chooses by proximity. It applies when the node starts.
    pub(crate) near_neighbors: u8,
    /// The number of messages sent between zones.
    pub(crate) messages: u64,
    /// The number of broadcasts that those messages carried.
    pub(crate) payloads: u64,
}

/// Returns the zone of a node in a world that has zones.
pub(crate) fn zone_of(node: NodeId) -> usize {
    node_index(node) % 3
}

/// A scheduled event.
#[derive(Debug)]
enum Event {
    /// A message reaches its recipient.
    Arrive {
        from: NodeId,
        to: NodeId,
        /// The start number of the sending process.
        start: u32,
        message: DisseminationMessage,
    },
    /// A timer of the node's gossip layer expires.
    Deadline { node: NodeId },
    /// `node` detects a broken link, unless the same peer process has become reachable again.
    Broken { node: NodeId, peer: NodeId, start: u32 },
    /// A connection attempt from `node` to `peer` fails.
    DialFailed { node: NodeId, peer: NodeId },
}

/// The state of a simulated node.
#[derive(Debug)]
struct Node {
    /// The gossip layer, or `None` if the node is not running.
    layer: Option<Dissemination>,
    /// The number of times that the node was started.
    start: u32,
    /// The node's side of the current partition.
    side: u8,
    /// The time of the scheduled deadline event, or `u64::MAX` if there is none.
    timer_due_ns: u64,
    /// The time until which the node is busy sending earlier messages.
    sending_until_ns: u64,
    /// The time at which the node's last process died.
    died_ns: u64,
}

/// A simulated network of nodes that run only the gossip layer.
#[derive(Debug)]
pub struct World {
    config: WorldConfig,
    members: Arc<[NodeId]>,
    nodes: Vec<Node>,
    /// The permanently broken links, each with the smaller ID first.
    broken: BTreeSet<(NodeId, NodeId)>,
    schedule: Schedule<Event>,
    rng: ChaCha8Rng,
    /// The deliveries of each broadcast.
    spreads: BTreeMap<MessageId, Spread>,
    /// The counters of processes that have died.
    dead_counters: DisseminationCounters,
    events: u64,
    pub(crate) zones: Option<Zones>,
}

fn node_index(node: NodeId) -> usize {
    usize::from(node.0) - 1
}

impl World {
    /// Creates a world in which no node is running.
    pub fn empty(config: WorldConfig) -> World {
        let members: Arc<[NodeId]> = (1..=config.nodes).map(NodeId).collect();
        let nodes = (0..config.nodes)
            .map(|_| Node { layer: None, start: 0, side: 0, timer_due_ns: u64::MAX, sending_until_ns: 0, died_ns: 0 })
            .collect();
        let rng = ChaCha8Rng::seed_from_u64(config.seed);
        World {
            config,
            members,
            nodes,
            broken: BTreeSet::new(),
            schedule: Schedule::new(),
            rng,
            spreads: BTreeMap::new(),
            dead_counters: DisseminationCounters::default(),
            events: 0,
            zones: None,
        }
    }

    /// Returns all nodes, whether or not they are running.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Returns the running nodes.
    pub fn running(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().copied().filter(|node| self.layer(*node).is_some())
    }

    /// Returns the gossip layer of a node, or `None` if the node is not running.
    pub fn layer(&self, node: NodeId) -> Option<&Dissemination> {
        self.nodes[node_index(node)].layer.as_ref()
    }

    /// Returns the virtual time in nanoseconds.
    pub fn now_ns(&self) -> u64 {
        self.schedule.now()
    }

    /// Returns the number of events processed so far.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Returns the deliveries of broadcast `id`.
    pub fn spread(&self, id: MessageId) -> &Spread {
        &self.spreads[&id]
    }

    /// Returns the deliveries of all broadcasts.
    pub fn spreads(&self) -> impl Iterator<Item = (&MessageId, &Spread)> {
        self.spreads.iter()
    }

    /// Returns the summed counters of all past and current processes.
    pub fn counters(&self) -> DisseminationCounters {
        let mut sum = self.dead_counters.clone();
        for layer in self.nodes.iter().filter_map(|node| node.layer.as_ref()) {
            sum.add(&layer.counters());
        }
        sum
    }

    /// Returns the world's seeded random number generator, for use by scenarios.
    pub fn rng(&mut self) -> &mut ChaCha8Rng {
        &mut self.rng
    }

    /// Starts a node with empty state. The node must not be running.
    pub fn start(&mut self, node: NodeId) {
        let now = Time(self.now_ns());
        let state = &mut self.nodes[node_index(node)];
        assert!(state.layer.is_none(), "{node} is already running");
        state.start += 1;
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&self.config.seed.to_be_bytes());
        seed[8..10].copy_from_slice(&node.0.to_be_bytes());
        seed[10..14].copy_from_slice(&state.start.to_be_bytes());
        let (mut layer, effects) = Dissemination::boot(
            &self.config.dissemination,
            self.config.planted,
            node,
            u64::from(state.start),
            Arc::clone(&self.members),
            &seed,
            now,
        );
        if let Some(zones) = &self.zones {
            layer.set_near_neighbors(zones.near_neighbors, &seed, now);
        }
        state.layer = Some(layer);
        state.timer_due_ns = u64::MAX;
        self.apply_effects(node, effects);
    }

    /// Kills a node. Its neighbors detect that after a delay.
    pub fn kill(&mut self, node: NodeId) {
        self.stop_process(node);
        self.break_links(|a, b| a == node || b == node);
    }

    /// Kills several nodes at once.
    pub fn kill_all(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.stop_process(*node);
        }
        let running: Vec<bool> = self.nodes.iter().map(|node| node.layer.is_some()).collect();
        self.break_links(|_, b| !running[node_index(b)]);
    }

    /// Stops a node's process and saves its counters, without notifying its neighbors.
    fn stop_process(&mut self, node: NodeId) {
        let now = self.now_ns();
        let state = &mut self.nodes[node_index(node)];
        if let Some(layer) = state.layer.take() {
            self.dead_counters.add(&layer.counters());
            state.died_ns = now;
            state.sending_until_ns = now;
        }
    }

    /// Permanently breaks the link between two nodes, which both keep running.
    pub fn break_link(&mut self, one: NodeId, other: NodeId) {
        let pair = (one.min(other), one.max(other));
        self.broken.insert(pair);
        self.break_links(|a, b| (a.min(b), a.max(b)) == pair);
    }

    /// Partitions the network by assigning each node a side. Assigning the same side to all nodes
    /// heals the partition.
    pub fn cut(&mut self, side: impl Fn(NodeId) -> u8) {
        let old: Vec<u8> = self.nodes.iter().map(|node| node.side).collect();
        for node in Arc::clone(&self.members).iter() {
            self.nodes[node_index(*node)].side = side(*node);
        }
        let new: Vec<u8> = self.nodes.iter().map(|node| node.side).collect();
        let is_partitioned = |sides: &[u8], a: NodeId, b: NodeId| sides[node_index(a)] != sides[node_index(b)];
        self.break_links(|a, b| is_partitioned(&new, a, b) && !is_partitioned(&old, a, b));
    }

    /// Schedules a failure notification for each link of a running node for which `broken(node,
    /// peer)` returns true.
    fn break_links(&mut self, broken: impl Fn(NodeId, NodeId) -> bool) {
        let mut broken_links = Vec::new();
        for node in self.running() {
            let layer = self.layer(node).expect("the node is running");
            let Peers::View(view) = layer.peers() else { continue };
            let asked = layer.asked();
            broken_links
                .extend(view.iter().chain(&asked).filter(|peer| broken(node, **peer)).map(|peer| (node, *peer)));
        }
        for (node, peer) in broken_links {
            self.schedule_link_failure(node, peer);
        }
    }

    /// Schedules the time at which `node` detects that its link to `peer` is broken.
    fn schedule_link_failure(&mut self, node: NodeId, peer: NodeId) {
        let max = self.config.noticed_ms * NS_PER_MS;
        let at = self.now_ns() + self.rng.random_range(max / 2..=max);
        let start = self.nodes[node_index(peer)].start;
        self.schedule.push(at, Event::Broken { node, peer, start });
    }

    fn can_reach(&self, from: NodeId, to: NodeId) -> bool {
        if !self.broken.is_empty() && self.broken.contains(&(from.min(to), from.max(to))) {
            return false;
        }
        let from = &self.nodes[node_index(from)];
        let to = &self.nodes[node_index(to)];
        to.layer.is_some() && from.side == to.side
    }

    /// Publishes a broadcast of `length` bytes at a running node.
    pub fn publish(&mut self, node: NodeId, length: usize) -> MessageId {
        let id = self.nodes[node_index(node)].layer.as_ref().expect("the node is running").next_id();
        let spread = Spread {
            published_ns: self.now_ns(),
            delivered: Vec::new(),
            last_hop: 0,
            hops: 0,
            twice: 0,
            delivered_by_start: vec![0; self.nodes.len()],
        };
        self.spreads.insert(id, spread);
        self.handle(node, DisseminationInput::Publish(Payload(Arc::from(vec![0; length]))));
        id
    }

    /// Advances virtual time by `milliseconds`.
    pub fn run_ms(&mut self, milliseconds: u64) {
        self.run_until_ns(self.now_ns() + milliseconds * NS_PER_MS);
    }

    /// Advances virtual time to `until_ns`.
    pub fn run_until_ns(&mut self, until_ns: u64) {
        while let Some(event) = self.schedule.pop(until_ns) {
            self.events += 1;
            match event {
                Event::Arrive { from, to, start, message } => self.deliver_message(from, to, start, message),
                Event::Deadline { node } => self.fire_timer(node),
                Event::Broken { node, peer, start } => {
                    if !self.can_reach(node, peer) || self.nodes[node_index(peer)].start != start {
                        self.handle(node, DisseminationInput::Link { peer, state: Link::Down });
                    }
                }
                Event::DialFailed { node, peer } => {
                    self.handle(node, DisseminationInput::Link { peer, state: Link::Down });
                }
            }
        }
    }

    /// Delivers a message, unless the recipient is unreachable or the sender died before the
    /// message had left.
    fn deliver_message(&mut self, from: NodeId, to: NodeId, start: u32, message: DisseminationMessage) {
        let sender = &self.nodes[node_index(from)];
        let sender_died = sender.layer.is_none() || sender.start != start;
        if !self.can_reach(from, to)
            || (sender_died && self.now_ns() > sender.died_ns + self.latency_ns(from, to) + STEP_NS)
        {
            return;
        }
        self.handle(to, DisseminationInput::Peer { from, message });
        // The sender died after sending, and its message may have just made it a neighbor.
        if self.layer(from).is_none() && self.is_linked(to, from) {
            self.schedule_link_failure(to, from);
        }
    }

    fn is_linked(&self, node: NodeId, peer: NodeId) -> bool {
        self.layer(node).is_some_and(|layer| match layer.peers() {
            Peers::View(view) => view.binary_search(&peer).is_ok(),
            Peers::All { .. } => true,
        })
    }

    /// Fires a node's timer, unless the timer has been rescheduled.
    fn fire_timer(&mut self, node: NodeId) {
        let now = self.now_ns();
        let state = &mut self.nodes[node_index(node)];
        if state.timer_due_ns.div_ceil(STEP_NS) != now / STEP_NS {
            return;
        }
        state.timer_due_ns = u64::MAX;
        self.handle(node, DisseminationInput::Deadline);
    }

    /// Passes an input to a running node's gossip layer and applies the resulting effects.
    fn handle(&mut self, node: NodeId, input: DisseminationInput) {
        let now = Time(self.now_ns());
        let Some(layer) = self.nodes[node_index(node)].layer.as_mut() else { return };
        let effects = layer.step(now, input);
        self.apply_effects(node, effects);
    }

    /// Records a gossip layer's deliveries, sends its messages and schedules its next timer.
    fn apply_effects(&mut self, node: NodeId, effects: Effects) {
        let now = self.now_ns();
        for delivery in effects.delivered {
            let spread = self.spreads.get_mut(&delivery.message.id).expect("only published messages are delivered");
            let start = self.nodes[node_index(node)].start;
            if spread.delivered_by_start[node_index(node)] == start {
                spread.twice += 1;
            } else {
                spread.delivered_by_start[node_index(node)] = start;
                spread.delivered.push((now, node));
                spread.last_hop = spread.last_hop.max(delivery.round);
                spread.hops += u64::from(delivery.round);
            }
        }

        let waiting = self.schedule.waiting();
        assert!(waiting <= PENDING_EVENTS_MAX, "broadcast storm: {waiting} messages are in flight at once");
        for (to, message) in effects.send {
            if self.can_reach(node, to) {
                if let Some(zones) = self.zones.as_mut()
                    && zone_of(node) != zone_of(to)
                {
                    zones.messages += 1;
                    zones.payloads += message.payloads() as u64;
                }
                let latency = self.latency_ns(node, to);
                let sender = &mut self.nodes[node_index(node)];
                let departure = sender.sending_until_ns.max(now) + self.config.sending_us * 1_000;
                sender.sending_until_ns = departure;
                let start = sender.start;
                self.schedule.push(departure + latency, Event::Arrive { from: node, to, start, message });
            } else if !self.is_linked(node, to) {
                let at = now + self.config.dial_failed_ms * NS_PER_MS;
                self.schedule.push(at, Event::DialFailed { node, peer: to });
            } else if self.zones.is_some() {
                // A trade for a near neighbor can add a peer that has just become unreachable.
                self.schedule_link_failure(node, to);
            }
        }

        let state = &mut self.nodes[node_index(node)];
        let next = state.layer.as_ref().and_then(Dissemination::next_deadline);
        if let Some(next) = next
            && next.0 < state.timer_due_ns
        {
            state.timer_due_ns = next.0.max(now);
            self.schedule.push(state.timer_due_ns, Event::Deadline { node });
        }
    }

    /// Returns the one-way latency of a pair, which is constant and equal in both directions.
    fn latency_ns(&self, a: NodeId, b: NodeId) -> u64 {
        let low = u64::from(a.0.min(b.0));
        let high = u64::from(a.0.max(b.0));
        let mut state = self.config.seed ^ (low << 32 | high).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        // Hashing the pair with SplitMix64 avoids storing a table of latencies.
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        state = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        state = (state ^ (state >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        state ^= state >> 31;
        let min = self.config.latency_min_ms * NS_PER_MS;
        let max = self.config.latency_max_ms * NS_PER_MS;
        let between_zones_ms = self.zones.as_ref().map_or(0, |zones| zones.latency_ms[zone_of(a)][zone_of(b)]);
        min + state % (max - min + 1) + between_zones_ms * NS_PER_MS
    }
}
