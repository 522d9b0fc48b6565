//! Measures the benefit of lanes (prioritized streams): the latency of broadcasts and writes while
//! a bulk repair saturates the link.
//!
//! The nodes have low-bandwidth links. One node starts late and lacks the data of its ranges, so
//! anti-entropy sends it that data on the bulk lane. Meanwhile the first node alternately publishes
//! and writes, and the experiment records when each reaches the late node. Broadcasts use the
//! control lane and writes use the data lane. Both go directly to the late node.

use hearsay_core::dissemination::{BroadcastKind, DisseminationConfig, MembershipKind};
use hearsay_core::ring::{Ring, Token, TokenSet};
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Key, Level, NodeId, Value};
use hearsay_faults::ActionError;

use crate::observe::run_hash::Watch;
use crate::settings::{MILLISECOND, SECOND, Settings};
use crate::world::{Step, World};

/// The bandwidth of each directed pair, in bytes per second.
pub const BANDWIDTH: u64 = 1_000_000;
/// The number of keys that the late node lacks.
const KEYS: u32 = 3_000;
/// The size of each of their values.
const VALUE_BYTES: usize = 2_000;
/// The number of broadcasts to measure, and also of writes.
const PAIRS: u32 = 100;
/// The interval between two broadcasts, and between two writes.
const SEND_INTERVAL: u64 = 20 * MILLISECOND;
/// The interval at which the late node is polled.
const POLL_INTERVAL: u64 = MILLISECOND / 4;
/// The timeout of every wait.
const TIMEOUT: u64 = 60 * SECOND;

/// The results of one measurement.
#[derive(Clone, Debug, Default)]
pub struct Latencies {
    /// The delivery latencies of the broadcasts in milliseconds, in ascending order.
    pub metadata_ms: Vec<f64>,
    /// The delivery latencies of the writes in milliseconds, in ascending order.
    pub data_ms: Vec<f64>,
    /// The milliseconds from the first broadcast until half of the missing keys were repaired.
    pub half_back_ms: f64,
    /// A lower bound on the share of the late node's two incoming links that the repair used.
    pub filled: f64,
    /// The number of keys still missing after the last write arrived. A positive number shows that
    /// the repair ran throughout the measurement.
    pub lacking: u32,
}

impl Latencies {
    /// Returns a quantile of a sorted, non-empty list. A `share` of 0.99 gives the 99th percentile.
    pub fn at(list: &[f64], share: f64) -> f64 {
        list[((list.len() as f64 * share).ceil() as usize).clamp(1, list.len()) - 1]
    }
}

/// The largest cluster in which every node keeps a link to every other node.
pub const FEW: u16 = 9;

/// The node that publishes and writes.
pub const FIRST: NodeId = NodeId(1);

/// The two nodes of the experiment: [`FIRST`] and a node that shares key ranges with it.
pub struct Pair {
    ring: Ring,
    /// The node that starts late and misses the initial writes.
    pub away: NodeId,
}

impl Pair {
    /// Selects the pair for a cluster configuration.
    pub fn from_config(config: &ClusterConfig) -> Pair {
        let ring = Ring::new(&config.members, config.vnodes, config.replication);
        let away = *ring.neighbours(FIRST).last().expect("a node shares its ranges");
        Pair { ring, away }
    }

    /// Returns `count` keys with `prefix` that both nodes replicate.
    pub fn keys(&self, prefix: &str, count: u32) -> Vec<Key> {
        // With thousands of nodes, this tries millions of keys, so each attempt must be cheap.
        let ranges = |node| self.ring.owned_token_ranges(node).into_iter().collect::<TokenSet>();
        let both = ranges(FIRST).intersection(&ranges(self.away));
        let mut key = Key(format!("{prefix}000000000").into_bytes());
        let mut keys = Vec::new();
        while keys.len() < count as usize {
            if both.contains(Token::of_key(&key)) {
                keys.push(key.clone());
            }
            let last = key.0.iter().rposition(|digit| *digit != b'9').expect("a prefix");
            key.0[last] += 1;
            key.0[last + 1..].fill(b'0');
        }
        keys
    }
}

