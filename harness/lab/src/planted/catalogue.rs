//! The catalog of planted bugs, which are deliberate defects in the Hearsay node that test the
//! checkers. Each entry names the campaign and the checker that must find the bug, and the number
//! of seeds that they may use. Some entries also cite a real system that had a similar bug.
//!
//! Entries without such a system are written `Case::of(bug, campaign, checker, seeds)`.

use hearsay_core::Bug;

/// A planted bug and how it is found.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// The bug.
    pub bug: Bug,
    /// A system that had this bug or a similar one, or `-` if none is known.
    pub seen_in: &'static str,
    /// The URL of the bug report, if there is one.
    pub source: Option<&'static str>,
    /// The campaign that finds it.
    pub campaign: &'static str,
    /// The checker that must find the bug. Others may find it too.
    pub checker: &'static str,
    /// The number of seeds within which the bug must be found.
    pub within: u64,
}

impl Case {
    /// Creates the case of a bug that is not known from any real system.
    const fn of(bug: Bug, campaign: &'static str, checker: &'static str, within: u64) -> Case {
        Case { bug, seen_in: "-", source: None, campaign, checker, within }
    }
}

/// Returns the case of a bug. Every bug has one.
pub fn case(bug: Bug) -> Option<&'static Case> {
    CASES.iter().find(|case| case.bug == bug)
}

