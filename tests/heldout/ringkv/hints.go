package main

import (
	"log"
	"maps"
	"slices"
	"sync"
)

// Hints are the writes that replicas have missed, with the newest entry of each key. They are only
// in memory, because anti-entropy repairs whatever a lost hint would have.
type Hints struct {
	mu      sync.Mutex
	entries map[string]map[string]Entry // By replica and key.
}

// add stores a hint, and reports whether the replica's queue had space for it.
func (h *Hints) add(replica string, entry Entry, limit int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.entries == nil {
		h.entries = map[string]map[string]Entry{}
	}
	if h.entries[replica] == nil {
		h.entries[replica] = map[string]Entry{}
	}
	queue := h.entries[replica]
	old, exists := queue[entry.Key]
	if !exists && len(queue) >= limit {
		return false
	}
	if entry.Version.after(old.Version) {
		if bug == bugHintKeepsOldValue && exists {
			entry.Value, entry.Deleted = old.Value, old.Deleted
		}
		queue[entry.Key] = entry
	}
	return true
}

func (h *Hints) replicas() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.entries))
}

func (h *Hints) list(replica string) []Entry {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.entries[replica]))
}

func (h *Hints) count() (hints int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, queue := range h.entries {
		hints += len(queue)
	}
	return hints
}

// remove forgets the delivered hints, but not newer hints for the same keys.
func (h *Hints) remove(replica string, delivered []Entry) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, entry := range delivered {
		if h.entries[replica][entry.Key].Version == entry.Version {
			delete(h.entries[replica], entry.Key)
		}
	}
}

// deliverHints sends the stored hints to their replicas, one page at a time.
func (n *Node) deliverHints() error {
	return forEach(n.hints.replicas(), func(replica string) error {
		for hints := n.hints.list(replica); len(hints) > 0; {
			var page Page
			for len(hints) > 0 && page.add(hints[0], n.settings) {
				hints = hints[1:]
			}
			request := Request{Op: opHandoff, Entries: slices.Clone(page.Entries)}
			if bug == bugHintGetsNewVersion {
				for i := range request.Entries {
					request.Entries[i].Version = n.clock.next()
				}
			}
			if _, err := n.callBulk(replica, request); err != nil {
				return err
			}
			n.hints.remove(replica, page.Entries)
			log.Printf("delivered %d hints to %s", len(page.Entries), replica)
		}
		return nil
	})
}
