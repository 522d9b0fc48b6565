//! What lanes are worth: broadcasts and writes beside a bulk repair that fills the line.
//!
//! Nodes with thin lines between them. One comes back without what was written to its ranges, and anti-entropy brings it everything
//! over the bulk lane. Meanwhile the first node publishes and writes in turn, and it is noted when the other has either: broadcasts go
//! by the control lane, writes by the data lane, both straight to it.

use hearsay_core::dissemination::{BroadcastKind, DisseminationConfig, MembershipKind};
use hearsay_core::ring::{Ring, Token, TokenSet};
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Key, Level, NodeId, Value};

use super::run_hash::Watch;
use super::settings::{MILLISECOND, SECOND, Settings};
use super::world::{Step, World};

/// Bytes per second of each directed pair.
pub const BANDWIDTH: u64 = 1_000_000;
/// Keys that the node that was away lacks.
const KEYS: u32 = 3_000;
/// Bytes of each.
const VALUE_BYTES: usize = 2_000;
/// Pairs of a broadcast and a write.
const PAIRS: u32 = 100;
/// From one to the next.
const APART: u64 = 20 * MILLISECOND;
/// How finely is looked.
const LOOK: u64 = MILLISECOND / 4;
/// Longest wait for anything.
const LONGEST: u64 = 60 * SECOND;

/// Milliseconds until the node that was away had it, ascending.
#[derive(Clone, Debug, Default)]
pub struct Latencies {
    /// Broadcasts.
    pub metadata_ms: Vec<f64>,
    /// Writes.
    pub data_ms: Vec<f64>,
    /// From the first of them until half of what the node had missed was back.
    pub half_back_ms: f64,
    /// Bytes that arrived at the node that was away over the bulk repair, against what its two lines could carry meanwhile: at least.
    pub filled: f64,
    /// Keys that the node that was away still lacked at the end: the repair was never done.
    pub lacking: u32,
}

impl Latencies {
    /// A share of a list, as 0.99 for the 99th percentile.
    pub fn at(list: &[f64], share: f64) -> f64 {
        list[((list.len() as f64 * share).ceil() as usize).clamp(1, list.len()) - 1]
    }
}

/// Nodes that all keep links to each other.
pub const FEW: u16 = 9;

/// Who publishes and writes.
pub const FIRST: NodeId = NodeId(1);

/// Who holds what, as far as the two nodes need it.
pub struct Pair {
    ring: Ring,
    /// The node that was away.
    pub away: NodeId,
}

impl Pair {
    /// Of a cluster with these members.
    pub fn of(config: &ClusterConfig) -> Pair {
        let ring = Ring::new(&config.members, config.vnodes, config.replication);
        let away = *ring.neighbours(FIRST).last().expect("a node shares its ranges");
        Pair { ring, away }
    }

