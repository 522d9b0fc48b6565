//! The catalog of planted bugs, each with a real system that had the bug and the campaign that
//! finds it.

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
pub const CASES: [Case; Bug::ALL.len()] = [
    Case {
        bug: Bug::AcknowledgeBeforeDurable,
        seen_in: "NATS JetStream",
        source: Some("https://github.com/nats-io/nats-server/issues/7564"),
        campaign: "power-cuts",
        checker: "linearizable",
        within: 3,
    },
    Case {
        bug: Bug::UpdateNotLogged,
        seen_in: "etcd 3.5",
        source: Some("https://github.com/etcd-io/etcd/issues/13766"),
        campaign: "quickstart",
        checker: "acknowledged-writes",
        within: 4,
    },
    Case {
        bug: Bug::RestartForgetsTombstones,
        seen_in: "Bitcask (Riak)",
        source: Some("https://github.com/basho/bitcask/issues/82"),
        campaign: "tombstones",
        checker: "linearizable",
        within: 6,
    },
    Case {
        bug: Bug::RestartReusesStamps,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/issues/679"),
        campaign: "quickstart",
        checker: "acknowledged-writes",
        within: 4,
    },
    Case {
        bug: Bug::DroppedButAcknowledged,
        seen_in: "Weaviate",
        source: Some("https://github.com/weaviate/weaviate/pull/9134"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    Case {
        bug: Bug::ReplicaCountedTwice,
        seen_in: "xraft",
        source: Some("https://github.com/xnnyygn/xraft/issues/27"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    Case {
        bug: Bug::DeadReplicaCounts,
        seen_in: "MongoDB 2.4",
        source: Some("https://aphyr.com/posts/286-call-me-maybe-final-thoughts"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    Case {
        bug: Bug::TimeoutReportedAsFailed,
        seen_in: "RethinkDB",
        source: Some("https://github.com/rethinkdb/rethinkdb/issues/2039"),
        campaign: "one-way",
        checker: "linearizable",
        within: 2,
    },
    Case {
        bug: Bug::RetryRestamped,
        seen_in: "jetcd (etcd)",
        source: Some("https://github.com/etcd-io/jetcd/issues/1444"),
        campaign: "one-way",
        checker: "linearizable",
        within: 2,
    },
    Case {
        bug: Bug::DeleteKeepsStamp,
        seen_in: "Tephra (HBase)",
        source: Some("https://github.com/cdapio/tephra/pull/55"),
        campaign: "quickstart",
        checker: "acknowledged-writes",
        within: 4,
    },
    Case {
        bug: Bug::TieBrokenByArrival,
        seen_in: "Super Productivity",
        source: Some("https://github.com/super-productivity/super-productivity/issues/9024"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    Case::of(Bug::DigestMismatchIgnored, "quickstart", "monotonic-quorum-reads", 4),
    Case {
        bug: Bug::StaleDigest,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_core/pull/792"),
        campaign: "quickstart",
        checker: "monotonic-quorum-reads",
        within: 4,
    },
    Case {
        bug: Bug::DigestWithoutStamp,
        seen_in: "ScyllaDB",
        source: Some("https://github.com/scylladb/scylladb/issues/182"),
        campaign: "churn",
        checker: "convergence",
        within: 4,
    },
    Case {
        bug: Bug::OldestWins,
        seen_in: "Weaviate",
        source: Some("https://github.com/weaviate/weaviate/pull/12361"),
        campaign: "quickstart",
        checker: "monotonic-quorum-reads",
        within: 4,
    },
    Case {
        bug: Bug::RepairAfterAnswer,
        seen_in: "Cassandra",
        source: Some("https://cassandra.apache.org/doc/latest/operating/read_repair.html"),
        campaign: "slow-links",
        checker: "monotonic-quorum-reads",
        within: 3,
    },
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
    Case {
        bug: Bug::MerkleMissesDeletes,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/pull/477"),
        campaign: "quickstart",
        checker: "convergence",
        within: 4,
    },
    Case {
        bug: Bug::MerkleLastChildSkipped,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_core/pull/828"),
        campaign: "quickstart",
        checker: "convergence",
        within: 4,
    },
    Case {
        bug: Bug::ExchangeMergesNothing,
        seen_in: "riak_ensemble",
        source: Some("https://github.com/basho/riak_ensemble/issues/65"),
        campaign: "quickstart",
        checker: "convergence",
        within: 4,
    },
    Case {
        bug: Bug::TombstoneDroppedEarly,
        seen_in: "ScyllaDB",
        source: Some("https://github.com/scylladb/scylladb/pull/31271"),
        campaign: "quickstart",
        checker: "linearizable",
        within: 4,
    },
    Case {
        bug: Bug::EmptyNodeAnswers,
        seen_in: "M3DB",
        source: Some("https://github.com/m3db/m3/pull/3088"),
        campaign: "disk-loss",
        checker: "linearizable",
        within: 3,
    },
    Case {
        bug: Bug::DeadForEver,
        seen_in: "Akka",
        source: Some("https://github.com/akka/akka-core/issues/18067"),
        campaign: "one-way",
        checker: "convergence",
        within: 4,
    },
    Case {
        bug: Bug::HintRemovedUnsent,
        seen_in: "Affinidi Messaging",
        source: Some("https://github.com/affinidi/affinidi-tdk-rs/pull/606"),
        campaign: "hints",
        checker: "convergence",
        within: 3,
    },
    Case {
        bug: Bug::HintAckRemovesNewer,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/issues/1754"),
        campaign: "hints",
        checker: "convergence",
        within: 8,
    },
    Case::of(Bug::HintKeepsOldest, "hints", "convergence", 3),
    Case::of(Bug::HintWithoutContext, "kept-containers", "convergence", 3),
    Case::of(Bug::BroadcastDeliveredTwice, "broadcasts", "broadcast", 2),
    Case::of(Bug::ExchangeNeverStarted, "direct-mail", "broadcast", 2),
    Case::of(Bug::MissingWithoutTimer, "broadcast-trees", "broadcast", 3),
    Case::of(Bug::NewNeighbourHearsNothing, "broadcast-trees", "broadcast", 3),
    Case::of(Bug::LostPeersForgotten, "broadcast-trees", "broadcast", 10),
    Case::of(Bug::OptionsShareAVersion, "metadata", "broadcast", 2),
    Case {
        bug: Bug::NoShortReadProtection,
        seen_in: "Cassandra",
        source: None,
        campaign: "scans",
        checker: "scans",
        within: 3,
    },
    Case { bug: Bug::SiblingsDropped, seen_in: "-", source: None, campaign: "sets", checker: "set-full", within: 4 },
    Case::of(Bug::SplitDropsTail, "metadata", "broadcast", 2),
    Case::of(Bug::FailureNotRefuted, "metadata", "convergence", 6),
    Case::of(Bug::MetadataNeverExchanged, "metadata", "broadcast", 2),
    Case::of(Bug::OptionsNotDurable, "metadata", "broadcast", 2),
    Case::of(Bug::HintCounts, "strict-hints", "linearizable", 3),
    Case {
        bug: Bug::ExpiredHintSent,
        seen_in: "ScyllaDB",
        source: Some("https://github.com/scylladb/scylladb/issues/23712"),
        campaign: "hint-grace",
        checker: "acknowledged-writes",
        within: 3,
    },
    Case::of(Bug::StandInNotRead, "stand-ins", "availability", 2),
    Case::of(Bug::StandInCountsAsPrimary, "primaries", "linearizable", 3),
    Case::of(Bug::SpeculativeCountsTwice, "speculative", "linearizable", 3),
    Case::of(Bug::ExchangeMergesAllEntries, "dot-log", "convergence", 3),
    Case::of(Bug::ExchangeClaimsFirstPage, "dot-pages", "convergence", 5),
    Case {
        bug: Bug::DotLogPrunedEarly,
        seen_in: "PortOS",
        source: Some("https://github.com/atomantic/PortOS/issues/1077"),
        campaign: "dot-log",
        checker: "convergence",
        within: 3,
    },
    Case::of(Bug::LogGoneUnnoticed, "dot-log", "convergence", 3),
    Case::of(Bug::StripWithoutFill, "siblings", "convergence", 2),
    Case::of(Bug::ClockBeforeFill, "sets", "set", 2),
    Case {
        bug: Bug::CounterReused,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/issues/679"),
        campaign: "sets",
        checker: "convergence",
        within: 2,
    },
    Case::of(Bug::EmptyContainerRemovedEarly, "removed", "convergence", 2),
    Case::of(Bug::MerklePageEndSkipped, "merkle-pages", "convergence", 2),
    Case::of(Bug::AnyWithoutHint, "any-level", "acknowledged-writes", 3),
    Case::of(Bug::ReadPrimariesIgnored, "primaries", "linearizable", 3),
    Case {
        bug: Bug::ContextIgnored,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_kv/pull/746"),
        campaign: "seen-writes",
        checker: "availability",
        within: 2,
    },
    Case::of(Bug::DeletesNotHinted, "hints", "convergence", 3),
    Case { bug: Bug::LateNotHinted, seen_in: "-", source: None, campaign: "hints", checker: "convergence", within: 3 },
    Case {
        bug: Bug::StandInNeverHandsOver,
        seen_in: "Riak",
        source: Some("https://github.com/basho/riak_core/issues/154"),
        campaign: "sloppy",
        checker: "acknowledged-writes",
        within: 4,
    },
    Case::of(Bug::WalkNeverEnds, "steady-trees", "gossip-cost", 2),
    Case::of(Bug::LostNeighbourStaysEager, "tree-costs", "gossip-cost", 2),
    Case::of(Bug::RejoinOnEachLoss, "tree-costs", "gossip-cost", 2),
    Case::of(Bug::RumorNeverRemoved, "rumors", "gossip-cost", 2),
    Case::of(Bug::RemovedRumorReturns, "rumors", "gossip-cost", 2),
    Case::of(Bug::FailureMarkOutlives, "failure-marks", "convergence", 2),
    Case::of(Bug::OptionTieByArrival, "option-ties", "convergence", 8),
    Case::of(Bug::RootsCountRecords, "stale-options", "convergence", 3),
    Case::of(Bug::GraftNotAnswered, "broadcast-trees", "broadcast", 3),
    Case::of(Bug::AnnouncementNotSent, "broadcast-trees", "broadcast", 3),
    Case::of(Bug::LazyNeighbourPushed, "steady-trees", "gossip-cost", 2),
    Case::of(Bug::PruneNotSent, "one-sender", "gossip-cost", 2),
    Case::of(Bug::LeavesTooEarly, "hand-overs", "linearizable", 3),
    Case::of(Bug::JoinServesUnsure, "slow-joins", "linearizable", 3),
    Case::of(Bug::PendingNotWritten, "busy-joins", "availability", 2),
    Case::of(Bug::PendingCounts, "slow-joins", "linearizable", 2),
    Case::of(Bug::UnsureAcknowledges, "slow-joins", "linearizable", 5),
    Case::of(Bug::ClockKeptForGained, "ring-siblings", "removals", 3),
    Case::of(Bug::DropsTooEarly, "single-copies", "linearizable", 4),
    Case::of(Bug::LeavesWithKept, "leaving-keepers", "acknowledged-writes", 3),
    Case::of(Bug::KeptNotAwaited, "full-queues", "set", 3),
    Case::of(Bug::KeptNewsNotCompared, "full-queues", "set", 3),
    Case::of(Bug::ExpiredTombstoneSpread, "expired-tombstones", "limits", 2),
    Case::of(Bug::SenderStaysLazy, "crossing-prunes", "limits", 3),
    Case::of(Bug::DisconnectNamesNobody, "crowded-joins", "limits", 2),
    Case::of(Bug::JoinStaysWithContact, "crowded-joins", "limits", 2),
    Case::of(Bug::OtherViewServed, "stale-views", "limits", 5),
    Case::of(Bug::CollectedMemberRevived, "departures", "limits", 3),
    Case::of(Bug::StateMovesBackward, "departures", "limits", 8),
    Case::of(Bug::ForeignIncarnation, "failure-marks", "limits", 3),
    Case::of(Bug::IncarnationNotDurable, "failure-marks", "limits", 3),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_has_one_case_with_a_known_campaign_and_checker() {
        for bug in Bug::ALL {
            let cases = CASES.iter().filter(|case| case.bug == bug).count();
            assert_eq!(cases, 1, "{}", bug.name());
            let Some(&Case { campaign, checker, within, .. }) = case(bug) else { continue };
            let campaign = hearsay_plan::campaign::load(campaign).expect("a campaign that ships");
            let is_limited = checker == hearsay_workloads::LIMITS && !campaign.limits.is_empty();
            assert!(
                is_limited || campaign.expect.contains_key(checker),
                "{}: {checker} does not judge there",
                bug.name()
            );
            assert!((1..=10).contains(&within), "{}", bug.name());
        }
    }
}