/// The cases of all planted bugs.
pub const CASES: &[Case] = &[
    // A node replies before the state that it reports is on disk.
    Case {
        bug: Bug::AcknowledgeBeforeDurable,
        seen_in: "NATS JetStream",
        source: Some("https://github.com/nats-io/nats-server/issues/7564"),
        campaign: "power-cuts",
        checker: "linearizable",
        within: 3,
    },
    // An overwrite updates memory but is never written to disk.
    Case {
        bug: Bug::UpdateNotLogged,
        seen_in: "etcd 3.5",
        source: Some("https://github.com/etcd-io/etcd/issues/13766"),
        campaign: "quickstart",
        checker: "acknowledged-writes",
        within: 4,
    },
    // A restarted node does not load tombstones from its disk.
    Case {
        bug: Bug::RestartForgetsTombstones,
        seen_in: "Bitcask (Riak)",
        source: Some("https://github.com/basho/bitcask/issues/82"),
        campaign: "tombstones",
        checker: "linearizable",
        within: 6,
    },
    // A restarted node takes timestamps from the newest one in its store instead of from its clock.
    Case {
        bug: Bug::RestartReusesStamps,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/issues/679"),
        campaign: "quickstart",
        checker: "acknowledged-writes",
        within: 4,
    },
    // A replica acknowledges a write that it dropped under load.
    Case {
        bug: Bug::DroppedButAcknowledged,
        seen_in: "Weaviate",
        source: Some("https://github.com/weaviate/weaviate/pull/9134"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    // A coordinator counts its own copy of a write twice.
    Case {
        bug: Bug::ReplicaCountedTwice,
        seen_in: "xraft",
        source: Some("https://github.com/xnnyygn/xraft/issues/27"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    // A replica that is marked down counts toward a write's consistency level.
    Case {
        bug: Bug::DeadReplicaCounts,
        seen_in: "MongoDB 2.4",
        source: Some("https://aphyr.com/posts/286-call-me-maybe-final-thoughts"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    // A write that timed out is reported as failed.
    Case {
        bug: Bug::TimeoutReportedAsFailed,
        seen_in: "RethinkDB",
        source: Some("https://github.com/rethinkdb/rethinkdb/issues/2039"),
        campaign: "one-way",
        checker: "linearizable",
        within: 2,
    },
    // A write that timed out is retried with a new timestamp.
    Case {
        bug: Bug::RetryRestamped,
        seen_in: "jetcd (etcd)",
        source: Some("https://github.com/etcd-io/jetcd/issues/1444"),
        campaign: "one-way",
        checker: "linearizable",
        within: 2,
    },
    // A delete reuses the timestamp of the value that it deletes, and loses the tie.
    Case {
        bug: Bug::DeleteKeepsStamp,
        seen_in: "Tephra (HBase)",
        source: Some("https://github.com/cdapio/tephra/pull/55"),
        campaign: "quickstart",
        checker: "acknowledged-writes",
        within: 4,
    },
    // Timestamps have millisecond precision, and a tie goes to the version that arrives last.
    Case {
        bug: Bug::TieBrokenByArrival,
        seen_in: "Super Productivity",
        source: Some("https://github.com/super-productivity/super-productivity/issues/9024"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    // A digest mismatch is ignored, and the only full response is returned.
    Case::of(Bug::DigestMismatchIgnored, "quickstart", "monotonic-quorum-reads", 4),
    // A replica does not recompute its stored digest when the value is overwritten.
    Case {
        bug: Bug::StaleDigest,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_core/pull/792"),
        campaign: "quickstart",
        checker: "monotonic-quorum-reads",
        within: 4,
    },
    // Digests cover the value but not its timestamp.
    Case {
        bug: Bug::DigestWithoutStamp,
        seen_in: "ScyllaDB",
        source: Some("https://github.com/scylladb/scylladb/issues/182"),
        campaign: "churn",
        checker: "convergence",
        within: 4,
    },
    // A read returns the oldest version when the replicas disagree.
    Case {
        bug: Bug::OldestWins,
        seen_in: "Weaviate",
        source: Some("https://github.com/weaviate/weaviate/pull/12361"),
        campaign: "quickstart",
        checker: "monotonic-quorum-reads",
        within: 4,
    },
    // Blocking read repair replies to the client before it repairs.
    Case {
        bug: Bug::RepairAfterAnswer,
        seen_in: "Cassandra",
        source: Some("https://cassandra.apache.org/doc/latest/operating/read_repair.html"),
        campaign: "slow-links",
        checker: "monotonic-quorum-reads",
        within: 3,
    },
    // A read that times out returns the result of the replicas that did respond.
    Case {
        bug: Bug::DowngradedRead,
        seen_in: "Cassandra drivers",
        source: Some(
            "https://docs.datastax.com/en/drivers/csharp/3.11/html/T_Cassandra_DowngradingConsistencyRetryPolicy.htm",
        ),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    // The Merkle tree is not updated on a delete.
    Case {
        bug: Bug::MerkleMissesDeletes,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/pull/477"),
        campaign: "quickstart",
        checker: "convergence",
        within: 4,
    },
    // A Merkle exchange never compares the last child of a tree node.
    Case {
        bug: Bug::MerkleLastChildSkipped,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_core/pull/828"),
        campaign: "quickstart",
        checker: "convergence",
        within: 4,
    },
    // Versions received in a Merkle exchange are not merged.
    Case {
        bug: Bug::ExchangeMergesNothing,
        seen_in: "riak_ensemble",
        source: Some("https://github.com/basho/riak_ensemble/issues/65"),
        campaign: "quickstart",
        checker: "convergence",
        within: 4,
    },
    // The tombstone grace period is interpreted as nanoseconds.
    Case {
        bug: Bug::TombstoneDroppedEarly,
        seen_in: "ScyllaDB",
        source: Some("https://github.com/scylladb/scylladb/pull/31271"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    // A node that lost its disk serves reads before it has caught up.
    Case {
        bug: Bug::EmptyNodeAnswers,
        seen_in: "M3DB",
        source: Some("https://github.com/m3db/m3/pull/3088"),
        campaign: "disk-loss",
        checker: "linearizable",
        within: 3,
    },
    // A node that was once marked down is never used again.
    Case {
        bug: Bug::DeadForEver,
        seen_in: "Akka",
        source: Some("https://github.com/akka/akka-core/issues/18067"),
        campaign: "one-way",
        checker: "convergence",
        within: 4,
    },
    // A hint is removed when it is sent instead of when its target has stored it durably.
    Case {
        bug: Bug::HintRemovedUnsent,
        seen_in: "Affinidi Messaging",
        source: Some("https://github.com/affinidi/affinidi-tdk-rs/pull/606"),
        campaign: "hints",
        checker: "convergence",
        within: 3,
    },
    // The acknowledgment of a hint removes a newer hint that arrived in the meantime.
    Case {
        bug: Bug::HintAckRemovesNewer,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/issues/1754"),
        campaign: "hints",
        checker: "convergence",
        within: 8,
    },
    // A second hint for a key does not replace the first.
    Case::of(Bug::HintKeepsOldest, "hints", "convergence", 3),
    // A container stored as a hint omits the causal context of its write.
    Case::of(Bug::HintWithoutContext, "kept-containers", "convergence", 3),
    // A duplicate broadcast is delivered again.
    Case::of(Bug::BroadcastDeliveredTwice, "broadcasts", "broadcast", 2),
    // A node never starts a digest exchange.
    Case::of(Bug::ExchangeNeverStarted, "direct-mail", "broadcast", 2),
    // A node never requests a broadcast that was announced to it but did not arrive.
    Case::of(Bug::MissingWithoutTimer, "broadcast-trees", "broadcast", 3),
    // A new neighbor is not informed of recent broadcasts.
    Case::of(Bug::NewNeighbourHearsNothing, "broadcast-trees", "broadcast", 3),
    // A peer whose link failed is never retried.
    Case::of(Bug::LostPeersForgotten, "broadcast-trees", "broadcast", 10),
    // All options share one version number, and any update that does not exceed it is discarded.
    Case::of(Bug::OptionsShareAVersion, "metadata", "broadcast", 2),
    // Keys that a replica omitted from a scan page because of the limit are treated as absent.
    Case {
        bug: Bug::NoShortReadProtection,
        seen_in: "Cassandra",
        source: None,
        campaign: "scans",
        checker: "scans",
        within: 3,
    },
    // A write overwrites all siblings, including those that its client has not seen.
    Case { bug: Bug::SiblingsDropped, seen_in: "-", source: None, campaign: "sets", checker: "set-full", within: 4 },
    // When records are split across several messages, the last message is not sent.
    Case::of(Bug::SplitDropsTail, "metadata", "broadcast", 2),
    // A node does not refute reports that it has failed.
    Case::of(Bug::FailureNotRefuted, "metadata", "convergence", 6),
    // Metadata digests are never exchanged.
    Case::of(Bug::MetadataNeverExchanged, "metadata", "broadcast", 2),
    // Options are stored only in memory.
    Case::of(Bug::OptionsNotDurable, "metadata", "broadcast", 2),
    // A hint counts toward every consistency level.
    Case::of(Bug::HintCounts, "strict-hints", "linearizable", 3),
    // A hint is delivered even after it has expired.
    Case {
        bug: Bug::ExpiredHintSent,
        seen_in: "ScyllaDB",
        source: Some("https://github.com/scylladb/scylladb/issues/23712"),
        campaign: "hint-grace",
        checker: "acknowledged-writes",
        within: 3,
    },
    // Reads ignore the writes that a fallback replica accepted.
    Case::of(Bug::StandInNotRead, "stand-ins", "availability", 2),
    // A fallback replica counts as a primary replica of the key.
    Case::of(Bug::StandInCountsAsPrimary, "primaries", "linearizable", 3),
    // A replica's response counts twice after a speculative retry.
    Case::of(Bug::SpeculativeCountsTwice, "speculative", "linearizable", 3),
    // An exchange merges the peer's entire clock instead of only the peer's own entry.
    Case::of(Bug::ExchangeMergesAllEntries, "dot-log", "convergence", 3),
    // An exchange records all of the peer's dots as seen after the first of several pages.
    Case::of(Bug::ExchangeClaimsFirstPage, "dot-pages", "convergence", 5),
    // A dot is pruned from the log as soon as one replica is known to have it.
    Case {
        bug: Bug::DotLogPrunedEarly,
        seen_in: "PortOS",
        source: Some("https://github.com/atomantic/PortOS/issues/1077"),
        campaign: "dot-log",
        checker: "convergence",
        within: 3,
    },
    // A peer is served from a dot log that no longer contains the dots that it is missing.
    Case::of(Bug::LogGoneUnnoticed, "dot-log", "convergence", 3),
    // A container's causal context is stripped against the node clock and never filled in again.
    Case::of(Bug::StripWithoutFill, "siblings", "convergence", 2),
    // A dot is added to the node clock before the stored container is filled from that clock.
    Case::of(Bug::ClockBeforeFill, "sets", "set", 2),
    // A node that lost its disk keeps its actor ID and restarts its dot counter at 1.
    Case {
        bug: Bug::CounterReused,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/issues/679"),
        campaign: "sets",
        checker: "set",
        within: 2,
    },
    // A container without values is removed while its version vector is still needed.
    Case::of(Bug::EmptyContainerRemovedEarly, "removed", "convergence", 2),
    // Keys after the end of a page of a Merkle leaf are never compared.
    Case::of(Bug::MerklePageEndSkipped, "merkle-pages", "convergence", 2),
    // A write at level any is acknowledged although there was no space for its hint.
    Case::of(Bug::AnyWithoutHint, "any-level", "acknowledged-writes", 3),
    // Fallback replicas serve a read that requires primary replicas.
    Case::of(Bug::ReadPrimariesIgnored, "primaries", "linearizable", 3),
    // The causal context of a write is ignored, so the write replaces none of the values that it
    // saw.
    Case {
        bug: Bug::ContextIgnored,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/pull/746"),
        campaign: "seen-writes",
        checker: "availability",
        within: 2,
    },
    // No hint is stored for a delete.
    Case::of(Bug::DeletesNotHinted, "hints", "convergence", 3),
    // No hint is stored for a replica that is slow to respond but not marked down.
    Case { bug: Bug::LateNotHinted, seen_in: "-", source: None, campaign: "hints", checker: "convergence", within: 3 },
    // A fallback replica never hands off the writes that it accepted.
    Case {
        bug: Bug::StandInNeverHandsOver,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_core/issues/154"),
        campaign: "sloppy",
        checker: "acknowledged-writes",
        within: 4,
    },
    // A random walk ignores its remaining hop count.
    Case::of(Bug::WalkNeverEnds, "steady-trees", "gossip-cost", 2),
    // A neighbor whose link failed stays in the broadcast tree.
    Case::of(Bug::LostNeighbourStaysEager, "tree-costs", "gossip-cost", 2),
    // A node replaces every lost neighbor with a high-priority request, which evicts another node.
    Case::of(Bug::RejoinOnEachLoss, "tree-costs", "gossip-cost", 2),
    // A node never stops spreading a rumor.
    Case::of(Bug::RumorNeverRemoved, "rumors", "gossip-cost", 2),
    // A removed rumor becomes hot again when it is received again.
    Case::of(Bug::RemovedRumorReturns, "rumors", "gossip-cost", 2),
    // A member stays marked as failed after it has raised its incarnation number.
    Case::of(Bug::FailureMarkOutlives, "failure-marks", "convergence", 2),
    // Each node resolves concurrent changes to an option in favor of the last to arrive.
    Case::of(Bug::OptionTieByArrival, "option-ties", "convergence", 8),
    // Nodes compare the number of their metadata records instead of the contents.
    Case::of(Bug::RootsCountRecords, "stale-options", "convergence", 3),
    // A node that receives a graft makes the link eager but does not send the missing broadcast.
    Case::of(Bug::GraftNotAnswered, "broadcast-trees", "broadcast", 3),
    // Broadcasts are never announced to lazy neighbors.
    Case::of(Bug::AnnouncementNotSent, "broadcast-trees", "broadcast", 3),
    // New broadcasts are also pushed to lazy neighbors.
    Case::of(Bug::LazyNeighbourPushed, "steady-trees", "gossip-cost", 2),
    // The sender of a duplicate is made a lazy peer but is not sent a prune message.
    Case::of(Bug::PruneNotSent, "one-sender", "gossip-cost", 2),
    // A leaving node exits before the new owners of its ranges have received them.
    Case::of(Bug::LeavesTooEarly, "hand-overs", "linearizable", 3),
    // A joining node serves its ranges before it has synchronized them.
    Case::of(Bug::JoinServesUnsure, "slow-joins", "linearizable", 3),
    // Writes are not sent to the pending owners of the key.
    Case::of(Bug::PendingNotWritten, "busy-joins", "availability", 2),
    // The acknowledgment of a pending owner counts as that of a current owner.
    Case::of(Bug::PendingCounts, "slow-joins", "linearizable", 2),
    // A new owner acknowledges writes before it has synchronized their range.
    Case::of(Bug::UnsureAcknowledges, "slow-joins", "linearizable", 5),
    // Under dcc, a node that gains ranges assumes that its existing clock covers them too.
    Case::of(Bug::ClockKeptForGained, "ring-siblings", "removals", 3),
    // A former owner drops its keys as soon as a new owner starts to enter the ring.
    Case::of(Bug::DropsTooEarly, "single-copies", "linearizable", 4),
    // A node leaves without delivering the hints that it holds for other nodes.
    Case::of(Bug::LeavesWithKept, "leaving-keepers", "acknowledged-writes", 3),
    // After a ring change, a node claims to have seen all writes before hints for it are delivered.
    Case::of(Bug::KeptNotAwaited, "full-queues", "set", 20),
    // A hint that arrives after a node was compared with its peers does not restart the comparison.
    Case::of(Bug::KeptNewsNotCompared, "full-queues", "set", 20),
    // Read repair spreads expired tombstones.
    Case::of(Bug::ExpiredTombstoneSpread, "expired-tombstones", "limits", 2),
    // A lazy link stays lazy after it delivers a new broadcast.
    Case::of(Bug::SenderStaysLazy, "crossing-prunes", "limits", 3),
    // A node that is evicted from an active view is not referred to another peer.
    Case::of(Bug::DisconnectNamesNobody, "crowded-joins", "limits", 2),
    // A contact node does not forward a join to other nodes.
    Case::of(Bug::JoinStaysWithContact, "crowded-joins", "limits", 2),
    // A replica executes requests from coordinators that have a different view of the ring.
    Case::of(Bug::OtherViewServed, "stale-views", "limits", 5),
    // A member that left and was garbage-collected returns when a peer still lists it.
    Case::of(Bug::CollectedMemberRevived, "departures", "limits", 3),
    // If two states of a member have the same incarnation, the last to arrive wins.
    Case::of(Bug::StateMovesBackward, "departures", "limits", 8),
    // A node raises the incarnation number of another member when it hears from that member again.
    Case::of(Bug::ForeignIncarnation, "failure-marks", "limits", 3),
    // A raised incarnation number is announced but not written to disk.
    Case::of(Bug::IncarnationNotDurable, "failure-marks", "limits", 3),
    // The coded symbols of rateless reconciliation are not updated on a delete.
    Case::of(Bug::SymbolsMissDeletes, "rateless", "convergence", 2),
    // The coded symbols of rateless reconciliation are not rebuilt when the ranges change.
    Case::of(Bug::SymbolsNotRebuilt, "rateless-ring", "convergence", 2),
    // A difference that rateless reconciliation cannot decode is not passed to the Merkle exchange.
    Case::of(Bug::RatelessFallbackSkipped, "rateless-ring", "convergence", 2),
    // A replaced node that returns exits without handing over the writes that it acknowledged.
    Case::of(Bug::EvictedKeepsWrites, "returning-nodes", "acknowledged-writes", 3),
    // A restarted node keeps the actor ID of its store, so that a restored node repeats its dots.
    Case {
        bug: Bug::RestoreRepeatsDots,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/issues/679"),
        campaign: "restores",
        checker: "set",
        within: 2,
    },
    // Acknowledgments from other zones count toward a write at local-quorum.
    Case::of(Bug::RemoteAckCounts, "local-quorum", "read-your-writes", 10),
    // A read at local-quorum uses other zones if its own zone has too few replicas.
    Case::of(Bug::LocalReadLeavesZone, "local-quorum", "monotonic-reads", 3),
    // The level each-quorum ignores a zone whose nodes are all marked down.
    Case::of(Bug::EachQuorumSkipsZone, "each-quorum", "regular", 2),
    // A node keeps dialing the outdated address that the name of a peer once had.
    Case::of(Bug::NameResolvedOnce, "new-addresses", "convergence", 6),
    // A node that is asked for an indirect probe acknowledges it without probing the target.
    Case::of(Bug::HelperAnswersProbe, "swim", "membership", 2),
    // An interrupted transfer resumes after its unfinished ranges instead of after its last key.
    Case::of(Bug::TransferResumesTooLate, "large-transfers", "preload", 2),
    // The duplicate filter of a long transfer mistakes one new key for a known key.
    Case::of(Bug::TransferDropsOneKey, "large-transfers", "preload", 2),
    // The position of a value in a large page wraps around.
    Case::of(Bug::PagePositionWraps, "large-transfers", "preload", 2),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_has_one_case_with_a_known_campaign_and_checker() {
        for &bug in Bug::ALL {
            let cases = CASES.iter().filter(|case| case.bug == bug).count();
            assert_eq!(cases, 1, "{}", bug.name());
            let Some(&Case { campaign, checker, within, .. }) = case(bug) else { continue };
            let campaign = hearsay_plan::campaign::load(campaign).expect("the campaign is built in");
            let is_limited = checker == hearsay_workloads::LIMITS && !campaign.limits.is_empty();
            assert!(
                is_limited || campaign.expect.contains_key(checker),
                "{}: the campaign does not use {checker}",
                bug.name()
            );
            assert!((1..=20).contains(&within), "{}", bug.name());
        }
    }
}
