//! Measures hint replay between two real nodes. A hint is a write that a node stores for an
//! unreachable replica. One node is killed, the other stores hints for it, and the first restarts
//! and receives them.
//!
//! The replay rate limit is set too high to matter. The reference is the rate of the durable writes
//! that created the hints.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Hints, Key, Level, NodeId, ReadRepair, Value};
use hearsay_node::client::ClientConnection;

use super::local_cluster::LocalCluster;
use super::measure::{cpu_time, load};
use super::{Figure, Options};

/// Bytes of a value.
const VALUE_LENGTH: usize = 128;
/// Requests in flight while the hints are made.
const IN_FLIGHT: usize = 64;
/// The target rate, in hints replayed per second.
const GOAL: f64 = 20_000.0;
/// The timeout for storing the hints, and for replaying them.
const PHASE_TIMEOUT: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(5);

/// Waits until a node's counter reaches `wanted`, and returns its value. A status request is
/// expensive, so polling uses at most 10% of the time.
async fn wait_for_counter(connection: &ClientConnection, counter: &str, wanted: u64) -> Result<u64> {
    let end = Instant::now() + PHASE_TIMEOUT;
    loop {
        let asked = Instant::now();
        let counted = match connection.request(&ClientRequest::Status, TIMEOUT).await? {
            ClientResponse::Status(report) => {
                *report.counters.get(counter).with_context(|| format!("the node has no counter {counter}"))?
            }
            other => bail!("unexpected response to a status request: {other:?}"),
        };
        if counted >= wanted {
            return Ok(counted);
        }
        ensure!(
            Instant::now() < end,
            "the counter {counter} reached only {counted} of {wanted} within {PHASE_TIMEOUT:?}"
        );
        tokio::time::sleep((asked.elapsed() * 9).max(Duration::from_millis(2))).await;
    }
}

/// Measures the rate at which one node replays its hints to another.
///
/// # Errors
/// Returns an error if a process does not start, a request fails, or the hints do not arrive.
pub(super) async fn replay(options: &Options) -> Result<Vec<Figure>> {
    let settings = ClusterConfig {
        replication: 2,
        read_repair: ReadRepair::None,
        merkle_interval_ms: 0,
        hints: Hints::Coordinator,
        hint_replay_per_s: 10_000_000,
        ..ClusterConfig::default()
    };
    let mut cluster = LocalCluster::start_with(2, settings).await?;
    let connection = Arc::new(cluster.connect(NodeId(1)).await?);
    cluster.kill(NodeId(2));
    // The first writes wait for an acknowledgment. Once n2 is marked down, each write stores its
    // hint immediately.
    let writes = load(cluster.process(1), IN_FLIGHT, options.duration, |number| {
        let request = ClientRequest::Put {
            key: Key(format!("key-{number:08}").into_bytes()),
            value: Value(vec![number as u8; VALUE_LENGTH]),
            level: Level::One,
        };
        let connection = Arc::clone(&connection);
        async move {
            match connection.request(&request, TIMEOUT).await? {
                ClientResponse::Written { .. } => Ok(()),
                other => bail!("unexpected response to a write: {other:?}"),
            }
        }
    })
    .await
    .context("could not measure writes")?;
    wait_for_counter(&connection, "hints_stored", writes.requests).await?;

    cluster.restart(NodeId(2))?;
    let replayed_at_start = wait_for_counter(&connection, "hints_replayed", 1).await?;
    let cpu = || anyhow::Ok([cpu_time(cluster.process(1))?, cpu_time(cluster.process(2))?]);
    let began = Instant::now();
    let before = cpu()?;
    wait_for_counter(&connection, "hints_replayed", writes.requests).await?;
    let elapsed = began.elapsed();
    let after = cpu()?;
    let replayed = writes.requests.saturating_sub(replayed_at_start);
    ensure!(
        replayed > 0,
        "all hints were replayed before the measurement started\nhelp: increase --time to create more hints"
    );
    let rate = replayed as f64 / elapsed.as_secs_f64();
    let cpu_us_per_hint = |side: usize| (after[side] - before[side]).as_secs_f64() * 1e6 / replayed as f64;
    Ok(vec![Figure {
        what: format!("hint replay, {} hints of {VALUE_LENGTH} bytes", writes.requests),
        measured: format!("{rate:.0}/s, CPU {:.1} + {:.1} us", cpu_us_per_hint(0), cpu_us_per_hint(1)),
        reference: format!(
            "writes at ONE that each store a hint: {:.0}/s, {}",
            writes.rate(),
            writes.cpu_per_request()
        ),
        ratio: Some(rate / writes.rate()),
        goal: Some(format!("at least {GOAL:.0}/s")),
        met: Some(rate >= GOAL),
    }])
}
