package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"path/filepath"
	"sync"
	"time"
)

var (
	errOverloaded = errors.New("the commit queue is full")
	errTooOld     = errors.New("the write is older than a purged tombstone")
	errPurged     = errors.New("tombstones were purged during the transfer")
)

// origin describes how a record reached the replica. The origin decides how the engine keeps a
// delayed record from undoing a delete whose tombstone is gone.
type origin int

const (
	// fromCoordinator is a write or a read repair. It fails if it is behind the horizon.
	fromCoordinator origin = iota
	// fromHint is skipped if it is behind the horizon.
	fromHint
	// fromTransfer was pulled from another replica and can have any age. It fails if a purge
	// happened after the request for it.
	fromTransfer
)

// mutation is a request to store records.
type mutation struct {
	records []Record
	origin  origin
	purges  uint64 // With fromTransfer, the result of purgeCount before the request.
	done    chan error
}

// memtable holds the records that are only in the log.
type memtable struct {
	rows    *rows
	bytes   int
	segment uint64 // Once the memtable is frozen, the newest segment with its records.
}

// engine is the storage of one node. A record becomes visible only after it is durable.
type engine struct {
	cfg       *config
	mutations chan *mutation
	full      chan struct{} // Signals that the memtable has reached its size.

	// The locks are taken in the order of their declaration.
	maintenance sync.Mutex // Serializes flushes and compactions.
	manifest    manifest
	lastTable   uint64

	commit sync.Mutex // Held from the admission of a record until it is in the memtable.
	log    *commitLog

	mu         sync.Mutex
	active     *memtable
	frozen     []*memtable // Oldest first.
	tables     []*table
	horizon    uint64
	purges     uint64
	trees      [partitions]Tree
	cache      *rowCache
	tombstones map[string]time.Time // When each unreleased tombstone was stored or loaded.
}

// openEngine recovers the data directory. If create is true, the directory may be empty.
func openEngine(cfg *config, create bool) (*engine, error) {
	e := &engine{
		cfg:        cfg,
		mutations:  make(chan *mutation, 4096),
		full:       make(chan struct{}, 1),
		active:     &memtable{rows: new(rows)},
		cache:      newRowCache(cfg.rowCacheKeys),
		tombstones: make(map[string]time.Time),
	}
	err := loadDocument(filepath.Join(cfg.data, manifestName), &e.manifest)
	if create && errors.Is(err, fs.ErrNotExist) {
		err = e.manifest.save(cfg.data)
	}
	if err != nil {
		return nil, err
	}
	e.horizon = e.manifest.Horizon
	if e.tables, e.lastTable, err = loadTables(cfg.data, e.manifest.Tables); err != nil {
		return nil, err
	}
	replayed := 0
	e.log, err = recoverLog(cfg.data, e.manifest.Flushed, func(r Record) {
		e.active.rows.put(r)
		e.active.bytes += r.size()
		replayed++
	})
	if err != nil {
		return nil, err
	}
	// The previous process may not have synced the end of its log. The flush rewrites those
	// records, so they are durable before any client can see them.
	if err := e.flush(); err != nil {
		return nil, fmt.Errorf("cannot flush the replayed log: %w", err)
	}
	discardSegments(cfg.data, e.manifest.Flushed)
	for p := range partitions {
		e.trees[p].Partition = p
		for _, r := range e.mergeLocked(p, true) {
			e.indexLocked(Record{Key: r.Key}, r)
		}
	}
	log.Printf("recovered %d tables and %d log records", len(e.tables), replayed)
	go e.commitLoop()
	return e, nil
}

