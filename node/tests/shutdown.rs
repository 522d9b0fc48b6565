//! Tests of graceful shutdown and of the operator's clock correction.
//!
//! A stopping node answers accepted requests, rejects later ones, and notifies its peers and
//! clients.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::support::{self, Cluster, TIMEOUT, is_healthy, put, status};
use hearsay_core::{ClientErrorKind, ClientResponse, Level};
use hearsay_node::client::RequestError;
use hearsay_node::clock_correction::Correction;
use hearsay_soak::cores::{Load, reserve};
use nix::sys::signal::Signal;

#[tokio::test]
async fn requests_in_flight_are_answered_before_the_exit() {
    let mut cluster = Cluster::new(3, "{ request_timeout_ms: 20000, heartbeat_timeout_ms: 20000 }");
    let (endpoint, connections) = cluster.serve().await;

    // Pause the other nodes so that quorum writes have to wait.
    cluster.signal(2, Signal::SIGSTOP);
    cluster.signal(3, Signal::SIGSTOP);
    let writes: Vec<_> = (0..20)
        .map(|number| {
            let connection = connections[0].clone();
            let write = put(&format!("k{number}"), "v", Level::Quorum);
            tokio::spawn(async move { connection.request(&write, 4 * TIMEOUT).await })
        })
        .collect();
    cluster.until(&connections[0], "20 writes in work", |report| report.counters["requests_in_work"] == 20).await;

    cluster.signal(1, Signal::SIGTERM);
    // Later requests are rejected with a definite error.
    let refused = loop {
        match connections[0].request(&put("late", "v", Level::One), TIMEOUT).await {
            Ok(ClientResponse::Written { .. }) => {} // The node has not handled the signal yet.
            other => break other,
        }
    };
    let Ok(ClientResponse::Failed(error)) = refused else { panic!("{refused:?}") };
    assert_eq!(error.kind, ClientErrorKind::Unavailable);
    assert!(error.message.contains("n1 is shutting down"), "{error:?}");

    cluster.signal(2, Signal::SIGCONT);
    cluster.signal(3, Signal::SIGCONT);
    for write in writes {
        let answer = write.await.unwrap();
        assert!(matches!(answer, Ok(ClientResponse::Written { .. })), "{answer:?}");
    }
    assert_eq!(cluster.wait_async(1).await.code(), Some(0), "{}", cluster.log(1));

    // Peers and clients were notified, so they do not wait for the idle timeout of 3 s.
    let rejection = connections[0].request(&put("later", "v", Level::One), TIMEOUT).await.unwrap_err();
    assert!(
        matches!(rejection, RequestError::NotSent(_)) && rejection.to_string().contains("the node is shutting down"),
        "{rejection}"
    );
    let gone = |report: &hearsay_core::StatusReport| !report.peers[0].linked;
    cluster.until(&connections[1], "n1 is not linked", gone).await;

    // The node rejoins with its data.
    cluster.start(1);
    let again = cluster.connect(&endpoint, 1).await;
    cluster.until(&again, "ready with all links", is_healthy).await;
    assert_eq!(support::get(&again, "k7", Level::All).await.as_deref(), Some("v"));
}

#[tokio::test]
async fn a_request_that_times_out_during_shutdown_is_answered() {
    let mut cluster = Cluster::new(3, "{ request_timeout_ms: 1500, heartbeat_timeout_ms: 20000 }");
    let (_endpoint, connections) = cluster.serve().await;
    cluster.signal(2, Signal::SIGSTOP);
    cluster.signal(3, Signal::SIGSTOP);
    let write = tokio::spawn({
        let connection = connections[0].clone();
        async move { connection.request(&put("k", "v", Level::Quorum), TIMEOUT).await }
    });
    cluster.until(&connections[0], "a write in work", |report| report.counters["requests_in_work"] == 1).await;
    cluster.signal(1, Signal::SIGTERM);
    // The request times out at the coordinator, but still gets a response.
    let answer = write.await.unwrap();
    let timed_out = |answer: &ClientResponse| matches!(answer, ClientResponse::Failed(error) if error.kind == ClientErrorKind::Timeout);
    assert!(answer.as_ref().is_ok_and(timed_out), "{answer:?}");
    assert_eq!(cluster.wait_async(1).await.code(), Some(0), "{}", cluster.log(1));
}

