//! Coverage probes, which count how often rare branches are taken. They reveal the branches that a
//! test or campaign never exercised.
//!
//! Each probe is a counter in a fixed array, so a hit allocates nothing. The protocols never read
//! the counters, and replicas do not share them. A branch that every run takes needs no probe.

use alloc::boxed::Box;

/// The condition required to reach a coverage probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// Faults, load and time.
    Faults,
    /// A client or peer that misbehaves, or a limit far above the load of the shipped campaigns.
    Strangers,
}

/// Declares [`CoverageProbe`] from a list of variants, each with its description, report name and
/// trigger.
macro_rules! coverage_probes {
    ($(#[doc = $sentence:literal] $probe:ident = $name:literal, $trigger:ident;)+) => {
        /// A rare branch.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CoverageProbe {
            $(#[doc = $sentence] $probe,)+
        }

        impl CoverageProbe {
            /// Every probe.
            pub const ALL: &'static [CoverageProbe] = &[$(CoverageProbe::$probe,)+];

            /// Returns the name used in reports.
            pub fn name(self) -> &'static str {
                match self { $(CoverageProbe::$probe => $name,)+ }
            }

            /// Returns a one-sentence description of the branch.
            pub fn sentence(self) -> &'static str {
                match self { $(CoverageProbe::$probe => $sentence.trim_ascii(),)+ }
            }

            /// Returns the condition required to reach the branch.
            pub fn trigger(self) -> Trigger {
                match self { $(CoverageProbe::$probe => Trigger::$trigger,)+ }
            }
        }
    };
}