// apply stores those records that are newer than the stored ones. After a nil result, the replica
// durably has each record or a newer one, except for skipped hints.
func (e *engine) apply(ctx context.Context, m mutation) error {
	m.done = make(chan error, 1)
	select {
	case e.mutations <- &m:
	default:
		return errOverloaded
	}
	select {
	case err := <-m.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// commitLoop commits all waiting mutations with one sync.
func (e *engine) commitLoop() {
	for first := range e.mutations {
		group := []*mutation{first}
		for len(e.mutations) > 0 && len(group) < 256 {
			group = append(group, <-e.mutations)
		}
		e.commitGroup(group)
	}
}

func (e *engine) commitGroup(group []*mutation) {
	e.commit.Lock()
	defer e.commit.Unlock()

	var waiting []*mutation
	var records []Record
	e.mu.Lock()
	for _, m := range group {
		var err error
		if m.records, err = e.admitLocked(m); err != nil || len(m.records) == 0 {
			m.done <- err
			continue
		}
		waiting = append(waiting, m)
		records = append(records, m.records...)
	}
	e.mu.Unlock()
	if len(waiting) == 0 {
		return
	}

	err := e.log.append(records)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, m := range waiting {
		if err == nil {
			for _, r := range m.records {
				e.insertLocked(r, m.origin)
			}
		}
		m.done <- err
	}
	if e.active.bytes >= e.cfg.memtableBytes {
		select {
		case e.full <- struct{}{}:
		default:
		}
	}
}

// admitLocked returns the records of a mutation that must be stored.
func (e *engine) admitLocked(m *mutation) ([]Record, error) {
	if m.origin == fromTransfer && m.purges != e.purges {
		return nil, errPurged
	}
	var admitted []Record
	for _, r := range m.records {
		stored := e.lookupLocked(r.Key).Version
		if !r.Version.newerThan(stored) {
			continue
		}
		if stored.Kind != kindValue && r.Version.Kind == kindValue &&
			r.Version.Timestamp <= e.horizon {
			// A purged tombstone may have covered this value. If none did, anti-entropy
			// brings the value from another replica. An older stored tombstone proves nothing,
			// because it may also have arrived after the purge.
			if m.origin == fromCoordinator {
				return nil, errTooOld
			}
			if m.origin == fromHint && !bugHintOutlivesTombstone.active() {
				continue
			}
		}
		admitted = append(admitted, r)
	}
	return admitted, nil
}

func (e *engine) insertLocked(r Record, from origin) {
	old := e.lookupLocked(r.Key)
	if !r.Version.newerThan(old.Version) {
		return
	}
	e.active.rows.put(r)
	e.active.bytes += r.size()
	e.indexLocked(old, r)
	if from == fromTransfer && bugCacheKeptAfterRepair.active() {
		return
	}
	e.cache.invalidate(r.Key)
}

// indexLocked updates the Merkle tree and the tombstone index after a key has changed.
func (e *engine) indexLocked(old, current Record) {
	tree := &e.trees[partitionOf(current.Key)]
	tree.toggle(old)
	tree.toggle(current)
	if current.Version.Kind == kindTombstone {
		e.tombstones[current.Key] = time.Now()
	} else {
		delete(e.tombstones, current.Key)
	}
}

// eachSourceLocked visits the tables, and optionally the memtables.
func (e *engine) eachSourceLocked(memtables bool, visit func(*rows)) {
	for _, t := range e.tables {
		visit(t.rows)
	}
	if memtables {
		for _, m := range e.frozen {
			visit(m.rows)
		}
		visit(e.active.rows)
	}
}

// lookupLocked returns the newest record of a key, without using the cache.
func (e *engine) lookupLocked(key string) Record {
	newest, p := Record{Key: key}, partitionOf(key)
	e.eachSourceLocked(true, func(source *rows) {
		if r := source[p][key]; r.Version.newerThan(newest.Version) {
			newest = r
		}
	})
	return newest
}

// mergeLocked returns the newest record of every key in a partition.
func (e *engine) mergeLocked(p int, memtables bool) map[string]Record {
	merged := make(map[string]Record)
	e.eachSourceLocked(memtables, func(source *rows) {
		for key, r := range source[p] {
			if r.Version.newerThan(merged[key].Version) {
				merged[key] = r
			}
		}
	})
	return merged
}

// get returns the newest record of a key, and the horizon at the same instant.
func (e *engine) get(key string) (Record, uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, ok := e.cache.get(key)
	if !ok {
		r = e.lookupLocked(key)
		e.cache.add(r)
	}
	return r, e.horizon
}

// peek is get for background work, which must not evict the keys of clients from the cache.
func (e *engine) peek(key string) Record {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lookupLocked(key)
}

// scan returns the records of a partition, and the horizon at the same instant.
func (e *engine) scan(p int, memtables bool) (map[string]Record, uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mergeLocked(p, memtables), e.horizon
}

func (e *engine) tree(p int) *Tree {
	e.mu.Lock()
	defer e.mu.Unlock()
	return new(e.trees[p])
}

func (e *engine) purgeCount() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.purges
}

// oldTombstones returns the unreleased tombstones that are due, given their key and age.
func (e *engine) oldTombstones(due func(key string, age time.Duration) bool) []Record {
	e.mu.Lock()
	defer e.mu.Unlock()
	var records []Record
	for key, stored := range e.tombstones {
		if due(key, time.Since(stored)) {
			records = append(records, e.lookupLocked(key))
		}
	}
	return records
}

// statistics returns the engine's part of `tidekv status`.
func (e *engine) statistics() map[string]int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return map[string]int{
		"tables":         len(e.tables),
		"memtable_bytes": e.active.bytes,
		"tombstones":     len(e.tombstones),
	}
}