#[tokio::test]
async fn a_graceful_shutdown_leaves_no_request_indeterminate() {
    reserve(Load::Heavy);
    let mut cluster = Cluster::new(1, "{ replication: 1 }");
    let (endpoint, _connections) = cluster.serve().await;
    for round in 0..4 {
        let mut writers = Vec::new();
        for client in 0..8 {
            let connection = cluster.connect(&endpoint, 1).await;
            for _ in 0..4 {
                let connection = connection.clone();
                writers.push(tokio::spawn(async move {
                    let mut written = 0;
                    while written < 100_000 {
                        match connection.request(&put(&format!("k{client}"), "v", Level::One), 4 * TIMEOUT).await {
                            Ok(ClientResponse::Written { .. }) => written += 1,
                            Err(error @ RequestError::Unknown(_)) => {
                                panic!("indeterminate after {written} writes: {error}")
                            }
                            // The node is stopping. Keep sending requests until it exits.
                            Ok(ClientResponse::Failed(_)) => {}
                            Err(RequestError::NotSent(_)) if connection.is_closed() => return written,
                            Err(RequestError::NotSent(_)) => tokio::task::yield_now().await,
                            other => panic!("{other:?}"),
                        }
                    }
                    panic!("the node kept running after the stop signal");
                }));
            }
        }

        let watched = cluster.connect(&endpoint, 1).await;
        cluster.until(&watched, "some writes", |report| report.counters["transport_requests"] > 500).await;
        cluster.signal(1, Signal::SIGTERM);
        for writer in writers {
            assert!(writer.await.unwrap() > 0, "round {round}: nothing was written");
        }

        assert_eq!(cluster.wait_async(1).await.code(), Some(0), "{}", cluster.log(1));

        // An idle client was notified too.
        let rejection = watched.request(&put("later", "v", Level::One), TIMEOUT).await.unwrap_err();
        assert!(matches!(rejection, RequestError::NotSent(_)), "{rejection}");
        cluster.start(1);
    }
}

/// Returns how far the node's wall clock is ahead and how long the request took, in milliseconds.
async fn ahead_ms(connection: &hearsay_node::client::ClientConnection) -> (i64, i64) {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
    let before = now();
    let report = status(connection).await;
    let took = now() - before;
    ((report.wall.0 / 1_000_000) as i64 - before, took)
}

async fn until_ahead(cluster: &Cluster, connection: &hearsay_node::client::ClientConnection, wanted: i64) {
    let deadline = std::time::Instant::now() + support::DEADLINE;
    loop {
        let (ahead, took) = ahead_ms(connection).await;
        if (wanted..=wanted + took + 1).contains(&ahead) {
            return;
        }
        let log = cluster.log(1);
        assert!(std::time::Instant::now() < deadline, "{ahead} ms ahead instead of {wanted}; its log:\n{log}");
        tokio::time::sleep(Duration::from_millis(5)).await; // poll
    }
}

#[tokio::test]
async fn the_wall_clock_follows_its_correction_and_timestamps_still_increase() {
    let mut cluster = Cluster::new(1, "{ replication: 1 }\nclock_correction: n1.clock");
    let (_endpoint, connections) = cluster.serve().await;
    let connection = &connections[0];
    let file = cluster.directory.path().join("n1.clock");
    let stamp = || async {
        match connection.request(&put("k", "v", Level::One), TIMEOUT).await.unwrap() {
            ClientResponse::Written { stamp } => stamp,
            other => panic!("{other:?}"),
        }
    };

    until_ahead(&cluster, connection, 0).await;
    let mut last = stamp().await;
    for offset_ms in [2_000, -3_000, 500] {
        Correction { offset_ns: offset_ms * 1_000_000, ..Correction::default() }.write(&file).unwrap();
        until_ahead(&cluster, connection, offset_ms).await;
        let next = stamp().await;
        assert!(next > last, "{next:?} after {last:?}");
        last = next;
    }

    std::fs::remove_file(&file).unwrap();
    until_ahead(&cluster, connection, 0).await;

    // A node with an invalid correction file fails at startup.
    cluster.signal(1, Signal::SIGTERM);
    assert_eq!(cluster.wait_async(1).await.code(), Some(0));
    std::fs::write(&file, "offset_ns: soon").unwrap();
    cluster.start(1);
    assert_eq!(cluster.wait_async(1).await.code(), Some(1));
    assert!(cluster.log(1).contains("cannot use the clock correction file"), "{}", cluster.log(1));
}