coverage_probes! {
    // Coordination.
    /// A request was rejected because of the length of its key or value.
    SizeRefused = "size_refused", Strangers;
    /// A request was rejected because its consistency level exceeds the replication factor.
    LevelRefused = "level_refused", Strangers;
    /// A request was rejected because too many requests were in flight.
    Overloaded = "overloaded", Strangers;
    /// A write was rejected because too few replicas were available.
    WriteUnavailable = "write_unavailable", Faults;
    /// A read was rejected because too few replicas were available.
    ReadUnavailable = "read_unavailable", Faults;
    /// A write skipped a replica that was marked down.
    WriteSkipsDead = "write_skips_dead", Faults;
    /// A node that is not a replica of the key coordinated a write.
    WriteFromOutside = "write_from_outside", Faults;
    /// A timestamp was raised above the wall clock, which had stalled, gone backward or repeated a value.
    StampRaised = "stamp_raised", Faults;
    /// A write timed out with some acknowledgments missing.
    WriteTimedOut = "write_timed_out", Faults;
    /// A read timed out before enough replicas had responded.
    ReadTimedOut = "read_timed_out", Faults;
    /// A read timed out while it waited for its repairs.
    RepairTimedOut = "repair_timed_out", Faults;
    /// An acknowledgment arrived after its request had finished.
    AckLate = "ack_late", Faults;
    /// An acknowledgment was a duplicate, or came from a replica that was not contacted.
    AckUnexpected = "ack_unexpected", Strangers;
    /// A replica responded to a read that had already finished.
    ReplyLate = "reply_late", Faults;
    /// Another replica responded to a read while its repairs were in flight.
    ReplyDuringRepair = "reply_during_repair", Faults;
    /// A read response was a duplicate, or came from a replica that was not queried.
    ReplyUnexpected = "reply_unexpected", Faults;
    /// A coordinator skipped its own copy because it had not caught up.
    OwnCopyLeftOut = "own_copy_left_out", Faults;
    /// A queried replica reported to the coordinator that it had not caught up.
    ReplicaNotReady = "replica_not_ready", Faults;
    /// The first responses to a read disagreed.
    DigestMismatch = "digest_mismatch", Faults;
    /// The first responses disagreed, but the full versions fetched afterward agreed.
    MismatchGone = "mismatch_gone", Faults;
    /// The replica queried for the full version did not supply it, so a replica that sent a digest was queried.
    VersionElsewhere = "version_elsewhere", Faults;
    /// The newest version found by a read was an expired tombstone, which is not propagated.
    ExpiredNotSpread = "expired_not_spread", Faults;
    /// A read repaired the coordinator's own copy.
    RepairedOwnCopy = "repaired_own_copy", Faults;
    /// A read repaired replicas after it had responded.
    RepairAsync = "repair_async", Faults;
    /// A read found a mismatch and did not repair it, as configured.
    RepairLeftOut = "repair_left_out", Faults;
    /// A read waited for its repairs.
    RepairWaits = "repair_waits", Faults;
    /// A read found a mismatch but did not wait, because enough replicas already had the newest version.
    RepairNeedsNoWait = "repair_needs_no_wait", Faults;
    /// A repair was sent to another replica because the first replicas did not respond.
    RepairWidened = "repair_widened", Faults;
    /// Another replica was queried because the first replicas did not respond or had not caught up.
    ReadWidened = "read_widened", Faults;
    /// Unresponsive replicas were queried again because no other replica was available.
    ReadAskedAgain = "read_asked_again", Faults;
    /// A read was abandoned because too few replicas had caught up.
    ReadGivenUp = "read_given_up", Faults;

    // Storing.
    /// A received version was already stored.
    VersionAgain = "version_again", Faults;
    /// A received version was older than the stored version.
    VersionOlder = "version_older", Faults;
    /// Two different versions of a key had the same timestamp.
    StampTie = "stamp_tie", Faults;
    /// An expired tombstone arrived for an absent key and was discarded.
    TombstoneRefused = "tombstone_refused", Faults;
    /// A tombstone was removed after its grace period.
    TombstoneCollected = "tombstone_collected", Faults;
    /// A sweep removed some tombstones and left others for a later step.
    SweepInPieces = "sweep_in_pieces", Faults;
    /// A local scan was truncated to its size limit.
    ScanCut = "scan_cut", Faults;
    /// A replica rejected a read because it had not caught up.
    ReadRefused = "read_refused", Faults;
    /// A message referred to a key that this node does not replicate.
    NotOwned = "not_owned", Strangers;
    /// A message had invalid content or came from a non-member.
    Invalid = "invalid", Strangers;

    // Starting.
    /// A node started with previously stored data.
    BootWithData = "boot_with_data", Faults;
    /// A node restarted before it had finished catching up.
    BootWhileCatchingUp = "boot_while_catching_up", Faults;
    /// A node started with data from a different ring layout and resynchronized.
    BootWithOtherRing = "boot_with_other_ring", Strangers;

    // Failure detection.
    /// A node detected that it had been paused.
    OwnPause = "own_pause", Faults;
    /// A connected peer was silent for too long.
    SilentPeer = "silent_peer", Faults;
    /// A peer that was marked down sent a message on the same link again.
    PeerRevived = "peer_revived", Faults;
    /// An attempt to reach an unconnected peer timed out.
    TryFailed = "try_failed", Faults;

    // Anti-entropy.
    /// An anti-entropy session timed out.
    SessionTimedOut = "session_timed_out", Faults;
    /// An anti-entropy session ended because the link to its peer failed.
    SessionLostLink = "session_lost_link", Faults;
    /// An anti-entropy session ended because its peer was marked down.
    SessionPeerDead = "session_peer_dead", Faults;
    /// A requested session waited because its peer was not alive.
    RequestWaits = "request_waits", Faults;
    /// A requested session waited for another session with the same peer to end.
    RequestBehindSession = "request_behind_session", Faults;
    /// A requested session waited because too many sessions were running.
    RequestOverLimit = "request_over_limit", Faults;
    /// A scheduled session was skipped because enough sessions were running.
    ScheduleBusy = "schedule_busy", Faults;
    /// A scheduled session was skipped because no peer was alive and idle.
    ScheduleAlone = "schedule_alone", Faults;
    /// An anti-entropy response arrived that no session was waiting for.
    SyncAnswerLate = "sync_answer_late", Faults;
    /// An anti-entropy request or its sender was invalid.
    SyncInvalid = "sync_invalid", Strangers;
    /// A Merkle leaf was too large for one page and was compared in several pages.
    LeafInPages = "leaf_in_pages", Faults;
    /// A response about Merkle leaves was truncated to its size limit.
    LeavesReplyCut = "leaves_reply_cut", Faults;
    /// Both peers sent their version of a key because the timestamps were equal.
    SyncTie = "sync_tie", Faults;
    /// A version that the peer requested was removed before it could be sent.
    WantedGone = "wanted_gone", Faults;
    /// The versions that the peer requested needed several messages.
    ValuesInPieces = "values_in_pieces", Faults;
    /// A session delayed its next request because it had reached its transfer rate limit.
    SessionPaced = "session_paced", Faults;

    // Causality.
    /// A write was rejected because its causal context did not come from a read of the key.
    ContextRefused = "context_refused", Strangers;
    /// A write was rejected because the key had too many siblings that the write had not seen.
    SiblingsRefused = "siblings_refused", Strangers;
    /// A message in an exchange of bitmap version vectors was late or invalid.
    ExchangeIgnored = "exchange_ignored", Faults;
    /// An exchange of bitmap version vectors needed a full comparison first.
    ExchangeCompares = "exchange_compares", Faults;

    // Metadata.
    /// A node applied changed cluster options.
    OptionApplied = "option_applied", Faults;
    /// A digest exchange delivered a metadata change that its broadcast had missed.
    MetadataExchanged = "metadata_exchanged", Faults;
    /// A node received a claim about itself that it had not made, and raised its incarnation number.
    IncarnationRaised = "incarnation_raised", Faults;
    /// A metadata update added or removed members.
    MembersChanged = "members_changed", Strangers;
    // Members that come and go.
    /// A message came from a node with a different view of the membership.
    OtherView = "other_view", Faults;
    /// A request was retried because the membership changed.
    RequestAgain = "request_again", Faults;
    /// A new owner applied a write but did not acknowledge it.
    WriteUnsure = "write_unsure", Faults;
    /// Two ring changes were in progress at the same time.
    TwoChanges = "two_changes", Faults;
}

