package main

import (
	"cmp"
	"log"
	"slices"
	"time"
)

// maintenanceLoop flushes the memtable when it is full or old, and then compacts the tables.
func (e *engine) maintenanceLoop() {
	timer := time.NewTimer(e.cfg.flushInterval)
	for {
		select {
		case <-e.full:
		case <-timer.C:
		}
		if err := e.flushAndCompact(); err != nil {
			log.Printf("cannot flush or compact: %v", err)
			time.Sleep(time.Second)
			timer.Reset(0)
			continue
		}
		timer.Reset(e.cfg.flushInterval)
	}
}

// flushAndCompact flushes, and then merges the smallest tables while there are too many.
func (e *engine) flushAndCompact() error {
	if err := e.flush(); err != nil {
		return err
	}
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	for len(e.tables) > e.cfg.compactionTables {
		bySize := slices.SortedFunc(slices.Values(e.tables), func(a, b *table) int {
			return cmp.Compare(a.bytes, b.bytes)
		})
		n := e.cfg.compactionTables
		if err := e.compact(bySize[:n], bySize[n:], nil); err != nil {
			return err
		}
	}
	return nil
}

// compactAll flushes, and merges all tables into one. It also drops the partitions for which
// drop, which may be nil, returns true.
func (e *engine) compactAll(drop func(partition int) bool) error {
	if err := e.flush(); err != nil {
		return err
	}
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	if len(e.tables) == 0 {
		return nil
	}
	return e.compact(e.tables, nil, drop)
}

// flush writes all memtables to tables. A memtable whose flush fails stays frozen, and the next
// flush begins with it.
func (e *engine) flush() error {
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	e.freeze()
	for len(e.frozen) > 0 {
		m := e.frozen[0]
		err := e.flushMemtable(m)
		if err == nil || bugFailedFlushDropsLog.active() {
			discardSegments(e.cfg.data, m.segment)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// freeze replaces the active memtable and the log segment, unless the memtable is empty.
func (e *engine) freeze() {
	e.commit.Lock()
	defer e.commit.Unlock()
	if e.active.bytes == 0 {
		return
	}
	segment := e.log.closeSegment()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.active.segment = segment
	e.frozen = append(e.frozen, e.active)
	e.active = &memtable{rows: new(rows)}
}

func (e *engine) flushMemtable(m *memtable) error {
	next := e.manifest
	next.Flushed = m.segment
	tables, err := e.commitTable(m.rows, e.tables, next)
	if err != nil {
		return err
	}
	e.mu.Lock()
	e.tables, e.frozen = tables, e.frozen[1:]
	e.mu.Unlock()
	log.Printf("flushed %d bytes to table %d", m.bytes, e.lastTable)
	return nil
}

// commitTable writes a table, and saves a manifest that lists it together with the other tables.
// It returns the tables of that manifest.
func (e *engine) commitTable(contents *rows, others []*table, next manifest) ([]*table, error) {
	e.lastTable++
	t, err := writeTable(e.cfg.data, e.lastTable, contents)
	if err != nil {
		return nil, err
	}
	tables := append(slices.Clone(others), t)
	next.Tables = tableNumbers(tables)
	if err := next.save(e.cfg.data); err != nil {
		t.remove(e.cfg.data)
		return nil, err
	}
	e.manifest = next
	return tables, nil
}

// compact replaces the inputs with one table, and purges released tombstones. The caller holds
// the maintenance lock.
func (e *engine) compact(inputs, others []*table, drop func(partition int) bool) error {
	merged := new(rows)
	for _, t := range inputs {
		for r := range t.rows.all {
			merged.put(r)
		}
	}
	next := e.manifest
	var removed []string
	for p, partition := range merged {
		dropped := drop != nil && drop(p)
		for key, r := range partition {
			purged := r.Version.Kind == kindReleased && !coversData(r, others)
			if purged {
				next.Horizon = max(next.Horizon, r.Version.Timestamp)
			}
			if purged || dropped {
				delete(partition, key)
				removed = append(removed, key)
			}
		}
	}
	tables, err := e.commitTable(merged, others, next)
	if err != nil {
		return err
	}
	e.installTables(tables, removed, next.Horizon)
	for _, t := range inputs {
		t.remove(e.cfg.data)
	}
	log.Printf("compacted %d tables into table %d and removed %d keys",
		len(inputs), e.lastTable, len(removed))
	return nil
}

// coversData reports whether one of the tables has an older record of the tombstone's key. The
// memtables need no check, because their values are newer than every table's record of the key.
func coversData(tombstone Record, tables []*table) bool {
	if bugPurgeIgnoresOverlap.active() {
		return false
	}
	p := partitionOf(tombstone.Key)
	return slices.ContainsFunc(tables, func(t *table) bool {
		r, ok := t.rows[p][tombstone.Key]
		return ok && tombstone.Version.newerThan(r.Version)
	})
}

// installTables makes the result of a compaction visible.
func (e *engine) installTables(tables []*table, removed []string, horizon uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := make([]Record, len(removed))
	for i, key := range removed {
		before[i] = e.lookupLocked(key)
	}
	e.tables, e.horizon = tables, horizon
	for _, old := range before {
		if current := e.lookupLocked(old.Key); current.Version != old.Version {
			e.indexLocked(old, current)
			e.cache.invalidate(old.Key)
		}
	}
	if len(removed) > 0 {
		e.purges++
	}
}

// raiseHorizon adopts the horizon of the replicas from which this node has copied its data.
func (e *engine) raiseHorizon(horizon uint64) error {
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	if horizon <= e.manifest.Horizon {
		return nil
	}
	next := e.manifest
	next.Horizon = horizon
	if err := next.save(e.cfg.data); err != nil {
		return err
	}
	e.manifest = next
	e.mu.Lock()
	defer e.mu.Unlock()
	e.horizon = horizon
	return nil
}
