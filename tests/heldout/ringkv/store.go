package main

import (
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A Store is the durable table of one node. An entry becomes visible only after its sync.
type Store struct {
	Table
	settings *Settings
	dir      Dir
	commits  chan commit
	closed   atomic.Bool // Only bugClosedStoreAcknowledges closes the store.

	// logMu is held from the append of a batch until the table has its entries.
	logMu sync.Mutex
	log   *Log

	compactMu    sync.Mutex
	compactDue   chan struct{}
	snapshotSize atomic.Int64
}

type commit struct {
	entries []Entry
	done    chan struct{}
}

func openStore(settings *Settings) (*Store, error) {
	s := &Store{
		settings:   settings,
		dir:        Dir(settings.Data),
		commits:    make(chan commit, 256),
		compactDue: make(chan struct{}, 1),
	}
	if err := os.MkdirAll(settings.Data, 0o755); err != nil {
		return nil, err
	}
	// The previous process may have ended between a rename and the sync of the directory.
	if err := s.dir.sync(); err != nil {
		return nil, err
	}
	if bug == bugServesDuringRecovery {
		s.compactMu.Lock()
		go func() {
			defer s.compactMu.Unlock()
			mustPersist(s.start())
		}()
		return s, nil
	}
	return s, s.start()
}

// start recovers the table from the disk, and then begins to commit writes.
func (s *Store) start() error {
	first, err := s.loadSnapshot()
	if err != nil {
		return err
	}
	replay := s.merge
	if bug == bugReplayIgnoresVersions {
		replay = s.overwrite
	}
	if s.log, err = openLog(s.dir, first, s.settings.SegmentBytes, replay); err != nil {
		return err
	}
	log.Printf("recovered %d keys", s.count())
	go s.commitLoop()
	go s.compactLoop()
	return nil
}

// apply returns once each entry, or a newer version of its key, is durable and visible.
func (s *Store) apply(entries ...Entry) {
	c := commit{done: make(chan struct{})}
	for _, entry := range entries {
		if entry.Version.after(s.get(entry.Key).Version) {
			c.entries = append(c.entries, entry)
		}
	}
	if len(c.entries) > 0 && !s.closed.Load() {
		s.commits <- c
		<-c.done
	}
}

// commitLoop syncs all waiting commits together.
func (s *Store) commitLoop() {
	for first := range s.commits {
		time.Sleep(s.settings.CommitDelay)
		batch := []commit{first}
		for range len(s.commits) {
			batch = append(batch, <-s.commits)
		}
		s.commitBatch(batch)
	}
}

func (s *Store) commitBatch(batch []commit) {
	var records []byte
	for _, c := range batch {
		for _, entry := range c.entries {
			records = appendRecord(records, entry)
			if bug == bugVisibleBeforeSync {
				s.merge(entry)
			}
		}
	}
	s.logMu.Lock()
	defer s.logMu.Unlock()
	err := s.log.append(records)
	if err != nil && bug == bugBatchErrorLost {
		for _, follower := range batch[1:] {
			close(follower.done)
		}
		time.Sleep(exitDelay)
	}
	mustPersist(err)
	for _, c := range batch {
		for _, entry := range c.entries {
			s.merge(entry)
		}
		close(c.done)
	}
	if s.logIsLong() {
		select {
		case s.compactDue <- struct{}{}:
		default:
		}
	}
}
