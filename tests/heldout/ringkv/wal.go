package main

import (
	"errors"
	"fmt"
	"log"
	"os"
)

// A Log is the write-ahead log: numbered segments, of which only the last one grows. A segment is
// synced before the next one is created. A Log is not safe for concurrent use.
type Log struct {
	dir    Dir
	limit  int // The size at which a segment ends.
	file   *os.File
	number int
	size   int // The bytes in the last segment.
	total  int // The bytes since the last snapshot.
}

// openLog replays the segments from the number first on, and prepares the last one for appends.
func openLog(dir Dir, first, limit int, visit func(Entry)) (*Log, error) {
	l := &Log{dir: dir, limit: limit, number: first}
	numbers, err := dir.list(segmentSuffix)
	if err != nil {
		return nil, err
	}
	entryLimit := maxEntryBytes
	if bug == bugReplayLimitTooLow {
		entryLimit = 32 * kib
	}
	var tail, buffer []byte
	intact := false // The last segment exists, and ends with a complete record.
	for i, number := range numbers {
		if number < first {
			continue
		}
		data, err := os.ReadFile(dir.path(numbered(number, segmentSuffix)))
		if err != nil {
			return nil, err
		}
		if bug == bugReplayBufferReused {
			buffer = append(buffer[:0], data...)
			data = buffer
		}
		valid := readRecords(data, entryLimit, visit)
		if valid < len(data) {
			if i < len(numbers)-1 {
				return nil, fmt.Errorf("segment %d is corrupt at offset %d", number, valid)
			}
			log.Printf("segment %d ends with %d incomplete bytes", number, len(data)-valid)
		}
		l.number, l.total, tail = number, l.total+valid, data[:valid]
		intact = valid == len(data)
		if bug == bugTornTailKept {
			tail = data
		}
	}

	// The last segment may have records that are only in the page cache. After a failed sync, their
	// pages are even marked clean. Writing a new copy makes the replayed records durable.
	name := numbered(l.number, segmentSuffix)
	if bug == bugTailRewrittenInPlace {
		err = errors.Join(dir.writeSynced(name, tail), dir.sync())
	} else if bug != bugReplayedTailNotSynced || !intact {
		err = dir.replace(name, tail)
	}
	if err != nil {
		return nil, err
	}
	l.size = len(tail)
	l.file, err = os.OpenFile(dir.path(name), os.O_WRONLY|os.O_APPEND, 0)
	return l, err
}

// append writes the records and syncs them.
func (l *Log) append(records []byte) error {
	if l.size >= l.limit {
		if err := l.roll(); err != nil {
			return err
		}
	}
	if _, err := l.file.Write(records); err != nil {
		return err
	}
	l.size += len(records)
	l.total += len(records)
	err := l.file.Sync()
	if err != nil && bug == bugSyncRetried {
		err = l.file.Sync()
	}
	return err
}

// roll starts the next segment.
func (l *Log) roll() error {
	if err := l.file.Close(); err != nil {
		return err
	}
	path := l.dir.path(numbered(l.number+1, segmentSuffix))
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	l.file, l.number, l.size = file, l.number+1, 0
	if bug == bugSegmentEntryNotSynced {
		return nil
	}
	return l.dir.sync()
}
