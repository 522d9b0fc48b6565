//! Measures key-value throughput of one node against a bare echo server, the cost of rateless
//! reconciliation for writes, and quorum latencies of three nodes.
//!
//! Each round measures the echo, reads and writes in turn, so that all see similar machine load.
//! The reported ratio is the median over the rounds. Server and client are separate processes on
//! loopback.

use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Key, Level, NodeId, Reconciliation, Value};
use hearsay_node::client::ClientConnection;

use super::echo::{EchoClient, streams_for};
use super::local_cluster::LocalCluster;
use super::measure::{Load, load, median};
use super::{Figure, Options};

/// Bytes of a value and of an echoed message.
const MESSAGE_LENGTH: usize = 128;
/// Keys read and written.
const KEYS: u64 = 1_000;
/// Keys written to measure rateless reconciliation. With few keys, the symbols that the writes
/// change would stay in the CPU's cache.
const RATELESS_KEYS: u64 = 100_000;
/// A request that takes longer than this fails the benchmark.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

fn key(number: u64, keys: u64) -> Key {
    // A fixed stride visits all keys without favoring adjacent ones.
    Key(format!("key-{:06}", number.wrapping_mul(7_919) % keys).into_bytes())
}

async fn put(connection: &ClientConnection, number: u64, level: Level) -> Result<()> {
    put_key(connection, key(number, KEYS), number, level).await
}

async fn put_key(connection: &ClientConnection, key: Key, number: u64, level: Level) -> Result<()> {
    let mut value = vec![7; MESSAGE_LENGTH];
    value[..8].copy_from_slice(&number.to_be_bytes());
    let request = ClientRequest::Put { key, value: Value(value), level };
    match connection.request(&request, REQUEST_TIMEOUT).await? {
        ClientResponse::Written { .. } => Ok(()),
        other => bail!("unexpected response to a write: {other:?}"),
    }
}

async fn get(connection: &ClientConnection, number: u64, level: Level) -> Result<()> {
    match connection.request(&ClientRequest::Get { key: key(number, KEYS), level }, REQUEST_TIMEOUT).await? {
        ClientResponse::Read { value: Some(_), .. } => Ok(()),
        other => bail!("unexpected response to a read of an existing key: {other:?}"),
    }
}

/// Measures reads and durable writes at ONE on a single node, against the echo server.
///
/// # Errors
/// Returns an error if a process does not start or a request fails.
pub(super) async fn against_echo(options: &Options) -> Result<Vec<Figure>> {
    let mut cluster = LocalCluster::start(1, 1).await?;
    let connection = cluster.connect(NodeId(1)).await?;
    let connection = Arc::new(connection);
    for number in 0..KEYS {
        put(&connection, number, Level::One).await.context("could not fill the store")?;
    }

    let message = [7_u8; MESSAGE_LENGTH];
    let node = cluster.process(1);
    let mut figures = Vec::new();
    for (echoes, &in_flight) in (1..).zip(&options.in_flight) {
        let (port, server_name) = cluster.start_echo(streams_for(in_flight)).await?;
        let echo = EchoClient::connect(port, &server_name, cluster.authority_pem(), cluster.client_identity()).await?;
        let echo_server = cluster.process(1 + echoes);

        let mut rounds: Vec<[Load; 3]> = Vec::new();
        for _ in 0..options.rounds {
            rounds.push([
                load(echo_server, in_flight, options.duration, |_| echo.echo(&message))
                    .await
                    .context("could not measure the echo server")?,
                load(node, in_flight, options.duration, |number| get(&connection, number, Level::One))
                    .await
                    .context("could not measure reads")?,
                load(node, in_flight, options.duration, |number| put(&connection, number, Level::One))
                    .await
                    .context("could not measure writes")?,
            ]);
        }

        let duration = options.duration;
        // Run off the runtime's thread. Blocking it this long would time out the connections.
        let syncs = tokio::task::spawn_blocking(move || syncs_per_s(duration)).await??;

        for (which, name, goal) in [(1, "reads at ONE", 0.5), (2, "durable writes at ONE", 0.5)] {
            let ratio = median(rounds.iter().map(|round| round[which].rate() / round[0].rate()).collect());
            let rate = median(rounds.iter().map(|round| round[which].rate()).collect());
            let reference = median(rounds.iter().map(|round| round[0].rate()).collect());
            // The goal for writes is set where group commit can work.
            let goal = (which == 1 || in_flight >= 64).then(|| format!("ratio >= {goal}"));
            figures.push(Figure {
                what: format!("{name}, N=1, {in_flight} in flight"),
                measured: format!(
                    "{rate:.0}/s, {}, {}",
                    rounds[0][which].percentiles(),
                    rounds[0][which].cpu_per_request()
                ),
                reference: match which {
                    1 => format!("bare quinn echo {reference:.0}/s, {}", rounds[0][0].cpu_per_request()),
                    _ => format!("bare quinn echo {reference:.0}/s; append + fdatasync {syncs:.0}/s"),
                },
                ratio: Some(ratio),
                met: goal.as_ref().map(|_| ratio >= 0.5),
                goal,
            });
        }
    }
    Ok(figures)
}

