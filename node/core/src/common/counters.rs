//! The named counters of a node. Counters only increase, and the protocols never read them.
//!
//! The *coordinator* is the node that executes a client's request. A *hint* is a write that a node
//! stores for an unreachable replica, its *owner*. A *fallback replica* (`stand_in`) substitutes
//! for an unreachable replica. `dcc` is the conflict policy that retains concurrent values. A
//! *coverage probe* counts how often a rare branch is taken, and the field `marks` holds those
//! counts.

use super::coverage::CoverageProbe;

/// Declares a struct of counters. A status report names each counter by the prefix followed by the
/// field name.
macro_rules! counters {
    (
        $(#[$about:meta])+ $vis:vis struct $counters:ident as $prefix:literal $(with $marks:ident)?;
        $($(#[$meaning:meta])+ $name:ident,)+
    ) => {
        $(#[$about])+
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        $vis struct $counters {
            $($(#[$meaning])+ $vis $name: u64,)+
            $(#[doc = "Rare branches."] $vis $marks: $crate::common::coverage::CoverageCounts,)?
        }

        impl $counters {
            /// Returns every counter with its name.
            pub(crate) fn named(&self) -> [(&'static str, u64); [$(stringify!($name)),+].len()] {
                [$((concat!($prefix, stringify!($name)), self.$name),)+]
            }

            /// Adds the counts of another node.
            #[allow(dead_code, reason = "not every layer's are added up")]
            $vis fn add(&mut self, other: &$counters) {
                $(self.$name += other.$name;)+
                $(self.$marks.add(&other.$marks);)?
            }
        }
    };
}
pub(crate) use counters;

counters! {
    /// Every counter of a node.
    pub(crate) struct Counters as "" with marks;
    /// Client reads that this node coordinated.
    reads_coordinated,
    /// Client writes and deletes that this node coordinated.
    writes_coordinated,
    /// Full reads that this node answered as a replica, including its own requests.
    replica_reads,
    /// Digest reads answered as replica.
    replica_digest_reads,
    /// Replica reads refused because this node has not caught up.
    replica_reads_refused,
    /// Links closed because they were no longer needed.
    links_given_up,
    /// Reads whose first answers did not agree.
    digest_mismatches,
    /// Repairs sent to replicas, including this node, that answered a read with an older version.
    read_repairs_sent,
    /// Bytes of keys and values in read repairs and scan repairs.
    read_repair_bytes,
    /// Reads that had to wait for acknowledgements of their repairs.
    read_repairs_blocking,
    /// Repairs sent to further replicas because the first ones did not acknowledge in time.
    read_repairs_widened,
    /// Reads sent to further replicas because the first ones were silent or had not caught up.
    speculative_reads,
    /// Versions applied because they were newer than the stored version.
    writes_applied,
    /// Versions ignored because an equal or newer version was stored.
    writes_stale,
    /// Writes that got a later timestamp than the wall clock, in order to follow a stored version.
    writes_reordered,
    /// Writes that failed because a wrong clock ordered them before a stored version.
    writes_misordered,
    /// Expired tombstones that were discarded because their key was absent.
    tombstones_refused,
    /// Tombstones removed after their grace period.
    tombstones_removed,
    /// Acknowledgments and read responses for operations that had already finished.
    replies_late,
    /// Acknowledgments and read responses that were duplicates or came from nodes that were not
    /// asked.
    replies_unexpected,
    /// Client requests refused: malformed, or a level above the replication.
    requests_refused,
    /// Client requests refused because too few replicas were reachable.
    requests_unavailable,
    /// Client requests refused because too many were in flight.
    requests_overloaded,
    /// Client requests that timed out.
    requests_timed_out,
    /// Hints stored for replicas that were out of reach.
    hints_stored,
    /// Hints not stored because the queue of their target was full.
    hints_dropped,
    /// Hints not stored because their owner had been unreachable for longer than `hint_window_ms`.
    hints_outside_window,
    /// Hints and fallback copies that their owner acknowledged as durable.
    hints_replayed,
    /// Hints and fallback copies that expired before delivery.
    hints_expired,
    /// Hints and fallback copies forwarded to the new replicas of their key.
    hints_rerouted,
    /// Batches of hints that were not acknowledged in time.
    hints_replay_timeouts,
    /// Writes acknowledged at level `any` by a hint alone.
    writes_hinted_only,
    /// Writes accepted as a fallback replica.
    stand_in_writes,
    /// Writes refused as a fallback replica because the owner's queue was full.
    stand_in_writes_refused,
    /// Reads answered as a fallback replica.
    stand_in_reads,
    /// Scans that this node coordinated.
    scans_coordinated,
    /// Scan pages that this node answered as a replica, including its own requests.
    replica_scans,
    /// Additional pages that scans requested from replicas whose first page ended too early.
    scan_pages_again,
    /// Keys that scans read one by one, because the replicas differed on them, under `dcc`.
    scan_reads,
    /// Tombstones that scans skipped.
    scan_tombstones,
    /// Versions that scans sent to replicas that lacked them.
    scan_repairs_sent,
    /// Heartbeats sent.
    heartbeats_sent,
    /// Heartbeats received.
    heartbeats_received,
    /// Times that a peer was marked up.
    peers_up,
    /// Times that a peer was marked down.
    peers_down,
    /// Times that this node detected its own pause and did not count it as silence of its peers.
    own_pauses,
    /// Peer messages ignored because this node does not replicate their key.
    messages_not_owned,
    /// Peer messages ignored because they were invalid or came from a non-member.
    messages_invalid,
    /// Stored entries that were ignored at boot because this node does not replicate their key.
    recovered_not_owned,
    /// Times that this node applied changed options.
    options_applied,
    /// Changes of the members of the ring that this node heard of or made.
    ring_changes,
    /// Messages ignored because their sender had a different membership view.
    ring_other_view,
    /// Requests retried by their coordinator because the membership changed.
    ring_requests_again,
    /// Writes sent to nodes that will own the key.
    ring_pending_writes,
    /// Writes applied but not acknowledged, because this node had not synchronized the range yet.
    ring_writes_unsure,
    /// Keys removed from the disk after other nodes became their owners.
    ring_keys_dropped,
}

impl Counters {
    /// Records a hit of a coverage probe.
    pub(crate) fn hit(&mut self, probe: CoverageProbe) {
        self.marks.hit(probe);
    }

    /// Counts an invalid peer message.
    pub(crate) fn note_invalid(&mut self) {
        self.messages_invalid += 1;
        self.hit(CoverageProbe::Invalid);
    }

    /// Counts a peer message about a key that this node does not replicate.
    pub(crate) fn note_not_owned(&mut self) {
        self.messages_not_owned += 1;
        self.hit(CoverageProbe::NotOwned);
    }

    /// Counts a reply to an operation that has already finished.
    pub(crate) fn note_late(&mut self, probe: CoverageProbe) {
        self.replies_late += 1;
        self.hit(probe);
    }

    /// Counts a duplicate reply, or a reply from a node that was not queried.
    pub(crate) fn note_unexpected(&mut self, probe: CoverageProbe) {
        self.replies_unexpected += 1;
        self.hit(probe);
    }
}
