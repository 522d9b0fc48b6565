package main

import "container/list"

// rowCache holds the results of recent lookups, including those of absent keys. It evicts the
// least recently used key. The engine's lock protects it.
type rowCache struct {
	capacity int
	order    list.List
	entries  map[string]*list.Element
}

func newRowCache(capacity int) *rowCache {
	return &rowCache{capacity: capacity, entries: make(map[string]*list.Element)}
}

func (c *rowCache) get(key string) (Record, bool) {
	element, ok := c.entries[key]
	if !ok {
		return Record{}, false
	}
	c.order.MoveToFront(element)
	return element.Value.(Record), true
}

// add caches a record whose key is not in the cache.
func (c *rowCache) add(r Record) {
	c.entries[r.Key] = c.order.PushFront(r)
	if c.order.Len() > c.capacity {
		c.invalidate(c.order.Back().Value.(Record).Key)
	}
}

func (c *rowCache) invalidate(key string) {
	if element, ok := c.entries[key]; ok {
		c.order.Remove(element)
		delete(c.entries, key)
	}
}
