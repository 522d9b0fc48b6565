//! Tests that no acknowledged write is lost after SIGKILL under load or when the disk is full.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use crate::support::{BINARY, Cluster, DEADLINE, TIMEOUT, get, is_healthy, put, status};
use hearsay_core::{ClientRequest, ClientResponse, Level, StatusReport};
use hearsay_node::client::ClientConnection;
use hearsay_soak::cores;

/// Writers that each write increasing numbers to their own key and record the last acknowledged
/// one.
struct Load {
    connection: ClientConnection,
    acknowledged: Vec<Arc<AtomicU64>>,
    stopping: Arc<AtomicBool>,
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Load {
    /// Starts the writers at the numbers in `acknowledged`. A writer stops when its connection
    /// closes.
    fn start(connection: &ClientConnection, acknowledged: &[Arc<AtomicU64>], level: Level, padding: usize) -> Load {
        let stopping = Arc::new(AtomicBool::new(false));
        let tasks = acknowledged.iter().enumerate().map(|(writer, last)| {
            let connection = connection.clone();
            let last = Arc::clone(last);
            let stopping = Arc::clone(&stopping);
            tokio::spawn(async move {
                let mut number = last.load(Relaxed);
                while !stopping.load(Relaxed) && !connection.is_closed() {
                    // Each attempt uses a new number, so a failed write that applies late cannot be
                    // mistaken for a later write.
                    number += 1;
                    let value = format!("{number}:{}", "x".repeat(padding));
                    let request = put(&format!("writer-{writer}"), &value, level);
                    if let Ok(ClientResponse::Written { .. }) = connection.request(&request, TIMEOUT).await {
                        last.store(number, Relaxed);
                    }
                }
            })
        });
        let tasks = tasks.collect();
        Load { connection: connection.clone(), acknowledged: acknowledged.to_vec(), stopping, tasks }
    }

    fn total(&self) -> u64 {
        self.acknowledged.iter().map(|last| last.load(Relaxed)).sum()
    }

    async fn until_total(&self, wanted: u64) {
        let end = Instant::now() + DEADLINE;
        while self.total() < wanted {
            assert!(Instant::now() < end, "only {} of {wanted} writes", self.total());
            tokio::time::sleep(Duration::from_millis(1)).await; // poll
        }
    }

    async fn end(self) {
        self.stopping.store(true, Relaxed);
        // The node is dead, so do not wait for the idle timeout.
        self.connection.close();
        for task in self.tasks {
            task.await.unwrap();
        }
    }
}

fn counters(writers: usize) -> Vec<Arc<AtomicU64>> {
    (0..writers).map(|_| Arc::default()).collect()
}

async fn check(connection: &ClientConnection, acknowledged: &[Arc<AtomicU64>], level: Level) {
    for (writer, last) in acknowledged.iter().enumerate() {
        let stored = get(connection, &format!("writer-{writer}"), level).await;
        let number = stored.as_ref().map_or(0, |value| value.split(':').next().unwrap().parse::<u64>().unwrap());
        let last = last.load(Relaxed);
        assert!(number >= last, "writer {writer}: {last} was acknowledged, {number} is stored");
    }
}

#[tokio::test]
async fn a_single_node_killed_again_and_again_loses_nothing_acknowledged() {
    cores::reserve(cores::Load::Heavy);
    let mut cluster = Cluster::new(1, "{ replication: 1 }");
    let acknowledged = counters(64);
    let endpoint = cluster.endpoint();
    for round in 1..=5 {
        cluster.start(1);
        let connection = cluster.connect(&endpoint, 1).await;
        check(&connection, &acknowledged, Level::One).await;
        // The values are large enough to cause many checkpoints in each round.
        let load = Load::start(&connection, &acknowledged, Level::One, 4_000);
        load.until_total(load.total() + 300 * round).await;
        cluster.kill(1);
        load.end().await;
    }
    cluster.start(1);
    let connection = cluster.connect(&endpoint, 1).await;
    check(&connection, &acknowledged, Level::One).await;
}

#[tokio::test]
async fn a_cluster_whose_coordinator_is_killed_under_load_loses_nothing_acknowledged() {
    cores::reserve(cores::Load::Heavy);
    let mut cluster = Cluster::new(3, "{}");
    let (endpoint, connections) = cluster.serve().await;
    let acknowledged = counters(32);
    for (round, victim) in [1_u16, 2, 3].into_iter().enumerate() {
        let connection = cluster.connect(&endpoint, victim).await;
        let load = Load::start(&connection, &acknowledged, Level::Quorum, 100);
        load.until_total(load.total() + 300).await;
        cluster.kill(victim);
        load.end().await;
        cluster.start(victim);
        let again = cluster.connect(&endpoint, victim).await;
        cluster.until(&again, "ready with all links", is_healthy).await;
        // The reading node's own copy may or may not be part of the quorum.
        let reader = if round == 0 { &connections[2] } else { &again };
        cluster.until(reader, "all links", is_healthy).await;
        check(reader, &acknowledged, Level::Quorum).await;
    }
}

/// When all three nodes are killed at once, only the data on their disks survives.
#[tokio::test]
async fn killing_all_nodes_loses_nothing_acknowledged() {
    cores::reserve(cores::Load::Heavy);
    let mut cluster = Cluster::new(3, "{}");
    let (endpoint, connections) = cluster.serve().await;
    let acknowledged = counters(32);
    let load = Load::start(&connections[0], &acknowledged, Level::Quorum, 100);
    load.until_total(1_000).await;
    for id in 1..=3 {
        cluster.kill(id);
    }
    load.end().await;
    cluster.start_all();
    for id in 1..=3 {
        let connection = cluster.connect(&endpoint, id).await;
        cluster.until(&connection, "ready with all links", is_healthy).await;
        check(&connection, &acknowledged, Level::Quorum).await;
    }
}

/// Returns the command for a node whose files are limited to 4 MiB. The limit simulates a full disk
/// without privileges, because writes fail at the same point.
fn size_limited(cluster: &Cluster, id: u16) -> Command {
    // Ignoring SIGXFSZ is inherited and turns the signal into a write error. 8192 blocks are 4 MiB.
    let mut size_limited = Command::new("sh");
    let config = cluster.path(&format!("n{id}.yaml"));
    size_limited.args(["-c", "trap '' XFSZ; ulimit -f 8192; exec \"$0\" --config \"$1\""]).arg(BINARY).arg(&config);
    size_limited
}

fn check_disk_was_full(log: &str) {
    let last = log.lines().last().unwrap_or_default();
    assert!(last.contains("cannot make writes durable"), "{last}");
    assert!(last.contains("store.redb could not be written") && last.contains("File too large"), "{last}");
}

/// Returns the number of keys that a node stores locally.
async fn local_key_count(connection: &ClientConnection) -> usize {
    let mut local_key_count = 0;
    let mut after = None;
    loop {
        let scan = ClientRequest::LocalScan { after: after.take(), limit: 1_000 };
        match connection.request(&scan, TIMEOUT).await.unwrap() {
            ClientResponse::Entries { entries, more } => {
                local_key_count += entries.len();
                after = entries.last().map(|entry| entry.key.clone());
                if !more {
                    return local_key_count;
                }
            }
            other => panic!("{other:?}"),
        }
    }
}

/// The coordinator keeps each hint until it is durable at the target, which receives the rest once
/// it has free space.
#[tokio::test]
async fn a_disk_that_fills_up_while_hints_are_handed_over_loses_none_of_them() {
    // The values exceed the table and all four journals together, which can grow during a slow checkpoint.
    const WRITES: u64 = 800;
    cores::reserve(cores::Load::Heavy);
    let mut cluster =
        Cluster::new(2, "{ replication: 2, hints: coordinator, read_repair: none, merkle_interval_ms: 0 }");
    let (endpoint, connections) = cluster.serve().await;
    let coordinator = &connections[0];
    cluster.kill(2);
    for number in 0..WRITES {
        let request = put(&format!("key-{number}"), &"x".repeat(30_000), Level::One);
        let response = coordinator.request(&request, TIMEOUT).await.unwrap();
        assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
    }
    let hints = |report: &StatusReport| [report.counters["hints_stored"], report.counters["hints_replayed"]];
    cluster.until(coordinator, "a hint of each write", |report| hints(report)[0] == WRITES).await;

    let command = size_limited(&cluster, 2);
    cluster.spawn(2, command);
    assert_eq!(cluster.wait_async(2).await.code(), Some(1), "{}", cluster.log(2));
    check_disk_was_full(&cluster.log(2));
    let [_, replayed] = hints(&status(coordinator).await);
    assert!(0 < replayed && replayed < WRITES, "{replayed} hints were handed over before the disk was full");

    cluster.start(2);
    cluster.until(coordinator, "all hints handed over", |report| hints(report)[1] == WRITES).await;
    let second = cluster.connect(&endpoint, 2).await;
    assert_eq!(local_key_count(&second).await, WRITES as usize);
}

#[tokio::test]
async fn a_full_disk_stops_the_node_with_a_message_and_loses_nothing_acknowledged() {
    cores::reserve(cores::Load::Heavy);
    let mut cluster = Cluster::new(1, "{ replication: 1 }");
    let command = size_limited(&cluster, 1);
    cluster.spawn(1, command);
    let endpoint = cluster.endpoint();
    let connection = cluster.connect(&endpoint, 1).await;
    // Every write uses a new key, so that the store must grow.
    let writers: Vec<_> = (0..8)
        .map(|writer| {
            let connection = connection.clone();
            tokio::spawn(async move {
                let mut acknowledged = Vec::new();
                for number in 0.. {
                    let key = format!("{writer}-{number}");
                    let request = put(&key, &"x".repeat(30_000), Level::One);
                    match connection.request(&request, TIMEOUT).await {
                        Ok(ClientResponse::Written { .. }) => acknowledged.push(key),
                        _ => break,
                    }
                }
                acknowledged
            })
        })
        .collect();
    let status = cluster.wait_async(1).await;
    let mut acknowledged = Vec::new();
    for writer in writers {
        acknowledged.extend(writer.await.unwrap());
    }
    assert_eq!(status.code(), Some(1), "{}", cluster.log(1));
    check_disk_was_full(&cluster.log(1));
    assert!(!acknowledged.is_empty(), "some writes were acknowledged before");

    cluster.start(1);
    let connection = cluster.connect(&endpoint, 1).await;
    for key in &acknowledged {
        assert!(get(&connection, key, Level::One).await.is_some(), "{key} was acknowledged and is lost");
    }
    let response = connection.request(&put("after", "v", Level::One), TIMEOUT).await.unwrap();
    assert!(
        matches!(response, ClientResponse::Written { .. }),
        "the node serves again once space is free: {response:?}"
    );
}
