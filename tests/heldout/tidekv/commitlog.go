package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
)

const segmentSuffix = ".log"

// commitLog is a sequence of numbered segments. Each group commit is one frame, and is synced
// before the next begins, so only the last frame of a segment can be torn.
type commitLog struct {
	dir  string
	last uint64   // The number of the newest segment.
	file *os.File // The open segment, or nil if the next append creates one.
}

// append makes the records durable. After an error, they may or may not be in the log.
func (l *commitLog) append(records []Record) error {
	if l.file == nil {
		if err := l.createSegment(); err != nil {
			return err
		}
	}
	var payload []byte
	for _, r := range records {
		payload = appendRecord(payload, r)
	}
	if _, err := l.file.Write(encodeFrame(payload)); err != nil {
		// The segment may now end with a partial frame, which nothing must follow.
		l.closeSegment()
		return err
	}
	if err := l.file.Sync(); err != nil {
		// The kernel may have dropped the dirty pages, so a second sync would prove nothing.
		stopNode(err)
	}
	return nil
}

func (l *commitLog) createSegment() error {
	path := numberedPath(l.dir, l.last+1, segmentSuffix)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if err := syncDirectory(l.dir); err != nil {
		stopNode(err)
	}
	l.last++
	l.file = f
	return nil
}

// closeSegment ends the open segment, and returns the number of the newest segment.
func (l *commitLog) closeSegment() uint64 {
	if l.file != nil {
		l.file.Close()
		l.file = nil
	}
	return l.last
}

// discardSegments removes the segments up to and including a number. A segment that remains is
// harmless, because recovery skips it.
func discardSegments(dir string, through uint64) {
	numbers, err := numberedFiles(dir, segmentSuffix)
	if err != nil {
		log.Printf("cannot list the log segments: %v", err)
	}
	for _, number := range numbers {
		if number <= through {
			os.Remove(numberedPath(dir, number, segmentSuffix))
		}
	}
}

// recoverLog passes the records of all segments after flushed to replay, and opens the log.
func recoverLog(dir string, flushed uint64, replay func(Record)) (*commitLog, error) {
	numbers, err := numberedFiles(dir, segmentSuffix)
	if err != nil {
		return nil, err
	}
	l := &commitLog{dir: dir, last: flushed}
	if bugSegmentNumberReused.active() {
		l.last = 0
	}
	for _, number := range numbers {
		l.last = max(l.last, number)
		if number <= flushed {
			continue
		}
		path := numberedPath(dir, number, segmentSuffix)
		if err := replaySegment(path, replay); err != nil {
			return nil, fmt.Errorf("%s is damaged: %w", filepath.Base(path), err)
		}
	}
	return l, nil
}

func replaySegment(path string, replay func(Record)) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for len(data) > 0 {
		payload, rest, err := decodeFrame(data)
		if err != nil {
			if containsFrame(data) {
				return err
			}
			log.Printf("ignoring %d torn bytes at the end of %s", len(data), filepath.Base(path))
			return nil
		}
		records, err := decodeRecords(payload)
		if err != nil {
			return err
		}
		for _, r := range records {
			replay(r)
		}
		data = rest
	}
	return nil
}
