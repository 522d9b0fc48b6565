//! Claim 1 on real processes: broadcasts and writes to a node that anti-entropy brings a large store back to.
//!
//! Nodes on loopback. One was away while many values of its ranges were written, and comes back; from then on the first node publishes and
//! writes in turn, and it is noted when the other has either, by looking at both in the same rounds. There is no thin line as in the
//! simulator: what fills is the processor, so only the order of the two is judged.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use hearsay_core::dissemination::MessageId;
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Key, Level, NodeId, Value};
use hearsay_node::client::ClientConnection;
use hearsay_sim::lanes::{FIRST, Pair};

use crate::bench::local_cluster::LocalCluster;

/// Values that the node that was away lacks.
const KEYS: u32 = 40_000;
/// Bytes of each.
const VALUE_BYTES: usize = 1_000;
/// Writes under way at once while they are made.
const AT_ONCE: usize = 64;
/// Pairs of a broadcast and a write.
const PAIRS: u32 = 60;
/// From one to the next.
const APART: Duration = Duration::from_millis(5);
/// Longest wait for anything.
const LONGEST: Duration = Duration::from_secs(60);
/// Of one request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What came out.
#[derive(Debug, Default)]
pub(super) struct RealLanes {
    /// Milliseconds until the node that was away had a broadcast, ascending.
    pub(super) metadata_ms: Vec<f64>,
    /// The same of writes.
    pub(super) data_ms: Vec<f64>,
    /// From the first of them until half of what the node had missed was back.
    pub(super) half_back_ms: f64,
    /// Keys that the node that was away still lacked when all of them were there.
    pub(super) lacking: u64,
}

async fn put(connection: &ClientConnection, key: Key, bytes: usize) -> Result<()> {
    let put = ClientRequest::Put { key, value: Value(vec![b'v'; bytes]), level: Level::One };
    match connection.request(&put, TIMEOUT).await? {
        ClientResponse::Written { .. } => Ok(()),
        other => bail!("unexpected response to a write: {other:?}"),
    }
}

async fn keys(connection: &ClientConnection) -> Result<u64> {
    match connection.request(&ClientRequest::Status, TIMEOUT).await? {
        ClientResponse::Status(status) => Ok(status.keys),
        other => bail!("unexpected response to a status request: {other:?}"),
    }
}

/// Measures with so many nodes, at least three, and the settings of the cluster but its members.
///
/// # Errors
/// What did not work, or a wait that was too long.
pub(super) async fn measure(nodes: u16, settings: ClusterConfig) -> Result<RealLanes> {
    let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    // One range each: enough keys are found soon that two certain nodes hold.
    let settings = ClusterConfig { members, vnodes: 1, ..settings };
    let pair = Pair::of(&settings);
    let (away, missed, news) = (pair.away, pair.keys("k", KEYS), pair.keys("m", PAIRS));
    let mut cluster = LocalCluster::start_with(nodes, settings).await?;
    let first = cluster.connect(FIRST).await?;
    cluster.kill(away);
    for keys in missed.chunks(AT_ONCE) {
        let puts = keys.iter().map(|key| put(&first, key.clone(), VALUE_BYTES));
        futures::future::try_join_all(puts).await?;
    }
    cluster.start_again(away)?;
    let begun = Instant::now();
    let connection = loop {
        if let Ok(connection) = cluster.connect(away).await
            && keys(&connection).await.is_ok_and(|keys| keys > 100)
        {
            break connection;
        }
        ensure!(begun.elapsed() < LONGEST, "{away} did not start to catch up within {LONGEST:?}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    };
    pairs(&first, &connection, &news).await
}

async fn pairs(first: &ClientConnection, away: &ClientConnection, to_write: &[Key]) -> Result<RealLanes> {
    let mut result = RealLanes::default();
    let mut published: Vec<(MessageId, Instant)> = Vec::new();
    let mut written: Vec<(Key, Instant)> = Vec::new();
    let (mut to_write, begun) = (to_write.iter(), Instant::now());
    let mut next = begun;
    while !to_write.as_slice().is_empty() || !published.is_empty() || !written.is_empty() {
        let (news, values) = (published.len(), written.len());
        ensure!(begun.elapsed() < LONGEST, "{news} broadcasts and {values} writes did not arrive within {LONGEST:?}");
        if Instant::now() >= next
            && let Some(key) = to_write.next()
        {
            let at = Instant::now();
            let publish = ClientRequest::Publish { payload: Value(vec![b'm'; 100]) };
            // Both at once: who is asked for first would seem to take longer.
            let (answer, put) = tokio::join!(first.request(&publish, TIMEOUT), put(first, key.clone(), 100));
            match answer? {
                ClientResponse::Published { id } => published.push((id, at)),
                other => bail!("unexpected response to a broadcast: {other:?}"),
            }
            put?;
            written.push((key.clone(), at));
            next = at + APART;
        }
        let scan = ClientRequest::LocalScan { after: Some(Key(b"l".to_vec())), limit: PAIRS };
        let (overlay, entries) =
            tokio::join!(away.request(&ClientRequest::Overlay, TIMEOUT), away.request(&scan, TIMEOUT));
        let since = |then: Instant| then.elapsed().as_secs_f64() * 1e3;
        if let ClientResponse::Overlay(report) = overlay? {
            published.retain(|(id, then)| {
                let came = report.broadcasts.iter().any(|broadcast| broadcast.id == *id);
                result.metadata_ms.extend(came.then(|| since(*then)));
                !came
            });
        }
        if let ClientResponse::Entries { entries, .. } = entries? {
            written.retain(|(key, then)| {
                let came = entries.iter().any(|entry| entry.key == *key);
                result.data_ms.extend(came.then(|| since(*then)));
                !came
            });
        }
    }
    result.lacking = u64::from(KEYS + PAIRS).saturating_sub(keys(away).await?);
    while keys(away).await? < u64::from(KEYS / 2) {
        ensure!(begun.elapsed() < LONGEST, "less than half of the missed data was repaired within {LONGEST:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    result.half_back_ms = begun.elapsed().as_secs_f64() * 1e3;
    result.metadata_ms.sort_by(f64::total_cmp);
    result.data_ms.sort_by(f64::total_cmp);
    Ok(result)
}
