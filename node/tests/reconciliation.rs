//! Tests of real nodes that switch from Merkle trees to rateless set reconciliation.

use hearsay_core::{ClientRequest, ClientResponse, Level};

use crate::support::{Cluster, TIMEOUT, is_healthy, put, status};

/// Each node in turn misses a write and restarts with the new setting.
#[tokio::test]
async fn nodes_switch_to_rateless_reconciliation_one_at_a_time() {
    let mut cluster = Cluster::new(2, "{ replication: 2, merkle_interval_ms: 0, reconciliation: merkle }");
    let (endpoint, mut connections) = cluster.serve().await;
    for (id, other, counter) in [(1, 1, "rateless_fallbacks_unsupported"), (2, 0, "rateless_decodings")] {
        cluster.kill(id);
        let written = connections[other].request(&put(&format!("k{id}"), "v", Level::One), TIMEOUT).await.unwrap();
        assert!(matches!(written, ClientResponse::Written { .. }), "{written:?}");
        let path = cluster.path(&format!("n{id}.yaml"));
        let settings = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, settings.replace("reconciliation: merkle", "reconciliation: rateless")).unwrap();
        cluster.start(id);
        let restarted = cluster.connect(&endpoint, id).await;
        cluster.until(&restarted, "ready with all links", is_healthy).await;

        let repaired = restarted.request(&ClientRequest::Repair, TIMEOUT).await.unwrap();
        assert!(matches!(&repaired, ClientResponse::Repaired { done, .. } if done.len() == 1), "{repaired:?}");
        let mine = status(&restarted).await;
        let theirs = status(&connections[other]).await;
        assert_eq!((mine.keys, mine.state_digest), (u64::from(id), theirs.state_digest));
        assert_eq!(mine.counters[counter], 1, "{:?}", mine.counters);
        connections[1 - other] = restarted;
    }
}