/// Measures durable writes on a node that maintains the symbols of rateless reconciliation, against
/// a node that does not. It uses the largest number of requests in flight, where the CPU is the
/// limit.
///
/// # Errors
/// Returns an error if a process does not start or a request fails.
pub(super) async fn rateless_writes(options: &Options) -> Result<Vec<Figure>> {
    let in_flight = options.in_flight.iter().copied().max().unwrap_or(1);
    let measure = async |reconciliation| {
        let settings = ClusterConfig { replication: 1, reconciliation, ..ClusterConfig::default() };
        let cluster = LocalCluster::start_with(1, settings).await?;
        let connection = cluster.connect(NodeId(1)).await?;
        let write = |number| put_key(&connection, key(number, RATELESS_KEYS), number, Level::One);
        load(cluster.process(1), in_flight, options.duration, write).await.context("could not measure writes")
    };
    let mut rounds: Vec<[Load; 2]> = Vec::new();
    for _ in 0..options.rounds {
        rounds.push([measure(Reconciliation::Merkle).await?, measure(Reconciliation::Rateless).await?]);
    }
    let describe = |which: usize| {
        let rate = median(rounds.iter().map(|round| round[which].rate()).collect());
        format!("{rate:.0}/s, {}", rounds[0][which].cpu_per_request())
    };
    let ratio = median(rounds.iter().map(|[merkle, rateless]| rateless.rate() / merkle.rate()).collect());
    Ok(vec![Figure {
        what: format!("durable writes with rateless, N=1, {in_flight} in flight"),
        measured: describe(1),
        reference: format!("with merkle {}", describe(0)),
        ratio: Some(ratio),
        goal: Some("ratio >= 0.9".to_owned()),
        met: Some(ratio >= 0.9),
    }])
}

/// Measures synced one-page appends per second, which bounds the commit rate of any store on this
/// disk.
fn syncs_per_s(duration: Duration) -> Result<f64> {
    let mut file = tempfile::tempfile()?;
    let begin = Instant::now();
    let mut syncs = 0.0;
    while begin.elapsed() < duration {
        file.write_all(&[7; 4096])?;
        file.sync_data()?;
        syncs += 1.0;
    }
    Ok(syncs / begin.elapsed().as_secs_f64())
}

/// Measures quorum reads and writes on three replicas, against reads at ONE.
///
/// # Errors
/// Returns an error if a process does not start or a request fails.
pub(super) async fn quorum(options: &Options) -> Result<Vec<Figure>> {
    let cluster = LocalCluster::start(3, 3).await?;
    let connection = cluster.connect(NodeId(1)).await?;
    for number in 0..KEYS {
        put(&connection, number, Level::All).await.context("could not fill the store")?;
    }
    let mut figures = Vec::new();
    let node = cluster.process(1);
    for &in_flight in &options.in_flight {
        let one = load(node, in_flight, options.duration, |number| get(&connection, number, Level::One)).await?;
        let reads = load(node, in_flight, options.duration, |number| get(&connection, number, Level::Quorum)).await?;
        let writes = load(node, in_flight, options.duration, |number| put(&connection, number, Level::Quorum)).await?;
        for (name, quorum) in [("quorum reads", reads), ("quorum writes", writes)] {
            figures.push(Figure {
                what: format!("{name}, 3 nodes, N=3, {in_flight} in flight"),
                measured: format!("{:.0}/s, p50/p99/p99.9 {}", quorum.rate(), quorum.percentiles()),
                reference: format!("reads at ONE {:.0}/s, {}", one.rate(), one.percentiles()),
                ratio: Some(quorum.rate() / one.rate()),
                goal: None,
                met: None,
            });
        }
    }
    Ok(figures)
}
