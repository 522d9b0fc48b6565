//! Measures how real nodes recover a large data set: after a restart, after missed writes, after the loss of a
//! disk, and when a node joins.
//!
//! Three nodes store every key. One client keeps reading and writing at a quorum through a healthy node.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use hdrhistogram::Histogram;
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Conflict, Key, Level, NodeId, StatusReport, Value};
use hearsay_node::client::ClientConnection;
use hearsay_plan::Preload;
use tokio::signal::unix::{SignalKind, signal};

use super::echo::{EchoClient, STREAMS_DEFAULT};
use super::local_cluster::LocalCluster;
use super::measure::resident_bytes;
use super::{Figure, redis};

const VALUE_BYTES: usize = 100;
const WRITES_IN_FLIGHT: usize = 512;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The pause between two requests of the client.
const CLIENT_PAUSE: Duration = Duration::from_millis(5);
/// The node that fails.
const TARGET: NodeId = NodeId(3);
/// The target for the time of a refill, relative to Redis.
const REDIS_RATIO_MAX: f64 = 2.0;

/// The cost of one recovery.
struct Cost {
    time: Duration,
    /// The bytes that all nodes sent to each other.
    bytes: u64,
    p99: Duration,
    failed_requests: u64,
}

/// A filled cluster.
struct Bench {
    cluster: LocalCluster,
    /// The connections to the nodes that never fail.
    healthy: [ClientConnection; 2],
}

/// Measures the refill `rounds` times, and each other recovery once. `name` describes the data set.
pub(super) async fn measure(name: &str, keys: u32, conflict: Conflict, rounds: usize) -> Result<Vec<Figure>> {
    // The stores take gigabytes, so they must also be deleted after a signal.
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        biased;
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
        figures = measure_each(name, keys, conflict, rounds) => figures,
    }
}

async fn measure_each(name: &str, keys: u32, conflict: Conflict, rounds: usize) -> Result<Vec<Figure>> {
    let redis = redis::full_sync((0..keys).map(entry), rounds).context("could not measure Redis")?;
    // A starting node would warn about each poll that has given up.
    let cluster =
        LocalCluster::start_logging(3, ClusterConfig { conflict, ..ClusterConfig::default() }, "error").await?;
    let healthy = [cluster.connect(NodeId(1)).await?, cluster.connect(NodeId(2)).await?];
    let mut bench = Bench { cluster, healthy };
    bench.write(0..keys, Level::All).await?;
    bench.await_pruning().await?;
    let mut stored = u64::from(keys);

    bench.cluster.kill(TARGET);
    bench.cluster.restart(TARGET)?;
    let restart = bench.cost(TARGET, bench.await_keys(stored)).await?;

    // The tokens of new keys are scattered over the entire ring. The time to start is not part of the repair.
    bench.cluster.kill(TARGET);
    bench.write(keys..keys + keys / 1_000, Level::Quorum).await?;
    stored += u64::from(keys / 1_000);
    bench.cluster.restart(TARGET)?;
    let sent_before = bench.sent_bytes(TARGET, false).await?;
    bench.await_keys(0).await?;
    let mut repair = bench.cost(TARGET, bench.await_keys(stored)).await?;
    repair.bytes = bench.sent_bytes(TARGET, true).await? - sent_before;

    let mut refills = Vec::new();
    let mut memory = 0;
    for _ in 0..rounds {
        bench.cluster.kill(TARGET);
        std::fs::remove_dir_all(bench.cluster.data_directory(TARGET))?;
        bench.cluster.restart(TARGET)?;
        refills.push(bench.cost(TARGET, bench.await_keys(stored)).await?);
        memory = memory.max(resident_bytes(bench.cluster.process(TARGET.0.into()))? / stored);
        bench.await_pruning().await?;
    }
    refills.sort_by_key(|cost| cost.time);
    let refill = refills.swap_remove(rounds / 2);

    let joined = bench.cluster.join()?;
    let join = bench.cost(joined, bench.await_join(joined)).await?;

    let (port, server) = bench.cluster.start_echo(STREAMS_DEFAULT).await?;
    for id in 1..=joined.0 {
        bench.cluster.kill(NodeId(id));
    }
    let cluster = &bench.cluster;
    let echo = EchoClient::connect(port, &server, cluster.authority_pem(), cluster.client_identity()).await?;
    let entry_bytes = (Preload::key(0).len() + VALUE_BYTES) as u64;
    let mut figures = Vec::new();
    for (step, cost, bytes) in [
        ("restart", &restart, stored * entry_bytes),
        ("repair of 0.1%", &repair, repair.bytes),
        ("join", &join, join.bytes),
        ("refill", &refill, refill.bytes),
    ] {
        let reference = format!("{:.1} MB over bare QUIC", bytes as f64 / 1e6);
        figures.push(cost.figure(format!("{step}, {name}"), &reference, transfer(&echo, bytes).await?));
    }
    match redis.map(|time| refill.figure(format!("refill, {name}"), "full synchronization of Redis", time)) {
        Some(figure) => figures.push(Figure {
            goal: Some(format!("at most {REDIS_RATIO_MAX}")),
            met: figure.ratio.map(|ratio| ratio <= REDIS_RATIO_MAX),
            ..figure
        }),
        None => eprintln!("note: redis-server is not installed, so the refill is not compared with Redis"),
    }
    figures.push(Figure {
        what: format!("memory of the refilled node, {name}"),
        measured: format!("{memory} bytes per key"),
        reference: format!("a key and its value: {entry_bytes} bytes"),
        ratio: Some(memory as f64 / entry_bytes as f64),
        goal: None,
        met: None,
    });
    Ok(figures)
}

