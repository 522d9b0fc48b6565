//! Measures how quickly a subject answers reads and writes, before its workload begins.

use std::time::Duration;

use futures::future::join_all;
use hearsay_core::NodeId;
use hearsay_plan::{Plan, Speed};
use hearsay_workloads::{DataType, WorkloadSpec};
use tokio::time::Instant;

use crate::Answer;
use crate::clients::Session;
use crate::prober::Prober;
use crate::request::{PROBED_KEY, Request};

/// A subject that answers a single client this quickly needs no further measurement.
const FAST: Duration = Duration::from_millis(5);
/// The least and the greatest number of timed requests of one client and one kind.
const SAMPLES_MIN: usize = 3;
const SAMPLES_MAX: usize = 20;
/// The time for which all clients send one kind of request together.
const DURATION: Duration = Duration::from_secs(2);
/// The longest time for a request, including the start of a client program.
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy)]
enum Kind {
    Read,
    Write,
}

/// Returns the median latencies while all clients are busy. Returns `None` if the subject is fast, or if no
/// read succeeds.
pub(crate) async fn measure(prober: &Prober, plan: &Plan, startup: Duration) -> Option<Speed> {
    let workload: &WorkloadSpec = &prober.workload;
    let count = workload.load().clients as usize;
    let nodes = Vec::from_iter(prober.places.servers());
    let open = |index: usize| {
        let node = nodes[index % nodes.len()];
        TimedClient { session: prober.probe_session(), workload, node, index, writes: 0, has_succeeded: false }
    };

    let mut first = nodes.first().map(|_| open(0))?;
    let mut reads = Vec::new();
    let mut writes = Vec::new();
    for &node in nodes.iter().take(count) {
        first.node = node;
        // The first request to a node opens a connection.
        first.time(Kind::Read).await?;
        reads.extend(first.repeat(Kind::Read, Duration::ZERO).await);
        // A standby refuses writes.
        if writes.is_empty() && has_separate_keys(workload) {
            writes = first.repeat(Kind::Write, Duration::ZERO).await;
        }
    }
    let write_alone = median(writes);
    let read_alone = median(reads)?;
    if read_alone.max(write_alone.unwrap_or_default()) <= FAST {
        return None;
    }

    first.node = nodes[0];
    let mut clients = Vec::from_iter(std::iter::once(first).chain((1..count).map(open)));
    let alone = Speed {
        startup_ms: startup.as_millis() as u64,
        read_ms: read_alone.as_millis() as u64,
        write_ms: write_alone.map(|latency| latency.as_millis() as u64),
        ..Speed::default()
    };
    let speed = under_load(&mut clients, alone).await?;

    // More clients help only if the subject serves them in parallel.
    let is_parallel = plan.doubles_throughput(Speed { clients: Some(1), ..alone }, speed);
    let Some(more) = plan.more_clients(speed) else { return Some(speed) };
    if !is_parallel {
        return Some(speed);
    }
    clients.extend((count..more as usize).map(open));
    let crowded = under_load(&mut clients, Speed { clients: Some(more), ..speed }).await;
    let serves_all = clients.iter().all(|client| client.has_succeeded);
    Some(crowded.filter(|crowded| serves_all && plan.doubles_throughput(speed, *crowded)).unwrap_or(speed))
}

/// Measures the latencies of `earlier` again, with all clients at once.
async fn under_load(clients: &mut [TimedClient<'_>], earlier: Speed) -> Option<Speed> {
    join_all(clients.iter_mut().map(|client| client.time(Kind::Read))).await;
    let read_ms = under_load_ms(clients, Kind::Read).await?;
    let write_ms = if earlier.write_ms.is_some() { under_load_ms(clients, Kind::Write).await } else { None };
    Some(Speed { read_ms, write_ms, ..earlier })
}

/// Returns whether the workload has writes, and cannot observe a write to another key. A system that is
/// tested with one key may ignore its name.
fn has_separate_keys(workload: &WorkloadSpec) -> bool {
    let is_keyed = matches!(workload, WorkloadSpec::Register(_) | WorkloadSpec::Set(_) | WorkloadSpec::Counter(_))
        || matches!(workload.data_type(), Some(DataType::Cas | DataType::ListAppend | DataType::RwRegister));
    is_keyed && workload.load().keys > 1 && workload.load().mix.write > 0
}

async fn under_load_ms(clients: &mut [TimedClient<'_>], kind: Kind) -> Option<u64> {
    let latencies = join_all(clients.iter_mut().map(|client| client.repeat(kind, DURATION))).await;
    median(latencies.concat()).map(|latency| latency.as_millis() as u64)
}

/// A client that times its requests to one node. It writes a key of its own, which avoids conflicts.
struct TimedClient<'a> {
    session: Box<dyn Session>,
    workload: &'a WorkloadSpec,
    node: NodeId,
    index: usize,
    writes: u64,
    has_succeeded: bool,
}

impl TimedClient<'_> {
    /// Sends requests for `duration` or until one fails, and returns their latencies.
    async fn repeat(&mut self, kind: Kind, duration: Duration) -> Vec<Duration> {
        let began = Instant::now();
        let mut latencies = Vec::new();
        while latencies.len() < SAMPLES_MIN || (began.elapsed() < duration && latencies.len() < SAMPLES_MAX) {
            let Some(latency) = self.time(kind).await else { break };
            self.has_succeeded = true;
            latencies.push(latency);
        }
        latencies
    }

    async fn time(&mut self, kind: Kind) -> Option<Duration> {
        let request = self.next_request(kind);
        let began = Instant::now();
        let Ok(answer) = tokio::time::timeout(TIMEOUT, self.session.ask(self.node, &request)).await else {
            self.session.forget(self.node);
            return None;
        };
        matches!(answer, Answer::Ok(_)).then(|| began.elapsed())
    }

    fn next_request(&mut self, kind: Kind) -> Request {
        let load = self.workload.load();
        match kind {
            Kind::Read => Request { level: load.read_level, ..Request::probe(self.workload, PROBED_KEY, None) },
            Kind::Write => {
                self.writes += 1;
                let key = format!("hearsay-speed-{}", self.index);
                Request { level: load.write_level, ..Request::probe(self.workload, &key, Some(self.writes)) }
            }
        }
    }
}

fn median(mut latencies: Vec<Duration>) -> Option<Duration> {
    latencies.sort_by_key(|latency| *latency);
    latencies.get(latencies.len() / 2).copied()
}
