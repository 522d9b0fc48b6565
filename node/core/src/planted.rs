//! Planted bugs: bugs from real systems that can be enabled one at a time, to verify that the
//! checkers detect them.
//!
//! They exist only with the cargo feature `planted-bugs`. Without it, [`Planted`] is empty and
//! `planted!` is `false`, so the program contains no trace of them.
//!
//! Each bug consists of a `planted!` expression at the faulty code and an entry in `bugs!`. The
//! harness's catalog lists the system that had the bug and the campaign that must find it.

/// The planted bug of a replica, if any. It is chosen at boot and copied to the components that
/// check it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Planted {
    #[cfg(feature = "planted-bugs")]
    pub(crate) bug: Option<Bug>,
}

#[cfg(feature = "planted-bugs")]
impl Planted {
    /// No bug.
    pub const NONE: Planted = Planted { bug: None };

    /// Plants `bug`.
    pub const fn of(bug: Bug) -> Planted {
        Planted { bug: Some(bug) }
    }

    /// Returns the bug called `name`, or `None` if this build has no such bug.
    pub fn named(name: &str) -> Option<Planted> {
        Bug::every().find(|bug| bug.name() == name).map(Planted::of)
    }

    /// Returns whether `bug` is planted.
    pub fn is(self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }
}

#[cfg(not(feature = "planted-bugs"))]
impl Planted {
    /// No bug.
    pub const NONE: Planted = Planted {};

    /// Returns the bug called `name`, or `None` if this build has no such bug.
    pub fn named(_name: &str) -> Option<Planted> {
        None
    }
}

/// Evaluates to whether the given `Planted` value enables the named bug.
#[cfg(not(feature = "planted-bugs"))]
#[macro_export]
macro_rules! planted {
    ($planted:expr, $bug:ident) => {{
        let _ = $planted;
        false
    }};
}

/// Evaluates to whether the given `Planted` value enables the named bug.
#[cfg(feature = "planted-bugs")]
#[macro_export]
macro_rules! planted {
    ($planted:expr, $bug:ident) => {
        $planted.is($crate::Bug::$bug)
    };
}