    /// So many keys of this prefix that both hold.
    pub fn keys(&self, prefix: &str, count: u32) -> Vec<Key> {
        // Among thousands of nodes millions are tried.
        let ranges = |node| self.ring.owned_token_ranges(node).into_iter().collect::<TokenSet>();
        let both = ranges(FIRST).intersection(&ranges(self.away));
        let (mut key, mut keys) = (Key(format!("{prefix}000000000").into_bytes()), Vec::new());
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

/// How metadata spread. Among few nodes the one that has news tells each, so that they go the same way as data; in a large cluster they
/// go over others, and only data that were missed are slower for sure.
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

fn pass(world: &mut World, nanoseconds: u64) -> Result<(), String> {
    let until = world.now() + nanoseconds;
    while world.queue.next_time().is_some_and(|next| next < until) {
        if !matches!(world.step(), Step::World) {
            return Err("received a client event, but this scenario has no clients".to_owned());
        }
    }
    world.queue.wait_until(until);
    match world.died() {
        Some((node, message)) => Err(format!("{node} died: {message}")),
        None => Ok(()),
    }
}

fn put(world: &mut World, key: Key, bytes: usize) {
    let put = ClientRequest::Put { key, value: Value(vec![b'v'; bytes]), level: Level::One };
    // The answer comes later, to nobody.
    let _ = world.ask(FIRST, put);
}

fn keys(world: &mut World, node: NodeId) -> Result<u64, String> {
    match world.ask(node, ClientRequest::Status)? {
        ClientResponse::Status(status) => Ok(status.keys),
        other => Err(format!("{node} answered a status request with {other:?}")),
    }
}

fn wait_for(world: &mut World, what: &str, done: impl Fn(&mut World) -> Result<bool, String>) -> Result<(), String> {
    let deadline = world.now() + LONGEST;
    while !done(world)? {
        if world.now() > deadline {
            return Err(format!("timed out after {} s while waiting until {what}", LONGEST / SECOND));
        }
        pass(world, 50 * MILLISECOND)?;
    }
    Ok(())
}

/// Measures among so many nodes, at least three, beside a repair or with nothing else on the line.
///
/// # Errors
/// Something did not happen in a minute, as a sentence.
pub fn latencies(nodes: u16, beside_repair: bool, seed: u64) -> Result<Latencies, String> {
    let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    let dissemination = Some(dissemination(nodes));
    // One range each: enough keys are found that two certain nodes hold.
    let config = ClusterConfig { members, replication: 3, vnodes: 1, dissemination, ..ClusterConfig::default() };
    let pair = Pair::of(&config);
    let away = pair.away;
    let mut settings = Settings::default();
    settings.link.bandwidth = BANDWIDTH;
    settings.link.loss_per_million = 0;
    let mut world = World::new(&config, seed, settings, Watch::default()).map_err(|error| error.to_string())?;
    // Only those that share ranges with the first node are up while it writes what the other one misses: thousands that stand by would
    // cost more than all the rest.
    let near = if beside_repair { pair.ring.neighbours(FIRST) } else { Vec::new() };
    if beside_repair {
        for node in near.iter().chain(&[FIRST]).filter(|node| **node != away) {
            world.start(*node);
        }
        pass(&mut world, 5 * SECOND)?;
        for key in pair.keys("k", KEYS) {
            put(&mut world, key, VALUE_BYTES);
            pass(&mut world, 3 * MILLISECOND)?;
        }
    }
    for node in config.members.iter().filter(|node| !beside_repair || (**node != FIRST && !near.contains(node))) {
        world.start(*node);
    }
    pass(&mut world, 5 * SECOND)?;
    if beside_repair {
        world.start(away);
        wait_for(&mut world, "the repair begins", |world| Ok(keys(world, away).is_ok_and(|keys| keys > 100)))?;
    }
    let begun = (world.now(), keys(&mut world, away)?);
    let mut result = Latencies::default();
    let (mut waiting_ids, mut waiting_keys) = (Vec::new(), Vec::new());
    let mut to_write = pair.keys("m", PAIRS).into_iter();
    let mut next = world.now();
    while !to_write.as_slice().is_empty() || !waiting_ids.is_empty() || !waiting_keys.is_empty() {
        let now = world.now();
        if now > begun.0 + LONGEST {
            return Err(format!(
                "{} broadcasts and {} writes were never delivered",
                waiting_ids.len(),
                waiting_keys.len()
            ));
        }
        if now >= next
            && let Some(key) = to_write.next()
        {
            match world.ask(FIRST, ClientRequest::Publish { payload: Value(vec![b'm'; 100]) })? {
                ClientResponse::Published { id } => waiting_ids.push((id, now)),
                other => return Err(format!("a broadcast was answered with {other:?}")),
            }
            put(&mut world, key.clone(), 100);
            waiting_keys.push((key, now));
            next = now + APART;
        }
        pass(&mut world, LOOK)?;
        let now = world.now();
        let since = |then: u64| (now - then) as f64 / MILLISECOND as f64;
        if !waiting_ids.is_empty()
            && let ClientResponse::Overlay(report) = world.ask(away, ClientRequest::Overlay)?
        {
            waiting_ids.retain(|(id, then)| {
                let came = report.broadcasts.iter().any(|broadcast| broadcast.id == *id);
                result.metadata_ms.extend(came.then(|| since(*then)));
                !came
            });
        }
        if !waiting_keys.is_empty() {
            // Keys of the repair begin otherwise, and sort before these.
            let scan = ClientRequest::LocalScan { after: Some(Key(b"l".to_vec())), limit: PAIRS };
            if let ClientResponse::Entries { entries, .. } = world.ask(away, scan)? {
                waiting_keys.retain(|(key, then)| {
                    let came = entries.iter().any(|entry| entry.key == *key);
                    result.data_ms.extend(came.then(|| since(*then)));
                    !came
                });
            }
        }
    }
    let (seconds, held) = ((world.now() - begun.0) as f64 / SECOND as f64, keys(&mut world, away)?);
    let brought = held.saturating_sub(begun.1 + u64::from(PAIRS)) as f64 * VALUE_BYTES as f64;
    result.filled = brought / (2.0 * BANDWIDTH as f64 * seconds);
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
    fn news_overtakes_a_repair_that_fills_the_line() {
        let (idle, beside) = (latencies(3, false, 1).expect("idle"), latencies(3, true, 1).expect("beside"));
        let p99 = |list: &[f64]| Latencies::at(list, 0.99);
        assert!(beside.lacking > 0 && beside.filled > 0.1, "the repair was on all the time: {beside:?}");
        assert!(p99(&beside.metadata_ms) <= p99(&beside.data_ms), "{beside:?}");
        assert!(p99(&idle.metadata_ms) <= p99(&beside.metadata_ms), "{idle:?}");
    }
}
