package main

import (
	"errors"
	"fmt"
)

// A bugID selects one injected bug. BUGS.md describes them.
type bugID int

const (
	noBug bugID = iota
	bugHintGetsNewVersion
	bugTornTailKept
	bugJoinerMissesWrites
	bugVersionTies
	bugLateSnapshotCut
	bugClientResendsWrite
	bugRepairSkipsTombstones
	bugSyncRetried
	bugPageSkipsEntry
	bugReadRepairErrorIgnored
	bugSegmentEntryNotSynced
	bugRefillNotResumed
	bugRequestIDReused
	bugReplayLimitTooLow
	bugCleanupIgnoresJoin
	bugGraceInWrongUnit
	bugPartialWriteRefused
	bugSnapshotNotSynced
	bugReadsCoalesced
	bugBrokenTransferComplete
	bugTransferKeepsCache
	bugReplayBufferReused
	bugJoinQuorumTooSmall
	bugClosedStoreAcknowledges
	bugTombstoneReadAsAbsent
	bugBatchErrorLost
	bugRepairSessionLeaked
	bugServesDuringRecovery
	bugFillFromOneReplica
	bugTailRewrittenInPlace
	bugVisibleBeforeSync
	bugHintKeepsOldValue
	bugLogRemovedEarly
	bugHintCountsAsReplica
	bugReplayIgnoresVersions
	bugLargeEntryEndsTransfer
	bugSeedSkipsRefill
	bugFailedRepairRemembered
	bugRefillDoesNotWait
	bugUnfilledReadAsAbsent
	bugBulkCallWaitsForever
	bugCleanupCountsTokens
	bugReplayedTailNotSynced
	bugFullHintsRefuseWrite
	bugDeleteSkipsAbsentKey
	bugRepairPeersCached
	bugWriteErrorDropped
	bugReadComparesValues
	bugCount
)

// bug is the active bug. It does not change after the flags are parsed.
var bug bugID

// String implements flag.Value.
func (b *bugID) String() string {
	if *b == noBug {
		return "none"
	}
	return fmt.Sprintf("b%02d", int(*b))
}

// Set implements flag.Value.
func (b *bugID) Set(name string) error {
	for id := range bugCount {
		if id.String() == name {
			*b = id
			return nil
		}
	}
	return errors.New("expected none, or b01 to b48")
}
