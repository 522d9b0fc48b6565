package main

import (
	"fmt"
	"log"
	"os"
	"time"
)

// A snapshot with the number N has the effect of all segments below N. It may have later entries
// too, which is harmless because merging an entry twice changes nothing.

// loadSnapshot reads the newest snapshot, and returns the number of the first segment to replay.
func (s *Store) loadSnapshot() (int, error) {
	numbers, err := s.dir.list(snapshotSuffix)
	if err != nil || len(numbers) == 0 {
		return 0, err
	}
	number := numbers[len(numbers)-1]
	data, err := os.ReadFile(s.dir.path(numbered(number, snapshotSuffix)))
	if err != nil {
		return 0, err
	}
	if valid := readRecords(data, maxEntryBytes, s.merge); valid < len(data) {
		return 0, fmt.Errorf("snapshot %d is corrupt at offset %d", number, valid)
	}
	s.snapshotSize.Store(int64(len(data)))
	return number, nil
}

// logIsLong reports whether a compaction is worth its cost. The caller holds logMu.
func (s *Store) logIsLong() bool {
	return s.log.total >= max(s.settings.SnapshotBytes, int(s.snapshotSize.Load())/2)
}

func (s *Store) compactLoop() {
	for range s.compactDue {
		s.logMu.Lock()
		due := s.logIsLong()
		s.logMu.Unlock()
		if due {
			s.compact()
		}
	}
}

// compact replaces the log with a snapshot. Writes continue meanwhile.
func (s *Store) compact() {
	s.compactMu.Lock()
	defer s.compactMu.Unlock()
	const temporary = "snapshot.tmp"

	var first int
	if bug != bugLateSnapshotCut {
		first = s.cutLog()
	}
	var data []byte
	expired := s.expiredTombstones()
	for p := range partitionCount {
		s.remove(p, expired)
		for _, entry := range s.entries(p) {
			data = appendRecord(data, entry)
		}
	}
	if bug == bugSnapshotNotSynced {
		mustPersist(os.WriteFile(s.dir.path(temporary), data, 0o644))
	} else {
		mustPersist(s.dir.writeSynced(temporary, data))
	}
	if bug == bugLateSnapshotCut {
		first = s.cutLog()
	}
	if bug == bugLogRemovedEarly {
		mustPersist(s.dir.removeBefore(first))
	}
	mustPersist(s.dir.install(temporary, numbered(first, snapshotSuffix)))
	mustPersist(s.dir.removeBefore(first))
	s.snapshotSize.Store(int64(len(data)))
	log.Printf("wrote snapshot %d with %d bytes", first, len(data))
}

// cutLog starts a segment and returns its number. The table reflects all earlier segments.
func (s *Store) cutLog() int {
	s.logMu.Lock()
	defer s.logMu.Unlock()
	mustPersist(s.log.roll())
	s.log.total = 0
	return s.log.number
}

// expiredTombstones returns a predicate for the tombstones whose grace period has ended.
func (s *Store) expiredTombstones() func(Entry) bool {
	grace := s.settings.TombstoneGrace.Microseconds()
	if bug == bugGraceInWrongUnit {
		grace = int64(s.settings.TombstoneGrace.Seconds())
	}
	horizon := time.Now().UnixMicro() - grace
	return func(entry Entry) bool { return entry.Deleted && entry.Version.Time < horizon }
}
