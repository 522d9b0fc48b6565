//! The driver's counters. Every status report includes them with the replica's counters, so a
//! rejection is visible even if its log line was missed or suppressed.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A counter that only increases.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds one.
    pub fn one(&self) {
        self.many(1);
    }
    /// Adds `n`.
    pub fn many(&self, n: u64) {
        self.0.fetch_add(n, Relaxed);
    }
    /// Returns the current count.
    pub fn count(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

macro_rules! counters {
    ($($(#[doc = $doc:literal])* $name:ident,)*) => {
        /// Every counter of the driver.
        #[derive(Debug, Default)]
        pub struct Counters { $($(#[doc = $doc])* pub $name: Counter,)* }

        impl Counters {
            /// Returns the name and value of every counter.
            pub fn report(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
                [$((stringify!($name), self.$name.count()),)*].into_iter()
            }
        }
    };
}

counters! {
    /// Groups of write batches made durable, each by one sync.
    store_commits,
    /// Write batches made durable.
    store_batches,
    /// Times that the driver stopped taking input because too many outputs waited for the disk.
    store_backpressure,
    /// Times that a group waited for a checkpoint because both journal segments were full.
    store_fold_waits,
    /// Incoming handshakes that failed: no certificate, an unknown CA, no common protocol, or a
    /// timeout.
    transport_handshakes_failed,
    /// Connections rejected because their certificate names another cluster, the wrong role or this
    /// node.
    transport_refused_identity,
    /// Peer connections rejected because their hello was missing or malformed, or had the wrong
    /// node ID, cluster, configuration or version.
    transport_refused_hello,
    /// Connections refused or ignored because a limit was reached.
    transport_refused_limit,
    /// Frames that could not be decoded.
    transport_frames_malformed,
    /// Frames that were truncated or empty.
    transport_frames_truncated,
    /// Frames above the length limit.
    transport_frames_oversized,
    /// Frames with an unsupported version.
    transport_frames_version,
    /// Streams with an invalid or duplicate lane.
    transport_streams_unexpected,
    /// Datagrams sent. They carry messages that may be lost.
    transport_datagrams_sent,
    /// Datagrams received.
    transport_datagrams_received,
    /// Datagrams dropped because the send buffer was full.
    transport_datagrams_dropped,
    /// Messages sent on a stream because the peer accepts no datagrams of that size.
    transport_datagrams_on_stream,
    /// Datagrams that contained a message that requires reliable delivery.
    transport_datagrams_unexpected,
    /// Messages to peers dropped because their queue was full.
    transport_dropped_full,
    /// Messages to peers dropped because there was no link and none could be established.
    transport_dropped_unlinked,
    /// Messages to peers that were still queued when their link was lost.
    transport_dropped_lost,
    /// Dials to peers that were started.
    transport_dials,
    /// Dials to peers that failed.
    transport_dials_failed,
    /// Connections closed because the same pair of nodes already had one.
    transport_duplicates,
    /// Connections rejected because another process with the same identity is connected and
    /// responds.
    transport_identity_contested,
    /// Links that came up.
    transport_links_up,
    /// Links that went down.
    transport_links_down,
    /// Client connections accepted.
    transport_clients_accepted,
    /// Client requests handed to the replica.
    transport_requests,
    /// Client requests that the client canceled, or was too slow to send or to read the response
    /// of.
    transport_requests_abandoned,
    /// Client requests rejected because too many were in flight.
    transport_requests_refused,
}