/// The hit count of each coverage probe. The array is boxed to keep the node's frequently used
/// fields close together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoverageCounts(Box<[u64; CoverageProbe::ALL.len()]>);

impl Default for CoverageCounts {
    fn default() -> CoverageCounts {
        CoverageCounts(Box::new([0; CoverageProbe::ALL.len()]))
    }
}

impl CoverageCounts {
    /// Records a hit of `probe`.
    pub(crate) fn hit(&mut self, probe: CoverageProbe) {
        self.0[probe as usize] += 1;
    }

    /// Returns the hit count of `probe`.
    pub fn count(&self, probe: CoverageProbe) -> u64 {
        self.0[probe as usize]
    }

    /// Adds the counts of another replica or process.
    pub fn add(&mut self, other: &CoverageCounts) {
        for (mine, theirs) in self.0.iter_mut().zip(other.0.iter()) {
            *mine += theirs;
        }
    }

    /// The probes that were hit, with their counts.
    pub fn hits(&self) -> impl Iterator<Item = (CoverageProbe, u64)> {
        CoverageProbe::ALL.iter().map(|&probe| (probe, self.count(probe))).filter(|(_, count)| *count > 0)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique_and_descriptions_are_sentences() {
        let names: BTreeSet<&str> = CoverageProbe::ALL.iter().map(|probe| probe.name()).collect();
        assert_eq!(names.len(), CoverageProbe::ALL.len());
        for probe in CoverageProbe::ALL {
            let name = probe.name();
            let sentence = probe.sentence();
            assert!(name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_'), "{name}");
            assert!(sentence.starts_with(|c: char| c.is_ascii_uppercase()) && sentence.ends_with('.'), "{sentence}");
        }
    }

    #[test]
    fn counts_of_several_replicas_add_up() {
        let mut first = CoverageCounts::default();
        first.hit(CoverageProbe::StampTie);
        let mut both = first.clone();
        first.hit(CoverageProbe::OwnPause);
        both.add(&first);
        assert_eq!(
            both.hits().collect::<alloc::vec::Vec<_>>(),
            [(CoverageProbe::StampTie, 2), (CoverageProbe::OwnPause, 1)]
        );
    }
}