/// Returns the broadcast configuration for a cluster of `nodes` nodes.
///
/// In a small cluster, the publisher sends directly to every node, so broadcasts take the same path
/// as writes. In a large cluster, other nodes relay broadcasts, and only the repair of missed data
/// is certain to be slower.
pub fn dissemination(nodes: u16) -> DisseminationConfig {
    if nodes > FEW {
        return DisseminationConfig::default();
    }
    DisseminationConfig {
        protocol: BroadcastKind::Direct,
        membership: MembershipKind::Full,
        ..DisseminationConfig::default()
    }
}

fn advance(world: &mut World, nanoseconds: u64) -> Result<(), ActionError> {
    let until = world.now() + nanoseconds;
    while world.queue.next_time().is_some_and(|next| next < until) {
        if !matches!(world.step(), Step::World) {
            return Err("received a client event, but this scenario has no clients".into());
        }
    }
    world.queue.wait_until(until);
    match world.died() {
        Some((node, message)) => Err(ActionError(format!("{node} died: {message}"))),
        None => Ok(()),
    }
}

fn put(world: &mut World, key: Key, bytes: usize) {
    let put = ClientRequest::Put { key, value: Value(vec![b'v'; bytes]), level: Level::One };
    // The response arrives later and is not needed.
    let _ = world.ask(FIRST, put);
}

fn keys(world: &mut World, node: NodeId) -> Result<u64, ActionError> {
    match world.ask(node, ClientRequest::Status)? {
        ClientResponse::Status(status) => Ok(status.keys),
        other => Err(ActionError(format!("{node} answered a status request with {other:?}"))),
    }
}

fn wait_for(
    world: &mut World,
    condition: &str,
    done: impl Fn(&mut World) -> Result<bool, ActionError>,
) -> Result<(), ActionError> {
    let deadline = world.now() + TIMEOUT;
    while !done(world)? {
        if world.now() > deadline {
            return Err(ActionError(format!("timed out after {} s while waiting until {condition}", TIMEOUT / SECOND)));
        }
        advance(world, 50 * MILLISECOND)?;
    }
    Ok(())
}

