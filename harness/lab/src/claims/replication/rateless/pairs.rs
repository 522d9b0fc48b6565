//! Measures the repair of two replicas that run in this thread, without a network or a disk.
//!
//! The replicas use the node's own tables and protocols, and every message is encoded and decoded.
//! They are much cheaper than complete nodes, so they can hold a million keys.

use std::sync::Arc;
use std::time::Duration;

use hearsay_core::anti_entropy::{AntiEntropy, SyncHost};
use hearsay_core::causal::{CausalConfig, CausalContent, CausalMessage, CausalStore, Exchanges};
use hearsay_core::message::SyncMessage;
use hearsay_core::ring::Ring;
use hearsay_core::table::Table;
use hearsay_core::{
    ClusterConfig, Key, NodeId, PeerMessage, Planted, Time, Value, Version, WallTime, WriteBatch, codec,
};
use nix::time::{ClockId, clock_gettime};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

const NODES: [NodeId; 2] = [NodeId(1), NodeId(2)];
/// The size of a value.
pub(super) const VALUE_BYTES: usize = 32;
/// A timestamp in 2027, so that timestamps have a realistic encoded size.
const FIRST_STAMP: u64 = 1_800_000_000_000_000_000;
/// The size of the length prefix of a frame.
const LENGTH_BYTES: usize = 4;
/// The maximum number of round trips in one repair.
const ROUNDS_MAX: u32 = 100_000;

/// The cost of one repair.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cost {
    /// The bytes in both directions, minus one copy of each differing record.
    pub(super) bytes: f64,
    /// The number of round trips.
    pub(super) rounds: f64,
    /// The CPU time of both replicas, in microseconds.
    pub(super) cpu_us: f64,
}

/// Returns the encoded size of a key with its timestamp and value. Every method must transfer these
/// bytes once for each differing key.
pub(super) fn record_bytes(key: &Key) -> usize {
    let mut bytes = Vec::new();
    codec::append(&(key, version(FIRST_STAMP)), &mut bytes);
    bytes.len()
}

fn key(number: usize) -> Key {
    Key(format!("key{number:07}").into_bytes())
}

fn version(stamp: u64) -> Version {
    Version { stamp: WallTime(stamp), value: Some(Value(vec![0; VALUE_BYTES])) }
}

/// Returns `count` different keys out of `keys`. Each `trial` selects other keys.
fn scattered_keys(keys: usize, count: usize, trial: usize) -> impl Iterator<Item = Key> {
    // The multiplier is prime, so no number repeats.
    (0..count).map(move |index| key((trial * 1_009 + index) * 7_368_787 % keys))
}

/// Returns the result of `work` and the CPU time that it took, in microseconds.
fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let now = || Duration::from(clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("Linux has this clock"));
    let begin = now();
    let result = work();
    (result, (now() - begin).as_secs_f64() * 1e6)
}

/// Encodes and decodes a message, and adds its size on the wire to `cost`.
fn transmit(message: &PeerMessage, cost: &mut Cost) -> PeerMessage {
    let frame = codec::encode(message);
    cost.bytes += (LENGTH_BYTES + frame.len()) as f64;
    codec::decode(&frame).expect("the frame was just encoded")
}

/// Completes the cost of a repair of `differing` keys, or reports that it failed.
fn conclude(cost: Cost, cpu_us: f64, differing: usize, is_repaired: bool) -> Result<Cost, String> {
    if !is_repaired {
        return Err(format!("the replicas are not equal after the repair of {differing} differing keys"));
    }
    Ok(Cost { bytes: cost.bytes - (differing * record_bytes(&key(0))) as f64, cpu_us, ..cost })
}

fn ring() -> Ring {
    Ring::new(&NODES, ClusterConfig::default().vnodes, 2)
}

/// A last-write-wins table with the last message that its node sent.
#[derive(Clone)]
struct Host {
    table: Table,
    sent: Option<SyncMessage>,
}

impl SyncHost for Host {
    type Stored = Version;
    const JOINS: bool = false;
    fn merge(&mut self, key: Key, version: Version) -> bool {
        self.table.merge(key, version)
    }
    fn outgoing(&self, key: &Key) -> Option<Version> {
        self.table.get(key).cloned()
    }
    fn table(&mut self) -> &mut Table {
        &mut self.table
    }
    fn table_ref(&self) -> &Table {
        &self.table
    }
    fn send(&mut self, _to: NodeId, message: SyncMessage) {
        self.sent = Some(message);
    }
    fn alive(&self, _peer: NodeId) -> bool {
        true
    }
}

/// Two last-write-wins replicas, which compare Merkle trees or coded symbols.
pub(super) struct TablePair {
    hosts: [Host; 2],
    /// The timestamp of the last write.
    stamp: u64,
}

impl TablePair {
    /// Returns equal replicas of `keys` keys, with Merkle trees of the given depth.
    pub(super) fn new(keys: usize, depth: u8) -> TablePair {
        let mut table = Table::new(&ring().owned_token_ranges(NODES[0]), depth);
        for number in 0..keys {
            table.merge(key(number), version(FIRST_STAMP));
        }
        table.merkle_roots();
        let host = Host { table, sent: None };
        TablePair { hosts: [host.clone(), host], stamp: FIRST_STAMP }
    }

    /// Makes the replicas use rateless set reconciliation.
    pub(super) fn enable_symbols(&mut self) {
        for host in &mut self.hosts {
            host.table.enable_symbols(ClusterConfig::default().vnodes);
        }
    }

