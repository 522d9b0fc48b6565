//! Claim 1 on real processes: broadcasts and writes to a node that anti-entropy is repairing.
//!
//! One node on loopback misses many writes and restarts. The first node then sends pairs of a
//! broadcast and a write, and the restarted node is polled for both. The bottleneck is the CPU and
//! not a slow link as in the simulator, so only the order of the two is checked.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use hearsay_core::dissemination::MessageId;
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Key, Level, NodeId, Value};
use hearsay_node::client::ClientConnection;
use hearsay_sim::lanes::{FIRST, Pair};

use crate::bench::local_cluster::LocalCluster;

/// The number of keys that the restarted node missed.
const KEYS: u32 = 40_000;
/// The size of each value.
const VALUE_BYTES: usize = 1_000;
/// The number of concurrent writes while those keys are written.
const CONCURRENT_WRITES: usize = 64;
/// Pairs of a broadcast and a write.
const PAIRS: u32 = 60;
/// The interval between pairs.
const PAIR_INTERVAL: Duration = Duration::from_millis(5);
/// The timeout of each phase.
const PHASE_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The measured latencies.
#[derive(Debug, Default)]
pub(super) struct RealLanes {
    /// The sorted latencies of broadcasts to the restarted node, in milliseconds.
    pub(super) metadata_ms: Vec<f64>,
    /// The sorted latencies of writes to the restarted node, in milliseconds.
    pub(super) data_ms: Vec<f64>,
    /// The time from the first pair until half of the missed keys were repaired.
    pub(super) half_back_ms: f64,
    /// The number of keys still missing after all pairs had arrived.
    pub(super) lacking: u64,
}

async fn put(connection: &ClientConnection, key: Key, bytes: usize) -> Result<()> {
    let put = ClientRequest::Put { key, value: Value(vec![b'v'; bytes]), level: Level::One };
    match connection.request(&put, TIMEOUT).await? {
        ClientResponse::Written { .. } => Ok(()),
        other => bail!("unexpected response to a write: {other:?}"),
    }
}

/// Returns the number of keys that a node stores.
async fn keys(connection: &ClientConnection) -> Result<u64> {
    match connection.request(&ClientRequest::Status, TIMEOUT).await? {
        ClientResponse::Status(status) => Ok(status.keys),
        other => bail!("unexpected response to a status request: {other:?}"),
    }
}

/// Runs the measurement with at least three nodes. `settings.members` is ignored.
///
/// # Errors
/// Returns an error if a request fails or a wait times out.
pub(super) async fn measure(nodes: u16, settings: ClusterConfig) -> Result<RealLanes> {
    let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    // With one range per node, it is quick to find keys that two given nodes both hold.
    let settings = ClusterConfig { members, vnodes: 1, ..settings };
    let pair = Pair::from_config(&settings);
    let away = pair.away;
    let missed = pair.keys("k", KEYS);
    let new_keys = pair.keys("m", PAIRS);
    let mut cluster = LocalCluster::start_with(nodes, settings).await?;
    let first = cluster.connect(FIRST).await?;
    cluster.kill(away);
    for keys in missed.chunks(CONCURRENT_WRITES) {
        let puts = keys.iter().map(|key| put(&first, key.clone(), VALUE_BYTES));
        futures::future::try_join_all(puts).await?;
    }
    cluster.restart(away)?;
    let begun = Instant::now();
    let connection = loop {
        if let Ok(connection) = cluster.connect(away).await
            && keys(&connection).await.is_ok_and(|keys| keys > 100)
        {
            break connection;
        }
        ensure!(begun.elapsed() < PHASE_TIMEOUT, "{away} did not start to catch up within {PHASE_TIMEOUT:?}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    };
    measure_pairs(&first, &connection, &new_keys).await
}

/// Sends a broadcast and a write through `first` for each key, and polls the restarted node `away`
/// until all have arrived.
async fn measure_pairs(first: &ClientConnection, away: &ClientConnection, to_write: &[Key]) -> Result<RealLanes> {
    let mut result = RealLanes::default();
    let mut published: Vec<(MessageId, Instant)> = Vec::new();
    let mut written: Vec<(Key, Instant)> = Vec::new();
    let mut to_write = to_write.iter();
    let begun = Instant::now();
    let mut next = begun;
    while !to_write.as_slice().is_empty() || !published.is_empty() || !written.is_empty() {
        let broadcast_count = published.len();
        let values = written.len();
        ensure!(
            begun.elapsed() < PHASE_TIMEOUT,
            "{broadcast_count} broadcasts and {values} writes did not arrive within {PHASE_TIMEOUT:?}"
        );

        if Instant::now() >= next
            && let Some(key) = to_write.next()
        {
            let at = Instant::now();
            let publish = ClientRequest::Publish { payload: Value(vec![b'm'; 100]) };
            // Send both concurrently, so that their order does not bias the latencies.
            let (answer, put) = tokio::join!(first.request(&publish, TIMEOUT), put(first, key.clone(), 100));
            match answer? {
                ClientResponse::Published { id } => published.push((id, at)),
                other => bail!("unexpected response to a broadcast: {other:?}"),
            }
            put?;
            written.push((key.clone(), at));
            next = at + PAIR_INTERVAL;
        }

        let scan = ClientRequest::LocalScan { after: Some(Key(b"l".to_vec())), limit: PAIRS };
        let (overlay, entries) =
            tokio::join!(away.request(&ClientRequest::Overlay, TIMEOUT), away.request(&scan, TIMEOUT));
        let since = |then: Instant| then.elapsed().as_secs_f64() * 1e3;
        if let ClientResponse::Overlay(report) = overlay? {
            published.retain(|(id, then)| {
                let has_arrived = report.broadcasts.iter().any(|broadcast| broadcast.id == *id);
                result.metadata_ms.extend(has_arrived.then(|| since(*then)));
                !has_arrived
            });
        }
        if let ClientResponse::Entries { entries, .. } = entries? {
            written.retain(|(key, then)| {
                let has_arrived = entries.iter().any(|entry| entry.key == *key);
                result.data_ms.extend(has_arrived.then(|| since(*then)));
                !has_arrived
            });
        }
    }

    result.lacking = u64::from(KEYS + PAIRS).saturating_sub(keys(away).await?);
    while keys(away).await? < u64::from(KEYS / 2) {
        ensure!(
            begun.elapsed() < PHASE_TIMEOUT,
            "less than half of the missed data was repaired within {PHASE_TIMEOUT:?}"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    result.half_back_ms = begun.elapsed().as_secs_f64() * 1e3;

    result.metadata_ms.sort_by(f64::total_cmp);
    result.data_ms.sort_by(f64::total_cmp);
    Ok(result)
}
