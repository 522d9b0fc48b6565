package main

import (
	"maps"
	"slices"
	"sync"
)

// A Table holds the newest durable entry of each key in memory.
type Table struct {
	mu         sync.RWMutex
	partitions [partitionCount]partition
}

type partition struct {
	entries map[string]Entry
	digest  uint64 // The XOR of the entries' digests.
}

func (t *Table) get(key string) Entry {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.partitions[partitionOf(key)].entries[key]
}

// merge stores the entry unless the table has the same or a newer version.
func (t *Table) merge(entry Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := &t.partitions[partitionOf(entry.Key)]
	if entry.Version.after(p.entries[entry.Key].Version) {
		p.put(entry)
	}
}

// overwrite stores the entry whatever its version is. Only bugReplayIgnoresVersions uses it.
func (t *Table) overwrite(entry Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.partitions[partitionOf(entry.Key)].put(entry)
}

func (p *partition) put(entry Entry) {
	if old, exists := p.entries[entry.Key]; exists {
		p.digest ^= old.digest()
	}
	if p.entries == nil {
		p.entries = map[string]Entry{}
	}
	p.entries[entry.Key] = entry
	p.digest ^= entry.digest()
}

// entries returns the entries of a partition in no particular order.
func (t *Table) entries(partition int) []Entry {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.partitions[partition].entries))
}

func (t *Table) digests() map[int]uint64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	digests := map[int]uint64{}
	for i, p := range t.partitions {
		digests[i] = p.digest
	}
	return digests
}

func (t *Table) count() (keys int) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.partitions {
		keys += len(p.entries)
	}
	return keys
}

// remove deletes the matching entries of a partition, and returns their number.
func (t *Table) remove(partition int, matches func(Entry) bool) (removed int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := &t.partitions[partition]
	for key, entry := range p.entries {
		if matches(entry) {
			p.digest ^= entry.digest()
			delete(p.entries, key)
			removed++
		}
	}
	return removed
}