    /// Returns `count` overwrites, one millisecond apart and an hour after all earlier writes.
    fn next_writes(&mut self, count: usize, trial: usize) -> Vec<(Key, Version)> {
        self.stamp += 3_600_000_000_000;
        let write = |key| {
            self.stamp += 1_000_000;
            (key, version(self.stamp))
        };
        scattered_keys(self.hosts[0].table.len(), count, trial).map(write).collect()
    }

    /// Applies `count` overwrites to both replicas, and returns the CPU time of one in microseconds.
    pub(super) fn measure_write(&mut self, count: usize) -> f64 {
        let writes = self.next_writes(count, 0);
        let mut cpu_us = 0.0;
        for host in &mut self.hosts {
            let writes = writes.clone();
            cpu_us += timed(|| {
                for (key, version) in writes {
                    _ = host.table.merge(key, version);
                }
            })
            .1;
            host.table.merkle_roots();
        }
        cpu_us / (2 * count) as f64
    }

    /// Overwrites `differing` keys, each on one of the replicas in turn, and measures the repair.
    ///
    /// # Errors
    /// Returns an error if the replicas differ afterward.
    pub(super) fn measure_repair(&mut self, differing: usize, trial: usize, fan_out: u8) -> Result<Cost, String> {
        for (index, (key, version)) in self.next_writes(differing, trial).into_iter().enumerate() {
            self.hosts[index % 2].table.merge(key, version);
        }
        let mut nodes = NODES.map(|node| {
            let rng = ChaCha8Rng::from_seed([0; 32]);
            AntiEntropy::new(&ring(), node, 0, node.0.into(), rng, Time(0)).with_limits(fan_out, 0)
        });
        let hosts = &mut self.hosts;
        let mut cost = Cost::default();
        let ((), cpu_us) = timed(|| {
            nodes[0].request_session(Time(0), NODES[1], &mut hosts[0]);
            for (from, to) in (0..ROUNDS_MAX).flat_map(|_| [(0, 1), (1, 0)]) {
                let Some(message) = hosts[from].sent.take() else { break };
                let PeerMessage::Sync(message) = transmit(&PeerMessage::Sync(message), &mut cost) else { break };
                nodes[to].on_sync(Time(0), NODES[from], message, &mut hosts[to]);
                cost.rounds += 0.5;
            }
        });
        let [first, second] = hosts.each_mut().map(|host| host.table.merkle_roots());
        conclude(cost, cpu_us, differing, first == second && nodes[0].take_finished().len() == 1)
    }
}

/// Two replicas under the conflict policy `dcc`, which exchange bitmap version vectors.
pub(super) struct VectorPair {
    stores: [CausalStore; 2],
    exchanges: [Exchanges; 2],
}

impl VectorPair {
    /// Returns equal replicas of `keys` keys. Their logs never drop a write.
    pub(super) fn new(keys: usize) -> VectorPair {
        let config = CausalConfig {
            merkle_depth: ClusterConfig::default().merkle_depth,
            log_max: usize::MAX,
            planted: Planted::NONE,
        };
        let incarnation = |node: NodeId| 0x9e37_79b9_7f4a_7c15_u64.wrapping_mul(node.0.into());
        let open = |node| {
            let content = CausalContent::default();
            CausalStore::load(node, incarnation(node), Arc::new(ring()), config, content, &mut WriteBatch::default())
        };
        let mut pair = VectorPair { stores: NODES.map(open), exchanges: NODES.map(incarnation).map(Exchanges::new) };
        // The first exchange asks for a full comparison, which empty stores do not need.
        pair.exchange(&mut Cost::default());
        pair.exchanges[0].on_compared(NODES[1]);
        pair.exchanges[1].on_compared(NODES[0]);
        pair.write((0..keys).map(key));
        pair.exchange(&mut Cost::default());
        pair
    }

    /// Writes each key on one of the replicas in turn.
    fn write(&mut self, keys: impl Iterator<Item = Key>) {
        for (index, key) in keys.enumerate() {
            let store = &mut self.stores[index % 2];
            let seen = store.get(&key).vector().clone();
            store.write(&key, Some(Value(vec![0; VALUE_BYTES])), &seen, &mut WriteBatch::default());
        }
    }

    /// Runs one exchange in each direction, because an exchange repairs only its initiator.
    fn exchange(&mut self, cost: &mut Cost) {
        for (initiator, responder) in [(0, 1), (1, 0)] {
            let mut sent = self.exchanges[initiator].start(Time(0), NODES[responder], &self.stores[initiator]);
            for (from, to) in (0..ROUNDS_MAX).flat_map(|_| [(initiator, responder), (responder, initiator)]) {
                let Some(message) = sent.take() else { break };
                let received = transmit(&PeerMessage::Causal(CausalMessage::Exchange(message)), cost);
                let PeerMessage::Causal(CausalMessage::Exchange(message)) = received else { break };
                let store = &mut self.stores[to];
                let durable = &mut WriteBatch::default();
                let reaction = self.exchanges[to].on_message(Time(0), NODES[from], message, store, durable);
                sent = reaction.and_then(|reaction| reaction.send);
                cost.rounds += 0.5;
            }
        }
    }

    /// Overwrites `differing` keys, each on one of the replicas in turn, and measures the repair.
    ///
    /// # Errors
    /// Returns an error if the replicas differ afterward.
    pub(super) fn measure_repair(&mut self, differing: usize) -> Result<Cost, String> {
        self.write(scattered_keys(self.stores[0].table_ref().len(), differing, 0));
        let mut cost = Cost::default();
        let ((), cpu_us) = timed(|| self.exchange(&mut cost));
        let [first, second] = self.stores.each_mut().map(|store| store.table().merkle_roots());
        conclude(cost, cpu_us, differing, first == second)
    }
}