/// Measures latencies in a cluster of at least three nodes, during a repair if `beside_repair` is
/// true and on idle links otherwise.
///
/// # Errors
/// Returns an error if a step does not finish within a minute of virtual time, or if a node fails.
pub fn latencies(nodes: u16, beside_repair: bool, seed: u64) -> Result<Latencies, ActionError> {
    let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    let dissemination = Some(dissemination(nodes));
    // With one token per node, two given nodes share a range large enough to find keys in.
    let config = ClusterConfig { members, replication: 3, vnodes: 1, dissemination, ..ClusterConfig::default() };
    let pair = Pair::from_config(&config);
    let away = pair.away;

    let mut settings = Settings::default();
    settings.link.bandwidth = BANDWIDTH;
    settings.link.loss_per_million = 0;
    let mut world =
        World::new(&config, seed, settings, Watch::default()).map_err(|error| ActionError(error.to_string()))?;

    // Only the first node's ring neighbors run during the initial writes. Simulating thousands of
    // idle nodes would cost more than the rest of the experiment.
    let ring_neighbors = if beside_repair { pair.ring.neighbours(FIRST) } else { Vec::new() };
    if beside_repair {
        for node in ring_neighbors.iter().chain(&[FIRST]).filter(|node| **node != away) {
            world.start(*node);
        }
        advance(&mut world, 5 * SECOND)?;
        for key in pair.keys("k", KEYS) {
            put(&mut world, key, VALUE_BYTES);
            advance(&mut world, 3 * MILLISECOND)?;
        }
    }

    for node in
        config.members.iter().filter(|node| !beside_repair || (**node != FIRST && !ring_neighbors.contains(node)))
    {
        world.start(*node);
    }
    advance(&mut world, 5 * SECOND)?;

    if beside_repair {
        world.start(away);
        wait_for(&mut world, "the repair begins", |world| Ok(keys(world, away).is_ok_and(|keys| keys > 100)))?;
    }

    let begun = (world.now(), keys(&mut world, away)?);
    let mut result = Latencies::default();
    let mut waiting_ids = Vec::new();
    let mut waiting_keys = Vec::new();
    let mut to_write = pair.keys("m", PAIRS).into_iter();
    let mut next = world.now();
    while !to_write.as_slice().is_empty() || !waiting_ids.is_empty() || !waiting_keys.is_empty() {
        let now = world.now();
        if now > begun.0 + TIMEOUT {
            return Err(ActionError(format!(
                "{} broadcasts and {} writes were never delivered",
                waiting_ids.len(),
                waiting_keys.len()
            )));
        }

        if now >= next
            && let Some(key) = to_write.next()
        {
            match world.ask(FIRST, ClientRequest::Publish { payload: Value(vec![b'm'; 100]) })? {
                ClientResponse::Published { id } => waiting_ids.push((id, now)),
                other => return Err(ActionError(format!("a broadcast was answered with {other:?}"))),
            }
            put(&mut world, key.clone(), 100);
            waiting_keys.push((key, now));
            next = now + SEND_INTERVAL;
        }

        advance(&mut world, POLL_INTERVAL)?;
        let now = world.now();
        let since = |sent_at: u64| (now - sent_at) as f64 / MILLISECOND as f64;
        if !waiting_ids.is_empty()
            && let ClientResponse::Overlay(report) = world.ask(away, ClientRequest::Overlay)?
        {
            waiting_ids.retain(|(id, sent_at)| {
                let arrived = report.broadcasts.iter().any(|broadcast| broadcast.id == *id);
                result.metadata_ms.extend(arrived.then(|| since(*sent_at)));
                !arrived
            });
        }

        if !waiting_keys.is_empty() {
            // The repaired keys start with `k`, so this scan returns only the measured keys (`m`).
            let scan = ClientRequest::LocalScan { after: Some(Key(b"l".to_vec())), limit: PAIRS };
            if let ClientResponse::Entries { entries, .. } = world.ask(away, scan)? {
                waiting_keys.retain(|(key, sent_at)| {
                    let arrived = entries.iter().any(|entry| entry.key == *key);
                    result.data_ms.extend(arrived.then(|| since(*sent_at)));
                    !arrived
                });
            }
        }
    }

    let seconds = (world.now() - begun.0) as f64 / SECOND as f64;
    let held = keys(&mut world, away)?;
    let repaired_bytes = held.saturating_sub(begun.1 + u64::from(PAIRS)) as f64 * VALUE_BYTES as f64;
    result.filled = repaired_bytes / (2.0 * BANDWIDTH as f64 * seconds);
    result.lacking = if beside_repair { (KEYS + PAIRS).saturating_sub(held as u32) } else { 0 };

    if beside_repair {
        wait_for(&mut world, "half of the missed keys are repaired", |world| {
            Ok(keys(world, away)? >= u64::from(KEYS / 2))
        })?;
        result.half_back_ms = (world.now() - begun.0) as f64 / MILLISECOND as f64;
    }

    result.metadata_ms.sort_by(f64::total_cmp);
    result.data_ms.sort_by(f64::total_cmp);
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broadcasts_overtake_a_repair_that_saturates_the_link() {
        let idle = latencies(3, false, 1).expect("idle");
        let beside = latencies(3, true, 1).expect("beside");
        let p99 = |list: &[f64]| Latencies::at(list, 0.99);
        assert!(beside.lacking > 0 && beside.filled > 0.1, "the repair was on all the time: {beside:?}");
        assert!(p99(&beside.metadata_ms) <= p99(&beside.data_ms), "{beside:?}");
        assert!(p99(&idle.metadata_ms) <= p99(&beside.metadata_ms), "{idle:?}");
    }
}
