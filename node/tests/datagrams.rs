//! Tests that real nodes send heartbeats, and nothing else, as datagrams.

use crate::support::{Cluster, status};

#[tokio::test]
async fn heartbeats_are_datagrams() {
    let mut cluster = Cluster::new(3, "{heartbeat_interval_ms: 20}");
    let (_endpoint, connections) = cluster.serve().await;
    for connection in &connections {
        let condition = "a hundred datagrams received";
        cluster.until(connection, condition, |report| report.counters["transport_datagrams_received"] >= 100).await;
        let report = status(connection).await;
        let count = |name: &str| report.counters[name];
        assert_eq!(count("transport_datagrams_on_stream"), 0, "every peer accepts datagrams");
        assert_eq!(count("transport_datagrams_unexpected"), 0);
        // Heartbeats that were queued before the link was up went on its stream.
        let on_stream = count("heartbeats_received").saturating_sub(count("transport_datagrams_received"));
        assert!(on_stream <= 10, "{on_stream} heartbeats came on a stream");
        assert!(count("transport_datagrams_sent") <= count("heartbeats_sent"));
    }
}
