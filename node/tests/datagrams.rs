//! Tests that real nodes send heartbeats, and nothing else, as datagrams.

use hearsay_core::StatusReport;

use crate::support::{Cluster, status};

#[tokio::test]
async fn heartbeats_are_datagrams() {
    let mut cluster = Cluster::new(3, "{heartbeat_interval_ms: 20}");
    let (_endpoint, connections) = cluster.serve().await;
    for connection in &connections {
        let before = status(connection).await;
        let increase = |report: &StatusReport, name: &str| report.counters[name] - before.counters[name];
        let has_enough = |report: &StatusReport| increase(report, "transport_datagrams_received") >= 100;
        let report = cluster.until(connection, "a hundred datagrams received", has_enough).await;

        let count = |name: &str| report.counters[name];
        assert_eq!(count("transport_datagrams_on_stream"), 0, "every peer accepts datagrams");
        assert_eq!(count("transport_datagrams_unexpected"), 0);
        // Heartbeats that were queued before the link was up may still arrive on its stream.
        let on_stream =
            increase(&report, "heartbeats_received").saturating_sub(increase(&report, "transport_datagrams_received"));
        assert!(on_stream <= 10, "{on_stream} heartbeats came on a stream");
        assert!(count("transport_datagrams_sent") <= count("heartbeats_sent"));
    }
}
