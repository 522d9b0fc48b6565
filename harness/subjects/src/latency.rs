//! Measures how quickly a subject answers reads, before its workload begins. The measurement writes
//! nothing, because a write could affect the history.

use std::time::{Duration, Instant};

use futures::future::join_all;
use hearsay_core::NodeId;
use hearsay_support::internal::OrderBy;

use crate::Answer;
use crate::clients::Session;
use crate::operator::{PROBED_KEY, SubjectOperator};
use crate::request::Request;

/// A subject that answers a single client this quickly needs no further measurement.
const FAST: Duration = Duration::from_millis(5);
/// The number of timed reads of each client, at least.
const READS_MIN: usize = 3;
/// The time for which all clients read together.
const DURATION: Duration = Duration::from_secs(2);
/// The longest time for a read, including the start of a client program.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the median latency while `clients` read at once. Returns `None` if the subject is fast, or if no
/// read succeeds.
pub(crate) async fn under_load(operator: &SubjectOperator, clients: usize) -> Option<Duration> {
    let level = operator.workload.load().read_level;
    let read = Request { level, ..Request::probe(&operator.workload, PROBED_KEY, None) };
    let nodes = Vec::from_iter(operator.places.servers());

    let mut session = operator.probe_session();
    let mut alone = Vec::new();
    for &node in nodes.iter().take(clients) {
        // The first read of a node opens a connection.
        time_read(session.as_mut(), node, &read).await?;
        alone.extend(time_reads(session.as_mut(), node, &read, Duration::ZERO).await);
    }
    if median(alone)? <= FAST {
        return None;
    }

    let sessions = std::iter::once(session).chain(std::iter::repeat_with(|| operator.probe_session()));
    let mut sessions = Vec::from_iter(sessions.zip(nodes.iter().cycle()).take(clients));
    join_all(sessions.iter_mut().map(|(session, node)| time_read(session.as_mut(), **node, &read))).await;
    let together = sessions.iter_mut().map(|(session, node)| time_reads(session.as_mut(), **node, &read, DURATION));
    median(join_all(together).await.concat())
}

/// Reads repeatedly for `duration` or until a read fails, and returns the latencies.
async fn time_reads(session: &mut dyn Session, node: NodeId, read: &Request, duration: Duration) -> Vec<Duration> {
    let began = Instant::now();
    let mut latencies = Vec::new();
    while latencies.len() < READS_MIN || began.elapsed() < duration {
        let Some(latency) = time_read(session, node, read).await else { break };
        latencies.push(latency);
    }
    latencies
}

async fn time_read(session: &mut dyn Session, node: NodeId, read: &Request) -> Option<Duration> {
    let began = Instant::now();
    let Ok(answer) = tokio::time::timeout(TIMEOUT, session.ask(node, read)).await else {
        session.forget(node);
        return None;
    };
    matches!(answer, Answer::Ok(_)).then(|| began.elapsed())
}

fn median(mut latencies: Vec<Duration>) -> Option<Duration> {
    latencies.order_by_key(|latency| *latency);
    latencies.get(latencies.len() / 2).copied()
}
