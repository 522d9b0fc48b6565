package main

import (
	"slices"
	"sync"
)

const cacheKeys = 10000

// readLocal returns this replica's entry of the key.
func (n *Node) readLocal(key string) Entry {
	if bug == bugTransferKeepsCache {
		return n.cache.get(key, n.store.get)
	}
	return n.store.get(key)
}

// writeLocal stores the entries of a write or of hints on this replica.
func (n *Node) writeLocal(entries ...Entry) {
	if bug == bugDeleteSkipsAbsentKey {
		entries = slices.DeleteFunc(entries, func(entry Entry) bool {
			return entry.Deleted && n.store.get(entry.Key).Version == Version{}
		})
	}
	n.store.apply(entries...)
	if bug == bugTransferKeepsCache {
		n.cache.invalidate(entries)
	}
}

// A Cache holds the results of recent local reads. Only bugTransferKeepsCache uses it.
type Cache struct {
	mu      sync.Mutex
	entries map[string]Entry
}

func (c *Cache) get(key string, load func(string) Entry) Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, cached := c.entries[key]
	if !cached {
		if c.entries == nil || len(c.entries) >= cacheKeys {
			c.entries = map[string]Entry{}
		}
		entry = load(key)
		c.entries[key] = entry
	}
	return entry
}

func (c *Cache) invalidate(entries []Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, entry := range entries {
		delete(c.entries, entry.Key)
	}
}

// SharedReads are the quorum reads in flight. Only bugReadsCoalesced uses them.
type SharedReads struct {
	byKey sync.Map
}

// share returns the result of the key's read in flight, and starts a read if there is none.
func (s *SharedReads) share(key string, read func() (Entry, error)) (Entry, error) {
	shared, _ := s.byKey.LoadOrStore(key, sync.OnceValues(func() (Entry, error) {
		defer s.byKey.Delete(key)
		return read()
	}))
	return shared.(func() (Entry, error))()
}