impl Bench {
    async fn write(&self, indexes: std::ops::Range<u32>, level: Level) -> Result<()> {
        let write = |index: u32| async move {
            let (key, value) = entry(index);
            let request = ClientRequest::Put { key: Key(key.into()), value: Value(value.into()), level };
            let deadline = Instant::now() + REQUEST_TIMEOUT;
            loop {
                match self.healthy[index as usize % 2].request(&request, REQUEST_TIMEOUT).await? {
                    ClientResponse::Written { .. } => return Ok(()),
                    other => ensure!(Instant::now() < deadline, "unexpected response to a write: {other:?}"),
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        stream::iter(indexes).map(Ok).try_for_each_concurrent(WRITES_IN_FLIGHT, write).await
    }

    /// Measures the `recovery` of the node with the highest ID, whose process is new.
    async fn cost(&self, node: NodeId, recovery: impl Future<Output = Result<()>>) -> Result<Cost> {
        let began = Instant::now();
        let sent_before = self.sent_bytes(node, false).await?;
        let mut latency_us = Histogram::<u64>::new(3)?;
        let mut failed_requests = 0;
        tokio::select! {
            result = recovery => result?,
            Err(error) = self.run_client(&mut latency_us, &mut failed_requests) => return Err(error),
        }
        Ok(Cost {
            time: began.elapsed(),
            bytes: self.sent_bytes(node, true).await? - sent_before,
            p99: Duration::from_micros(latency_us.value_at_percentile(99.0)),
            failed_requests,
        })
    }

    /// Reads and overwrites the first key. A slow request also counts for the requests that it has delayed.
    async fn run_client(&self, latency_us: &mut Histogram<u64>, failed_requests: &mut u64) -> Result<Infallible> {
        let key = || Key(entry(0).0.into());
        let read = ClientRequest::Get { key: key(), level: Level::Quorum };
        let write = |context| ClientRequest::Write {
            key: key(),
            value: Some(Value(entry(0).1.into())),
            options: Level::Quorum.into(),
            context,
        };
        let mut request = read.clone();
        loop {
            let sent = Instant::now();
            let response = self.healthy[0].request(&request, REQUEST_TIMEOUT).await?;
            latency_us.record_correct(sent.elapsed().as_micros() as u64, CLIENT_PAUSE.as_micros() as u64)?;
            *failed_requests += u64::from(matches!(response, ClientResponse::Failed(_)));
            request = match response {
                ClientResponse::Read { .. } => write(Vec::new()),
                ClientResponse::Siblings { context, .. } => write(context),
                _ => read.clone(),
            };
            tokio::time::sleep(CLIENT_PAUSE).await;
        }
    }

    /// Waits until the failed node is ready and has stored `count` keys durably.
    async fn await_keys(&self, count: u64) -> Result<()> {
        self.poll(TARGET, async |node| status(node).await.map(|status| status.ready && status.keys >= count)).await
    }

    /// Waits until the nodes have collected the garbage of the previous step, which only `dcc` leaves.
    async fn await_pruning(&self) -> Result<()> {
        let is_pruned = |status: StatusReport| status.counters.get("causal_dots_logged") < Some(&10_000);
        for id in 1..=TARGET.0 {
            self.poll(NodeId(id), async |node| status(node).await.map(is_pruned)).await?;
        }
        Ok(())
    }

    async fn await_join(&self, node: NodeId) -> Result<()> {
        self.poll(node, async |connection| match connection.request(&ClientRequest::Ring, REQUEST_TIMEOUT).await? {
            ClientResponse::Ring(ring) => Ok(ring.ranges_pending + ring.ranges_unsure == 0
                && ring.members.iter().any(|member| member.node == node && member.ranges > 0)),
            other => bail!("unexpected response to a request for the ring: {other:?}"),
        })
        .await
    }

    async fn poll(&self, node: NodeId, is_done: impl AsyncFn(&ClientConnection) -> Result<bool>) -> Result<()> {
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        let mut connection = None;
        while Instant::now() < deadline {
            match &connection {
                // A handshake backs off while the node starts, so a new attempt is quicker.
                None => {
                    let attempt = tokio::time::timeout(5 * POLL_INTERVAL, self.cluster.connect(node)).await;
                    connection = attempt.ok().and_then(Result::ok);
                }
                Some(connection) if is_done(connection).await? => return Ok(()),
                Some(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
        bail!("{node} did not recover within {RECOVERY_TIMEOUT:?}")
    }

    /// Returns the bytes that the nodes before `last` have sent to their peers, and optionally those of `last`.
    async fn sent_bytes(&self, last: NodeId, includes_last: bool) -> Result<u64> {
        let sum = std::cell::Cell::new(0);
        for id in 1..last.0 + u16::from(includes_last) {
            let add = async |node: &ClientConnection| {
                let counters = status(node).await?.counters;
                let sent = counters.iter().filter(|(name, _)| name.starts_with("sent_") && name.ends_with("_bytes"));
                sum.set(sum.get() + sent.map(|(_, bytes)| bytes).sum::<u64>());
                Ok(true)
            };
            self.poll(NodeId(id), add).await?;
        }
        Ok(sum.get())
    }
}

impl Cost {
    fn figure(&self, what: String, reference: &str, reference_time: Duration) -> Figure {
        let failures = match self.failed_requests {
            0 => String::new(),
            count => format!(", {count} failed"),
        };
        Figure {
            what,
            measured: format!(
                "{:.2} s, {:.1} MB, p99 {} ms{failures}",
                self.time.as_secs_f64(),
                self.bytes as f64 / 1e6,
                self.p99.as_millis()
            ),
            reference: format!("{reference}: {:.3} s", reference_time.as_secs_f64()),
            ratio: Some(self.time.div_duration_f64(reference_time)),
            goal: None,
            met: None,
        }
    }
}

/// Returns a key and its value.
fn entry(index: u32) -> (String, String) {
    let value = hearsay_engine::client::encode_value_of(index.into(), VALUE_BYTES);
    (Preload::key(index), String::from_utf8_lossy(&value.0).into_owned())
}

async fn status(node: &ClientConnection) -> Result<StatusReport> {
    match node.request(&ClientRequest::QuickStatus, REQUEST_TIMEOUT).await? {
        ClientResponse::Status(status) => Ok(status),
        other => bail!("unexpected response to a status request: {other:?}"),
    }
}

/// Returns the time in which `bytes` cross a QUIC connection, half of them in each direction.
async fn transfer(echo: &EchoClient, bytes: u64) -> Result<Duration> {
    let messages = bytes.div_ceil(512 << 10).max(1);
    let message = vec![0; (bytes / 2 / messages) as usize];
    let began = Instant::now();
    stream::iter(0..messages).map(Ok).try_for_each_concurrent(4, |_| echo.echo(&message)).await?;
    Ok(began.elapsed())
}