/// Declares [`Bug`] from a list of variants, each with its description and name. A campaign finds each bug before the
/// semicolon. The others have a test in `tests/schedules` instead.
#[cfg(feature = "planted-bugs")]
macro_rules! bugs {
    ($($(#[doc = $meaning:literal])+ $bug:ident = $name:literal,)+ ;
     $(#[doc = $rare_meaning:literal] $rare:ident = $rare_name:literal,)+) => {
        /// Bugs that can be planted.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Bug {
            $($(#[doc = $meaning])+ $bug,)+
            $(#[doc = $rare_meaning] $rare,)+
        }

        impl Bug {
            /// Every bug that a campaign finds.
            pub const ALL: &[Bug] = &[$(Bug::$bug,)+];

            /// Returns [`Bug::ALL`], followed by the bugs that need the schedule search.
            pub fn every() -> impl Iterator<Item = Bug> {
                Bug::ALL.iter().copied().chain([$(Bug::$rare,)+])
            }

            /// Returns the name used on command lines and in reports.
            pub fn name(self) -> &'static str {
                match self { $(Bug::$bug => $name,)+ $(Bug::$rare => $rare_name,)+ }
            }

            /// Returns a description of the bug, without a final period.
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Bug::$bug => concat!($($meaning),+).trim_ascii(),)+
                    $(Bug::$rare => $rare_meaning.trim_ascii(),)+
                }
            }
        }
    };
}

#[cfg(feature = "planted-bugs")]
bugs! {
    /// a node replies before the state that it reports is on disk
    AcknowledgeBeforeDurable = "acknowledge-before-durable",
    /// an overwrite updates memory but is never written to disk
    UpdateNotLogged = "update-not-logged",
    /// a restarted node does not load tombstones from its disk
    RestartForgetsTombstones = "restart-forgets-tombstones",
    /// a restarted node takes timestamps from the newest one in its store instead of from its clock
    RestartReusesStamps = "restart-reuses-stamps",
    /// a replica acknowledges a write that it dropped under load
    DroppedButAcknowledged = "dropped-but-acknowledged",
    /// a coordinator counts its own copy of a write twice
    ReplicaCountedTwice = "replica-counted-twice",
    /// a replica that is marked down counts toward a write's consistency level
    DeadReplicaCounts = "dead-replica-counts",
    /// a write that timed out is reported as failed
    TimeoutReportedAsFailed = "timeout-reported-as-failed",
    /// a write that timed out is retried with a new timestamp
    RetryRestamped = "retry-restamped",
    /// a delete reuses the timestamp of the value that it deletes, and loses the tie
    DeleteKeepsStamp = "delete-keeps-stamp",
    /// timestamps have millisecond precision, and a tie goes to the version that arrives last
    TieBrokenByArrival = "tie-broken-by-arrival",
    /// a digest mismatch is ignored, and the only full response is returned
    DigestMismatchIgnored = "digest-mismatch-ignored",
    /// a replica does not recompute its stored digest when the value is overwritten
    StaleDigest = "stale-digest",
    /// digests cover the value but not its timestamp
    DigestWithoutStamp = "digest-without-stamp",
    /// a read returns the oldest version when the replicas disagree
    OldestWins = "oldest-wins",
    /// blocking read repair replies to the client before it repairs
    RepairAfterAnswer = "repair-after-answer",
    /// a read that times out returns the result of the replicas that did respond
    DowngradedRead = "downgraded-read",
    /// the Merkle tree is not updated on a delete
    MerkleMissesDeletes = "merkle-misses-deletes",
    /// a Merkle exchange never compares the last child of a tree node
    MerkleLastChildSkipped = "merkle-last-child-skipped",
    /// versions received in a Merkle exchange are not merged
    ExchangeMergesNothing = "exchange-merges-nothing",
    /// the tombstone grace period is interpreted as nanoseconds
    TombstoneDroppedEarly = "tombstone-dropped-early",
    /// a node that lost its disk serves reads before it has caught up
    EmptyNodeAnswers = "empty-node-answers",
    /// a node that was once marked down is never used again
    DeadForEver = "dead-for-ever",
    /// a duplicate broadcast is delivered again
    BroadcastDeliveredTwice = "broadcast-delivered-twice",
    /// a node never starts a digest exchange
    ExchangeNeverStarted = "exchange-never-started",
    /// a node never stops spreading a rumor
    RumorNeverRemoved = "rumor-never-removed",
    /// a removed rumor becomes hot again when it is received again
    RemovedRumorReturns = "removed-rumor-returns",
    /// the sender of a duplicate is made a lazy peer but is not sent a prune message
    PruneNotSent = "prune-not-sent",
    /// a lazy link stays lazy after it delivers a new broadcast
    SenderStaysLazy = "sender-stays-lazy",
    /// a node never requests a broadcast that was announced to it but did not arrive
    MissingWithoutTimer = "missing-without-timer",
    /// a new neighbor is not informed of recent broadcasts
    NewNeighbourHearsNothing = "new-neighbour-hears-nothing",
    /// a neighbor whose link failed stays in the broadcast tree
    LostNeighbourStaysEager = "lost-neighbour-stays-eager",
    /// a node replaces every lost neighbor with a high-priority request, which evicts another node
    RejoinOnEachLoss = "rejoin-on-each-loss",
    /// a node that is evicted from an active view is not referred to another peer
    DisconnectNamesNobody = "disconnect-names-nobody",
    /// a contact node does not forward a join to other nodes
    JoinStaysWithContact = "join-stays-with-contact",
    /// a random walk ignores its remaining hop count
    WalkNeverEnds = "walk-never-ends",
    /// a peer whose link failed is never retried
    LostPeersForgotten = "lost-peers-forgotten",
    /// a hint is removed when it is sent instead of when its target has stored it durably
    HintRemovedUnsent = "hint-removed-unsent",
    /// the acknowledgment of a hint removes a newer hint that arrived in the meantime
    HintAckRemovesNewer = "hint-ack-removes-newer",
    /// a second hint for a key does not replace the first
    HintKeepsOldest = "hint-keeps-oldest",
    /// a hint counts toward every consistency level
    HintCounts = "hint-counts",
    /// a hint is delivered even after it has expired
    ExpiredHintSent = "expired-hint-sent",
    /// reads ignore the writes that a fallback replica accepted
    StandInNotRead = "stand-in-not-read",
    /// a fallback replica counts as a primary replica of the key
    StandInCountsAsPrimary = "stand-in-counts-as-primary",
    /// read repair spreads expired tombstones
    ExpiredTombstoneSpread = "expired-tombstone-spread",
    /// a replica's response counts twice after a speculative retry
    SpeculativeCountsTwice = "speculative-counts-twice",
    /// keys that a replica omitted from a scan page because of the limit are treated as absent
    NoShortReadProtection = "no-short-read-protection",
    /// an exchange merges the peer's entire clock instead of only the peer's own entry
    ExchangeMergesAllEntries = "exchange-merges-all-entries",
    /// an exchange records all of the peer's dots as seen after the first of several pages
    ExchangeClaimsFirstPage = "exchange-claims-first-page",
    /// a dot is pruned from the log as soon as one replica is known to have it
    DotLogPrunedEarly = "dot-log-pruned-early",
    /// a peer is served from a dot log that no longer contains the dots that it is missing
    LogGoneUnnoticed = "log-gone-unnoticed",
    /// a container's causal context is stripped against the node clock and never filled in again
    StripWithoutFill = "strip-without-fill",
    /// a dot is added to the node clock before the stored container is filled from that clock
    ClockBeforeFill = "clock-before-fill",
    /// a node whose disk was lost or restored keeps its actor ID and repeats its dots
    CounterReused = "counter-reused",
    /// a write overwrites all siblings, including those that its client has not seen
    SiblingsDropped = "siblings-dropped",
    /// a container without values is removed while its version vector is still needed
    EmptyContainerRemovedEarly = "empty-container-removed-early",
    /// a joining node serves its ranges before it has synchronized them
    JoinServesUnsure = "join-serves-unsure",
    /// writes are not sent to the pending owners of the key
    PendingNotWritten = "pending-not-written",
    /// a leaving node exits before the new owners of its ranges have received them
    LeavesTooEarly = "leaves-too-early",
    /// a node leaves without delivering the hints that it holds for other nodes
    LeavesWithKept = "leaves-with-kept",
    /// after a ring change, a node claims to have seen all writes before hints for it are delivered
    KeptNotAwaited = "kept-not-awaited",
    /// a hint that arrives after a node was compared with its peers does not restart the comparison
    KeptNewsNotCompared = "kept-news-not-compared",
    /// a former owner drops its keys as soon as a new owner starts to enter the ring
    DropsTooEarly = "drops-too-early",
    /// the acknowledgment of a pending owner counts as that of a current owner
    PendingCounts = "pending-counts",
    /// a replica executes requests from coordinators that have a different view of the ring
    OtherViewServed = "other-view-served",
    /// a new owner acknowledges writes before it has synchronized their range
    UnsureAcknowledges = "unsure-acknowledges",
    /// under dcc, a node that gains ranges assumes that its existing clock covers them too
    ClockKeptForGained = "clock-kept-for-gained",
    /// a member that left and was garbage-collected returns when a peer still lists it
    CollectedMemberRevived = "collected-member-revived",
    /// of two states of a member in the same incarnation, the last to arrive wins
    StateMovesBackward = "state-moves-backward",
    /// a member stays marked as failed after it has raised its incarnation number
    FailureMarkOutlives = "failure-mark-outlives",
    /// each node resolves concurrent changes to an option in favor of the last to arrive
    OptionTieByArrival = "option-tie-by-arrival",
    /// all options share one version number, and any update that does not exceed it is discarded
    OptionsShareAVersion = "options-share-a-version",
    /// nodes compare the number of their metadata records instead of the contents
    RootsCountRecords = "roots-count-records",
    /// when records are split across several messages, the last message is not sent
    SplitDropsTail = "split-drops-tail",
    /// a node raises the incarnation number of another member when it hears from that member again
    ForeignIncarnation = "foreign-incarnation",
    /// a raised incarnation number is announced but not written to disk
    IncarnationNotDurable = "incarnation-not-durable",
    /// a node does not refute reports that it has failed
    FailureNotRefuted = "failure-not-refuted",
    /// metadata digests are never exchanged
    MetadataNeverExchanged = "metadata-never-exchanged",
    /// options are stored only in memory
    OptionsNotDurable = "options-not-durable",
    /// keys after the end of a page of a Merkle leaf are never compared
    MerklePageEndSkipped = "merkle-page-end-skipped",
    /// a write at level any is acknowledged although there was no space for its hint
    AnyWithoutHint = "any-without-hint",
    /// fallback replicas serve a read that requires primary replicas
    ReadPrimariesIgnored = "read-primaries-ignored",
    /// the causal context of a write is ignored, so the write replaces none of the values that it saw
    ContextIgnored = "context-ignored",
    /// a container stored as a hint omits the causal context of its write
    HintWithoutContext = "hint-without-context",
    /// no hint is stored for a delete
    DeletesNotHinted = "deletes-not-hinted",
    /// no hint is stored for a replica that is slow to respond but not marked down
    LateNotHinted = "late-not-hinted",
    /// a fallback replica never hands off the writes that it accepted
    StandInNeverHandsOver = "stand-in-never-hands-over",
    /// a node that receives a graft makes the link eager but does not send the missing broadcast
    GraftNotAnswered = "graft-not-answered",
    /// broadcasts are never announced to lazy neighbors
    AnnouncementNotSent = "announcement-not-sent",
    /// new broadcasts are also pushed to lazy neighbors
    LazyNeighbourPushed = "lazy-neighbour-pushed",
    /// the coded symbols of rateless reconciliation are not updated on a delete
    SymbolsMissDeletes = "symbols-miss-deletes",
    /// the coded symbols of rateless reconciliation are not rebuilt when the ranges change
    SymbolsNotRebuilt = "symbols-not-rebuilt",
    /// a difference that rateless reconciliation cannot decode is not passed to the Merkle exchange
    RatelessFallbackSkipped = "rateless-fallback-skipped",
    /// a replaced node that returns exits without handing over the writes that it acknowledged
    EvictedKeepsWrites = "evicted-keeps-writes",
    /// a restarted node keeps the actor ID of its store, so that a restored node repeats its dots
    RestoreRepeatsDots = "restore-repeats-dots",
    /// acknowledgments from other zones count toward a write at local-quorum
    RemoteAckCounts = "remote-ack-counts",
    /// a read at local-quorum uses other zones if its own zone has too few replicas
    LocalReadLeavesZone = "local-read-leaves-zone",
    /// each-quorum ignores a zone whose nodes are all marked down
    EachQuorumSkipsZone = "each-quorum-skips-zone",
    /// a node keeps dialing the outdated address that the name of a peer once had
    NameResolvedOnce = "name-resolved-once",
    // Later bugs that a campaign finds.
    /// a node that is asked for an indirect probe acknowledges it without probing the target
    HelperAnswersProbe = "helper-answers-probe",
    /// an interrupted transfer resumes after its unfinished ranges instead of after its last key
    TransferResumesTooLate = "transfer-resumes-too-late",
    /// the duplicate filter of a long transfer mistakes one new key for a known key
    TransferDropsOneKey = "transfer-drops-one-key",
    /// the position of a value in a large page wraps around, so a key gets the value of another key
    PagePositionWraps = "page-position-wraps",
    ;
    /// a coordinator counts the acknowledgment of a replica that has since lost its disk
    ForgottenAckCounts = "forgotten-ack-counts",
    /// a node is ready after a lost disk although a sloppy write has only one copy left
    FallbacksNotAwaited = "fallbacks-not-awaited",
    /// nodes that accepted their leaves at the same time all leave, however few members remain
    LeavesNotOrdered = "leaves-not-ordered",
    /// a restored node chooses the epoch of its actor by its wall clock alone
    EpochFromClock = "epoch-from-clock",
    /// a leaving node passes a fallback copy to the node that has the only other copy
    TransferMergesCopies = "transfer-merges-copies",
    /// a hint is delivered to a former owner that has already handed over its range
    HintToFormerOwner = "hint-to-former-owner",
    /// a joining node drops a range that it has served when another node enters the same range
    InterimOwnerDrops = "interim-owner-drops",
    /// a node removes a member without the consent of the other members
    RemovalsNotOrdered = "removals-not-ordered",
    /// a replaced node gives a new dot to a write that a member may already have
    SharedValueRenamed = "shared-value-renamed",
    /// under dcc, a new or emptied replica is ready before it knows the deletes of its ranges
    DeletesNotLearned = "deletes-not-learned",
    /// a replacement waits for the unfinished ring change of its dead predecessor
    DeadMemberBlocksRing = "dead-member-blocks-ring",
    /// under dcc without scheduled exchanges, a store does not settle after a ring change
    SettlesOnlyOnSchedule = "settles-only-on-schedule",
    /// an evicted node cannot hand over its values while a leave waits for another node to join
    WaitingLeaveBlocksHandover = "waiting-leave-blocks-handover",
    /// with one replica of each key, a member that missed a departure never learns of it
    DepartureNotSpread = "departure-not-spread",
    /// under dcc, a restored node applies a quorum write before a peer has confirmed its ring
    WritesInOutdatedRing = "writes-in-outdated-ring",
    /// under dcc, a write that waited for an epoch is stored as a hint although it is refused
    RefusedWriteStored = "refused-write-stored",
    /// a node exits when only one member knows that it has left
    DepartureOnOneDisk = "departure-on-one-disk",
    /// a repair omits the neighbors of which its node learns in the meantime
    RepairKeepsOldRing = "repair-keeps-old-ring",
    /// under dcc, a node that has lost its disk lets a joining node confirm its ring and its epoch
    EpochFromNewcomer = "epoch-from-newcomer",
    /// after a lost disk, a node is ready without the ranges that it is still handing over
    FormerRangesNotRefilled = "former-ranges-not-refilled",
    /// the full dot log of a restored node repeats a mark, so a peer skips a necessary comparison
    RestoreRepeatsMarks = "restore-repeats-marks",
}

#[cfg(all(test, feature = "planted-bugs"))]
mod tests {
    use super::*;

    #[test]
    fn each_name_identifies_one_bug() {
        for bug in Bug::every() {
            assert!(Planted::named(bug.name()).is_some_and(|planted| planted.is(bug)));
            assert!(bug.name().bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-'), "{}", bug.name());
            assert!(!bug.meaning().starts_with(' ') && !bug.meaning().ends_with(['.', ' ']), "{}", bug.meaning());
        }
        assert_eq!(Planted::named("no-such"), None);
    }
}
