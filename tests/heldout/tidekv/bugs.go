package main

import "fmt"

// Do not read this file, or the uses of its constants, while you work on how Hearsay finds bugs.

// bugID names one of the seeded bugs in BUGS.md.
type bugID string

const (
	noBug bugID = "none"

	bugCacheKeptAfterRepair  bugID = "h01"
	bugSegmentNumberReused   bugID = "h02"
	bugPendingReplicaCounts  bugID = "h03"
	bugClientRetriesWrites   bugID = "h04"
	bugRepairSkipsTombstones bugID = "h05"
	bugTableNotSynced        bugID = "h06"
	bugReadRepairNotAwaited  bugID = "h07"
	bugHintOutlivesTombstone bugID = "h08"
	bugRefillNotResumed      bugID = "h09"
	bugTimestampTies         bugID = "h10"
	bugPurgeIgnoresOverlap   bugID = "h11"
	bugStreamIDReused        bugID = "h12"
	bugFailedFlushDropsLog   bugID = "h13"
	bugRepairSlotLeaks       bugID = "h14"
	bugTornHintIsFatal       bugID = "h15"
	bugStreamSkipsMemtable   bugID = "h16"
)

const bugCount = 16

// selectedBug is set once, before any goroutine starts.
var selectedBug = noBug

// active reports whether this process runs with the bug.
func (b bugID) active() bool { return b == selectedBug }

// selectBug parses the value of --bug.
func selectBug(name string) error {
	valid := name == string(noBug)
	for i := 1; i <= bugCount; i++ {
		valid = valid || name == fmt.Sprintf("h%02d", i)
	}
	if !valid {
		return fmt.Errorf("expected none, or h01 to h%02d", bugCount)
	}
	selectedBug = bugID(name)
	return nil
}
