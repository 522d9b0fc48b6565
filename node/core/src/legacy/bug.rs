//! The list of planted bugs in release 0.1.0.

use crate::planted as current;

/// Declares [`Bug`] and its conversions from the names of its variants.
macro_rules! released_bugs {
    ($($bug:ident,)+) => {
        /// The bugs that release 0.1.0 can plant. [`crate::v2::Bug`] has all bugs.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Bug {
            $(#[doc = concat!("See [`crate::v2::Bug::", stringify!($bug), "`].")] $bug,)+
        }

        impl Bug {
            /// Every variant.
            pub const ALL: [Bug; [$(Bug::$bug),+].len()] = [$(Bug::$bug),+];

            /// The bugs that no campaign finds. The list is empty.
            pub const WITHOUT_CAMPAIGN: &[Bug] = &[];

            /// Returns the name used on command lines and in reports.
            #[inline]
            pub fn name(self) -> &'static str {
                current::Bug::from(self).name()
            }

            /// Returns a description of the bug, without a final period.
            #[inline]
            pub fn meaning(self) -> &'static str {
                current::Bug::from(self).meaning()
            }
        }

        impl current::Bug {
            /// Returns the same bug as the frozen type, if that type has it.
            #[inline]
            pub const fn frozen(self) -> Option<Bug> {
                match self {
                    $(current::Bug::$bug => Some(Bug::$bug),)+
                    _ => None,
                }
            }
        }

        impl From<Bug> for current::Bug {
            #[inline]
            fn from(bug: Bug) -> current::Bug {
                match bug { $(Bug::$bug => current::Bug::$bug,)+ }
            }
        }
    };
}

released_bugs! {
    AcknowledgeBeforeDurable, UpdateNotLogged, RestartForgetsTombstones, RestartReusesStamps,
    DroppedButAcknowledged, ReplicaCountedTwice, DeadReplicaCounts, TimeoutReportedAsFailed, RetryRestamped,
    DeleteKeepsStamp, TieBrokenByArrival, DigestMismatchIgnored, StaleDigest, DigestWithoutStamp, OldestWins,
    RepairAfterAnswer, DowngradedRead, MerkleMissesDeletes, MerkleLastChildSkipped, ExchangeMergesNothing,
    TombstoneDroppedEarly, EmptyNodeAnswers, DeadForEver, BroadcastDeliveredTwice, ExchangeNeverStarted,
    RumorNeverRemoved, RemovedRumorReturns, PruneNotSent, SenderStaysLazy, MissingWithoutTimer,
    NewNeighbourHearsNothing, LostNeighbourStaysEager, RejoinOnEachLoss, DisconnectNamesNobody,
    JoinStaysWithContact, WalkNeverEnds, LostPeersForgotten, HintRemovedUnsent, HintAckRemovesNewer,
    HintKeepsOldest, HintCounts, ExpiredHintSent, StandInNotRead, StandInCountsAsPrimary,
    ExpiredTombstoneSpread, SpeculativeCountsTwice, NoShortReadProtection, ExchangeMergesAllEntries,
    ExchangeClaimsFirstPage, DotLogPrunedEarly, LogGoneUnnoticed, StripWithoutFill, ClockBeforeFill,
    CounterReused, SiblingsDropped, EmptyContainerRemovedEarly, JoinServesUnsure, PendingNotWritten,
    LeavesTooEarly, LeavesWithKept, KeptNotAwaited, KeptNewsNotCompared, DropsTooEarly, PendingCounts,
    OtherViewServed, UnsureAcknowledges, ClockKeptForGained, CollectedMemberRevived, StateMovesBackward,
    FailureMarkOutlives, OptionTieByArrival, OptionsShareAVersion, RootsCountRecords, SplitDropsTail,
    ForeignIncarnation, IncarnationNotDurable, FailureNotRefuted, MetadataNeverExchanged, OptionsNotDurable,
    MerklePageEndSkipped, AnyWithoutHint, ReadPrimariesIgnored, ContextIgnored, HintWithoutContext,
    DeletesNotHinted, LateNotHinted, StandInNeverHandsOver, GraftNotAnswered, AnnouncementNotSent,
    LazyNeighbourPushed, SymbolsMissDeletes, SymbolsNotRebuilt, RatelessFallbackSkipped, EvictedKeepsWrites,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::legacy::planted::Planted;

    #[test]
    fn a_name_identifies_the_same_bug_in_both_types() {
        for bug in current::Bug::ALL {
            assert_eq!(Planted::named(bug.name()), bug.frozen().map(|bug| Planted(Some(bug))));
        }
    }
}
